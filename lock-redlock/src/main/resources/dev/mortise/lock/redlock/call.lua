-- Precedes every script. Redis does not say which command of a script was refused, so this does.
local function call(command, ...)
  local reply = redis.pcall(command, ...)
  if type(reply) == 'table' and reply.err then
    error(command .. ' failed: ' .. reply.err, 0)
  end
  return reply
end

