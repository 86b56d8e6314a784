//! Tests of the disk budget in the store.

use proptest::prelude::*;
use synod_port::files::DiskOp;

use super::host::{Host, config, formatted};
use crate::budget::Formula;
use crate::command::Value;
use crate::ids::Slot;
use crate::io::Outputs;
use crate::log::LogMedium;
use crate::log::disk::{Disk, DiskState};
use crate::log::ledger::Ledger;
use crate::log::open_records::OpenRecords;
use crate::log::segment::log_name;
use crate::probe::FullProbe;
use crate::record::Record;
use crate::tests::{ballot, vote_record};

const BUDGET_BYTES: u64 = 128 << 10;

fn host(budget_bytes: Option<u64>, seed: u64) -> Host<FullProbe> {
    let disk = formatted(&config(), LogMedium::Files);
    let mut host = Host::with_ledger(budget_bytes, config(), disk, seed, FullProbe::default());
    host.run_until_idle();
    host
}

fn bytes_in(host: &Host<FullProbe>, prefix: &str) -> u64 {
    let files = host.disk.image().into_iter();
    let files = files.filter(|(name, _)| name.as_str().starts_with(prefix));
    files.map(|(_, bytes)| bytes.len() as u64).sum()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(8))]
    #[test]
    fn log_of_many_budgets_is_written_within_one(seed: u64) {
        let mut host = host(Some(BUDGET_BYTES), seed);
        for _ in 0..300 {
            // A learned value, which needs no commit record.
            host.append(1500);
            while !host.idle() || host.reported_compaction {
                if std::mem::take(&mut host.reported_compaction) {
                    host.save();
                }
                host.complete();
                prop_assert!(bytes_in(&host, "") <= BUDGET_BYTES);
            }
        }
        prop_assert_eq!(host.acked, 300);
    }
}

#[test]
fn ballast_holds_the_space_for_two_boots() {
    let formula = Formula { block_bytes: 512 };
    assert!(bytes_in(&host(None, 0), "reserve-") >= formula.boot_bytes());
}

#[test]
fn allocation_beyond_a_configured_budget_is_an_overdraft() {
    let ledger = Ledger::new(Formula { block_bytes: 512 }, Some(BUDGET_BYTES));
    let (mut ops, mut out) = (DiskState::with_ledger(ledger), Outputs::new());
    let (mut disk, file) = (Disk::new(&mut ops, &mut out), log_name(1));
    disk.submit(DiskOp::Create(file));
    for (length, is_overdraft) in [(BUDGET_BYTES / 2, false), (BUDGET_BYTES, true)] {
        disk.submit(DiskOp::Truncate { file, length });
        assert_eq!(disk.ledger().map(Ledger::has_overdraft), Some(is_overdraft));
    }
}

#[test]
fn copy_has_the_latest_records_of_the_open_slots_in_log_order() {
    let vote = |slot, round| vote_record(Slot(slot), ballot(round, 1), Value::noop());
    let learned = Record::Learned {
        slot: Slot(2),
        value: Value([1].into()),
    };
    let commit = Record::ChosenBelow {
        slot: Slot(1),
        end: Slot(3),
    };
    let log = [
        vote(0, 1),
        vote(1, 1),
        vote(2, 1),
        learned.clone(),
        vote(1, 2),
        commit,
    ];
    let mut open = OpenRecords::default();
    for (place, record) in (0..).zip(&log) {
        open.add(record, place);
    }
    assert_eq!(open.first_place(), Some(2));
    assert_eq!(
        open.copy(u64::MAX, u64::MAX),
        [vote(2, 1), learned, vote(1, 2)]
    );
    assert_eq!(
        open.copy(u64::MAX, 1),
        [vote(1, 2)],
        "one slot is always copied"
    );
}
