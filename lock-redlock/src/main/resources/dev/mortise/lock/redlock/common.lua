-- Stands in front of every other script. The layout is 2; layout 1 lacks gen, genAt, from, list and was:
--
--   mortise:redlock               hash: what this server remembers
--     run    the run id of the server process for which the tokens and the keys are valid
--     high   the largest token accepted for any name
--     past   what high was at pastAt, half a day ago at most: stands in for fences that have expired
--     pastAt in microseconds of its clock
--     floor  every token accepted is larger
--     ready  from when on it votes, in microseconds of its clock
--     terms  "FORMAT ATTEMPT-MS LONGEST-LEASE-MS" of the deployment
--     gen    the generation: only servers of the same one form a majority; absent means 0
--     genAt  when gen last changed, in microseconds of its clock
--     from   the generation from which it moved to gen with its state; gen if an operator initialised it; else -1 or absent
--     "list ADDRESSES"  the generation for which this address list is recorded
--   and without memory, when only terms, gen, from and the lists count:
--     was    high from the data that the server restarted with
--     mrun   the run id of the server process that made the mark
--     mark   names this loss of memory
--     markAt when the mark was made, in microseconds of its clock
--   mortise:redlock:lock:NAME     "OWNER TOKEN", expires with its lease
--   mortise:redlock:fence:NAME    the largest token accepted for the name, expires a day after
--
-- KEYS[1] is the hash, and ARGV[1] names this very call: it is the first of each answer, and the run id is the second.
--
-- The run id is read here and not by the client: it belongs to the process that answers, whatever proxy or reconnecting
-- client library is in between. A process started anew has lost its memory, even if it kept its data: those may be old.
-- Tokens are never turned into numbers and back: '' .. 1795990000000001 is 1.79599e+15.
local time = call('TIME')
local now = time[1] * 1000000 + time[2]
local info = call('INFO', 'server')
-- Not by a pattern, which costs as much as all of INFO.
local _, before = string.find(info, 'run_id:', 1, true)
local run = string.sub(info, before + 1, before + 40)

local function text(number)
  return string.format('%.0f', number)
end

-- The mark of this loss of memory. Made here: made from the client's message, a message that comes twice would make it
-- again after a second loss, and a join that was meant for the first would pass.
local function mark()
  local known = call('HMGET', KEYS[1], 'mrun', 'mark', 'high', 'was')
  if known[1] == run then
    return known[2]
  end
  local new = time[1] .. '.' .. time[2] .. '.' .. ARGV[1]
  call('HSET', KEYS[1], 'mrun', run, 'mark', new, 'markAt', text(now), 'was', known[3] or known[4] or '0')
  return new
end

-- Whether a lock key counts as a vote. If neither its token nor its fence is above the floor, it is from before a restart,
-- and the lock may have gone to others since.
local function counts(key, fenceKey, floor)
  return tonumber(string.match(key, ' (%d+)$')) > floor or tonumber(call('GET', fenceKey) or '0') > floor
end
