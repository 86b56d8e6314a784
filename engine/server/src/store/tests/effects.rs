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
