//! A test host that drives a store through random steps on a fake disk, and checks each recovery
//! against a model.

use std::collections::VecDeque;

use proptest::prelude::*;
use synod_port::files::{DiskError, DiskOp, FileName, OpId};
use synod_port::memory::MemoryOp;

use crate::budget::Capacity;
use crate::bugs::Bug;
use crate::command::Value;
use crate::config::{Config, SECTOR};
use crate::ids::{Ballot, ClusterId, Incarnation, Lsn, NodeId, Slot};
use crate::io::{Halt, Output, Outputs, Sink};
use crate::log::FileFormat;
use crate::log::disk::{Disk, DiskState};
use crate::log::fake_disk::{FakeDisk, TestRng};
use crate::log::pool::FilePool;
use crate::log::snapshot_file::GROUP_BYTES;
use crate::log::store::{self, Compaction, Store, StoreEvent};
use crate::log::{LogMedium, RingSize};
use crate::probe::{BugInjector, FullProbe, Probe};
use crate::record::Record;
use crate::recovered::Recovered;
use crate::snapshot::{Snapshot, SnapshotId};
use crate::tests::{ballot, vote_record};
use crate::time::{Mono, Now, Span, earlier};

/// The salt of every ring in these tests.
pub(super) const SALT: u64 = 0x5a17_0123_4567_89ab;

pub(super) fn config() -> Config {
    Config {
        segment_bytes: 8 * SECTOR as u32,
        block_bytes: SECTOR as u32,
        scrub_interval: Span(0),
        ..Config::new(ClusterId(7), NodeId(1), 3)
    }
}

/// Returns the medium of a ring with `kib` KiB.
pub(super) fn ring_of(kib: u64) -> LogMedium {
    LogMedium::PersistentMemory(RingSize::from_bytes(kib << 10).expect("the size is valid"))
}

/// Returns the disk of a founder that has never booted.
pub(super) fn formatted(config: &Config, medium: LogMedium) -> FakeDisk {
    FakeDisk::with(store::format_as(config, Incarnation(0), medium))
}

/// Returns a new store with the default settings of these tests.
pub(super) fn new_host<P: Probe>(medium: LogMedium, seed: u64, probe: P) -> Host<P> {
    Host::new(config(), formatted(&config(), medium), seed, probe)
}

/// Returns a new store on files, after its first boot.
pub(super) fn booted_host<P: Probe>(seed: u64, probe: P) -> Host<P> {
    let mut host = new_host(LogMedium::Files, seed, probe);
    host.run_until_idle();
    host
}

/// Returns the index of the first file whose name starts with `prefix`.
pub(super) fn index_of(files: &[(FileName, Vec<u8>)], prefix: &str) -> usize {
    let has_prefix = |(name, _): &(FileName, _)| name.as_str().starts_with(prefix);
    files.iter().position(has_prefix).expect("the file exists")
}

#[derive(Default)]
struct HostSink {
    outputs: Outputs,
    memory: Vec<MemoryOp>,
}

impl Sink for HostSink {
    fn push(&mut self, output: Output) {
        self.outputs.push(output);
    }

    fn has_late_writes(&self) -> bool {
        false
    }

    fn supports_memory(&self) -> bool {
        true
    }

    fn memory(&mut self, op: MemoryOp) {
        self.memory.push(op);
    }
}

/// Returns a new store on a disk with 4 KiB blocks, configured to match.
pub(super) fn host_with_large_blocks<P: Probe>(seed: u64, probe: P) -> Host<P> {
    let config = Config {
        block_bytes: 8 * SECTOR as u32,
        ..config()
    };
    let mut disk = FakeDisk::with(store::format(&config));
    disk.block = 8;
    Host::new(config, disk, seed, probe)
}

