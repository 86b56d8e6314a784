//! A streaming machine with model-written bugs that show only in the calls of a real node, in another
//! process or after many writes, and with unusual behaviour that is correct.
#![expect(clippy::disallowed_types, reason = "hash seeds are bugs under test")]

use std::cell::Cell;
use std::hash::{BuildHasher, RandomState};
use std::sync::LazyLock;
use std::time::UNIX_EPOCH;

use synod_adapter::fact::value_hash;
use synod_cli::testing::{allow_fresh_process, suite_passes};
use synod_engine::membership::ClusterVersion;
use synod_sim::workload::{CommandPosition, OperationSource, StreamingStateMachine, Workload};

use super::{failure_with, settings_for};

const LARGE: usize = 300_000;
static PROCESS_SEED: LazyLock<RandomState> = LazyLock::new(RandomState::new);

#[derive(Clone)]
struct Register {
    case: &'static str,
    value: Cell<u64>,
    writes: u64,
    raises: u64,
    cache: Cell<Option<u64>>,
}

impl Register {
    fn bytes(&self) -> Vec<u8> {
        [self.value.get(), self.writes, self.raises]
            .map(u64::to_le_bytes)
            .concat()
    }
}

impl StreamingStateMachine for Register {
    /// The state, and the number of the next piece.
    type Checkpoint = (Self, usize);

    fn apply(&mut self, _: CommandPosition, operation: &[u8], result: &mut Vec<u8>) {
        assert!(self.case != "empty-write" || !operation.is_empty());
        assert!(self.case != "large-write" || operation.len() < LARGE);
        let number = match (self.case, operation) {
            ("rare-clock", b"rare") => UNIX_EPOCH.elapsed().unwrap().as_secs(),
            _ => value_hash(operation) % 100,
        };
        self.value.update(|it| it.wrapping_add(number));
        self.writes = self.writes.wrapping_add(1);
        self.cache.set(None);
        result.extend_from_slice(operation);
    }

    fn read(&self, operation: &[u8], result: &mut Vec<u8>) {
        let value = self.value.get();
        let value = match (self.case, operation) {
            (_, b"value") => value,
            ("read-writes", _) => self.value.replace(0),
            _ => self
                .cache
                .replace(self.cache.get().or(Some(value)))
                .unwrap_or(value),
        };
        result.extend(format!("{value:->200}").bytes());
    }

    fn digest(&self) -> u64 {
        match self.case {
            "process-seed" => PROCESS_SEED.hash_one(self.bytes()),
            _ => value_hash(&self.bytes()),
        }
    }

    fn checkpoint(&self) -> (Self, usize) {
        let writes = if self.case == "late-truncation" {
            self.writes % 1000
        } else {
            self.writes
        };
        (
            Self {
                writes,
                ..self.clone()
            },
            0,
        )
    }

    fn save((state, next): &mut (Self, usize), piece: u64, out: &mut Vec<u8>) -> bool {
        if piece == 0 && state.case != "no-rewind" {
            *next = 0;
        }
        *next += 1;
        *out = match (state.bytes().chunks(8).nth(*next - 1), state.case) {
            (Some(word), _) => word.to_vec(),
            (None, "large") => vec![0; LARGE],
            (None, _) => RandomState::new().hash_one(0).to_le_bytes().to_vec(),
        };
        *next < 4
    }

    fn load(&self, partial: &mut Option<Self>, bytes: &[u8], is_last: bool) -> Option<usize> {
        if !is_last {
            return (self.case != "empty-part" || !bytes.is_empty()).then_some(0);
        }
        let words = bytes.as_chunks().0.first_chunk();
        assert!(self.case != "load-panics" || words.is_some());
        let [value, writes, raises] = words?.map(u64::from_le_bytes);
        let cache = self
            .cache
            .get()
            .filter(|_| self.case == "kept-cache")
            .into();
        *partial = Some(Self {
            case: self.case,
            value: value.into(),
            writes,
            raises,
            cache,
        });
        Some(bytes.len())
    }

    fn raise_version(&mut self, version: ClusterVersion) {
        self.raises +=
            u64::from(version.0 >= 3 && (self.raises == 0 || self.case == "repeated-raise"));
    }
}

fn next_write(case: &str, source: &mut OperationSource<'_>) -> Vec<u8> {
    match (case, source.number(), source.range(0..20)) {
        (_, 1500, _) => b"rare".to_vec(),
        ("large" | "large-write", number, 0) => number.to_le_bytes().repeat(LARGE / 4),
        ("too-large", _, 0) => vec![b'x'; 2 << 20],
        (_, _, number) => format!("add {number}").into(),
    }
}

/// Defines a test for each case. It must fail with the given words, or pass if there are none.
macro_rules! cases {
    ($($test:ident: $case:literal => $words:expr;)+) => {$(
        #[test]
        fn $test() {
            struct Case;
            impl Workload for Case {
                type Machine = Register;
                const NAME: &str = $case;

                fn machine(&self) -> Register {
                    let (value, writes, raises, cache) = Default::default();
                    Register { case: $case, value, writes, raises, cache }
                }
                fn next_write(&self, source: &mut OperationSource<'_>) -> Vec<u8> {
                    next_write($case, source)
                }
                fn next_read(&self, _: &mut OperationSource<'_>) -> Vec<u8> {
                    b"cached".to_vec()
                }
                fn audit_reads(&self) -> Vec<Vec<u8>> {
                    vec![b"value".to_vec()]
                }
                fn soak_writes(&self) -> u32 {
                    2000
                }
            }
            check(Case, concat!(module_path!(), "::", stringify!($test)), &$words);
        }
    )+};
}

fn check(workload: impl Workload, test: &str, words: &[&str]) {
    let mut settings = settings_for(workload);
    allow_fresh_process(test, settings.subject.as_deref());
    if words.is_empty() {
        settings.verify_ppm = 500_000;
        return suite_passes(".", 0..12, settings);
    }
    let output = failure_with(settings, 1);
    for part in [&["`state-machine`"], words].concat() {
        assert!(output.contains(part), "{part}: {output}");
    }
}

cases! {
    a_cache_and_a_save_that_assigns_random_bytes_pass: "correct" => [];
    large_writes_results_and_states_pass: "large" => [];
    a_large_write_reaches_the_machine: "large-write" => ["panicked in `apply`"];
    a_write_that_no_node_takes_is_reported: "too-large" => ["2097152 bytes", "`batch_bytes`"];
    an_invalid_operation_must_not_panic: "empty-write" => ["any client can send one"];
    a_seed_per_process_is_found: "process-seed" => ["its digest differs in another process"];
    a_rare_read_of_the_clock_is_named: "rare-clock" => ["a read of the clock", "`rare`\n"];
    a_read_must_not_write: "read-writes" => ["changes its state in a read", "`cached`"];
    a_cache_must_not_survive_a_load: "kept-cache" => ["keep a cache", "-0` instead of `..-"];
    a_bug_after_a_thousand_writes_is_found: "late-truncation" => ["loses state"];
    a_save_must_rewind: "no-rewind" => ["start again at piece 0"];
    a_load_must_take_empty_parts: "empty-part" => ["parts of any size"];
    a_load_must_not_panic: "load-panics" => ["truncated or corrupt bytes", "registers.rs:"];
    a_repeated_raise_must_be_ignored: "repeated-raise" => ["a version that it has reached"];
}
