-- Gives new state to a server that has lost its own. The loss id must still match, because a delayed request would set an
-- outdated floor after a second loss. Only an operator can return the server to an earlier generation.
--
-- Returns  request id, run id, 1 if accepted or else 0
local lossId = ARGV[2]
local floor = ARGV[3]
local terms = ARGV[4]
local admission = ARGV[5] -- When the server votes; see Node.Admission.
local generation = ARGV[6]
local addresses = ARGV[7]

local lossRun, storedLossId, lossSeenAt, storedGeneration = unpack(call('HMGET', stateKey, 'mrun', 'mark', 'markAt', 'gen'))
local reservedLossId = lossId .. ':' .. generation
if lossRun ~= run or (storedLossId ~= lossId and storedLossId ~= reservedLossId)
    or (tonumber(generation) < tonumber(storedGeneration or '0') and admission ~= 'AT_ONCE') then
  return {requestId, run, 0}
end
call('HSET', stateKey, 'terms', terms, 'gen', generation, 'list ' .. addresses, generation, 'from', '-1')
if admission == 'NOT_YET' then
  -- Changing the loss id makes pending joins of other generations fail.
  call('HSET', stateKey, 'mark', reservedLossId)
  return {requestId, run, 1}
end
-- Leases from before the loss end within one longest lease of it. If the clock was set back since, count from now.
local longestLeaseMicros = tonumber(string.match(terms, '(%d+)$')) * 1000
local ready = math.min(tonumber(lossSeenAt), now) + longestLeaseMicros
local generationChangedAt = 0
if admission == 'AT_ONCE' then
  ready = now
  call('HSET', stateKey, 'from', generation)
elseif admission == 'AFTER_CHANGE' then
  ready = now + longestLeaseMicros
  generationChangedAt = now
end
call('HSET', stateKey, 'run', run, 'mrun', '', 'high', floor, 'floor', floor, 'past', floor, 'pastAt', '0',
  'ready', text(ready), 'genAt', text(generationChangedAt))
return {requestId, run, 1}
