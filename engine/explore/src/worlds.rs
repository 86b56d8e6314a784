//! A bounded model checker: visits every state that a few replicas can reach in a small *world*.
//!
//! The replicas run the production code. Each state is checked when it is first visited, with the
//! same checks as in [`search`](mod@crate::search), and each read is checked when it is answered.
//! The search is breadth first, so a counterexample is a shortest one. The result gives the number
//! of states, and whether the search was exhaustive.
//!
//! # Transitions
//!
//! These can happen at any time and in any order:
//!
//! - A message is delivered.
//! - A replica's election timer fires, and the replica campaigns or steps down.
//! - A client sends a command or a read to a leader.
//! - A leader is asked for the membership change of the world, once, and proposes it at once.
//! - A leader sends a heartbeat.
//! - A promise, the next log record or all log records become durable.
//! - A replica crashes and restarts from its durable state.
//!
//! [`Bounds`](bounds::Bounds) limits campaigns, requests, heartbeats and restarts. A sent message
//! can be delivered at any later time, any number of times, or never. So loss, duplication, delay,
//! reordering, partitions and messages from before a restart are unbounded, and retransmissions
//! need no modelling.
//!
//! # States
//!
//! A global state has one *cell* per replica: the replica, its disk, every message that it has
//! sent, and every value that it has committed. Millions of states share a few thousand cells, so
//! the engine runs once per cell and input, and all other transitions are table lookups. A global
//! state is stored and compared as an array of cell ids.
//!
//! A cell is identified by a 128-bit hash. The engine's roles derive `Hash`, so a new field is
//! included automatically. Among a million cells, a collision has a probability of about 10^-26.
//!
//! # Abstractions
//!
//! - Any timer may or may not have expired at each step, independently of earlier steps. Safety
//!   must not depend on time.
//! - A pre-vote is never refused because of recent contact with a leader.
//! - Proposals and prepares are not retransmitted. A heartbeat carries whatever new information a
//!   retransmission would.
//! - A catch-up request moves to another peer when the timer fires.
//! - In a world with a change, a replica that enters the new epoch broadcasts its chosen values.
//!   That stands for greetings and catch-up requests. A broadcast reaches every
//!   replica, also one that is not a member.
//! - A crash loses all unsynced writes. A write that survived is equivalent to one that became
//!   durable earlier and whose acknowledgement was delayed.
//! - Encoding, files, clocks and batching are left to the simulator.
//!
//! # Reductions
//!
//! Each field of [`Reductions`](bounds::Reductions) explains which states it merges and why that is
//! sound. The arguments assume a correct engine: a reduction may hide an injected bug, which is
//! then found with that reduction disabled. A test checks that disabling any one reduction does not
//! change the reachable combinations of committed values.

mod bfs;
pub mod bounds;
mod cell;
mod checks;
mod tables;
pub mod trace;
mod visited;

use std::collections::BTreeSet;

pub use bfs::{CommittedValues, Counterexample, Counts, SearchEnd};
pub use cell::Input;
pub use tables::SentMessage;

use bfs::BreadthFirstSearch;
use bounds::SearchConfig;

/// Searches the world of `plan`. Calls `keep_going` periodically, and stops if it returns `false`.
pub fn search(
    plan: SearchConfig,
    keep_going: &mut dyn FnMut(&Counts) -> bool,
) -> (SearchEnd, Counts) {
    if plan.bounds.nodes == 3 {
        BreadthFirstSearch::<3>::new(plan).run(keep_going)
    } else {
        BreadthFirstSearch::<5>::new(plan).run(keep_going)
    }
}

/// Returns every reachable combination of committed values in a world of three replicas.
pub fn reachable_commits(plan: SearchConfig) -> BTreeSet<CommittedValues> {
    let mut search = BreadthFirstSearch::<3>::new(plan);
    search.run(&mut |_| true);
    search.reachable_commits()
}
