//! The trait for state machines that keep their state on disk themselves.

use synod_port::files::Bytes;

use crate::streaming::StreamingStateMachine;

/// A state machine that persists itself, such as one on top of an embedded database. A host runs
/// it with [`Node::persistent`](crate::node::Node::persistent).
///
/// Applying an operation must not change the state on disk. Only a [`commit`](Self::commit)
/// does: it atomically stores a checkpoint together with a *record* from the node, which holds the
/// applied index, the sessions and the membership of that checkpoint. A boot continues from the
/// last commit, and neither loads the snapshot nor applies the earlier slots again.
///
/// The node commits a checkpoint only once its log durably shows that all slots in it are chosen.
/// No acknowledgement depends on a commit, so one may be slow, fail or be lost. If the last commit
/// is missing, corrupt, older than the newest snapshot or ahead of a damaged log, the node rebuilds
/// the state from the snapshot and the log.
///
/// A state machine that [`load`](StreamingStateMachine::load) has built replaces the current one in
/// memory. Its first commit must replace the stored state, atomically like any other.
pub trait PersistentStateMachine: StreamingStateMachine {
    /// Returns the record of the commit in which the state machine was opened, or `None` if it was
    /// opened empty. The node calls this once, at [`Input::Boot`](crate::io::Input::Boot), and
    /// verifies the record's checksum.
    fn recovered_record(&self) -> Option<Bytes>;

    /// Starts to store `checkpoint` and `record`, so that a crash leaves both or neither. The work
    /// should continue in the background, since the node calls this from within a step. To halt
    /// the node after a failed commit, report it through [`io_error`](StreamingStateMachine::io_error).
    fn commit(&mut self, checkpoint: Self::Checkpoint, record: Bytes);

    /// Whether the last commit is still in progress. The node starts no other meanwhile.
    fn is_committing(&self) -> bool;

    /// Returns to the empty state. The node calls this during a boot that can use neither the last
    /// commit nor a snapshot, and then applies the log from its start.
    fn reset(&mut self);

    /// Returns the number of slots between two commits. A commit also follows each snapshot.
    fn commit_slots(&self) -> u64 {
        1024
    }
}
