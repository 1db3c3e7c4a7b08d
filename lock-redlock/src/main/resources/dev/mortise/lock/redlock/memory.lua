-- Reads the server's state.
--
-- ARGV  2 the client's address list
-- Returns  request id, run id, loss id or '', markAt, now, high, ready, terms, generation,
--          1 if the list is recorded, 1 if the generation changed within the longest lease, from
local m = call('HMGET', KEYS[1], 'run', 'high', 'ready', 'terms', 'gen', 'genAt', 'list ' .. ARGV[2], 'from')
local listed = m[5] and m[7] == m[5] and 1 or 0
if m[1] == run then
  local recent = m[6] and now - m[6] < tonumber(string.match(m[4], '(%d+)$')) * 1000
  return {ARGV[1], run, '', '0', text(now), m[2], m[3], m[4], m[5] or '0', listed, recent and 1 or 0, m[8] or '-1'}
end
local its = mark()
local lost = call('HMGET', KEYS[1], 'markAt', 'was')
return {ARGV[1], run, its, lost[1], text(now), lost[2] or '0', '0', m[4] or '', m[5] or '0', listed, 0, m[8] or '-1'}
