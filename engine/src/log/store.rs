//! All files of a node behind one door: recovery first, then the log's writer and the promise's
//! keeper.

use std::sync::Arc;

use synod_port::files::{DiskError, DiskOp, FileName, OpId};

use self::open::Open;
use self::repair::Repair;
use self::space_state::Space;
pub(crate) use self::space_state::{Compaction, SpaceLevel};
use crate::bugs::Bug;
use crate::config::Config;
use crate::contract;
use crate::effects::Rewritten;
use crate::ids::{Ballot, Incarnation, Lsn, Slot};
use crate::io::{Halt, Unsupported};
use crate::log::archive::Archive;
use crate::log::backoff::{Backoff, LONGEST};
use crate::log::disk::{Disk, Ended};
use crate::log::fetched::{self, Fetched};
use crate::log::identity::Identity;
use crate::log::promise::{Copy, Keeper, Kept, SyncedEnd, Which, copy_name};
use crate::log::recovery::{Found, Recovery};
use crate::log::reserve::Reserve;
use crate::log::scrub::Scrubber;
use crate::log::segment::{Grid, name, number_in, sectors_of};
use crate::log::writer::{Start, Writer};
use crate::probe::Probe;
use crate::record::Record;
use crate::recovered::Recovered;
use crate::snapshot::{Name, Part, Snapshot};
use crate::time::{Mono, Now, Span, earlier};

/// The files of a node.
#[derive(Clone, Debug)]
pub(crate) struct Store {
    identity: Identity,
    sectors: u32,
    grid: Grid,
    scrub_interval: Span,
    scrub_bytes: u32,
    phase: Phase,
    /// The record that stopped recovery.
    unsupported: Option<Unsupported>,
}

#[derive(Clone, Debug)]
enum Phase {
    Reading(Recovery),
    /// The directory is being synced, as [`Found::needs_durable_names`] asks.
    Settling {
        sync: OpId,
        backoff: Backoff,
        found: Box<Found>,
    },
    /// What was found is being written anew; nothing is answered yet.
    Opening {
        open: Open,
        recovered: Recovered,
        /// Files that nothing rests on once all of this is durable, names and all.
        litter: Vec<FileName>,
        /// The number of a file with parts of a snapshot.
        part: Option<u64>,
        /// A directory sync that lets the older snapshot make room on a full disk.
        names_sync: Option<OpId>,
        log: bool,
        promise: bool,
    },
    Ready(Open),
    Stopped,
}

/// What the files have to tell.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Told {
    /// Recovery is over.
    Ready(Recovered),
    /// All records of this boot up to this one are durable.
    Durable(Lsn),
    /// A promise of this ballot is durable.
    Promised(Ballot),
    /// A snapshot of all slots below this one is durable.
    Saved(Slot),
    /// A file is damaged, and a new snapshot of all slots below this one makes up for it.
    Damaged(Slot),
    /// Much of the log is waste: the open slots are to be rewritten, and a snapshot taken.
    Crowded,
    /// A peer was sending this snapshot when the node stopped, and these are its first bytes.
    Begun(Name, Vec<u8>),
    /// Files that were unreadable at boot have been read. Every record that is still missing from these was for
    /// a slot that they show to be chosen.
    Reread {
        snapshot: Option<Snapshot>,
        records: Vec<Record>,
    },
    /// The disk has run out of space, or has enough again.
    Space(SpaceLevel),
    /// Disk space is low, and a local snapshot would free some. No other snapshot is being written any more.
    Compact,
    /// Disk space is low. The replica answers with [`Store::on_open_bytes`].
    MeasureOpenSlots,
    /// The node has to stop.
    Halt(Halt),
}

/// The files of a node that has never run.
pub(crate) fn format(config: &Config) -> Vec<(FileName, Vec<u8>)> {
    let identity = Identity::of(config);
    let copy = Copy {
        identity,
        generation: 0,
        incarnation: Incarnation(0),
        promised: Ballot::ZERO,
        writes: 1,
        synced: SyncedEnd::default(),
    };
    [Which::A, Which::B]
        .map(|which| (copy_name(which, 0), copy.sector(which).to_vec()))
        .to_vec()
}

impl Store {
    /// Starts a boot.
    pub(crate) fn boot(config: &Config, disk: &mut Disk<'_>) -> Self {
        let identity = Identity::of(config);
        let sectors = sectors_of(config);
        Self {
            identity,
            sectors,
            grid: Grid::of(config),
            scrub_interval: config.scrub_interval,
            scrub_bytes: config.scrub_bytes,
            phase: Phase::Reading(Recovery::start(identity, sectors, disk)),
            unsupported: None,
        }
    }

