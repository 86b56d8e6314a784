//! Tests that salvage returns no superseded record, and detects every loss outside the chosen
//! slots.

use std::collections::{BTreeMap, BTreeSet};

use synod_port::files::FileName;

use crate::bugs::Bug;
use crate::command::Value;
use crate::config::SECTOR;
use crate::ids::Slot;
use crate::log::LogMedium;
use crate::log::fake_disk::TestRng;
use crate::log::tests::corruption::last_used;
use crate::log::tests::host::{config, index_of, new_host, recover};
use crate::probe::FullProbe;
use crate::record::Record;
use crate::tests::{ballot, vote_record};

/// Returns the slot of an accept or a learned value.
const fn slot_of(record: &Record) -> Option<Slot> {
    match record {
        Record::Vote { slot, .. } | Record::Learned { slot, .. } => Some(*slot),
        Record::ChosenBelow { .. } | Record::Installed { .. } => None,
    }
}

/// Returns a random log in which records supersede each other: accepts in a few open slots, learned
/// values, and an occasional commit index.
fn some_records(dice: &mut TestRng) -> Vec<Record> {
    let (mut records, mut chosen_below, mut end) = (Vec::new(), 0, 0);
    let mut known = BTreeSet::new();
    for round in 1..300 {
        let slot = chosen_below + dice.below(6);
        let value = Value([dice.below(4) as u8; 99].into());
        let (ballot, slot) = (ballot(round, 0), Slot(slot));
        if known.contains(&slot) {
            continue;
        }
        records.push(if dice.below(3) > 0 {
            vote_record(slot, ballot, value)
        } else {
            known.insert(slot);
            Record::Learned { slot, value }
        });
        end = end.max(slot.0 + 1);
        while known.contains(&Slot(chosen_below)) {
            chosen_below += 1;
        }
        if dice.below(8) == 0 {
            let (slot, end) = (Slot(chosen_below), Slot(end));
            records.push(Record::ChosenBelow { slot, end });
        }
    }
    records
}

/// Returns the last record of each slot.
fn latest_records(records: &[Record]) -> BTreeMap<Slot, &Record> {
    let by_slot = records
        .iter()
        .filter_map(|record| Some((slot_of(record)?, record)));
    by_slot.collect()
}

/// Returns the files of a node that has logged `records`, three per group, and then a promise if
/// `promises` is set.
fn logged(
    medium: LogMedium,
    seed: u64,
    records: &[Record],
    promises: bool,
) -> Vec<(FileName, Vec<u8>)> {
    // No snapshot makes room, so a ring must hold all records.
    let medium = if medium == LogMedium::Files {
        medium
    } else {
        super::host::ring_of(32)
    };
    let mut host = new_host(medium, seed, FullProbe::new(None));
    host.run_until_idle();
    for group in records.chunks(3) {
        host.append_records(group);
        host.run_until_idle();
    }
    if promises {
        host.promise();
        host.run_until_idle();
    }
    host.disk.image()
}

#[test]
fn misdirected_last_write_prevents_salvage() {
    let records = some_records(&mut TestRng(1));
    let files = logged(LogMedium::Files, 1, &records, false);
    let last = index_of(&files, last_used(&files).as_str());
    let mut sectors = files[last].1.as_chunks::<SECTOR>().0.iter();
    let used = sectors.rposition(|sector| *sector != [0; SECTOR]);
    let used = used.expect("the segment holds a group") * SECTOR;
    let mut lost = 0;
    for file in 0..files.len() {
        if !files[file].0.as_str().starts_with("log-") {
            continue;
        }
        for at in (0..files[file].1.len()).step_by(SECTOR) {
            let mut bad = files.clone();
            let moved = files[last].1[used..][..SECTOR].to_vec();
            bad[last].1[used..][..SECTOR].fill(0);
            bad[file].1[at..][..SECTOR].copy_from_slice(&moved);
            let found = recover(config(), bad, ()).expect("the promise is intact");
            assert!(!found.lost_is_chosen, "moved to {} at {at}", files[file].0);
            lost += usize::from(found.lost.is_some());
        }
    }
    assert!(lost > 50, "{lost}");
}

/// Corrupts random logs, and returns the number of salvaged records that a lost record had
/// superseded.
pub(super) fn count_superseded(medium: LogMedium, bug: Option<Bug>) -> usize {
    let (mut salvaged, mut lost, mut kept, mut wrong) = (0, 0, 0, 0);
    for seed in 0..300 {
        let mut dice = TestRng(seed);
        let records = some_records(&mut dice);
        let mut files = logged(medium, seed, &records, true);
        for _ in 0..=dice.below(3) {
            let file = dice.below(files.len() as u64) as usize;
            let (name, bytes) = &mut files[file];
            let sector = dice.below((bytes.len() / SECTOR) as u64) as usize * SECTOR;
            if name.as_str().starts_with("log-") && dice.below(2) == 0 {
                bytes[sector..][..SECTOR].fill(0);
            } else if name.as_str().starts_with("log-") {
                bytes[sector + 30] ^= 1;
            }
        }
        let found = match recover(config(), files, FullProbe::new(bug)) {
            // The corruption may hit both copies of a ring's header.
            Err(crate::io::Halt::PromiseLost) if medium != LogMedium::Files => continue,
            found => found.expect("the promise is intact"),
        };
        if found.lost.is_none() {
            assert_eq!(found.records, records, "seed {seed}");
            continue;
        }
        lost += 1;
        if !found.lost_is_chosen {
            assert_eq!(found.records, []);
            continue;
        }
        salvaged += 1;
        let (truth, latest) = (latest_records(&records), latest_records(&found.records));
        let is_wrong = |(slot, record): &(&Slot, &&Record)| truth.get(slot) != Some(record);
        wrong += latest.iter().filter(is_wrong).count();
        let chosen = found.records.iter().filter_map(|record| match record {
            Record::ChosenBelow { slot, .. } => Some(*slot),
            _ => None,
        });
        let open = chosen.max().expect("a commit index was salvaged")..;
        let open = |latest: &BTreeMap<Slot, &Record>| latest.range(open.clone()).count();
        assert_eq!(open(&truth), open(&latest), "seed {seed}");
        kept += latest.len();
    }
    assert!(
        salvaged > 100 && lost > salvaged && kept > 3000,
        "{salvaged} of {lost}, {kept}"
    );
    wrong
}