/// A store on a fake disk, with a model of the state that recovery must return.
pub(super) struct Host<P: Probe> {
    config: Config,
    pub(super) disk: FakeDisk,
    dice: TestRng,
    pub(super) store: Store,
    pub(super) probe: P,
    pub(super) now: Now,
    pub(super) ops: DiskState,
    pub(super) running: VecDeque<(OpId, DiskOp)>,
    pub(super) halted: Option<Halt>,
    pub(super) ready: bool,
    pub(super) last: Recovered,
    /// The records of earlier boots. Recovery must return them in order, unless a snapshot covers
    /// them.
    pub(super) base: Vec<Record>,
    /// The first slot that is not in the newest durable snapshot.
    saved: Slot,
    /// The first slot that is not in the last requested snapshot.
    saving: Slot,
    /// The snapshot that the store is writing, or last wrote.
    writing: Option<Snapshot>,
    /// The state that recovery has passed on.
    loaded: Vec<u8>,
    /// The records of this boot. Recovery must return a prefix of at least `acked` of them.
    pub(super) appended: Vec<Record>,
    pub(super) acked: u64,
    pub(super) requested: Ballot,
    pub(super) promised: Ballot,
    pub(super) torn: u64,
    /// Whether the store requested a snapshot to replace a corrupt file.
    pub(super) reported_corruption: bool,
    /// Whether the store requested a snapshot to free space.
    pub(super) reported_compaction: bool,
}

impl<P: Probe> Host<P> {
    pub(super) fn new(config: Config, disk: FakeDisk, seed: u64, probe: P) -> Self {
        Self::on(DiskState::default(), config, disk, seed, probe)
    }

    /// Returns a store whose operations pass through a pool, as a node's do.
    pub(super) fn with_pool(
        budget_bytes: Option<u64>,
        config: Config,
        disk: FakeDisk,
        seed: u64,
        probe: P,
    ) -> Self {
        Self::on(
            DiskState::with_pool(FilePool::new(budget_bytes)),
            config,
            disk,
            seed,
            probe,
        )
    }

    fn on(mut ops: DiskState, config: Config, disk: FakeDisk, seed: u64, probe: P) -> Self {
        let mut out = HostSink::default();
        let store = Store::boot(&config, &mut Disk::new(&mut ops, &mut out)).with_salt(SALT);
        let mut host = Self {
            config,
            disk,
            dice: TestRng(seed),
            store,
            probe,
            now: Now::default(),
            ops,
            running: VecDeque::new(),
            halted: None,
            ready: false,
            last: Recovered::default(),
            base: Vec::new(),
            saved: Slot(0),
            saving: Slot(0),
            writing: None,
            loaded: Vec::new(),
            appended: Vec::new(),
            acked: 0,
            requested: Ballot::ZERO,
            promised: Ballot::ZERO,
            torn: 0,
            reported_corruption: false,
            reported_compaction: false,
        };
        host.collect(out);
        host
    }

    fn collect(&mut self, out: HostSink) {
        out.memory.iter().for_each(|op| self.disk.run_memory_op(op));
        for output in out.outputs {
            let Output::Disk { op, what } = output else {
                panic!("expected only disk operations");
            };
            self.running.push_back((op, what));
        }
    }

