//! A user's own operations and state machine, in the form in which the simulator runs them.
//!
//! Users implement `synod_sim::workload::Workload`. This module has its type-erased form,
//! [`DynWorkload`], so that neither the simulator nor an engine is compiled again for each machine.
//!
//! | part | job |
//! |---|---|
//! | [`OpaqueCall`] | carries an operation inside the closed type [`Call`](crate::Call) |
//! | [`Machine`] | one live instance of the user's machine |
//! | [`SimulatedMachine`] | the copyable machine of a replica, which reports to the checkers |
//! | [`ModelChecker`] | checks a history against a sequential model |

mod machine;
mod model;
mod operation;
mod simulated_machine;
mod source;
mod storage;

use std::fmt::{self, Debug, Formatter};
use std::panic::RefUnwindSafe;

pub use self::machine::{Checkpoint, DynMachine, Machine, MachinePanic, Write};
pub use self::model::{HistoryEntry, ModelChecker};
pub use self::operation::{OpaqueCall, Operation, OperationKind, display_bytes};
pub use self::simulated_machine::{
    MachineEvent, Restore, SNAPSHOT_KEY, SimulatedMachine, begin_step, end_step, report_write,
};
pub use self::source::OperationSource;
pub use self::storage::Storage;

/// The number of characters after which the description of an operation or a result is cut off.
const DESCRIPTION_MAX: usize = 120;

/// A type-erased workload. `synod_sim::workload::Workload` documents the methods.
pub trait DynWorkload: Sync + RefUnwindSafe {
    /// Draws an operation of this kind.
    fn next(&self, kind: OperationKind, source: &mut OperationSource<'_>) -> Vec<u8>;

    /// Returns the reads that together observe the whole state.
    fn audit_reads(&self) -> Vec<Vec<u8>>;

    /// Describes an operation.
    fn describe(&self, operation: Operation<'_>) -> String;

    /// Describes the result of an operation.
    fn describe_result(&self, operation: Operation<'_>, result: &[u8]) -> String;

    /// Converts the text of an `invoke` step to an operation.
    ///
    /// # Errors
    /// Returns the reason why `text` is no operation of this kind.
    fn parse(&self, kind: OperationKind, text: &str) -> Result<Vec<u8>, String>;

    /// Returns an empty machine, or `None` if the machine is inside a child process.
    fn machine(&self) -> Option<Box<dyn DynMachine>> {
        None
    }

    /// Opens a machine in the last commit in `storage`, or returns `None` if it is not persistent.
    fn open(&self, _storage: &Storage) -> Option<Box<dyn DynMachine>> {
        None
    }

    /// Checks the invariant of a machine of this workload.
    ///
    /// # Errors
    /// Returns what is wrong with the state.
    fn invariant(&self, _machine: &dyn DynMachine) -> Result<(), String> {
        Ok(())
    }

    /// Returns the sequential model, if the workload has one.
    fn model(&self) -> Option<ModelChecker> {
        None
    }
}

impl dyn DynWorkload + '_ {
    /// Returns the description of `operation` as one bounded line.
    #[must_use]
    pub fn show(&self, operation: Operation<'_>) -> String {
        one_line(&self.describe(operation))
    }

    /// Returns the description of `result` as one bounded line.
    #[must_use]
    pub fn show_result(&self, operation: Operation<'_>, result: &[u8]) -> String {
        one_line(&self.describe_result(operation, result))
    }
}

impl Debug for dyn DynWorkload + '_ {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str("DynWorkload")
    }
}

fn one_line(text: &str) -> String {
    let printable = |it: char| if it.is_control() { ' ' } else { it };
    let mut line: String = text.chars().map(printable).take(DESCRIPTION_MAX).collect();
    if text.is_empty() {
        line.push_str("nothing");
    } else if text.chars().nth(DESCRIPTION_MAX).is_some() {
        line.push_str("..");
    }
    line
}
