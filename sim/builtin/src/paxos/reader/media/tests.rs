//! Tests of the storage reader, on sectors that are built without the engine.

use super::test_files::{accept_record, borrowed, group, name, promise};
use super::*;

const LOG_1: &str = "log-00000001";
const LOG_2: &str = "log-00000002";
const LOG_3: &str = "log-00000003";
const PROMISE_FILES: [&str; 4] = [
    "promise-a-00000001",
    "promise-b-00000001",
    "promise-a-00000002",
    "promise-b-00000002",
];

fn synced(
    media: &mut SynodStorageReader,
    file: &str,
    sectors: &[(u32, Vec<u8>)],
) -> Vec<DurableRecord> {
    let mut found = Vec::new();
    media.synced(name(file), &borrowed(sectors), &mut found);
    found
}

fn named(media: &mut SynodStorageReader, names: &[&str]) -> Vec<DurableRecord> {
    let mut found = Vec::new();
    media.named(
        &names.iter().map(|file| name(file)).collect::<Vec<_>>(),
        &mut found,
    );
    found
}

fn found(slot: u64, value: &[u8]) -> DurableRecord {
    DurableRecord::Vote {
        slot,
        ballot: (3, 1),
        value: value_hash(value),
    }
}

fn promised(ballot: (u64, u8)) -> [DurableRecord; 1] {
    [DurableRecord::Promise(ballot)]
}

/// Returns a reader of a disk on which exactly `names` are durable.
fn reader_with(names: &[&str]) -> SynodStorageReader {
    let mut media = SynodStorageReader::default();
    named(&mut media, names);
    media
}

#[test]
fn a_synced_group_yields_its_accepts_and_learned_values() {
    let mut media = reader_with(&["log-00000007"]);
    let learned = [&11u32.to_le_bytes()[..], &[2], &4u64.to_le_bytes(), b"xy"].concat();
    let records = [
        accept_record(4, (3, 1), b"abc"),
        learned,
        accept_record(5, (3, 1), b""),
    ];
    assert_eq!(
        synced(&mut media, "log-00000007", &group(7, 1, 1, &records)),
        [
            found(4, b"abc"),
            DurableRecord::Learned {
                slot: 4,
                value: value_hash(b"xy"),
            },
            found(5, b""),
        ]
    );
    assert_eq!(synced(&mut media, "other", &group(7, 1, 1, &records)), []);
}

#[test]
fn a_group_of_several_sectors_counts_only_when_complete() {
    let mut media = reader_with(&[LOG_1]);
    let long = vec![9; 1200];
    let sectors = group(1, 5, 2, &[accept_record(4, (3, 1), &long)]);
    assert_eq!(sectors.len(), 3);
    assert_eq!(
        synced(&mut media.clone(), LOG_1, &sectors),
        [found(4, &long)]
    );
    assert_eq!(synced(&mut media.clone(), LOG_1, &sectors[1..]), []);
    assert_eq!(synced(&mut media, LOG_1, &sectors[..2]), []);
    assert_eq!(synced(&mut media, LOG_1, &sectors[2..]), [found(4, &long)]);
}

#[test]
fn a_corrupt_or_misdirected_sector_yields_no_accept() {
    let mut media = reader_with(&[LOG_1, LOG_2]);
    let sectors = group(1, 5, 2, &[accept_record(4, (3, 1), b"abc")]);
    for at in 0..SECTOR {
        let mut damaged = sectors.clone();
        damaged[0].1[at] ^= 0x10;
        assert_eq!(synced(&mut media, LOG_1, &damaged), [], "byte {at}");
    }
    let moved = vec![(6, sectors[0].1.clone())];
    assert_eq!(synced(&mut media, LOG_1, &moved), []);
    assert_eq!(synced(&mut media, LOG_2, &sectors), []);
    assert_eq!(
        synced(
            &mut media,
            LOG_1,
            &[(3, vec![0; SECTOR]), (4, vec![0; 100])]
        ),
        []
    );
    assert_eq!(synced(&mut media, LOG_1, &sectors), [found(4, b"abc")]);
}

#[test]
fn a_prepared_segment_counts_once_its_name_is_durable() {
    let mut media = reader_with(&[LOG_1]);
    let sectors = group(2, 1, 3, &[accept_record(4, (3, 1), b"abc")]);
    assert_eq!(synced(&mut media, "tmp-00000002", &sectors), []);
    assert_eq!(named(&mut media, &[LOG_1, "tmp-00000002"]), []);
    let mut fork = media.fork();
    assert_eq!(named(&mut media, &[LOG_1, LOG_2]), [found(4, b"abc")]);
    assert_eq!(named(&mut media, &[LOG_1, LOG_2]), []);
    let mut again = Vec::new();
    fork.named(&[name(LOG_2)], &mut again);
    assert_eq!(again, [found(4, b"abc")]);
    synced(&mut media, "tmp-00000003", &sectors);
    assert_eq!(
        named(&mut media, &["log-00000004"]),
        [],
        "segment 3 was abandoned"
    );
    assert!(media.waiting.is_empty());
    let late = group(3, 1, 4, &[accept_record(5, (3, 1), b"abc")]);
    assert_eq!(
        synced(&mut media, "log-00000003", &late),
        [],
        "the rename was never made durable"
    );
    assert_eq!(
        synced(&mut SynodStorageReader::default(), "log-00000003", &late),
        [found(5, b"abc")],
        "without a list of names, every name is durable"
    );
}

