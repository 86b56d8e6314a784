//! Compares the simulated disk with a naive model of durability. The model keeps a visible and a
//! durable image of each file, and a version number for each sector.
//!
//! The model gives the exact durable content after every step. After a power loss, each sector must
//! have its durable content or, if it was dirty, its visible content. So data from a successful
//! fsync is never lost, while data from a failed fsync may be lost even if later fsyncs succeed.
//!
//! The disk reports which sectors of a failed fsync became durable. The others must read as either
//! their new or their durable content.

use std::cell::Cell;
use std::collections::BTreeSet;

use proptest::prelude::*;
use proptest::test_runner::{Config, RngAlgorithm, TestCaseError, TestRng, TestRunner};
use synod_core::world::disk::{DeviceOutcome, Disk, SECTOR, Ticket};
use synod_port::files::{DiskError, DiskOp, FileName};
use synod_scenario::choices::{FaultSite, SeededSource};
use synod_scenario::fault::UnsyncedSurvival;

const SECTORS: usize = 8;
const FAULT_SITE: FaultSite = FaultSite::no_fault(0);

#[derive(Clone, Debug)]
enum Step {
    Write {
        file: usize,
        offset: usize,
        size: usize,
    },
    Truncate {
        file: usize,
        length: usize,
    },
    Sync {
        file: usize,
    },
    Complete {
        which: usize,
        fails: bool,
    },
}

fn step() -> impl Strategy<Value = Step> {
    let edge = || {
        prop_oneof![
            3 => (0..SECTORS).prop_map(|sector| sector * SECTOR),
            1 => 0..SECTORS * SECTOR,
        ]
    };
    prop_oneof![
        4 => (
            0..2usize,
            edge(),
            prop_oneof![3 => (1..4usize).prop_map(|sectors| sectors * SECTOR), 1 => 1..1500usize],
        )
            .prop_map(|(file, offset, size)| Step::Write {
                file,
                offset,
                size: size.min(SECTORS * SECTOR - offset),
            }),
        2 => (0..2usize, edge()).prop_map(|(file, length)| Step::Truncate { file, length }),
        3 => (0..2usize).prop_map(|file| Step::Sync { file }),
        9 => (
            0..4usize,
            prop::bool::weighted(0.25),
        ).prop_map(|(which, fails)| Step::Complete { which, fails }),
    ]
}

/// The version of a sector's last change, and whether the next fsync would cover it.
#[derive(Clone, Copy, Default)]
struct SectorState {
    changed: u64,
    dirty: bool,
}

/// A copy of a file's state when an fsync was submitted.
#[derive(Clone)]
struct Snapshot {
    visible: Vec<u8>,
    marks: [SectorState; SECTORS],
    length: SectorState,
}

/// The model of one file. Both images are padded with zeros to [`SECTORS`] sectors, and their
/// lengths are stored separately.
#[derive(Clone)]
struct Model {
    visible: Vec<u8>,
    length: usize,
    marks: [SectorState; SECTORS],
    length_mark: SectorState,
    durable_content: Vec<u8>,
    durable_length: usize,
    /// The durable version of each sector.
    durable_versions: [u64; SECTORS],
    durable_length_version: u64,
    /// The `(sector, version)` pairs that a failed fsync covered but did not persist. No later
    /// fsync covers them. Sector [`SECTORS`] stands for the length.
    stranded: BTreeSet<(usize, u64)>,
}

impl Model {
    fn new() -> Self {
        let zeros = vec![0; SECTORS * SECTOR];
        Self {
            visible: zeros.clone(),
            length: 0,
            marks: [SectorState::default(); SECTORS],
            length_mark: SectorState::default(),
            durable_content: zeros,
            durable_length: 0,
            durable_versions: [0; SECTORS],
            durable_length_version: 0,
            stranded: BTreeSet::new(),
        }
    }

    fn touch(&mut self, from: usize, to: usize, now: u64) {
        for mark in &mut self.marks[from / SECTOR..to.div_ceil(SECTOR)] {
            *mark = SectorState {
                changed: now,
                dirty: true,
            };
        }
    }

