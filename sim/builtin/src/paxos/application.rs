//! An application that uses the engine's optional calls at random, and checks its notifications.
//!
//! It acts only when a request arrives, so an idle cluster stays idle.

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{Rng, SeedableRng};
use synod_adapter::settings::SubjectOption;
use synod_engine::ids::{Ballot, NodeId, Slot};
use synod_engine::io::{Input, Output, Sink};
use synod_engine::leadership::{Placement, Policy};
use synod_engine::node::Node;
use synod_engine::notification::Notification;
use synod_engine::options::Options;
use synod_engine::probe::Probe;
use synod_engine::status::{Role, Status};
use synod_engine::time::{Mono, Now, Span};

use super::machine::SimMachine;
use super::versions::UPGRADED_MACHINE;

pub(crate) const APPLICATION: SubjectOption = SubjectOption {
    name: "with-application",
    values: &["passive", "active"],
    doc: "With `active`, each replica's application changes its policy, gives commands their own slots, \
          hands over and sends keepalives at random. It compares the notifications with the status.",
};

/// Longer than any fault of the suite, so a replica that halts as stuck fails the run.
pub(super) const STUCK_TIMEOUT: Span = Span::from_millis(3_600_000);

/// The node's state according to its notifications.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) struct NotifiedState {
    leads: Option<Ballot>,
    leader: Option<NodeId>,
    snapshot: Option<Slot>,
    is_low_on_space: bool,
    is_repairing: bool,
}

impl NotifiedState {
    pub const fn update(&mut self, notification: &Notification) {
        match *notification {
            Notification::Leading(ballot) => self.leads = Some(ballot),
            Notification::SteppedDown(_) => self.leads = None,
            Notification::LeaderChanged(leader) => self.leader = leader,
            Notification::SnapshotSaved { below } => self.snapshot = Some(below),
            Notification::SpaceLow => self.is_low_on_space = true,
            Notification::SpaceRestored => self.is_low_on_space = false,
            Notification::RepairStarted => self.is_repairing = true,
            Notification::RepairEnded => self.is_repairing = false,
            _ => {}
        }
    }

    fn matches(&self, status: &Status) -> bool {
        self.leads.is_some() == (status.role == Role::Leader)
            && self.leader == status.leader
            && status
                .snapshots
                .newest
                .is_none_or(|it| self.snapshot == Some(it))
            && self.is_low_on_space == status.is_low_on_space
            && self.is_repairing == status.repair.is_some()
    }

    /// Asserts that the status and the other accessors of a serving `node` agree with its notifications.
    pub fn check<P: Probe>(&self, node: &Node<SimMachine, P>, now: Now) {
        if let Some(((applied, _), status)) = node.applied_state().zip(node.status(now)) {
            assert!(
                self.matches(&status)
                    && applied == status.applied_index
                    && node.is_low_on_space() == self.is_low_on_space
                    && node.repairs().is_some() == self.is_repairing,
                "contract NotificationsMatchStatus: the notifications give {self:?}, but the status is {status:?}"
            );
        }
    }
}

#[derive(Clone)]
pub(super) struct Application {
    rng: ChaCha8Rng,
    policy: Policy,
    /// Whether the application raises the versions by itself.
    upgrades: bool,
    /// The end of the last long step that the application has reported.
    resumed_at: Mono,
    /// The lines that the application has yet to log.
    pub notes: Vec<String>,
}

impl Application {
    pub fn new(options: &mut Options, upgrades: bool) -> Self {
        options.aborts_requests = true;
        options.stuck_timeout = Some(STUCK_TIMEOUT);
        Self {
            rng: ChaCha8Rng::seed_from_u64(0),
            policy: options.policy.clone(),
            upgrades,
            resumed_at: Mono(0),
            notes: Vec::new(),
        }
    }

    /// Passes `input` to `node`, and sometimes makes another call.
    pub fn step<P: Probe>(
        &mut self,
        node: &mut Node<SimMachine, P>,
        now: Now,
        input: Input<'_>,
        out: &mut impl Sink,
    ) {
        if let Input::Boot { entropy } = input {
            self.rng = ChaCha8Rng::from_seed(entropy);
        }
        let Input::Request { from, bytes } = input else {
            let was_recovering = node.member_id().is_none();
            node.step(now, input, out);
            // A host logs these after a boot. They also explain a run's later repair or halt.
            if was_recovering && node.member_id().is_some() {
                self.notes
                    .extend(node.redundancy_losses().iter().map(ToString::to_string));
            }
            return;
        };
        let [call, length, payload, _] = self.rng.next_u32().to_le_bytes();
        // The node may refuse a transfer or a raise.
        match call {
            0 => return node.submit(now, from, bytes, Placement::AloneAndLast, out),
            1..24 => return node.submit(now, from, bytes, Placement::Alone, out),
            24 => _ = node.transfer_leadership(now, None, out),
            25..32 => {
                self.policy.data = vec![payload; usize::from(length % 4)].into();
                self.policy.payload = payload.into();
                node.set_policy(now, self.policy.clone(), out)
                    .expect("the policy is valid");
            }
            32..40 => {
                send_keepalive(node, out);
                // Steps do not overlap. Otherwise frequent requests would stop the node's timers.
                let elapsed = now.mono - std::mem::replace(&mut self.resumed_at, now.mono);
                node.resume_after(Span::from_millis(u64::from(length % 16)).min(elapsed), now);
            }
            40..48 if self.upgrades => _ = node.raise_version(now, out),
            48..72 if self.upgrades => _ = node.raise_machine_version(now, UPGRADED_MACHINE, out),
            _ => {}
        }
        node.step(now, input, out);
    }
}

fn send_keepalive<P: Probe>(node: &Node<SimMachine, P>, out: &mut impl Sink) {
    if let Some(keepalive) = node.keepalive() {
        for to in keepalive.recipients().iter() {
            out.push(Output::Send {
                to,
                bytes: keepalive.frame(),
            });
        }
    }
}
