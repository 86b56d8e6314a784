//! Interleaves the breadth-first and depth-first searches under one budget.
//!
//! The breadth-first search runs alone while it needs few steps per event. Otherwise the
//! depth-first search gets as many steps, and the two alternate in growing time slices. The total
//! cost is a small multiple of that of the faster search. Slices are counted in steps, so the
//! result is deterministic.

use crate::checker::breadth_first::{
    BreadthFirstSearch, Remember, SearchInput, SearchResult, max_pending,
};
use crate::checker::budget::Budget;
use crate::checker::depth_first::DepthFirstSearch;
use crate::checker::machine::{DynMachine, Machine};
use crate::checker::mask::Mask;
use crate::checker::partition::Step;

/// The search that produced a result.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SearchKind {
    /// The breadth-first search.
    Breadth,
    /// The depth-first search.
    Depth,
}

/// The result of [`search_portfolio`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PortfolioResult {
    /// The verdict.
    pub ending: SearchResult,
    /// The search that reached the verdict.
    pub part: SearchKind,
    /// The total steps of both searches.
    pub steps: u64,
}

/// The breadth-first search runs alone while it averages at most this many steps per event.
const EASY_STEPS_PER_EVENT: u64 = 32;

/// The minimum time slice, in steps.
const MIN_SLICE_STEPS: u64 = 1 << 12;

/// Runs both searches until one ends. Under [`Remember::Verdict`], the result has an order only if the
/// depth-first search found a linearization.
pub fn search_portfolio<K: Machine>(
    machine: &mut K,
    steps: &[Step],
    events: &[u32],
    remember: Remember,
    budget: Budget,
) -> PortfolioResult {
    let line = SearchInput { steps, events };
    match max_pending(steps, events) {
        0..=64 => interleave::<K, [u64; 1]>(machine, line, 64, remember, budget),
        65..=256 => {
            interleave::<_, [u64; 4]>(&mut DynMachine(machine), line, 256, remember, budget)
        }
        places => {
            interleave::<_, Vec<u64>>(&mut DynMachine(machine), line, places, remember, budget)
        }
    }
}

fn interleave<K: Machine, M: Mask>(
    machine: &mut K,
    line: SearchInput<'_>,
    places: usize,
    remember: Remember,
    budget: Budget,
) -> PortfolioResult {
    let mut breadth = BreadthFirstSearch::<K, M>::new(machine, line, places, remember, budget);
    let mut depth: Option<DepthFirstSearch<'_, M>> = None;
    let mut exhausted = [None; 2];
    loop {
        let depth_steps = depth.as_ref().map_or(0, |it| it.work);
        let depth_bytes = depth.as_ref().map_or(0, DepthFirstSearch::bytes);
        if exhausted[0].is_none() {
            breadth.budget = Budget {
                steps: budget.steps.saturating_sub(depth_steps),
                bytes: budget.bytes.saturating_sub(depth_bytes),
            };
            let slice = MIN_SLICE_STEPS.max(breadth.work / 4);
            match breadth.advance(breadth.work + slice) {
                Some(SearchResult::Exhausted(reason)) => {
                    breadth.free_memory();
                    exhausted[0] = Some(reason);
                }
                Some(ending) => {
                    return PortfolioResult {
                        ending,
                        part: SearchKind::Breadth,
                        steps: breadth.work + depth_steps,
                    };
                }
                None => {}
            }
            if exhausted[0].is_none()
                && breadth.work <= EASY_STEPS_PER_EVENT * breadth.position as u64 + MIN_SLICE_STEPS
            {
                continue;
            }
        }
        if exhausted[1].is_none() {
            // The searches share the machine, so count its memory only once.
            let breadth_bytes = breadth.bytes() - breadth.machine.bytes();
            let left = budget.bytes.saturating_sub(breadth_bytes);
            let depth = depth.get_or_insert_with(|| {
                DepthFirstSearch::new(breadth.machine, line, places, remember, budget)
            });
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
                Some(_) => depth.work + MIN_SLICE_STEPS.max(depth.work / 4),
            };
            match depth.advance(breadth.machine, until) {
                Some(SearchResult::Exhausted(reason)) => {
                    depth.free_memory();
                    exhausted[1] = Some(reason);
                }
                Some(ending) => {
                    return PortfolioResult {
                        ending,
                        part: SearchKind::Depth,
                        steps: breadth.work + depth.work,
                    };
                }
                None => {}
            }
        }
        if let [Some(reason), Some(_)] = exhausted {
            return PortfolioResult {
                ending: SearchResult::Exhausted(reason),
                part: SearchKind::Breadth,
                steps: breadth.work + depth.as_ref().map_or(0, |it| it.work),
            };
        }
    }
}
