-- Reads the entries that follow (score, key) in each due index. Members with the same score are
-- sorted by their bytes, so the start position is found by binary search. If an index returns a full
-- page, the remaining reads stop at that page's last score, because the caller would discard later entries.
--
-- KEYS  due indexes
-- ARGV  1 score, 2 key, 3 upper bound in ZCOUNT syntax, 4 limit, 5 optionally another limit for the first index
-- Reply {position in KEYS, {key, score, ...}, ...} for each index with a non-empty result

-- less compares two strings byte by byte. Lua's < operator would use the server's locale.
local function less(a, b)
  for i = 1, math.min(#a, #b) do
    local x, y = a:byte(i), b:byte(i)
    if x ~= y then return x < y end
  end
  return #a < #b
end

local score, key, upper = ARGV[1], ARGV[2], ARGV[3]

local function page(z, limit)
  -- Fast path: usually the previous page was the last page.
  local last = redis.call('ZRANGE', z, upper, score, 'BYSCORE', 'REV', 'LIMIT', 0, 1, 'WITHSCORES')
  if not last[1] or tonumber(last[2]) == tonumber(score) and not less(key, last[1]) then return {} end

  local lo = redis.call('ZCOUNT', z, '-inf', '(' .. score)
  local hi = lo + redis.call('ZCOUNT', z, score, score)
  while lo < hi do
    local mid = math.floor((lo + hi) / 2)
    local m = redis.call('ZRANGE', z, mid, mid)[1]
    if less(key, m) then hi = mid else lo = mid + 1 end
  end
  local to = math.min(lo + limit, redis.call('ZCOUNT', z, '-inf', upper)) - 1
  if to < lo then return {} end
  return redis.call('ZRANGE', z, lo, to, 'WITHSCORES')
end

local out, n = {}, 0
for i = 1, #KEYS do
  local limit = tonumber(i == 1 and ARGV[5] or ARGV[4])
  local part = page(KEYS[i], limit)
  if #part == 2 * limit then upper = part[#part] end
  if #part > 0 then
    out[n + 1], out[n + 2] = i, part
    n = n + 2
  end
end
return out
