-- Removes the owner's key, unless its token is above a limit. It also works at a server that has lost its state, so it
-- runs without common.lua, whose read of the run id takes longer than this whole script.
--
-- KEYS  2 lock
-- ARGV  1 request id, 2 owner, 3 the largest token to remove
-- Returns  request id, '' in place of the run id, 1 if a key was removed or else 0
local key = call('GET', KEYS[2])
if not key or string.match(key, '^%S+') ~= ARGV[2] or tonumber(string.match(key, '%d+$')) > tonumber(ARGV[3]) then
  return {ARGV[1], '', 0}
end
return {ARGV[1], '', call('DEL', KEYS[2])}
