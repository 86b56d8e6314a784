//! The store, driven through its operations.

mod effects;
mod expiry;
mod sandbox;
mod scripts;
mod stale_ticks;

use proptest::prelude::*;

use super::*;

/// Applies an operation as a cluster does, after the leader has prepared it.
fn apply(store: &mut Store, operation: &[u8]) -> Vec<u8> {
    if store.needs_preparation(operation) {
        let effects = store.prepare_batch(&[operation.into()], true).remove(0);
        return apply(store, &effects.unwrap());
    }
    let mut result = Vec::new();
    store.apply(CommandPosition::default(), operation, &mut result);
    result
}

fn raised() -> Store {
    let mut store = Store::default();
    store.raise_version(ClusterVersion::THIRD);
    store
}

fn newest() -> Store {
    let mut store = raised();
    store.raise_machine_version(MACHINE_VERSION);
    store
}

fn eval(store: &mut Store, source: &str) -> String {
    let operation = operation_of(
        Operation::transaction(),
        &[&["EVAL", source, "1", "k", "7"]],
    );
    show(&apply(store, operation.as_bytes()))
}

fn operation_of(mut operation: Operation, commands: &[&[&str]]) -> Operation {
    for words in commands {
        let words: Vec<_> = words.iter().map(|word| word.as_bytes()).collect();
        operation.push(&syntax::parse(words[0], &words[1..]).unwrap());
    }
    operation
}

fn show(result: &[u8]) -> String {
    let responses = Response::all(result).map(|response| match response {
        Response::Integer(number) => number.to_string(),
        Response::Value(text) | Response::Status(text) | Response::Failure(text) => {
            String::from_utf8_lossy(text).into_owned()
        }
        Response::Array(items) => format!("[{}]", show(items)),
        Response::Error(error) => format!("{error:?}"),
        other => format!("{other:?}"),
    });
    Vec::from_iter(responses).join(" ")
}

/// Runs the commands that `;` separates, in one operation.
fn run_in(operation: Operation, store: &mut Store, line: &str) -> String {
    show(&apply(store, &encode(operation, line)))
}

fn encode(operation: Operation, line: &str) -> Arc<[u8]> {
    parse(operation, line).as_bytes().into()
}

fn parse(operation: Operation, line: &str) -> Operation {
    let commands: Vec<Vec<_>> = line.split(';').map(|it| it.split(' ').collect()).collect();
    let commands: Vec<_> = commands.iter().map(Vec::as_slice).collect();
    operation_of(operation, &commands)
}

fn run(store: &mut Store, line: &str) -> String {
    run_in(Operation::pipeline(), store, line)
}

fn run_command(store: &mut Store, command: &Command<'_>) -> String {
    show(&apply(store, Operation::of(command).as_bytes()))
}

fn saved(store: &impl StateMachine) -> Vec<u8> {
    let mut bytes = Vec::new();
    (0..)
        .take_while(|piece| store.save(*piece, &mut bytes))
        .for_each(drop);
    bytes
}

/// One command of each kind of cluster version 3.
const LATER_COMMANDS: &str = "SET k v IFEQ o PX 7 GET;SETNX k v;MGET k;MSET k v;DELIFEQ k v;EXPIRE k 1 XX GT;\
    PERSIST k;TTL k;TYPE k;DBSIZE;KEYS *;SCAN 1 COUNT 2;EVAL return 1 k a;EVALSHA d 0;SCRIPT LOAD return;\
    SCRIPT EXISTS d;SCRIPT FLUSH";

#[test]
fn the_encoding_of_version_3_never_changes() {
    let mut operation = parse(Operation::transaction(), LATER_COMMANDS);
    let (after, millis, revision) = (0, 5, 99);
    for command in [
        Command::Revision,
        Command::RequireUnchanged {
            key: b"k",
            since: 99,
        },
        Command::SetQuota { bytes: 999 },
        Command::Tick(Tick {
            after,
            millis,
            revision,
        }),
    ] {
        operation.push(&command);
    }
    let mut again = Operation::transaction();
    Parsed::decode(operation.as_bytes())
        .unwrap()
        .commands
        .iter()
        .for_each(|it| again.push(it));
    assert_eq!(again.as_bytes(), operation.as_bytes());

    let mut store = raised();
    run(&mut store, "SET started 1 EX 9");
    let result = apply(&mut store, operation.as_bytes());
    run(&mut store, "SET unstarted 2 PX 8;SCRIPT LOAD return");
    let stored = [
        operation.as_bytes(),
        &result,
        &saved(&store),
        &store.digest().to_le_bytes(),
    ];
    let expected = include_str!("tests/version-3.hex");
    assert_eq!(
        stored.map(hex::encode)[..],
        Vec::from_iter(expected.lines())
    );
}

