//! What an adapter of an engine names: `use synod_sim::prelude::*`.

pub use synod_port::files::{Bytes, DiskError, DiskOk, DiskOp, FileName, OpId};

pub use crate::history::operation::{Action, Call, Return, Text};
pub use crate::ids::{Client, Node};
pub use crate::scenario::own::OwnSetting;
pub use crate::subject::contract::{Clocks, Disks, Links};
pub use crate::subject::kit::answered::{Answered, Before};
pub use crate::subject::kit::cell::{Cell, Told};
pub use crate::subject::kit::dialect::{self, Plain, Request};
pub use crate::subject::kit::frame;
pub use crate::subject::kit::host::{Host, Label, Leaves};
pub use crate::subject::kit::ids::Ids;
pub use crate::subject::kit::in_order::InOrder;
pub use crate::subject::kit::key_value::KeyValue;
pub use crate::subject::kit::machine::{Machine, Proposal};
pub use crate::subject::kit::memory_log::MemoryLog;
pub use crate::subject::kit::served::Served;
pub use crate::subject::kit::service::{ReplicatedLog, Service, Start};
pub use crate::subject::kit::voters::VOTERS;
pub use crate::subject::process::{
    Answer, Card, Claim, Description, Dialect, Facts, Input, MediaReader, Now, Output, Process,
    Reader, Refusal, Session, Setup, Subject,
};
pub use crate::time::Span;
pub use crate::trace::event::Fact;
