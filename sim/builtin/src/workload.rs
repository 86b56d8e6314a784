//! Simulates your own state machine, with your own operations.
//!
//! Implement [`Workload`], and name it in `synod_sim::test!` or `synod_sim::main!`. The guide is
//! `sim/docs/guides/your-state-machine.md`.
//!
//! ```
//! use synod_builtin::workload::{CommandPosition, OperationSource, Simulated, StateMachine, Workload};
//!
//! #[derive(Clone, Default)]
//! struct Counter(u64);
//!
//! impl StateMachine for Counter {
//!     fn apply(&mut self, _: CommandPosition, operation: &[u8], result: &mut Vec<u8>) {
//!         self.0 += operation.len() as u64;
//!         self.read(b"", result);
//!     }
//!     fn read(&self, _: &[u8], result: &mut Vec<u8>) {
//!         result.extend(self.0.to_string().bytes());
//!     }
//!     fn digest(&self) -> u64 {
//!         self.0
//!     }
//!     fn save(&self, _: u64, out: &mut Vec<u8>) -> bool {
//!         out.extend(self.0.to_le_bytes());
//!         false
//!     }
//!     fn load(bytes: &[u8]) -> Option<Self> {
//!         Some(Self(u64::from_le_bytes(bytes.try_into().ok()?)))
//!     }
//! }
//!
//! struct Additions;
//!
//! impl Workload for Additions {
//!     type Machine = Counter;
//!     const NAME: &str = "counter";
//!
//!     fn machine(&self) -> Counter {
//!         Counter::default()
//!     }
//!     fn next_write(&self, source: &mut OperationSource<'_>) -> Vec<u8> {
//!         source.pick(&["+", "++", "+++"]).as_bytes().to_vec()
//!     }
//!     fn audit_reads(&self) -> Vec<Vec<u8>> {
//!         vec![b"value".to_vec()]
//!     }
//! }
//!
//! let subject: &dyn synod_adapter::Subject = &Simulated::new(Additions);
//! assert_eq!(subject.name(), "counter");
//! ```

mod erased;
mod simulated;

use synod_adapter::workload::display_bytes;
pub use synod_adapter::workload::transactions::{ABORTED, Level, Statement, Transaction};
pub use synod_adapter::workload::{
    ModelChecker, Operation, OperationKind, OperationSource, Storage,
};
pub use synod_engine::ids::CommandPosition;
pub use synod_engine::membership::MachineVersion;
pub use synod_engine::persistent::PersistentStateMachine;
pub use synod_engine::state_machine::StateMachine;
pub use synod_engine::streaming::StreamingStateMachine;

pub use self::erased::{Persistence, PreviousRelease};
pub use self::simulated::Simulated;
pub use crate::list_append::{IsolationBug, ListAppend};

/// A state machine, and the operations that simulated clients send to it.
///
/// One value serves all runs, so every method must depend only on its arguments. A scenario's
/// `workload.mix` decides the share of reads: that of `get`.
pub trait Workload: Sync + 'static {
    /// The state machine: a [`StateMachine`] or a [`StreamingStateMachine`].
    type Machine: StreamingStateMachine<Checkpoint: 'static> + 'static;

    /// The name for `--subject` and in results. It may contain `a-z`, `0-9`, `-` and `_`.
    const NAME: &'static str;

    /// Returns an empty machine that shares nothing with any other.
    fn machine(&self) -> Self::Machine;

    /// Draws an operation for the machine's `apply`. Use few names and small amounts, so that
    /// operations conflict, and include operations that remove state or that the machine refuses.
    fn next_write(&self, source: &mut OperationSource<'_>) -> Vec<u8>;

    /// Returns operations for the machine's `read` that together observe the whole state. There must be
    /// at least one. Audits send them all, and the checks evaluate them after every write.
    fn audit_reads(&self) -> Vec<Vec<u8>>;

    /// Draws an operation for the machine's `read`. By default, one of the audit reads.
    fn next_read(&self, source: &mut OperationSource<'_>) -> Vec<u8> {
        source.pick(&self.audit_reads()).clone()
    }

    /// Checks a property that must hold after every write.
    ///
    /// # Errors
    /// Returns what is wrong with the state.
    fn invariant(&self, _machine: &Self::Machine) -> Result<(), String> {
        Ok(())
    }

    /// Describes an operation, for failure messages, event logs and reports. By default, its bytes.
    fn describe(&self, operation: Operation<'_>) -> String {
        display_bytes(operation.bytes)
    }

    /// Describes the result of an operation. A script's `expect = { value = ".." }` is compared with
    /// this text. By default, the result's bytes.
    fn describe_result(&self, _operation: Operation<'_>, result: &[u8]) -> String {
        display_bytes(result)
    }

    /// Converts the `value` of a script's `invoke` step to an operation. By default, its bytes, or its transaction.
    ///
    /// # Errors
    /// Returns the reason why `text` is no operation of this kind.
    fn parse(&self, kind: OperationKind, text: &str) -> Result<Vec<u8>, String> {
        match self.isolation() {
            Some(_) => Transaction::parse(kind, text).map(|it| it.encode()),
            None => Ok(text.into()),
        }
    }

    /// Returns an independent sequential model, against which the `linearizability` check tests the
    /// client history. Without one, the machine is compared only with itself.
    fn model(&self) -> Option<ModelChecker> {
        None
    }

    /// Returns the level that the machine promises, if its operations are [transactions](Transaction). Clients then
    /// draw them by the scenario's settings, audits read every written key, and the `isolation` check replaces
    /// `linearizability`. A result is [`ABORTED`], or a JSON array with the list of each read.
    fn isolation(&self) -> Option<Level> {
        None
    }

    /// Tells how to open a [`PersistentStateMachine`], so that its commits are checked too.
    fn persistence(&self) -> Option<Persistence<Self::Machine>> {
        None
    }

    /// Returns the machine of the release that runs in production. The suite then mixes it with this
    /// one in rolling upgrades and rollbacks, and requires both to behave alike until the raise.
    fn previous_release(&self) -> Option<PreviousRelease> {
        None
    }

    /// Returns the number of writes in the soak test, which each process runs once without a cluster.
    /// The test ends earlier once its operations and results add up to 64 MiB.
    fn soak_writes(&self) -> u32 {
        20_000
    }

    /// Returns the length of the longest operation that your nodes take: 29 bytes less than their
    /// `batch_bytes`. A longer one fails the run. The default is that of `synod-host`.
    fn max_operation_bytes(&self) -> usize {
        (2 << 20) - synod_engine::codec::command::apply_bytes(0)
    }
}