#[test]
fn until_the_raise_a_store_is_what_an_older_build_has() {
    let (mut store, mut older) = (Store::default(), KeyValue::new());
    store.raise_version(ClusterVersion::SECOND);
    assert_eq!(
        run(&mut store, "SET a 1;APPEND a 2;INCR n;DEL n"),
        "Ok 2 1 1"
    );
    for command in LATER_COMMANDS.split(';') {
        assert_eq!(run(&mut store, &format!("INCR a;{command}")), "Malformed");
    }
    older.put(b"a", b"12");
    assert_eq!(
        (store.digest(), saved(&store)),
        (older.digest(), saved(&older))
    );
    assert_eq!(Store::load(&saved(&older)).as_ref(), Some(&store));

    store.raise_version(ClusterVersion::THIRD);
    assert_eq!(run(&mut store, "EXPIRE a 5;MGET a n"), "1 [12 Nil]");
    assert_eq!(
        KeyValue::load(&saved(&store)),
        None,
        "an older build must halt"
    );
}

#[test]
fn a_state_at_its_quota_does_not_grow_and_can_shrink() {
    let mut store = raised();
    run_command(&mut store, &Command::SetQuota { bytes: 70 });
    // A transaction that starts below the quota runs whole.
    assert_eq!(
        run_in(
            Operation::transaction(),
            &mut store,
            "SET a 9;SET b 9;SET c 9;SET d 9"
        ),
        "Ok Ok Ok Ok"
    );
    assert_eq!(store.size_bytes(), 4 * 34);
    for growth in [
        "SET e 1",
        "SET a 10",
        "INCR a",
        "APPEND a x",
        "SETNX e 1",
        "MSET a 1 e 1",
        "SET e 1 EX 1",
    ] {
        assert_eq!(run(&mut store, growth), "QuotaReached", "{growth}");
    }
    let script = "EVAL return(redis.call('set','e',1)) 0";
    assert!(run(&mut store, script).starts_with("OOM "));
    assert_eq!(
        run(&mut store, "MGET a e;SET a 1;SETNX a 123;EXPIRE a 9"),
        "[9 Nil] Ok 0 1"
    );
    // Neither a transaction nor a script stops halfway.
    let mut transaction = |line| run_in(Operation::transaction(), &mut store, line);
    assert_eq!(transaction("DECR b;INCR c"), "QuotaReached QuotaReached");
    assert_eq!(transaction("DEL b;SET e 1"), "QuotaReached QuotaReached");
    assert!(transaction("EVAL redis.call('decr','b')redis.call('incr','c') 0").starts_with("OOM "));
    assert_eq!(transaction("MGET b c;DECR b"), "[9 9] 8");
    assert_eq!(
        transaction("EVAL redis.call('del','b')return(redis.call('incr','c')) 0"),
        "10"
    );
    assert_eq!(transaction("DEL a;DELIFEQ c 10"), "1 1");
    assert_eq!(
        run(&mut store, "SET e 1;SET f 1;SET g 1"),
        "Ok Ok QuotaReached"
    );
    run_command(&mut store, &Command::SetQuota { bytes: 0 });
    assert_eq!(run(&mut store, "SET g 1"), "Ok");
}

