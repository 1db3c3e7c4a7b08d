-- Reads the address lists that this server has recorded.
--
-- Returns  request id, run id; then for each list: its generation, its addresses
local reply = {requestId, run}
for _, field in ipairs(call('HKEYS', stateKey)) do
  if string.sub(field, 1, 5) == 'list ' then
    reply[#reply + 1] = call('HGET', stateKey, field)
    reply[#reply + 1] = string.sub(field, 6)
  end
end
return reply
