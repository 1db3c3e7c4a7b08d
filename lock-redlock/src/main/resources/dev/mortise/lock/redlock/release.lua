-- Removes the owner's key, unless its token is above a limit. Works without memory, too: so it stands alone, without the head of the others,
-- whose look at the run id takes longer than all the rest.
--
-- KEYS  2 lock
-- ARGV  1 call, 2 owner, 3 the limit
-- Returns  call, nothing, 1 if there was one, else 0
local key = call('GET', KEYS[2])
if not key or string.match(key, '^%S+') ~= ARGV[2] or tonumber(string.match(key, '%d+$')) > tonumber(ARGV[3]) then
  return {ARGV[1], '', 0}
end
return {ARGV[1], '', call('DEL', KEYS[2])}