#[test]
fn a_scan_returns_each_lasting_key_once_while_others_come_and_go() {
    let (mut store, mut cursor, mut found) = (raised(), "0".to_owned(), Vec::new());
    (0..500).for_each(|key| {
        drop(run(
            &mut store,
            &format!("MSET lasting{key} 1 other{key} 1"),
        ))
    });
    for round in 0.. {
        let reply =
            run(&mut store, &format!("SCAN {cursor} MATCH l* COUNT 7")).replace(['[', ']'], "");
        let mut words = reply.split_whitespace().map(str::to_owned);
        cursor = words.next().unwrap();
        found.extend(words);
        if cursor == "0" {
            assert!(round > 100, "{round} rounds");
            break;
        }
        run(
            &mut store,
            &format!("DEL other{round};MSET new{round} 1 newer{round} 1"),
        );
    }
    found.sort_by_key(|key| key["lasting".len()..].parse::<u32>().unwrap());
    assert_eq!(
        found,
        Vec::from_iter((0..500).map(|key| format!("lasting{key}")))
    );
}

#[test]
fn expensive_reads_fail_or_end_their_pipeline() {
    let (mut store, long) = (raised(), "a".repeat(60_000));
    run(
        &mut store,
        &format!("SET {long} {}", "v".repeat(MAX_VALUE_BYTES)),
    );
    let quadratic = format!("KEYS *{}b", &long[..30_000]);
    assert_eq!(
        run(&mut store, &format!("{quadratic};DBSIZE")),
        "TooMuchWork"
    );
    assert_eq!(
        run(
            &mut store,
            &format!("MGET {};DBSIZE", [&*long; 9].join(" "))
        ),
        "ReplyTooLarge 1"
    );
    assert_eq!(
        run(&mut store, &["EVAL return(1) 0"; 100].join(";")),
        ["1"; 32].join(" ")
    );
}

#[test]
fn only_removals_count_as_freeing_space() {
    for (commands, frees_space) in [
        ("DEL a;GET a;DELIFEQ a 1", true),
        ("DEL a;SET a 1", false),
        ("GET a", false),
    ] {
        let operation = encode(Operation::pipeline(), commands);
        assert_eq!(raised().frees_space(&operation), frees_space, "{commands}");
    }
}

#[test]
fn the_encoding_of_stored_commands_never_changes() {
    let mut operation = Operation::transaction();
    for (value, condition) in [
        (b"1", Condition::Always),
        (b"2", Condition::Absent),
        (b"3", Condition::Present),
        (b"4", Condition::Equals(b"3")),
    ] {
        operation.push(&Command::Set {
            key: b"k",
            value,
            condition,
        });
    }
    operation.push(&Command::Increment { key: b"k", by: -1 });
    operation.push(&Command::Append {
        key: b"k",
        suffix: b"x",
    });
    operation.push(&Command::Get { key: b"k" });
    operation.push(&Command::Exists {
        keys: vec![b"k", b"k"],
    });
    operation.push(&Command::Delete { keys: vec![b"k"] });
    let stored = b"\x01\x03\x01k\x011\x04\x01k\x012\x05\x01k\x013\x06\x01k\x014\x013\
            \x08\x01k\x08\xff\xff\xff\xff\xff\xff\xff\xff\x09\x01k\x01x\x01\x01k\x02\x02\x01k\x01k\x07\x01\x01k";
    assert_eq!(operation.as_bytes(), stored);
    let result = apply(&mut Store::default(), stored);
    use Response::{Integer, Nil, Ok, Value};
    let expected = [
        Ok,
        Nil,
        Ok,
        Ok,
        Integer(3),
        Integer(2),
        Value(b"3x"),
        Integer(2),
        Integer(1),
    ];
    assert_eq!(Response::all(&result).collect::<Vec<_>>(), expected);
}

