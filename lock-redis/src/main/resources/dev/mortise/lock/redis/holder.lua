-- Reads the holder of a lock, for diagnostics.
--
-- Returns  {owner, token, remaining milliseconds, lease in milliseconds, the clock in milliseconds}: held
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
-- A user who only reads may lack the right to TIME. The reply is then an error, and the clock counts as 0.
local time = redis.pcall('TIME')
local nowMillis = (time[1] or 0) * 1000 + math.floor((time[2] or 0) / 1000)
return {holder, token, redis.call('PTTL', lockKey), leaseMillis, nowMillis}
