//! Tests of the store on a pool of files.

use super::host::{Host, config, formatted};
use crate::command::Value;
use crate::ids::Slot;
use crate::log::LogMedium;
use crate::log::open_records::OpenRecords;
use crate::log::sector::REUSED_SEGMENT_MAGIC;
use crate::probe::FullProbe;
use crate::record::Record;
use crate::tests::{ballot, vote_record};

const BUDGET_BYTES: u64 = 256 << 10;

fn host(budget_bytes: Option<u64>, seed: u64) -> Host<FullProbe> {
    let disk = formatted(&config(), LogMedium::Files);
    let mut host = Host::with_pool(budget_bytes, config(), disk, seed, FullProbe::default());
    host.run_until_idle();
    host
}

/// Completes all operations, and takes the snapshots that the store asks for.
fn settle(host: &mut Host<FullProbe>) {
    for _ in 0..2000 {
        if host.idle() && !host.reported_compaction {
            return;
        }
        if std::mem::take(&mut host.reported_compaction) {
            host.save();
        }
        host.complete();
        let bytes: usize = host.disk.image().into_iter().map(|it| it.1.len()).sum();
        assert!(bytes as u64 <= BUDGET_BYTES, "{bytes}");
    }
    panic!("the store did not become idle");
}

/// The host compares each recovery with the records that were appended.
#[test]
fn reused_segments_stay_within_the_budget_and_show_no_old_record() {
    for seed in 0..4 {
        let (mut host, mut reused) = (host(Some(BUDGET_BYTES), seed), 0);
        for count in 1..400 {
            // A learned value, and then its commit record.
            host.append([1, 1500][count % 2]);
            if count % 100 == 0 {
                let files = host.disk.image().into_iter();
                reused += files
                    .filter(|it| it.1.get(4..8) == Some(REUSED_SEGMENT_MAGIC))
                    .count();
                host.restart(true);
                host.run_until_idle();
                assert_eq!((host.halted, host.last.lost), (None, None));
            }
            settle(&mut host);
        }
        assert_eq!(host.acked, 99);
        assert!(reused > 0);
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
