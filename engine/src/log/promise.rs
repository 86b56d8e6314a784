//! The two on-disk copies of the promise: their names, their format and their writer.
//!
//! [`PromiseWriter`] overwrites the copies in place, A before B, and reports a promise only when both are
//! synced. At boot and after every I/O error it creates a new pair and durably removes the older
//! ones, so no intact copy is ever lower than a promise that was sent.

use std::sync::Arc;

use synod_port::files::{DiskOp, FileName, OpId};

use crate::bugs::Bug;
use crate::config::SECTOR;
use crate::ids::{Ballot, DiskTag, Incarnation, NodeId};
use crate::log::backoff::Backoff;
use crate::log::boot_ledger::BootLedger;
use crate::log::disk::{Disk, DiskResult, Progress, Script};
use crate::log::founder_disks::FounderDisks;
use crate::log::identity::Identity;
use crate::log::scrub_target::{ExpectedContent, ScrubTarget};
use crate::log::sector::{self, u64_at};
use crate::log::segment::{UnknownFormat, number_in, numbered_name};
use crate::probe::Probe;
use crate::time::{Mono, Now, Span};
use crate::{contract, safety_contract};

const PREFIXES: [&str; 2] = ["promise-a-", "promise-b-"];

/// The copies, in the order in which they are written.
const COPIES: &[CopyId] = &[CopyId::A, CopyId::B];

/// Identifies one of the two copies.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum CopyId {
    A,
    B,
}

/// The content of a promise copy.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct PromiseCopy {
    pub identity: Identity,
    pub generation: u64,
    pub incarnation: Incarnation,
    pub promised: Ballot,
    /// The number of writes in this generation, from 1.
    pub writes: u64,
    /// The end of the synced log when the copy was written. A log that ends earlier is corrupt.
    pub synced: SyncedEnd,
    pub founders: FounderDisks,
    pub boots: BootLedger,
    /// The longest lease that this node may have granted and that may not have ended.
    pub lease: Span,
}

/// The end of the synced part of the log.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub(crate) struct SyncedEnd {
    /// The highest synced group, or 0.
    pub group: u64,
    /// The segment that holds it, or 0 if unknown.
    pub segment: u64,
}

impl PromiseCopy {
    /// Encodes the copy.
    pub(crate) fn sector(&self, which: CopyId) -> [u8; SECTOR] {
        let mut sector = [0; SECTOR];
        sector[4..8].copy_from_slice(sector::PROMISE_MAGIC);
        sector[8..16].copy_from_slice(&self.synced.group.to_le_bytes());
        sector[72..80].copy_from_slice(&self.synced.segment.to_le_bytes());
        self.identity.put(&mut sector);
        self.founders.put(&mut sector, self.identity.nodes);
        self.boots.put(&mut sector, self.identity.nodes);
        sector[504..].copy_from_slice(&self.lease.0.to_le_bytes());
        sector[16..24].copy_from_slice(&self.generation.to_le_bytes());
        sector[24..32].copy_from_slice(&self.incarnation.0.to_le_bytes());
        sector[32..40].copy_from_slice(&self.promised.round.to_le_bytes());
        sector[40..48].copy_from_slice(&self.writes.to_le_bytes());
        sector[48] = self.promised.node.0;
        // Only earlier versions read this byte.
        sector[50] = which as u8;
        sector::write_checksum(&mut sector);
        sector
    }

    /// Decodes a whole file. Returns `None` if the file is corrupt, or its generation does not
    /// match its name.
    ///
    /// Either copy is valid under either name, because a misdirected write of one over the other
    /// may be the only record of the latest promise.
    pub(crate) fn read(file: FileName, bytes: &[u8]) -> Option<Result<Self, UnknownFormat>> {
        let generation = generation_in(file)?;
        if !sector::has_valid_checksum(bytes) {
            return None;
        }
        if &bytes[4..8] != sector::PROMISE_MAGIC {
            return sector::has_unknown_magic(bytes).then_some(Err(UnknownFormat));
        }
        let copy = Self::fields_of(bytes);
        (copy.generation == generation).then_some(Ok(copy))
    }