    fn write(&mut self, offset: usize, data: &[u8], now: u64) {
        let end = offset + data.len();
        self.visible[offset..end].copy_from_slice(data);
        if end > self.length {
            self.touch(self.length, end, now);
        }
        if end > self.length || end > self.durable_length {
            self.length_mark = SectorState {
                changed: now,
                dirty: true,
            };
        }
        self.touch(offset, end, now);
        self.length = self.length.max(end);
    }

    fn truncate(&mut self, length: usize, now: u64) {
        if length > self.length {
            self.touch(self.length, length, now);
        } else {
            let tail = length..length.next_multiple_of(SECTOR).min(SECTORS * SECTOR);
            if self.visible[tail.clone()].iter().any(|byte| *byte != 0) {
                self.touch(tail.start, tail.end, now);
            }
            for mark in &mut self.marks[length.div_ceil(SECTOR)..] {
                mark.dirty = false;
            }
            self.visible[length..].fill(0);
        }
        self.length = length;
        self.length_mark = SectorState {
            changed: now,
            dirty: true,
        };
    }

    /// Applies a successful fsync. Fsyncs can complete out of order, so an older version never
    /// replaces a newer durable one.
    fn synced(&mut self, snapshot: &Snapshot, length: usize) {
        let Snapshot {
            visible,
            marks,
            length: mark,
        } = snapshot;
        if mark.dirty
            && mark.changed > self.durable_length_version
            && !self.stranded.contains(&(SECTORS, mark.changed))
        {
            for sector in 0..SECTORS {
                let keep = length.saturating_sub(sector * SECTOR).min(SECTOR);
                self.durable_content[sector * SECTOR + keep..(sector + 1) * SECTOR].fill(0);
                if keep == 0 {
                    self.durable_versions[sector] = self.durable_versions[sector].max(mark.changed);
                }
            }
            (self.durable_length, self.durable_length_version) = (length, mark.changed);
            if self.length_mark.changed == mark.changed {
                self.length_mark.dirty = false;
            }
        }
        for (sector, &SectorState { changed, dirty }) in marks.iter().enumerate() {
            if dirty
                && changed > self.durable_versions[sector]
                && !self.stranded.contains(&(sector, changed))
            {
                let bytes = sector * SECTOR..(sector + 1) * SECTOR;
                self.durable_content[bytes.clone()].copy_from_slice(&visible[bytes]);
                self.durable_versions[sector] = changed;
                if self.marks[sector].changed == changed {
                    self.marks[sector].dirty = false;
                }
            }
        }
    }

    /// Applies a failed fsync that persisted only the sectors in `landed`, where [`SECTORS`] stands
    /// for the length. `seen` is the disk's visible content. Returns whether any other sector has
    /// reverted to its old content.
    fn sync_failed(
        &mut self,
        snapshot: &Snapshot,
        length: usize,
        landed: &BTreeSet<usize>,
        seen: &[u8],
    ) -> bool {
        let part = |lands: bool| {
            let mut part = snapshot.clone();
            let marks = part.marks.iter_mut().chain([&mut part.length]);
            for (sector, mark) in marks.enumerate() {
                mark.dirty &= landed.contains(&sector) == lands;
            }
            part
        };
        self.synced(&part(true), length);
        let rest = part(false);
        let mut dropped = false;
        for (sector, covered) in rest.marks.iter().enumerate() {
            let mark = self.marks[sector];
            let bytes = sector * SECTOR..((sector + 1) * SECTOR).min(self.length);
            if covered.dirty
                && mark.dirty
                && mark.changed == covered.changed
                && seen[bytes.clone()] != self.visible[bytes.clone()]
                && seen[bytes.clone()] == self.durable_content[bytes.clone()]
            {
                self.visible[bytes.clone()].copy_from_slice(&seen[bytes]);
                dropped = true;
            }
        }
        self.strand(&rest);
        dropped
    }

    fn strand(&mut self, snapshot: &Snapshot) {
        let marks = snapshot.marks.iter().chain([&snapshot.length]).enumerate();
        for (sector, covered) in marks.filter(|(_, covered)| covered.dirty) {
            let (durable_versions, mark) = match sector {
                SECTORS => (self.durable_length_version, &mut self.length_mark),
                _ => (self.durable_versions[sector], &mut self.marks[sector]),
            };
            if mark.changed == covered.changed {
                mark.dirty = false;
            }
            if durable_versions < covered.changed {
                self.stranded.insert((sector, covered.changed));
            }
        }
    }

