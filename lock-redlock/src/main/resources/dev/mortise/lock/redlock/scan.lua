-- Reads one page of the lock keys at this server.
--
-- ARGV  2 cursor, 3 pattern
-- Returns  request id, run id, the next cursor; then for each lock: its key, "OWNER TOKEN", remaining lease in ms
local page = call('SCAN', ARGV[2], 'MATCH', ARGV[3], 'COUNT', 1000)
local reply = {ARGV[1], run, page[1]}
for _, key in ipairs(page[2]) do
  local value = call('GET', key)
  if value then
    reply[#reply + 1] = key
    reply[#reply + 1] = value
    reply[#reply + 1] = call('PTTL', key)
  end
end
return reply
