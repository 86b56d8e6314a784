//! Checks whether a concurrent history is linearizable with respect to a sequential model.
//!
//! Describe your data type as a [`Model`], record the calls and returns of its clients in a
//! [`History`], and call [`check`]:
//!
//! ```
//! use synod_linearizability::{CheckResult, History, Model, check};
//!
//! /// A counter. Each operation adds an amount and returns the new total.
//! struct Counter;
//!
//! impl Model for Counter {
//!     type State = u64;
//!     type Input = u64;
//!     type Output = u64;
//!
//!     fn initial_state(&self) -> u64 {
//!         0
//!     }
//!
//!     fn step(&self, total: &u64, amount: &u64, output: Option<&u64>) -> Option<u64> {
//!         let next = total + amount;
//!         // `output` is `None` if the client never got a reply.
//!         output.is_none_or(|output| *output == next).then_some(next)
//!     }
//! }
//!
//! // Two concurrent adds. The results show that the second call took effect first.
//! let mut history = History::new();
//! let add_1 = history.invoke(1);
//! let add_10 = history.invoke(10);
//! history.complete(add_1, 11)?;
//! history.complete(add_10, 10)?;
//! let order = vec![add_10, add_1];
//! assert_eq!(check(&Counter, &history), CheckResult::Linearizable { order });
//!
//! // A later add returns 110 instead of 111, so an acknowledged update was lost.
//! let add_100 = history.invoke(100);
//! history.complete(add_100, 110)?;
//! let CheckResult::NotLinearizable(counterexample) = check(&Counter, &history) else {
//!     panic!("the lost update must be detected");
//! };
//! assert_eq!(counterexample.operation, add_100);
//! println!("{}", counterexample.describe(&history));
//! # Ok::<(), synod_linearizability::HistoryError>(())
//! ```
//!
//! # Linearizability
//!
//! A history is linearizable if every operation appears to take effect atomically at some instant
//! between its call and its return (Herlihy and Wing, 1990). Overlapping operations may take effect
//! in either order. An operation that returns before another is called must take effect first.
//!
//! ```text
//!             linearizable                      not linearizable
//!
//! client A    |------ write 1 ------|           |-- write 1 --|
//! client B       |-- read: 0 --|                                 |-- read: 0 --|
//! ```
//!
//! The right-hand history is still sequentially consistent, because that weaker property ignores
//! real time across clients. Check linearizability if your system promises that reads are never
//! stale.
//!
//! # Timeouts and failures
//!
//! | the client saw | record it with | the operation |
//! |---|---|---|
//! | a result | [`History::complete`] | took effect between its call and its return |
//! | an error that rules out any effect | [`History::fail`] | is ignored |
//! | a timeout, a crash or a broken connection | nothing: leave it pending | may take effect at any time after its call, or never |
//!
//! Do not record a timeout as a failure. If the request is applied later, the check reports a
//! violation that is not one. If your clients log timestamps instead of sharing one `History`, use
//! [`History::add_completed`] and [`History::add_indeterminate`].
//!
//! # Keeping checks fast
//!
//! The problem is NP-complete. The cost grows with the number of operations that are pending at
//! once, and an operation that timed out stays pending forever. The length of the history matters
//! much less.
//!
//! - Implement [`Model::partition_key`] if operations on different keys are independent.
//! - Implement [`Model::effect`] to identify reads and blind writes.
//! - Write unique values, so that each read identifies its write.
//!
//! A check that exceeds its [`Budget`] returns [`CheckResult::Unknown`]. Budgets count steps and
//! bytes, never time, so a result does not depend on the speed of the machine.
//!
//! # Jepsen and Porcupine files
//!
//! [`history::input`] reads Jepsen's EDN, JSON and log formats, and Porcupine's operations as JSON.
//! [`checker::models`] checks them against the built-in models: register, key-value store, mutex,
//! set, queue, counter and multi-register transactions. These models have faster special-purpose
//! algorithms, so prefer one if it fits.
//!
//! ```
//! use synod_linearizability::Budget;
//! use synod_linearizability::checker::{check::Verdict, explanation::text, models::check_model};
//! use synod_linearizability::history::input::{BuiltinModel, Format, read};
//!
//! // For a file, pass `BufReader::new(File::open("history.edn")?)`.
//! let edn = "
//!     {:process 0, :type :invoke, :f :write, :value 1}
//!     {:process 0, :type :ok,     :f :write, :value 1}
//!     {:process 0, :type :invoke, :f :write, :value 2}
//!     {:process 0, :type :ok,     :f :write, :value 2}
//!     {:process 1, :type :invoke, :f :read,  :value nil}
//!     {:process 1, :type :ok,     :f :read,  :value 1}";
//! let history = read(edn.as_bytes(), Format::Auto, BuiltinModel::Register)?;
//! let (report, explanation) = check_model(&history, BuiltinModel::Register, Budget::default());
//! assert!(matches!(report.verdict, Verdict::NotLinearizable { .. }));
//! if let Some(explanation) = explanation {
//!     println!("{}", text::explanation(&history, &explanation));
//! }
//! # Ok::<(), synod_linearizability::history::input::InputError>(())
//! ```
//!
//! [`isolation`] checks Elle's transactions against weaker levels too.
//!
//! The readers need the `readers` feature, which is enabled by default.

pub mod checker;
mod custom;
pub mod history;
pub mod isolation;

pub use checker::budget::{Budget, Exhausted};
pub use custom::{
    CheckResult, Counterexample, History, HistoryError, Model, NondeterministicModel, OperationId,
    PowerSet, check, check_with_budget,
};
pub use history::spec::Effect;

/// The path of this file as panic locations spell it. The simulator uses it to recognise its own
/// panics.
#[doc(hidden)]
pub const ROOT_FILE: &str = file!();

#[cfg(test)]
#[path = "../../unit-tests/sampling.rs"]
mod sampling;
