//! A client with a [`synod_kv::CommandMerger`] under lost frames, crashes and evicted sessions.
//! Each run is a function of its seed.

#[path = "../../../tests/cluster/directory.rs"]
#[expect(dead_code, reason = "the engine's tests use the rest")]
mod directory;
mod network;

use std::collections::BTreeMap;

use network::{BATCH_BYTES, NODES, Network, TIMEOUT};
use synod_engine::ids::{CommandPosition, Slot};
use synod_engine::read::Freshness;
use synod_engine::state_machine::StateMachine;
use synod_engine::time::Mono;
use synod_host::{Answer, Call, CallError, Cause};
use synod_kv::{Command, Condition, Operation, Response, Store};

/// The key to which writes append their numbers, as eight bytes each.
const JOURNAL: &[u8] = b"journal";
/// A key with a value that stops a pipeline.
const LARGE: &[u8] = b"large";

/// The expected result of a call.
enum Expected {
    /// The length of the journal, just after the call's entry.
    Entry,
    /// A prefix of the final journal, with at least this length.
    Journal(usize),
    /// These bytes, which the call gets from a store when it is sent alone.
    Result(Vec<u8>),
    TooLarge,
}

struct Record {
    started: Mono,
    expected: Expected,
    result: Option<Result<Answer, CallError>>,
}

struct Run {
    network: Network,
    calls: Vec<Record>,
    /// The keys that no call changes after the setup.
    constants: Store,
    /// The journal's length and the position in the acknowledgement of its latest entry.
    acknowledged: (usize, Slot),
}

fn call(command: &Command<'_>) -> Call {
    Operation::of(command).to_call()
}

fn set(key: &[u8], value: &[u8], condition: Condition<'_>) -> Call {
    call(&Command::Set {
        key,
        value,
        condition,
    })
}

fn journal_length(answer: &Answer) -> usize {
    match Response::all(&answer.result).collect::<Vec<_>>()[..] {
        [.., Response::Integer(length)] => length.try_into().unwrap(),
        ref other => panic!("an append returned {other:?}"),
    }
}

fn journal(answer: &Answer) -> &[u8] {
    match Response::all(&answer.result).collect::<Vec<_>>()[..] {
        [Response::Value(value)] => value,
        [Response::Nil] => &[],
        ref other => panic!("a get returned {other:?}"),
    }
}

impl Run {
    /// Starts a cluster, and writes the constant keys.
    fn new(seed: u8) -> Self {
        let mut run = Self {
            network: Network::new(seed),
            calls: Vec::new(),
            constants: Store::default(),
            acknowledged: (0, Slot(0)),
        };
        (0..300).for_each(|_| run.tick());
        let (key, suffix) = (LARGE, &[b'x'; 8000]);
        let large = (0..33).map(|_| call(&Command::Append { key, suffix }));
        let small = (0..8).map(|key| set(&[key], &[key; 3], Condition::Always));
        for call in large.chain(small) {
            run.submit_constant(call);
            run.settle().unwrap();
        }
        run
    }

    fn submit(&mut self, call: Call, expected: Expected) {
        let (started, result) = (self.network.now, None);
        self.network.client.submit(started, call, self.calls.len());
        self.calls.push(Record {
            started,
            expected,
            result,
        });
    }

    fn submit_constant(&mut self, call: Call) {
        let mut result = Vec::new();
        match &call {
            Call::Write(it) => self
                .constants
                .apply(CommandPosition::default(), it, &mut result),
            _ => self.constants.read(call.operation(), &mut result),
        }
        self.submit(call, Expected::Result(result));
    }

    fn submit_random(&mut self) {
        let (length, position) = self.acknowledged;
        let (key, suffix) = (JOURNAL, &self.calls.len().to_le_bytes());
        let (append, get) = (Command::Append { key, suffix }, Command::Get { key });
        let key = &[self.network.draw(8) as u8];
        match self.network.draw(200) {
            0 => self.submit_constant(call(&Command::Get { key: LARGE })),
            1 => {
                let get = Operation::of(&Command::Get { key: LARGE });
                self.submit_constant(Call::Write(get.as_bytes().into()));
            }
            2 => {
                let mut transaction = Operation::of(&Command::Get { key: LARGE });
                transaction.push(&append);
                self.submit(transaction.to_call(), Expected::Entry);
            }
            3 => {
                let value = [0; BATCH_BYTES as usize];
                self.submit(set(key, &value, Condition::Always), Expected::TooLarge);
            }
            4..8 => {
                let whole = Operation::of(&append);
                let length = 2 + self.network.draw(12) as usize;
                self.submit_constant(Call::Write(whole.as_bytes()[..length].into()));
            }
            8..12 => self.submit_constant(Call::Write([0, 255].into())),
            12..24 => self.submit_constant(set(key, &[0; 5000], Condition::Absent)),
            24..34 => self.submit_constant(call(&Command::Increment { key, by: 1 })),
            34..44 => self.submit_constant(call(&Command::Delete {
                keys: vec![b"absent"],
            })),
            44..80 => self.submit_constant(call(&Command::Get { key })),
            80..88 => self.submit(call(&get), Expected::Journal(length)),
            88..96 => {
                let read = Call::ReplicaRead {
                    operation: Operation::of(&get).as_bytes().into(),
                    freshness: Freshness::Any,
                    min_applied: position,
                };
                self.submit(read, Expected::Journal(length));
            }
            _ => self.submit(call(&append), Expected::Entry),
        }
    }

