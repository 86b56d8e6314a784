//! Replica state that the simulator derives from messages and disks.
//!
//! Faults and script steps use this state to pick their targets. It never depends on
//! instrumentation events, so a run is the same with and without them.

pub(super) mod accepts;
mod answers;
pub(super) mod durability;
pub(super) mod leaders;
pub(super) mod observations;
mod rarity;
mod requests;
pub(super) mod situations;
mod sometimes;
pub(super) mod stalls;
pub(crate) mod steps;
mod voters;

use synod_adapter::ids::Node;
use synod_adapter::membership::Configuration;
use synod_adapter::process::{Acknowledgement, ClientReply};
use synod_adapter::time::{Instant, Span};
use synod_port::files::FileName;
use synod_scenario::fault::RareEvent::{DiskOperation, LogLine};
use synod_scenario::fault::TriggerEvent::Rare;
use synod_scenario::message_kinds::{FROM_CANDIDATE, FROM_NEW_LEADER, TO_CANDIDATE, TO_NEW_LEADER};

use self::accepts::AcceptTracker;
use self::answers::AnswerTracker;
use self::durability::DurabilityTracker;
use self::leaders::LeaderTracker;
use self::observations::ObservationTracker;
use self::rarity::RarityTracker;
use self::requests::RequestTracker;
use self::sometimes::SometimesTracker;
use self::stalls::StallTracker;
use self::voters::BallotVoters;
use super::config::RunConfig;
use super::machine::Machines;
use crate::world::audit_state::recovery_sample::Participation;

/// The trackers of a run. The costly ones exist only if something uses them.
#[derive(Clone)]
pub(crate) struct Trackers {
    pub leaders: LeaderTracker,
    /// The replica that the role `triggered` selects.
    pub triggered: Option<Node>,
    pub requests: RequestTracker,
    pub sometimes: SometimesTracker,
    pub situations: situations::SituationTracker,
    pub stalls: StallTracker,
    /// The kills at the end of a grace period that no other fault explains.
    pub missed_graces: u64,
    pub answers: AnswerTracker,
    /// Present if a trigger waits for a rare event.
    pub rarity: Option<RarityTracker>,
    pub observations: ObservationTracker,
    /// The other trackers have copies of this.
    pub voters: BallotVoters,
    /// Present if a fault or the branching search depends on recent accepts.
    pub accepts: Option<AcceptTracker>,
    /// Present if a fault, a script step or a targeted audit depends on durable slots, and the
    /// engine's adapter can decode its files.
    pub durability: Option<Box<DurabilityTracker>>,
    /// Present if the second-fault audit applies.
    pub steps: Option<steps::StepTracker>,
    /// Present in the fork of a recovery audit.
    pub participation: Option<Box<Participation>>,
}

impl Trackers {
    pub fn new(config: &RunConfig) -> Self {
        let replicas = config.plan.cluster.replicas;
        let founders = config.plan.cluster.founders();
        let founders = founders.iter().fold(0, |all, node| all | 1 << node.0);
        let mut trackers = Self {
            voters: BallotVoters::new(founders, config.subject.reader()),
            leaders: LeaderTracker::new(replicas.into(), config.max_election_timeout()),
            triggered: None,
            requests: RequestTracker::default(),
            sometimes: SometimesTracker::default(),
            situations: Default::default(),
            stalls: StallTracker::new(config),
            missed_graces: 0,
            answers: AnswerTracker::default(),
            rarity: (config.plan.faults())
                .any(|fault| matches!(fault.awaited_event(), Some(Rare(DiskOperation | LogLine))))
                .then(|| RarityTracker::new(config.file_names)),
            observations: ObservationTracker::default(),
            accepts: None,
            durability: None,
            steps: None,
            participation: None,
        };
        if config.plan.depends_on_accepts() {
            trackers.enable_accepts(config);
        }
        if config.plan.depends_on_storage() {
            trackers.durability = trackers.new_durability_tracker(config);
        }
        trackers
    }

    /// Starts to track accepts, unless they are already tracked.
    pub fn enable_accepts(&mut self, config: &RunConfig) {
        self.accepts.get_or_insert_with(|| {
            AcceptTracker::new(self.voters.clone(), config.subject.reader())
        });
    }

