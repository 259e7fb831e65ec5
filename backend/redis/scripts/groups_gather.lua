-- In format 2, moves group entries from the striped indexes to the group index.
--
-- KEYS  1 epoch hash, 2 group index, 3.. the striped indexes
-- ARGV  1 the format to set first, or ''; 2 the lowest score of a group entry; 3 the most entries to move
-- Reply 1 if entries may be left to move, or else 0

local call, left = redis.call, tonumber(ARGV[3])
local n = call('HGET', KEYS[1], 'n')
if not n then return redis.error_reply('ERR the store was emptied; run belfry adopt') end
call('HDEL', KEYS[1], '') -- after this write, a full server accepts the next ones
if ARGV[1] == '1' then call('HDEL', KEYS[1], 'format', 'gathered') end
if ARGV[1] == '2' then call('HSET', KEYS[1], 'format', '2') end
if call('HGET', KEYS[1], 'format') ~= '2' then return 0 end

for i = 3, #KEYS do
  local part = call('ZRANGEBYSCORE', KEYS[i], ARGV[2], '+inf', 'WITHSCORES', 'LIMIT', 0, left)
  for j = 1, #part, 2 do
    call('ZADD', KEYS[2], part[j + 1], part[j])
    call('ZREM', KEYS[i], part[j])
  end
  left = left - #part / 2
  if left == 0 then return 1 end
end
call('HSET', KEYS[1], 'gathered', n)
return 0