    /// Takes a completion.
    pub(crate) fn on_disk<P: Probe>(
        &mut self,
        now: Now,
        op: OpId,
        ended: Ended,
        disk: &mut Disk<'_>,
        probe: &mut P,
    ) -> Option<Told> {
        disk.on_disk(now.mono, op, &ended);
        match &mut self.phase {
            Phase::Reading(recovery) => match recovery.on_disk(now, op, ended, disk, probe)? {
                Ok(found) if !found.needs_durable_names() => {
                    self.open(found, disk, probe);
                    None
                }
                Ok(found) => {
                    self.phase = Phase::Settling {
                        sync: disk.submit(DiskOp::SyncDir),
                        backoff: Backoff::default(),
                        found: Box::new(found),
                    };
                    None
                }
                Err(halt) => {
                    self.unsupported = recovery.unsupported();
                    self.phase = Phase::Stopped;
                    Some(Told::Halt(halt))
                }
            },
            Phase::Settling { sync, backoff, .. } => {
                match ended {
                    _ if *sync != op => {}
                    Ok(_) => self.settle(disk, probe),
                    Err(_) => backoff.wait(now.mono),
                }
                None
            }
            Phase::Opening {
                open,
                part,
                names_sync,
                log,
                promise,
                litter,
                ..
            } => {
                if ended == Err(DiskError::NoSpace) {
                    if let Some(part) = part.take() {
                        disk.remove(name(fetched::PREFIX, part));
                    }
                    // Recovery has just succeeded without these files.
                    if open.repair.is_none() {
                        open.ruins.drain(..).for_each(|file| disk.remove(file));
                    }
                    names_sync.get_or_insert_with(|| disk.submit(DiskOp::SyncDir));
                }
                if names_sync.take_if(|sync| *sync == op).is_some() && ended.is_ok() {
                    open.keep_newest_snapshot_only(disk);
                    // Later segments may void groups until the new segment does.
                    let first = open.archive.newest().1.segment;
                    let is_unused = |file: &mut FileName| {
                        number_in(*file, "log-").is_none_or(|segment| segment < first)
                    };
                    litter
                        .extract_if(.., is_unused)
                        .for_each(|file| disk.remove(file));
                }
                match open.on_disk(now, op, &ended, disk, probe)? {
                    Told::Promised(_) => *promise = true,
                    _ => *log = true,
                }
                let all = *log && *promise;
                if probe.flip(Bug::ReadyBeforeLogReopens, all, *promise) {
                    contract!(
                        probe,
                        NothingIsPendingOnceReady,
                        open.writer.is_idle(),
                        "takes part while its log is still written anew"
                    );
                    self.ready(now, disk)
                } else {
                    None
                }
            }
            Phase::Ready(open) => {
                if ended == Err(DiskError::NoSpace) {
                    // The next `poll` decides whether the log or a snapshot gets the released space.
                    open.writer.pause();
                }
                let told = open.on_disk(now, op, &ended, disk, probe);
                if let Some(Told::Halt(_)) = told {
                    let reread = open.repair.as_mut().and_then(Repair::reread);
                    self.unsupported = reread.and_then(|reread| reread.unsupported());
                }
                told
            }
            Phase::Stopped => None,
        }
    }

    /// Returns news that no single completion reports. Call it after each step, until it returns `None`.
    #[inline]
    pub(crate) fn poll<P: Probe>(
        &mut self,
        compaction: Compaction,
        disk: &mut Disk<'_>,
        probe: &mut P,
    ) -> Option<Told> {
        let Phase::Ready(open) = &mut self.phase else {
            return None;
        };
        open.finish_repair()
            .or_else(|| open.manage_space(compaction, disk, probe))
    }

    /// Takes the size of the replica's open slots, in answer to [`Told::MeasureOpenSlots`].
    pub(crate) fn on_open_bytes(&mut self, bytes: u64) {
        if let Phase::Ready(open) = &mut self.phase {
            open.plan_rewrite(bytes);
        }
    }

    /// Does what was put off until now.
    pub(crate) fn on_deadline<P: Probe>(&mut self, now: Now, disk: &mut Disk<'_>, probe: &mut P) {
        disk.on_deadline(now.mono);
        match &mut self.phase {
            Phase::Reading(recovery) => recovery.on_deadline(now, disk),
            Phase::Opening { open, .. } | Phase::Ready(open) => {
                open.writer.on_deadline(now, disk, probe);
                open.keeper.on_deadline(now, disk, probe);
                open.archive.on_deadline(now, disk);
                open.space.reserve.on_deadline(now.mono, disk);
                open.scrub(now.mono, disk);
                if let Some(reread) = open.repair.as_mut().and_then(Repair::reread) {
                    reread.on_deadline(now, disk);
                }
            }
            Phase::Settling { sync, backoff, .. } => {
                if backoff.over(now.mono) {
                    *sync = disk.submit(DiskOp::SyncDir);
                }
            }
            Phase::Stopped => (),
        }
    }

