-- Reads the holder of a lock, for diagnostics.
--
-- Returns  {owner, token, remaining milliseconds, lease in milliseconds}: held
--          {}: free
--          {'format', value}: the stored value has an unknown format
local lockKey = KEYS[1]

local lockValue = redis.call('GET', lockKey)
if not lockValue then
  return {}
end
local leaseMillis, token, holder = string.match(lockValue, '^1:(%d+):(%d+):([^\n]+)')
if not holder then
  return {'format', lockValue}
end
return {holder, token, redis.call('PTTL', lockKey), leaseMillis}
