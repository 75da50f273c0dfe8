-- The hook cannot stop a C function. This file replaces those that loop without a bound, write to raw tables, or
-- keep state.
--
-- Memory does not bound `#t`: a table with 31 entries can have a length of 2^30.

-- Redis's `unpack(t)` gives this many values.
local RESULTS = 7999

function globals.unpack(t, first, last)
  expect("table", t, 1, "unpack")
  first = integer(first, 2, "unpack", 1)
  last = integer(last, 3, "unpack", #t)
  if first > last then return end
  if last - first >= RESULTS or first <= -2 ^ 31 or last >= 2 ^ 31 - 1 then fail("too many results to unpack") end
  return spread(t, first, last)
end

function strings.byte(s, first, last)
  s = text(s, 1, "byte")
  if last == nil then return byte(s, first) end
  s = sub(s, first or 1, last)
  if #s > C_RESULTS then fail("stack overflow (string slice too long)") end
  return byte(s, 1, -1)
end

local function repeated(s, count)
  if count < 1 or s == "" then return "" end
  local half = repeated(s, floor(count / 2))
  return half .. half .. (count % 2 == 1 and s or "")
end

function strings.rep(s, count) return repeated(text(s, 1, "rep"), math.min(integer(count, 2, "rep"), 2 ^ 53)) end

-- Formatting a number is slow, so C gets this many values at a time.
local VALUES_PER_CALL = 64

function strings.format(template, ...)
  if select("#", ...) <= VALUES_PER_CALL then return format(template, ...) end
  local values = { ... }
  local used = 0
  return (string.gsub(template, "%%[-+ #.%d]*.?", function(directive)
    if directive == "%%" then return "%" end
    used = used + 1
    return format(directive, values[used])
  end))
end

function tables.concat(t, separator, first, last)
  expect("table", t, 1, "concat")
  first = integer(first, 3, "concat", 1)
  last = integer(last, 4, "concat", #t)
  if first <= -2 ^ 31 or last >= 2 ^ 31 then fail("invalid range for 'concat'") end
  local parts = {}
  for i = first, last, VALUES_PER_CALL do
    parts[#parts + 1] = concat(t, separator, i, math.min(i + VALUES_PER_CALL - 1, last))
  end
  return concat(parts, separator)
end

local function shift(t, first, last, step)
  if getmetatable(t) == nil then
    for i = first, last, step do t[i] = t[i + step] end
  else
    for i = first, last, step do rawset(t, i, rawget(t, i + step)) end
  end
end

function tables.insert(...)
  local count = select("#", ...)
  local t, position, value = ...
  local last = #writable(t, "insert") + 1
  if count == 2 then
    -- Without a position, the second argument is the value.
    rawset(t, last, position)
  elseif count == 3 then
    position = integer(position, 2, "insert")
    shift(t, last, position + 1, -1)
    rawset(t, position, value)
  else
    fail("wrong number of arguments to 'insert'")
  end
end

function tables.remove(t, position)
  local last = #writable(t, "remove")
  position = integer(position, 2, "remove", last)
  if position < 1 or position > last then return end
  local value = rawget(t, position)
  shift(t, position, last - 1, 1)
  rawset(t, last, nil)
  return value
end

-- The comparison is always a Lua function, so the hook runs.
function tables.sort(t, less)
  if less ~= nil then expect("function", less, 2, "sort") end
  table.sort(writable(t, "sort"), less and function(a, b) return less(a, b) end or function(a, b) return a < b end)
end

function tables.foreach(t, visit)
  expect("table", t, 1, "foreach")
  for key, value in next, t do
    local result = visit(key, value)
    if result ~= nil then return result end
  end
end

function tables.foreachi(t, visit)
  expect("table", t, 1, "foreachi")
  for i = 1, #t do
    local result = visit(i, rawget(t, i))
    if result ~= nil then return result end
  end
end

-- Park and Miller's generator. Each run gets a new seed.
local PERIOD = 2 ^ 31 - 2
local seed = 0

function math.random(low, high)
  seed = (seed % PERIOD + 1) * 48271 % (PERIOD + 1) - 1
  if low == nil then return seed / PERIOD end
  local count = high == nil and 1 or 2
  if count == 1 then
    high = low
    low = 1
  end
  low = integer(low, 1, "random")
  high = integer(high, count, "random")
  if low > high then bad_argument(count, "random", "interval is empty") end
  return low + floor(seed / PERIOD * (high - low + 1))
end

function math.randomseed(number)
  seed = integer(number, 1, "randomseed")
  -- The first numbers from a small seed are small.
  for _ = 1, 3 do math.random() end
end