    /// Decodes the fields of a verified sector.
    pub(crate) fn fields_of(bytes: &[u8]) -> Self {
        let identity = Identity::read(bytes);
        Self {
            identity,
            founders: FounderDisks::read(bytes, identity.nodes),
            boots: BootLedger::read(bytes, identity.nodes),
            lease: Span(u64_at(bytes, 504)),
            generation: u64_at(bytes, 16),
            incarnation: Incarnation(u64_at(bytes, 24)),
            promised: Ballot {
                round: u64_at(bytes, 32),
                node: NodeId(bytes[48]),
            },
            writes: u64_at(bytes, 40),
            synced: SyncedEnd {
                group: u64_at(bytes, 8),
                segment: u64_at(bytes, 72),
            },
        }
    }
}

/// Returns the file name of a copy.
pub(crate) fn copy_name(which: CopyId, generation: u64) -> FileName {
    numbered_name(PREFIXES[which as usize], generation)
}

/// Returns the file names of both copies.
pub(crate) fn pair(generation: u64) -> [FileName; 2] {
    [CopyId::A, CopyId::B].map(|which| copy_name(which, generation))
}

/// Returns the generation in `file`, if it is the name of a copy.
pub(crate) fn generation_in(file: FileName) -> Option<u64> {
    PREFIXES.iter().find_map(|prefix| number_in(file, prefix))
}

/// Makes promises durable in both copies.
#[derive(Clone, Debug)]
pub(crate) struct PromiseWriter {
    /// The content of the copies once the running write has completed.
    copy: PromiseCopy,
    /// The cached file names of the current pair.
    pair: [FileName; 2],
    /// The highest promise that is durable and may be sent.
    durable: Ballot,
    /// The highest promise that was requested during another write.
    requested: Option<Ballot>,
    /// The end of the synced log, for the next write of the copies.
    synced: SyncedEnd,
    /// The value of `synced` that is durable in every copy.
    recorded_end: SyncedEnd,
    /// Whether `copy` has a founder's disk or a boot ledger that no write has included yet.
    has_news_of_peers: bool,
    state: WriterState,
    /// The files that stay valid until a new pair is durable, and are then removed.
    old: Vec<FileName>,
    /// The files of a failed attempt to create a pair. The next attempt removes them first, so
    /// there are at most two.
    leftovers: Vec<FileName>,
    backoff: Backoff,
}

#[derive(Clone, Debug)]
enum WriterState {
    Idle,
    /// Overwriting the current pair.
    Updating(Script),
    /// Creating a new pair.
    Renewing(Script),
    /// Backing off after a failed attempt to create a pair.
    AwaitingRenewal,
    /// Removing the older pairs, now that the new pair is durable.
    RemovingOld(Script),
    /// Backing off after a failed attempt to remove the older pairs.
    AwaitingRemoval,
}

/// Reports that this promise is durable.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct DurablePromise(pub Ballot);

impl PromiseWriter {
    /// Starts to create this boot's pair from `copy`, with the next generation, to replace the
    /// `old` files. [`on_disk`](Self::on_disk) reports when that is durable. Two of the `unreported` ones go first, so
    /// a crash loop needs no further space.
    pub(crate) fn open<P: Probe>(
        copy: PromiseCopy,
        mut old: Vec<FileName>,
        unreported: &[FileName],
        disk: &mut Disk<'_>,
        probe: &mut P,
    ) -> Self {
        let leftovers: Vec<_> = unreported.iter().copied().take(2).collect();
        old.retain(|file| !leftovers.contains(file));
        let mut keeper = Self {
            copy,
            pair: pair(copy.generation),
            durable: Ballot::ZERO,
            requested: None,
            synced: copy.synced,
            recorded_end: SyncedEnd::default(),
            has_news_of_peers: false,
            state: WriterState::Idle,
            old,
            leftovers,
            backoff: Backoff::default(),
        };
        keeper.renew(disk, probe);
        keeper
    }