    /// When the files want to be woken.
    #[inline]
    pub(crate) fn deadline(&self) -> Option<Mono> {
        let [log, promises, snapshots, scrubbing] = self.alarms();
        earlier(earlier(log, promises), earlier(snapshots, scrubbing))
    }

    #[inline]
    fn alarms(&self) -> [Option<Mono>; 4] {
        match &self.phase {
            Phase::Reading(recovery) => [recovery.deadline(), None, None, None],
            Phase::Opening { open, .. } | Phase::Ready(open) => [
                open.writer.deadline(),
                open.keeper.deadline(),
                earlier(open.archive.deadline(), open.space.reserve.deadline()),
                earlier(
                    open.scrubber.deadline(),
                    open.repair.as_ref().and_then(Repair::deadline),
                ),
            ],
            Phase::Settling { backoff, .. } => [backoff.until(), None, None, None],
            Phase::Stopped => [None; 4],
        }
    }

    /// Holds that nobody waits for long before the next attempt: a disk that works again is used again.
    pub(crate) fn wakes_in_time<P: Probe>(&self, now: Mono, probe: &P) {
        if !probe.contracts() {
            return;
        }
        let last = now + Span(LONGEST.0.max(self.scrub_interval.0));
        let alarms = self.alarms();
        contract!(
            probe,
            DisksAreTriedAgainSoon,
            alarms.iter().flatten().all(|alarm| *alarm <= last),
            "at {now:?} the files wake up at {alarms:?}"
        );
    }

    /// Appends records, oldest first; only once recovery is over.
    pub(crate) fn append<P: Probe>(
        &mut self,
        records: impl Iterator<Item = Record>,
        disk: &mut Disk<'_>,
        probe: &mut P,
    ) {
        if let Phase::Ready(open) = &mut self.phase {
            records.for_each(|record| open.writer.append(record));
            open.writer.pump(disk, probe);
        }
    }

    /// The records that are appended next make up for earlier ones; only once recovery is over.
    pub(crate) fn rewrites(&mut self, rewritten: Rewritten) {
        if let Phase::Ready(open) = &mut self.phase {
            open.writer.rewrites(rewritten);
        }
    }

    /// Makes a promise durable; told at once when it is already. Only once recovery is over.
    pub(crate) fn promise<P: Probe>(
        &mut self,
        ballot: Ballot,
        disk: &mut Disk<'_>,
        probe: &mut P,
    ) -> Option<Told> {
        let Phase::Ready(open) = &mut self.phase else {
            return None;
        };
        open.keeper
            .promise(ballot, open.synced_end(), disk, probe)
            .map(|Kept(ballot)| Told::Promised(ballot))
    }

    /// Makes a snapshot durable, in place of one that is not yet, and cuts the log behind it; only once
    /// recovery is over.
    pub(crate) fn save<P: Probe>(
        &mut self,
        snapshot: Snapshot,
        disk: &mut Disk<'_>,
        probe: &mut P,
    ) {
        if let Phase::Ready(open) = &mut self.phase {
            let base = open.writer.base(snapshot.below, probe);
            open.archive.save(snapshot, base, disk, probe);
        }
    }

    /// Keeps parts of a snapshot that a peer sends; only once recovery is over.
    pub(crate) fn keep(&mut self, part: &Part, disk: &mut Disk<'_>) {
        if let Phase::Ready(open) = &mut self.phase
            && !open.space.is_low()
        {
            open.fetched.keep(part, disk);
        }
    }

    /// Holds what is true between any two steps.
    pub(crate) fn holds_together<P: Probe>(&self, probe: &P) {
        let open = match &self.phase {
            Phase::Opening { open, .. } => open,
            Phase::Ready(open) => {
                open.scrubber.holds_together(probe);
                open
            }
            Phase::Reading(_) | Phase::Settling { .. } | Phase::Stopped => return,
        };
        open.writer.holds_together(probe);
        let begun = open.writer.last_begun().filter(|_| open.repair.is_none());
        open.keeper.holds_together(begun.unwrap_or(0), probe);
        open.archive.holds_together(probe);
        contract!(
            probe,
            WhatIsDamagedDoesNotCount,
            open.ruins.iter().all(|ruin| !open.archive.counts(*ruin)),
            "a damaged snapshot counts as one that is kept"
        );
    }

