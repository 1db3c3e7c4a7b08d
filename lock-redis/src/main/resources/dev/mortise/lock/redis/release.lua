-- Ends this owner's claim, whether it holds the lock or is queued. Passes the lock to the first waiter if possible, and
-- otherwise frees it and notifies all waiters.
--
-- Returns  0: the owner did not hold the lock
--          n >= 1: released; n - 1 clients were notified
--          -1: released, and passed to the first waiter
--          text: released, but the notification failed with this error
local owner = ARGV[1]
local releaseChannel = ARGV[2]
local acquireMayBeInFlight = ARGV[3] -- Optional. Present if a queued acquire of this owner got no response.

local lockValue = redis.call('GET', lockKey)
local holder, queue
if lockValue then
  holder, queue = string.match(lockValue, '^1:%d+:%d+:([^\n]+)(.*)$')
end
local ownerHolds = holder == owner
if not ownerHolds or acquireMayBeInFlight then
  -- The released key stops an acquire that is still in flight. If the server is out of memory, the release must fail
  -- here, because there may be memory again when the acquire arrives. The caller retries.
  redis.call('SET', releasedKey, '1', 'PX', '600000')
end
if not ownerHolds then
  local entryStart, ownerEnd = string.find(queue or '', '\n' .. owner .. ' ', 1, true)
  if entryStart then
    local beforeEntry = string.sub(lockValue, 1, #lockValue - #queue + entryStart - 1)
    redis.call('SET', lockKey, beforeEntry .. (string.match(queue, '\n.*', ownerEnd) or ''), 'KEEPTTL')
  end
  return 0
end
if queue == '' then
  redis.call('DEL', lockKey)
  return 1
end
local waiter, client, request, waiterLeaseMillis, since, laterWaiters =
  string.match(queue, '^\n([^ ]+) (%x+):(%d+):(%d+):(%d+)(.*)$')
if waiter and since ~= '0' then
  local holderLeaseMillis, holderToken = string.match(lockValue, '^1:(%d+):(%d+)')
  local now = clock()
  local ageMicros = now - since
  -- Hand off only if the waiter's last request is recent. Its lease counts from that request, and its process may have
  -- been paused since. Otherwise it is notified below, and retries.
  if ageMicros >= 0 and ageMicros <= math.min(1000000, waiterLeaseMillis * 100) then
    local clientChannel = string.match(lockKey, '^[^{]*') .. 'to:' .. client
    -- Count the subscribers first. The result of PUBLISH comes too late, and omits subscribers at replicas.
    local countReply = redis.pcall('PUBSUB', 'NUMSUB', clientChannel)
    local countError, subscribers = countReply['err'], countReply[2]
    local succeeded, token
    if not countError and subscribers > 0 then
      -- The lock is released even if a full server refuses the token.
      succeeded, token = pcall(function()
        local fenceValue, slotValue = unpack(redis.call('MGET', fenceKey, slotKey))
        return newToken(now, fenceValue, slotValue, '1:' .. holderToken)
      end)
    end
    if succeeded and token then
      local newValue = '1:' .. waiterLeaseMillis .. ':' .. token .. ':' .. waiter .. laterWaiters
      redis.call('SET', lockKey, newValue, 'PX', waiterLeaseMillis + 1)
      if type(redis.pcall('PUBLISH', clientChannel, request .. ' ' .. token .. ' ' .. waiter)) == 'number' then
        if laterWaiters ~= '' and tonumber(waiterLeaseMillis) < tonumber(holderLeaseMillis) then
          -- Wake the other waiters, which might otherwise sleep past the end of the shorter lease.
          redis.pcall('PUBLISH', releaseChannel, '')
        end
        return -1
      end
    end
  end
end
redis.call('DEL', lockKey)
local waitingClients = string.gsub(queue, '\n[^ ]+ (%x+)[%d:]*', '%1 ')
-- The lock is released even if this user may not publish. The reply is then an error instead of a number.
local notified = redis.pcall('PUBLISH', releaseChannel, waitingClients)
if type(notified) == 'table' then
  return notified['err']
end
return 1 + notified
