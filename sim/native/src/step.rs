//! A machine's inputs ([`Stimulus`]) and outputs ([`Response`]). Each output is a function of the inputs so far.

use std::collections::BTreeMap;

use synod_adapter::internal::{DiskDetail, MachineTask, MemoryOp, Observation, Received};
use synod_adapter::membership::OperatorCommand;
use synod_adapter::server::{AdminCommand, Task, TaskOutcome};
use synod_adapter::{Bytes, Client, DiskOk, DiskOp, Input, Node, Now, OpId, Output};

use crate::kernel::fs::disk::DiskResult;
use crate::server_log::Role;

#[derive(PartialEq)]
pub(crate) enum Stimulus {
    Step(Now, MachineInput),
    PeerPowerLoss(Node, Received),
    BeginStartup,
    Submit(MachineTask),
}

/// An [`Input`] that owns its data.
#[derive(PartialEq)]
pub(crate) enum MachineInput {
    Boot([u8; 32]),
    Message(Node, Bytes),
    Request(Client, Bytes),
    Connected(Node, u64),
    Disconnected(Node),
    Disk(OpId, DiskResult),
    /// An admin command that the operator neither awaits nor retries.
    Command(AdminCommand),
    Task(Task),
    Stop,
    /// Only time has passed.
    Time,
}

impl From<Input<'_>> for MachineInput {
    fn from(input: Input<'_>) -> Self {
        match input {
            Input::Boot { entropy } => Self::Boot(entropy),
            Input::Message { from, bytes } => Self::Message(from, bytes.clone()),
            Input::Request { from, bytes } => Self::Request(from, bytes.clone()),
            Input::Connected { peer, session } => Self::Connected(peer, session),
            Input::Disconnected { peer, .. } => Self::Disconnected(peer),
            Input::Disk { op, result } => Self::Disk(op, result),
            Input::Snapshot => Self::Command(AdminCommand::Snapshot),
            Input::Operator(OperatorCommand::TransferLeadership(to)) => {
                Self::Command(AdminCommand::Transfer(*to))
            }
            Input::Stop => Self::Stop,
            Input::Task(task) => Self::Task(*task),
            _ => Self::Time,
        }
    }
}

/// The outputs of one step, and the parts of the machine's new state that the simulator reads.
#[derive(Clone, Default)]
pub(crate) struct Response {
    pub outputs: Vec<Output>,
    pub observations: Vec<Observation>,
    pub stores: Vec<MemoryOp>,
    pub disk_details: BTreeMap<OpId, DiskDetail>,
    pub finished: Vec<(Task, TaskOutcome)>,
    /// The term in which the replica has started to lead.
    pub new_term: Option<u64>,
    /// On the simulator's monotonic clock.
    pub deadline: Option<u64>,
    pub role: Role,
    /// By peer.
    pub received: Vec<Option<Received>>,
    pub is_ready: bool,
    /// Whether the server has ended a stop cleanly.
    pub has_exited: bool,
    pub is_starting: bool,
    pub is_in_maintenance: bool,
}

/// Estimates the memory of one cached step, in bytes.
pub(crate) fn size_of_step(stimulus: &Stimulus, response: &Response) -> usize {
    let read = match stimulus {
        Stimulus::Step(
            _,
            MachineInput::Disk(_, Ok(DiskOk::Data(bytes))) | MachineInput::Request(_, bytes),
        ) => bytes.len(),
        _ => 0,
    };
    let outputs = response.outputs.iter().map(|output| {
        size_of::<Output>()
            + match output {
                Output::Send { bytes, .. }
                | Output::Reply { bytes, .. }
                | Output::Disk {
                    what: DiskOp::Write { data: bytes, .. },
                    ..
                } => bytes.len(),
                Output::Note(line) => line.len(),
                _ => 0,
            }
    });
    let stored = response.stores.len() * crate::kernel::memory::PAGE as usize;
    2 * size_of::<(Stimulus, Response)>() + read + stored + outputs.sum::<usize>()
}