    fn snapshot(&self) -> (Snapshot, usize) {
        (
            Snapshot {
                visible: self.visible.clone(),
                marks: self.marks,
                length: self.length_mark,
            },
            self.length,
        )
    }

    /// Returns whether `content` is a legal result of a power loss.
    fn allows(&self, content: &[u8]) -> bool {
        let lengths = [
            Some(self.durable_length),
            self.length_mark.dirty.then_some(self.length),
        ];
        let sound = |(sector, bytes): (usize, &[u8])| {
            let start = sector * SECTOR;
            let is = |image: &[u8], limit: usize| {
                let mut expected = image[start..start + SECTOR].to_vec();
                expected[limit.saturating_sub(start).min(SECTOR)..].fill(0);
                expected[..bytes.len()] == *bytes
            };
            is(&self.durable_content, content.len())
                || (self.marks[sector].dirty && is(&self.visible, content.len()))
        };
        lengths.contains(&Some(content.len())) && content.chunks(SECTOR).enumerate().all(sound)
    }
}

enum PendingOp {
    Write {
        file: usize,
        offset: usize,
        data: Vec<u8>,
    },
    Truncate {
        file: usize,
        length: usize,
    },
    Sync {
        file: usize,
        snapshot: Snapshot,
        length: usize,
    },
}

/// Counts the cases that the random runs reach, so that the test cannot pass vacuously.
#[derive(Default)]
struct Coverage {
    stranded: Cell<u32>,
    landed: Cell<u32>,
    dropped: Cell<u32>,
    lost_after_a_good_sync: Cell<u32>,
    torn: Cell<u32>,
    in_flight: Cell<u32>,
    overlapping_syncs: Cell<u32>,
}

fn count(cell: &Cell<u32>) {
    cell.set(cell.get() + 1);
}

fn name(file: usize) -> FileName {
    FileName::new(["log", "promise"][file]).expect("a valid file name")
}

struct Harness {
    disk: Disk,
    models: [Model; 2],
    open: Vec<(Ticket, PendingOp)>,
    choices: SeededSource,
    now: u64,
    /// Whether the latest fsync of each file succeeded.
    good_sync: [bool; 2],
}

impl Harness {
    fn submit(&mut self, step: &Step) {
        self.now += 1;
        let byte = u8::try_from(self.now % 255 + 1).expect("a byte");
        let (op, open) = match *step {
            Step::Write { file, offset, size } => {
                let data = vec![byte; size];
                (
                    DiskOp::Write {
                        file: name(file),
                        offset: offset as u64,
                        data: data.clone().into(),
                    },
                    PendingOp::Write { file, offset, data },
                )
            }
            Step::Truncate { file, length } => (
                DiskOp::Truncate {
                    file: name(file),
                    length: length as u64,
                },
                PendingOp::Truncate { file, length },
            ),
            Step::Sync { file } => {
                let (snapshot, length) = self.models[file].snapshot();
                (
                    DiskOp::Sync(name(file)),
                    PendingOp::Sync {
                        file,
                        snapshot,
                        length,
                    },
                )
            }
            Step::Complete { .. } => return,
        };
        self.open.push((self.disk.submit(op), open));
    }

    fn complete(&mut self, which: usize, fails: bool, coverage: &Coverage) {
        if self.open.is_empty() {
            return;
        }
        let (ticket, open) = self.open.remove(which % self.open.len());
        let fails = fails && matches!(open, PendingOp::Sync { .. });
        let fate = if fails {
            DeviceOutcome::Fail(DiskError::Io)
        } else {
            DeviceOutcome::Ok
        };
        let completion = self
            .disk
            .complete(ticket, fate, &mut self.choices, FAULT_SITE);
        assert_eq!(completion.result.is_err(), fails);
        self.now += 1;
        match open {
            PendingOp::Write { file, offset, data } => {
                self.models[file].write(offset, &data, self.now)
            }
            PendingOp::Truncate { file, length } => self.models[file].truncate(length, self.now),
            PendingOp::Sync {
                file,
                snapshot,
                length,
            } => {
                if self.open.iter().any(
                    |(_, other)| matches!(other, PendingOp::Sync { file: other, .. } if *other == file),
                ) {
                    count(&coverage.overlapping_syncs);
                }
                self.good_sync[file] = !fails;
                if fails {
                    let mut landed = BTreeSet::new();
                    if let Some(synced) = &completion.synced {
                        landed.extend(synced.sectors().iter().map(|(sector, _)| *sector as usize));
                        landed.extend(synced.length().map(|_| SECTORS));
                        count(&coverage.landed);
                    }
                    let seen = &self.disk.visible_image()[&name(file)];
                    if self.models[file].sync_failed(&snapshot, length, &landed, seen) {
                        count(&coverage.dropped);
                    }
                    count(&coverage.stranded);
                } else {
                    self.models[file].synced(&snapshot, length);
                }
            }
        }
    }

