-- Reads the holder of a lock at this server.
--
-- KEYS  2 lock
-- Returns  request id, run id, "OWNER TOKEN" or '', remaining lease in ms
return {ARGV[1], run, call('GET', KEYS[2]) or '', call('PTTL', KEYS[2])}
