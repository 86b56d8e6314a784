//! The store of `synod-kv`, with its transactions, pipelines and scripts, under the default suite.

use synod_engine::membership::ClusterVersion;
use synod_engine::state_machine::StateMachine;
use synod_kv::{Command, Condition, Lifetime, Response, Script, Store};
use synod_sim::workload::{Operation, OperationSource, Workload};

/// Few keys and values, so that conditions hold and increments meet text.
const KEYS: [&[u8]; 4] = [b"a", b"b", b"c", b"d"];
const VALUES: [&[u8]; 4] = [b"1", b"-7", b"9223372036854775807", b"text"];

const SWAP: &[u8] = b"local old = redis.call('mget', KEYS[1], KEYS[2]) \
    return redis.call('mset', KEYS[1], old[2], KEYS[2], old[1])";

struct RedisCommands;

fn next_command(source: &mut OperationSource<'_>) -> Command<'static> {
    let (key, other, value) = (
        *source.pick(&KEYS),
        *source.pick(&KEYS),
        *source.pick(&VALUES),
    );
    let expected = Condition::Equals(source.pick::<&[u8]>(&VALUES));
    let condition = *source.pick(&[
        Condition::Always,
        Condition::Absent,
        Condition::Present,
        expected,
    ]);
    let keys = vec![key, other];
    match source.range(0..14) {
        0 => Command::Get { key },
        1 => Command::Exists { keys },
        2 => Command::Delete { keys },
        3 => Command::Append { key, suffix: value },
        4..6 => Command::Increment {
            key,
            by: *source.pick(&[1, -1, 40]),
        },
        6 => Command::SetWithLifetime {
            key,
            value,
            condition,
            lifetime: Lifetime::Millis(5),
            returns_old: true,
        },
        7 => Command::RequireUnchanged {
            key,
            since: source.range(0..300),
        },
        8 => Command::SetQuota {
            bytes: *source.pick(&[0, 0, 100]),
        },
        9 => Command::Eval {
            script: Script::Source(SWAP),
            keys,
            arguments: Vec::new(),
        },
        10 => Command::Scan {
            cursor: 0,
            pattern: b"[a-c]",
            count: 2,
        },
        _ => Command::Set {
            key,
            value,
            condition,
        },
    }
}

impl Workload for RedisCommands {
    type Machine = Store;
    const NAME: &str = "synod-kv";

    fn machine(&self) -> Store {
        let mut store = Store::default();
        store.raise_version(ClusterVersion::THIRD);
        store
    }

    fn next_write(&self, source: &mut OperationSource<'_>) -> Vec<u8> {
        let constructors = [
            synod_kv::Operation::transaction,
            synod_kv::Operation::pipeline,
        ];
        let mut operation = source.pick(&constructors)();
        for _ in 0..source.range(1..5) {
            operation.push(&next_command(source));
        }
        operation.as_bytes().to_vec()
    }

    fn soak_writes(&self) -> u32 {
        500
    }

    fn audit_reads(&self) -> Vec<Vec<u8>> {
        let mut all = synod_kv::Operation::transaction();
        KEYS.iter().for_each(|key| all.push(&Command::Get { key }));
        let count = synod_kv::Operation::of(&Command::Exists {
            keys: KEYS.to_vec(),
        });
        vec![all.as_bytes().to_vec(), count.as_bytes().to_vec()]
    }

    fn invariant(&self, store: &Store) -> Result<(), String> {
        let entries = store.entries();
        let present = KEYS.iter().filter(|key| entries.get(key).is_some()).count();
        let counted = entries.count_keys();
        (present == counted)
            .then_some(())
            .ok_or(format!("{present} keys count as {counted}"))
    }

    fn describe_result(&self, _: Operation<'_>, result: &[u8]) -> String {
        format!("{:?}", Vec::from_iter(Response::all(result)))
    }
}

synod_sim::test!(
    passes_the_default_suite,
    seeds = 0..10,
    workload = RedisCommands
);

#[test]
#[ignore = "long"]
fn passes_further_seeds() {
    synod_cli::testing::suite_passes(".", 10..100, super::settings_for(RedisCommands));
}
