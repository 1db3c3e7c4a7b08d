-- One step of giving live claims back to servers that lack them; see Regain. The ballot is a token that is never granted.
-- Where a claim is present, its fence is raised to the ballot. No lease is extended.
--
-- KEYS  2.. for each claim: lock, fence
-- ARGV  2 ballot, 3 how far ahead of the clock it may be in microseconds, 4 '1' to create missing keys,
--       5.. for each claim: "OWNER TOKEN", remaining lease in ms
-- Returns  request id, run id, loss id or '', a character per claim (1 present, 0 absent), generation, the largest fence
local m = call('HMGET', KEYS[1], 'run', 'floor', 'gen', 'high', 'past', 'pastAt', 'base')
if m[1] ~= run then
  return {ARGV[1], run, mark(), '', '0', '0'}
end

-- Whether the key is of the claim's owner, and not from a later round.
local function replaces(claim, key)
  local owner, token = string.match(claim, '^(%S+) (%d+)$')
  return string.match(key, '^%S+') == owner and tonumber(string.match(key, '%d+$')) <= tonumber(token)
end

local ballot = tonumber(ARGV[2])
local floor = tonumber(m[2])
local near = ballot <= math.max(tonumber(m[4]) + 1048576, now + tonumber(ARGV[3])) and ballot < 9007199254740992
local present = {}
local largest = 0
local raised = false
for i = 2, #KEYS, 2 do
  local value = ARGV[i + 3]
  local key = call('GET', KEYS[i])
  local group = groupField(KEYS[i + 1])
  local shared = sharedFence(m[5] or m[4], m[6], m[7], call('HGET', KEYS[1], group))
  local fence = math.max(call('GET', KEYS[i + 1]) or shared, floor)
  local has = near and key == value and counts(key, KEYS[i + 1], floor)
  if near and not has and ARGV[4] == '1' then
    if ballot > fence and (not key or replaces(value, key)) then
      call('SET', KEYS[i], value, 'PX', ARGV[i + 4])
      has = true
    elseif not key then
      pin(KEYS[i + 1], fence)
    end
  end
  if has and ballot > fence then
    call('SET', KEYS[i + 1], ARGV[2], 'EX', '86400')
    raised = true
  end
  if has and ballot > shared and ARGV[4] ~= '1' and m[6] == '0' then
    -- A confirmation must outlast the fence key, which a step of the clock can expire.
    m[5] = text(math.max(m[5], ballot))
    call('HSET', KEYS[1], group, ARGV[2], 'past', m[5])
    raised = true
  end
  largest = math.max(largest, fence)
  present[#present + 1] = has and '1' or '0'
end
if raised and ballot > tonumber(m[4]) then
  call('HSET', KEYS[1], 'high', ARGV[2])
end
return {ARGV[1], run, '', table.concat(present), m[3] or '0', text(largest)}
