-- A pattern such as `a*a*a*b` can backtrack for a long time, and the hook cannot stop a match in C. So this file
-- matches Lua's patterns (manual, section 5.4.1) in Lua, where backtracking costs steps and no C stack.
--
-- A pattern becomes a list of items. C only tests one character against one class, or measures a run of them.

local QUANTIFIERS = { ["*"] = true, ["+"] = true, ["-"] = true, ["?"] = true }

-- Returns the class at `i` as an anchored pattern, and the position after it.
local function class_at(pattern, i)
  local char = sub(pattern, i, i)
  local last = i
  if char == "%" then
    last = i + 1
    if last > #pattern then fail("malformed pattern (ends with '%')") end
  elseif char == "[" then
    last = i + (sub(pattern, i + 1, i + 1) == "^" and 2 or 1)
    repeat
      if last > #pattern then fail("malformed pattern (missing ']')") end
      last = last + (sub(pattern, last, last) == "%" and 2 or 1)
    until sub(pattern, last, last) == "]"
  elseif char == "$" then
    return "^%$", i + 1
  end
  return "^" .. sub(pattern, i, last), last + 1
end

-- An item is a kind and its operand. A match leaves its captures in `starts` and `ends`.
local function parse(pattern)
  -- In Lua 5.1 a zero byte ends the pattern.
  pattern = sub(pattern, 1, (find(pattern, "\0", 1, true) or 0) - 1)
  local items = { anchored = sub(pattern, 1, 1) == "^", count = 0, starts = {}, ends = {} }
  local i = items.anchored and 2 or 1
  local open = {}
  local closed = {}
  while i <= #pattern do
    local char = sub(pattern, i, i)
    local pair = sub(pattern, i, i + 1)
    local kind, operand
    if char == "(" then
      kind = "("
      operand = items.count + 1
      i = i + 1
      if operand > 32 then fail("too many captures") end
      items.count = operand
      if pair == "()" then
        closed[operand] = true
        i = i + 1
      else
        open[#open + 1] = operand
      end
    elseif char == ")" then
      kind = ")"
      operand = table.remove(open) or fail("invalid pattern capture")
      i = i + 1
      closed[operand] = true
    elseif pair == "$" then
      kind = "$"
      i = i + 1
    elseif pair == "%b" then
      if i + 3 > #pattern then fail("unbalanced pattern") end
      kind = pair
      operand = sub(pattern, i + 2, i + 3)
      i = i + 4
    elseif pair == "%f" then
      if sub(pattern, i + 2, i + 2) ~= "[" then fail("missing '[' after '%f' in pattern") end
      kind = pair
      operand, i = class_at(pattern, i + 2)
    elseif find(pair, "^%%%d") then
      kind = "copy"
      operand = tonumber(sub(pair, 2))
      i = i + 2
      if not closed[operand] then fail("invalid capture index") end
    else
      operand, i = class_at(pattern, i)
      kind = sub(pattern, i, i)
      if QUANTIFIERS[kind] then i = i + 1 else kind = "one" end
    end
    items[#items + 1] = { kind, operand }
  end
  if open[1] then fail("unfinished capture") end
  return items
end

local function after_balanced(s, at, opening, closing)
  if byte(s, at) ~= opening then return end
  local depth = 1
  for i = at + 1, #s do
    local char = byte(s, i)
    if char == closing then depth = depth - 1 elseif char == opening then depth = depth + 1 end
    if depth == 0 then return i + 1 end
  end
end

-- Returns the position after the characters of `class` that begin at `at`. The work in C is their number times
-- the length of the class, so C gets only short classes.
local function after_run(s, at, class)
  if #class <= 8 then return select(2, find(s, class .. "*", at)) + 1 end
  while find(s, class, at) do at = at + 1 end
  return at
end

-- Matches the items from `first` on, and returns the position after the match.
local function match(items, first, s, at)
  for i = first, #items do
    local item = items[i]
    local kind = item[1]
    local operand = item[2]
    if kind == "one" then
      at = find(s, operand, at) and at + 1
    elseif kind == "(" then
      items.starts[operand] = at
    elseif kind == ")" then
      items.ends[operand] = at - 1
    elseif kind == "*" or kind == "+" then
      for rest = after_run(s, at, operand), kind == "+" and at + 1 or at, -1 do
        local after = match(items, i + 1, s, rest)
        if after then return after end
      end
      return
    elseif kind == "-" then
      for rest = at, #s + 1 do
        local after = match(items, i + 1, s, rest)
        if after or not find(s, operand, rest) then return after end
      end
    elseif kind == "?" then
      local after = find(s, operand, at) and match(items, i + 1, s, at + 1)
      if after then return after end
    elseif kind == "$" then
      at = at > #s and at
    elseif kind == "%b" then
      at = after_balanced(s, at, byte(operand, 1, 2))
    elseif kind == "%f" then
      at = find(sub(s, at, at) .. "\0", operand) and not find(sub(s, at - 1, at - 1) .. "\0", operand) and at
    else
      local copy = items.ends[operand] and sub(s, items.starts[operand], items.ends[operand])
      at = copy and sub(s, at, at + #copy - 1) == copy and at + #copy
    end
    if not at then return end
  end
  return at
end

local function search(items, s, from)
  for at = from, items.anchored and from or #s + 1 do
    local after = match(items, 1, s, at)
    if after then return at, after - 1 end
  end
end

local function search_plain(s, needle, from)
  local head = sub(needle, 1, 16)
  while true do
    local at = find(s, head, from, true)
    if not at then return nil end
    if sub(s, at, at + #needle - 1) == needle then return at, at + #needle - 1 end
    from = at + 1
  end
end

-- Lists the captures, or the whole match if the pattern has none.
local function captures(items, s, first, last)
  if items.count == 0 then return { sub(s, first, last) } end
  local all = {}
  local starts = items.starts
  local ends = items.ends
  for i = 1, items.count do all[i] = ends[i] and sub(s, starts[i], ends[i]) or starts[i] end
  return all
end

local function search_arguments(name, s, pattern, from)
  s = text(s, 1, name)
  pattern = text(pattern, 2, name)
  from = integer(from, 3, name, 1)
  return s, pattern, math.max(1, math.min(from < 0 and #s + 1 + from or from, #s + 1))
end

function strings.find(s, pattern, from, plain)
  s, pattern, from = search_arguments("find", s, pattern, from)
  if plain or not find(pattern, "[$^*+?.([%%-]") then return search_plain(s, pattern, from) end
  local items = parse(pattern)
  local first, last = search(items, s, from)
  if not first then return nil end
  if items.count == 0 then return first, last end
  return first, last, unpack(captures(items, s))
end

function strings.match(s, pattern, from)
  s, pattern, from = search_arguments("match", s, pattern, from)
  local items = parse(pattern)
  local first, last = search(items, s, from)
  if not first then return nil end
  return unpack(captures(items, s, first, last))
end

function strings.gmatch(s, pattern)
  s, pattern = search_arguments("gmatch", s, pattern)
  local items = parse(sub(pattern, 1, 1) == "^" and "%" .. pattern or pattern)
  local from = 1
  return function()
    local first, last = search(items, s, from)
    if not first then return end
    from = math.max(first, last) + 1
    return unpack(captures(items, s, first, last))
  end
end

strings.gfind = strings.gmatch

local function substitute(with, whole, all)
  local value
  if type(with) == "table" then
    value = with[all[1]]
  elseif type(with) == "function" then
    value = with(unpack(all))
  else
    all[0] = whole
    value = string.gsub(with, "%%(.?)", function(char)
      local index = find(char, "%d") and tonumber(char)
      if index then return all[index] or fail("invalid capture index") end
      return char == "" and "\0" or char
    end)
  end
  local kind = type(value)
  if value and kind ~= "string" and kind ~= "number" then fail("invalid replacement value (a " .. kind .. ")") end
  return value or whole
end

function strings.gsub(s, pattern, with, most)
  s, pattern = search_arguments("gsub", s, pattern)
  most = integer(most, 4, "gsub", #s + 1)
  if not with or with == true then bad_argument(3, "gsub", "string/function/table expected") end
  local items = parse(pattern)
  local parts = {}
  local count = 0
  local from = 1
  local copied = 0
  while count < most do
    local first, last = search(items, s, from)
    if not first then break end
    count = count + 1
    local replacement = substitute(with, sub(s, first, last), captures(items, s, first, last))
    parts[count] = sub(s, copied + 1, first - 1) .. replacement
    from = math.max(first, last) + 1
    copied = last
    if items.anchored then break end
  end
  return concat(parts) .. sub(s, copied + 1), count
end
