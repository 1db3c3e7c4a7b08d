-- Returns the server's INFO, from which the client decides whether it may vote.
--
-- Returns  request id, run id, INFO
return {ARGV[1], run, call('INFO')}
