-- Builds the global variables of all scripts. Returns the function that runs a script, and those variables.
--
-- Scripts share the interpreter, unless one changes a table that outlives it. The time limit is checked
-- between instructions, so a function in C is wrapped unless the size of its arguments bounds its time.
local rust, ordered = ...
local error, pcall, select, tonumber, tostring, type = error, pcall, select, tonumber, tostring, type
local floor, find, gsub = math.floor, string.find, string.gsub

-- The most steps of a loop in C, and the highest index in a list.
local MAX_STEPS, MAX_INDEX = 2 ^ 28, 2 ^ 23

local function copy(source)
  local result = {}
  for name, value in pairs(source) do
    result[name] = value
  end
  return result
end

local contents = {}
local function guarded(content)
  local view = setmetatable({}, {
    __index = content,
    __newindex = function(view, name, value)
      if view == rawget(content, "_G") and rawget(content, name) == nil then
        error("Script attempted to create global variable '" .. tostring(name) .. "'", 2)
      end
      rust.discard_interpreter()
      content[name] = value
    end,
    __metatable = false,
  })
  contents[view] = content
  return view
end

-- A script cannot catch the end of its time or its memory. An error from Rust is a userdata.
local function pass_on_limit(problem)
  if type(problem) == "userdata" or problem == "not enough memory" then
    error(problem, 0)
  end
end

local function after_call(name, succeeded, ...)
  if succeeded then
    return ...
  end
  local problem = ...
  pass_on_limit(problem)
  if type(problem) ~= "string" or find(problem, "^user_script:") then
    error(problem, 0)
  end
  -- Level 2 is the tail call in `export`.
  error(gsub(gsub(problem, "^library:%d+: ", ""), "^(bad argument #%d+ to )'[%w?]*'", "%1'" .. name .. "'"), 3)
end

-- Adds `functions` to `library`. Their errors get the line of the script.
local function export(library, functions)
  for name, call in pairs(functions) do
    library[name] = function(...)
      return after_call(name, pcall(call, ...))
    end
  end
  return library
end

local function is_text(value)
  return type(value) == "string" or type(value) == "number"
end

-- Converts a number as C will, or returns `default` for a missing one.
local function integer(value, default, limit)
  local number = value == nil and default or tonumber(value)
  if not (number and math.abs(number) <= (limit or 2 ^ 31 - 1)) then
    error("an argument is no number, or is out of range")
  end
  return (math.modf(number))
end

local function limit_steps(steps)
  if steps > MAX_STEPS then
    rust.give_up()
  end
end

-- Returns the number of matches, or 0 if Lua will reject the arguments.
local function try_pattern(text, pattern, start, most, anchors)
  if not (is_text(text) and is_text(pattern)) then
    return 0
  end
  local length = #tostring(text)
  start = math.min(math.max(start < 0 and length + start or start - 1, 0), length)
  return rust.try_pattern(text, pattern, start, most, anchors)
end

