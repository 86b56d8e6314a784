//! The replication of the effects of scripts.

use super::*;

const UNLOCK: &str = "EVAL return(redis.call('get','k')==ARGV[1])and(redis.call('del','k')) 0 mine";
/// One command of each kind of machine version 2.
const NEW_COMMANDS: &str = "MSETNX k value;GETRANGE k 1 -2;STRLEN k;RENAME k l;GETDEL l;FLUSHDB";

fn prepare(store: &mut Store, line: &str, may_grow: bool) -> Option<Arc<[u8]>> {
    store
        .prepare_batch(&[encode(Operation::transaction(), line)], may_grow)
        .remove(0)
}

#[test]
fn the_encoding_of_machine_version_2_never_changes() {
    let (mut store, operation) = (newest(), encode(Operation::transaction(), NEW_COMMANDS));
    assert_eq!(show(&apply(&mut store, &operation)), "1 alu 5 Ok value Ok");
    let effects = prepare(
        &mut store,
        "EVAL return(redis.call('set','k',1,'px',9)) 0",
        true,
    )
    .unwrap();
    assert_eq!(show(&apply(&mut store, &effects)), "OK");
    let stored = [
        &operation[..],
        &effects,
        &saved(&store),
        &store.digest().to_le_bytes(),
    ];
    assert_eq!(
        stored.map(hex::encode)[..],
        Vec::from_iter(include_str!("machine-version-2.hex").lines())
    );
    assert_eq!(Store::load(&saved(&store)), Some(store));
    assert_eq!(show(&apply(&mut raised(), &effects)), "Malformed");
}

#[test]
fn until_the_raise_no_new_command_runs() {
    for command in NEW_COMMANDS.split(';') {
        assert_eq!(run(&mut raised(), command), "Malformed");
        let reply = eval(
            &mut raised(),
            &format!("redis.call('{}')", command.replace(' ', "','")),
        );
        assert!(reply.contains("unknown command"), "{reply}");
    }
}

#[test]
fn effects_apply_only_to_the_state_that_the_script_has_read() {
    let mut store = newest();
    run(&mut store, "SET k mine");
    let effects = prepare(&mut store, UNLOCK, true).unwrap();
    run(&mut store, "SET k yours");
    assert!(show(&apply(&mut store, &effects)).starts_with("TRYAGAIN"));
    assert_eq!(run(&mut store, "GET k"), "yours");
}

#[test]
fn the_quota_and_a_full_disk_judge_the_actual_writes() {
    let (mut store, grow) = (
        newest(),
        "EVAL redis.call('del','k')redis.call('mset','a',1,'b',2,'c',3,'d',4) 0",
    );
    run(&mut store, "SET k mine");
    assert_eq!(prepare(&mut store, grow, false), None);
    assert!(
        store
            .clone()
            .frees_space(&prepare(&mut store, UNLOCK, false).unwrap())
    );
    run_command(&mut store, &Command::SetQuota { bytes: 1 });
    assert_eq!(run(&mut store, grow), "QuotaReached");
    assert_eq!(
        eval(
            &mut store,
            "return redis.call('set', 'k', 'mine', 'ex', 99)"
        ),
        "OK"
    );
    assert_eq!(run(&mut store, UNLOCK), "1");
}

#[test]
fn an_error_keeps_earlier_writes_and_a_limit_undoes_the_transaction() {
    let mut store = newest();
    let mut transaction = |line| run_in(Operation::transaction(), &mut store, line);
    assert!(transaction("EVAL redis.call('incr','n')error('x') 0;INCR n").ends_with("x 2"));
    assert_eq!(
        transaction("INCR n;EVAL KEYS[1]=KEYS\treturn(KEYS) 0;INCR n")
            .matches("no effect")
            .count(),
        3
    );
    assert_eq!(transaction("GET n"), "2");
}

proptest! {
    #[test]
    fn a_prepared_batch_leaves_no_trace_and_does_what_its_commands_do(
        steps in prop::collection::vec((any::<prop::sample::Index>(), 0u8..4, any::<bool>()), 1..40),
        batch in 1usize..12,
    ) {
        let large = format!("SET k {}", "v".repeat(150_000));
        let forms = [
            "SET k 1", "SET k 2 PX 5", "APPEND k 3", "INCR k", "DEL k", "PERSIST k", "PEXPIRE k 9 NX", "RENAME k 0",
            "GETDEL k", "MSETNX k 1 1 1", "FLUSHDB", &large,
        ];
        let (mut leader, mut plain, mut queue) = (newest(), newest(), Vec::new());
        for (form, key, is_script) in steps {
            let line = form.get(&forms).replace('k', &key.to_string());
            run(&mut plain, &line);
            let script = if is_script { "EVAL return(redis.call(unpack(ARGV))) 0 " } else { "" };
            queue.push(encode(Operation::pipeline(), &format!("{script}{line}")));
        }
        while !queue.is_empty() {
            let before = leader.clone();
            let prepared = leader.prepare_batch(&queue[..batch.min(queue.len())], true);
            prop_assert!(leader == before);
            queue.drain(..prepared.len());
            for operation in prepared.into_iter().flatten() {
                prop_assert!(!has_script(&operation));
                prop_assert_eq!(Response::all(&apply(&mut leader, &operation)).count(), 1);
            }
        }
        prop_assert!(leader.keyspace == plain.keyspace);
    }
}

#[test]
fn a_script_in_use_outlasts_a_flood_of_new_ones() {
    for (padding, count, interval) in [(0, 1300, 1), (8192, 300, 1), (8192, 600, 70)] {
        let mut store = newest();
        let used = run(&mut store, "SCRIPT LOAD return(1)");
        for number in 0..count {
            run(
                &mut store,
                &format!(
                    "EVAL redis.call('incr','n')--{number}{} 0",
                    "x".repeat(padding)
                ),
            );
            if number % interval == 0 {
                assert_eq!(
                    run(&mut store, &format!("EVALSHA {used} 0")),
                    "1",
                    "{number}"
                );
            }
        }
    }
}

#[test]
fn a_script_in_a_roomy_cache_is_logged_once() {
    let mut store = newest();
    let used = run(
        &mut store,
        &format!("SCRIPT LOAD redis.call('incr','n')--{}", "x".repeat(9000)),
    );
    for _ in 0..3 {
        let effects = prepare(&mut store, &format!("EVALSHA {used} 0"), true).unwrap();
        assert!(effects.len() < 100, "{}", effects.len());
        apply(&mut store, &effects);
    }
}

#[test]
fn cjson_decodes_a_number_as_tonumber_does() {
    let source = "for i = 1, 999 do local text = string.format('%.17g', 1.8e9 + i * 1000.123457) \
                  if cjson.decode(text) ~= tonumber(text) then return text end end return 'same'";
    assert_eq!(eval(&mut newest(), source), "same");
}

#[test]
fn listing_keys_that_collide_in_lua_ends_at_the_time_limit() {
    let mut store = newest();
    for number in 0..60_000 {
        // Lua hashes every fourth byte of such a string, from its end.
        let digits = format!("{:03}-{:03}", number / 1000, number % 1000);
        run(&mut store, &format!("SET {}{digits}- 1", "k".repeat(118)));
    }
    let reply = eval(&mut store, "return #redis.call('keys', '*')");
    assert!(reply.contains("time limit"), "{reply}");
}
