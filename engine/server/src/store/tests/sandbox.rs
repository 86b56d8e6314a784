//! What a script can reach at machine version 2. `tests/server/valkey.rs` compares its results with Valkey's.

use super::*;

#[test]
fn a_script_reaches_neither_the_system_nor_a_later_script() {
    let store = &mut newest();
    for name in "os io require package dofile loadfile load loadstring debug coroutine getfenv setfenv newproxy".split(' ') {
        let reply = eval(store, &format!("return {name}"));
        assert!(reply.contains("nonexistent global variable"), "{name}: {reply}");
    }
    for source in [
        "left = 1",
        "_G.left = 1",
        "rawset(_G, 'left', 1)",
        "table.insert(redis, 1)",
        "setmetatable(math, {})",
        "getmetatable('').__index.upper = nil",
        "\x1bLuaQ",
        "return redis.call('eval', 'return 1', 0)",
    ] {
        assert!(eval(store, source).starts_with("ERR "), "{source}");
    }
    let draws = [(); 2].map(|()| {
        eval(store, "math.randomseed(1)");
        eval(store, "return math.random(2e9)")
    });
    assert_ne!(draws[0], draws[1]);
}

#[test]
fn scripts_for_machine_version_1_give_the_same_results() {
    let map = "local t, s = {b = 1, a = 2, 5, [true] = 3, [false] = 4, [-1] = 6}, ''";
    for source in [
        &format!("{map} for k, v in pairs(t) do t.b = nil s = s .. tostring(k) .. v end return s"),
        &format!(
            "{map} for k in next, t do for _, v in next, t do s = s .. v end t[k] = nil end return s"
        ),
        &format!("{map} return {{next(t, 'a'), next(t, 0), select('#', next(t, 'b'))}}"),
        "function string.twice(s) return s .. s end string.upper = nil type = 5 return ('a'):twice() .. type",
        "return ('a'):upper() .. type(string.twice)",
    ] {
        let expected = eval(&mut raised(), source);
        assert!(!expected.starts_with("ERR"), "{expected}");
        assert_eq!(eval(&mut newest(), source), expected);
    }
}

#[test]
fn a_runaway_script_ends_at_a_limit_without_effect() {
    for (source, expected) in [
        (
            "while true do pcall(function() while true do end end) end",
            "time limit",
        ),
        (
            "xpcall(error, function() while true do end end)",
            "time limit",
        ),
        (
            "return ('a'):rep(999):match('.-.-.-.-.-.-.-b')",
            "time limit",
        ),
        ("return s:find(s:sub(5e5) .. 'y', 1, true)", "time limit"),
        ("return (''):find(('.-'):rep(9999))", "stack"),
        (
            "while true do pcall(function() s = s .. s end) end",
            "exceeded",
        ),
        ("for i = 1, 99 do redis.pcall('set', i, s) end", "exceed"),
        ("local t = {} t[1] = t return t", "16 levels"),
    ] {
        let mut store = newest();
        let reply = eval(
            &mut store,
            &format!("redis.call('set', 'k', 1) local s = ('x'):rep(1e6) {source}"),
        );
        assert!(
            reply.contains(expected) && reply.ends_with("no effect"),
            "{source}: {reply}"
        );
        assert!(store == newest(), "{source}");
    }
}

#[test]
fn deep_recursion_and_huge_arguments_are_errors() {
    for source in [
        "local function f() return 1 + f() end f()",
        "local function f() string.gsub('a', 'a', f) end f()",
        "local function f() table.sort({1, 2}, f) end f()",
        "local t = {} t[1] = t return cjson.encode(t)",
        "return cjson.decode(('['):rep(1e5))",
        "return unpack({}, -2 ^ 31, 2 ^ 31 - 1)",
        "table.insert({}, -2 ^ 31, 1)",
        "return redis.call('del', ('x'):rep(7900):byte(1, -1))",
        &"(".repeat(9999),
        &" ".repeat(65_537),
    ]
    .map(str::to_owned)
    {
        // A node's thread has this much stack.
        let thread = std::thread::Builder::new().stack_size(8 << 20);
        let (reply, source) = thread
            .spawn(|| (eval(&mut newest(), &source), source))
            .unwrap()
            .join()
            .unwrap();
        assert!(reply.starts_with("ERR "), "{source:.99}: {reply}");
    }
}

#[test]
fn the_documented_lock_hands_out_rising_tokens_and_fences_a_former_holder() {
    let mut blocks = include_str!("../../../../docs/locks.md")
        .split("```lua")
        .skip(1);
    let [acquire, write] = [(); 2].map(|()| blocks.next().unwrap().split("```").next().unwrap());
    let mut store = newest();
    let mut call = |words: &[&str]| {
        show(&apply(
            &mut store,
            operation_of(Operation::pipeline(), &[words]).as_bytes(),
        ))
    };
    assert_eq!(call(&["EVAL", acquire, "2", "lock", "token", "10000"]), "1");
    assert_eq!(
        call(&["EVAL", acquire, "2", "lock", "token", "10000"]),
        "Nil"
    );
    assert_eq!(call(&["DELIFEQ", "lock", "1"]), "1");
    assert_eq!(call(&["EVAL", acquire, "2", "lock", "token", "10000"]), "2");
    assert_eq!(
        call(&["EVAL", write, "2", "lock", "config", "1", "stale"]),
        "Nil"
    );
    assert_eq!(
        call(&["EVAL", write, "2", "lock", "config", "2", "current"]),
        "OK"
    );
    assert_eq!(call(&["MGET", "config", "lock"]), "[current 2]");
}
