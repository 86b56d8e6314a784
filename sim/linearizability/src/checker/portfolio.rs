//! Interleaves the breadth-first and depth-first searches under one budget.
//!
//! The breadth-first search runs alone while it needs few steps per event. Otherwise the
//! depth-first search gets as many steps, and the two alternate in growing time slices. The total
//! cost is a small multiple of that of the faster search. Slices are counted in steps, so the
//! result is deterministic.

use crate::checker::budget::Budget;
use crate::checker::depth::Depth;
use crate::checker::machine::{DynMachine, Machine};
use crate::checker::mask::Mask;
use crate::checker::partition::Step;
use crate::checker::search::{Ending, Line, Remember, Search, widest};

/// The search that produced a result.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Part {
    /// The breadth-first search.
    Breadth,
    /// The depth-first search.
    Depth,
}

/// The result of [`both`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Searched {
    /// The verdict.
    pub ending: Ending,
    /// The search that reached the verdict.
    pub part: Part,
    /// The total steps of both searches.
    pub steps: u64,
}

/// The breadth-first search runs alone while it averages at most this many steps per event.
const EASY: u64 = 32;

/// The minimum time slice, in steps.
const TURN: u64 = 1 << 12;

/// Runs both searches until one ends. The result has an order only if the depth-first search found
/// a linearization.
pub fn both<K: Machine>(
    machine: &mut K,
    steps: &[Step],
    events: &[u32],
    budget: Budget,
) -> Searched {
    dispatch_on_width(machine, Line { steps, events }, Remember::Verdict, budget)
}

/// Like [`both`], but the result always has an order, at the memory cost of [`Remember::Order`].
pub(crate) fn both_with_order<K: Machine>(
    machine: &mut K,
    steps: &[Step],
    events: &[u32],
    budget: Budget,
) -> Searched {
    dispatch_on_width(machine, Line { steps, events }, Remember::Order, budget)
}

fn dispatch_on_width<K: Machine>(
    machine: &mut K,
    line: Line<'_>,
    remember: Remember,
    budget: Budget,
) -> Searched {
    match widest(line.steps, line.events) {
        0..=64 => turns::<K, [u64; 1]>(machine, line, 64, remember, budget),
        65..=256 => turns::<_, [u64; 4]>(&mut DynMachine(machine), line, 256, remember, budget),
        places => turns::<_, Vec<u64>>(&mut DynMachine(machine), line, places, remember, budget),
    }
}

fn turns<K: Machine, M: Mask>(
    machine: &mut K,
    line: Line<'_>,
    places: usize,
    remember: Remember,
    budget: Budget,
) -> Searched {
    let mut breadth = Search::<K, M>::new(machine, line, places, remember, budget);
    let mut depth: Option<Depth<'_, M>> = None;
    let mut exhausted = [None; 2];
    loop {
        let depth_steps = depth.as_ref().map_or(0, Depth::work);
        let depth_bytes = depth.as_ref().map_or(0, Depth::bytes);
        if exhausted[0].is_none() {
            breadth.budget = Budget {
                steps: budget.steps.saturating_sub(depth_steps),
                bytes: budget.bytes.saturating_sub(depth_bytes),
            };
            let slice = TURN.max(breadth.work / 4);
            match breadth.advance(breadth.work + slice) {
                Some(Ending::Exhausted(reason)) => {
                    breadth.forget_everything();
                    exhausted[0] = Some(reason);
                }
                Some(ending) => {
                    return Searched {
                        ending,
                        part: Part::Breadth,
                        steps: breadth.work + depth_steps,
                    };
                }
                None => {}
            }
            if exhausted[0].is_none() && breadth.work <= EASY * breadth.passed() as u64 + TURN {
                continue;
            }
        }
        if exhausted[1].is_none() {
            // The searches share the machine, so count its memory only once.
            let breadth_bytes = breadth.bytes() - breadth.machine.bytes();
            let left = budget.bytes.saturating_sub(breadth_bytes);
            let depth = depth
                .get_or_insert_with(|| Depth::new(breadth.machine, line, places, remember, budget));
            depth.budget = Budget {
                steps: budget.steps.saturating_sub(breadth.work),
                bytes: if exhausted[0].is_none() {
                    left / 2
                } else {
                    left
                },
            };
            let until = match exhausted[0] {
                None => breadth.work,
                Some(_) => depth.work() + TURN.max(depth.work() / 4),
            };
            match depth.advance(breadth.machine, until) {
                Some(Ending::Exhausted(reason)) => {
                    depth.forget_everything();
                    exhausted[1] = Some(reason);
                }
                Some(ending) => {
                    return Searched {
                        ending,
                        part: Part::Depth,
                        steps: breadth.work + depth.work(),
                    };
                }
                None => {}
            }
        }
        if let [Some(reason), Some(_)] = exhausted {
            return Searched {
                ending: Ending::Exhausted(reason),
                part: Part::Breadth,
                steps: breadth.work + depth.as_ref().map_or(0, Depth::work),
            };
        }
    }
}
