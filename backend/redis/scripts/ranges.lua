-- Reads the same range from many sorted sets in one command. This is cheaper than one command per
-- set when most results are empty, as in a sweep of all due indexes or a listing of a rare prefix.
--
-- KEYS  sorted sets
-- ARGV  1 'score' or 'lex', 2 lower bound, 3 upper bound, 4 limit, 5 optionally another limit for the first
--       set, with 'score'
-- Reply {position in KEYS, {member, score, ...}, ...} for each set with a non-empty result;
--       scores are omitted for 'lex'

local call, lo, hi, limit = redis.call, ARGV[2], ARGV[3], ARGV[4]
local out, n = {}, 0
for i = 1, #KEYS do
  local part
  if ARGV[1] == 'score' then
    part = call('ZRANGEBYSCORE', KEYS[i], lo, hi, 'WITHSCORES', 'LIMIT', 0, i == 1 and ARGV[5] or limit)
  else
    part = call('ZRANGEBYLEX', KEYS[i], lo, hi, 'LIMIT', 0, limit)
  end
  if #part > 0 then
    out[n + 1], out[n + 2] = i, part
    n = n + 2
  end
end
return out
