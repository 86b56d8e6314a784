//! Nodes whose state machine persists itself.

use super::Node;
use crate::config::Config;
use crate::ids::Slot;
use crate::options::Options;
use crate::persistent::PersistentStateMachine;
use crate::probe::Probe;
use crate::replica::{Persistence, commit_record};
use crate::streaming::StreamingStateMachine;

impl<M: PersistentStateMachine, P: Probe> Node<M, P> {
    /// Like [`with_options`](Self::with_options), for a state machine that persists itself.
    /// `machine` must be in the state of its last commit, or empty if it has none.
    ///
    /// # Errors
    /// A description of the first limit that `config` or `options` violates.
    pub fn persistent(
        config: Config,
        options: Options,
        machine: M,
        probe: P,
    ) -> Result<Self, &'static str> {
        let mut node = Self::with_options(config, options, machine, probe)?;
        node.persistence = Some(Box::new(Persistence::new()));
        Ok(node)
    }
}

impl<M: StreamingStateMachine, P: Probe> Node<M, P> {
    /// Returns the state machine, as of the applied index. Until [`Output::Ready`], it is the one
    /// that the node was created with. Installing a snapshot replaces it.
    ///
    /// [`Output::Ready`]: crate::io::Output::Ready
    #[must_use]
    pub fn machine(&self) -> &M {
        match (&self.replica, &self.before_recovery) {
            (Some(replica), _) => replica.machine(),
            (None, Some((machine, _))) => machine,
            (None, None) => unreachable!("either the node or its replica holds the state machine"),
        }
    }

    /// Returns the state machine mutably, for example to complete its own I/O. After
    /// [`Input::Boot`](crate::io::Input::Boot), the caller must not change the replicated state.
    pub fn machine_mut(&mut self) -> &mut M {
        match (&mut self.replica, &mut self.before_recovery) {
            (Some(replica), _) => replica.machine_mut(),
            (None, Some((machine, _))) => machine,
            (None, None) => unreachable!("either the node or its replica holds the state machine"),
        }
    }

    /// Reads the record of a persistent state machine's last commit. Returns its applied index, if
    /// the record is usable.
    pub(super) fn read_last_commit(&mut self) -> Option<Slot> {
        let persistence = self.persistence.as_mut()?;
        let (machine, probe) = self.before_recovery.as_mut()?;
        let record = (persistence.recovered_record)(machine)?;
        let head = commit_record::decode(self.config.peer_cluster(), &record, probe)?;
        // Rebuilding the state halts the node with the right reason.
        if (head.membership()).is_some_and(|it| it.version > self.options.max_version)
            || head.unsupported_by(machine).is_some()
        {
            return None;
        }
        Some(persistence.recovered.insert(head).applied_below())
    }
}
