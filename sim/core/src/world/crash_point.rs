//! The state of crash-point exploration: the step that is cut short, and the I/O windows seen.

use synod_adapter::ids::Node;
use synod_adapter::process::Output;
use synod_port::files::OpId;
use synod_scenario::choices::crash_point::{CrashKind, CrashPoint};

use super::fencing_audit::FencingSample;
use super::io_windows::IoWindowTracker;

/// A crash point that waits for the next step of a replica.
#[derive(Clone, Copy, Debug)]
struct ArmedCrashPoint {
    node: Node,
    /// The number of the step's outputs that precede the crash point.
    outputs_before: usize,
    action: Action,
    /// Whether a step had enough outputs to reach the crash point.
    reached: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Action {
    /// Discard the remaining outputs, because the process crashes.
    Truncate,
    /// Fail the next output, which must be a disk operation. Holds its id once it is known.
    FailDiskOp(Option<OpId>),
}

/// The state of crash-point exploration. Empty in other runs.
#[derive(Clone, Default)]
pub(super) struct CrashPointState {
    armed: Option<ArmedCrashPoint>,
    /// The last output before the crash point, if it is eligible for the fencing audit.
    pub fencing_sample: Option<FencingSample>,
    /// The I/O windows of the replicas, if they are tracked.
    pub windows: Option<Box<IoWindowTracker>>,
}

/// Returns the replica that `crash_point` hits. A crash point numbers replicas from 1.
pub(super) const fn victim(crash_point: &CrashPoint) -> Node {
    Node(crash_point.replica.saturating_sub(1))
}

impl CrashPointState {
    pub fn arm(&mut self, crash_point: &CrashPoint) {
        self.armed = Some(ArmedCrashPoint {
            node: victim(crash_point),
            outputs_before: crash_point.after as usize,
            action: match crash_point.by {
                CrashKind::Failure => Action::FailDiskOp(None),
                _ => Action::Truncate,
            },
            reached: false,
        });
    }

    /// Removes the armed crash point. Returns whether a step reached it.
    pub fn disarm(&mut self) -> bool {
        self.armed.take().is_some_and(|armed| armed.reached)
    }

    /// Records a step of `node`, and applies the armed crash point to its outputs. Returns whether
    /// the outputs now end where the process is to crash.
    #[inline]
    pub fn on_step(&mut self, node: Node, outputs: &mut Vec<Output>) -> bool {
        if let Some(windows) = &mut self.windows {
            windows.stepped(node, outputs);
        }
        let armed = self.armed.as_mut();
        let Some(armed) = armed.filter(|armed| armed.node == node && !armed.reached) else {
            return false;
        };
        if armed.action == Action::Truncate {
            armed.reached = outputs.len() >= armed.outputs_before;
            outputs.truncate(armed.outputs_before);
            return true;
        }
        if let Some(Output::Disk { op, .. }) = outputs.get(armed.outputs_before) {
            armed.action = Action::FailDiskOp(Some(*op));
            armed.reached = true;
        }
        false
    }

    /// Returns whether the armed crash point makes the disk operation `op` fail.
    #[inline]
    pub fn fails(&self, op: OpId) -> bool {
        self.armed
            .is_some_and(|armed| armed.action == Action::FailDiskOp(Some(op)))
    }
}
