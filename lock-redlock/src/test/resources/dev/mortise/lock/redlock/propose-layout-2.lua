-- The propose script of release 92c31e61, without its comments.
local m = call('HMGET', KEYS[1], 'run', 'high', 'floor', 'ready', 'terms', 'past', 'pastAt', 'gen')
local gen = m[8] or '0'
if m[1] ~= run then
  return {ARGV[1], run, 'NO_MEMORY', '0', 0, mark(), '0'}
end
local longest = tonumber(string.match(m[5], '^%d+ %d+ (%d+)$'))
if m[5] ~= ARGV[7] or tonumber(ARGV[4]) > longest then
  return {ARGV[1], run, 'OTHER_TERMS', '0', 0, m[5], gen}
end
local past = m[6]
if not past or now < tonumber(m[7]) or now - m[7] > 43200000000 then
  past = m[2]
  call('HSET', KEYS[1], 'past', past, 'pastAt', text(now))
end
local fence = call('GET', KEYS[3]) or past
if tonumber(m[3]) > tonumber(fence) then
  fence = m[3]
end
local wait = tonumber(m[4]) - now
if wait > 0 then
  if wait > longest * 1000 then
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
      rest = longest
      call('PEXPIRE', KEYS[2], rest)
    end
    return {ARGV[1], run, 'HELD', fence, rest, key, gen}
  end
  if counts(key, KEYS[3], tonumber(m[3])) and (ARGV[5] ~= '1' or token == ARGV[3]) then
    call('PEXPIRE', KEYS[2], ARGV[4])
    if tonumber(token) > tonumber(m[2]) then
      call('HSET', KEYS[1], 'high', token)
    end
    if tonumber(token) > tonumber(past) then
      call('HSET', KEYS[1], 'past', token) -- The key's fence may be from before the loss, and expire sooner.
    end
    return {ARGV[1], run, ARGV[5] == '1' and 'OK' or 'MINE', token, 0, '', gen}
  end
end
local token = tonumber(ARGV[3])
if token <= tonumber(fence) then
  return {ARGV[1], run, 'STALE', fence, 0, '', gen}
end
if token > math.max(tonumber(m[2]) + 1048576, now + tonumber(ARGV[6])) or token >= 9007199254740992 then
  return {ARGV[1], run, 'TOO_FAR', fence, 0, '', gen}
end
call('SET', KEYS[2], ARGV[2] .. ' ' .. ARGV[3], 'PX', ARGV[4])
call('SET', KEYS[3], ARGV[3], 'EX', '86400')
if token > tonumber(m[2]) then
  call('HSET', KEYS[1], 'high', ARGV[3])
end
return {ARGV[1], run, 'OK', ARGV[3], 0, '', gen}
