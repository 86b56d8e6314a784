//! A store on a fake disk, driven through a random life, with a model of what must come back.

use std::collections::VecDeque;

use proptest::prelude::*;
use synod_port::files::{DiskOp, FileName, OpId};

use crate::command::Value;
use crate::config::{Config, SECTOR};
use crate::ids::{Ballot, ClusterId, Lsn, NodeId, Slot};
use crate::io::{Halt, Output, Outputs};
use crate::log::disk::{Disk, Ops};
use crate::log::fake_disk::{Dice, FakeDisk};
use crate::log::store::{self, Compaction, Store, Told};
use crate::probe::{Full, Probe};
use crate::record::Record;
use crate::recovered::Recovered;
use crate::snapshot::Snapshot;
use crate::time::{Mono, Now, Span, Wall};

pub(super) fn config() -> Config {
    Config {
        segment_bytes: 8 * SECTOR as u32,
        block_bytes: SECTOR as u32,
        scrub_interval: Span(0),
        ..Config::new(ClusterId(7), NodeId(1), 3)
    }
}

/// A new store on a disk that writes blocks of 4 KiB, which it is told.
pub(super) fn on_blocks<P: Probe>(seed: u64, probe: P) -> Host<P> {
    let config = Config {
        block_bytes: 8 * SECTOR as u32,
        ..config()
    };
    let mut disk = FakeDisk::with(store::format(&config));
    disk.block = 8;
    Host::new(config, disk, seed, probe)
}

/// A store on a fake disk, and what must come back.
pub(super) struct Host<P: Probe> {
    config: Config,
    pub(super) disk: FakeDisk,
    dice: Dice,
    pub(super) store: Store,
    pub(super) probe: P,
    pub(super) now: Now,
    pub(super) ops: Ops,
    pub(super) under_way: VecDeque<(OpId, DiskOp)>,
    pub(super) halted: Option<Halt>,
    pub(super) ready: bool,
    pub(super) last: Recovered,
    /// Certain to come back, in order, as far as no snapshot stands for it.
    pub(super) base: Vec<Record>,
    /// The newest snapshot that is durable, and the last that was asked for: slots below.
    saved: Slot,
    saving: Slot,
    /// May come back as far as any prefix of at least `acked`.
    pub(super) appended: Vec<Record>,
    pub(super) acked: u64,
    pub(super) asked: Ballot,
    pub(super) promised: Ballot,
    pub(super) torn: u64,
    /// It asked for a snapshot that makes up for damage.
    pub(super) misses: bool,
    /// It asked for one because of how many segments there are.
    pub(super) crowded: bool,
}

impl<P: Probe> Host<P> {
    pub(super) fn new(config: Config, disk: FakeDisk, seed: u64, probe: P) -> Self {
        let (mut ops, mut out) = (Ops::default(), Outputs::new());
        let store = Store::boot(&config, &mut Disk::new(&mut ops, &mut out));
        let mut host = Self {
            config,
            disk,
            dice: Dice(seed),
            store,
            probe,
            now: Now {
                mono: Mono(0),
                wall: Wall(0),
            },
            ops,
            under_way: VecDeque::new(),
            halted: None,
            ready: false,
            last: Recovered::default(),
            base: Vec::new(),
            saved: Slot(0),
            saving: Slot(0),
            appended: Vec::new(),
            acked: 0,
            asked: Ballot::ZERO,
            promised: Ballot::ZERO,
            torn: 0,
            misses: false,
            crowded: false,
        };
        host.collect(out);
        host
    }

    pub(super) fn collect(&mut self, out: Outputs) {
        for output in out {
            let Output::Disk { op, what } = output else {
                panic!("a store asks only for disk operations");
            };
            self.under_way.push_back((op, what));
        }
    }

