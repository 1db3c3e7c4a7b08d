-- Replaces a live claim with the heir's, under a new token. A repeated call restarts the lease and keeps that token.
-- Here, releasedKey is the heir's.
--
-- Returns  the heir's token as text: adopted
--          {'none'}: the claim has ended, or the heir was already released
--          {'format', value}: a stored value has an unknown format
local expectedHolder = ARGV[1]
local expectedToken = ARGV[2]
local heir = ARGV[3]
local heirLeaseMillis = ARGV[4]
local releaseChannel = ARGV[5]

local lockValue = redis.call('GET', lockKey)
if not lockValue then
  return {'none'}
end
local holderLeaseMillis, holderToken, holder, queue = string.match(lockValue, '^1:(%d+):(%d+):([^\n]+)(.*)$')
if not holder then
  return {'format', lockValue}
end
local heirToken = holderToken
if holder ~= heir then
  if holder ~= expectedHolder or holderToken ~= expectedToken or redis.call('GET', releasedKey) then
    return {'none'}
  end
  local unknownValue
  heirToken, unknownValue = newToken(clock(), redis.call('GET', fenceKey), redis.call('GET', slotKey), '1:' .. holderToken)
  if not heirToken then
    return {'format', unknownValue}
  end
end
redis.call('SET', lockKey, '1:' .. heirLeaseMillis .. ':' .. heirToken .. ':' .. heir .. queue, 'PX', heirLeaseMillis + 1)
if queue ~= '' and tonumber(heirLeaseMillis) < tonumber(holderLeaseMillis) then
  -- Wake the waiters, which might otherwise sleep past the end of the shorter lease.
  redis.pcall('PUBLISH', releaseChannel, '')
end
return heirToken
