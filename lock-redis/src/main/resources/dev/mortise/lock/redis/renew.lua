-- Restarts the lease of a live claim. Never creates a key.
--
-- KEYS  1 the lock
-- ARGV  1 the owner, 2 the token
-- Returns  the lease in milliseconds, or 0 if the claim has ended
local lease, token, owner = string.match(redis.call('GET', KEYS[1]) or '', '^1:(%d+):(%d+):([^\n]+)')
if owner ~= ARGV[1] or token ~= ARGV[2] then
  return 0
end
redis.call('PEXPIRE', KEYS[1], lease + 1)
return tonumber(lease)
