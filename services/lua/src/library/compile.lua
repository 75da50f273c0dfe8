-- A source becomes a function that sees only the script's globals.

local COMPILE_ERROR = "ERR Error compiling script (new function): "
local FLAGS = {
  ["no-writes"] = true, ["allow-oom"] = true, ["allow-stale"] = true,
  ["no-cluster"] = true, ["allow-cross-slot-keys"] = true,
}

local function shebang_error(line)
  local words = string.gmatch(line, "%S+")
  local engine = words()
  if engine ~= "#!lua" then return "ERR Unexpected engine in script shebang: " .. engine end
  for option in words do
    if sub(option, 1, 6) ~= "flags=" then return "ERR Unknown lua shebang option: " .. option end
    for flag in string.gmatch(sub(option, 7), "[^,]+") do
      if not FLAGS[flag] then return "ERR Unexpected flag in script shebang: " .. flag end
    end
  end
end

-- Parsing can take quadratic time, so the parser gets small pieces and the hook runs between them.
-- The first piece is a space, so the source is never taken for bytecode.
local function reader(source, at)
  local following = " "
  return function()
    local piece = following
    following = sub(source, at, at + 127)
    at = at + 128
    return piece
  end
end

-- Returns the function, or the error line.
local function compile(source)
  local start = 1
  if sub(source, 1, 2) == "#!" then
    start = find(source, "\n", 1, true)
    if not start then return "ERR Invalid script shebang" end
    local problem = shebang_error(sub(source, 1, start))
    if problem then return problem end
  end
  local ok, script, problem = pcall(load, reader(source, start), "@user_script")
  if not ok then error(script, 0) end
  if not script then return COMPILE_ERROR .. caught(problem) end
  return setfenv(script, globals._G)
end
