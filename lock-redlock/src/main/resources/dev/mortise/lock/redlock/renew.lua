-- Extends claims that have exactly this owner and token. Never creates a key.
--
-- KEYS  2.. for each claim: lock, fence
-- ARGV  2.. for each claim: "OWNER TOKEN", lease in ms
-- Returns  request id, run id, loss id or '', a character per claim (1 extended, 0 absent), generation, '0'
local m = call('HMGET', KEYS[1], 'run', 'floor', 'gen')
if m[1] ~= run then
  return {ARGV[1], run, mark(), '', '0', '0'}
end
local floor = tonumber(m[2])
local live = {}
for i = 2, #KEYS, 2 do
  if call('GET', KEYS[i]) == ARGV[i] and counts(ARGV[i], KEYS[i + 1], floor) then
    call('PEXPIRE', KEYS[i], ARGV[i + 1])
    live[#live + 1] = '1'
  else
    live[#live + 1] = '0'
  end
end
return {ARGV[1], run, '', table.concat(live), m[3] or '0', '0'}
