-- Precedes the scripts that grant a lock.
--
-- KEYS  1 the lock, 2 the name's fence, 3 the owner's released key, 4 the last token of the name's hash slot

-- The server's clock in microseconds. It is built as text, because Lua would format the number as 1.79599e+15.
local function clock()
  local time = redis.call('TIME')
  return time[1] .. string.sub('00000' .. time[2], -6)
end

local function record(key, known, token, millis)
  if not known then
    -- MGET returns nil for a key of another type. GET raises the error.
    redis.call('GET', key)
  end
  redis.call('SET', key, '1:' .. token, 'PX', millis)
end

-- Records and returns a token above the values of KEYS[2] and KEYS[4] and the optional "previous", each "1:TOKEN" or
-- false. It is at least "now", so that tokens grow even if those values are lost or old.
-- Returns nil and the value if one has an unknown format.
local function newToken(now, fence, slot, previous)
  local token = now
  for _, stored in ipairs({fence, slot, previous}) do
    if stored and (#stored ~= #token + 2 or stored >= '1:' .. token) then
      local last = tonumber(string.match(stored, '^1:(%d+)$'))
      -- Lua's numbers are exact only below 2^53.
      if not last or last >= 9007199254740991 then
        return nil, stored
      end
      token = string.format('%.0f', math.max(last + 1, tonumber(token)))
    end
  end
  record(KEYS[4], slot, token, '86400000')
  if token ~= now then
    -- Clients of layout 1 read only the fence and the clock, so they need the fence until the clock has caught up.
    record(KEYS[2], fence, token, math.min(math.ceil((token - now) / 1000) + 1, 86400000))
  end
  return token
end

