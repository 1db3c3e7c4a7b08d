-- Takes a free lock, or restarts the lease if this owner already holds it. Otherwise it can add the owner to the queue.
-- The lock's value is "1:LEASE:TOKEN:OWNER", followed by a line "OWNER CLIENT:REQUEST:LEASE:SINCE" for each waiter.
--
-- ARGV  1 the owner, 2 the lease in milliseconds
--       3 the lease plus 1, because the server counts from the start of the current millisecond
--       4 optional: "CLIENT:REQUEST" to join the queue, or '' to leave it
--       5 optional: if present, a release may pass the lock to this waiter
-- Returns  the token as text: granted
--          a number: another owner holds the lock for this many more milliseconds; negated if the queue is full
--          {'released'}: the owner was already released, so this request is too late
--          {'format', value}: a stored value has an unknown format
local known = redis.call('MGET', KEYS[1], KEYS[2], KEYS[3], KEYS[4])
local held = known[1]
if held then
  local lease, token, owner, line = string.match(held, '^1:(%d+):(%d+):([^\n]+)(.*)$')
  if not owner then
    return {'format', held}
  end
  if owner ~= ARGV[1] then
    local full = false
    if ARGV[4] then
      -- No later release would remove this owner from the queue.
      if known[3] then
        return {'released'}
      end
      local place = ''
      if ARGV[4] ~= '' then
        local since = ARGV[5] and clock() or '0'
        place = '\n' .. ARGV[1] .. ' ' .. ARGV[4] .. ':' .. ARGV[2] .. ':' .. since
      end
      -- A waiter that is already queued keeps its position.
      local first, last = string.find(line, '\n' .. ARGV[1] .. ' ', 1, true)
      full = not first and #line + #place > 4000
      if first then
        line = string.sub(line, 1, first - 1) .. place .. (string.match(line, '\n.*', last) or '')
      else
        line = line .. place
      end
      if not full and (first or place ~= '') then
        redis.call('SET', KEYS[1], '1:' .. lease .. ':' .. token .. ':' .. owner .. line, 'KEEPTTL')
      end
    end
    local rest = redis.call('PTTL', KEYS[1])
    -- No holder was promised more than one lease from now, so the clock was set back or the expiry was removed.
    if rest < 0 or rest > lease + 1 then
      rest = lease + 1
      redis.call('PEXPIRE', KEYS[1], rest)
    end
    return full and -rest or rest
  end
  redis.call('SET', KEYS[1], '1:' .. ARGV[2] .. ':' .. token .. ':' .. owner .. line, 'PX', ARGV[3])
  return token
end
if known[3] then
  return {'released'}
end
-- Record the token first, so that none is granted unrecorded if the server refuses a write.
local token, unknown = newToken(clock(), known[2], known[4])
if not token then
  return {'format', unknown}
end
if not redis.call('SET', KEYS[1], '1:' .. ARGV[2] .. ':' .. token .. ':' .. ARGV[1], 'PX', ARGV[3], 'NX') then
  -- The key exists with another type, for which MGET returned nil. GET raises the error.
  redis.call('GET', KEYS[1])
end
return token
