-- Precedes every script. Adds the name of a failed command to its error, because Redis leaves it out.
local function call(command, ...)
  local reply = redis.pcall(command, ...)
  if type(reply) == 'table' and reply.err then
    error(command .. ' failed: ' .. reply.err, 0)
  end
  return reply
end

