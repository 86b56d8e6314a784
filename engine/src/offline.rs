//! Reads the files of a stopped replica, and forms a new cluster from them.
//!
//! The functions here block, and perform each [`DiskOp`] through a closure, such as the one with
//! which a host serves its node. They pass only reads to the closure of the source. They need the
//! memory of a boot: the state and the log, but no copy of a snapshot.
//!
//! [`form_new_cluster`] recovers from the permanent loss of a quorum. [`StoredReplica`] has its
//! steps, and can also stop at an earlier slot or continue past a missing one.

mod source;
mod target;

use std::collections::BTreeMap;
use std::sync::Arc;

use synod_port::files::{DiskError, DiskOk, DiskOp, FileName};

use crate::codec::command::commands;
use crate::command::Value;
use crate::config::Config;
use crate::ids::{Ballot, ClusterId, CommandPosition, NodeId, Slot};
use crate::io::{Halt, Unsupported};
use crate::log::RedundancyLoss;
use crate::log::identity::Identity;
use crate::membership::{ClusterVersion, MachineVersion, MemberId, Membership};
use crate::record::{Record, logged_commit_index};
use crate::roles::executor::{EngineCommand, Executor};
use crate::streaming::StreamingStateMachine;
use crate::time::Mono;

/// The reason why an offline operation failed. The source is unchanged in every case.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum OfflineError {
    /// The source has neither a promise file nor a ring.
    #[error("the folder is not the data directory of a replica: it has no promise file or ring")]
    NotADataDirectory,
    /// A node would halt or start a repair on these files, for this reason.
    #[error("the source cannot be used: {0}")]
    Source(Halt),
    /// The source is not a member in the state that it holds, so that state may be far behind.
    /// [`StoredReplica`] can take it anyway.
    #[error("the source belongs to {0}, which was removed or has not joined; use a current member")]
    NotAMember(MemberId),
    /// The source has a record or a command of a later version.
    #[error(transparent)]
    Unsupported(Unsupported),
    /// The replica has no value for this slot, but has values for later ones.
    #[error("the replica has no value for slot {0}; replay up to that slot, or skip the gaps")]
    Gap(Slot),
    /// The requested position is before the state or beyond the log.
    #[error("cannot replay up to slot {wanted}: the files reach from slot {first} to slot {last}")]
    OutOfRange {
        /// The requested position.
        wanted: Slot,
        /// The applied index.
        first: Slot,
        /// The end of the log.
        last: Slot,
    },
    /// The new cluster would accept the frames of the old one.
    #[error("the new cluster needs another id than the old one")]
    SameCluster,
    /// The target has a file with this name.
    #[error("the target directory is not empty: it has the file {0}")]
    TargetNotEmpty(FileName),
    /// An operation on the target failed. Empty the target before the next attempt.
    #[error("a disk operation on the target failed ({0:?}); empty the target and try again")]
    Target(DiskError),
    /// The state machine has reported an I/O error.
    #[error("the state machine has reported an I/O error")]
    MachineFailed,
}

/// How a replay handles a slot for which the replica has no value.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Gaps {
    /// Stops with [`OfflineError::Gap`].
    Refuse,
    /// Continues as if the slot held a no-op. Later commands then run without one that may have
    /// been acknowledged before them.
    Skip,
}

/// Writes the data directory of a new cluster with one member, from the files of one survivor.
/// Returns the new member's configuration, whose settings other than `cluster`, `node`, `nodes` and
/// `sessions` are the defaults. `machine` must be the empty state.
///
/// The state includes the survivor's whole log. It may therefore have commands that no client saw
/// acknowledged, and lacks the acknowledged commands that never reached the survivor.
///
/// # Errors
/// If the source is unreadable or corrupt, is not a member, or has a gap in its log; if
/// `cluster` is the old id; or if
/// the target is not empty or cannot be written.
pub fn form_new_cluster<M: StreamingStateMachine>(
    source: impl FnMut(DiskOp) -> Result<DiskOk, DiskError>,
    machine: M,
    cluster: ClusterId,
    target: impl FnMut(DiskOp) -> Result<DiskOk, DiskError>,
) -> Result<Config, OfflineError> {
    let mut replica = StoredReplica::open(source, machine)?;
    if let Some(damage) = replica.damage() {
        return Err(OfflineError::Source(damage));
    }
    replica.replay_to(replica.log_end(), Gaps::Refuse)?;
    if !replica.is_member() {
        return Err(OfflineError::NotAMember(replica.member));
    }
    replica.write_new_cluster(cluster, target)
}