#[test]
fn a_pipeline_stops_at_its_limit_and_a_transaction_runs_whole() {
    let (mut store, value) = (Store::default(), vec![0; MAX_VALUE_BYTES]);
    store.keyspace.put(b"k", &value, Lifetime::Unlimited);
    for (mut operation, responses) in [(Operation::pipeline(), 1), (Operation::transaction(), 10)] {
        (0..9).for_each(|_| operation.push(&Command::Get { key: b"k" }));
        operation.push(&Command::Append {
            key: b"k",
            suffix: b"x",
        });
        let result = apply(&mut store, operation.as_bytes());
        assert_eq!(Response::all(&result).count(), responses);
        let errors = [CommandError::ReplyTooLarge, CommandError::ValueTooLong].map(Response::Error);
        assert!(responses == 1 || Response::all(&result).skip(8).eq(errors));
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(4000))]

    #[test]
    fn any_operation_gets_responses_and_a_malformed_one_changes_nothing(
        operation in prop::collection::vec(prop_oneof![4 => 0u8..3, 4 => 0u8..11, 1 => any::<u8>()], 0..24),
    ) {
        let mut store = Store::default();
        let result = apply(&mut store, &operation);
        let mut again = Vec::new();
        Response::all(&result).for_each(|response| response.encode(&mut again));
        prop_assert_eq!(&again, &result);
        if Store::default().decode(&operation).is_none() {
            prop_assert_eq!(Response::first(&result), Some(Response::Error(CommandError::Malformed)));
            prop_assert_eq!(store, Store::default());
        }
    }

    #[test]
    fn any_list_of_fields_gets_one_response(
        kind in 10u8..38,
        fields in prop::collection::vec(
            prop_oneof![Just(8), 0usize..4].prop_flat_map(|length| {
                prop::collection::vec(prop::sample::select(&[0, 0, 0, 1, 2, 3, 255][..]), length)
            }),
            0..6,
        ),
    ) {
        let mut operation = vec![0, kind, fields.len() as u8];
        fields.iter().for_each(|field| operation::put_field(&mut operation, field));
        for mut store in [raised(), newest()] {
            prop_assert_eq!(Response::all(&apply(&mut store, &operation)).count(), 1);
        }
    }
}

proptest! {
    #[test]
    fn the_declared_size_and_growth_are_upper_bounds(
        operations in prop::collection::vec(prop::collection::vec((0usize..12, 0u8..4), 1..4), 1..20),
    ) {
        let forms = [
            "SET k kk", "SET k 2 PX 5 GET", "APPEND k kkk", "DEL k", "GET k", "MGET k k", "INCR k", "GETDEL k",
            "MSET k 1 kk 2", "KEYS *", "PEXPIRE k 9", "SCRIPT LOAD --k",
        ];
        let mut store = newest();
        for commands in operations {
            let mut operation = Operation::transaction();
            for (form, key) in commands {
                let line = forms[form].replace('k', &key.to_string().repeat(1 + 90 * usize::from(key)));
                operation = operation_of(operation, &[&Vec::from_iter(line.split(' '))]);
            }
            let mut operation: Arc<[u8]> = operation.as_bytes().into();
            if store.needs_preparation(&operation) {
                operation = store.prepare_batch(&[operation], true).remove(0).unwrap();
            }
            let most = store.saved_bytes().unwrap() + store.max_growth(&operation, 0);
            let result = apply(&mut store, &operation).len() as u64;
            prop_assert!(store.saved_bytes().unwrap() + result <= most);
            prop_assert!(saved(&store).len() as u64 <= store.saved_bytes().unwrap());
        }
    }

    #[test]
    fn a_snapshot_restores_the_state_from_pieces_and_a_corrupt_one_causes_no_panic(
        commands in prop::collection::vec((0usize..9, 0u8..6), 0..40),
        piece in 1usize..60,
        (at, byte) in any::<(prop::sample::Index, u8)>(),
    ) {
        let (mut store, mut keeper) = (raised(), Timekeeper::new(0));
        for (millis, (form, key)) in (0..).zip(commands) {
            let forms = ["SET k 1", "SET k 2 PX 5", "APPEND k 3", "DEL k", "PERSIST k", "PEXPIRE k 9", "SCRIPT LOAD --k"];
            if let Some(form) = forms.get(form) {
                run(&mut store, &form.replace('k', &key.to_string().repeat(30 * usize::from(key))));
            } else if let Some(tick) = keeper.poll(store.clock().unwrap(), std::time::Duration::from_millis(millis)) {
                run_command(&mut store, &Command::Tick(tick));
                keeper.on_applied(tick);
            }
        }
        let (mut bytes, mut loaded, mut waiting) = (saved(&store), None, Vec::new());
        for piece in bytes.chunks(piece) {
            waiting.extend(piece);
            let consumed = Store::default().load_piece(&mut loaded, &waiting, false).unwrap();
            waiting.drain(..consumed);
        }
        prop_assert_eq!(Store::default().load_piece(&mut loaded, &waiting, true), Some(0));
        prop_assert_eq!(loaded, Some(store));
        *at.get_mut(&mut bytes) = byte;
        Store::load(&bytes);
    }
}
