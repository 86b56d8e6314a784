//! [`Store`], the node's single interface to its files.
//!
//! A boot first reads the files with [`Recovery`]. The store then routes requests and disk
//! completions to the [`Log`], the components that write snapshots ([`SnapshotFiles`]) and a partly
//! received snapshot ([`PartialSnapshot`]), and the [`Scrubber`]. The parent module specifies the
//! formats.

use synod_port::files::{DiskError, DiskOp, FileName, OpId};

use self::open::OpenStore;
use self::repair::Repair;
use crate::boots::{Boot, BootHistory, BootId, Progress};
use crate::budget::{Capacity, SpaceOffer};
use crate::config::Config;
use crate::contract;
use crate::ids::{Ballot, DiskTag, Incarnation, Lsn, NodeId, Slot};
use crate::io::{Halt, Unsupported};
use crate::log::FileFormat;
use crate::log::backoff::{Backoff, MAX_DELAY};
use crate::log::boot_ledger::BootLedger;
use crate::log::disk::{Disk, DiskResult};
use crate::log::file_log::FileLog;
use crate::log::founder_disks::FounderDisks;
use crate::log::identity::Identity;
use crate::log::interface::{AnyLog, Log};
use crate::log::medium::LogMedium;
use crate::log::partial_snapshot::{self, PartialSnapshot};
use crate::log::promise::{CopyId, PromiseCopy, SyncedEnd, copy_name};
use crate::log::recovery::{RecoveredFiles, Recovery, RedundancyLoss};
use crate::log::ring::{self, RingLog};
use crate::log::scrub::Scrubber;
use crate::log::segment::{number_in, numbered_name, segment_sectors};
use crate::log::snapshot_files::SnapshotFiles;
use crate::log::snapshot_reader::SnapshotReader;
use crate::probe::Probe;
use crate::record::{Record, logged_end};
use crate::recovered::Recovered;
use crate::snapshot::{SnapshotChunk, SnapshotId, StateBytes};
use crate::time::{Mono, Now, Span, earlier};

/// Recovers and maintains all files of a node, for one boot.
#[derive(Clone, Debug)]
pub(crate) struct Store {
    config: Config,
    /// The bytes of a snapshot that the last completion read for the node to load.
    loaded: Option<StateBytes>,
    /// The applied index of a persistent state machine, unless the log does not fit it.
    resumes_from: Option<Slot>,
    /// The tag that the disk takes if this is its first boot. Software version 1 has no tags.
    tag: Option<DiskTag>,
    /// Whether a founder's disk takes `tag` too. The disk of a new member always does.
    tags_founder: bool,
    /// The salt that a new ring takes.
    salt: u64,
    /// The length of the leases that this boot grants.
    lease: Span,
    /// The longest lease that an earlier boot may have granted.
    earlier_lease: Span,
    /// The nonce of this boot. Without one, the store keeps no boot ledger.
    nonce: Option<u32>,
    /// The history of this boot and the stored boots of the peers, until the node takes them.
    boots: Option<(BootHistory, Vec<(NodeId, Boot)>)>,
    /// The peer that refused these files in an earlier boot, if that stopped recovery.
    refused_by: Option<NodeId>,
    phase: Phase,
    /// The undecodable record that stopped recovery, if any.
    unsupported: Option<Unsupported>,
    /// The redundant copies that recovery had to do without.
    redundancy_losses: Vec<RedundancyLoss>,
}

#[derive(Clone, Debug)]
enum Phase {
    /// Recovery is reading the files.
    Reading(Recovery),
    /// The directory is being synced, as [`RecoveredFiles::needs_durable_names`] requires.
    SyncingDirectory {
        sync: OpId,
        backoff: Backoff,
        found: Box<RecoveredFiles>,
    },
    /// The log is being opened. The node answers nothing yet.
    Opening {
        open: OpenStore,
        recovered: Recovered,
        /// The snapshot from which the replica starts.
        snapshot: Option<SnapshotId>,
        /// Files to remove once the log is open.
        obsolete: Vec<FileName>,
        /// The number of the `part-` file, if there is one.
        part: Option<u64>,
        /// On a full disk, the directory fsync after which the older snapshot can be removed.
        names_sync: Option<OpId>,
    },
    Ready(OpenStore),
    Stopped,
}