/// Writes the data directory of a new cluster with one member, whose state is `machine` at `version`. This
/// restores a backup. The cluster has no sessions, and its log starts at `applied_below`, or at slot
/// 1 if that is 0. Returns the member's configuration, which has the limit `sessions`.
///
/// # Errors
/// If this build lacks `version`, or the target is not empty or cannot be written.
pub fn restore_cluster<M: StreamingStateMachine>(
    version: MachineVersion,
    machine: M,
    applied_below: Slot,
    cluster: ClusterId,
    sessions: u32,
    target: impl FnMut(DiskOp) -> Result<DiskOk, DiskError>,
) -> Result<Config, OfflineError> {
    if let Some(unsupported) = Unsupported::of_machine_version(version, machine.machine_versions())
    {
        return Err(OfflineError::Unsupported(unsupported));
    }
    let config = Config {
        sessions,
        ..Config::new(cluster, NodeId(0), 1)
    };
    let executor = Executor::new(machine, sessions as usize, 0);
    let frozen = executor
        .starting_at(applied_below.max(Slot(1)))
        .freeze_as_founder(version);
    target::write::<M>(target, &config, frozen)?;
    Ok(config)
}

/// The state and the log in the files of a stopped replica.
#[derive(Debug)]
pub struct StoredReplica<M> {
    identity: Identity,
    member: MemberId,
    promised: Ballot,
    damage: Option<Halt>,
    corrupt_copies: Vec<FileName>,
    redundancy_losses: Vec<RedundancyLoss>,
    executor: Executor<M>,
    /// The values from the applied index on.
    values: BTreeMap<Slot, Value>,
    committed_below: Slot,
}

impl<M: StreamingStateMachine> StoredReplica<M> {
    /// Reads the files as a boot would, and loads the newest intact snapshot. `machine` must be the
    /// empty state.
    ///
    /// # Errors
    /// If the files are not a replica's, or a node would halt on them.
    pub fn open(
        source: impl FnMut(DiskOp) -> Result<DiskOk, DiskError>,
        machine: M,
    ) -> Result<Self, OfflineError> {
        let (found, executor, redundancy_losses) = source::read(source, machine)?;
        let corrupt_copies = redundancy_losses.iter().filter_map(|loss| match loss {
            RedundancyLoss::Corrupt(file) => Some(*file),
            RedundancyLoss::Missing(_) | RedundancyLoss::OnlySnapshot(_) => None,
        });
        let start = executor.applied_below();
        let committed_below = logged_commit_index(&found.log.records).max(start);
        // Below the commit index, the latest record of a slot has the chosen value. From there on,
        // a learned value is chosen, and otherwise the latest accept is the best guess.
        let (mut values, mut learned) = (BTreeMap::new(), BTreeMap::new());
        for record in found.log.records {
            match record {
                Record::Learned { slot, value } if slot >= committed_below => {
                    learned.insert(slot, value);
                }
                Record::Vote { slot, value, .. } | Record::Learned { slot, value } => {
                    values.insert(slot, value);
                }
                Record::ChosenBelow { .. } | Record::Installed { .. } => {}
            }
        }
        values.append(&mut learned);
        Ok(Self {
            identity: found.promise.identity,
            member: MemberId {
                node: found.promise.identity.node,
                generation: found.promise.incarnation.generation(),
            },
            promised: found.promise.promised,
            damage: found.lost,
            corrupt_copies: corrupt_copies.collect(),
            redundancy_losses,
            executor,
            values: values.split_off(&start),
            committed_below,
        })
    }

    /// Returns the replica's cluster, node id, number of founders and session limit, with the
    /// defaults for all other settings.
    #[must_use]
    pub fn config(&self) -> Config {
        let it = self.identity;
        Config {
            sessions: it.sessions,
            ..Config::new(it.cluster, it.node, it.nodes)
        }
    }

    /// Returns the replica's identity.
    #[must_use]
    pub const fn member_id(&self) -> MemberId {
        self.member
    }

    /// Returns the corrupt snapshots and copies of the promise, and a ring with corruption in a
    /// redundant part. A node can boot despite them, unless
    /// there is [`damage`](Self::damage) too.
    #[must_use]
    pub fn corrupt_copies(&self) -> &[FileName] {
        &self.corrupt_copies
    }

    /// Returns the [corrupt copies](Self::corrupt_copies), and the missing ones.
    #[must_use]
    pub fn redundancy_losses(&self) -> &[RedundancyLoss] {
        &self.redundancy_losses
    }

    /// Whether the replica is a voter or a learner as of the replayed state.
    #[must_use]
    pub fn is_member(&self) -> bool {
        match self.executor.membership() {
            Some(membership) => membership.contains(self.member),
            None => Membership::founding(self.identity.nodes).contains(self.member),
        }
    }

    /// Returns the highest ballot that the replica has promised.
    #[must_use]
    pub const fn promised(&self) -> Ballot {
        self.promised
    }

