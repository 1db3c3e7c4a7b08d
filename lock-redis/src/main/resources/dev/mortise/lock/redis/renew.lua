-- Restarts the lease of a live claim. Never creates a key.
--
-- Returns  the lease in milliseconds, or 0 if the claim has ended
local lockKey = KEYS[1]
local owner = ARGV[1]
local token = ARGV[2]

local leaseMillis, holderToken, holder = string.match(redis.call('GET', lockKey) or '', '^1:(%d+):(%d+):([^\n]+)')
if holder ~= owner or holderToken ~= token then
  return 0
end
redis.call('PEXPIRE', lockKey, leaseMillis + 1)
return tonumber(leaseMillis)
