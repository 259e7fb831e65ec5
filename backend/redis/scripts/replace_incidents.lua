-- Replaces incidents with changed copies. Removing the old incident first lets the
-- following write succeed even when the server is out of memory.
--
-- KEYS  1 incident set
-- ARGV  for each incident: old member, score, new member

for i = 1, #ARGV, 3 do
  if redis.call('ZREM', KEYS[1], ARGV[i]) == 1 then redis.call('ZADD', KEYS[1], ARGV[i + 1], ARGV[i + 2]) end
end
return 0
