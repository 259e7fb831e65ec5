-- Precedes a script that reads only the group index. It ends the call unless the striped indexes are
-- known to have no group entries.
--
-- KEYS  1 group index, 2 epoch hash
-- Reply 0 if the call was ended, or else the reply of the script that follows

local e = redis.call('HMGET', KEYS[2], 'n', 'gathered')
if not e[2] or e[2] ~= e[1] then return 0 end
local KEYS = {KEYS[1]}

