//! Reads the records of a recovered log.

use crate::replica::injected::bug_replay_keeps_first_record;
use crate::replica::prelude::*;
use crate::roles::acceptor::AcceptedValue;
use crate::sorted::SortedDeque;

/// The latest record of each slot in a log.
pub(crate) struct LogContent {
    /// The chosen values below the log's commit index.
    pub prefix: SortedDeque<Slot, Value>,
    /// The accepts from the commit index on.
    pub accepts: SortedDeque<Slot, AcceptedValue>,
    /// The values from the commit index on that are known to be chosen.
    pub learned: SortedDeque<Slot, Value>,
}

/// Finds the latest record of each slot from `start` on. `hint` is the logged commit index.
pub(crate) fn latest_records(
    records: Vec<Record>,
    start: Slot,
    hint: Slot,
    core: &mut Core<impl Probe>,
) -> LogContent {
    // Below `hint`, the latest record of each slot has the chosen value. From `hint` on, only
    // `Learned` records are known to be chosen.
    let mut prefix = SortedDeque::new();
    let mut accepts: SortedDeque<Slot, AcceptedValue> = SortedDeque::new();
    let mut learned = SortedDeque::new();
    for record in records {
        match record {
            Record::Vote { slot, .. } | Record::Learned { slot, .. } if slot < start => {}
            Record::Vote { slot, value, .. } | Record::Learned { slot, value } if slot < hint => {
                if !bug_replay_keeps_first_record(&prefix, slot, &value, &mut core.probe) {
                    prefix.insert(slot, value);
                }
            }
            Record::Vote {
                slot,
                ballot,
                value,
            } => {
                // An accept after a `Learned` record means that a rewrite was interrupted. The
                // value must be learned and logged again before a commit index covers the slot.
                learned.remove(slot);
                let lsn = Lsn(0);
                accepts.insert(slot, AcceptedValue { ballot, value, lsn });
            }
            Record::Learned { slot, value } => {
                learned.insert(slot, value);
            }
            Record::ChosenBelow { .. } | Record::Installed { .. } => {}
        }
    }
    LogContent {
        prefix,
        accepts,
        learned,
    }
}

/// Logs an `Installed` record if the snapshot, which ends at `start`, is ahead of the logged
/// commit index `logged`. `era` is that of the snapshot.
///
/// In between, the log may hold superseded accepts: the chosen values came in a peer's
/// snapshot, or their records never became durable. The record must precede any later commit
/// index. Otherwise those accepts would pass for chosen if the snapshot were lost.
pub(crate) fn log_snapshot_if_ahead(
    start: Slot,
    logged: Slot,
    era: Era,
    core: &mut Core<impl Probe>,
    fx: &mut Effects,
) {
    let alone = core.config.nodes == 1 && era == Era::FOUNDING && core.members.is_voter();
    if logged < start && !alone && core.flip(Bug::StartsWithoutAWord, true, false) {
        core.outbox.append();
        fx.records.push(Record::Installed { slot: start });
    }
}