    /// The files that there are, or may be, as far as they are known; none before recovery is over.
    pub(crate) fn known_files(&self) -> Option<Vec<FileName>> {
        let Phase::Ready(open) = &self.phase else {
            return None;
        };
        let Open {
            writer,
            keeper,
            archive,
            fetched,
            ruins,
            space,
            ..
        } = open;
        let files = writer.files().chain(keeper.all_files());
        let files = files.chain(archive.files()).chain(fetched.file());
        let files = files.chain(space.reserve.file());
        Some(files.chain(ruins.iter().copied()).collect())
    }

    /// The record that this version cannot decode, if one stopped recovery.
    pub(crate) const fn unsupported(&self) -> Option<Unsupported> {
        self.unsupported
    }

    /// Whether all records and promises that were asked for are durable.
    pub(crate) fn is_idle(&self) -> bool {
        matches!(&self.phase, Phase::Ready(open) if open.writer.is_idle() && open.keeper.is_idle())
    }

    /// Whether a file is damaged that only another snapshot makes up for, and that was told.
    pub(crate) const fn needs_snapshot(&self) -> bool {
        matches!(&self.phase, Phase::Ready(open) if !open.ruins.is_empty() && open.damaged.is_empty())
    }

    /// Whether a snapshot is on its way to the disk, or waits for another attempt.
    pub(crate) const fn saves(&self) -> bool {
        matches!(&self.phase, Phase::Ready(open)
            if open.archive.saves() || matches!(open.repair, Some(Repair::Confirming { .. })))
    }

    /// Roughly the bytes that are held for the files.
    pub(crate) fn accounted_bytes(&self) -> u64 {
        match &self.phase {
            Phase::Reading(recovery) => recovery.accounted_bytes(),
            Phase::Opening { open, .. } | Phase::Ready(open) => {
                let snapshots = open.archive.accounted_bytes() + open.fetched.accounted_bytes();
                open.writer.accounted_bytes() + snapshots
            }
            Phase::Settling { .. } | Phase::Stopped => 0,
        }
    }

    /// All names are durable, so the spent files can make room at once.
    fn settle<P: Probe>(&mut self, disk: &mut Disk<'_>, probe: &mut P) {
        let Phase::Settling { found, .. } = std::mem::replace(&mut self.phase, Phase::Stopped)
        else {
            return;
        };
        found.spent.iter().for_each(|file| disk.remove(*file));
        self.open(*found, disk, probe);
    }

    fn open<P: Probe>(&mut self, found: Found, disk: &mut Disk<'_>, probe: &mut P) {
        let Found {
            copy,
            promises,
            log,
            snapshots,
            spent: _,
            litter,
            ruins,
            lost,
            lost_is_chosen,
            reread,
            part,
            reserve,
            number,
        } = found;
        let incarnation = Incarnation(copy.incarnation.0 + 1);
        let recovered = Recovered {
            incarnation,
            promised: copy.promised,
            snapshot: snapshots.last().map(|filed| filed.snapshot.clone()),
            records: log.records,
            torn: log.torn,
            lost,
            lost_is_chosen,
        };
        let carried = !log.above.is_empty();
        let above = if probe.flip(Bug::RecoveredTailNotRewritten, false, carried) {
            [].into()
        } else {
            Arc::from(log.above)
        };
        let wider = self.grid != Grid::SECTORS;
        let grid = if probe.flip(Bug::GroupsShareABlock, false, wider) {
            Grid::SECTORS
        } else {
            self.grid
        };
        let start = Start {
            identity: self.identity,
            sectors: self.sectors,
            grid,
            number,
            synced: log.synced,
            cut: log.cut,
            above,
            // The last boot may have released the reserve, and a full-size segment would take that room.
            begins_small: log.extents.len() > 1,
            extents: log.extents,
            is_provisional: lost.is_some(),
        };
        let kept = if lost.is_some() { &[] } else { &snapshots[..] };
        let archive = Archive::open(self.identity, number, kept);
        let writer = Writer::open(start, disk, probe);
        let written = if probe.flip(Bug::IncarnationNotKept, true, false) {
            incarnation
        } else {
            copy.incarnation
        };
        let old_end = lost.map(|_| copy.synced);
        let keeper = Keeper::open(
            Copy {
                incarnation: written,
                synced: old_end.unwrap_or_else(|| writer.synced_end()),
                ..copy
            },
            promises,
            disk,
            probe,
        );
        self.phase = Phase::Opening {
            open: Open {
                writer,
                keeper,
                archive,
                fetched: Fetched::new(self.identity, number),
                scrubber: Scrubber::new(self.scrub_interval, self.scrub_bytes),
                damaged: Vec::new(),
                ruins,
                space: Space::new(Reserve::open(number, reserve)),
                repair: old_end.map(|old_end| Repair::Provisional { old_end, reread }),
            },
            recovered,
            litter,
            part,
            names_sync: None,
            log: false,
            promise: false,
        };
    }

