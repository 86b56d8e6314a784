//! Finds a cycle of few transactions.

use std::collections::VecDeque;

use super::graph::Direction::{Backward, Forward};
use super::graph::{Edge, Graph};
use super::{Dependency, NONE};

/// Once it has a cycle, the search for a shorter one follows at most this many edges.
const EDGES_MAX: usize = 20_000_000;

/// Returns the shortest cycle that a bounded search finds in a graph that has one.
pub(super) fn shortest(graph: &Graph) -> Vec<Dependency> {
    let mut search = CycleSearch {
        graph,
        components: components(graph),
        reached: vec![(NONE, NONE); graph.nodes()],
        followed: 0,
    };
    let mut best: Option<Vec<Dependency>> = None;
    for root in (0..graph.nodes() as u32).filter(|it| graph.transaction(*it).is_some()) {
        let limit = best.as_ref().map_or(usize::MAX, Vec::len);
        if limit <= 2 || best.is_some() && search.followed > EDGES_MAX {
            break;
        }
        best = search
            .cycle_at(root, limit)
            .map(|it| graph.dependencies(&it))
            .or(best);
    }
    best.expect("every cycle has a transaction")
}

/// Returns a number for the strongly connected component of each node (Kosaraju's algorithm).
fn components(graph: &Graph) -> Vec<u32> {
    let (order, _) = graph.post_order(0..graph.nodes() as u32, Backward);
    let (mut components, mut pending) = (vec![NONE; graph.nodes()], Vec::new());
    for root in order.into_iter().rev() {
        pending.push(root);
        while let Some(node) = pending.pop() {
            if components[node as usize] == NONE {
                components[node as usize] = root;
                pending.extend(
                    graph
                        .edges_of(node, Forward)
                        .map(|(_, edge)| edge.end(Forward)),
                );
            }
        }
    }
    components
}

struct CycleSearch<'g> {
    graph: &'g Graph,
    components: Vec<u32>,
    /// For each node, the latest root from which it was reached, and the last edge of that path.
    reached: Vec<(u32, u32)>,
    followed: usize,
}

impl CycleSearch<'_> {
    /// Returns the shortest cycle through `root`, if that has fewer than `limit` dependencies.
    fn cycle_at(&mut self, root: u32, limit: usize) -> Option<Vec<Edge>> {
        // Edges without a dependency have the length 0, and go to the front.
        let mut queue = VecDeque::from([(root, NONE, 0)]);
        while let Some((node, via, length)) = queue.pop_front() {
            if node == root && via != NONE {
                return Some(self.path_to(root, via));
            }
            if self.reached[node as usize].0 == root {
                continue;
            }
            self.reached[node as usize] = (root, via);
            for (index, edge) in self.graph.edges_of(node, Forward) {
                self.followed += 1;
                let next = edge.end(Forward);
                match edge.kind {
                    _ if self.components[next as usize] != self.components[root as usize] => {}
                    None => queue.push_front((next, index, length)),
                    Some(_) if length + 1 < limit => queue.push_back((next, index, length + 1)),
                    Some(_) => {}
                }
            }
        }
        None
    }

    fn path_to(&self, root: u32, last: u32) -> Vec<Edge> {
        let earlier = |edge: &Edge| {
            let node = Some(edge.end(Backward)).filter(|it| *it != root)?;
            Some(self.graph.edges[self.reached[node as usize].1 as usize])
        };
        let mut path = Vec::from_iter(std::iter::successors(
            Some(self.graph.edges[last as usize]),
            earlier,
        ));
        path.reverse();
        path
    }
}
