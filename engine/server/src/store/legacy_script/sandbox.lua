-- Builds the environment of a script, runs it, and returns its result or its error as a table.
--
-- A function is admitted only if its result depends on no address, and if its time is bounded by the size
-- of its arguments or is paid for first. `spend(instructions, work)` raises an error once the script has
-- exceeded its limit.
local script, keys, arguments, call_store, spend, sha1 = ...
local error, next, pcall, plain_tostring, type, unpack = error, next, pcall, tostring, type, unpack
local find, gmatch, gsub, match, rep = string.find, string.gmatch, string.gsub, string.match, string.rep
local concat, insert, remove, sort = table.concat, table.insert, table.remove, table.sort

-- The work of one step of a loop in C, such as matching one byte.
local STEP = 256
-- The work of formatting a number, or of passing one word to a command.
local ITEM = 4096

local function is_plain(value)
  local kind = type(value)
  return kind == "string" or kind == "number" or kind == "boolean" or kind == "nil"
end

-- Never shows an address.
local function tostring(value)
  return is_plain(value) and plain_tostring(value) or type(value)
end

-- Tables are traversed in the order of their keys. Lua's own order depends on addresses.
local function precedes(one, other)
  local kind = type(one)
  if kind ~= type(other) then
    return kind < type(other)
  end
  return kind == "boolean" and other and not one or kind ~= "boolean" and one < other
end

local function sorted_keys(map)
  local list, count, are_plain = {}, 0, true
  for key in next, map do
    count = count + 1
    list[count] = key
    are_plain = is_plain(key) and are_plain
  end
  if not are_plain then
    error("cannot traverse a table whose keys are tables or functions", 3)
  end
  sort(list, precedes)
  return list
end

-- Pays for the worst case of a pattern: each way to divide the text among its repetitions.
local function pay_for_pattern(text, pattern, is_literal)
  local length, size, ways, repetitions = #tostring(text), #tostring(pattern), 1, 0
  if not is_literal then
    if size > 256 then
      error("a pattern exceeds the limit of 256 bytes", 3)
    end
    local rest, quantifiers = gsub(tostring(pattern), "[*+?-]", "")
    repetitions = quantifiers + select(2, gsub(rest, "%%[b%d]", ""))
  end
  for count = 1, repetitions + 1 do
    ways = ways * (length + count) / count
  end
  spend(0, ways * size * (is_literal and 1 or STEP / 4))
end

-- Strings find their methods in this table, so it is changed in place.
local gsub_depth = 0
-- luacheck: push globals string
string.dump, string.gfind = nil, nil
function string.find(text, pattern, start, is_literal)
  pay_for_pattern(text, pattern, is_literal)
  return find(text, pattern, start, is_literal)
end
function string.match(text, pattern, start)
  pay_for_pattern(text, pattern)
  return match(text, pattern, start)
end
function string.gmatch(text, pattern)
  pay_for_pattern(text, pattern)
  local step = gmatch(text, pattern)
  -- After its last match, the iterator would search again at each call.
  local function unless_done(...)
    step = ... and step
    return ...
  end
  return function()
    return unless_done(step and step())
  end
