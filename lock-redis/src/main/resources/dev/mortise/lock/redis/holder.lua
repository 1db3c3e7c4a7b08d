-- Reads the holder of a lock, for diagnostics.
--
-- KEYS  1 the lock
-- Returns  {owner, token, remaining milliseconds, lease in milliseconds}: held
--          {}: free
--          {'format', value}: the stored value has an unknown format
local held = redis.call('GET', KEYS[1])
if not held then
  return {}
end
local lease, token, owner = string.match(held, '^1:(%d+):(%d+):([^\n]+)')
if not owner then
  return {'format', held}
end
return {owner, token, redis.call('PTTL', KEYS[1]), lease}
