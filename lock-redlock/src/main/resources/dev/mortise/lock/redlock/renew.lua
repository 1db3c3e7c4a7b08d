-- Extends claims that have exactly this owner and token. Never creates a key.
--
-- KEYS[2..] are pairs of lock key and fence key. ARGV[2..] are pairs of claim ("OWNER TOKEN") and lease in milliseconds.
-- Returns  request id, run id, loss id or '', a character per claim (1 extended, 0 absent), generation, '0'
local storedRun, storedFloor, generation = unpack(call('HMGET', stateKey, 'run', 'floor', 'gen'))
if storedRun ~= run then
  return {requestId, run, mark(), '', '0', '0'}
end
local floor = tonumber(storedFloor)
local results = {}
for i = 2, #KEYS, 2 do
  local lockKey, fenceKey = KEYS[i], KEYS[i + 1]
  local claim, leaseMillis = ARGV[i], ARGV[i + 1]
  if call('GET', lockKey) == claim and counts(claim, fenceKey, floor) then
    call('PEXPIRE', lockKey, leaseMillis)
    results[#results + 1] = '1'
  else
    results[#results + 1] = '0'
  end
end
return {requestId, run, '', table.concat(results), generation or '0', '0'}