    fn check(&self) -> Result<(), TestCaseError> {
        let (durable, visible) = (self.disk.durable_image(), self.disk.visible_image());
        for (file, model) in self.models.iter().enumerate() {
            prop_assert!(
                visible[&name(file)] == model.visible[..model.length],
                "the visible content of file {} differs",
                file
            );
            let durable_content = &durable[&name(file)];
            prop_assert_eq!(
                durable_content.len(),
                model.durable_length,
                "the durable length of file {} differs",
                file
            );
            let sector = durable_content
                .iter()
                .zip(&model.durable_content)
                .position(|(disk, model)| disk != model)
                .map(|at| at / SECTOR);
            prop_assert_eq!(
                sector,
                None,
                "the durable content of file {} differs in this sector",
                file
            );
        }
        Ok(())
    }

    /// Cuts the power and checks the result. With `drained`, all operations complete first.
    fn check_power_loss(mut self, drained: bool, coverage: &Coverage) -> Result<(), TestCaseError> {
        while drained && !self.open.is_empty() {
            self.complete(0, false, coverage);
        }
        self.check()?;
        let before = self.disk.durable_image();
        let report = self
            .disk
            .lose_power(UnsyncedSurvival::Any, &mut self.choices, FAULT_SITE);
        if report.torn_writes > 0 {
            count(&coverage.torn);
        }
        let image = self.disk.durable_image();
        prop_assert_eq!(
            &image,
            &self.disk.visible_image(),
            "visible and durable content differ after a power loss"
        );
        for (file, durable_versions) in before {
            let content = &image[&file];
            let mut reported = durable_versions;
            reported.resize(content.len(), 0);
            for synced in report.survived.iter().filter(|synced| synced.file == file) {
                for (index, bytes) in synced.sectors() {
                    let at = index as usize * SECTOR;
                    let end = content.len().min(at + SECTOR);
                    reported[at..end].copy_from_slice(&bytes[..end - at]);
                }
            }
            prop_assert!(
                reported == *content,
                "the reported surviving sectors of {} differ from its content",
                file
            );
        }
        for (file, model) in self.models.iter().enumerate() {
            let content = &image[&name(file)];
            if self.open.is_empty() {
                prop_assert!(
                    model.allows(content),
                    "file {} has content that is neither durable nor dirty",
                    file
                );
                let stranded = (0..SECTORS).any(|sector| {
                    let bytes = sector * SECTOR
                        ..((sector + 1) * SECTOR).min(model.length).min(content.len());
                    !model.marks[sector].dirty
                        && !bytes.is_empty()
                        && content[bytes.clone()] != model.visible[bytes]
                });
                if stranded && self.good_sync[file] {
                    count(&coverage.lost_after_a_good_sync);
                }
                continue;
            }
            count(&coverage.in_flight);
            for (at, byte) in content.iter().enumerate() {
                let landing = self.open.iter().any(|(_, open)| match open {
                    PendingOp::Write {
                        file: other,
                        offset,
                        data,
                    } => *other == file && at >= *offset && data.get(at - offset) == Some(byte),
                    _ => false,
                });
                prop_assert!(
                    *byte == 0
                        || *byte == model.durable_content[at]
                        || *byte == model.visible[at]
                        || landing,
                    "byte {} of file {} was never written",
                    at,
                    file
                );
            }
        }
        Ok(())
    }
}

