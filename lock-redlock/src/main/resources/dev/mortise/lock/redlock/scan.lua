-- Reads one page of the lock keys at this server.
--
-- Returns  request id, run id, the next cursor; then for each lock: its key, "OWNER TOKEN", remaining lease in ms
local cursor = ARGV[2]
local pattern = ARGV[3]

local nextCursor, lockKeys = unpack(call('SCAN', cursor, 'MATCH', pattern, 'COUNT', 1000))
local reply = {requestId, run, nextCursor}
for _, lockKey in ipairs(lockKeys) do
  local lockValue = call('GET', lockKey)
  if lockValue then
    reply[#reply + 1] = lockKey
    reply[#reply + 1] = lockValue
    reply[#reply + 1] = call('PTTL', lockKey)
  end
end
return reply