    pub(super) fn with(
        &mut self,
        act: impl FnOnce(&mut Store, &mut Disk<'_>, &mut P) -> Option<StoreEvent>,
    ) {
        let mut out = HostSink::default();
        let event = act(
            &mut self.store,
            &mut Disk::new(&mut self.ops, &mut out),
            &mut self.probe,
        );
        self.load();
        let wanted = self
            .store
            .wanted_snapshot_offset(&Disk::new(&mut self.ops, &mut out));
        if let Some((snapshot, at)) = self.writing.as_ref().zip(wanted) {
            let rest = &snapshot.state[at as usize..];
            let last = (rest.len() <= GROUP_BYTES).then(|| snapshot.id());
            let (group, disk) = (
                &rest[..rest.len().min(GROUP_BYTES)],
                &mut Disk::new(&mut self.ops, &mut out),
            );
            self.store
                .write_snapshot_group(group, last, disk, &mut self.probe);
        }
        self.store.check_invariants(&self.probe);
        self.collect(out);
        self.on_event(event);
        loop {
            let compaction = Compaction {
                applied_below: self.end(),
                is_running: self.store.is_saving_snapshot() || self.reported_compaction,
                is_possible: true,
                state_bytes: some_snapshot(self.end()).state.len() as u64,
                required: Capacity::new(48_000, 2000),
                wanted: Capacity::default(),
                format: FileFormat::Version5,
                members: 1,
            };
            let mut out = HostSink::default();
            let mut disk = Disk::new(&mut self.ops, &mut out);
            let polled = self
                .store
                .poll(Mono(0), compaction, &mut disk, &mut self.probe);
            self.collect(out);
            if polled.is_none() {
                return;
            }
            self.on_event(polled);
        }
    }

    fn load(&mut self) {
        if let Some(read) = self.store.take_loaded() {
            self.loaded
                .truncate(if read.at == 0 { 0 } else { usize::MAX });
            assert_eq!(self.loaded.len() as u64, read.at);
            self.loaded.extend(read.bytes);
        }
    }

    /// Adds the loaded snapshot to the result of recovery.
    fn with_snapshot(&self, recovered: Recovered, id: Option<SnapshotId>) -> Recovered {
        let snapshot = id.map(|id| Snapshot::new(id.below, self.loaded.clone()));
        assert_eq!(snapshot.as_ref().map(Snapshot::id), id);
        Recovered {
            snapshot,
            ..recovered
        }
    }

    /// Starts to write `snapshot`.
    pub(super) fn write_snapshot(&mut self, snapshot: Snapshot) {
        let id = self.writing.insert(snapshot).id();
        self.with(|store, disk, probe| {
            store.begin_snapshot((id.below, id.length), disk, probe);
            None
        });
    }

    fn on_event(&mut self, event: Option<StoreEvent>) {
        match event {
            None | Some(StoreEvent::Reread { .. } | StoreEvent::Space(_)) => {}
            Some(StoreEvent::Ready(recovered, id)) => {
                self.on_ready(self.with_snapshot(recovered, id))
            }
            Some(StoreEvent::Durable(Lsn(lsn))) => self.acked = self.acked.max(lsn),
            Some(StoreEvent::PromiseDurable(ballot)) => self.promised = self.promised.max(ballot),
            Some(StoreEvent::Saved(below)) => {
                assert_eq!(below, self.saving);
                self.saved = below;
            }
            Some(StoreEvent::Corruption(_)) => self.reported_corruption = true,
            Some(StoreEvent::Compact) => self.reported_compaction = true,
            Some(StoreEvent::PartialSnapshot(_) | StoreEvent::Chunks(_)) => {
                panic!("no peer sends or fetches a snapshot")
            }
            Some(StoreEvent::Halt(halt)) => self.halted = Some(halt),
        }
    }

    pub(super) fn on_ready(&mut self, recovered: Recovered) {
        // A store with a corrupt log starts a repair. The model treats that as a halt.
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
        // Segments that the snapshot covers may have been removed.
        let whole = [&self.base[..], &self.appended].concat();
        let index = |number: u64| usize::try_from(number).expect("the log is short");
        let durable = self.base.len() + index(self.acked);
        let records = recovered.records.iter();
        let behind: Vec<_> = records.filter(|record| slot_of(record) >= below).collect();
        // A segment is needed only for its accepts and learned values, so the commit records before
        // the first such value may be gone.
        let first = behind.first().map_or(durable, |it| index(slot_of(it).0));
        let skipped = whole.iter().take(first).skip(index(below.0));
        let skipped = skipped.take_while(|it| matches!(it, Record::ChosenBelow { .. }));
        let start = index(below.0) + skipped.count();
        let end = start + behind.len();
        assert!(
            end >= durable,
            "{} records were durable, but {end} of {} were recovered",
            self.acked,
            whole.len()
        );
        assert!(
            behind.into_iter().eq(&whole[start..end]),
            "the recovered log differs after slot {start}"
        );
        assert!(
            recovered.promised >= self.promised
                && recovered.promised <= self.requested.max(self.last.promised)
        );
        assert!(
            recovered.incarnation > self.last.incarnation,
            "an incarnation was reused"
        );
        self.promised = recovered.promised;
        self.torn += u64::from(recovered.torn);
        self.base = whole[..end].to_vec();
        self.appended.clear();
        self.acked = 0;
        self.last = recovered;
        self.ready = true;
    }

    /// Completes a random running operation, or else advances to the next deadline.
    pub(super) fn complete(&mut self) {
        if self.halted.is_some() {
            return;
        }
        if self.running.is_empty() {
            let Some(deadline) = self.deadline() else {
                return;
            };
            self.now.mono = deadline;
            let now = self.now;
            return self.with(|store, disk, probe| {
                store.on_deadline(now, disk, probe);
                None
            });
        }
        let at = self.dice.below(self.running.len() as u64) as usize;
        self.complete_at(at);
    }

    /// Like [`complete`](Self::complete), for the oldest running operation.
    pub(super) fn complete_oldest(&mut self) {
        if self.running.is_empty() {
            self.complete();
        } else {
            self.complete_at(0);
        }
    }

    fn complete_at(&mut self, at: usize) {
        let (op, what) = self.running.remove(at).expect("the index is in range");
        let (result, now) = (self.disk.run(&what), self.now);
        self.with(|store, disk, probe| store.on_disk(now, op, result, disk, probe));
    }

    /// Reports an I/O error for an operation that the test has taken from `running`.
    pub(super) fn fail(&mut self, op: OpId) {
        let now = self.now;
        self.with(|store, disk, probe| store.on_disk(now, op, Err(DiskError::Io), disk, probe));
    }

    pub(super) fn idle(&self) -> bool {
        self.halted.is_some() || (self.running.is_empty() && self.deadline().is_none())
    }

    fn deadline(&self) -> Option<Mono> {
        earlier(self.store.deadline(), self.ops.deadline())
    }

    /// Runs until the store is idle. A store that scrubs never is, so it runs for 200 steps.
    pub(super) fn run_until_idle(&mut self) {
        let scrubs = self.config.scrub_interval > Span(0);
        for _ in 0..if scrubs { 200 } else { 10_000 } {
            if self.idle() {
                return;
            }
            self.complete();
        }
        assert!(scrubs, "the store did not become idle");
    }

    fn end(&self) -> Slot {
        Slot((self.base.len() + self.appended.len()) as u64)
    }

    pub(super) fn append(&mut self, size: usize) {
        if !self.ready {
            return;
        }
        let slot = self.end();
        let value = Value((0..size).map(|at| at as u8 ^ slot.0 as u8).collect());
        let record = match size % 3 {
            0 => Record::Learned { slot, value },
            1 => Record::ChosenBelow { slot, end: slot },
            _ => vote_record(slot, ballot(size as u64, 2), value),
        };
        self.appended.push(record.clone());
        self.append_records(&[record]);
    }

    /// Appends `records` to the store, but not to the model.
    pub(super) fn append_records(&mut self, records: &[Record]) {
        self.with(|store, disk, probe| {
            store.append(records.iter().cloned(), disk, probe);
            None
        });
    }

    /// Requests a snapshot that covers all appended records.
    pub(super) fn save(&mut self) {
        let below = self.end();
        if self.ready && (below > self.saving || self.ops.pool().is_some()) {
            self.saving = below;
            self.write_snapshot(some_snapshot(below));
        }
    }

    /// Makes the model expect recovery from the older snapshot of the slots below `below`.
    pub(super) const fn lose_snapshot(&mut self, below: Slot) {
        (self.saved, self.saving) = (below, below);
    }

    pub(super) fn promise(&mut self) {
        if self.ready {
            self.requested = ballot(self.requested.round.max(self.promised.round) + 1, 0);
            let ballot = self.requested;
            self.with(|store, disk, probe| store.promise(ballot, disk, probe));
        }
    }

    /// Cuts the power, and runs the next boot until the store is idle.
    pub(super) fn power_cycle(&mut self) {
        self.restart(true);
        self.run_until_idle();
    }

    /// Kills the process, with a power loss if `power` is set, and boots with a random segment
    /// length.
    pub(super) fn restart(&mut self, power: bool) {
        for (_, op) in std::mem::take(&mut self.running) {
            self.disk.tear(&op, &mut self.dice);
        }
        if power {
            self.disk.cut_power(&mut self.dice);
        }
        let sectors = 8 << self.dice.below(4);
        self.config.segment_bytes = sectors * SECTOR as u32;
        let mut out = HostSink::default();
        let pool = self.ops.pool().map(|it| FilePool::new(it.budget_bytes));
        self.ops = pool.map(DiskState::with_pool).unwrap_or_default();
        self.ready = false;
        let store = Store::boot(&self.config, &mut Disk::new(&mut self.ops, &mut out));
        self.store = store.with_salt(SALT);
        self.collect(out);
    }
}

/// Returns a record's slot, which in these tests is its index in the log.
const fn slot_of(record: &Record) -> Slot {
    match record {
        Record::Vote { slot, .. }
        | Record::Learned { slot, .. }
        | Record::ChosenBelow { slot, .. }
        | Record::Installed { slot } => *slot,
    }
}

/// Returns a deterministic snapshot whose size grows with `below`.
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

/// Like [`steps`], with snapshots.
pub(super) fn steps_with_snapshots(faults: bool) -> impl Strategy<Value = Vec<Step>> {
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
    // A power loss can bring back a snapshot that was removed on a full disk or for a full ring,
    // without its log. The store then requests a replacement.
    let mut was_full = host.disk.image()[0].0.as_str().starts_with("log-pmem-");
    for step in steps {
        was_full |= host.disk.full;
        match *step {
            Step::Append(size) => host.append(size),
            Step::Promise => host.promise(),
            Step::Save => host.save(),
            Step::Complete(count) => (0..count).for_each(|_| host.complete()),
            Step::Settle if host.disk.full => (0..100).for_each(|_| host.complete()),
            Step::Settle => host.run_until_idle(),
            Step::Kill => host.restart(false),
            Step::CutPower => host.restart(true),
            Step::FailSync => host.disk.fail_sync = true,
            Step::FailWrite => host.disk.fail_write = true,
            Step::Full(full) => host.disk.full = full,
        }
        assert_eq!(host.halted, None, "after {step:?}");
        assert!(
            !host.reported_corruption || was_full,
            "false report of corruption after {step:?}"
        );
    }
    host.disk.full = false;
    host.run_until_idle();
    host.power_cycle();
    assert!(host.ready && host.halted.is_none() && (!host.reported_corruption || was_full));
}

/// Returns the number of segment files.
pub(super) fn segments<P: Probe>(host: &Host<P>) -> usize {
    host.disk.names("log-").len()
}

/// Runs a crash loop with `operations` disk operations per boot, and returns the peak number of
/// segments.
pub(super) fn peak_segments_in_crash_loop<P: Probe>(host: &mut Host<P>, operations: u64) -> usize {
    let mut peak = 0;
    for boot_number in 1..=40 {
        host.restart(boot_number % 8 == 0);
        (0..operations).for_each(|_| host.complete());
        host.halted = None;
        peak = peak.max(segments(host));
    }
    peak
}

/// Runs `steps`, and then appends two records and a promise. Returns the disk and the state that
/// recovery must find on it.
pub(super) fn disk_after(seed: u64, steps: &[Step]) -> (FakeDisk, Recovered) {
    medium_after(LogMedium::Files, seed, steps)
}

/// Like [`disk_after`], with the log on `medium`.
pub(super) fn medium_after(medium: LogMedium, seed: u64, steps: &[Step]) -> (FakeDisk, Recovered) {
    let mut host = host_after(medium, seed, steps);
    host.promise();
    finish(host)
}

/// Like [`disk_after`], but the last promise is written after the whole log is synced.
pub(super) fn disk_after_final_promise(seed: u64, steps: &[Step]) -> (FakeDisk, Recovered) {
    let mut host = host_after(LogMedium::Files, seed, steps);
    host.run_until_idle();
    host.promise();
    finish(host)
}

fn host_after(medium: LogMedium, seed: u64, steps: &[Step]) -> Host<FullProbe> {
    let mut host = new_host(medium, seed, FullProbe::new(None));
    run(&mut host, steps);
    host.append(1301);
    host.append(41);
    host
}

fn finish(mut host: Host<FullProbe>) -> (FakeDisk, Recovered) {
    host.run_until_idle();
    let mut all = host.base.clone();
    // A full ring holds records back until a snapshot, which these tests do not request.
    let durable = &host.appended[..usize::try_from(host.acked).expect("the count is small")];
    let has_ring = !host.disk.names("log-pmem-").is_empty();
    assert!(has_ring || durable.len() == host.appended.len());
    all.extend(durable.iter().cloned());
    (
        host.disk,
        Recovered {
            records: all,
            promised: host.promised,
            ..host.last
        },
    )
}

/// Boots on `files`, without a probe.
pub(super) fn boot(files: Vec<(FileName, Vec<u8>)>) -> Result<Recovered, Halt> {
    boot_with_config(config(), files, ())
}

/// Boots on `files`, cuts the power and boots again. The first boot must find a prefix of `whole`,
/// and the second must find the same.
pub(super) fn boot_twice(
    files: Vec<(FileName, Vec<u8>)>,
    whole: &Recovered,
) -> Result<Recovered, Halt> {
    let mut host = Host::new(config(), FakeDisk::with(files), 0, ());
    host.requested = whole.promised;
    host.appended.clone_from(&whole.records);
    host.run_until_idle();
    if let Some(halt) = host.halted {
        return Err(halt);
    }
    let found = host.last.clone();
    host.power_cycle();
    assert!(
        host.ready && host.halted.is_none(),
        "the second boot rejected files that the first accepted: {:?}",
        host.halted
    );
    Ok(found)
}

/// Boots on `files` with `bug` injected.
pub(super) fn boot_with_bug(files: Vec<(FileName, Vec<u8>)>, bug: Bug) -> Result<Recovered, Halt> {
    boot_with_config(config(), files, BugInjector::new(Some(bug)))
}

/// Boots with `config`. A corrupt log is returned as an error, even if it could be repaired.
pub(super) fn boot_with_config(
    config: Config,
    files: Vec<(FileName, Vec<u8>)>,
    probe: impl Probe,
) -> Result<Recovered, Halt> {
    let found = recover(config, files, probe)?;
    found.lost.map_or(Ok(found), Err)
}

/// Boots with `config`, and returns the result of recovery.
pub(super) fn recover(
    config: Config,
    files: Vec<(FileName, Vec<u8>)>,
    probe: impl Probe,
) -> Result<Recovered, Halt> {
    let mut host = Host::new(config, FakeDisk::with(files), 0, probe);
    let mut recovered = None;
    while recovered.is_none() && host.halted.is_none() {
        let Some((op, what)) = host.running.pop_front() else {
            panic!("the store is idle, but neither ready nor halted");
        };
        let (result, now) = (host.disk.run(&what), host.now);
        let mut out = HostSink::default();
        let event = host.store.on_disk(
            now,
            op,
            result,
            &mut Disk::new(&mut host.ops, &mut out),
            &mut host.probe,
        );
        host.load();
        match event {
            Some(StoreEvent::Halt(halt)) => host.halted = Some(halt),
            Some(StoreEvent::Ready(found, id)) => recovered = Some(host.with_snapshot(found, id)),
            _ => (),
        }
        host.collect(out);
    }
    host.halted
        .map_or_else(|| Ok(recovered.expect("the store is ready or halted")), Err)
}
