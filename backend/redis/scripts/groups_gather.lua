-- Moves group entries from the striped indexes to the group index.
--
-- KEYS  1 epoch hash, 2 group index, 3.. the striped indexes
-- ARGV  1 the lowest score of a group entry; 2 the most entries to move
-- Reply OK

local call, left = redis.call, tonumber(ARGV[2])
local n = call('HGET', KEYS[1], 'n')
if not n then return redis.error_reply('ERR the store was emptied; run belfry adopt') end
call('HDEL', KEYS[1], '') -- after this write, a full server accepts the next ones
call('HSET', KEYS[1], 'format', '2') -- otherwise 0.6.0 would add to the striped indexes and still advance 'gathered'

for i = 3, #KEYS do
  local part = call('ZRANGEBYSCORE', KEYS[i], ARGV[1], '+inf', 'WITHSCORES', 'LIMIT', 0, left)
  for j = 1, #part, 2 do
    call('ZADD', KEYS[2], part[j + 1], part[j])
    call('ZREM', KEYS[i], part[j])
  end
  left = left - #part / 2
  if left == 0 then return 'OK' end
end
call('HSET', KEYS[1], 'gathered', n)
return 'OK'
