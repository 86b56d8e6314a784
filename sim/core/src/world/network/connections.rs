//! The state of the sessions between replicas. `Connections` opens and closes them.

use synod_adapter::ids::Node;

/// The latest session between two replicas.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Pair {
    /// The session's number, counted from 1. 0 before the first session.
    pub number: u64,
    pub open: bool,
}

/// The session with a peer that one replica believes to be open.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct SessionView {
    /// According to the notifications that the process has handled.
    pub handled: Option<u64>,
    /// According to all notifications, including those that still wait in the inbox.
    pub notified: Option<u64>,
}

/// The sessions between all pairs of replicas.
#[derive(Clone, Debug)]
pub(crate) struct Sessions {
    replicas: usize,
    /// Indexed by the two replicas, the lower one first.
    pairs: Vec<Pair>,
    /// Indexed by a replica and its peer.
    views: Vec<SessionView>,
}

impl Sessions {
    pub fn new(replicas: usize) -> Self {
        Self {
            replicas,
            pairs: vec![Pair::default(); replicas * replicas],
            views: vec![SessionView::default(); replicas * replicas],
        }
    }

    fn index(&self, first: Node, second: Node) -> usize {
        usize::from(first.0) * self.replicas + usize::from(second.0)
    }

    /// Returns the latest session between two replicas, given in either order.
    pub fn pair(&self, a: Node, b: Node) -> Pair {
        self.pairs[self.index(a.min(b), a.max(b))]
    }

    pub fn view_mut(&mut self, node: Node, peer: Node) -> &mut SessionView {
        let index = self.index(node, peer);
        &mut self.views[index]
    }

    /// Opens the next session between two replicas and returns its number, unless one is open.
    pub fn open(&mut self, a: Node, b: Node) -> Option<u64> {
        let index = self.index(a.min(b), a.max(b));
        let pair = &mut self.pairs[index];
        if pair.open {
            return None;
        }
        pair.open = true;
        pair.number += 1;
        Some(pair.number)
    }

    /// Closes the session between two replicas and returns its number, if one is open.
    pub fn close(&mut self, a: Node, b: Node) -> Option<u64> {
        let index = self.index(a.min(b), a.max(b));
        let pair = &mut self.pairs[index];
        std::mem::take(&mut pair.open).then_some(pair.number)
    }

    /// Returns whether the session in which `node` would send to `peer` is still open.
    pub fn carries(&self, node: Node, peer: Node) -> bool {
        let pair = self.pair(node, peer);
        pair.open && self.views[self.index(node, peer)].handled == Some(pair.number)
    }

    /// Returns the highest session number of any pair.
    #[cfg(test)]
    pub fn highest_number(&self) -> u64 {
        self.pairs.iter().map(|pair| pair.number).max().unwrap_or(0)
    }
}
