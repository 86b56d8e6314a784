//! The dependency graph. Edges can be added, and removed in reverse order.
//!
//! Under snapshot isolation, a transaction has one node for its start and one for its commit. A cycle there is a cycle of
//! transactions without two adjacent anti-dependencies, which is what that level forbids. At other levels it has one node.
//! Further nodes are *junctions*, which connect many transactions to many others with few edges.

use super::{Dependency, DependencyKind, NONE};
use crate::history::recorded::RecordedHistory;

/// Indexes the two ends of an edge, and the two lists of a node's edges.
#[derive(Clone, Copy)]
pub(super) enum Direction {
    Forward,
    Backward,
}

#[derive(Clone, Copy)]
pub(super) struct Edge {
    /// By [`Direction`]: the later node, and the earlier one.
    ends: [u32; 2],
    /// By [`Direction`]: the next edge from the earlier node, and the next to the later one.
    next: [u32; 2],
    /// `None` within a transaction, and from a junction.
    pub kind: Option<DependencyKind>,
    /// The choice of the search that has added the edge, or `NONE`.
    pub choice: u32,
}

impl Edge {
    /// Returns the node at which the edge arrives if it is followed in `direction`.
    pub const fn end(&self, direction: Direction) -> u32 {
        self.ends[direction as usize]
    }
}

pub(super) struct Graph {
    /// For each node, its latest edge in each [`Direction`].
    heads: Vec<[u32; 2]>,
    pub edges: Vec<Edge>,
    transactions: u32,
    nodes_per_transaction: u32,
}

impl Graph {
    pub fn new(transactions: u32, has_snapshots: bool) -> Self {
        let nodes_per_transaction = 1 + u32::from(has_snapshots);
        let mut graph = Self {
            heads: vec![[NONE; 2]; (transactions * nodes_per_transaction) as usize],
            edges: Vec::new(),
            transactions,
            nodes_per_transaction,
        };
        for transaction in (0..transactions).filter(|_| has_snapshots) {
            graph.add(
                graph.start(transaction),
                graph.commit(transaction),
                None,
                NONE,
            );
        }
        graph
    }

    pub const fn nodes(&self) -> usize {
        self.heads.len()
    }

    pub const fn start(&self, transaction: u32) -> u32 {
        transaction * self.nodes_per_transaction
    }

    pub const fn commit(&self, transaction: u32) -> u32 {
        self.start(transaction + 1) - 1
    }

    /// Returns the transaction of `node`, unless that is a junction.
    pub fn transaction(&self, node: u32) -> Option<u32> {
        Some(node / self.nodes_per_transaction).filter(|it| *it < self.transactions)
    }

    pub fn junction(&mut self) -> u32 {
        self.heads.push([NONE; 2]);
        self.heads.len() as u32 - 1
    }

    /// Returns the nodes that a dependency of the transaction `to` on `from` connects.
    pub const fn ends(&self, from: u32, to: u32, kind: DependencyKind) -> (u32, u32) {
        match kind {
            DependencyKind::ReadWrite(_) => (self.start(from), self.commit(to)),
            _ => (self.commit(from), self.start(to)),
        }
    }

    /// Adds a dependency between two transactions, unless they are the same.
    pub fn depend(&mut self, from: u32, to: u32, kind: DependencyKind) {
        if from != to {
            let (from, to) = self.ends(from, to, kind);
            self.add(from, to, Some(kind), NONE);
        }
    }

    pub fn add(&mut self, from: u32, to: u32, kind: Option<DependencyKind>, choice: u32) {
        let index = self.edges.len() as u32;
        let next = [(from, 0), (to, 1)]
            .map(|(node, list)| std::mem::replace(&mut self.heads[node as usize][list], index));
        self.edges.push(Edge {
            ends: [to, from],
            next,
            kind,
            choice,
        });
    }

    /// Removes all but the first `length` edges.
    pub fn truncate(&mut self, length: usize) {
        for Edge {
            ends: [to, from],
            next,
            ..
        } in self.edges.drain(length..).rev()
        {
            (self.heads[from as usize][0], self.heads[to as usize][1]) = (next[0], next[1]);
        }
    }

    /// Returns the edges that leave `node` in `direction`, with their indexes.
    pub fn edges_of(&self, node: u32, direction: Direction) -> impl Iterator<Item = (u32, &Edge)> {
        let at = |index: u32| Some((index, self.edges.get(index as usize)?));
        let first = at(self.heads[node as usize][direction as usize]);
        std::iter::successors(first, move |(_, edge)| at(edge.next[direction as usize]))
    }

    /// Visits the nodes that `roots` reach in `direction`, depth first. Returns them in the order in which their
    /// visits end, and whether there is a cycle.
    pub fn post_order(
        &self,
        roots: impl Iterator<Item = u32>,
        direction: Direction,
    ) -> (Vec<u32>, bool) {
        let (mut order, mut has_cycle, mut path) =
            (Vec::with_capacity(self.nodes()), false, Vec::new());
        // `Some(true)` while the node is on the path.
        let mut is_open = vec![None; self.nodes()];
        for root in roots {
            let mut next = Some(root);
            loop {
                if let Some(node) = next.take() {
                    has_cycle |= is_open[node as usize] == Some(true);
                    if is_open[node as usize].is_none() {
                        is_open[node as usize] = Some(true);
                        path.push((node, self.edges_of(node, direction)));
                    }
                }
                let Some((node, edges)) = path.last_mut() else {
                    break;
                };
                next = edges.next().map(|(_, edge)| edge.end(direction));
                if next.is_none() {
                    is_open[*node as usize] = Some(false);
                    order.push(*node);
                    path.pop();
                }
            }
        }
        (order, has_cycle)
    }

    /// Returns all nodes in an order that follows the edges, and otherwise the times at which the transactions
    /// have ended. Returns `None` if there is a cycle.
    pub fn topological_order(&self, history: &RecordedHistory) -> Option<Vec<u32>> {
        let mut by_end = Vec::from_iter(0..self.transactions);
        by_end.sort_by_key(|it| history.operations[*it as usize].ret);
        let roots = by_end.into_iter().map(|it| self.commit(it));
        let (order, has_cycle) =
            self.post_order(roots.chain(0..self.nodes() as u32), Direction::Backward);
        (!has_cycle).then_some(order)
    }

    /// Converts a cycle of edges to one of transactions, which starts at the earliest.
    pub fn dependencies(&self, cycle: &[Edge]) -> Vec<Dependency> {
        let dependency = |edge: &Edge| {
            let (from, kind) = (self.transaction(edge.end(Direction::Backward))?, edge.kind?);
            Some(Dependency {
                from,
                to: NONE,
                kind,
                is_assumed: edge.choice != NONE,
            })
        };
        let mut all = Vec::from_iter(cycle.iter().filter_map(dependency));
        let first = (0..all.len()).min_by_key(|at| all[*at].from);
        all.rotate_left(first.unwrap_or(0));
        for at in 0..all.len() {
            all[at].to = all[(at + 1) % all.len()].from;
        }
        all
    }
}
