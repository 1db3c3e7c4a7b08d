-- Sets the mark of a name to "to", unless it is above "from".
--
-- Returns  {}: this owner has set the mark, in this call or an earlier one
--          {the mark as text}: refused
--          {'format', value}: the stored value has an unknown format
local markKey = KEYS[1]
local owner = ARGV[1]
local from = ARGV[2]
local to = ARGV[3]

local markValue = redis.call('GET', markKey)
local mark, setBy = '0', ''
if markValue then
  mark, setBy = string.match(markValue, '^1:(%d+):(.+)$')
  if not mark then
    return {'format', markValue}
  end
end
if setBy ~= owner then
  if tonumber(mark) > tonumber(from) then
    return {mark}
  end
  mark = to
end
-- A retry writes the same value again, because WAIT covers only the writes of its own connection.
redis.call('SET', markKey, '1:' .. mark .. ':' .. owner)
return {}