    pub(super) fn with(
        &mut self,
        act: impl FnOnce(&mut Store, &mut Disk<'_>, &mut P) -> Option<Told>,
    ) {
        let mut out = Outputs::new();
        let told = act(
            &mut self.store,
            &mut Disk::new(&mut self.ops, &mut out),
            &mut self.probe,
        );
        self.store.holds_together(&self.probe);
        self.collect(out);
        self.on_told(told);
        let compaction = Compaction {
            applied_below: self.saving,
            is_running: self.store.saves(),
            is_possible: false,
        };
        loop {
            let mut out = Outputs::new();
            let mut disk = Disk::new(&mut self.ops, &mut out);
            let polled = self.store.poll(compaction, &mut disk, &mut self.probe);
            self.collect(out);
            if polled.is_none() {
                return;
            }
            self.on_told(polled);
        }
    }

    fn on_told(&mut self, told: Option<Told>) {
        match told {
            None
            | Some(Told::Reread { .. } | Told::Space(_) | Told::Compact | Told::MeasureOpenSlots) =>
                {}
            Some(Told::Ready(recovered)) => self.on_ready(recovered),
            Some(Told::Durable(Lsn(lsn))) => self.acked = self.acked.max(lsn),
            Some(Told::Promised(ballot)) => self.promised = self.promised.max(ballot),
            Some(Told::Saved(below)) => {
                assert_eq!(below, self.saving);
                self.saved = below;
            }
            Some(Told::Damaged(_)) => self.misses = true,
            Some(Told::Crowded) => self.crowded = true,
            Some(Told::Begun(..)) => panic!("no peer sends a snapshot"),
            Some(Told::Halt(halt)) => self.halted = Some(halt),
        }
    }

    pub(super) fn on_ready(&mut self, recovered: Recovered) {
        // Who has lost its log goes on, and has nothing to show that could be compared.
        if recovered.lost.is_some() {
            self.halted = recovered.lost;
            return;
        }
        let below = recovered.snapshot.as_ref().map_or(Slot(0), |snapshot| {
            assert_eq!(*snapshot, some_snapshot(snapshot.below));
            snapshot.below
        });
        assert!(below >= self.saved && below <= self.saving.max(self.saved));
        (self.saved, self.saving) = (below, below);
        // What a snapshot stands for may be gone, segment by segment.
        let whole = [&self.base[..], &self.appended].concat();
        let start = usize::try_from(below.0).expect("few");
        let records = recovered.records.iter();
        let behind: Vec<_> = records.filter(|record| slot_of(record) >= below).collect();
        let end = start + behind.len();
        assert!(
            end as u64 >= self.base.len() as u64 + self.acked,
            "{} records were durable, {end} came back of {}",
            self.acked,
            whole.len()
        );
        assert!(
            behind.into_iter().eq(&whole[start..end]),
            "the log is another behind slot {start}"
        );
        assert!(
            recovered.promised >= self.promised
                && recovered.promised <= self.asked.max(self.last.promised)
        );
        assert!(
            recovered.incarnation > self.last.incarnation,
            "an incarnation came twice"
        );
        self.promised = recovered.promised;
        self.torn += u64::from(recovered.torn);
        self.base = whole[..end].to_vec();
        self.appended.clear();
        self.acked = 0;
        self.last = recovered;
        self.ready = true;
    }

    /// Ends one operation that is under way, any of them.
    pub(super) fn complete(&mut self) {
        if self.halted.is_some() {
            return;
        }
        if self.under_way.is_empty() {
            let Some(deadline) = self.store.deadline() else {
                return;
            };
            self.now.mono = deadline;
            let now = self.now;
            return self.with(|store, disk, probe| {
                store.on_deadline(now, disk, probe);
                None
            });
        }
        let at = self.dice.roll(self.under_way.len() as u64) as usize;
        let (op, what) = self
            .under_way
            .remove(at)
            .expect("the die has as many sides");
        let (ended, now) = (self.disk.run(&what), self.now);
        self.with(|store, disk, probe| store.on_disk(now, op, ended, disk, probe));
    }

    pub(super) fn idle(&self) -> bool {
        self.halted.is_some() || (self.under_way.is_empty() && self.store.deadline().is_none())
    }

    /// Who scrubs never comes to rest.
    pub(super) fn settle(&mut self) {
        let scrubs = self.config.scrub_interval > Span(0);
        for _ in 0..if scrubs { 200 } else { 10_000 } {
            if self.idle() {
                return;
            }
            self.complete();
        }
        assert!(scrubs, "the store does not come to rest");
    }

    pub(super) fn append(&mut self, size: usize) {
        if !self.ready {
            return;
        }
        let slot = Slot((self.base.len() + self.appended.len()) as u64);
        let value = Value((0..size).map(|at| at as u8 ^ slot.0 as u8).collect());
        let record = match size % 3 {
            0 => Record::Learned { slot, value },
            1 => Record::ChosenBelow { slot, end: slot },
            _ => Record::Vote {
                slot,
                ballot: Ballot {
                    round: size as u64,
                    node: NodeId(2),
                },
                value,
            },
        };
        self.appended.push(record.clone());
        self.with(|store, disk, probe| {
            store.append(std::iter::once(record), disk, probe);
            None
        });
    }

    /// Asks for a snapshot of all that was appended.
    pub(super) fn save(&mut self) {
        let below = Slot((self.base.len() + self.appended.len()) as u64);
        if self.ready && below > self.saving {
            self.saving = below;
            self.with(|store, disk, probe| {
                store.save(some_snapshot(below), disk, probe);
                None
            });
        }
    }

    /// What comes back begins with the snapshot of all slots below this one.
    pub(super) const fn lose_snapshot(&mut self, below: Slot) {
        (self.saved, self.saving) = (below, below);
    }

    pub(super) fn promise(&mut self) {
        if self.ready {
            self.asked = Ballot {
                round: self.asked.round.max(self.promised.round) + 1,
                node: NodeId(0),
            };
            let ballot = self.asked;
            self.with(|store, disk, probe| store.promise(ballot, disk, probe));
        }
    }

    /// The process dies, and starts again, with segments of any length. With the power, if it goes too.
    pub(super) fn restart(&mut self, power: bool) {
        for (_, op) in std::mem::take(&mut self.under_way) {
            self.disk.tear(&op, &mut self.dice);
        }
        if power {
            self.disk.cut_power(&mut self.dice);
        }
        let sectors = 8 << self.dice.roll(4);
        self.config.segment_bytes = sectors * SECTOR as u32;
        let mut out = Outputs::new();
        self.ops = Ops::default();
        self.ready = false;
        self.store = Store::boot(&self.config, &mut Disk::new(&mut self.ops, &mut out));
        self.collect(out);
    }
}

/// Records are numbered from 0.
const fn slot_of(record: &Record) -> Slot {
    match record {
        Record::Vote { slot, .. }
        | Record::Learned { slot, .. }
        | Record::ChosenBelow { slot, .. }
        | Record::Installed { slot } => *slot,
    }
}

/// A snapshot of these slots, which is longer the more there are.
pub(super) fn some_snapshot(below: Slot) -> Snapshot {
    let state = (0..below.0 * 100 + 1).map(|at| (at ^ below.0) as u8);
    Snapshot::new(below, state.collect())
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Step {
    Save,
    Append(usize),
    Promise,
    Complete(usize),
    Settle,
    Kill,
    CutPower,
    FailSync,
    FailWrite,
    Full(bool),
}

/// As [`steps`], with snapshots.
pub(super) fn lives(faults: bool) -> impl Strategy<Value = Vec<Step>> {
    let saves = prop::collection::vec(any::<prop::sample::Index>(), 0..6);
    (steps(faults), saves).prop_map(|(mut steps, saves)| {
        for at in saves {
            steps.insert(at.index(steps.len()), Step::Save);
        }
        steps
    })
}

pub(super) fn steps(faults: bool) -> impl Strategy<Value = Vec<Step>> {
    let weight = u32::from(faults);
    let step = prop_oneof![
        8 => (0usize..2048).prop_map(Step::Append),
        4 => (0usize..64).prop_map(Step::Append),
        2 => Just(Step::Promise),
        8 => (1usize..20).prop_map(Step::Complete),
        2 => Just(Step::Settle),
        1 => Just(Step::Kill),
        2 => Just(Step::CutPower),
        2 * weight => Just(Step::FailSync),
        weight => Just(Step::FailWrite),
        weight => any::<bool>().prop_map(Step::Full),
    ];
    prop::collection::vec(step, 1..80)
}

pub(super) fn run<P: Probe>(host: &mut Host<P>, steps: &[Step]) {
    // A power loss can bring back a snapshot that a full disk removed, without its log. It is then replaced.
    let mut was_full = false;
    for step in steps {
        was_full |= host.disk.full;
        match *step {
            Step::Append(size) => host.append(size),
            Step::Promise => host.promise(),
            Step::Save => host.save(),
            Step::Complete(count) => (0..count).for_each(|_| host.complete()),
            Step::Settle if host.disk.full => (0..100).for_each(|_| host.complete()),
            Step::Settle => host.settle(),
            Step::Kill => host.restart(false),
            Step::CutPower => host.restart(true),
            Step::FailSync => host.disk.fail_sync = true,
            Step::FailWrite => host.disk.fail_write = true,
            Step::Full(full) => host.disk.full = full,
        }
        assert_eq!(host.halted, None, "after {step:?}");
        assert!(
            !host.misses || was_full,
            "nothing is damaged after {step:?}"
        );
    }
    host.disk.full = false;
    host.settle();
    host.restart(true);
    host.settle();
    assert!(host.ready && host.halted.is_none() && (!host.misses || was_full));
}

/// How many files the log has.
pub(super) fn segments<P: Probe>(host: &Host<P>) -> usize {
    let names = host.disk.image().into_iter().map(|(name, _)| name);
    let logs = names.filter(|name| name.as_str().starts_with("log-"));
    logs.count()
}

/// The files of the log, while a life follows the other, each of so many operations of the disk.
pub(super) fn segments_of_short_lives<P: Probe>(host: &mut Host<P>, operations: u64) -> usize {
    let mut most = 0;
    for life in 1..=40 {
        host.restart(life % 8 == 0);
        (0..operations).for_each(|_| host.complete());
        host.halted = None;
        most = most.max(segments(host));
    }
    most
}

/// A disk with several boots, promises and groups on it, and what it holds.
pub(super) fn lived(seed: u64, steps: &[Step]) -> (FakeDisk, Recovered) {
    let mut host = grown(seed, steps);
    host.promise();
    ended(host)
}

/// The same, and the last promise was made when all of the log was synced.
pub(super) fn lived_and_promised(seed: u64, steps: &[Step]) -> (FakeDisk, Recovered) {
    let mut host = grown(seed, steps);
    host.settle();
    host.promise();
    ended(host)
}

fn grown(seed: u64, steps: &[Step]) -> Host<Full> {
    let mut host = Host::new(
        config(),
        FakeDisk::with(store::format(&config())),
        seed,
        Full::new(None),
    );
    run(&mut host, steps);
    host.append(1301);
    host.append(41);
    host
}

fn ended(mut host: Host<Full>) -> (FakeDisk, Recovered) {
    host.settle();
    let mut all = host.base.clone();
    all.extend(host.appended.iter().cloned());
    (
        host.disk,
        Recovered {
            records: all,
            promised: host.promised,
            ..host.last
        },
    )
}

/// Boots on these files.
pub(super) fn boot(files: Vec<(FileName, Vec<u8>)>) -> Result<Recovered, Halt> {
    boot_under(files, ())
}

/// Boots on these files, loses the power at once, and boots again: what the first boot found, which
/// is no more than the whole, must be there once more.
pub(super) fn boot_twice(
    files: Vec<(FileName, Vec<u8>)>,
    whole: &Recovered,
) -> Result<Recovered, Halt> {
    let mut host = Host::new(config(), FakeDisk::with(files), 0, ());
    host.asked = whole.promised;
    host.appended.clone_from(&whole.records);
    host.settle();
    if let Some(halt) = host.halted {
        return Err(halt);
    }
    let found = host.last.clone();
    host.restart(true);
    host.settle();
    assert!(
        host.ready && host.halted.is_none(),
        "what one boot took for whole, the next one must: {:?}",
        host.halted
    );
    Ok(found)
}

/// Boots on these files under a probe.
pub(super) fn boot_under(
    files: Vec<(FileName, Vec<u8>)>,
    probe: impl Probe,
) -> Result<Recovered, Halt> {
    boot_as(config(), files, probe)
}

/// Boots a node of this configuration. A log that is damaged is no log.
pub(super) fn boot_as(
    config: Config,
    files: Vec<(FileName, Vec<u8>)>,
    probe: impl Probe,
) -> Result<Recovered, Halt> {
    let found = recover(config, files, probe)?;
    found.lost.map_or(Ok(found), Err)
}

/// Boots a node of this configuration, and tells what it comes back with.
pub(super) fn recover(
    config: Config,
    files: Vec<(FileName, Vec<u8>)>,
    probe: impl Probe,
) -> Result<Recovered, Halt> {
    let mut host = Host::new(config, FakeDisk::with(files), 0, probe);
    let mut recovered = None;
    while recovered.is_none() && host.halted.is_none() {
        let Some((op, what)) = host.under_way.pop_front() else {
            panic!("nothing under way, and neither ready nor halted");
        };
        let (ended, now) = (host.disk.run(&what), host.now);
        let mut out = Outputs::new();
        match host.store.on_disk(
            now,
            op,
            ended,
            &mut Disk::new(&mut host.ops, &mut out),
            &mut host.probe,
        ) {
            Some(Told::Halt(halt)) => host.halted = Some(halt),
            Some(Told::Ready(found)) => recovered = Some(found),
            _ => (),
        }
        host.collect(out);
    }
    host.halted.map_or_else(
        || Ok(recovered.expect("the loop ends with one of the two")),
        Err,
    )
}