/// The store's account of its [disk budget](crate::budget).
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct SpaceReport {
    pub offer: SpaceOffer,
    /// Whether the disk has too little space for the required capacity.
    pub is_final: bool,
    /// Whether the log waits for a compaction.
    pub is_waiting: bool,
    /// Whether the log or a snapshot waits for space that no compaction can free.
    pub is_stuck: bool,
}

/// The part of the replica's state that decides which capacity to hold, and which files can be removed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Compaction {
    /// The first slot that is not applied.
    pub applied_below: Slot,
    /// Whether a snapshot is being serialised or written.
    pub is_running: bool,
    /// Whether the replica can take a snapshot on request. It cannot during a repair.
    pub is_possible: bool,
    /// The length of a snapshot of the applied state.
    pub state_bytes: u64,
    /// The capacity that the store must hold, even beyond a configured budget.
    pub required: Capacity,
    /// The capacity that the store should hold, if its disk and its budget allow that.
    pub wanted: Capacity,
    pub format: FileFormat,
    /// The number of nodes that may share the disk.
    pub members: u64,
}

/// An event that the store reports to the node.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum StoreEvent {
    /// Recovery has finished. The state starts from this snapshot, whose bytes the node has
    /// [taken](Store::take_loaded), and not from [`Recovered::snapshot`].
    Ready(Recovered, Option<SnapshotId>),
    /// All records of this boot up to and including this one are durable.
    Durable(Lsn),
    /// A promise of this ballot is durable.
    PromiseDurable(Ballot),
    /// A snapshot of all slots below this one is durable.
    Saved(Slot),
    /// A file is corrupt. The replica must take a snapshot of at least the slots below this one,
    /// which makes the file unnecessary.
    Corruption(Slot),
    /// An earlier boot had received these bytes of a snapshot from a peer, and all before them.
    PartialSnapshot(SnapshotChunk),
    /// These chunks have been read for these peers.
    Chunks(Vec<(NodeId, SnapshotChunk)>),
    /// Files that were unreadable at boot have now been read. Any record that is still missing was
    /// for a slot that `records` show to be chosen.
    Reread {
        snapshot: Option<SnapshotId>,
        records: Vec<Record>,
    },
    /// The disk budget has changed.
    Space(SpaceReport),
    /// The replica must take a snapshot to free disk space, in place of one that does not fit.
    Compact,
    /// The node must halt.
    Halt(Halt),
}

/// Returns the initial files of a founder.
pub(crate) fn format(config: &Config) -> Vec<(FileName, Vec<u8>)> {
    format_as(config, Incarnation(0), LogMedium::Files)
}

/// Returns the initial files of a node: an empty log with the zero promise.
pub(crate) fn format_as(
    config: &Config,
    incarnation: Incarnation,
    medium: LogMedium,
) -> Vec<(FileName, Vec<u8>)> {
    let identity = Identity::of(config);
    let copy = PromiseCopy {
        identity,
        generation: 0,
        incarnation,
        founders: FounderDisks::NONE,
        boots: BootLedger::EMPTY,
        lease: Span(0),
        promised: Ballot::ZERO,
        writes: 1,
        synced: SyncedEnd::default(),
    };
    match medium {
        LogMedium::Files => [CopyId::A, CopyId::B]
            .map(|which| (copy_name(which, 0), copy.sector(which).to_vec()))
            .to_vec(),
        LogMedium::PersistentMemory(size) => vec![ring::format(copy, size)],
    }
}

/// Returns the history of the boot `id`, and the stored boots of the peers.
fn continue_ledger(found: &RecoveredFiles, id: BootId) -> (BootHistory, Vec<(NodeId, Boot)>) {
    let Some((history, peers)) = found.promise.boots.decode(found.promise.incarnation) else {
        return (BootHistory::starting_with(id), Vec::new());
    };
    let snapshot_end = found.snapshots.last().map_or(Slot(0), |it| it.id.below);
    let progress = Progress {
        promised: found.promise.promised,
        end: match found.lost {
            Some(_) => Progress::UNKNOWN_END,
            None => logged_end(&found.log.records).max(snapshot_end),
        },
    };
    (history.followed_by(id, progress), peers)
}

