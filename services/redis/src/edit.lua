-- Makes one edit if the key is as the operator saw it. Otherwise it returns the difference in words.
local key = KEYS[1]
local action, kind, name, value, expected, deadline = unpack(ARGV)

local function run(command, ...)
  return redis.call(command, key, ...)
end

local function read()
  if kind == 'set' then return run('SISMEMBER', name) == 1 and '' end
  return run(({hash = 'HGET', list = 'LINDEX', zset = 'ZSCORE'})[kind], name)
end

local function write()
  if kind == 'hash' then run('HSET', name, value)
  elseif kind == 'set' then run('SADD', name)
  elseif kind == 'zset' then run('ZADD', value, name)
  elseif action == 'set' then run('LSET', name, value)
  else run(action == 'prepend' and 'LPUSH' or 'RPUSH', value) end
end

local function remove()
  if kind ~= 'list' then return run(({hash = 'HDEL', set = 'SREM', zset = 'ZREM'})[kind], name) end
  -- Redis removes by value only, and other elements may have the same.
  local marker = '\255\0tombolo: removed\0\255'
  run('LSET', name, marker)
  run('LREM', 1, marker)
end

local found = run('TYPE').ok
if action == 'create' then
  if found ~= 'none' then return 'the key already exists' end
elseif found ~= kind then
  return found == 'none' and 'the key does not exist' or 'the key holds a ' .. found
end

if action == 'set' or action == 'remove' then
  local current = read()
  if not current then return 'the element is gone' end
  local score = kind == 'zset' and tonumber(current)
  if current ~= expected and not (score and score == tonumber(expected)) then
    return 'the element has changed since it was read'
  end
  if action == 'set' then write() else remove() end
elseif action ~= 'expire' then
  if kind ~= 'list' and read() then return 'the element already exists' end
  write()
end

if deadline ~= '' then run('PEXPIREAT', deadline)
elseif action == 'expire' then run('PERSIST') end