#[test]
#[ignore = "long"]
fn durable_content_and_power_loss_match_the_model() {
    let coverage = Coverage::default();
    let config = Config {
        cases: 4000,
        failure_persistence: None,
        ..Config::default()
    };
    let mut runner =
        TestRunner::new_with_rng(config, TestRng::deterministic_rng(RngAlgorithm::ChaCha));
    let strategy = (
        prop::collection::vec(step(), 1..80),
        any::<u64>(),
        any::<bool>(),
    );
    let outcome = runner.run(&strategy, |(steps, seed, drained)| {
        let disk = Disk::formatted(&[(name(0), Vec::new()), (name(1), Vec::new())], 1 << 20);
        let models = [Model::new(), Model::new()];
        let mut harness = Harness {
            disk,
            models,
            open: Vec::new(),
            choices: SeededSource::new(seed),
            now: 0,
            good_sync: [false; 2],
        };
        for step in &steps {
            match *step {
                Step::Complete { which, fails } => harness.complete(which, fails, &coverage),
                _ => harness.submit(step),
            }
            harness.check()?;
        }
        harness.check_power_loss(drained, &coverage)
    });
    if let Err(failure) = outcome {
        panic!("{failure}");
    }
    for (what, times) in [
        ("an fsync failed", &coverage.stranded),
        ("a failed fsync persisted some sectors", &coverage.landed),
        ("a failed fsync reverted a sector", &coverage.dropped),
        (
            "data from a failed fsync was lost after a later fsync succeeded",
            &coverage.lost_after_a_good_sync,
        ),
        ("a write was torn", &coverage.torn),
        ("operations were in flight", &coverage.in_flight),
        ("fsyncs overlapped", &coverage.overlapping_syncs),
    ] {
        assert!(times.get() >= 100, "{what} only {} times", times.get());
    }
}

/// Generates a create, rename, remove or directory fsync, as a kind and two name indices.
fn change() -> impl Strategy<Value = (u8, usize, usize)> {
    (0..8u8, 0..4usize, 0..4usize)
}

proptest! {
    #![proptest_config(Config { cases: 4000, failure_persistence: None, ..Config::default() })]

    #[test]
    fn unsynced_names_survive_as_any_subset_and_no_file_is_lost(
        changes in prop::collection::vec(change(), 1..16),
        seed in any::<u64>(),
    ) {
        let names = ["a", "b", "c", "d"].map(|text| FileName::new(text).expect("a valid file name"));
        let (mut disk, mut choices) = (Disk::formatted(&[], 1 << 20), SeededSource::new(seed));
        let mut run = |disk: &mut Disk, op: DiskOp| {
            let ticket = disk.submit(op);
            disk.complete(ticket, DeviceOutcome::Ok, &mut choices, FAULT_SITE).result.is_ok()
        };
        let mut pairs = BTreeSet::new();
        let mut durable = BTreeSet::new();
        let mut files = 0u8;
        let mut synced = disk.visible_image();
        for (kind, one, two) in changes {
            match kind {
                0..=2 => {
                    if run(&mut disk, DiskOp::Create(names[one])) {
                        files += 1;
                        run(
                            &mut disk,
                            DiskOp::Write {
                                file: names[one],
                                offset: 0,
                                data: vec![files; 8].into(),
                            },
                        );
                        run(&mut disk, DiskOp::Sync(names[one]));
                    }
                }
                3..=5 => drop(run(&mut disk, DiskOp::Rename { from: names[one], to: names[two] })),
                6 => drop(run(&mut disk, DiskOp::Remove(names[one]))),
                _ => {
                    run(&mut disk, DiskOp::SyncDir);
                    synced = disk.visible_image();
                    durable = synced.values().cloned().collect();
                }
            }
            let seen = disk.visible_image();
            durable.retain(|file| seen.values().any(|content| content == file));
            pairs.extend(seen);
        }
        prop_assert_eq!(&disk.durable_image(), &synced);
        let mut everything = disk.clone();
        everything.lose_power(UnsyncedSurvival::Everything, &mut choices, FAULT_SITE);
        prop_assert_eq!(everything.durable_image(), disk.visible_image());
        disk.lose_power(UnsyncedSurvival::Any, &mut choices, FAULT_SITE);
        let left = disk.durable_image();
        let distinct: BTreeSet<_> = left.values().cloned().collect();
        prop_assert_eq!(distinct.len(), left.len(), "a file has two names");
        prop_assert!(durable.is_subset(&distinct), "a durable file vanished without a removal");
        for pair in left {
            prop_assert!(pairs.contains(&pair), "the name and content {:?} never existed together", pair);
        }
    }
}
