-- Makes the group index agree with some records. It removes the keys whose records have no group
-- entry, and puts the other entries where the store's format wants them.
--
-- KEYS  1 epoch hash, 2 group index, 3..66 the striped indexes, 67.. the state hash of each record
-- ARGV  1 the lowest score of a group entry, 2.. the key of each record
-- Reply the number of changes

local call, changes = redis.call, 0
call('HDEL', KEYS[1], '') -- after this write, a full server accepts the next ones
local format2 = call('HGET', KEYS[1], 'format') == '2'

for i = 2, #ARGV do
  local key, from = ARGV[i], KEYS[2]
  local due, stripe = string.match(call('HGET', KEYS[65 + i], key) or '', '^%d+ (%d+) (%d+) 8:~waiting ')
  if due and tonumber(due) >= tonumber(ARGV[1]) and tonumber(stripe) < 64 then
    local to = KEYS[3 + stripe]
    if format2 then from, to = to, from end
    call('ZADD', to, due, key)
  end
  changes = changes + call('ZREM', from, key)
end
return changes