impl Store {
    /// Starts recovery.
    pub(crate) fn boot(config: &Config, disk: &mut Disk<'_>) -> Self {
        let identity = Identity::of(config);
        let sectors = segment_sectors(config);
        Self {
            config: config.clone(),
            loaded: None,
            resumes_from: None,
            tag: None,
            tags_founder: false,
            salt: 0,
            lease: Span(0),
            earlier_lease: Span(0),
            nonce: None,
            boots: None,
            refused_by: None,
            phase: Phase::Reading(Recovery::start(identity, sectors, disk)),
            unsupported: None,
            redundancy_losses: Vec::new(),
        }
    }

    /// Sets the tag that the disk takes if this is its first boot. Without a tag, the store also
    /// forgets the disks of the founders, as software version 1 does.
    pub(crate) fn with_tag(self, tag: Option<DiskTag>, tags_founder: bool) -> Self {
        Self {
            tag,
            tags_founder,
            ..self
        }
    }

    /// Sets the random number that a new ring takes as its salt.
    pub(crate) fn with_salt(self, salt: u64) -> Self {
        Self { salt, ..self }
    }

    /// Sets the nonce that identifies this boot in the boot ledger.
    pub(crate) fn with_nonce(self, nonce: Option<u32>) -> Self {
        Self { nonce, ..self }
    }

    /// Returns the history of this boot and the stored boots of the peers, once.
    pub(crate) const fn take_boots(&mut self) -> Option<(BootHistory, Vec<(NodeId, Boot)>)> {
        self.boots.take()
    }

    /// Replaces the boot ledger. Ignored until recovery has finished.
    pub(crate) fn save_boots<P: Probe>(
        &mut self,
        boots: &BootLedger,
        disk: &mut Disk<'_>,
        probe: &mut P,
    ) {
        if let Phase::Ready(open) = &mut self.phase {
            open.log.save_boots(boots, disk, probe);
        }
    }

    /// Returns the peer that refused these files in an earlier boot, if that stopped recovery.
    pub(crate) const fn refused_by(&self) -> Option<NodeId> {
        self.refused_by
    }

    /// Sets the length of the leases that this boot grants. It is durable before the node is ready, so
    /// that the next boot waits long enough even if its settings differ.
    pub(crate) fn with_lease(self, lease: Span) -> Self {
        Self { lease, ..self }
    }

    /// Returns the longest lease that an earlier boot may have granted, once recovery has finished.
    pub(crate) const fn earlier_lease(&self) -> Span {
        self.earlier_lease
    }

    /// Lets the next write of the promise record only this boot's lease, because the grants of
    /// earlier boots have ended.
    pub(crate) fn forget_earlier_lease(&mut self) {
        if let Phase::Ready(open) = &mut self.phase {
            open.log.set_lease(self.lease);
        }
    }

    /// Returns the disk by which this node knows the founder at `node`.
    pub(crate) fn founder_disk(&self, node: NodeId) -> Option<DiskTag> {
        match &self.phase {
            Phase::Ready(open) => open.log.founder_disk(node),
            _ => None,
        }
    }

    /// Stores the disk of a founder, unless one is known. Ignored until recovery has finished.
    pub(crate) fn remember_founder<P: Probe>(
        &mut self,
        node: NodeId,
        tag: DiskTag,
        disk: &mut Disk<'_>,
        probe: &mut P,
    ) {
        if let Phase::Ready(open) = &mut self.phase {
            open.log.remember_founder(node, tag, disk, probe);
        }
    }