    /// Makes a promise durable, together with the end of the synced log. Returns `Some` if the
    /// promise is already durable.
    pub(crate) fn promise<P: Probe>(
        &mut self,
        ballot: Ballot,
        synced: SyncedEnd,
        disk: &mut Disk<'_>,
        probe: &mut P,
    ) -> Option<DurablePromise> {
        safety_contract!(
            probe,
            PromiseMonotonic,
            ballot >= self.durable,
            "promise {} was requested, which is below the durable promise {}",
            ballot,
            self.durable
        );
        if ballot <= self.durable {
            return Some(DurablePromise(self.durable));
        }
        self.requested = self.requested.max(Some(ballot));
        self.synced = synced;
        if matches!(self.state, WriterState::Idle) {
            self.start_update(disk, probe);
        }
        None
    }

    /// Records a new end of the synced log in the copies.
    pub(crate) fn record_log_end<P: Probe>(
        &mut self,
        synced: SyncedEnd,
        disk: &mut Disk<'_>,
        probe: &mut P,
    ) {
        self.synced = synced;
        if matches!(self.state, WriterState::Idle) {
            self.start_update(disk, probe);
        }
    }

    /// Returns the disk by which this node knows the founder at `node`.
    pub(crate) fn founder_disk(&self, node: NodeId) -> Option<DiskTag> {
        self.copy.founders.get(node)
    }

    /// Records the disk of a founder, unless one is known. Before the first promise, the write of
    /// that promise is early enough.
    pub(crate) fn remember_founder<P: Probe>(
        &mut self,
        node: NodeId,
        tag: DiskTag,
        disk: &mut Disk<'_>,
        probe: &mut P,
    ) {
        if self.founder_disk(node).is_some() {
            return;
        }
        self.copy.founders.insert(node, tag);
        self.has_news_of_peers = true;
        if self.is_idle() && self.durable > Ballot::ZERO {
            self.start_update(disk, probe);
        }
    }

    /// Replaces the boot ledger in the copies.
    pub(crate) fn save_boots<P: Probe>(
        &mut self,
        boots: &BootLedger,
        disk: &mut Disk<'_>,
        probe: &mut P,
    ) {
        self.copy.boots = *boots;
        self.has_news_of_peers = true;
        if self.is_idle() {
            self.start_update(disk, probe);
        }
    }

    /// Sets the lease length that the next write of the copies records.
    pub(crate) const fn set_lease(&mut self, lease: Span) {
        self.copy.lease = lease;
    }

    /// Whether every copy durably records that the log is synced up to `end`.
    pub(crate) fn has_recorded(&self, end: SyncedEnd) -> bool {
        self.recorded_end >= end
    }

    /// Returns the copies to scrub: both, or none while they are being written.
    pub(crate) fn scrub_targets(&self) -> impl Iterator<Item = ScrubTarget> + use<> {
        let holds = ExpectedContent::Promise(self.copy.writes);
        let files = self.is_idle().then_some(self.pair);
        files.into_iter().flatten().map(move |file| ScrubTarget {
            file,
            content: holds.clone(),
        })
    }

    /// Replaces the pair after the scrubber found `file` corrupt. Does nothing and returns `false`
    /// if the pair has been written since its write counter was `writes`.
    pub(crate) fn replace<P: Probe>(
        &mut self,
        file: FileName,
        writes: u64,
        disk: &mut Disk<'_>,
        probe: &mut P,
    ) -> bool {
        let is_current = self.is_idle() && self.copy.writes == writes && self.pair.contains(&file);
        if is_current {
            self.renew(disk, probe);
        }
        is_current
    }

