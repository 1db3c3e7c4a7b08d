-- Sets the mark of a name to "to", unless it is above "from".
--
-- KEYS  1 the mark
-- ARGV  1 the owner, 2 from, 3 to
-- Returns  {}: this owner has set the mark, in this call or an earlier one
--          {the mark as text}: refused
--          {'format', value}: the stored value has an unknown format
local stored = redis.call('GET', KEYS[1])
local mark, owner = '0', ''
if stored then
  mark, owner = string.match(stored, '^1:(%d+):(.+)$')
  if not mark then
    return {'format', stored}
  end
end
if owner ~= ARGV[1] then
  if tonumber(mark) > tonumber(ARGV[2]) then
    return {mark}
  end
  mark = ARGV[3]
end
-- A retry writes the same value again, because WAIT covers only the writes of its own connection.
redis.call('SET', KEYS[1], '1:' .. mark .. ':' .. ARGV[1])
return {}
