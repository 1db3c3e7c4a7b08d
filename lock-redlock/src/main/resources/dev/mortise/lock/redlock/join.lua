-- Gives this server a new memory, if it has lost the old one and the mark is still that of this loss: a write that comes
-- late, after a second loss, would bring an old floor.
--
-- ARGV  2 mark, 3 floor, 4 terms, 5 when it votes (see Node.Admission), 6 generation, 7 address list
-- Returns  call, run, 1 if the mark was still the same, else 0
local m = call('HMGET', KEYS[1], 'mrun', 'mark', 'markAt')
if m[1] ~= run or m[2] ~= ARGV[2] then
  return {ARGV[1], run, 0}
end
-- What it promised before it lost its memory has ended when a longest lease has gone by. Where the clock was set back
-- since, from now.
local longest = tonumber(string.match(ARGV[4], '(%d+)$')) * 1000
local ready = math.min(tonumber(m[3]), now) + longest
call('DEL', KEYS[1])
if ARGV[5] == 'AT_ONCE' then
  ready = now
elseif ARGV[5] == 'AFTER_CHANGE' then
  ready = now + longest
  call('HSET', KEYS[1], 'genAt', text(now))
end
call('HSET', KEYS[1], 'run', run, 'high', ARGV[3], 'floor', ARGV[3], 'ready', text(ready), 'terms', ARGV[4],
  'gen', ARGV[6], 'list ' .. ARGV[7], ARGV[6])
return {ARGV[1], run, 1}