    /// Handles a completion, and returns the promise if it has become durable. Ignores the
    /// operations of other components.
    pub(crate) fn on_disk<P: Probe>(
        &mut self,
        now: Now,
        op: OpId,
        result: &DiskResult,
        disk: &mut Disk<'_>,
        probe: &mut P,
    ) -> Option<DurablePromise> {
        match &mut self.state {
            WriterState::Updating(script) => match script.on_disk(op, result, disk)? {
                Progress::Step(step) => return injected::promise_before_fsync(self, step, probe),
                Progress::Done => return self.on_durable(disk, probe),
                Progress::Failed(_) => self.renew(disk, probe),
            },
            WriterState::Renewing(script) => match script.on_disk(op, result, disk)? {
                Progress::Step(_) => (),
                Progress::Done => {
                    self.leftovers.clear();
                    self.remove_old_pairs(disk);
                }
                Progress::Failed(at) => {
                    self.on_renewal_failed(at);
                    self.backoff.start(now.mono);
                }
            },
            WriterState::RemovingOld(script) => match script.on_disk(op, result, disk)? {
                Progress::Step(_) => (),
                Progress::Done => {
                    self.old = self.pair.to_vec();
                    self.backoff.reset();
                    return self.on_durable(disk, probe);
                }
                Progress::Failed(_) => {
                    self.state = WriterState::AwaitingRemoval;
                    self.backoff.start(now.mono);
                }
            },
            WriterState::Idle | WriterState::AwaitingRenewal | WriterState::AwaitingRemoval => (),
        }
        None
    }

    /// Retries a failed step if its backoff has expired.
    pub(crate) fn on_deadline<P: Probe>(&mut self, now: Now, disk: &mut Disk<'_>, probe: &mut P) {
        if self.backoff.take_expired(now.mono) {
            match self.state {
                WriterState::AwaitingRemoval => self.remove_old_pairs(disk),
                _ => self.renew(disk, probe),
            }
        }
    }

    pub(crate) const fn deadline(&self) -> Option<Mono> {
        self.backoff.until()
    }

    /// Whether no write is running or awaiting a retry.
    pub(crate) const fn is_idle(&self) -> bool {
        matches!(self.state, WriterState::Idle)
    }

    /// Asserts the invariants that hold between steps. `first_group` is the first group of the last
    /// segment that has a synced group; the copies must record at least that group.
    pub(crate) fn check_invariants<P: Probe>(&self, first_group: u64, probe: &P) {
        let is_backing_off = matches!(
            self.state,
            WriterState::AwaitingRenewal | WriterState::AwaitingRemoval
        );
        contract!(
            probe,
            FailedPromiseWriteIsRetried,
            !is_backing_off || self.backoff.until().is_some(),
            "a write of the promise failed, but no retry is scheduled"
        );
        contract!(
            probe,
            FailedPromiseFilesAreBounded,
            self.leftovers.len() <= 2,
            "{} promise files of failed attempts remain, more than one pair",
            self.leftovers.len()
        );
        contract!(
            probe,
            MissingLastSegmentIsDetectable,
            self.synced.group >= first_group,
            "the last segment starts at group {first_group}, but the promise records only group {}",
            self.synced.group
        );
    }

    /// Marks the completed write as durable, and starts the next one if a request is waiting.
    fn on_durable<P: Probe>(
        &mut self,
        disk: &mut Disk<'_>,
        probe: &mut P,
    ) -> Option<DurablePromise> {
        let settled = self.copy.promised;
        safety_contract!(
            probe,
            DurablePromiseMonotonic,
            settled >= self.durable,
            "promise {settled} became durable after the higher promise {}",
            self.durable
        );
        contract!(
            probe,
            NewPromisePairReplacesCurrent,
            self.old == self.pair,
            "a new promise pair would replace {:?}, but the current pair is {:?}",
            self.old,
            self.pair
        );
        self.durable = self.copy.promised;
        self.recorded_end = self.copy.synced;
        self.state = WriterState::Idle;
        self.requested = self.requested.filter(|ballot| *ballot > self.durable);
        if self.requested.is_some() || self.copy.synced < self.synced || self.has_news_of_peers {
            self.start_update(disk, probe);
        }
        Some(DurablePromise(self.durable))
    }

    /// Updates `copy` with the waiting promise and log end, for the next write.
    fn stage_next_write(&mut self) {
        self.copy.promised = self
            .requested
            .take()
            .unwrap_or(Ballot::ZERO)
            .max(self.copy.promised);
        self.copy.writes += 1;
        self.has_news_of_peers = false;
        self.copy.synced = self.synced;
    }

