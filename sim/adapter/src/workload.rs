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
//! | `Payloads` | keeps large operations, results and states out of the simulated network and disks |
//! | [`ModelChecker`] | checks a history against a sequential model |

mod description;
mod machine;
mod model;
mod operation;
mod payloads;
mod simulated_machine;
mod source;
mod storage;
pub mod transactions;
mod versions;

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
#[doc(hidden)]
pub use self::{
    payloads::Payloads,
    versions::{MachineVersions, Raise, Release},
};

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

    /// Returns an empty machine of the previous release, if the workload names one.
    fn previous_machine(&self) -> Option<Box<dyn DynMachine>> {
        None
    }

    /// Returns the number of writes in the soak test.
    fn soak_writes(&self) -> u32 {
        0
    }

    /// Returns the length of the longest operation that a real node takes.
    fn max_operation_bytes(&self) -> usize {
        usize::MAX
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

    /// Returns the isolation level, if the operations are [transactions].
    #[doc(hidden)]
    fn transactions(&self) -> Option<transactions::TransactionWorkload> {
        None
    }
}

impl Debug for dyn DynWorkload + '_ {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str("DynWorkload")
    }
}
