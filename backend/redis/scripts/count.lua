-- Counts the same range in many sorted sets at one instant.
--
-- KEYS  sorted sets
-- ARGV  1 lower bound, 2 upper bound
-- Reply {sum}

local sum = 0
for i = 1, #KEYS do sum = sum + redis.call('ZCOUNT', KEYS[i], ARGV[1], ARGV[2]) end
return {sum}