    fn start_update<P: Probe>(&mut self, disk: &mut Disk<'_>, probe: &mut P) {
        contract!(
            probe,
            OneWriteAtATime,
            matches!(self.state, WriterState::Idle),
            "a promise write started while the promise files were being written or removed"
        );
        self.stage_next_write();
        let mut ops = Vec::with_capacity(4);
        for which in injected::redundant_copies_one_write(COPIES, probe) {
            if injected::promise_raises_one_copy(*which, probe) {
                continue;
            }
            ops.push(self.write(*which));
            if probe.flip(Bug::HardstateFileUnsynced, true, false) {
                ops.push(DiskOp::Sync(self.pair[*which as usize]));
            }
        }
        self.state = WriterState::Updating(Script::start(ops, disk));
    }

    fn renew<P: Probe>(&mut self, disk: &mut Disk<'_>, probe: &mut P) {
        self.copy.generation += 1;
        self.pair = pair(self.copy.generation);
        self.copy.writes = 0;
        self.stage_next_write();
        let mut ops: Vec<_> = self.leftovers.iter().copied().map(DiskOp::Remove).collect();
        for which in injected::redundant_copies_one_write(COPIES, probe) {
            let file = self.pair[*which as usize];
            // The pool may supply a longer file.
            let length = SECTOR as u64;
            ops.extend([DiskOp::Create(file), DiskOp::Truncate { file, length }]);
            ops.extend([self.write(*which), DiskOp::Sync(file)]);
        }
        if probe.flip(Bug::PromisePairUnnamed, true, false) {
            ops.push(DiskOp::SyncDir);
        }
        self.state = WriterState::Renewing(Script::start(ops, disk));
    }

    /// Notes the files that a failure at step `at` left behind, for the next attempt to remove. The
    /// older pairs must stay until a new pair is durable.
    fn on_renewal_failed(&mut self, at: usize) {
        let leftover_count = self.leftovers.len();
        self.leftovers.drain(..at.min(leftover_count));
        if at >= leftover_count {
            self.leftovers.extend(self.pair);
        }
        self.state = WriterState::AwaitingRenewal;
    }

    fn remove_old_pairs(&mut self, disk: &mut Disk<'_>) {
        let mut ops: Vec<_> = self.old.iter().copied().map(DiskOp::Remove).collect();
        ops.push(DiskOp::SyncDir);
        self.state = WriterState::RemovingOld(Script::start(ops, disk));
    }

    /// Returns the promise files that exist or may exist.
    pub(crate) fn all_files(&self) -> impl Iterator<Item = FileName> {
        let others = self.old.iter().chain(&self.leftovers).copied();
        self.pair.into_iter().chain(others)
    }

    fn write(&self, which: CopyId) -> DiskOp {
        DiskOp::Write {
            file: self.pair[which as usize],
            offset: 0,
            data: Arc::from(self.copy.sector(which)),
        }
    }
}

