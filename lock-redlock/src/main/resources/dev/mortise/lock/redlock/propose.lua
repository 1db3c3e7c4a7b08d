-- Accepts a client's token if the lock is free at this server or held by this owner, and the token is above the fence.
--
-- KEYS  2 lock, 3 fence
-- ARGV  2 owner, 3 token, 4 lease in ms, 5 '1' if a key of this owner is from an earlier round of the same attempt,
--       6 how far ahead of the clock the token may be in microseconds, 7 terms
-- Returns  request id, run id, and the fields of Node.Vote: answer, fence, remaining ms, detail, generation
local group = groupField(KEYS[3])
local m = call('HMGET', KEYS[1], 'run', 'high', 'floor', 'ready', 'terms', 'past', 'pastAt', 'gen', 'base', group)
local gen = m[8] or '0'
if m[1] ~= run then
  return {ARGV[1], run, 'NO_MEMORY', '0', 0, mark(), '0'}
end
local longest = tonumber(string.match(m[5], '^%d+ %d+ (%d+)$'))
if m[5] ~= ARGV[7] or tonumber(ARGV[4]) > longest then
  return {ARGV[1], run, 'OTHER_TERMS', '0', 0, m[5], gen}
end

-- For a second after an older client's proposal, tokens go to fence keys and "past" stands still. Otherwise the tokens of
-- other names could overtake every one of that client's rounds.
local past, pastAt, base = m[6], m[7], m[9]
if not past or (pastAt ~= '0' and math.abs(now - pastAt) > 1000000) then
  past, pastAt, base = m[2], '0', m[2]
  call('HSET', KEYS[1], 'past', past, 'pastAt', pastAt, 'base', base)
end
local shared = sharedFence(past, pastAt, base, m[10])
local own = call('GET', KEYS[3])
local fence = text(math.max(own or shared, m[3]))

local function record(token)
  call('HSET', KEYS[1], 'high', text(math.max(token, m[2])), 'past', text(math.max(token, past)),
    group, text(math.max(token, shared)))
end

local wait = tonumber(m[4]) - now
if wait > 0 then
  if wait > longest * 1000 then
    -- The clock was set back. Leases from before the loss end within one longest lease from now.
    wait = longest * 1000
    call('HSET', KEYS[1], 'ready', text(now + wait))
  end
  return {ARGV[1], run, 'NOT_READY', fence, math.ceil(wait / 1000), '', gen}
end

local key = call('GET', KEYS[2])
if key then
  local owner, token = string.match(key, '^(%S+) (%d+)$')
  if owner ~= ARGV[2] then
    local rest = call('PTTL', KEYS[2])
    if rest > longest then
      -- The clock was set back. No holder was promised more than one longest lease from now.
      rest = longest
      call('PEXPIRE', KEYS[2], rest)
    end
    return {ARGV[1], run, 'HELD', fence, rest, key, gen}
  end
  -- A key that counts as a vote must also count for the floors of joining servers, so it raises "high".
  if counts(key, KEYS[3], tonumber(m[3])) and (ARGV[5] ~= '1' or token == ARGV[3]) then
    call('PEXPIRE', KEYS[2], ARGV[4])
    record(token)
    return {ARGV[1], run, ARGV[5] == '1' and 'OK' or 'MINE', token, 0, '', gen}
  end
  if ARGV[5] == '1' then
    -- The name has had no token here since the earlier round, so its group does not matter.
    fence = text(math.max(own or 0, token, m[3]))
  end
end

local token = tonumber(ARGV[3])
if token <= tonumber(fence) then
  if not key then
    pin(KEYS[3], tonumber(fence))
  end
  return {ARGV[1], run, 'STALE', fence, 0, '', gen}
end
-- A token slightly above "high" is accepted whatever the clock says. Otherwise a server that has accepted a very large
-- token could never agree with the others again.
if token > math.max(tonumber(m[2]) + 1048576, now + tonumber(ARGV[6])) or token >= 9007199254740992 then
  return {ARGV[1], run, 'TOO_FAR', fence, 0, '', gen}
end
call('SET', KEYS[2], ARGV[2] .. ' ' .. ARGV[3], 'PX', ARGV[4])
if pastAt == '0' then
  record(token)
  if own then
    call('DEL', KEYS[3])
  end
else
  call('SET', KEYS[3], ARGV[3], 'EX', '86400')
  call('HSET', KEYS[1], 'high', text(math.max(token, m[2])))
end
return {ARGV[1], run, 'OK', ARGV[3], 0, '', gen}
