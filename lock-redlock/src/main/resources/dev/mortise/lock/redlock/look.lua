-- Reads the holder of a lock at this server.
--
-- Returns  request id, run id, "OWNER TOKEN" or '', remaining lease in ms, 1 if the server votes or else 0
local lockKey = KEYS[2]

local storedRun, ready = unpack(call('HMGET', stateKey, 'run', 'ready'))
local votes = storedRun == run and now >= tonumber(ready)
return {requestId, run, call('GET', lockKey) or '', call('PTTL', lockKey), votes and 1 or 0}
