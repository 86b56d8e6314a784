//! The items that most adapters need. Import them with `use synod_sim::prelude::*`.

pub use synod_port::files::{Bytes, DiskError, DiskOk, DiskOp, FileName, OpId};

pub use synod_adapter::contract::{Clocks, Disks, Links};
pub use synod_adapter::fact::Fact;
pub use synod_adapter::ids::{Client, Node};
pub use synod_adapter::kit::answered::{Answered, Before};
pub use synod_adapter::kit::cell::{Cell, Told};
pub use synod_adapter::kit::dialect::{self, Plain, Request};
pub use synod_adapter::kit::frame;
pub use synod_adapter::kit::host::{Host, Label, Leaves};
pub use synod_adapter::kit::ids::Ids;
pub use synod_adapter::kit::in_order::InOrder;
pub use synod_adapter::kit::key_value::KeyValue;
pub use synod_adapter::kit::machine::{Machine, Proposal};
pub use synod_adapter::kit::memory_log::MemoryLog;
pub use synod_adapter::kit::served::Served;
pub use synod_adapter::kit::service::{ReplicatedLog, Service, Start};
pub use synod_adapter::kit::voters::VOTERS;
pub use synod_adapter::process::{
    Answer, Card, Claim, Description, Dialect, Facts, Input, MediaReader, Now, Output, Process,
    Reader, Refusal, Session, Setup, Subject,
};
pub use synod_adapter::settings::OwnSetting;
pub use synod_adapter::time::Span;
pub use synod_linearizability::history::operation::{Action, Call, Return, Text};
