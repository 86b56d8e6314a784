//! The vocabulary that most modules of the replica use.

pub(super) use synod_port::files::Bytes;

pub(super) use super::paxos::Core;
pub(super) use crate::bugs::{Bug, return_if};
pub(super) use crate::command::Value;
pub(super) use crate::config::Config;
pub(super) use crate::contract::OrNothing;
pub(super) use crate::control::Control;
pub(super) use crate::effects::{Destination, Effects};
pub(super) use crate::fact::Fact;
pub(super) use crate::ids::{Ballot, ClientAddr, CommandPosition, Era, Lsn, NodeId, NodeSet, Slot};
pub(super) use crate::io::Halt;
pub(super) use crate::membership::{MemberId, Membership, Standing};
pub(super) use crate::message::{Message, Outcome, RequestId, Vote};
pub(super) use crate::notification::Notification;
pub(super) use crate::probe::Probe;
pub(super) use crate::record::Record;
pub(super) use crate::roles::elector::ElectionState;
pub(super) use crate::roles::executor::Executor;
pub(super) use crate::roles::proposer::Phase;
pub(super) use crate::status::HaltCause;
pub(super) use crate::streaming::StreamingStateMachine;
pub(super) use crate::time::{Mono, Now, Span};
pub(super) use crate::{contract, safety_contract};
