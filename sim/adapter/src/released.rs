//! This crate's items under the paths that they had in `synod_sim` 0.1.0.
//!
//! Released programs use these paths, so an entry is never removed. A renamed item is listed with
//! `as`.

use synod_forward::{forward, modules};
use synod_linearizability::history::operation::Return;
use synod_port::files::{DiskError, DiskOk, FileName};

use crate::internal::Runner;
use crate::kit::host::SendPolicy;
use crate::kit::reply_cache::DedupStatus;
use crate::process::BugInfo;
use crate::server::NativeServer;

modules! {
    mod ids => crate::ids::{Client, Endpoint, FaultNumber, Node};
    mod panics => crate::process::{MISUSE_PREFIX as MISUSE};
    mod plan => crate::settings::{EngineSettings as Knobs};
    mod scenario {
        mod own => crate::settings::{SubjectOption as OwnSetting};
        mod select => crate::ids::{REPLICAS_MAX};
    }
    mod subject {
        mod catalog => crate::catalog::{all, default_subject, external as guests, find, register};
        mod contract => crate::assumptions::{Clocks, Disks, Links, majorities};
        mod declared => crate::fault_model::{
            FaultModel as Contract, invalid_declaration as impossible,
        };
        mod kit {
            mod answered => crate::kit::reply_cache::{
                DedupStatus as Before, ReplyCache as Answered,
            };
            mod bugs => crate::kit::bugs::{BUGS};
            mod cell => crate::kit::durable_blob::{
                BlobEvent as Told, DurableBlob as Cell, FILE_PREFIXES as FILES,
            };
            mod dialect => crate::kit::client_codec::{
                PlainCodec as Plain, Request, read_call, read_return, reply, request, write_call,
                write_return,
            };
            mod frame => crate::kit::frame::{
                Packed, pack, strip_checksum as unsealed, unpack, with_checksum as sealed,
            };
            mod host => crate::kit::host::{
                CommandOutcome as Outcome, Host, MessageLabel as Label, SendPolicy as Leaves,
            };
            mod ids => crate::kit::ids::{IdMapping as Ids};
            mod in_order => crate::kit::ordered_outputs::{OrderedOutputs as InOrder};
            mod key_value => crate::kit::key_value::{KeyValue};
            mod machine => crate::kit::replicated_state::{
                ApplyResult as Came, Proposal, ReplicatedState as Machine,
            };
            mod memory_log => crate::kit::memory_log::{MemoryLog};
            mod served => crate::kit::log_subject::{LogSubject as Served};
            mod service => crate::kit::log_replica::{
                BootInfo as Start, LogReplica as Service, ReplicatedLog,
            };
            mod voters => crate::kit::voters::{VOTERS};
        }
        mod process => crate::process::{
            Acknowledgement as Acknowledged, BugInfo as Card, CLUSTER_ID as CLUSTER, Claim,
            ClientCodec as Dialect, ClientReply as Answer, DurableRecord as Durable,
            FactLevel as Facts, Input, MessageInfo as Description, Now, Output, ProbeLevel, Process,
            Promise, PromiseEntry as Report, Reader, Refusal, Session, Setup,
            StorageReader as MediaReader, Subject,
        };
    }
    mod time => crate::time::{Instant, Span};
    mod trace {
        mod event => crate::fact::{BallotPair, Fact, value_hash};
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

/// The runner of an engine that overrides only `Subject::native_server`.
impl Runner for &dyn NativeServer {
    fn option(&self) -> &'static str {
        "--server"
    }

    fn provenance(&self) -> Vec<(&'static str, &str)> {
        NativeServer::provenance(*self).into()
    }

    fn identity(&self) -> u64 {
        NativeServer::identity(*self)
    }

    fn first_difference(&self, run: &mut dyn FnMut()) -> Option<String> {
        self.first_differing_call(run)
    }

    fn real_name(&self, name: FileName) -> Option<String> {
        NativeServer::real_name(*self, name)
    }

    fn take_error(&self) -> Option<String> {
        NativeServer::take_error(*self)
    }
}