mod injected;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::io::Output;
    use crate::log::disk::DiskState;
    use crate::probe::FullProbe;
    use crate::tests::ballot;

    use synod_port::files::DiskOk;

    const COPY: PromiseCopy = PromiseCopy {
        founders: FounderDisks::NONE,
        boots: BootLedger::EMPTY,
        lease: Span(0),
        identity: Identity::EXAMPLE,
        generation: 3,
        incarnation: Incarnation(4),
        promised: ballot(5, 1),
        writes: 6,
        synced: SyncedEnd {
            group: 7,
            segment: 2,
        },
    };

    #[test]
    fn copy_is_valid_under_either_name_of_its_generation() {
        let bytes = COPY.sector(CopyId::B);
        assert_eq!(
            PromiseCopy::read(copy_name(CopyId::B, 3), &bytes),
            Some(Ok(COPY))
        );
        assert_eq!(
            PromiseCopy::read(copy_name(CopyId::A, 3), &bytes),
            Some(Ok(COPY))
        );
        assert_eq!(PromiseCopy::read(copy_name(CopyId::B, 4), &bytes), None);
    }

    #[test]
    fn bit_flip_or_wrong_length_is_detected() {
        let mut bytes = COPY.sector(CopyId::A).to_vec();
        let file = copy_name(CopyId::A, 3);
        for at in 0..SECTOR * 8 {
            bytes[at / 8] ^= 1 << (at % 8);
            assert_eq!(PromiseCopy::read(file, &bytes), None, "bit {at}");
            bytes[at / 8] ^= 1 << (at % 8);
        }
        assert_eq!(PromiseCopy::read(file, &bytes[..SECTOR - 1]), None);
        bytes.push(0);
        assert_eq!(PromiseCopy::read(file, &bytes), None);
    }

    #[test]
    fn promise_requested_during_a_write_is_written_next() {
        let (mut ops, mut out, mut probe) =
            (DiskState::default(), Vec::new(), FullProbe::default());
        let mut disk = Disk::new(&mut ops, &mut out);
        let mut keeper = PromiseWriter::open(COPY, Vec::new(), &[], &mut disk, &mut probe);
        let now = Now::default();
        let mut kept = Vec::new();
        while !out.is_empty() {
            let Output::Disk { op, .. } = out.remove(0) else {
                panic!("expected only disk operations");
            };
            let mut disk = Disk::new(&mut ops, &mut out);
            let done = Ok(DiskOk::Done);
            let event = keeper.on_disk(now, op, &done, &mut disk, &mut probe);
            kept.extend(event.map(|DurablePromise(ballot)| ballot.round));
            if event == Some(DurablePromise(COPY.promised)) {
                for round in [6, 7] {
                    let ballot = ballot(round, 1);
                    keeper.promise(ballot, COPY.synced, &mut disk, &mut probe);
                }
            }
        }
        assert_eq!(kept, [5, 6, 7]);
    }

    /// Runs `act` on a [`PromiseWriter`] that has just started to create its pair.
    fn keeper(act: impl FnOnce(&mut PromiseWriter, &mut Disk<'_>, &mut FullProbe)) {
        let (mut ops, mut out, mut probe) =
            (DiskState::default(), Vec::new(), FullProbe::default());
        let mut disk = Disk::new(&mut ops, &mut out);
        let mut keeper = PromiseWriter::open(COPY, Vec::new(), &[], &mut disk, &mut probe);
        act(&mut keeper, &mut disk, &mut probe);
    }

    #[test]
    #[should_panic(expected = "contract OneWriteAtATime")]
    fn concurrent_promise_writes_fail_an_assertion() {
        keeper(PromiseWriter::start_update);
    }

    #[test]
    #[should_panic(expected = "contract NewPromisePairReplacesCurrent")]
    fn pair_not_marked_for_replacement_fails_an_assertion() {
        keeper(|keeper, disk, probe| {
            keeper.on_durable(disk, probe);
        });
    }

    #[test]
    #[should_panic(expected = "contract FailedPromiseWriteIsRetried")]
    fn failed_write_without_a_retry_fails_an_assertion() {
        keeper(|keeper, _, probe| {
            keeper.check_invariants(7, probe);
            keeper.state = WriterState::AwaitingRenewal;
            keeper.check_invariants(7, probe);
        });
    }

    #[test]
    #[should_panic(expected = "contract FailedPromiseFilesAreBounded")]
    fn two_leftover_pairs_fail_an_assertion() {
        keeper(|keeper, _, probe| {
            keeper.leftovers = [keeper.pair, keeper.pair].concat();
            keeper.check_invariants(7, probe);
        });
    }

    #[test]
    #[should_panic(expected = "contract MissingLastSegmentIsDetectable")]
    fn segment_not_recorded_in_the_promise_fails_an_assertion() {
        keeper(|keeper, _, probe| keeper.check_invariants(8, probe));
    }

    #[test]
    #[should_panic(expected = "contract DurablePromiseMonotonic")]
    fn decreasing_durable_promise_fails_an_assertion() {
        keeper(|keeper, disk, probe| {
            keeper.durable = ballot(6, 0);
            keeper.on_durable(disk, probe);
        });
    }
}
