-- Raises an error if accepted input does not round-trip. Returns nil if the input is refused.

local library, input = ARGV[1], ARGV[2]

-- Compares down to `levels`. JSON keeps 14 digits of a number, and a table as a key has no equal.
local function same(a, b, levels)
  if type(a) == "number" then return a == b or (a ~= a and b ~= b) or tostring(a) == tostring(b) end
  if type(a) ~= "table" then return a == b end
  if levels == 0 then return true end
  for key, value in pairs(a) do
    if type(key) ~= "table" and not same(value, b[key], levels - 1) then return false end
  end
  return true
end

local function refused(message) assert(#message < 200, "a long error") end

if library == "j" then
  local ok, value = pcall(cjson.decode, input)
  if not ok then return refused(value) end
  cjson.encode_invalid_numbers(true)
  assert(same(value, cjson.decode(cjson.encode(value)), 16), "another value")
  return type(value) == "string" and value or 1
elseif library == "m" then
  local ok, value = pcall(cmsgpack.unpack, input)
  if not ok then return refused(value) end
  local offset, again = cmsgpack.unpack_one(cmsgpack.pack(value))
  assert(offset == -1 and same(value, again, 16), "another value")
else
  -- A zero byte ends the format, so the input is both the format and the data.
  local values = { pcall(struct.unpack, input, input) }
  if not values[1] then return refused(values[2]) end
  local length = table.remove(values) - 1
  assert(length <= #input, "a read beyond the data")
  local is_fixed, size = pcall(struct.size, input)
  local is_packed, packed = pcall(struct.pack, input, unpack(values, 2))
  assert(not is_fixed or (is_packed and size == length and #packed == length), "another size")
end
return 1
