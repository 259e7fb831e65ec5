-- Returns the number of in-sync replicas, after replacing it if a new number is given. The script
-- always writes, so that a following WAIT covers all earlier writes of any connection.
--
-- KEYS  1 epoch hash
-- ARGV  1 this server's run_id, 2 the new number or ''

local count = ARGV[2]
if count == '' then
  local run, stored = string.match(redis.call('HGET', KEYS[1], 'replicas') or '', '^(%S*) (%d+)$')
  count = run == ARGV[1] and stored or '0'
end
redis.call('HDEL', KEYS[1], '') -- after this write, a full server accepts the next one
redis.call('HSET', KEYS[1], 'replicas', ARGV[1] .. ' ' .. count)
return tonumber(count)
