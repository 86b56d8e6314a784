-- `next` and `pairs` in the order of the keys, on which scripts for release 0.1.2 may rely.
local next, type = next, type

-- A key that Lua cannot compare gets a number at its first use.
local ranks, last_rank = setmetatable({ [false] = 0, [true] = 1 }, { __mode = "k" }), 1
local function rank(key)
  if not ranks[key] then
    last_rank = last_rank + 1
    ranks[key] = last_rank
  end
  return ranks[key]
end

local function precedes(one, other)
  local kind = type(one)
  if kind ~= type(other) then
    return kind < type(other)
  elseif kind == "number" or kind == "string" then
    return one < other
  end
  return rank(one) < rank(other)
end

-- Returns an iterator over the entries after the key `previous`, or over all.
local function entries_after(map, previous)
  local keys, count, at, is_list = {}, 0, 0, true
  for key in next, map do
    if previous == nil or precedes(previous, key) then
      count = count + 1
      keys[count], is_list = key, is_list and key == count
    end
  end
  if not is_list then
    table.sort(keys, precedes)
  end
  return function()
    repeat
      at = at + 1
    until at > count or rawget(map, keys[at]) ~= nil
    return keys[at], rawget(map, keys[at])
  end
end

-- The traversal of each table by `next`, so that a loop sorts once. The collector may drop it at any time.
local traversals = setmetatable({}, { __mode = "kv" })

local function ordered_next(map, previous)
  local key
  if previous == nil then
    for other in next, map do
      if key == nil or precedes(other, key) then
        key = other
      end
    end
    traversals[map] = nil
  else
    local traversal = traversals[map]
    if not (traversal and traversal.key == previous) then
      traversal = { step = entries_after(map, previous) }
    end
    key = traversal.step()
    traversal.key, traversals[map] = key, traversal
  end
  if key == nil then
    return nil
  end
  return key, rawget(map, key)
end

return { next = ordered_next, pairs = entries_after }
