-- Returns the server's INFO, from which the client decides whether it may vote.
--
-- Returns  request id, run id, INFO
return {requestId, run, call('INFO')}
