//! This crate's items under the paths that they had in `synod_sim` 0.1.0.
//!
//! Released programs use these paths, so an entry is never removed. A renamed item is listed with
//! `as`.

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

impl crate::ids::FaultNumber {
    #[doc(hidden)]
    #[inline]
    pub const fn room_above(self) -> u16 {
        Self::numbers_above(self)
    }

    #[doc(hidden)]
    pub const MAX_OF_STEPS: Self = Self::MAX_SCRIPTED;
}

impl crate::process::ProbeLevel {
    #[doc(hidden)]
    #[inline]
    pub const fn tells_facts(self) -> bool {
        Self::emits_facts(self)
    }
}

impl crate::process::Setup {
    #[doc(hidden)]
    #[inline]
    pub fn own(&self, setting: &str) -> Option<&str> {
        Self::option(self, setting)
    }
}

impl crate::kit::reply_cache::ReplyCache {
    #[doc(hidden)]
    #[inline]
    pub fn before(
        &mut self,
        client: u64,
        sequence: u64,
        answered_below: u64,
    ) -> crate::kit::reply_cache::DedupStatus {
        Self::lookup(self, client, sequence, answered_below)
    }

    #[doc(hidden)]
    #[inline]
    pub fn done(
        &mut self,
        client: u64,
        sequence: u64,
        result: synod_linearizability::history::operation::Return,
    ) {
        Self::record(self, client, sequence, result)
    }
}

impl crate::process::BugInfo {
    #[doc(hidden)]
    #[inline]
    pub const fn of_application(
        name: &'static str,
        class: &'static str,
        behaviour: &'static str,
        source: &'static str,
    ) -> Self {
        Self::application_bug(name, class, behaviour, source)
    }
}

impl crate::kit::durable_blob::DurableBlob {
    #[doc(hidden)]
    #[inline]
    pub fn add(&mut self, bytes: &[u8]) {
        Self::append(self, bytes)
    }

    #[doc(hidden)]
    #[inline]
    pub fn is_long(&self) -> bool {
        Self::needs_rewrite(self)
    }
}

impl crate::kit::host::Host {
    #[doc(hidden)]
    #[inline]
    pub fn is_planted(&self, bug: &crate::process::BugInfo) -> bool {
        Self::is_injected(self, bug)
    }

    #[doc(hidden)]
    #[inline]
    pub fn plants(&mut self, bug: &crate::process::BugInfo) -> bool {
        Self::trigger_bug(self, bug)
    }

    #[doc(hidden)]
    #[inline]
    pub fn may_read(&mut self, read: u64, below: u64, policy: crate::kit::host::SendPolicy) {
        Self::confirm_read(self, read, below, policy)
    }
}

impl crate::kit::ordered_outputs::OrderedOutputs {
    #[doc(hidden)]
    #[inline]
    pub fn ended(
        &mut self,
        result: Result<synod_port::files::DiskOk, synod_port::files::DiskError>,
    ) -> Option<synod_port::files::DiskOk> {
        Self::on_disk(self, result)
    }
}

impl<E> crate::kit::memory_log::MemoryLog<E> {
    #[doc(hidden)]
    #[inline]
    pub const fn touch(&mut self) {
        Self::mark_dirty(self)
    }

    #[doc(hidden)]
    #[inline]
    pub const fn is_new(&self) -> bool {
        Self::is_dirty(self)
    }
}
