-- This file defines the `redis` table, and the entry point that resets all state for each script.

-- The host's function that runs a command.
local execute
-- The version of RESP that the script has chosen.
local version
-- The line at which the script has raised an error.
local place

local redis = {
  LOG_DEBUG = 0, LOG_VERBOSE = 1, LOG_NOTICE = 2, LOG_WARNING = 3,
  REPL_NONE = 0, REPL_AOF = 1, REPL_SLAVE = 2, REPL_REPLICA = 2, REPL_ALL = 3,
  REDIS_VERSION = "7.0.15", REDIS_VERSION_NUM = 0x07000f,
}
globals.redis = readonly(redis)
lacks_functions(redis, "redis.", { acl_check_cmd = true, breakpoint = true, debug = true })

function redis.call(...)
  local reply, failed = execute({ ... }, select("#", ...), version)
  if failed then error(reply) end
  return reply
end

function redis.pcall(...) return (execute({ ... }, select("#", ...), version)) end

function redis.status_reply(line, extra)
  if type(line) ~= "string" or extra ~= nil then return { err = "ERR wrong number or type of arguments" } end
  return { ok = line }
end

function redis.error_reply(line, extra)
  if type(line) ~= "string" or extra ~= nil then return { err = "ERR wrong number or type of arguments" } end
  if sub(line, 1, 1) == "-" then line = sub(line, 2) end
  return { err = find(line, " ", 1, true) and line or "ERR " .. line }
end

local function printable(value)
  return (type(value) == "string" or type(value) == "number") and value .. "" or ""
end

function redis.sha1hex(...)
  if select("#", ...) ~= 1 then error({ err = "ERR wrong number of arguments" }) end
  return sha1(printable(...))
end

function redis.log(...)
  local words = { ... }
  local count = select("#", ...)
  if count < 2 then error({ err = "ERR redis.log() requires two arguments or more." }) end
  local level = tonumber(words[1]) or error({ err = "ERR First argument must be a number (log level)." })
  if level < 0 or level > 3 then error({ err = "ERR Invalid debug level." }) end
  for i = 2, count do words[i] = printable(words[i]) end
  log(concat(words, " ", 2, count))
end

function redis.setresp(number)
  if number == nil then error({ err = "ERR redis.setresp() requires one argument." }) end
  number = tonumber(number)
  if number ~= 2 and number ~= 3 then error({ err = "ERR RESP version must be 2 or 3." }) end
  version = number
end

function redis.replicate_commands() return true end

function redis.set_repl(flags)
  flags = tonumber(flags)
  if flags == redis.REPL_NONE or flags == redis.REPL_AOF or flags == redis.REPL_REPLICA then
    fail(lack("Any flag of redis.set_repl but REPL_ALL"))
  end
  if flags ~= redis.REPL_ALL then
    error({ err = "ERR Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE." })
  end
end

-- This can run inside a failed hook, so it must not call the script's code.
local function locate(problem)
  place = where()
  return problem
end

local function describe(problem)
  problem = caught(problem)
  if error_line(problem) then return error_line(problem) end
  if type(problem) == "table" then return "ERR unknown error" end
  local message = missed_call(problem) or library_error(problem)
  return "ERR " .. (message and place .. message or tostring(problem))
end

-- Returns the result and the RESP version. If the script raised an error, its place follows.
local function run(script, keys, arguments, host, report, random)
  lack = report
  missed = nil
  globals.KEYS = keys
  globals.ARGV = arguments
  execute = host
  seed = random
  version = 2
  place = ""
  local ok, result = xpcall(function() return (script()) end, locate)
  globals.KEYS = false
  globals.ARGV = false
  if ok then return result, version end
  return { err = describe(result) }, version, place ~= "" and ", on @" .. sub(place, 1, -3) or ""
end

return compile, run