    fn ready(&mut self, now: Now, disk: &mut Disk<'_>) -> Option<Told> {
        let Phase::Opening {
            mut open,
            recovered,
            litter,
            part,
            ..
        } = std::mem::replace(&mut self.phase, Phase::Stopped)
        else {
            return None;
        };
        for file in litter {
            disk.remove(file);
        }
        let durable = recovered.snapshot.as_ref().map(|durable| durable.below);
        open.fetched.forget_below(durable.unwrap_or_default(), disk);
        if let Some(part) = part {
            open.fetched.read(part, disk);
        }
        // Who has lost its log is repaired first.
        if recovered.lost.is_none() {
            open.damaged.clone_from(&open.ruins);
        }
        if !open.damaged.is_empty() {
            // What a snapshot is wanted for is told as an operation ends, and there may be no other for long.
            disk.submit(DiskOp::SyncDir);
        }
        open.scrubber.wait(now.mono);
        if let Some(reread) = open.repair.as_mut().and_then(Repair::reread) {
            reread.reread_later(now.mono);
        }
        self.phase = Phase::Ready(open);
        Some(Told::Ready(recovered))
    }
}

mod open;
mod repair;
mod space;
mod space_state;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::{ClusterId, NodeId};
    use crate::io::{Output, Outputs};
    use crate::log::archive::{Base, Filed};
    use crate::log::disk::Ops;
    use crate::log::fake_disk::FakeDisk;
    use crate::probe::Full;
    use crate::time::Wall;

    /// Breaks something of files in good order, and looks.
    fn broken(act: impl FnOnce(&mut Open)) {
        let config = Config {
            scrub_interval: Span(1),
            ..Config::new(ClusterId(1), NodeId(0), 3)
        };
        let now = Now {
            mono: Mono(0),
            wall: Wall(0),
        };
        let mut files = FakeDisk::with(format(&config));
        let (mut ops, mut out, mut probe) = (Ops::default(), Outputs::new(), Full::default());
        let mut store = Store::boot(&config, &mut Disk::new(&mut ops, &mut out));
        while !matches!(store.phase, Phase::Ready(_)) {
            let Output::Disk { op, what } = out.remove(0) else {
                panic!("a store asks only for disk operations");
            };
            let ended = files.run(&what);
            let mut disk = Disk::new(&mut ops, &mut out);
            store.on_disk(now, op, ended, &mut disk, &mut probe);
        }
        let looked = |store: &Store| {
            store.holds_together(&probe);
            store.wakes_in_time(now.mono, &probe);
        };
        looked(&store);
        if let Phase::Ready(open) = &mut store.phase {
            act(open);
        }
        looked(&store);
    }

    #[test]
    #[should_panic(expected = "contract DisksAreTriedAgainSoon")]
    fn a_disk_that_is_left_alone_for_long_breaks_a_contract() {
        broken(|open| open.scrubber.wait(Mono(1 << 60)));
    }

    #[test]
    #[should_panic(expected = "contract WhatIsDamagedDoesNotCount")]
    fn a_damaged_snapshot_that_is_kept_breaks_a_contract() {
        broken(|open| {
            let filed = Filed {
                number: 7,
                base: Base::default(),
                snapshot: Snapshot::new(Slot(1), vec![1]),
            };
            let identity = Identity::of(&Config::new(ClusterId(1), NodeId(0), 3));
            open.archive = Archive::open(identity, 8, &[filed]);
            open.ruins.extend(open.archive.files());
        });
    }

    #[test]
    fn what_has_come_of_a_snapshot_gives_way_when_there_is_no_room() {
        broken(|open| {
            let of = Name {
                below: Slot(9),
                length: 100,
                sum: 0,
            };
            let (at, bytes) = (0, [1; 10].into());
            let (mut ops, mut out) = (Ops::default(), Outputs::new());
            let mut disk = Disk::new(&mut ops, &mut out);
            open.fetched.keep(&Part { of, at, bytes }, &mut disk);
            assert!(open.fetched.file().is_some());
            let (now, ended) = (Now::default(), Err(DiskError::NoSpace));
            open.on_disk(now, OpId(99), &ended, &mut disk, &mut Full::default());
            assert_eq!(open.fetched.file(), None);
        });
    }
}
