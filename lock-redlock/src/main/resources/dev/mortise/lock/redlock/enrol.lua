-- Moves a server with valid state to a later generation, and records an address list for that generation. A server that
-- has rejoined since the client read its state has another value in "ready", and refuses.
--
-- Returns  request id, run id, 1 if accepted or else 0
local newGeneration = ARGV[2]
local addresses = ARGV[3]
local expectedReady = ARGV[4]

local storedRun, storedGeneration, ready = unpack(call('HMGET', stateKey, 'run', 'gen', 'ready'))
local generation = tonumber(storedGeneration or '0')
if storedRun ~= run or ready ~= expectedReady or tonumber(newGeneration) < generation then
  return {requestId, run, 0}
end
if tonumber(newGeneration) > generation then
  call('HSET', stateKey, 'gen', newGeneration, 'genAt', text(now), 'from', text(generation))
end
call('HSET', stateKey, 'list ' .. addresses, newGeneration)
return {requestId, run, 1}
