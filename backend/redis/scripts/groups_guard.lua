-- Precedes a script that reads only the group index. It ends the call unless the striped indexes are
-- known to have no group entries.
--
-- KEYS  1 group index, 2 epoch hash
-- Reply the format as a number if the call was ended, or else the reply of the script that follows

local e = redis.call('HMGET', KEYS[2], 'format', 'n', 'gathered')
if not e[3] or e[3] ~= e[2] then return tonumber(e[1] or '1') end
local KEYS = {KEYS[1]}