    /// Returns the corruption for which a node would start a repair. If there is any, the log is
    /// partly or wholly missing from this reader.
    #[must_use]
    pub const fn damage(&self) -> Option<Halt> {
        self.damage
    }

    /// Returns the first slot that is not applied. At first, that is the end of the snapshot.
    #[must_use]
    pub const fn applied_below(&self) -> Slot {
        self.executor.applied_below()
    }

    /// Returns the logged commit index. Later slots may be chosen too, since the log records the
    /// commit index with a delay.
    #[must_use]
    pub const fn committed_below(&self) -> Slot {
        self.committed_below
    }

    /// Returns the slot after the last one for which the replica has a value, chosen or not.
    #[must_use]
    pub fn log_end(&self) -> Slot {
        let last = self.values.last_key_value();
        last.map_or(self.applied_below(), |(slot, _)| slot.next())
    }

    /// Returns the membership as of the applied index.
    #[must_use]
    pub fn membership(&self) -> Membership {
        let changed = self.executor.membership().map(|it| Membership::clone(it));
        changed.unwrap_or_else(|| Membership::founding(self.identity.nodes))
    }

    /// Returns the state machine, as of the applied index.
    #[must_use]
    pub const fn machine(&self) -> &M {
        self.executor.machine()
    }

    /// Returns the state machine, as of the applied index, and drops the rest.
    #[must_use]
    pub fn into_machine(self) -> M {
        self.executor.into_machine()
    }

    /// Applies the slots below `below`.
    ///
    /// # Errors
    /// If `below` is before the applied index or after the end of the log, or if a slot has an
    /// unknown command or, with [`Gaps::Refuse`], no value. The slots before it stay applied.
    pub fn replay_to(&mut self, below: Slot, gaps: Gaps) -> Result<(), OfflineError> {
        let (wanted, first, last) = (below, self.applied_below(), self.log_end());
        if !(first..=last).contains(&wanted) {
            return Err(OfflineError::OutOfRange {
                wanted,
                first,
                last,
            });
        }
        for slot in (first.0..below.0).map(Slot) {
            let value = match (self.values.get(&slot), gaps) {
                (Some(value), _) => value.clone(),
                (None, Gaps::Skip) => Value::noop(),
                (None, Gaps::Refuse) => return Err(OfflineError::Gap(slot)),
            };
            self.apply(slot, &value)?;
            self.values.remove(&slot);
        }
        Ok(())
    }

    fn apply(&mut self, slot: Slot, value: &Value) -> Result<(), OfflineError> {
        let executor = &mut self.executor;
        let change = executor.admit(slot, value, ClusterVersion::LATEST);
        let change = change.map_err(OfflineError::Unsupported)?;
        executor.begin_slot(slot, Mono(0), &mut ());
        match change {
            Some(EngineCommand::Change(next)) if next.era() == executor.era().next() => {
                executor.set_membership(Arc::new(next));
            }
            Some(EngineCommand::Change(_)) => {}
            Some(EngineCommand::Reserve(next)) => executor.set_reservation(next),
            None => {
                for (index, command) in (0..=u16::MAX).zip(commands(value)) {
                    executor.apply(CommandPosition { slot, index }, command, &mut ());
                    check_machine(executor)?;
                }
            }
        }
        executor.end_slot();
        check_machine(executor)
    }

    /// Writes the applied state and the sessions to the empty directory `target`, as the only
    /// founder of the new cluster `cluster`. Returns that founder's configuration.
    ///
    /// The files are durable when this returns. A node refuses to boot on the result of an
    /// interrupted call, unless that result is complete.
    ///
    /// # Errors
    /// If `cluster` is the old id, or the target is not empty or cannot be written.
    pub fn write_new_cluster(
        &mut self,
        cluster: ClusterId,
        target: impl FnMut(DiskOp) -> Result<DiskOk, DiskError>,
    ) -> Result<Config, OfflineError> {
        if cluster == self.identity.cluster {
            return Err(OfflineError::SameCluster);
        }
        let config = Config {
            sessions: self.identity.sessions,
            ..Config::new(cluster, NodeId(0), 1)
        };
        let frozen = self
            .executor
            .freeze_as_founder(self.executor.machine_version());
        target::write::<M>(target, &config, frozen)?;
        Ok(config)
    }
}

fn check_machine(executor: &Executor<impl StreamingStateMachine>) -> Result<(), OfflineError> {
    let error = executor.machine().io_error();
    error.map_or(Ok(()), |_| Err(OfflineError::MachineFailed))
}

/// Whether a file of this name records that a peer has refused its directory as an
/// [old copy](crate::status::HaltCause::OldCopy).
#[must_use]
pub fn marks_old_copy(file_name: &str) -> bool {
    file_name.starts_with(crate::log::recovery::REFUSED_PREFIX)
}
