-- Removes the owner's key, unless its token is above a limit. It also works at a server that has lost its state, so it
-- runs without common.lua, whose read of the run id takes longer than this whole script.
--
-- Returns  request id, '' in place of the run id, 1 if a key was removed or else 0
local stateKey = KEYS[1]
local lockKey = KEYS[2]
local fenceKey = KEYS[3]
local requestId = ARGV[1]
local owner = ARGV[2]
local largestTokenToRemove = ARGV[3]

local lockValue = call('GET', lockKey)
if not lockValue or string.match(lockValue, '^%S+') ~= owner
    or tonumber(string.match(lockValue, '%d+$')) > tonumber(largestTokenToRemove) then
  return {requestId, '', 0}
end
if call('HGET', stateKey, 'pastAt') == '0' then
  -- The hash covers the name's tokens, and a regain's ballot is needed only while its claim lives.
  call('DEL', lockKey, fenceKey)
else
  call('DEL', lockKey)
end
return {requestId, '', 1}
