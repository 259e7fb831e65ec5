-- Starts a new epoch and records the epochs that it replaces, so that their clients can switch to it.
--
-- KEYS  1 epoch hash
-- ARGV  1 the new epoch, 2 the client's epoch or '', 3 the description of a loss to alert about, or ''
-- Reply {epoch, commit number}

local e = redis.call('HMGET', KEYS[1], 'epoch', 'n')
local n = string.format('%.0f', tonumber(e[2] or '0') + 1)
redis.call('HDEL', KEYS[1], 'loss') -- after this write, a full server accepts the next ones
redis.call('HSET', KEYS[1], 'epoch', ARGV[1], 'n', n, 'run', '') -- the next write sets a new base
if ARGV[3] ~= '' then redis.call('HSET', KEYS[1], 'alert', redis.call('TIME')[1] .. ' ' .. ARGV[3]) end

-- Clients that adopt the same loss choose the same epoch, which must not replace itself.
local function replace(id)
  if id and id ~= '' and id ~= ARGV[1] then redis.call('HSET', KEYS[1], 'adopted:' .. id, ARGV[1]) end
end
replace(e[1])
replace(ARGV[2])

-- Also replace the epochs of refused clients, which the restored data may not otherwise mention.
local fields = redis.call('HGETALL', KEYS[1])
for i = 1, #fields, 2 do
  local id = string.match(fields[i], '^refused:(.*)')
  if id then
    replace(id)
    redis.call('HDEL', KEYS[1], fields[i])
  end
end
return {ARGV[1], n}