    /// Starts to track durable slots, unless they are already tracked.
    pub fn enable_durability(&mut self, config: &RunConfig, machines: &Machines) {
        if self.durability.is_some() {
            return;
        }
        self.durability = self.new_durability_tracker(config);
        if let Some(durability) = &mut self.durability {
            for (node, machine) in machines.iter() {
                let names: Vec<FileName> = machine.disk.durable_names().collect();
                durability.named(node, &names);
            }
        }
    }

    /// Returns the number of committed slots that `node` lacks on disk, if that is tracked.
    pub fn lag(&self, node: Node) -> Option<u64> {
        Some(self.durability.as_ref()?.lag(node))
    }

    /// Returns whether `reply` is the first acknowledgement since `node` replaced another leader.
    pub fn is_first_ack(&self, config: &RunConfig, node: Node, reply: &[u8]) -> bool {
        let decoded = || config.subject.dialect().reply(reply);
        self.leaders.is_unheard(node) && matches!(decoded(), Some(ClientReply::Done { .. }))
    }

    /// Returns the [election roles](synod_scenario::message_kinds::ROLES) of a message that is sent
    /// `now`.
    pub fn message_roles(
        &self,
        config: &RunConfig,
        now: Instant,
        (from, to): (Node, Node),
        message: &[u8],
    ) -> &'static [&'static str] {
        let new_for = Span(2 * config.plan.cluster.knobs.heartbeat.0);
        let leaders = &self.leaders;
        let is_leader = |node| leaders.latest() == Some(node);
        if config.subject.campaigns(from, message).is_some() {
            &[FROM_CANDIDATE]
        } else if leaders.is_new(from, now, new_for) {
            &[FROM_NEW_LEADER]
        } else if leaders.is_new(to, now, new_for) {
            &[TO_NEW_LEADER]
        } else if leaders.is_candidate(to, now) && config.subject.leads(from, message).is_none() {
            &[TO_CANDIDATE]
        } else if leaders.shows_only_leaders() && !is_leader(from) && !is_leader(to) {
            // Followers talk to each other only about elections.
            &[FROM_CANDIDATE, TO_CANDIDATE]
        } else {
            &[]
        }
    }

    /// Returns whether `reply` acknowledges a slot that no quorum has on disk.
    pub fn is_premature_ack(&self, config: &RunConfig, reply: &[u8]) -> bool {
        let (Some(durability), Some(reader)) = (&self.durability, config.subject.reader()) else {
            return false;
        };
        let slot = match reader.acknowledged(reply) {
            Some(Acknowledgement::Done { slot, .. }) => Some(slot),
            Some(Acknowledgement::Read { below }) => below.checked_sub(1),
            Some(Acknowledgement::Registered { .. }) | None => None,
        };
        slot.is_some_and(|slot| !durability.is_chosen(slot))
    }

    /// Returns whether `node` is running and has recently acted as leader.
    pub fn is_active_leader(&self, machines: &Machines, now: Instant, node: Node) -> bool {
        machines[node].runs() && self.leaders.leads(node, now)
    }

    /// Records the configuration of the next epoch.
    pub fn on_configuration(&mut self, configuration: &Configuration) {
        self.voters.push(configuration);
        if let Some(accepts) = &mut self.accepts {
            accepts.voters.push(configuration);
        }
        if let Some(durability) = &mut self.durability {
            durability.voters.push(configuration);
        }
    }

    /// Starts to decode a new disk of `node`.
    pub fn on_formatted(&mut self, config: &RunConfig, node: Node) {
        if let Some(durability) = &mut self.durability
            && let Some(media) = config.subject.reader().and_then(|reader| reader.media())
        {
            durability.formatted(node, media);
        }
    }

    fn new_durability_tracker(&self, config: &RunConfig) -> Option<Box<DurabilityTracker>> {
        let (replicas, voters) = (config.plan.cluster.replicas, self.voters.clone());
        DurabilityTracker::new(replicas, voters, config.subject.reader()?).map(Box::new)
    }
}
