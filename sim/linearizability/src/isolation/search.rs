//! Searches for an order of the writes that no read has ordered.
//!
//! The search keeps a topological order of the graph (Pearce and Kelly, 2006), which also orders all writes. Where two
//! neighbouring writes of a key need an edge against that order, it chooses which comes first, and adds the edges. If both
//! choices close a cycle, it returns to the latest choice that those cycles depend on. The order survives that, so
//! unrelated choices need not be made again.

use std::collections::VecDeque;

use super::DependencyKind::{ReadWrite, WriteWrite};
use super::graph::Direction::{self, Backward, Forward};
use super::graph::{Edge, Graph};
use super::versions::Versions;
use super::{Anomaly, DependencyKind, Meter, NONE};
use crate::checker::budget::Exhausted;

/// An order of two writes.
struct Choice {
    writes: [u32; 2],
    /// The number of edges before those of this choice.
    first_edge: usize,
    /// The free choices from which this one follows, in ascending order. A free one lists itself.
    premises: Vec<u32>,
}

struct Search<'a> {
    graph: Graph,
    versions: &'a Versions<'a>,
    meter: &'a mut Meter,
    /// The place of each node in the topological order.
    places: Vec<u32>,
    choices: Vec<Choice>,
    /// The keys whose writes may conflict with the order.
    pending: VecDeque<u32>,
    is_pending: Vec<bool>,
    /// For each node, the edge by which the running traversal has reached it.
    via: Vec<Option<u32>>,
}

/// Returns an anomaly if every order of the writes gives `graph` a cycle. `order` is its topological order.
pub(super) fn refute(
    graph: Graph,
    versions: &Versions<'_>,
    order: &[u32],
    meter: &mut Meter,
) -> Result<Option<Anomaly>, Exhausted> {
    let mut places = vec![0; order.len()];
    (0..)
        .zip(order)
        .for_each(|(place, node)| places[*node as usize] = place);
    let mut search = Search {
        graph,
        versions,
        meter,
        places,
        choices: Vec::new(),
        pending: (0..versions.keys.len() as u32).collect(),
        is_pending: vec![true; versions.keys.len()],
        via: vec![None; order.len()],
    };
    while let Some(key) = search.pending.pop_front() {
        search.is_pending[key as usize] = false;
        let mut writes = versions.keys[key as usize].unordered.clone();
        search.meter.spend(writes.len())?;
        writes.sort_unstable_by_key(|it| {
            search.places[search.graph.commit(versions.owner(*it)) as usize]
        });
        for &[first, second] in writes.array_windows() {
            if search.agrees([first, second])? || search.agrees([second, first])? {
                continue;
            }
            search.revisit(key);
            if let Some(anomaly) = search.choose([first, second])? {
                return Ok(Some(anomaly));
            }
        }
    }
    Ok(None)
}

