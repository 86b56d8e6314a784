//! The limits and the determinism of scripts at machine version 1.

use super::*;

#[test]
fn a_script_cannot_reach_the_system_or_a_source_of_variation() {
    for name in "os io require package dofile loadfile load loadstring print debug coroutine collectgarbage gcinfo \
        getfenv setfenv getmetatable setmetatable newproxy xpcall module _G"
        .split(' ')
    {
        let reply = eval(&mut raised(), &format!("return {name}"));
        assert!(reply.contains("nonexistent global variable"), "{name}: {reply}");
    }
    for (source, expected) in [
        (
            "return type(math.random) .. type(string.dump) .. type(('').dump)",
            "nilnilnil",
        ),
        (
            "return tostring({}) .. tostring(tostring) .. tostring(1.5)",
            "tablefunction1.5",
        ),
        ("error({})", "ERR table"),
        (
            "local s = '' for k in pairs({b = 1, a = 1, 5, [true] = 1, [-1] = 1}) do s = s .. tostring(k) end return s",
            "true-11ab",
        ),
        (
            "local t = {b = 1, a = 2} return {next(t, 'a'), next(t), next(t, 'b')}",
            "[b a]",
        ),
        (
            "return pairs({[{}] = 1})",
            "cannot traverse a table whose keys are tables",
        ),
        ("\x1bLuaQ", "ERR Error compiling script"),
        (
            "return redis.call('eval', 'return 1', 0)",
            "not allowed in a script",
        ),
        ("return redis.status_reply('a\\r\\n+b')", "a  +b"),
    ] {
        let reply = eval(&mut raised(), source);
        assert!(
            reply.contains(expected) && !reply.contains("0x"),
            "{source}: {reply}"
        );
    }
    let mut store = raised();
    eval(&mut store, "string.upper = nil");
    assert_eq!(
        eval(&mut store, "return ('a'):upper()"),
        "A",
        "runs share nothing"
    );
}

#[test]
fn every_runaway_script_ends_with_an_error() {
    let parameters = Vec::from_iter((0..190).map(|it| format!("p{it}"))).join(",");
    let large = "local s = ('x'):rep(1e6) ";
    let sparse = "local t = {1, 2, 3, 4} for i = 30, 3, -1 do t[2 ^ i] = 1 end ";
    for (source, expected) in [
        ("while true do end", "steps"),
        (
            "while true do pcall(function() while true do end end) end",
            "steps",
        ),
        ("local function f() return f() end f()", "steps"),
        ("local function f() pcall(f) pcall(f) end f()", "steps"),
        (
            &format!("local function f({parameters}, ...) f() end f()"),
            "ERR",
        ),
        (
            "local function f() string.gsub('a', 'a', f) end f()",
            "nested too deeply",
        ),
        ("local function f() table.sort({1, 2}, f) end f()", "ERR"),
        ("local s = 'x' while true do s = s .. s end", "memory"),
        (
            &format!("{large} while true do local _ = s .. 'y' end"),
            "steps",
        ),
        (
            &format!("{large} return s:find(s:sub(5e5) .. 'y', 1, true)"),
            "steps",
        ),
        (
            &format!("{large} for i = 1, 9 do redis.call('set', i, s) end"),
            "4 MiB",
        ),
        (
            &format!("{large} return {{s, s, s, s, s, s, s, s, s}}"),
            "exceeds 8 MiB",
        ),
        ("return ('a'):rep(99):match('.-.-.-.-.-.-.-b')", "steps"),
        ("return (''):find(('.-'):rep(9999))", "256 bytes"),
        ("return (''):rep(2 ^ 30 - 2 ^ 32)", "steps"),
        ("return unpack({}, -2 ^ 31, 2 ^ 31 - 1)", "out of bounds"),
        ("table.insert({}, -2 ^ 31, 1)", "out of bounds"),
        (
            &format!("{sparse} while true do table.remove(t, 1) end"),
            "steps",
        ),
        (
            "local t = {} for i = 1, 2000 do t[i] = 1.5 end for i = 1, 999 do table.concat(t) end",
            "steps",
        ),
        (
            "local t = {} for i = 1, 2000 do t[i] = '' end for i = 1, 999 do redis.call('del', unpack(t)) end",
            "steps",
        ),
        ("local t = {} t[1] = t return t", "16 levels"),
        (
            "local t = {} for i = 1, 12 do t = {t, t, t, t} end return t",
            "65,536 values",
        ),
        (
            "local s = ('x'):rep(7900) return redis.call('del', s:byte(1, -1))",
            "7,000 words",
        ),
        (&"(".repeat(9999), "Error compiling"),
        (&" ".repeat(65_537), "64 KiB"),
    ] {
        let reply = eval(&mut raised(), source);
        let shown = &source[..source.len().min(99)];
        assert!(
            reply.starts_with("ERR ") && reply.contains(expected),
            "{shown}: {reply}"
        );
    }
}

#[test]
fn a_script_can_handle_a_thousand_keys_or_a_large_value() {
    let mut store = raised();
    let many =
        "for i = 1, 1000 do redis.call('set', 'key:' .. i, i) end return #redis.call('keys', '*')";
    assert_eq!(eval(&mut store, many), "1000");
    let words =
        "local t = {} for i = 1, 6999 do t[i] = KEYS[1] end return redis.call('exists', unpack(t))";
    assert_eq!(eval(&mut store, words), "0");
    run(
        &mut store,
        &format!("SET k {}", "v".repeat(MAX_VALUE_BYTES - 1)),
    );
    let large = "return redis.call('set', KEYS[1], redis.call('get', KEYS[1]) .. ARGV[1])";
    assert_eq!(eval(&mut store, large), "OK");
}

#[test]
fn the_cache_keeps_the_scripts_that_are_in_use() {
    let mut store = raised();
    let [used, unused] =
        ["SCRIPT LOAD return(1)", "SCRIPT LOAD return(2)"].map(|it| run(&mut store, it));
    for number in 0..20 {
        let line = format!(
            "INCR n;EVALSHA {} 0;SCRIPT LOAD --{number}{}",
            used.to_uppercase(),
            "x".repeat(60_000)
        );
        run(&mut store, &line);
    }
    assert_eq!(
        run(&mut store, &format!("EVALSHA {used} 0;EVALSHA {unused} 0")),
        "1 UnknownScript"
    );
    assert_eq!(Store::load(&saved(&store)), Some(store));
}
