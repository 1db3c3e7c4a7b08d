-- Sets the mark of a name, stored as "VALUE OWNER", unless it is above "from". It also works at a server that has lost
-- its state: an old or missing value can only refuse less than the current one.
--
-- Returns  request id, run id, the value afterwards, 1 if this owner has set it or else 0
local markKey = KEYS[2]
local owner = ARGV[2]
local from = ARGV[3]
local to = ARGV[4]

local value, setBy = string.match(call('GET', markKey) or '0 ', '^(%d+) (.*)$')
if not value then
  error('WRONGTYPE the key of the mark holds a value that Mortise did not write', 0)
end
if setBy ~= owner and tonumber(value) <= tonumber(from) then
  value, setBy = to, owner
  call('SET', markKey, value .. ' ' .. setBy)
end
return {requestId, run, value, setBy == owner and 1 or 0}
