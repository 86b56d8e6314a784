//! Questions about the progress and the size of a cluster.

mod features;

use std::collections::BTreeSet;

use synod_adapter::ids::Node;
use synod_adapter::time::Span;
use synod_scenario::fault::NonCoreFault;

use super::config::RunConfig;
use super::context::Context;
use super::instrumentation::Instrumentation;
use super::machine::{Machines, QueuedInput, State};
use super::network::Network;
use super::scheduled_event::{Packet, ScheduledEvent};
use super::trackers::Trackers;

/// The bytes that each scheduled event counts against the run's memory limit.
const BYTES_PER_EVENT: u64 = 64;

/// A read-only view of the replicas and the messages between them.
pub(crate) struct Inspector<'a, 'o> {
    pub config: &'a RunConfig,
    pub machines: &'a Machines,
    pub network: &'a Network,
    pub trackers: &'a Trackers,
    pub instrumentation: &'a Instrumentation,
    pub ctx: &'a Context<'o>,
}

impl Inspector<'_, '_> {
    /// Returns the `Sent` event numbers of the messages that are neither delivered nor dropped yet.
    pub fn messages_in_flight(&self) -> BTreeSet<u64> {
        let events = self.ctx.queue.entries();
        let scheduled = events.filter_map(|(_, event)| match event {
            ScheduledEvent::Deliver(packet) => Some(packet),
            _ => None,
        });
        let inputs = self.machines.iter().flat_map(|(_, machine)| &machine.inbox);
        let queued = inputs.filter_map(|input| match input {
            QueuedInput::Message(packet) => Some(packet),
            _ => None,
        });
        scheduled
            .chain(queued)
            .chain(self.network.held_back())
            .chain(self.network.out_of_order())
            .map(|packet: &Packet| packet.sent)
            .collect()
    }

    /// Returns the time for which a delayed message still blocks an ordered link, if that exceeds an election
    /// timeout. The effect of a slow link outlasts its fault by this time.
    pub fn link_backlog(&self) -> Option<Span> {
        let blocking = self.ctx.queue.entries().filter(|(_, event)| match event {
            ScheduledEvent::Deliver(packet) => self.network.keeps_order(packet),
            _ => false,
        });
        let longest = blocking.map(|(arrival, _)| arrival - self.ctx.now).max();
        longest.filter(|backlog| *backlog > self.config.min_election_timeout())
    }

    /// Returns the bytes that count against the run's memory limit. The observer does not count.
    pub fn accounted_bytes(&self) -> u64 {
        self.machines.accounted_bytes()
            + self.network.accounted_bytes()
            + self.ctx.queue.len() as u64 * BYTES_PER_EVENT
    }

    /// Describes each of `nodes` that is not serving or has applied fewer than `slots` slots.
    pub fn describe_lagging(&self, nodes: &[Node], slots: u64) -> Vec<String> {
        let describe = |node: &Node| self.describe_lag(*node, slots);
        nodes.iter().filter_map(describe).collect()
    }

    /// Like [`Self::describe_lagging`] for all committed slots, except that a replica which cannot
    /// catch up only has to be serving.
    pub fn describe_lagging_after_heal(&self, nodes: &[Node]) -> Vec<String> {
        let describe = |node: &Node| {
            let slots = if self.can_catch_up(*node) {
                self.instrumentation.committed
            } else {
                0
            };
            self.describe_lag(*node, slots)
        };
        nodes.iter().filter_map(describe).collect()
    }

    fn describe_lag(&self, node: Node, slots: u64) -> Option<String> {
        let machine = &self.machines[node];
        let applied = self.instrumentation.applied(node);
        Some(match machine.state {
            State::Down => format!("{node} is down"),
            State::Paused => format!("{node} is paused"),
            State::Halted { .. } => format!("{node} has halted"),
            State::Up if machine.stopping.is_some() => format!("{node} has not finished its stop"),
            State::Up if !machine.ready => format!("{node} has not recovered"),
            State::Up if applied < slots => {
                format!("{node} has applied {applied} of {slots} slots")
            }
            State::Up => return None,
        })
    }

    /// Returns whether `node` has a link to a replica from which its engine would catch up.
    ///
    /// That is false only for an engine that catches up from the leader alone, when the leader is
    /// outside the core and linked to just one other core member ([`NonCoreFault::Chained`]).
    fn can_catch_up(&self, node: Node) -> bool {
        let is_linked = |leader: Node| self.network.is_open(node, leader);
        self.config.subject.catches_up_from_peers()
            || !self.config.subject.has_leader()
            || self.config.plan.heal.others != NonCoreFault::Chained
            || self.trackers.leaders.latest().is_none_or(is_linked)
    }
}
