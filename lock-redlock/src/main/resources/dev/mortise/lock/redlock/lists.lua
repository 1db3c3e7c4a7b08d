-- Reads the address lists that this server has recorded.
--
-- Returns  request id, run id; then for each list: its generation, its addresses
local reply = {ARGV[1], run}
for _, field in ipairs(call('HKEYS', KEYS[1])) do
  if string.sub(field, 1, 5) == 'list ' then
    reply[#reply + 1] = call('HGET', KEYS[1], field)
    reply[#reply + 1] = string.sub(field, 6)
  end
end
return reply
