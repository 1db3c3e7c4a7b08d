-- Ends this owner's claim, whether it holds the lock or is queued. Passes the lock to the first waiter if possible, and
-- otherwise frees it and notifies all waiters.
--
-- ARGV  1 the owner, 2 the release channel
--       3 optional: if present, an acquire of this owner may still be in flight, even if the owner holds the lock
-- Returns  0: the owner did not hold the lock
--          n >= 1: released; n - 1 clients were notified
--          -1: released, and passed to the first waiter
--          text: released, but the notification failed with this error
local held = redis.call('GET', KEYS[1])
local owner, line
if held then
  owner, line = string.match(held, '^1:%d+:%d+:([^\n]+)(.*)$')
end
local live = owner == ARGV[1]
if not live or ARGV[3] then
  -- The released key stops an acquire that is still in flight. If the server is out of memory, the release must fail
  -- here, because there may be memory again when the acquire arrives. The caller retries.
  redis.call('SET', KEYS[3], '1', 'PX', '600000')
end
if not live then
  local first, last = string.find(line or '', '\n' .. ARGV[1] .. ' ', 1, true)
  if first then
    local before = string.sub(held, 1, #held - #line + first - 1)
    redis.call('SET', KEYS[1], before .. (string.match(line, '\n.*', last) or ''), 'KEEPTTL')
  end
  return 0
end
if line == '' then
  redis.call('DEL', KEYS[1])
  return 1
end
local next, client, question, lease, since, others = string.match(line, '^\n([^ ]+) (%x+):(%d+):(%d+):(%d+)(.*)$')
if next and since ~= '0' then
  local before, last = string.match(held, '^1:(%d+):(%d+)')
  local now = clock()
  local age = now - since
  -- Hand off only if the waiter's last request is recent. Its lease counts from that request, and its process may have
  -- been paused since. Otherwise it is notified below, and retries.
  if age >= 0 and age <= math.min(1000000, lease * 100) then
    local channel = string.match(KEYS[1], '^[^{]*') .. 'to:' .. client
    -- Count the subscribers first. The result of PUBLISH comes too late, and omits subscribers at replicas.
    local heard = redis.pcall('PUBSUB', 'NUMSUB', channel)
    local recorded, token
    if not heard['err'] and heard[2] > 0 then
      -- The lock is released even if a full server refuses the token.
      recorded, token = pcall(function()
        local known = redis.call('MGET', KEYS[2], KEYS[4])
        return newToken(now, known[1], known[2], '1:' .. last)
      end)
    end
    if recorded and token then
      redis.call('SET', KEYS[1], '1:' .. lease .. ':' .. token .. ':' .. next .. others, 'PX', lease + 1)
      if type(redis.pcall('PUBLISH', channel, question .. ' ' .. token .. ' ' .. next)) == 'number' then
        if others ~= '' and tonumber(lease) < tonumber(before) then
          -- Wake the other waiters, which might otherwise sleep past the end of the shorter lease.
          redis.pcall('PUBLISH', ARGV[2], '')
        end
        return -1
      end
    end
  end
end
redis.call('DEL', KEYS[1])
-- The lock is released even if this user may not publish.
local told = redis.pcall('PUBLISH', ARGV[2], (string.gsub(line, '\n[^ ]+ (%x+)[%d:]*', '%1 ')))
if type(told) == 'table' then
  return told['err']
end
return 1 + told