end
function string.gsub(text, pattern, replacement, limit)
  pay_for_pattern(text, pattern)
  spend(0, (#tostring(text) + 1) * (#tostring(replacement) + 1) * STEP)
  -- Each level takes 9 KiB of the thread's stack.
  if gsub_depth == 8 then
    error("gsub is nested too deeply", 2)
  end
  gsub_depth = gsub_depth + 1
  local result, count = gsub(text, pattern, replacement, limit)
  gsub_depth = gsub_depth - 1
  return result, count
end
function string.rep(text, count)
  spend(0, math.abs(tonumber(count) or 0) * STEP)
  return rep(text, count)
end
-- luacheck: pop

local function check_position(position)
  position = tonumber(position)
  if not (position and position >= 0 and position <= 2 ^ 24) then
    error("position out of bounds", 3)
  end
  return position
end

-- Returns the text of an error.
local function describe(problem)
  if type(problem) == "table" and type(rawget(problem, "err")) == "string" then
    return problem.err
  end
  return tostring(problem)
end

local function after_pcall(succeeded, ...)
  -- A script cannot catch the end of its steps.
  spend(0, 0)
  if succeeded or type(...) == "table" and not rawget(..., "err") then
    return succeeded, ...
  end
  return false, describe(...)
end

local function nothing() end

local function execute(...)
  -- The binding can refer to at most 8,000 values at a time.
  if select("#", ...) > 7000 then
    return { err = "ERR a command in a script exceeds the limit of 7,000 words" }
  end
  spend(0, select("#", ...) * ITEM)
  return call_store(...)
end

local server = {
  call = function(...)
    local reply = execute(...)
    if type(reply) == "table" and reply.err then
      error(reply)
    end
    return reply
  end,
  pcall = execute,
  error_reply = function(text)
    return { err = find(text, " ", 1, true) and text or "ERR " .. text }
  end,
  status_reply = function(text)
    return { ok = text }
  end,
  sha1hex = function(text)
    return sha1(tostring(text))
  end,
  replicate_commands = function()
    return true
  end,
  log = nothing, LOG_DEBUG = 0, LOG_VERBOSE = 1, LOG_NOTICE = 2, LOG_WARNING = 3,
}

local environment = {
  KEYS = keys, ARGV = arguments, redis = server, server = server,
  assert = assert, error = error, ipairs = ipairs, rawequal = rawequal, select = select, string = string,
  tonumber = tonumber, tostring = tostring, type = type,
  math = {
    abs = math.abs, ceil = math.ceil, floor = math.floor, fmod = math.fmod, huge = math.huge, max = math.max,
    min = math.min, modf = math.modf, pi = math.pi, pow = math.pow, sqrt = math.sqrt,
  },
  table = {
    concat = function(list, separator, first, last)
      first, last = check_position(first or 1), check_position(last or #list)
      spend(0, (last - first) * ITEM)
      return concat(list, separator, first, last)
    end,
    getn = function(list)
      return #list
    end,
    insert = function(list, ...)
      if select("#", ...) > 1 then
        spend(0, (#list - check_position(...)) * STEP)
      end
      return insert(list, ...)
    end,
    remove = function(list, position)
      spend(0, position and (#list - check_position(position)) * STEP or 0)
      return remove(list, position)
    end,
    sort = function(list, order)
      spend(#list * 2, 0)
      return sort(list, function(one, other)
        if order then
          return order(one, other)
        end
        return one < other
      end)
    end,
  },
  next = function(map, previous)
    for _, key in ipairs(sorted_keys(map)) do
      if previous == nil or precedes(previous, key) then
        return key, map[key]
      end
    end
    return nil
  end,
  pairs = function(map)
    local list, at = sorted_keys(map), 0
    return function()
      repeat
        at = at + 1
      until list[at] == nil or map[list[at]] ~= nil
      return list[at], map[list[at]]
    end
  end,
  pcall = function(...)
    return after_pcall(pcall(...))
  end,
  unpack = function(list, first, last)
    return unpack(list, check_position(first or 1), check_position(last or #list))
  end,
}

setfenv(script, setmetatable(environment, {
  __index = function(_, name)
    error("Script attempted to access nonexistent global variable '" .. name .. "'", 2)
  end,
  __newindex = function(_, name)
    error("Script attempted to create global variable '" .. name .. "'", 2)
  end,
}))

local succeeded, result = pcall(script)
if succeeded then
  return result
elseif type(result) == "userdata" then
  -- The error comes from Rust, which describes it.
  error(result)
end
return { err = type(result) == "table" and result.err and describe(result) or "ERR " .. describe(result) }
