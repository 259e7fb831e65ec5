-- Records that a client was refused after a rollback, unless its epoch has been adopted since.
--
-- The field 'loss' combines the recent reports of all clients. It has the times of the first and the
-- latest report, the latest time at which a pod used the lost data or 0, and 1 if any client has
-- found the store emptied or restored. All times are in milliseconds.
--
-- KEYS  1 epoch
-- ARGV  1 the epoch the client knows, 2 a description of the rollback, 3 when this pod last used the
--       lost data or 0, 4 1 if the store was emptied or restored or 0, 5 the maximum age of a report

if redis.call('HEXISTS', KEYS[1], 'adopted:' .. ARGV[1]) == 1 then return 0 end
local t = redis.call('TIME')
local now = t[1] * 1000 + math.floor(t[2] / 1000)
local first, latest, used, restored = string.match(redis.call('HGET', KEYS[1], 'loss') or '', '^(%d+) (%d+) (%d+) (%d)$')
if not first or now - latest > ARGV[5] + 0 then first, used, restored = now, 0, 0 end
local loss = string.format('%.0f %.0f %.0f %d', math.min(first, now), now, math.max(used, ARGV[3]), math.max(restored, ARGV[4]))
redis.call('HDEL', KEYS[1], '') -- after this write, a full server accepts the next one
return redis.call('HSET', KEYS[1], 'refused:' .. ARGV[1], t[1] .. ' ' .. ARGV[2], 'loss', loss)
