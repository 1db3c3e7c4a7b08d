-- Sets the mark of a name, stored as "VALUE OWNER", unless it is above "from". It also works at a server that has lost
-- its state: an old or missing value can only refuse less than the current one.
--
-- KEYS  2 the name's mark
-- ARGV  2 owner, 3 from, 4 to
-- Returns  request id, run id, the value afterwards, 1 if this owner has set it or else 0
local value, owner = string.match(call('GET', KEYS[2]) or '0 ', '^(%d+) (.*)$')
if not value then
  error('WRONGTYPE the key of the mark holds a value that Mortise did not write', 0)
end
if owner ~= ARGV[2] and tonumber(value) <= tonumber(ARGV[3]) then
  value, owner = ARGV[4], ARGV[2]
  call('SET', KEYS[2], value .. ' ' .. owner)
end
return {ARGV[1], run, value, owner == ARGV[2] and 1 or 0}
