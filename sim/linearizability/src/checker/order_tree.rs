//! Records how a search reached each configuration, so that it can return a linearization.

use crate::checker::machine::Machine;
use crate::checker::memory_accounting::vec_bytes;
use crate::checker::partition::Step;
use crate::history::spec::Effect;

/// The tree of partial linearizations that a search has explored. Node 0 is the empty order.
#[derive(Default)]
pub struct OrderTree {
    nodes: Vec<Node>,
}

struct Node {
    parent: u32,
    operation: u32,
    at: u32,
}

impl OrderTree {
    /// Adds a child of `parent` that linearizes `operation` at event position `at`. Returns its id.
    pub fn push(&mut self, parent: u32, operation: u32, at: u32) -> u32 {
        self.nodes.push(Node {
            parent,
            operation,
            at,
        });
        self.last()
    }

    /// Returns the id of the most recently added node.
    pub fn last(&self) -> u32 {
        u32::try_from(self.nodes.len()).expect("the search's budget ends long before 2^32 steps")
    }

    /// Removes all nodes with an id above `number`.
    pub fn truncate(&mut self, number: u32) {
        self.nodes.truncate(number as usize);
    }

    /// Returns the memory use in bytes.
    pub fn bytes(&self) -> usize {
        vec_bytes(&self.nodes)
    }

    /// Returns the linearization that ends at node `number`.
    ///
    /// An operation that returned before `end` but has no node was overwritten unobserved. It is
    /// inserted before the first blind write that was linearized after its call.
    pub fn order<K: Machine>(
        &self,
        number: u32,
        steps: &[Step],
        end: u32,
        machine: &K,
    ) -> Vec<u32> {
        let mut taken: Vec<&Node> = Vec::new();
        let mut at = number;
        while at != 0 {
            let node = &self.nodes[at as usize - 1];
            taken.push(node);
            at = node.parent;
        }
        taken.reverse();
        let mut placed = vec![false; steps.len()];
        for node in &taken {
            placed[node.operation as usize] = true;
        }
        let mut waiting: Vec<u32> = (0..u32::try_from(steps.len())
            .expect("operations have 32-bit numbers"))
            .filter(|operation| {
                !placed[*operation as usize] && steps[*operation as usize].ret < end
            })
            .rev()
            .collect();
        let mut order = Vec::with_capacity(taken.len());
        for node in taken {
            if machine.effect(node.operation) == Effect::Blind {
                while waiting
                    .last()
                    .is_some_and(|operation| steps[*operation as usize].call < node.at)
                {
                    order.extend(waiting.pop());
                }
            }
            order.push(node.operation);
        }
        order
    }
}
