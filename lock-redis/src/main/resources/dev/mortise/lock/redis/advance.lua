-- Compares and sets the mark of a name.
-- KEYS[1] the mark
-- ARGV[1] the owner, ARGV[2] from, ARGV[3] to
-- Returns {} if this owner has set the mark, {the mark as text} if it is refused, or {'format', value}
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
