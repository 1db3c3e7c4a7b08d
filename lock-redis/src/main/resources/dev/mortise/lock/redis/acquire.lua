-- Takes a free lock, or restarts the lease if this owner already holds it. Otherwise it can add the owner to the queue.
-- The lock's value is "1:LEASE:TOKEN:OWNER", followed by the queue: a line "OWNER CLIENT:REQUEST:LEASE:SINCE" for each waiter.
--
-- Returns  the token as text: granted
--          a number: another owner holds the lock for this many more milliseconds; negated if the queue is full
--          {'released'}: the owner was already released, so this request is too late
--          {'format', value}: a stored value has an unknown format
local owner = ARGV[1]
local leaseMillis = ARGV[2]
local expiryMillis = ARGV[3] -- The lease plus 1, because the server counts from the start of the current millisecond.
local waiterAddress = ARGV[4] -- Optional: "CLIENT:REQUEST" to join the queue, or '' to leave it.
local acceptsHandOff = ARGV[5] -- Optional: if present, a release may pass the lock to this waiter.

local lockValue, fenceValue, released, slotValue = unpack(redis.call('MGET', lockKey, fenceKey, releasedKey, slotKey))
if lockValue then
  local holderLeaseMillis, holderToken, holder, queue = string.match(lockValue, '^1:(%d+):(%d+):([^\n]+)(.*)$')
  if not holder then
    return {'format', lockValue}
  end
  if holder ~= owner then
    local queueIsFull = false
    if waiterAddress then
      -- No later release would remove this owner from the queue.
      if released then
        return {'released'}
      end
      local entry = ''
      if waiterAddress ~= '' then
        local since = acceptsHandOff and clock() or '0'
        entry = '\n' .. owner .. ' ' .. waiterAddress .. ':' .. leaseMillis .. ':' .. since
      end
      -- A waiter that is already queued keeps its position.
      local entryStart, ownerEnd = string.find(queue, '\n' .. owner .. ' ', 1, true)
      queueIsFull = not entryStart and #queue + #entry > 4000
      if entryStart then
        queue = string.sub(queue, 1, entryStart - 1) .. entry .. (string.match(queue, '\n.*', ownerEnd) or '')
      else
        queue = queue .. entry
      end
      if not queueIsFull and (entryStart or entry ~= '') then
        redis.call('SET', lockKey, '1:' .. holderLeaseMillis .. ':' .. holderToken .. ':' .. holder .. queue, 'KEEPTTL')
      end
    end
    local remainingMillis = redis.call('PTTL', lockKey)
    -- No holder was promised more than one lease from now, so the clock was set back or the expiry was removed.
    if remainingMillis < 0 or remainingMillis > holderLeaseMillis + 1 then
      remainingMillis = holderLeaseMillis + 1
      redis.call('PEXPIRE', lockKey, remainingMillis)
    end
    return queueIsFull and -remainingMillis or remainingMillis
  end
  redis.call('SET', lockKey, '1:' .. leaseMillis .. ':' .. holderToken .. ':' .. holder .. queue, 'PX', expiryMillis)
  return holderToken
end
if released then
  return {'released'}
end
-- Record the token first, so that none is granted unrecorded if the server refuses a write.
local token, unknownValue = newToken(clock(), fenceValue, slotValue)
if not token then
  return {'format', unknownValue}
end
if not redis.call('SET', lockKey, '1:' .. leaseMillis .. ':' .. token .. ':' .. owner, 'PX', expiryMillis, 'NX') then
  -- The key exists with another type, for which MGET returned nil. GET raises the error.
  redis.call('GET', lockKey)
end
return token
