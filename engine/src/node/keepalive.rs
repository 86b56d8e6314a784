//! Keepalives, which prevent an election while a slow state machine blocks a node's step.

use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

use synod_port::files::Bytes;

use super::Node;
use crate::codec::control;
use crate::control::Control;
use crate::ids::{Ballot, ClusterId, Incarnation, NodeId, NodeSet};
use crate::probe::Probe;
use crate::streaming::StreamingStateMachine;
use crate::time::{Now, Span};

/// A frame that another thread sends for a node during a long step, once per heartbeat interval.
///
/// It keeps followers from starting an election, and a leader from stepping down. It confirms no read
/// and extends no lease, so it cannot harm safety. The host must stop sending it once the
/// [`CommandCounter`] has stood still for too long, and calls [`Node::resume_after`] when the step ends.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Keepalive {
    recipients: NodeSet,
    ballot: Ballot,
    sender: (ClusterId, NodeId, Incarnation),
}

impl Keepalive {
    /// Returns the peers that wait for this node.
    #[must_use]
    pub const fn recipients(&self) -> NodeSet {
        self.recipients
    }

    /// Encodes the frame.
    #[must_use]
    pub fn frame(&self) -> Bytes {
        let ((cluster, node, incarnation), message) =
            (self.sender, Control::Keepalive(self.ballot));
        control::encode(&mut Vec::new(), cluster, node, incarnation, &message)
    }
}

/// The number of commands that a node has executed, which any thread can read during a step.
#[derive(Clone, Debug, Default)]
pub struct CommandCounter(Arc<AtomicU64>);

impl CommandCounter {
    /// Returns the count.
    #[must_use]
    pub fn get(&self) -> u64 {
        self.0.load(Relaxed)
    }

    /// Only the node's thread writes, so this needs no atomic addition.
    #[inline]
    pub(crate) fn increment(&self) {
        self.0.store(self.0.load(Relaxed).wrapping_add(1), Relaxed);
    }
}

impl<M: StreamingStateMachine, P: Probe> Node<M, P> {
    /// Returns the keepalive for the next step, or `None` if no peer waits for this node.
    #[must_use]
    pub fn keepalive(&self) -> Option<Keepalive> {
        let core = &self
            .replica
            .as_ref()
            .filter(|_| self.options.has_controls())?
            .core;
        let ballot = core.elector.followed().unwrap_or(core.promised());
        let recipients = match core.is_leader_or_candidate() {
            true => core.members.peer_set(),
            false => NodeSet::from_iter([ballot.node]).without(self.config.node),
        };
        (!recipients.is_empty() && ballot > Ballot::ZERO).then(|| Keepalive {
            recipients,
            ballot,
            sender: (
                self.config.peer_cluster(),
                self.config.node,
                self.incarnation,
            ),
        })
    }

    /// Starts to count the executed commands. Returns `None` until recovery has finished.
    pub fn count_commands(&mut self) -> Option<CommandCounter> {
        let counter = &mut self.replica.as_mut()?.core.statistics.1;
        Some(counter.get_or_insert_default().clone())
    }

    /// Tells the node that a long step has blocked its inputs for the last `pause`. The node does not
    /// count that time as silence of its peers or of its disk.
    pub fn resume_after(&mut self, pause: Span, now: Now) {
        if let Some(replica) = &mut self.replica {
            replica.core.elector.skip(pause, now.mono);
            replica.core.outbox.skip(pause, now.mono);
        }
    }
}
