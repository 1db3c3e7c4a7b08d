-- Moves a server with valid state to a later generation, and records an address list for that generation. A server that
-- has rejoined since the client read its state has another value in "ready", and refuses.
--
-- ARGV  2 generation, 3 address list, 4 the value of "ready" that the client read
-- Returns  request id, run id, 1 if accepted or else 0
local m = call('HMGET', KEYS[1], 'run', 'gen', 'ready')
local current = tonumber(m[2] or '0')
if m[1] ~= run or m[3] ~= ARGV[4] or tonumber(ARGV[2]) < current then
  return {ARGV[1], run, 0}
end
if tonumber(ARGV[2]) > current then
  call('HSET', KEYS[1], 'gen', ARGV[2], 'genAt', text(now), 'from', text(current))
end
call('HSET', KEYS[1], 'list ' .. ARGV[3], ARGV[2])
return {ARGV[1], run, 1}
