-- Applies a batch of independent compare-and-set operations.
--
-- Redis does not roll back a failed script, so this script does all reads before its first write.
-- An error raised up to the first write therefore changes nothing. Later errors, such as a key of
-- the wrong type or a command denied by an ACL, are caught. The state hash is written after the
-- keys that it depends on, so the operations affected by such an error count as not applied.
--
-- In a cluster, each call covers one shard and all keys have that shard's hash tag.
--
-- KEYS  1    epoch hash
--       2    incident set
--       3..  the state hash of each shard; then, in any order, the due indexes and the spec, keys,
--            floor and log keys that the operations need (see plan.declare)
-- ARGV  1    the client's epoch, or ''
--       2    the highest commit number that the client has seen
--       3    the epoch ID to assign if there is no epoch yet, or ''
--       4    the Pub/Sub channel for announcements
--       5    the number of shards
--       6    the highest expected version of any operation
--       7    the position of the extras in ARGV
--       8    1 to always write, so that a following WAIT also covers the data returned in conflicts
--       9    this server's run_id
--       10   the run_id of the server that gave the client its commit number
--       11   1 to write even if the server is out of memory
--       12.. for each shard: the number of operations and the KEYS position of their due index;
--            then for each operation: the key, the expected header or '', the new value without its
--            version or '' to delete, and the score or '' to leave the due index unchanged
--       The extras follow, each as: operation number, kind, number of values, values.
--       The last argument is the client's send guard and is ignored.
-- Reply {status, time, epoch, commit number, {operation, code, value, spec, ...}}
--       Operations that are not listed were applied, and their new version is the returned time.

local sub, format, match = string.sub, string.format, string.match
local call = redis.call
local A = ARGV

local function try(...)
  local r = redis.pcall(...)
  if type(r) == 'table' and r.err then return r.err end
end

-- Redis 6.2 checks maxmemory only at a script's first write, and never for HDEL. This no-op HDEL
-- therefore lets the later writes through. Redis 7 uses the flags in the script's first line.
if A[11] ~= '' then call('HDEL', KEYS[1], '') end

local t = call('TIME')
local now = t[1] * 1000000 + t[2] -- below 2^53 until the year 2255, so exact
local nows = format('%.0f', now)

-- base is the commit number that the data had before this server process first wrote to it. A client
-- that got its commit number from another server is checked against base, because new commits
-- could otherwise hide the lost ones.
local e = call('HMGET', KEYS[1], 'epoch', 'n', 'run', 'base', 'by')
local epoch, n = e[1], tonumber(e[2] or '0')
local base = e[3] == A[9] and tonumber(e[4]) or n
if A[1] ~= '' then
  if not epoch then return {'EPOCH', nows, '', '0', 0} end
  if epoch ~= A[1] then
    return {'EPOCH', nows, epoch, format('%.0f', n), call('HEXISTS', KEYS[1], 'adopted:' .. A[1])}
  end
  local had = A[10] == A[9] and n or base
  if had < tonumber(A[2]) then return {'EPOCH', nows, epoch, format('%.0f', had), 0} end
end

-- Parse the extras, which are arguments that few operations need.
local ex = {}
do
  local p = tonumber(A[7])
  while p < #A do
    local op, kind, len = tonumber(A[p]), A[p + 1], tonumber(A[p + 2])
    local x = ex[op]
    if not x then x = {}; ex[op] = x end
    x[kind] = {unpack(A, p + 3, p + 2 + len)}
    p = p + 3 + len
  end
end

