-- Compares and sets the mark of a name, "VALUE OWNER". It is unrelated to the mark of a loss of memory, and counts whatever the
-- server's state is: an old or missing value can only refuse less than the current one.
--
-- KEYS  2 the name's mark
-- ARGV  2 owner, 3 from, 4 to
-- Returns  call, run, the value afterwards, 1 if this owner has set it
local value, owner = string.match(call('GET', KEYS[2]) or '0 ', '^(%d+) (.*)$')
if not value then
  error('WRONGTYPE the key of the mark holds a value that Mortise did not write', 0)
end
if owner ~= ARGV[2] and tonumber(value) <= tonumber(ARGV[3]) then
  value, owner = ARGV[4], ARGV[2]
  call('SET', KEYS[2], value .. ' ' .. owner)
end
return {ARGV[1], run, value, owner == ARGV[2] and 1 or 0}
