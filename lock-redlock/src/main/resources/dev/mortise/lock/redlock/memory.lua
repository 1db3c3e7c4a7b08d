-- Reads the server's state.
--
-- ARGV  2 the client's address list
-- Returns  request id, run id, loss id or '', markAt, now, high, ready, terms, generation,
--          1 if the list is recorded, 1 if the generation changed within the longest lease, from,
--          the length of the recorded lists if the client's is not one of them, or else 0
local m = call('HMGET', KEYS[1], 'run', 'high', 'ready', 'terms', 'gen', 'genAt', 'list ' .. ARGV[2], 'from')
local listed = m[5] and m[7] == m[5] and 1 or 0
local size = 0
if m[5] and listed == 0 then
  -- If the user may not run HKEYS, pcall returns an error table without items, and the length stays unknown.
  for _, field in ipairs(redis.pcall('HKEYS', KEYS[1])) do
    if string.sub(field, 1, 5) == 'list ' and call('HGET', KEYS[1], field) == m[5] then
      size = math.max(size, select(2, string.gsub(field, ',', '')) + 1)
    end
  end
end
if m[1] == run then
  local recent = m[6] and now - m[6] < tonumber(string.match(m[4], '(%d+)$')) * 1000
  return {ARGV[1], run, '', '0', text(now), m[2], m[3], m[4], m[5] or '0', listed, recent and 1 or 0, m[8] or '-1', size}
end
local its = mark()
local lost = call('HMGET', KEYS[1], 'markAt', 'was')
return {ARGV[1], run, its, lost[1], text(now), lost[2] or '0', '0', m[4] or '', m[5] or '0', listed, 0, m[8] or '-1', size}
