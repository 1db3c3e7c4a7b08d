-- Gives new state to a server that has lost its own. The loss id must still match, because a delayed request would set an
-- outdated floor after a second loss. Only an operator can return the server to an earlier generation.
--
-- ARGV  2 loss id, 3 floor, 4 terms, 5 when the server votes (see Node.Admission), 6 generation, 7 address list
-- Returns  request id, run id, 1 if accepted or else 0
local m = call('HMGET', KEYS[1], 'mrun', 'mark', 'markAt', 'gen')
local reserved = ARGV[2] .. ':' .. ARGV[6]
if m[1] ~= run or (m[2] ~= ARGV[2] and m[2] ~= reserved)
    or (tonumber(ARGV[6]) < tonumber(m[4] or '0') and ARGV[5] ~= 'AT_ONCE') then
  return {ARGV[1], run, 0}
end
call('HSET', KEYS[1], 'terms', ARGV[4], 'gen', ARGV[6], 'list ' .. ARGV[7], ARGV[6], 'from', '-1')
if ARGV[5] == 'NOT_YET' then
  -- Changing the loss id makes pending joins of other generations fail.
  call('HSET', KEYS[1], 'mark', reserved)
  return {ARGV[1], run, 1}
end
-- Leases from before the loss end within one longest lease of it. If the clock was set back since, count from now.
local longest = tonumber(string.match(ARGV[4], '(%d+)$')) * 1000
local ready = math.min(tonumber(m[3]), now) + longest
local changed = 0
if ARGV[5] == 'AT_ONCE' then
  ready = now
  call('HSET', KEYS[1], 'from', ARGV[6])
elseif ARGV[5] == 'AFTER_CHANGE' then
  ready = now + longest
  changed = now
end
call('HSET', KEYS[1], 'run', run, 'mrun', '', 'high', ARGV[3], 'floor', ARGV[3], 'past', ARGV[3], 'pastAt', '0',
  'ready', text(ready), 'genAt', text(changed))
return {ARGV[1], run, 1}