-- Compare each record with its expected header: version, due time, stripe and queue.
local shards, greatest = tonumber(A[5]), tonumber(A[6])
local out, works, creates, any = {}, {}, {}, false
local listed = e[5] ~= e[2] -- the last writer was version 0.1.0, which adds sessions without updating 'list'
local function say(...)
  for i = 1, 4 do out[#out + 1] = select(i, ...) or '' end
end
local stamp, behind = nows .. ' ', now <= greatest
local p, op = 12, 0

-- plainCreate handles a shard whose only operation creates a job and adds no history. Most shards of
-- a batch of new tasks look like this, and the general code would spend most of its time on tables.
local function plainCreate(state, main)
  local key, x = A[p], ex[op + 1]
  if A[p + 1] ~= '' or not x or not x.spec or x.log or x.index or A[p + 3] == '' or sub(key, 1, 4) ~= 'job/' then return false end
  local base = sub(state, 1, -6)
  if call('HEXISTS', state, key) == 1 or tonumber(call('GET', base .. 'floor') or '0') >= now then return false end
  op, p, any = op + 1, p + 4, true
  creates[#creates + 1] = {op, p - 4, state, base, KEYS[tonumber(main)]}
  return true
end

-- compare checks the m operations of shard s, and records their writes in works.
local function compare(s, m, main)
  local names = {}
  for i = 1, m do names[i] = A[p + (i - 1) * 4] end
  local state = KEYS[2 + s]
  local cur = call('HMGET', state, unpack(names))
  local base, seen, floor = sub(state, 1, -6), {}, false
  local sets, z, done, rest = {}, {}, {}, {}
  local k, nz, nd = 0, 0, 0
  for i = 1, m do
    op = op + 1
    local key, expect, body, c, x = names[i], A[p + 1], A[p + 2], cur[i], ex[op]
    local fits
    if c then fits = expect ~= '' and sub(c, 1, #expect) == expect else fits = expect == '' end
    if seen[key] then
      say(op, 'twice')
    elseif fits and c and not x and not behind and body ~= '' then
      -- Fast path for a plain update, the most common operation. Other operations are built in commit.
      sets[k + 1], sets[k + 2] = key, stamp .. body
      k = k + 2
      local score = A[p + 3]
      if score ~= '' then
        z[nz + 1], z[nz + 2] = score, key
        nz = nz + 2
      end
      nd = nd + 1
      done[nd] = op
    elseif fits then
      rest[#rest + 1] = op
      rest[#rest + 1] = p
      if expect == '' or body == '' then
        floor = true
        listed = listed or sub(key, 1, 8) == 'session/'
      end
    else
      say(op, 'conflict', c, c and x and x.spec and call('HGET', base .. 'spec', key))
    end
    seen[key] = true
    p = p + 4
  end
  if nd > 0 or #rest > 0 then
    any = true
    local index = {}
    if nz > 0 then index[main] = z end
    works[s] = {
      sets = sets, index = index, done = done, rest = rest, main = main,
      floor = floor and tonumber(call('GET', base .. 'floor') or '0'),
    }
  end
end

for s = 1, shards do
  local m, main = tonumber(A[p]), A[p + 1]
  p = p + 2
  if m > 1 or not plainCreate(KEYS[2 + s], main) then compare(s, m, main) end
end

if any then n = n + 1 end
if any or A[8] ~= '' or not epoch and A[3] ~= '' then
  epoch = epoch or A[3]
  local ns = format('%.0f', n)
  call('HSET', KEYS[1], 'epoch', epoch, 'n', ns, 'by', ns)
  if listed then call('HSET', KEYS[1], 'list', ns .. ' ' .. nows) end
  if e[3] ~= A[9] then call('HSET', KEYS[1], 'run', A[9], 'base', format('%.0f', base)) end
end

-- version returns a new version above every earlier version of the key, even if the clock was set back.
local function version(expect, floor)
  if expect == '' then
    if now > floor then return nows end
    return format('%.0f', floor + 1)
  end
  if not behind then return nows end
  local old = tonumber(match(expect, '^%d+'))
  if now > old then return nows end
  return format('%.0f', old + 1)
end

local note = 'one record a field: version, due in microseconds or -, stripe, length:queue, state; this field keeps the hash fast'
local trim = false

local function commit(s)
  local w, state = works[s], KEYS[2 + s]
  local base, floor, rest = sub(state, 1, -6), w.floor, w.rest
  local sets, index, done = w.sets, w.index, w.done
  local dels, adds, specs, stale, logs, news = {}, {}, {}, {}, {}, {}
  local floorNow = floor
  for i = 1, #rest, 2 do
    local o, q = rest[i], rest[i + 1]
    local key, expect, body = A[q], A[q + 1], A[q + 2]
    local x = ex[o]
    local err
    if x then
      if x.log and body ~= '' then err = try('HSET', base .. 'log:' .. key, unpack(x.log)) end
      if not err and x.incidents then
        err = try('ZADD', KEYS[2], unpack(x.incidents))
        trim = true
      end
    end
    if err then
      say(o, 'error', err)
    else
      done[#done + 1] = o
      local v = '0'
      if body == '' then
        dels[#dels + 1] = key
        logs[#logs + 1] = base .. 'log:' .. key
        if expect ~= '' then
          local old = tonumber(match(expect, '^%d+'))
          if old > floorNow then floorNow = old end
        end
      else
        v = version(expect, floor)
        sets[#sets + 1] = key
        sets[#sets + 1] = v .. ' ' .. body
        if v ~= nows then say(o, 'version', v) end
        if expect == '' then
          adds[#adds + 1] = '0'
          adds[#adds + 1] = key
        end
        local zi, score = x and x.index and x.index[1] or w.main, A[q + 3]
        if score ~= '' then
          local z = index[zi]
          if not z then z = {}; index[zi] = z end
          z[#z + 1] = score
          z[#z + 1] = key
        end
      end
      if x then
        if x.spec and body ~= '' then
          specs[#specs + 1] = key
          specs[#specs + 1] = x.spec[1]
        end
        if x.announce then
          news[#news + 1] = key .. '\0' .. v .. '\0' .. x.announce[1]
        end
      end
      local gone = x and x.stale and x.stale[1]
      if gone then
        local z = stale[gone]
        if not z then z = {}; stale[gone] = z end
        z[#z + 1] = key
      end
    end
  end

  local err
  for zi, z in pairs(index) do err = err or try('ZADD', KEYS[tonumber(zi)], unpack(z)) end
  if #adds > 0 then
    err = err or try('ZADD', base .. 'keys', unpack(adds))
    sets[#sets + 1] = ''
    sets[#sets + 1] = note
  end
  if #specs > 0 then err = err or try('HSET', base .. 'spec', unpack(specs)) end
  if floorNow ~= floor then err = err or try('SET', base .. 'floor', format('%.0f', floorNow)) end
  if #dels > 0 then err = err or try('HDEL', state, unpack(dels)) end
  if #sets > 0 then err = err or try('HSET', state, unpack(sets)) end
  if err then
    for i = 1, #done do say(done[i], 'error', err) end
    return
  end

  if #dels > 0 then
    try('HDEL', base .. 'spec', unpack(dels))
    try('ZREM', base .. 'keys', unpack(dels))
    try('DEL', unpack(logs))
  end
  for zi, z in pairs(stale) do try('ZREM', KEYS[tonumber(zi)], unpack(z)) end
  for i = 1, #news do try('PUBLISH', A[4], news[i]) end
end

-- create writes a record that plainCreate has checked, in the same order as commit.
local function create(o, q, state, base, due)
  local key, x = A[q], ex[o]
  local err = try('ZADD', due, A[q + 3], key) or try('ZADD', base .. 'keys', '0', key)
    or try('HSET', base .. 'spec', key, x.spec[1]) or try('HSET', state, key, stamp .. A[q + 2], '', note)
  if err then return say(o, 'error', err) end
  if x.announce then try('PUBLISH', A[4], key .. '\0' .. nows .. '\0' .. x.announce[1]) end
end

if any then
  for i = 1, #creates do create(unpack(creates[i])) end
  for s = 1, shards do
    if works[s] then commit(s) end
  end
  if trim then try('ZREMRANGEBYRANK', KEYS[2], 0, -10001) end
end
return {'OK', nows, epoch or '', format('%.0f', n), out}