    /// Handles the completion of a disk operation.
    pub(crate) fn on_disk<P: Probe>(
        &mut self,
        now: Now,
        op: OpId,
        result: DiskResult,
        disk: &mut Disk<'_>,
        probe: &mut P,
    ) -> Option<StoreEvent> {
        if !disk.on_disk(now.mono, op, &result) {
            return None;
        }
        match &mut self.phase {
            Phase::Reading(recovery) => {
                let mut result =
                    recovery.on_disk(now, op, result, &mut self.loaded, disk, probe)?;
                if let Ok(found) = &mut result
                    && let Some(_) = self
                        .resumes_from
                        .take_if(|below| !found.fits_state(*below, probe))
                {
                    if recovery.load_after_all(disk) {
                        return None;
                    }
                    // A snapshot that is unreadable now must be loaded if it becomes readable.
                    found.reread = found.reread.take().map(|_| Box::new(recovery.clone()));
                }
                if let Ok(found) = &result {
                    self.redundancy_losses = recovery.redundancy_losses(found);
                }
                let needs_memory = result.as_ref().is_ok_and(|found| found.ring.is_some());
                if needs_memory && !disk.supports_memory() {
                    result = Err(Halt::Foreign);
                }
                self.refused_by = recovery.refused_by.filter(|_| result.is_ok());
                if self.refused_by.is_some() {
                    result = Err(Halt::PromiseLost);
                }
                match result {
                    Ok(found) if !found.needs_durable_names() => {
                        self.open(found, disk, probe);
                        None
                    }
                    Ok(found) => {
                        self.phase = Phase::SyncingDirectory {
                            sync: disk.submit(DiskOp::SyncDir),
                            backoff: Backoff::default(),
                            found: Box::new(found),
                        };
                        None
                    }
                    Err(halt) => {
                        self.unsupported = recovery.unsupported();
                        self.phase = Phase::Stopped;
                        Some(StoreEvent::Halt(halt))
                    }
                }
            }
            Phase::SyncingDirectory { sync, backoff, .. } => {
                match result {
                    _ if *sync != op => {}
                    Ok(_) => self.on_directory_synced(disk, probe),
                    Err(_) => backoff.start(now.mono),
                }
                None
            }
            Phase::Opening {
                open,
                part,
                names_sync,
                obsolete,
                ..
            } => {
                if result == Err(DiskError::NoSpace) {
                    if let Some(part) = part.take() {
                        disk.remove(numbered_name(partial_snapshot::PREFIX, part));
                    }
                    // Recovery has just succeeded without these files.
                    if open.repair.is_none() {
                        open.corrupt_files
                            .drain(..)
                            .for_each(|file| disk.remove(file));
                    }
                    names_sync.get_or_insert_with(|| disk.submit(DiskOp::SyncDir));
                }
                if names_sync.take_if(|sync| *sync == op).is_some() && result.is_ok() {
                    if let Some(base) = open.snapshots.keep_newest_only(disk) {
                        open.log.trim(base, disk);
                    }
                    // The cuts in later segments stay necessary until the new segment is durable.
                    let first = open.snapshots.newest().segment;
                    let is_unused = |file: &mut FileName| {
                        number_in(*file, "log-").is_none_or(|segment| segment < first)
                    };
                    obsolete
                        .extract_if(.., is_unused)
                        .for_each(|file| disk.remove(file));
                }
                open.on_disk(now, op, &result, &mut self.loaded, disk, probe);
                if open.is_log_open {
                    self.become_ready(now, disk)
                } else {
                    None
                }
            }
            Phase::Ready(open) => {
                let event = open.on_disk(now, op, &result, &mut self.loaded, disk, probe);
                if let Some(StoreEvent::Halt(_)) = event {
                    let reread = open.repair.as_mut().and_then(Repair::reread);
                    self.unsupported = reread.and_then(|reread| reread.unsupported());
                }
                event
            }
            Phase::Stopped => None,
        }
    }

    /// Returns an event that no single completion reports. The node calls this after each step,
    /// until it returns `None`.
    #[inline]
    pub(crate) fn poll<P: Probe>(
        &mut self,
        now: Mono,
        compaction: Compaction,
        disk: &mut Disk<'_>,
        probe: &mut P,
    ) -> Option<StoreEvent> {
        let Phase::Ready(open) = &mut self.phase else {
            return None;
        };
        (open.finish_repair())
            .or_else(|| open.log.poll(disk, probe)?.for_node())
            .or_else(|| open.manage_space(now, compaction, disk, probe))
    }