impl<'a> Search<'a> {
    /// Returns the transactions that precede the second of two `writes` if that follows the first.
    fn predecessors(
        &self,
        writes: [u32; 2],
    ) -> impl Iterator<Item = (u32, DependencyKind)> + use<'a> {
        let (versions, [first, second]) = (self.versions, writes);
        let reads = versions
            .reads_of(first)
            .iter()
            .map(|it| (versions.owner(*it), ReadWrite(*it)));
        let reads = reads.filter(move |it| it.0 != versions.owner(second));
        [(versions.owner(first), WriteWrite(first))]
            .into_iter()
            .chain(reads)
    }

    /// Returns whether the topological order has all edges that this order of two `writes` needs.
    fn agrees(&mut self, writes: [u32; 2]) -> Result<bool, Exhausted> {
        self.meter.spend(self.versions.reads_of(writes[0]).len())?;
        Ok(self.predecessors(writes).all(|(earlier, kind)| {
            let (from, to) = self
                .graph
                .ends(earlier, self.versions.owner(writes[1]), kind);
            self.places[from as usize] < self.places[to as usize]
        }))
    }

    fn revisit(&mut self, key: u32) {
        if !std::mem::replace(&mut self.is_pending[key as usize], true) {
            self.pending.push_back(key);
        }
    }

    /// Orders two `writes`, preferably as given. Returns an anomaly if no earlier choice can make that possible.
    fn choose(&mut self, mut writes: [u32; 2]) -> Result<Option<Anomaly>, Exhausted> {
        let Some(mut refutation) = self.assume(writes, vec![self.choices.len() as u32])? else {
            return Ok(None);
        };
        let mut premises = Vec::new();
        self.add_premises(&refutation, &mut premises)?;
        while let Some(cycle) = self.assume([writes[1], writes[0]], premises.clone())? {
            self.add_premises(&cycle, &mut premises)?;
            let Some(latest) = premises.pop() else {
                let cycles = [refutation, cycle].map(|it| self.graph.dependencies(&it));
                return Ok(Some(Anomaly::NoOrder(writes, cycles)));
            };
            let wrong = &self.choices[latest as usize];
            (writes, refutation) = (wrong.writes, cycle);
            self.graph.truncate(wrong.first_edge);
            self.choices.truncate(latest as usize);
        }
        Ok(None)
    }

    /// Adds the free choices on which the edges of `cycle` rest, apart from the choice that has closed it.
    fn add_premises(&mut self, cycle: &[Edge], premises: &mut Vec<u32>) -> Result<(), Exhausted> {
        let choices = cycle
            .iter()
            .filter_map(|it| self.choices.get(it.choice as usize));
        premises.extend(choices.flat_map(|it| &it.premises));
        self.meter.spend(premises.len())?;
        premises.sort_unstable();
        premises.dedup();
        Ok(())
    }

    /// Adds the edges for this order of two `writes`, or returns the cycle that one of them would close.
    fn assume(
        &mut self,
        writes: [u32; 2],
        premises: Vec<u32>,
    ) -> Result<Option<Vec<Edge>>, Exhausted> {
        let first_edge = self.graph.edges.len();
        for (earlier, kind) in self.predecessors(writes) {
            let (from, to) = self
                .graph
                .ends(earlier, self.versions.owner(writes[1]), kind);
            let path = self.place_before(from, to)?;
            self.graph
                .add(from, to, Some(kind), self.choices.len() as u32);
            if let Some(mut cycle) = path {
                cycle.extend(self.graph.edges.last());
                self.graph.truncate(first_edge);
                return Ok(Some(cycle));
            }
        }
        self.choices.push(Choice {
            writes,
            first_edge,
            premises,
        });
        Ok(None)
    }

    /// Changes the order so that `from` precedes `to`, or returns the path from `to` that prevents it.
    fn place_before(&mut self, from: u32, to: u32) -> Result<Option<Vec<Edge>>, Exhausted> {
        let between = self.places[to as usize]..self.places[from as usize] + 1;
        if between.is_empty() {
            return Ok(None);
        }
        let later = self.traverse(to, Forward, &between)?;
        let edge_to = |node: u32| {
            self.graph
                .edges
                .get(self.via[node as usize]? as usize)
                .copied()
        };
        let mut path = Vec::from_iter(std::iter::successors(edge_to(from), |it| {
            edge_to(it.end(Backward))
        }));
        let earlier = match path.is_empty() {
            true => self.traverse(from, Backward, &between)?,
            false => Vec::new(),
        };
        let mut moved = [earlier, later];
        moved
            .iter()
            .flatten()
            .for_each(|node| self.via[*node as usize] = None);
        if !path.is_empty() {
            path.reverse();
            return Ok(Some(path));
        }
        moved
            .iter_mut()
            .for_each(|it| it.sort_unstable_by_key(|node| self.places[*node as usize]));
        let mut places = Vec::from_iter(
            moved
                .iter()
                .flatten()
                .map(|node| self.places[*node as usize]),
        );
        places.sort_unstable();
        for (node, place) in moved.into_iter().flatten().zip(places) {
            self.places[node as usize] = place;
            let steps = self
                .graph
                .transaction(node)
                .map(|it| self.versions.transactions.steps_of(it));
            for step in steps.into_iter().flatten() {
                self.revisit(self.versions.steps[step as usize].key);
            }
        }
        Ok(None)
    }

    /// Returns the nodes with a place in `between` that `root` reaches in `direction`, and sets `via` for them.
    fn traverse(
        &mut self,
        root: u32,
        direction: Direction,
        between: &std::ops::Range<u32>,
    ) -> Result<Vec<u32>, Exhausted> {
        let (mut reached, mut next) = (vec![root], 0);
        self.via[root as usize] = Some(NONE);
        while let Some(&node) = reached.get(next) {
            next += 1;
            for (index, edge) in self.graph.edges_of(node, direction) {
                self.meter.spend(1)?;
                let end = edge.end(direction) as usize;
                if between.contains(&self.places[end]) && self.via[end].is_none() {
                    self.via[end] = Some(index);
                    reached.push(end as u32);
                }
            }
        }
        Ok(reached)
    }
}
