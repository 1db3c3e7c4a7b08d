-- Replaces a live claim with the heir's, under a new token. A repeated call restarts the lease and keeps that token.
--
-- KEYS  3 is the heir's released key
-- ARGV  1 the current owner, 2 its token, 3 the heir, 4 the heir's lease in milliseconds, 5 the release channel
-- Returns  the heir's token as text: adopted
--          {'none'}: the claim has ended, or the heir was already released
--          {'format', value}: a stored value has an unknown format
local held = redis.call('GET', KEYS[1])
if not held then
  return {'none'}
end
local lease, token, owner, line = string.match(held, '^1:(%d+):(%d+):([^\n]+)(.*)$')
if not owner then
  return {'format', held}
end
if owner ~= ARGV[3] then
  if owner ~= ARGV[1] or token ~= ARGV[2] or redis.call('GET', KEYS[3]) then
    return {'none'}
  end
  local unknown
  token, unknown = newToken(clock(), redis.call('GET', KEYS[2]), redis.call('GET', KEYS[4]), '1:' .. token)
  if not token then
    return {'format', unknown}
  end
end
redis.call('SET', KEYS[1], '1:' .. ARGV[4] .. ':' .. token .. ':' .. ARGV[3] .. line, 'PX', ARGV[4] + 1)
if line ~= '' and tonumber(ARGV[4]) < tonumber(lease) then
  -- Wake the waiters, which might otherwise sleep past the end of the shorter lease.
  redis.pcall('PUBLISH', ARGV[5], '')
end
return token