    /// Runs the retries and scrub reads that are due.
    pub(crate) fn on_deadline<P: Probe>(&mut self, now: Now, disk: &mut Disk<'_>, probe: &mut P) {
        disk.on_deadline(now.mono);
        match &mut self.phase {
            Phase::Reading(recovery) => recovery.on_deadline(now, disk),
            Phase::Opening { open, .. } | Phase::Ready(open) => {
                open.log.on_deadline(now, disk, probe);
                open.snapshots.on_deadline(now);
                open.scrub(now.mono, disk);
                if let Some(reread) = open.repair.as_mut().and_then(Repair::reread) {
                    reread.on_deadline(now, disk);
                }
            }
            Phase::SyncingDirectory { sync, backoff, .. } => {
                if backoff.take_expired(now.mono) {
                    *sync = disk.submit(DiskOp::SyncDir);
                }
            }
            Phase::Stopped => (),
        }
    }

    /// Returns the time at which [`Self::on_deadline`] must next be called.
    #[inline]
    pub(crate) fn deadline(&self) -> Option<Mono> {
        let [log, snapshots, scrubbing, repair] = self.deadlines();
        earlier(earlier(log, snapshots), earlier(scrubbing, repair))
    }

    #[inline]
    fn deadlines(&self) -> [Option<Mono>; 4] {
        match &self.phase {
            Phase::Reading(recovery) => [recovery.deadline(), None, None, None],
            Phase::Opening { open, .. } | Phase::Ready(open) => [
                open.log.deadline(),
                open.snapshots.deadline(),
                open.scrubber.deadline(),
                open.repair.as_ref().and_then(Repair::deadline),
            ],
            Phase::SyncingDirectory { backoff, .. } => [backoff.until(), None, None, None],
            Phase::Stopped => [None; 4],
        }
    }

    /// Asserts that no timer is further away than the maximum backoff or the scrub interval, so
    /// that a disk that works again is used again promptly.
    pub(crate) fn check_deadlines<P: Probe>(&self, now: Mono, probe: &P) {
        if !probe.contracts() {
            return;
        }
        let last = now + Span(MAX_DELAY.0.max(self.config.scrub_interval.0));
        let alarms = self.deadlines();
        contract!(
            probe,
            StorageRetryDelayIsBounded,
            alarms.iter().flatten().all(|alarm| *alarm <= last),
            "a storage timer is too far ahead: at {now:?} the storage deadlines are {alarms:?}"
        );
    }

    /// Appends records to the log, oldest first. Ignored until recovery has finished.
    pub(crate) fn append<P: Probe>(
        &mut self,
        records: impl Iterator<Item = Record>,
        disk: &mut Disk<'_>,
        probe: &mut P,
    ) {
        if let Phase::Ready(open) = &mut self.phase {
            open.log.append(records, disk, probe);
        }
    }

    /// Makes a promise durable, and reports it at once if it already is. Ignored until recovery has
    /// finished.
    pub(crate) fn promise<P: Probe>(
        &mut self,
        ballot: Ballot,
        disk: &mut Disk<'_>,
        probe: &mut P,
    ) -> Option<StoreEvent> {
        let Phase::Ready(open) = &mut self.phase else {
            return None;
        };
        let durable = open.log.promise(ballot, disk, probe);
        durable.map(StoreEvent::PromiseDurable)
    }

    /// Asserts the invariants that hold between steps.
    pub(crate) fn check_invariants<P: Probe>(&self, probe: &P) {
        let open = match &self.phase {
            Phase::Opening { open, .. } => open,
            Phase::Ready(open) => {
                open.scrubber.check_invariants(probe);
                open
            }
            Phase::Reading(_) | Phase::SyncingDirectory { .. } | Phase::Stopped => return,
        };
        open.log.check_invariants(probe);
        open.snapshots.check_invariants(probe);
        contract!(
            probe,
            CorruptSnapshotIsNotRetained,
            open.corrupt_files
                .iter()
                .all(|ruin| !open.snapshots.is_retained(*ruin)),
            "a corrupt snapshot is counted among the retained snapshots"
        );
    }

    /// Returns the files in use that exist or may exist, or `None` until recovery has finished.
    pub(crate) fn known_files(&self) -> Option<Vec<FileName>> {
        let Phase::Ready(open) = &self.phase else {
            return None;
        };
        let mut files = open.log.files();
        files.extend(open.snapshots.files().chain(open.partial_snapshot.file()));
        files.extend(&open.corrupt_files);
        Some(files)
    }

    pub(crate) fn redundancy_losses(&self) -> &[RedundancyLoss] {
        &self.redundancy_losses
    }