    fn tick(&mut self) {
        for (number, result) in self.network.tick() {
            let record = &mut self.calls[number];
            let age = self.network.now - record.started;
            match (&result, &record.expected) {
                (Ok(answer), Expected::Entry) => {
                    let acknowledged = (journal_length(answer), answer.position);
                    self.acknowledged = self.acknowledged.max(acknowledged);
                }
                (
                    Err(CallError::Failed(Cause::TimedOut) | CallError::Unknown(Cause::TimedOut)),
                    _,
                ) => {
                    assert_eq!(age, TIMEOUT, "call {number} timed out early");
                }
                _ => {}
            }
            assert!(age <= TIMEOUT, "call {number} ended after {age:?}");
            assert!(
                record.result.replace(result).is_none(),
                "call {number} ended twice"
            );
        }
    }

    /// Runs until all calls have ended, and returns the result of the last one.
    fn settle(&mut self) -> Result<Answer, CallError> {
        self.tick();
        while self.network.client.deadline().is_some() {
            self.tick();
        }
        self.calls.last().unwrap().result.clone().unwrap()
    }

    /// Ends all faults, and checks each call against the final journal.
    fn check(&mut self) {
        self.network.loss_percent = 0;
        (0..NODES).for_each(|node| self.network.start(node));
        (0..2000).for_each(|_| self.tick());
        self.submit(call(&Command::Get { key: JOURNAL }), Expected::Journal(0));
        let last = self.settle().unwrap();
        let mut ends = BTreeMap::new();
        for (index, entry) in journal(&last).chunks(8).enumerate() {
            let number = usize::from_le_bytes(entry.try_into().unwrap());
            assert!(
                ends.insert(number, (index + 1) * 8).is_none(),
                "call {number} ran twice"
            );
        }
        for (number, record) in self.calls.iter().enumerate() {
            let end = ends.get(&number).copied();
            match (
                record.result.as_ref().expect("every call ends"),
                &record.expected,
            ) {
                (Ok(answer), Expected::Entry) => {
                    assert_eq!(end, Some(journal_length(answer)), "call {number}")
                }
                (Ok(answer), Expected::Journal(length)) => {
                    assert!(journal(answer).len() >= *length, "call {number} is stale");
                    assert!(journal(&last).starts_with(journal(answer)), "call {number}");
                }
                (Ok(answer), Expected::Result(result)) => {
                    assert!(*answer.result == **result, "call {number}")
                }
                (
                    Err(CallError::Failed(Cause::TooLarge) | CallError::Unknown(Cause::TooLarge)),
                    Expected::TooLarge,
                )
                | (Err(CallError::Unknown(Cause::TimedOut | Cause::SessionExpired)), _) => {}
                // Nodes refuse an oversized merged write, but the loss of a refusal leaves it in doubt.
                (
                    Err(CallError::Failed(Cause::TimedOut) | CallError::Unknown(Cause::TooLarge)),
                    _,
                ) => assert_eq!(end, None, "call {number}"),
                (other, _) => panic!("call {number} ended with {other:?}"),
            }
        }
    }

    fn count(&self, is_counted: impl Fn(&Record) -> bool) -> usize {
        self.calls
            .iter()
            .filter(|record| is_counted(record))
            .count()
    }
}

#[test]
fn bad_and_large_calls_do_not_fail_the_calls_around_them() {
    let mut run = Run::new(0);
    for _ in 0..20 {
        (0..100).for_each(|_| run.submit_random());
        run.tick();
    }
    run.check();
    let oversized = run.count(|it| matches!(it.expected, Expected::TooLarge));
    assert_eq!(run.count(|it| matches!(it.result, Some(Err(_)))), oversized);
    assert!(
        run.network.too_large > oversized,
        "no merged call was too large"
    );
}

#[test]
fn concurrent_commands_share_a_request() {
    let mut run = Run::new(0);
    let before = run.network.requests;
    for key in 0..100 {
        run.submit_constant(set(&[key, 0], b"value", Condition::Always));
        run.submit_constant(call(&Command::Get { key: &[key % 8] }));
        run.submit_constant(call(&Command::Delete {
            keys: vec![b"absent"],
        }));
    }
    run.settle().unwrap();
    assert_eq!(run.network.requests - before, 3);
    run.check();
}

#[test]
fn each_call_keeps_its_own_outcome_under_faults() {
    let (mut answered, mut failed, mut unknown, mut evictions) = (0, 0, 0, 0);
    for seed in 0..20 {
        println!("seed {seed}");
        let mut run = Run::new(seed);
        for _ in 0..4000 {
            let node = run.network.draw(NODES.into()) as u8;
            match run.network.draw(1000) {
                0..4 => run.network.kill(node),
                4..16 => run.network.start(node),
                16..22 => run.network.loss_percent = [0, 5, 30][usize::from(node)],
                22..32 => run.network.evict_a_session(),
                32..64 => (0..run.network.draw(24)).for_each(|_| run.submit_random()),
                _ => {}
            }
            run.tick();
        }
        run.check();
        answered +=
            run.count(|it| matches!((&it.expected, &it.result), (Expected::Entry, Some(Ok(_)))));
        failed +=
            run.count(|it| matches!(it.result, Some(Err(CallError::Failed(Cause::TimedOut)))));
        unknown += run.count(|it| matches!(it.result, Some(Err(CallError::Unknown(_)))));
        evictions += run.network.sessions_gone;
    }
    let counts = [answered, failed, unknown, evictions];
    println!("answered, failed, unknown, evictions: {counts:?}");
    assert!(
        counts.iter().all(|count| *count >= 20),
        "the faults had too little effect"
    );
}
