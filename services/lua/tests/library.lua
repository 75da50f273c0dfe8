-- Lists what the rewritten library functions return, for comparison with Lua's own.

local lines = {}
local function note(name, ...)
  local line = { name }
  for i = 1, (...) and select("#", ...) or 1 do line[i + 1] = tostring((select(i, ...))) end
  lines[#lines + 1] = table.concat(line, "|")
end

for _, s in ipairs({ "", "aaab", "key:12:x y", "f(a(b)c)^$ ]-*", "a\0b abab", 1212 }) do
  for _, p in ipairs({
    "", "a", "^a", "b$", "^$", "$*", "^^", "*", "a*", "a-b", "a?a?b", ".-", "(.*):(.+)", "%d+", "()a()", "((a)(b))",
    "(..)%1", "%b()", "%f[%w]%w+", "%f[%z]", "[^:]+", "[]-]", "[%]a-cx-z%d]*", "^%s*(.-)%s*$", "%z", "[", "%", 12,
  }) do
    local name = s .. " " .. p
    for _, from in ipairs({ 1, 3, -2, 99 }) do
      note(name, pcall(string.find, s, p, from))
      note(name, pcall(string.find, s, p, from, true))
      note(name, pcall(string.match, s, p, from))
    end
    for _, with in ipairs({ "<%0%1%%>", "%2", 7, { a = 1 }, string.upper }) do
      note(name, pcall(string.gsub, s, p, with))
      note(name, pcall(string.gsub, s, p, with, 1))
    end
    pcall(function() for a, b in string.gmatch(s, p) do note(name, true, a, b) end end)
  end
end

for i = -1, 5 do
  local t = { 3, 1, 2 }
  table.sort(t, i > 2 and function(a, b) return a > b end or nil)
  note("remove", true, table.remove(t, i))
  table.insert(t, 8)
  table.insert(t, i, 9)
  note("insert", true, unpack(t, -1, 6))
  note("rep", true, ("ab"):rep(i), ("abc"):byte(i), ("abc"):byte(i, -1))
end

local many = { ("abc"):rep(50):byte(1, -1) }
note("batches", true, table.concat(many, ",", 2), ("%5.1f%%"):rep(150):format(unpack(many)))
return lines