#[test]
fn rewriting_the_header_of_a_prepared_segment_discards_its_records() {
    let mut media = reader_with(&[]);
    let header = (0, vec![0; SECTOR]);
    let mut sectors = group(2, 1, 3, &[accept_record(4, (3, 1), b"abc")]);
    sectors.insert(0, header.clone());
    assert_eq!(synced(&mut media, "tmp-00000002", &sectors), []);
    assert_eq!(synced(&mut media, "tmp-00000002", &[header]), []);
    assert_eq!(named(&mut media, &[LOG_2]), []);
}

/// Encodes the header sector of a segment.
fn header(number: u64, cut: u64, provisional_since: u64) -> Vec<(u32, Vec<u8>)> {
    let mut sector = vec![0; SECTOR];
    sector[16..24].copy_from_slice(&number.to_le_bytes());
    sector[40..48].copy_from_slice(&cut.to_le_bytes());
    sector[80..88].copy_from_slice(&provisional_since.to_le_bytes());
    vec![(0, sealed(sector))]
}

fn sealed(mut sector: Vec<u8>) -> Vec<u8> {
    let sum = crc32_iscsi(&sector[4..]);
    sector[..4].copy_from_slice(&sum.to_le_bytes());
    sector
}

#[test]
fn a_group_that_is_void_when_it_reaches_the_disk_does_not_count() {
    let mut media = reader_with(&[LOG_1]);
    synced(&mut media, "tmp-00000002", &header(2, 2, 0));
    let late = group(1, 3, 3, &[accept_record(4, (3, 1), b"abc")]);
    assert_eq!(synced(&mut media.clone(), LOG_1, &late).len(), 1);
    named(&mut media, &[LOG_1, LOG_2]);
    assert_eq!(synced(&mut media, LOG_1, &late), []);
}

const SNAPSHOT: DurableRecord = DurableRecord::Snapshot { below: 0 };

/// Returns the reader of a disk with an old log in segment 1, and the provisional log of a repair in
/// segment 2. That log holds an accept for slot 4.
fn reader_during_repair() -> SynodStorageReader {
    let mut media = reader_with(&[LOG_1]);
    synced(&mut media, "tmp-00000002", &header(2, 9, 2));
    named(&mut media, &[LOG_1, LOG_2]);
    let salvaged = group(2, 1, 10, &[accept_record(4, (3, 1), b"abc")]);
    assert_eq!(synced(&mut media, LOG_2, &salvaged), []);
    media
}

/// Syncs snapshot `number`, and makes its name durable beside `segments`.
fn save(media: &mut SynodStorageReader, number: u64, segments: &[&str]) -> Vec<DurableRecord> {
    // A snapshot with one byte of state takes two sectors, which two syncs cover here.
    let mut first = vec![0; SECTOR];
    first[4..9].copy_from_slice(b"SSN1\x01");
    let (new, snapshot) = (format!("new-{number:08}"), format!("snap-{number:08}"));
    synced(media, &new, &[(0, sealed(first))]);
    let (state, old_content) = (
        group(1 << 63 | number, 1, 1, &[vec![7]]),
        group(1, 2, 1, &[vec![7]]),
    );
    synced(media, &new, &[state, old_content].concat());
    named(media, &[segments, &[&snapshot]].concat())
}

#[test]
fn a_provisional_log_counts_only_once_its_snapshot_is_durable() {
    let mut media = reader_during_repair();
    assert_eq!(save(&mut media, 1, &[LOG_2]), [SNAPSHOT], "an older one");
    assert_eq!(save(&mut media, 2, &[LOG_2]), [found(4, b"abc"), SNAPSHOT]);
}

#[test]
fn a_provisional_log_that_a_boot_has_removed_never_counts() {
    let mut media = reader_during_repair();
    synced(&mut media, "tmp-00000003", &header(3, 1, 0));
    named(&mut media, &[LOG_1, LOG_3]);
    let next = group(3, 1, 2, &[accept_record(5, (3, 1), b"abc")]);
    assert_eq!(synced(&mut media, LOG_3, &next), [found(5, b"abc")]);
    assert_eq!(save(&mut media, 3, &[LOG_1, LOG_3]), [SNAPSHOT]);
}

#[test]
fn a_provisional_log_counts_if_a_boot_continues_it_before_its_snapshot_is_durable() {
    let mut media = reader_during_repair();
    synced(&mut media, "tmp-00000003", &header(3, 10, 0));
    assert_eq!(
        save(&mut media, 2, &[LOG_1, LOG_2, LOG_3]),
        [found(4, b"abc"), SNAPSHOT]
    );
}