    /// Returns the record that this version cannot decode, if one stopped recovery.
    pub(crate) const fn unsupported(&self) -> Option<Unsupported> {
        self.unsupported
    }

    /// Whether all requested records and promises are durable.
    pub(crate) fn is_idle(&self) -> bool {
        matches!(&self.phase, Phase::Ready(open) if open.log.is_idle())
    }

    /// Whether a corrupt file awaits a new snapshot, and the replica has been asked to take one.
    pub(crate) const fn needs_snapshot(&self) -> bool {
        matches!(&self.phase, Phase::Ready(open) if !open.corrupt_files.is_empty() && open.unreported_corrupt.is_empty())
    }

    /// Whether a snapshot is being written, awaits a retry, or has yet to be reported as saved.
    pub(crate) const fn is_saving_snapshot(&self) -> bool {
        matches!(&self.phase, Phase::Ready(open)
            if open.snapshots.is_saving() || matches!(open.repair, Some(Repair::Confirming { .. })))
    }

    /// Returns the approximate memory held by the store's buffers, in bytes.
    pub(crate) fn accounted_bytes(&self) -> u64 {
        match &self.phase {
            Phase::Reading(recovery) => recovery.accounted_bytes(),
            Phase::Opening { open, .. } | Phase::Ready(open) => {
                let snapshots = open.snapshot_reader.accounted_bytes()
                    + open.partial_snapshot.accounted_bytes();
                open.log.accounted_bytes() + snapshots
            }
            Phase::SyncingDirectory { .. } | Phase::Stopped => 0,
        }
    }

    /// Removes the superseded segments and opens the store, once the directory fsync has succeeded.
    fn on_directory_synced<P: Probe>(&mut self, disk: &mut Disk<'_>, probe: &mut P) {
        let Phase::SyncingDirectory { found, .. } =
            std::mem::replace(&mut self.phase, Phase::Stopped)
        else {
            return;
        };
        found
            .superseded_segments
            .iter()
            .for_each(|file| disk.remove(*file));
        self.open(*found, disk, probe);
    }

    fn open<P: Probe>(&mut self, mut found: RecoveredFiles, disk: &mut Disk<'_>, probe: &mut P) {
        let (config, copy) = (&self.config, found.promise);
        self.earlier_lease = copy.lease;
        let takes_tag = self.tags_founder || copy.incarnation == Incarnation::NEW_MEMBER;
        let incarnation = copy.incarnation.next_boot(self.tag.filter(|_| takes_tag));
        let id = self.nonce.map(|nonce| BootId { incarnation, nonce });
        self.boots = id.map(|id| continue_ledger(&found, id));
        let promise = PromiseCopy {
            boots: self
                .boots
                .as_ref()
                .map_or(BootLedger::EMPTY, |(history, peers)| {
                    BootLedger::new(history, peers, config.nodes)
                }),
            incarnation: injected::incarnation_not_kept(incarnation, &copy, probe),
            founders: self.tag.map_or(FounderDisks::NONE, |_| copy.founders),
            lease: copy.lease.max(self.lease),
            ..copy
        };
        let log = match found.ring.take() {
            Some(mut ring) => {
                ring.state.offer_salt(self.salt);
                AnyLog::Ring(Box::new(RingLog::open(config, *ring, promise, disk, probe)))
            }
            None => AnyLog::Files(Box::new(FileLog::open(
                config, &mut found, promise, disk, probe,
            ))),
        };
        let (identity, lost, newest) = (Identity::of(config), found.lost, found.snapshots.last());
        let kept = if lost.is_some() {
            &[]
        } else {
            &found.snapshots[..]
        };
        let mut snapshots = SnapshotFiles::open(identity, found.number, kept);
        snapshots.set_salvaged(lost.and(newest));
        let reread = found.reread;
        self.phase = Phase::Opening {
            open: OpenStore {
                is_log_open: false,
                snapshots,
                snapshot_reader: SnapshotReader::new(config.message_bytes),
                partial_snapshot: PartialSnapshot::new(identity, found.number),
                scrubber: Scrubber::new(config.scrub_interval, config.scrub_bytes),
                space: space::Space::new(log.window_in_use()),
                unreported_corrupt: Vec::new(),
                corrupt_files: found.corrupt_files,
                repair: lost.map(|_| Repair::Provisional { reread }),
                log,
            },
            recovered: Recovered {
                incarnation,
                promised: copy.promised,
                snapshot: None,
                records: found.log.records,
                torn: found.log.torn,
                lost,
                lost_is_chosen: found.lost_is_chosen,
            },
            snapshot: newest.map(|file| file.id),
            obsolete: found.obsolete_files,
            part: found.part,
            names_sync: None,
        };
    }

