-- Removes the owner's key, unless its token is above a limit. It also works at a server that has lost its state, so it
-- runs without common.lua, whose read of the run id takes longer than this whole script.
--
-- KEYS  2 lock, 3 fence
-- ARGV  1 request id, 2 owner, 3 the largest token to remove
-- Returns  request id, '' in place of the run id, 1 if a key was removed or else 0
local key = call('GET', KEYS[2])
if not key or string.match(key, '^%S+') ~= ARGV[2] or tonumber(string.match(key, '%d+$')) > tonumber(ARGV[3]) then
  return {ARGV[1], '', 0}
end
if call('HGET', KEYS[1], 'pastAt') == '0' then
  -- The hash covers the name's tokens, and a regain's ballot is needed only while its claim lives.
  call('DEL', KEYS[2], KEYS[3])
else
  call('DEL', KEYS[2])
end
return {ARGV[1], '', 1}
