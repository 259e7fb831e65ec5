-- Applies a batch of independent compare-and-set operations.
--
-- Redis does not roll back a failed script, so this script does all reads before its first write.
-- An error raised up to the first write therefore changes nothing. Later errors, such as a key of
-- the wrong type or a command denied by an ACL, are caught. The state hash is written after the
-- keys that it depends on, so the operations affected by such an error count as not applied.
--
-- The operations come in sections. Those of a section have the same shard, enter the same due index
-- and leave the same one, so they share their commands.
--
-- In a cluster, each call covers one shard and all keys have that shard's hash tag.
--
-- KEYS  1    epoch hash
--       2    incident set
--       3..  the state hash of each section; then, in any order, the due indexes and the spec, keys,
--            floor and log keys that the operations need (see plan.declare); last, the group index
--            if a section has group entries
-- ARGV  1    the client's epoch, or ''
--       2    the highest commit number that the client has seen
--       3    the epoch ID to assign if there is no epoch yet, or ''
--       4    the Pub/Sub channel for announcements
--       5    the number of sections
--       6    the highest expected version of any operation
--       7    the position of the extras in ARGV
--       8    1 to always write, so that a following WAIT also covers the data returned in conflicts
--       9    this server's run_id
--       10   the run_id of the server that gave the client its commit number
--       11   1 to write even if the server is out of memory
--       12.. for each section: the number of operations, the KEYS position of their due index, and the
--            position of the index that they leave or 0; a position is negated for group entries;
--            then for each operation: the key, the expected header or '', the new value without its
--            version or '' to delete, and the score or '' to leave the due index unchanged
--       The extras follow, each as: operation number, kind, number of values, values.
--       The last argument is the client's send guard and is ignored.
-- Reply {status, time, epoch, commit number, {operation, code, value, spec, ...}}
--       Operations that are not listed were applied, and their new version is the returned time.

local sub, format, match = string.sub, string.format, string.match
local call = redis.call
local A = ARGV

local protected, type, unpack = redis.pcall, type, unpack

-- try runs a command and returns its error, if any.
local function try(...)
  local r = protected(...)
  if type(r) == 'table' then return r.err end
end

-- Redis 6.2 checks maxmemory only at a script's first write, and never for HDEL. This no-op HDEL
-- therefore lets the later writes through. Redis 7 uses the flags in the script's first line.
if A[11] ~= '' then call('HDEL', KEYS[1], '') end

local t = call('TIME')
local now = t[1] * 1000000 + t[2] -- below 2^53 until the year 2255, so exact
local nows = #t[2] == 6 and t[1] .. t[2] or format('%.0f', now) -- formatting a float is slow

-- base is the commit number that the data had before this server process first wrote to it. A client
-- that got its commit number from another server is checked against base, because new commits
-- could otherwise hide the lost ones.
local e = call('HMGET', KEYS[1], 'epoch', 'n', 'run', 'base', 'by', 'gathered')
local gathered = e[6] and e[6] == e[2] -- the striped indexes have no group entries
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

-- The extras are arguments that not every operation needs. For each kind, a table maps the number of
-- an operation to the ARGV position of its first value. The script reuses its tables for all
-- operations and sections, because allocating them is expensive.
local specAt, announceAt, logAt, incidentsAt = {false}, {false}, {}, {}
do
  local kinds = {spec = specAt, announce = announceAt, log = logAt, incidents = incidentsAt}
  local p, last = A[7] + 0, #A
  while p < last do
    kinds[A[p + 1]][A[p] + 0] = p + 3
    p = p + 3 + A[p + 2]
  end
end

local function values(at) return unpack(A, at, at + A[at - 1] - 1) end

local out, rejected = {}, {}
local function say(op, code, value, spec)
  local i = #out
  out[i + 1], out[i + 2], out[i + 3], out[i + 4] = op, code, value or '', spec or ''
  if code ~= 'version' then rejected[op] = true end