    fn become_ready(&mut self, now: Now, disk: &mut Disk<'_>) -> Option<StoreEvent> {
        let Phase::Opening {
            mut open,
            recovered,
            snapshot,
            obsolete,
            part,
            ..
        } = std::mem::replace(&mut self.phase, Phase::Stopped)
        else {
            return None;
        };
        for file in obsolete {
            disk.remove(file);
        }
        let durable = snapshot.map(|durable| durable.below);
        open.partial_snapshot
            .on_snapshot_durable(durable.unwrap_or_default(), disk);
        if let Some(part) = part {
            open.partial_snapshot.read(part, disk);
        }
        // A lost log is handled by the repair, which ends with a snapshot of its own.
        if recovered.lost.is_none() {
            open.unreported_corrupt.clone_from(&open.corrupt_files);
        }
        if !open.unreported_corrupt.is_empty() {
            // Corruption is only reported from a completion, and an idle node may have none for a
            // long time.
            disk.submit(DiskOp::SyncDir);
        }
        open.scrubber.schedule(now.mono);
        if let Some(reread) = open.repair.as_mut().and_then(Repair::reread) {
            reread.reread_later(now.mono);
        }
        self.phase = Phase::Ready(open);
        Some(StoreEvent::Ready(recovered, snapshot))
    }
}

mod injected;
mod open;
mod repair;
mod snapshots;
mod space;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::{ClusterId, NodeId};
    use crate::io::{Output, Outputs};
    use crate::log::disk::DiskState;
    use crate::log::fake_disk::FakeDisk;
    use crate::log::snapshot_file::SnapshotFile;
    use crate::log::snapshot_files::LogPosition;
    use crate::probe::FullProbe;
    use crate::snapshot::Snapshot;

    /// Checks the invariants of a recovered store before and after `act` modifies it.
    fn check_after(act: impl FnOnce(&mut OpenStore)) {
        let config = Config {
            scrub_interval: Span(1),
            ..Config::new(ClusterId(1), NodeId(0), 3)
        };
        let now = Now::default();
        let mut files = FakeDisk::with(format(&config));
        let (mut ops, mut out, mut probe) =
            (DiskState::default(), Outputs::new(), FullProbe::default());
        let mut store = Store::boot(&config, &mut Disk::new(&mut ops, &mut out));
        while !matches!(store.phase, Phase::Ready(_)) {
            let Output::Disk { op, what } = out.remove(0) else {
                panic!("expected only disk operations");
            };
            let result = files.run(&what);
            let mut disk = Disk::new(&mut ops, &mut out);
            store.on_disk(now, op, result, &mut disk, &mut probe);
        }
        let check = |store: &Store| {
            store.check_invariants(&probe);
            store.check_deadlines(now.mono, &probe);
        };
        check(&store);
        if let Phase::Ready(open) = &mut store.phase {
            act(open);
        }
        check(&store);
    }

    #[test]
    #[should_panic(expected = "contract StorageRetryDelayIsBounded")]
    fn distant_storage_timer_fails_an_assertion() {
        check_after(|open| open.scrubber.schedule(Mono(1 << 60)));
    }

    #[test]
    #[should_panic(expected = "contract CorruptSnapshotIsNotRetained")]
    fn retaining_a_corrupt_snapshot_fails_an_assertion() {
        check_after(|open| {
            let filed = SnapshotFile {
                number: 7,
                base: LogPosition::default(),
                id: Snapshot::new(Slot(1), vec![1]).id(),
            };
            let identity = Identity::of(&Config::new(ClusterId(1), NodeId(0), 3));
            open.snapshots = SnapshotFiles::open(identity, 8, &[filed]);
            open.corrupt_files.extend(open.snapshots.files());
        });
    }
}
