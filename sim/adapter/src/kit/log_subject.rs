//! Turns a [`ReplicatedLog`] into a [`Subject`].

use std::marker::PhantomData;
use std::ops::RangeInclusive;

use synod_port::files::FileName;

use crate::Capabilities;
use crate::assumptions::{Clocks, Links};
use crate::ids::Node;
use crate::kit::bugs::BUGS;
use crate::kit::client_codec::PlainCodec;
use crate::kit::frame::strip_checksum;
use crate::kit::host::decode_label;
use crate::kit::log_replica::{LogReplica, ReplicatedLog};
use crate::kit::{durable_blob, voters};
use crate::log_event::{LogEventKind, ProtocolFamily};
use crate::process::{
    BugInfo, Claim, ClientCodec, FactLevel, MessageInfo, Process, Reader, Setup, Subject,
};
use crate::settings::SubjectOption;

/// The [`Subject`] whose replicas are [`LogReplica`]s around the engine `L`.
///
/// An adapter's `main` is one line: `synod_sim::main!(&Served::<MyLog>::SUBJECT)`.
pub struct LogSubject<L>(PhantomData<fn() -> L>);

impl<L> LogSubject<L> {
    /// The value to pass to `synod_sim::main!` or `synod_sim::test!`.
    pub const SUBJECT: Self = Self(PhantomData);
}

impl<L: ReplicatedLog> LogSubject<L> {
    /// Returns the message's ballot if it is the sender's own. `is_prepare` selects either
    /// `prepare` messages or all other kinds.
    fn own_ballot(from: Node, bytes: &[u8], is_prepare: bool) -> Option<(u64, u8)> {
        let ((kind, ballot), _) = decode_label(bytes)?;
        ballot.filter(|(_, node)| {
            *node == from.0 && (L::KINDS.get(kind) == Some(&"prepare")) == is_prepare
        })
    }
}

impl<L: ReplicatedLog> Subject for LogSubject<L> {
    fn name(&self) -> &'static str {
        L::NAME
    }

    fn format(&self, setup: &Setup, _: Node) -> Vec<(FileName, Vec<u8>)> {
        vec![LogReplica::<L>::format(setup)]
    }

    fn files(&self) -> &'static [&'static str] {
        &durable_blob::FILE_PREFIXES
    }

    fn make(&self, setup: &Setup, node: Node) -> Box<dyn Process> {
        L::make(setup, node)
    }

    fn bugs(&self) -> Vec<BugInfo> {
        [&BUGS, L::BUGS].concat()
    }

    fn settings(&self) -> &'static [SubjectOption] {
        L::SETTINGS
    }

    fn dialect(&self) -> &'static dyn ClientCodec {
        &PlainCodec::WITHOUT_SESSIONS
    }

    fn capabilities(&self) -> Capabilities {
        let mut it = Capabilities::default();
        it.runs_workloads = true;
        it.has_leader = L::HAS_LEADER;
        it.catches_up_from_peers = L::CATCHES_UP_FROM_PEERS;
        it.campaigns_when_asked = L::CAMPAIGNS_WHEN_ASKED;
        it.snapshots_when_asked = L::SNAPSHOTS_WHEN_ASKED;
        it.stops_when_asked = L::STOPS_WHEN_ASKED;
        it.transfers_leadership = L::TRANSFERS_LEADERSHIP;
        it.changes_voters = L::SETTINGS.iter().any(|it| it.name == voters::VOTERS.name);
        it.reads_wall_clock = false;
        it.count_thresholds = L::COUNT_THRESHOLDS;
        it.byte_thresholds = L::BYTE_THRESHOLDS;
        it.max_stall_heartbeats = L::MAX_STALL_HEARTBEATS;
        it
    }

    fn links(&self) -> Links {
        L::LINKS
    }

    fn clocks(&self) -> Clocks {
        L::CLOCKS
    }

    fn replicas(&self) -> RangeInclusive<u8> {
        L::REPLICAS
    }

    fn quorums(&self, setup: &Setup) -> Vec<Vec<Node>> {
        if voters::is_enabled(setup) {
            return vec![(0..setup.replicas).map(Node).collect()];
        }
        L::quorums(setup)
    }

    fn patience(&self) -> u32 {
        L::PATIENCE
    }

    fn log_events(&self) -> &'static [LogEventKind] {
        L::EVENTS
    }

    fn family(&self) -> ProtocolFamily {
        L::FAMILY
    }

    fn tells_facts(&self) -> FactLevel {
        FactLevel::Applied
    }

    fn reader(&self) -> Option<&'static dyn Reader> {
        Some(&Self::SUBJECT)
    }

    fn leads(&self, from: Node, bytes: &[u8]) -> Option<(u64, u8)> {
        Self::own_ballot(from, bytes, false)
    }

    fn campaigns(&self, from: Node, bytes: &[u8]) -> Option<(u64, u8)> {
        Self::own_ballot(from, bytes, true)
    }
}

impl<L: ReplicatedLog> Reader for LogSubject<L> {
    fn describe(&self, bytes: &[u8]) -> Option<MessageInfo> {
        let ((kind, ballot), _) = decode_label(strip_checksum(bytes)?)?;
        Some(MessageInfo {
            kind: L::KINDS.get(kind)?,
            ballot,
            slot: None,
            claim: Claim::Nothing,
        })
    }

    fn kinds(&self) -> &'static [&'static str] {
        L::KINDS
    }

    fn kind(&self, bytes: &[u8]) -> Option<usize> {
        let ((kind, _), _) = decode_label(bytes)?;
        (kind < L::KINDS.len()).then_some(kind)
    }
}