local strings = export(copy(string), {
  find = function(text, pattern, start, is_literal)
    start = integer(start, 1)
    if is_text(text) and is_text(pattern) and (is_literal or not find(pattern, "^[^%z]-[%^$*+?.([%%-]")) then
      local length = #tostring(pattern)
      limit_steps((#tostring(text) - length) * length / 32)
    else
      try_pattern(text, pattern, start, 1, true)
    end
    return find(text, pattern, start, is_literal)
  end,
  match = function(text, pattern, start)
    start = integer(start, 1)
    try_pattern(text, pattern, start, 1, true)
    return string.match(text, pattern, start)
  end,
  gmatch = function(text, pattern)
    try_pattern(text, pattern, 1, math.huge, false)
    local step = string.gmatch(text, pattern)
    -- After its last match, Lua's iterator would search again at each call.
    local function unless_done(...)
      step = ... and step
      return ...
    end
    return function()
      if step then
        return unless_done(step())
      end
    end
  end,
  gsub = function(text, pattern, replacement, most)
    most = integer(most, 2 ^ 31 - 1)
    local matches, call = try_pattern(text, pattern, 1, most, true), replacement
    if type(call) == "function" then
      replacement = function(...)
        return (call(...))
      end
    elseif type(call) == "table" then
      replacement = function(key)
        return call[key]
      end
    elseif is_text(call) then
      limit_steps(matches * #tostring(call))
    end
    return gsub(text, pattern, replacement, most)
  end,
  -- These take long on a large string. Their wrappers add instructions, and so checks of the time.
  lower = string.lower,
  upper = string.upper,
  reverse = string.reverse,
  rep = function(text, count)
    return text == "" and "" or string.rep(text, count)
  end,
})
strings.dump, strings.gfind = nil, nil
local string_metatable = getmetatable("")
string_metatable.__index, string_metatable.__metatable = strings, false

local function writable(list)
  if contents[list] then
    error("Attempt to modify a readonly table")
  elseif type(list) == "table" then
    integer(#list, nil, MAX_INDEX)
  end
  return list
end

local tables = export({ concat = table.concat, getn = function(list) return #list end, maxn = table.maxn }, {
  insert = function(list, ...)
    if select("#", ...) > 1 then
      integer((...), nil, MAX_INDEX)
    end
    return table.insert(writable(list), ...)
  end,
  remove = function(list, ...)
    return table.remove(writable(list), ...)
  end,
  sort = function(list, order)
    return table.sort(writable(list), function(one, other)
      if order then
        return (order(one, other))
      end
      return one < other
    end)
  end,
})

-- A script's seed must not decide the numbers of the next script.
local maths, is_seeded = copy(math), false
export(maths, {
  random = function(...)
    if not is_seeded then
      maths.randomseed(rust.seed())
    end
    return math.random(...)
  end,
  randomseed = function(seed)
    math.randomseed(seed)
    is_seeded = true
  end,
})

local function unsigned(value)
  return floor(integer(tonumber(value) and floor(value + 0.5), nil, 2 ^ 63) % 2 ^ 32)
end

local function signed(number)
  return (number + 2 ^ 31) % 2 ^ 32 - 2 ^ 31
end

-- Each bitwise operation is a multiple of the sum of its operands, plus a multiple of their common bits.
local function bitwise(sums, commons)
  return function(first, ...)
    local result, others = unsigned(first), { ... }
    for index = 1, select("#", ...) do
      local other = unsigned(others[index])
      result = sums * (result + other) + commons * rust.both_bits(result, other)
    end
    return signed(result)
  end
end

local function rotate(value, count)
  local shifted = unsigned(value) * 2 ^ (count % 32)
  return signed(shifted % 2 ^ 32 + floor(shifted / 2 ^ 32))
end

local bit = export({}, {
  band = bitwise(0, 1), bor = bitwise(1, -1), bxor = bitwise(1, -2),
  tobit = function(value) return signed(unsigned(value)) end,
  bnot = function(value) return signed(-1 - unsigned(value)) end,
  lshift = function(value, count) return signed(unsigned(value) * 2 ^ (unsigned(count) % 32) % 2 ^ 32) end,
  rshift = function(value, count) return signed(floor(unsigned(value) / 2 ^ (unsigned(count) % 32))) end,
  arshift = function(value, count) return floor(signed(unsigned(value)) / 2 ^ (unsigned(count) % 32)) end,
  rol = function(value, count) return rotate(value, unsigned(count)) end,
  ror = function(value, count) return rotate(value, -unsigned(count)) end,
  bswap = function(value)
    return signed(tonumber(gsub(string.format("%08x", unsigned(value)), "(..)(..)(..)(..)", "%4%3%2%1"), 16))
  end,
  tohex = function(value, digits)
    digits = integer(digits, 8)
    return string.format(digits < 0 and "%08X" or "%08x", unsigned(value)):sub(math.max(9 - math.abs(digits), 1))
  end,
})

local function unless_failed(value, problem)
  return problem and error(problem) or value
end

local cjson = export({ null = rust.null }, {
  encode = function(value)
    return unless_failed(rust.encode_json(value))
  end,
  decode = function(text)
    return unless_failed(rust.decode_json(is_text(text) and text or error("cjson.decode needs a string")))
  end,
})

local call_store
local function execute(...)
  -- The binding can refer to at most 8,000 values at a time.
  if select("#", ...) > 7000 then
    return { err = "ERR a command in a script exceeds the limit of 7,000 words" }
  end
  return call_store(...)
end

local server = guarded(export({
  call = function(...)
    local reply = execute(...)
    if type(reply) == "table" and reply.err then
      error(reply)
    end
    return reply
  end,
  pcall = execute,
  replicate_commands = function() return true end,
  log = function() end, LOG_DEBUG = 0, LOG_VERBOSE = 1, LOG_NOTICE = 2, LOG_WARNING = 3,
}, {
  error_reply = function(text)
    text = gsub(text, "^%-", "")
    return { err = find(text, " ", 1, true) and text or "ERR " .. text }
  end,
  status_reply = function(text)
    return type(text) == "string" and { ok = text } or { err = "ERR wrong number or type of arguments" }
  end,
  sha1hex = function(...)
    return rust.sha1(select("#", ...) ~= 1 and error("wrong number of arguments") or is_text(...) and ... or "")
  end,
}))

local function reply_of(problem)
  return type(problem) == "table" and type(rawget(problem, "err")) == "string" and problem.err
end

local function after_pcall(handler, succeeded, ...)
  if succeeded then
    return true, ...
  end
  pass_on_limit(...)
  return false, handler((...))
end

local function describe(problem)
  return reply_of(problem) or problem
end

local globals = export({
  redis = server, server = server, string = guarded(strings), table = guarded(tables), math = guarded(maths),
  bit = guarded(bit), cjson = guarded(cjson), _VERSION = _VERSION,
  assert = assert, error = error, getmetatable = getmetatable, ipairs = ipairs,
  rawequal = rawequal, rawget = rawget, select = select, setmetatable = setmetatable, tonumber = tonumber,
  tostring = tostring, type = type,
  pcall = function(...)
    return after_pcall(describe, pcall(...))
  end,
  -- Lua's own would call the handler while the time limit is not checked.
  xpcall = function(call, handler)
    return after_pcall(handler, pcall(call))
  end,
}, {
  next = function(map, previous)
    return ordered.next(contents[map] or map, previous)
  end,
  pairs = function(map)
    return ordered.pairs(contents[map] or map)
  end,
  rawset = function(list, ...)
    return rawset(writable(list), ...)
  end,
  unpack = function(list, first, last)
    return unpack(list, integer(first, 1, MAX_INDEX), integer(last, type(list) == "table" and #list or 0, MAX_INDEX))
  end,
})
globals._G = guarded(setmetatable(globals, {
  __index = function(_, name)
    error("Script attempted to access nonexistent global variable '" .. tostring(name) .. "'", 2)
  end,
}))

local function run(script, keys, arguments, call)
  globals.KEYS, globals.ARGV, call_store, is_seeded = keys, arguments, call, false
  local succeeded, result = pcall(script)
  if succeeded then
    return result
  end
  pass_on_limit(result)
  return { err = reply_of(result) or "ERR " .. (is_text(result) and result or "unknown error") }
end

return run, globals._G