#[test]
fn a_late_group_of_the_old_log_counts_only_until_the_snapshot_of_the_repair_is_durable() {
    let mut media = reader_during_repair();
    let late = group(1, 3, 3, &[accept_record(5, (3, 1), b"abc")]);
    assert_eq!(synced(&mut media.clone(), LOG_1, &late), [found(5, b"abc")]);
    save(&mut media, 2, &[LOG_1, LOG_2]);
    assert_eq!(synced(&mut media.clone(), LOG_1, &late), []);
    save(&mut media, 3, &[LOG_1, LOG_3]);
    assert_eq!(synced(&mut media, LOG_1, &late), [], "after a compaction");
}

#[test]
fn a_promise_counts_once_both_copies_are_synced() {
    let mut media = SynodStorageReader::default();
    let [a, b] = ["promise-a-00000001", "promise-b-00000001"];
    assert_eq!(synced(&mut media, a, &promise(1, (1, 0))), []);
    assert_eq!(synced(&mut media, b, &promise(1, (1, 0))), promised((1, 0)));
    assert_eq!(named(&mut media, &[a, b]), []);
    assert_eq!(synced(&mut media, a, &promise(1, (5, 2))), []);
    assert_eq!(synced(&mut media, b, &promise(1, (5, 2))), promised((5, 2)));
    let mut damaged = promise(1, (6, 2));
    damaged[0].1[33] ^= 1;
    assert_eq!(
        synced(&mut media, a, &damaged),
        [],
        "the other copy still holds the previous promise"
    );
    assert_eq!(synced(&mut media, b, &promise(1, (6, 2))), promised((6, 2)));
}

#[test]
fn a_new_pair_counts_when_the_old_one_is_durably_removed() {
    let mut media = SynodStorageReader::default();
    let [a, b, a2, b2] = PROMISE_FILES;
    named(&mut media, &[a, b]);
    synced(&mut media, a, &promise(1, (1, 0)));
    assert_eq!(synced(&mut media, b, &promise(1, (1, 0))), promised((1, 0)));
    assert_eq!(synced(&mut media, a2, &promise(2, (7, 1))), []);
    assert_eq!(synced(&mut media, b2, &promise(2, (7, 1))), []);
    assert_eq!(named(&mut media, &[a, b, a2, b2]), []);
    assert_eq!(named(&mut media, &[a2, b2]), promised((7, 1)));
}

#[test]
fn a_promise_copy_whose_name_was_lost_does_not_count_for_a_later_file_of_that_name() {
    let mut media = SynodStorageReader::default();
    let [a, b, a2, b2] = PROMISE_FILES;
    named(&mut media, &[a, b]);
    synced(&mut media, a, &promise(1, (7, 1)));
    assert_eq!(synced(&mut media, a2, &promise(2, (6, 1))), []);
    assert_eq!(synced(&mut media, b, &promise(1, (7, 1))), promised((7, 1)));
    assert_eq!(
        named(&mut media, &[a, b]),
        [],
        "the second pair's names were lost with the power"
    );
    media.booted();
    assert_eq!(
        named(&mut media, &[a, b, a2, b2]),
        [],
        "the new files are named before anything in them is synced"
    );
}

#[test]
fn without_a_list_of_names_the_highest_complete_pair_counts() {
    let mut media = SynodStorageReader::default();
    for (file, ballot) in [
        ("promise-a-00000001", (1, 0)),
        ("promise-b-00000001", (1, 0)),
        ("promise-a-00000002", (7, 1)),
    ] {
        synced(
            &mut media,
            file,
            &promise(file[10..].parse().unwrap(), ballot),
        );
    }
    assert_eq!(
        synced(&mut media, "promise-b-00000002", &promise(2, (7, 1))),
        promised((7, 1))
    );
    assert_eq!(
        synced(&mut media, "promise-a-00000003", &promise(3, (7, 1))),
        [],
        "an incomplete pair does not lower the promise"
    );
}

#[test]
fn a_reused_segment_number_counts_after_a_directory_sync_but_not_after_a_power_loss() {
    let (mut media, names) = (SynodStorageReader::default(), [LOG_2]);
    named(&mut media, &names);
    synced(
        &mut media,
        "tmp-00000002",
        &group(2, 1, 1, &[accept_record(4, (3, 1), b"a")]),
    );
    assert_eq!(named(&mut media.clone(), &names), [found(4, b"a")]);
    media.power_lost();
    assert_eq!(named(&mut media, &names), []);
}

#[test]
fn a_late_group_stays_void_after_the_segment_that_voided_it_is_compacted() {
    let mut media = reader_with(&[LOG_1]);
    // A header of zeros cuts at group 0.
    synced(&mut media, "tmp-00000002", &header(2, 0, 0));
    let late = group(1, 1, 1, &[accept_record(4, (3, 1), b"a")]);
    assert_eq!(synced(&mut media.clone(), LOG_1, &late).len(), 1);
    named(&mut media, &[LOG_1, LOG_2]);
    named(&mut media, &[LOG_1, "log-00000003"]);
    assert_eq!(synced(&mut media, LOG_1, &late), []);
}
