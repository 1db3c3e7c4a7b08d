-- Reads the holder of a lock at this server.
--
-- KEYS  2 lock
-- Returns  request id, run id, "OWNER TOKEN" or '', remaining lease in ms, 1 if the server votes or else 0
local m = call('HMGET', KEYS[1], 'run', 'ready')
local votes = m[1] == run and now >= tonumber(m[2])
return {ARGV[1], run, call('GET', KEYS[2]) or '', call('PTTL', KEYS[2]), votes and 1 or 0}
