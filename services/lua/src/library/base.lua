-- All scripts of a thread share one VM, so `string.len = nil` in one of them must not harm the next.
--
-- This file builds their globals, and the helpers of the other files.
-- Scripts reach shared tables only through empty read-only proxies. They never see the real globals.

local sha1, log, catchable_message, libraries = ...

local error = error
local pcall = pcall
local rawget = rawget
local rawset = rawset
local select = select
local tonumber = tonumber
local type = type
local byte = string.byte
local sub = string.sub
local concat = table.concat
local floor = math.floor
local modf = math.modf
local unpack = unpack
local find = string.find
local format = string.format

local NO_MEMORY = "not enough memory"
local READONLY = "Attempt to modify a readonly table"

-- Lua 5.1 does not collect when an allocation fails, so it must collect early.
collectgarbage("setpause", 150)
collectgarbage("setstepmul", 400)

local function pick(from, names)
  local picked = {}
  for name in string.gmatch(names, "%S+") do picked[name] = from[name] end
  return picked
end

-- Each of these makes at most one pass over its arguments.
local globals = pick(_G, "_VERSION assert error getmetatable ipairs next pairs rawequal select tonumber tostring type")
local strings = pick(string, "char len lower reverse sub upper")
local tables = pick(table, "getn maxn")

-- Returns "user_script:1: " for the script's current line, or "" if a tail call has removed it.
local function where()
  for level = 3, 20 do
    local _, place = pcall(error, "", level)
    if place == NO_MEMORY then error(place, 0) end
    if sub(place, 1, 12) == "user_script:" then return place end
  end
  return ""
end

local function fail(message) error(where() .. message, 0) end

local function bad_argument(index, name, cause)
  fail("bad argument #" .. index .. " to '" .. name .. "' (" .. cause .. ")")
end

local function expect(kind, value, index, name)
  if type(value) ~= kind then bad_argument(index, name, kind .. " expected, got " .. type(value)) end
end

local function text(value, index, name)
  if type(value) == "string" then return value end
  if type(value) ~= "number" then expect("string", value, index, name) end
  return value .. ""
end

local function integer(value, index, name, default)
  if value == nil and default then return default end
  local number = tonumber(value) or expect("number", value, index, name)
  return number == number and modf(number) or 0
end

-- Maps each proxy to its shared table.
local proxies = {}

local function refuse() fail(READONLY) end

local function readonly(shared, shown_metatable)
  local proxy = setmetatable({}, { __index = shared, __newindex = refuse, __metatable = shown_metatable or false })
  proxies[proxy] = shared
  return proxy
end

local function writable(t, name)
  if proxies[t] then error(READONLY, 0) end
  if type(t) ~= "table" then expect("table", t, 1, name) end
  return t
end

function globals.rawset(t, key, value) return rawset(writable(t, "rawset"), key, value) end

function globals.setmetatable(t, meta) return setmetatable(writable(t, "setmetatable"), meta) end

-- Returns the message of an error that Lua has placed in this library.
local function library_error(problem)
  return type(problem) == "string" and string.match(problem, "^library:%d%d?%d?%d?: (.*)")
end

-- The library checks its ranges first, so these mean that the stack could not grow.
local NO_STACK = { ["too many results to unpack"] = true, ["stack overflow (string slice too long)"] = true }

-- Returns an error as scripts see it, or raises it again if they may not catch it.
local function caught(problem)
  if problem == NO_MEMORY or NO_STACK[library_error(problem)] then error(problem, 0) end
  -- All other userdata are errors from Rust.
  if type(problem) ~= "userdata" or problem == libraries.cjson.null then return problem end
  return catchable_message(problem) or error(problem, 0)
end

local function error_line(problem)
  local line = type(problem) == "table" and rawget(problem, "err")
  return type(line) == "string" and line
end

-- The host's function that turns the name of something that only Redis has into a message. It may end the script.
local lack
-- The name of the last such function that the script has looked up.
local missed

-- Records each lookup of a function that only Redis has. The function stays nil, so that a script can test for it.
local function lacks_functions(library, prefix, names)
  setmetatable(library, {
    __index = function(_, name)
      if names[name] then missed = "The Lua function '" .. prefix .. name .. "'" end
    end,
  })
end

-- Returns the message about the function in `missed`, if the problem is a call of nil.
local function missed_call(problem)
  return missed and type(problem) == "string" and find(problem, "attempt to call", 1, true)
    and find(problem, "a nil value", 1, true) and lack(missed)
end

-- A C function has 8,000 stack slots, and the arguments of `unpack` take three.
local C_RESULTS = 7997

-- Works like `unpack`, for up to two more values.
local function spread(t, first, last)
  if last - first < C_RESULTS then return unpack(t, first, last) end
  return rawget(t, first), rawget(t, first + 1), unpack(t, first + 2, last)
end

-- Lua's pcall fails an assertion of debug builds when it returns many values, so they travel in a table.
local function pack(...) return { count = select("#", ...), ... } end

local function packed(body, ...) return pack(body(...)) end

-- The handler runs after unwinding. Lua would run it inside a failed hook, where nothing meters it.
local function protect(handler, ...)
  local ok, result = pcall(packed, ...)
  if ok then return true, spread(result, 1, result.count) end
  result = caught(result)
  result = missed_call(result) or library_error(result) or result
  if handler then return false, (select(2, protect(nil, handler, result))) end
  return false, error_line(result) or result
end

function globals.pcall(...) return protect(nil, ...) end

function globals.xpcall(body, handler) return protect(handler, body) end

globals._G = readonly(globals, readonly({}))
globals.math = readonly(math)
globals.string = readonly(strings)
globals.table = readonly(tables)
for name, library in pairs(libraries) do globals[name] = readonly(library) end

local string_meta = getmetatable("")
string_meta.__index = strings
string_meta.__metatable = readonly({ __index = globals.string })

lacks_functions(strings, "string.", { dump = true })

local LACKING_GLOBALS = { collectgarbage = true, coroutine = true, gcinfo = true, load = true, loadstring = true }

-- Returns the message about a global that only Redis has.
local function missed_global(name)
  return LACKING_GLOBALS[name] and lack("The Lua global '" .. name .. "'")
end

-- Scripts test for a global this way, because reading a missing one is an error.
function globals.rawget(t, key)
  if rawequal(t, globals._G) then missed_global(key) end
  return (rawget(proxies[t] or t, key))
end

setmetatable(globals, {
  __index = function(_, name)
    local message = missed_global(name)
    if message then fail(message) end
    fail("Script attempted to access nonexistent global variable '" .. tostring(name) .. "'")
  end,
})
