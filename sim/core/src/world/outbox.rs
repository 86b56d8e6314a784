//! Executing the outputs of a step.

use synod_adapter::fact::BallotPair;
use synod_adapter::ids::{Client, Node};
use synod_adapter::process::{MISUSE_PREFIX, Output};
use synod_check::trace::event::Event;
use synod_port::files::Bytes;
use synod_scenario::fault::ReleaseEvent;

use super::DynSimulation;
use crate::world::clients::Acknowledgement;
use crate::world::counters::Milestone;
use crate::world::digest::DigestTag;
use crate::world::network::Sent;
use crate::world::trackers::leaders::LeaderUpdate;

/// The reason that the remaining outputs of a step are discarded.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Interruption {
    /// The process has halted.
    Halted,
    /// The process has reached a pending crash during its recovery. The caller crashes it.
    RecoveryCrash,
}

impl DynSimulation<'_> {
    /// Executes `outputs` in order until one ends the process. Leaves `outputs` empty.
    #[inline]
    pub(super) fn execute_outputs(
        &mut self,
        node: Node,
        outputs: &mut Vec<Output>,
    ) -> Option<Interruption> {
        if outputs.is_empty() {
            return None;
        }
        let has_triggers = self.nemesis.has_armed_trigger();
        for output in outputs.drain(..) {
            if has_triggers {
                self.start_triggered_faults(node, &output);
            }
            match output {
                Output::Send { to, bytes } => self.send_message(node, to, bytes),
                Output::Reply { to, bytes } => self.send_reply(node, to, bytes),
                Output::Disk { op, what } => {
                    if let Some((_, crashes)) = self.machines[node].in_recovery() {
                        match &mut crashes.operations_left {
                            Some(0) => return Some(Interruption::RecoveryCrash),
                            Some(left) => *left -= 1,
                            None => {}
                        }
                    }
                    self.submit_disk_op(node, op, what);
                }
                Output::Ready => {
                    self.on_ready(node);
                    let pending = self.machines[node].in_recovery();
                    if pending.is_some_and(|(_, crashes)| crashes.operations_left.is_some()) {
                        return Some(Interruption::RecoveryCrash);
                    }
                }
                Output::Note(text) => self.ctx.emit(&Event::Noted { node, text: &text }),
                Output::Halt { reason, damaged } => {
                    self.halt(node, &reason, damaged);
                    return Some(Interruption::Halted);
                }
            }
        }
        None
    }

    fn send_message(&mut self, node: Node, to: Node, bytes: Bytes) {
        let replicas = self.ctx.replicas;
        assert!(
            u16::from(to.0) < replicas,
            "{MISUSE_PREFIX}{node} sends to {to}, but the cluster has {replicas} replicas"
        );
        self.track_message(node, to, &bytes);
        self.sample_for_fencing(node, to, &bytes);
        if !self.network.can_send(node, to) {
            return self.ctx.emit(&Event::Effect {
                node,
                kind: "sent-in-no-session",
                harm: None,
            });
        }
        let costs = &mut self.ctx.counters.costs;
        costs.messages += 1;
        costs.bytes += bytes.len() as u64;
        let boot = self.machines[node].boot;
        let sent = self
            .network
            .send(&mut self.ctx, node.into(), boot, to.into(), bytes);
        if sent == Sent::Breaks {
            self.close_session(node, to);
        }
    }

    fn send_reply(&mut self, node: Node, to: Client, bytes: Bytes) {
        if self.is_first_ack(node, &bytes) {
            self.trackers.leaders.is_heard();
        }
        assert!(
            usize::from(to.0) < self.clients.count(),
            "{MISUSE_PREFIX}{node} replies to {to}, but no such client exists"
        );
        let bytes = match self.clients.resolve_reply(to.0, bytes) {
            Ok(Some(bytes)) => bytes,
            Ok(None) => return,
            Err(problem) => panic!("{MISUSE_PREFIX}{node} replies to {to}, but {problem}"),
        };
        self.audits.quorum_audit_due |= match self.clients.on_sent(&mut self.ctx, to.0, &bytes) {
            Acknowledgement::Sampled => true,
            Acknowledgement::Eligible => self.audits.is_targeted() && self.is_premature_ack(&bytes),
            Acknowledgement::Ineligible => false,
        };
        let (boot, to) = (self.machines[node].boot, self.ctx.client_port(to.0));
        self.network
            .send(&mut self.ctx, node.into(), boot, to, bytes);
    }

    /// Handles the end of a recovery.
    fn on_ready(&mut self, node: Node) {
        let machine = &mut self.machines[node];
        machine.ready = true;
        machine.gave_up = false;
        let boot = machine.boot;
        if boot > 1 {
            self.reach_milestone(Milestone::Rejoined, ReleaseEvent::Rejoined, node);
            if self.instrumentation.leases.is_held(self.ctx.now) {
                self.ctx.count_milestone(Milestone::RestartDuringLease);
            }
        }
        self.ctx
            .mix_digest(DigestTag::Ready, node.0.into(), boot.into());
        self.ctx.emit(&Event::Ready(node));
        self.connect_to_peers(node);
        self.schedule_commands(node);
    }

    /// Updates the trackers with a message that `node` sends to another replica.
    #[inline]
    fn track_message(&mut self, node: Node, to: Node, message: &[u8]) {
        if let Some(ballot) = self.config.subject.leads(node, message) {
            self.track_leader_message(node, ballot);
        }
        if let Some(ballot) = self.config.subject.campaigns(node, message)
            && self.trackers.leaders.campaigned(node, ballot)
        {
            self.reach_milestone(Milestone::Campaigned, ReleaseEvent::Campaigned, node);
            self.trackers.requests.on_new_ballot(node, self.ctx.now);
        }
        if let Some(accepts) = &mut self.trackers.accepts {
            accepts.sent(node, message);
        }
        if let Some(participation) = &mut self.trackers.participation
            && let Some(reader) = self.config.subject.reader()
        {
            participation.on_message(node, to, &reader.claim(message));
        }
    }

    /// Records that `node` acts as leader at `ballot`.
    fn track_leader_message(&mut self, node: Node, ballot: BallotPair) {
        if self.trackers.leaders.acted_below(node, ballot) {
            self.reach_milestone(Milestone::Elected, ReleaseEvent::Elected, node);
            self.on_leader_activity(node);
            self.trackers.requests.on_new_ballot(node, self.ctx.now);
        }
        match self.trackers.leaders.acted(node, ballot, self.ctx.now) {
            LeaderUpdate::Change => {
                self.ctx.recently_disrupted = true;
                self.reach_milestone(Milestone::LeaderChanged, ReleaseEvent::LeaderChanged, node);
            }
            LeaderUpdate::Deposed(successor) if self.machines[successor].runs() => {
                self.ctx.count_milestone(Milestone::TwoLeadersAlive);
            }
            LeaderUpdate::Deposed(_) | LeaderUpdate::Nothing => {}
        }
    }

    /// Counts `milestone`, and releases the messages that are held back until `condition`.
    fn reach_milestone(&mut self, milestone: Milestone, condition: ReleaseEvent, node: Node) {
        self.ctx.count_milestone(milestone);
        self.network.aimed.on_event(&mut self.ctx, condition, node);
    }
}
