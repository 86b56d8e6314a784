//! A model-written bug that only a small limit reaches.

use synod_adapter::fact::value_hash;
use synod_sim::assert::knob;
use synod_sim::workload::{CommandPosition, OperationSource, StateMachine, Workload};

use super::{failure_with, settings_for};

#[derive(Clone, Default)]
struct Journal(Vec<u8>);

impl StateMachine for Journal {
    fn apply(&mut self, _: CommandPosition, operation: &[u8], _: &mut Vec<u8>) {
        self.0
            .reserve(knob!("spare-bytes", 4096, 1..=8, per_replica));
        self.0.extend(operation);
    }

    fn read(&self, _: &[u8], result: &mut Vec<u8>) {
        result.extend(self.digest().to_le_bytes());
    }

    fn digest(&self) -> u64 {
        value_hash(&self.0)
    }

    /// The bug: only the first piece is saved.
    fn save(&self, _: u64, out: &mut Vec<u8>) -> bool {
        out.extend(self.0.iter().take(knob!("piece-bytes", 1 << 30, 1..=8)));
        false
    }

    fn load(bytes: &[u8]) -> Option<Self> {
        Some(Self(bytes.into()))
    }
}

struct Appends;

impl Workload for Appends {
    type Machine = Journal;
    const NAME: &str = "journal";

    fn machine(&self) -> Journal {
        Journal::default()
    }

    fn next_write(&self, _: &mut OperationSource<'_>) -> Vec<u8> {
        b"x".into()
    }

    fn audit_reads(&self) -> Vec<Vec<u8>> {
        vec![b"digest".into()]
    }
}

#[test]
fn the_default_suite_draws_a_knob_and_shrinking_keeps_only_that_one() {
    let output = failure_with(settings_for(Appends), 20);
    let (_, reproducer) = output.split_once("The shrunk reproducer:").expect(&output);
    assert!(reproducer.contains("piece-bytes = "), "{output}");
    assert!(!reproducer.contains("spare-bytes"), "{output}");
}