end

-- Compare each record with its expected header: version, due time, stripe and queue.
local sections, any = A[5] + 0, false
local listed = e[5] ~= e[2] -- the last commit was not this script's, so 'list' may be outdated
local floors = {} -- by state hash, for the shards in which a record is created or deleted
do
  local p, op, names, seen = 12, 0, {''}, {}
  for s = 1, sections do
    local m, state = A[p] + 0, KEYS[2 + s]
    p = p + 3
    for i = 1, m do names[i] = A[p + (i - 1) * 4] end
    local current = call('HMGET', state, unpack(names, 1, m))
    for i = 1, m do
      op = op + 1
      local key, expect, c = names[i], A[p + 1], current[i]
      local fits
      if c then fits = expect ~= '' and sub(c, 1, #expect) == expect else fits = expect == '' end
      if seen[key] then
        say(op, 'twice')
      elseif not fits then
        say(op, 'conflict', c, c and specAt[op] and call('HGET', sub(state, 1, -6) .. 'spec', key))
      else
        any = true
        if not c or A[p + 2] == '' then
          floors[state] = floors[state] or tonumber(call('GET', sub(state, 1, -6) .. 'floor') or '0')
          listed = listed or sub(key, 1, 8) == 'session/'
        end
      end
      seen[key] = true
      p = p + 4
    end
  end
end

if any then n = n + 1 end
local ns = format(n < 2^31 and '%d' or '%.0f', n)
if any or A[8] ~= '' or not epoch and A[3] ~= '' then
  epoch = epoch or A[3]
  if gathered then
    call('HSET', KEYS[1], 'epoch', epoch, 'n', ns, 'by', ns, 'gathered', ns)
  else
    call('HSET', KEYS[1], 'epoch', epoch, 'n', ns, 'by', ns)
  end
  if listed then call('HSET', KEYS[1], 'list', ns .. ' ' .. nows) end
  if e[3] ~= A[9] then call('HSET', KEYS[1], 'run', A[9], 'base', format('%.0f', base)) end
end

if not any then return {'OK', nows, epoch or '', ns, out} end

local note = 'one record a field: version, due in microseconds or -, stripe, length:queue, state; this field keeps the hash fast'
local specNote = 'one definition a field, as JSON or binary; this field keeps the hash fast'
local stamp, behind, trim = nows .. ' ', now <= A[6] + 0, false

-- These lists hold the arguments of one section's commands. Each section overwrites them.
-- They start with room for one new record, because growing a table is slow.
local sets, adds, specs, dels, news, entries, stale = {0, 0, 0, 0}, {0, 0}, {0, 0}, {}, {0, 0}, {0, 0}, {}

-- publish sends the message of the announcement at A[at]. Its optional values are the channel of its topic,
-- and the number of subscribers below which the message also goes to the main channel.
local function publish(message, at)
  if A[at - 1] ~= '1' then
    local reached = protected('PUBLISH', A[at + 1], message)
    if type(reached) == 'number' and reached >= A[at + 2] + 0 then return end
  end
  try('PUBLISH', A[4], message)
end

-- commit writes the operations from first to last, which are those of section s and start at A[p].
local function commit(s, first, last, p)
  local enters, leaves = A[p - 2] + 0, A[p - 1] + 0
  local state, index, staleIndex = KEYS[2 + s], KEYS[enters], KEYS[leaves]
  if enters < 0 then index = KEYS[#KEYS] end
  if leaves < 0 then staleIndex = KEYS[#KEYS] end
  local base, floor = sub(state, 1, -6), floors[state]
  local floorNow = floor
  local nSets, nAdds, nSpecs, nDels, nNews, nEntries, nStale = 0, 0, 0, 0, 0, 0, 0
  for op = first, last do
    local key, expect, body, score = A[p], A[p + 1], A[p + 2], A[p + 3]
    p = p + 4
    if (logAt[op] or incidentsAt[op]) and not rejected[op] then
      local err = logAt[op] and body ~= '' and try('HSET', base .. 'log:' .. key, values(logAt[op]))
      if not err and incidentsAt[op] then
        err, trim = try('ZADD', KEYS[2], values(incidentsAt[op])), true
      end
      if err then say(op, 'error', err) end
    end

    if not rejected[op] then
      local version = nows
      if body == '' then
        version, nDels = '0', nDels + 1
        dels[nDels] = key
        if expect ~= '' then floorNow = math.max(floorNow, tonumber(match(expect, '^%d+'))) end
      else
        -- The new version exceeds every earlier version of the key, even if the clock was set back.
        local prefix, old = stamp, 0
        if expect == '' then
          old = floor
          adds[nAdds + 1], adds[nAdds + 2] = '0', key
          nAdds = nAdds + 2
        elseif behind then
          old = tonumber(match(expect, '^%d+'))
        end
        if old >= now then
          version = format('%.0f', old + 1)
          prefix = version .. ' '
          say(op, 'version', version)
        end
        sets[nSets + 1], sets[nSets + 2] = key, prefix .. body
        nSets = nSets + 2
        if score ~= '' then
          entries[nEntries + 1], entries[nEntries + 2] = score, key
          nEntries = nEntries + 2
        end
        if specAt[op] then
          specs[nSpecs + 1], specs[nSpecs + 2] = key, A[specAt[op]]
          nSpecs = nSpecs + 2
        end
      end
      if announceAt[op] then
        news[nNews + 1], news[nNews + 2] = key .. '\0' .. version .. '\0' .. A[announceAt[op]], announceAt[op]
        nNews = nNews + 2
      end
      if staleIndex then
        nStale = nStale + 1
        stale[nStale] = key
      end
    end
  end

  local err = nEntries > 0 and try('ZADD', index, unpack(entries, 1, nEntries))
  if nAdds > 0 then
    err = err or try('ZADD', base .. 'keys', unpack(adds, 1, nAdds))
    sets[nSets + 1], sets[nSets + 2] = '', note
    nSets = nSets + 2
  end
  if nSpecs > 0 then err = err or try('HSET', base .. 'spec', '', specNote, unpack(specs, 1, nSpecs)) end
  if floorNow ~= floor then
    err = err or try('SET', base .. 'floor', format('%.0f', floorNow))
    if not err then floors[state] = floorNow end
  end
  if nDels > 0 then err = err or try('HDEL', state, unpack(dels, 1, nDels)) end
  if nSets > 0 then err = err or try('HSET', state, unpack(sets, 1, nSets)) end
  if err then
    for op = first, last do
      if not rejected[op] then say(op, 'error', err) end
    end
    return
  end

  if nDels > 0 then
    try('HDEL', base .. 'spec', unpack(dels, 1, nDels))
    try('ZREM', base .. 'keys', unpack(dels, 1, nDels))
    for i = 1, nDels do dels[i] = base .. 'log:' .. dels[i] end
    try('DEL', unpack(dels, 1, nDels))
  end
  if nStale > 0 then
    -- An old group entry can be in either index. In the index that was entered, ZADD has replaced it.
    local entered, striped = nEntries > 0 and index, leaves < 0 and not gathered and KEYS[-leaves]
    if staleIndex ~= entered then try('ZREM', staleIndex, unpack(stale, 1, nStale)) end
    if striped and striped ~= entered then try('ZREM', striped, unpack(stale, 1, nStale)) end
  end
  for i = 1, nNews, 2 do publish(news[i], news[i + 1]) end
end

local p, op = 12, 0
for s = 1, sections do
  local m = A[p] + 0
  commit(s, op + 1, op + m, p + 3)
  p, op = p + 3 + 4 * m, op + m
end
if trim then try('ZREMRANGEBYRANK', KEYS[2], 0, -10001) end
return {'OK', nows, epoch or '', ns, out}
