-- Moves a server with valid state to a later generation, and records an address list for that generation.
--
-- ARGV  2 generation, 3 address list
-- Returns  call, run, 1 if the server is now of that generation, else 0
local m = call('HMGET', KEYS[1], 'run', 'gen')
local current = tonumber(m[2] or '0')
if m[1] ~= run or tonumber(ARGV[2]) < current then
  return {ARGV[1], run, 0}
end
if tonumber(ARGV[2]) > current then
  call('HSET', KEYS[1], 'gen', ARGV[2], 'genAt', text(now))
end
call('HSET', KEYS[1], 'list ' .. ARGV[3], ARGV[2])
return {ARGV[1], run, 1}
