-- Reads the server's state.
--
-- Returns  request id, run id, loss id or '', markAt, now, high, ready, terms, generation,
--          1 if the client's list is recorded, 1 if the generation changed within the longest lease, from,
--          the length of the recorded lists if the client's is not one of them, or else 0
local addresses = ARGV[2]

local storedRun, high, ready, terms, generation, generationChangedAt, listGeneration, from =
  unpack(call('HMGET', stateKey, 'run', 'high', 'ready', 'terms', 'gen', 'genAt', 'list ' .. addresses, 'from'))
local listed = generation and listGeneration == generation and 1 or 0
local addressCount = 0
if generation and listed == 0 then
  -- If the user may not run HKEYS, pcall returns an error table without items, and the length stays unknown.
  for _, field in ipairs(redis.pcall('HKEYS', stateKey)) do
    if string.sub(field, 1, 5) == 'list ' and call('HGET', stateKey, field) == generation then
      local commas = select(2, string.gsub(field, ',', ''))
      addressCount = math.max(addressCount, commas + 1)
    end
  end
end
if storedRun == run then
  local changedRecently = generationChangedAt
    and now - generationChangedAt < tonumber(string.match(terms, '(%d+)$')) * 1000
  return {requestId, run, '', '0', text(now), high, ready, terms, generation or '0',
    listed, changedRecently and 1 or 0, from or '-1', addressCount}
end
local lossId = mark()
local lossSeenAt, was = unpack(call('HMGET', stateKey, 'markAt', 'was'))
return {requestId, run, lossId, lossSeenAt, text(now), was or '0', '0', terms or '', generation or '0',
  listed, 0, from or '-1', addressCount}
