//! This crate's items under the paths that they had in `synod_sim` 0.1.0.
//!
//! Released programs use these paths, so an entry is never removed. A renamed item is listed with
//! `as`.

use synod_forward::forward;
use synod_linearizability::history::operation::Return;
use synod_port::files::{DiskError, DiskOk};

use crate::kit::host::SendPolicy;
use crate::kit::reply_cache::DedupStatus;
use crate::process::BugInfo;

pub mod ids {
    pub use crate::ids::{Client, Endpoint, FaultNumber, Node};
}
pub mod panics {
    pub use crate::process::MISUSE_PREFIX as MISUSE;
}
pub mod plan {
    pub use crate::settings::EngineSettings as Knobs;
}
pub mod scenario {
    pub mod own {
        pub use crate::settings::SubjectOption as OwnSetting;
    }
    pub mod select {
        pub use crate::ids::REPLICAS_MAX;
    }
}
pub mod subject {
    pub mod catalog {
        pub use crate::catalog::{all, default_subject, external as guests, find, register};
    }
    pub mod contract {
        pub use crate::assumptions::{Clocks, Disks, Links, majorities};
    }
    pub mod declared {
        pub use crate::fault_model::{FaultModel as Contract, invalid_declaration as impossible};
    }
    pub mod kit {
        pub mod answered {
            pub use crate::kit::reply_cache::{DedupStatus as Before, ReplyCache as Answered};
        }
        pub mod bugs {
            pub use crate::kit::bugs::BUGS;
        }
        pub mod cell {
            pub use crate::kit::durable_blob::{
                BlobEvent as Told, DurableBlob as Cell, FILE_PREFIXES as FILES,
            };
        }
        pub mod dialect {
            pub use crate::kit::client_codec::{
                PlainCodec as Plain, Request, read_call, read_return, reply, request, write_call,
                write_return,
            };
        }
        pub mod frame {
            pub use crate::kit::frame::{
                Packed, pack, strip_checksum as unsealed, unpack, with_checksum as sealed,
            };
        }
        pub mod host {
            pub use crate::kit::host::{
                CommandOutcome as Outcome, Host, MessageLabel as Label, SendPolicy as Leaves,
            };
        }
        pub mod ids {
            pub use crate::kit::ids::IdMapping as Ids;
        }
        pub mod in_order {
            pub use crate::kit::ordered_outputs::OrderedOutputs as InOrder;
        }
        pub mod key_value {
            pub use crate::kit::key_value::KeyValue;
        }
        pub mod machine {
            pub use crate::kit::replicated_state::{
                ApplyResult as Came, Proposal, ReplicatedState as Machine,
            };
        }
        pub mod memory_log {
            pub use crate::kit::memory_log::MemoryLog;
        }
        pub mod served {
            pub use crate::kit::log_subject::LogSubject as Served;
        }
        pub mod service {
            pub use crate::kit::log_replica::{
                BootInfo as Start, LogReplica as Service, ReplicatedLog,
            };
        }
        pub mod voters {
            pub use crate::kit::voters::VOTERS;
        }
    }
    pub mod process {
        pub use crate::process::{
            Acknowledgement as Acknowledged, BugInfo as Card, CLUSTER_ID as CLUSTER, Claim,
            ClientCodec as Dialect, ClientReply as Answer, DurableRecord as Durable,
            FactLevel as Facts, Input, MessageInfo as Description, Now, Output, ProbeLevel,
            Process, Promise, PromiseEntry as Report, Reader, Refusal, Session, Setup,
            StorageReader as MediaReader, Subject,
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

forward! {
    impl crate::ids::FaultNumber {
        const fn room_above(self) -> u16 => numbers_above;
    }
    impl crate::process::ProbeLevel {
        const fn tells_facts(self) -> bool => emits_facts;
    }
    impl crate::process::Setup {
        fn own(&self, setting: &str) -> Option<&str> => option;
    }
    impl crate::kit::reply_cache::ReplyCache {
        fn before(&mut self, client: u64, sequence: u64, answered_below: u64) -> DedupStatus
            => lookup;
        fn done(&mut self, client: u64, sequence: u64, result: Return) => record;
    }
    impl BugInfo {
        const fn of_application(
            name: &'static str, class: &'static str, behaviour: &'static str, source: &'static str
        ) -> Self => application_bug;
    }
    impl crate::kit::durable_blob::DurableBlob {
        fn add(&mut self, bytes: &[u8]) => append;
        fn is_long(&self) -> bool => needs_rewrite;
    }
    impl crate::kit::host::Host {
        fn is_planted(&self, bug: &BugInfo) -> bool => is_injected;
        fn plants(&mut self, bug: &BugInfo) -> bool => trigger_bug;
        fn may_read(&mut self, read: u64, below: u64, policy: SendPolicy) => confirm_read;
    }
    impl crate::kit::ordered_outputs::OrderedOutputs {
        fn ended(&mut self, result: Result<DiskOk, DiskError>) -> Option<DiskOk> => on_disk;
    }
    impl<E> crate::kit::memory_log::MemoryLog<E> {
        const fn touch(&mut self) => mark_dirty;
        const fn is_new(&self) -> bool => is_dirty;
    }
}

impl crate::ids::FaultNumber {
    #[doc(hidden)]
    pub const MAX_OF_STEPS: Self = Self::MAX_SCRIPTED;
}
