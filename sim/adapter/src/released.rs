//! This crate's items under the paths that they had in `synod_sim` 0.1.0.
//!
//! Released programs use these paths, so an entry is never removed. A renamed item is listed with
//! `as`.

pub mod ids {
    pub use crate::ids::{Client, Endpoint, FaultNumber, Node};
}
pub mod panics {
    pub use crate::process::MISUSE;
}
pub mod plan {
    pub use crate::settings::Knobs;
}
pub mod scenario {
    pub mod own {
        pub use crate::settings::OwnSetting;
    }
    pub mod select {
        pub use crate::ids::REPLICAS_MAX;
    }
}
pub mod subject {
    pub mod catalog {
        pub use crate::catalog::{all, default_subject, find, guests, register};
    }
    pub mod contract {
        pub use crate::contract::{Clocks, Disks, Links, majorities};
    }
    pub mod declared {
        pub use crate::declared::{Contract, impossible};
    }
    pub mod kit {
        pub mod answered {
            pub use crate::kit::answered::{Answered, Before};
        }
        pub mod bugs {
            pub use crate::kit::bugs::BUGS;
        }
        pub mod cell {
            pub use crate::kit::cell::{Cell, FILES, Told};
        }
        pub mod dialect {
            pub use crate::kit::dialect::{
                Plain, Request, read_call, read_return, reply, request, write_call, write_return,
            };
        }
        pub mod frame {
            pub use crate::kit::frame::{Packed, pack, sealed, unpack, unsealed};
        }
        pub mod host {
            pub use crate::kit::host::{Host, Label, Leaves, Outcome};
        }
        pub mod ids {
            pub use crate::kit::ids::Ids;
        }
        pub mod in_order {
            pub use crate::kit::in_order::InOrder;
        }
        pub mod key_value {
            pub use crate::kit::key_value::KeyValue;
        }
        pub mod machine {
            pub use crate::kit::machine::{Came, Machine, Proposal};
        }
        pub mod memory_log {
            pub use crate::kit::memory_log::MemoryLog;
        }
        pub mod served {
            pub use crate::kit::served::Served;
        }
        pub mod service {
            pub use crate::kit::service::{ReplicatedLog, Service, Start};
        }
        pub mod voters {
            pub use crate::kit::voters::VOTERS;
        }
    }
    pub mod process {
        pub use crate::process::{
            Acknowledged, Answer, CLUSTER, Card, Claim, Description, Dialect, Durable, Facts,
            Input, MediaReader, Now, Output, ProbeLevel, Process, Promise, Reader, Refusal, Report,
            Session, Setup, Subject,
        };
    }
}
pub mod time {
    pub use crate::time::{Instant, Span};
}
pub mod trace {
    pub mod event {
        pub use crate::fact::{BallotPair, Fact, value_hash};
    }
}
