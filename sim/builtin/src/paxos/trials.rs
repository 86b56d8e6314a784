//! Trials on copies of a running node: invalid calls, foreign frames, a failing state machine and a hung disk.
//!
//! No correct host or client causes these, or they end the node. A copy tests them in the states that a run
//! reaches, and leaves the run unchanged.

use synod_adapter::assert::knob;
use synod_engine::codec::read::encode_read;
use synod_engine::codec::request::{decode_reply, encode_request};
use synod_engine::config::Config;
use synod_engine::ids::{ClientAddr, ClusterId, NodeId};
use synod_engine::io::{Input, Output, Sink};
use synod_engine::leadership::{MAX_POLICY_DATA_BYTES, Policy};
use synod_engine::membership::{
    ChangeError, MAX_DATA_BYTES, MAX_NODES, MemberId, MembershipChange,
};
use synod_engine::message::{Outcome, Request};
use synod_engine::node::Node;
use synod_engine::probe::Probe;
use synod_engine::read::{Freshness, ReadRequest};
use synod_engine::status::HaltCause;
use synod_engine::time::Now;
use synod_port::files::Bytes;

use super::application::STUCK_TIMEOUT;
use super::machine::{IO_ERROR, SimMachine};

/// The connection of the trials' requests. No simulated client has it.
const CLIENT: ClientAddr = ClientAddr(u64::MAX);

/// The schedule of one boot's trials.
#[derive(Clone)]
pub(super) struct Trials {
    config: Config,
    has_stuck_timeout: bool,
    interval: u64,
    /// Counts from a multiple of `interval` that varies, so that short boots do not all get the same trial.
    steps: u64,
}

impl Trials {
    /// Returns `None` unless the run has drawn trials for this boot.
    pub fn new(config: &Config, has_stuck_timeout: bool) -> Option<Self> {
        let interval = knob!("steps-per-trial", 0, 20..=200, per_replica);
        (interval > 0).then(|| Self {
            config: config.clone(),
            has_stuck_timeout,
            interval,
            steps: interval * interval,
        })
    }

    /// Runs a trial, if one is due before `node` takes `input`.
    pub fn before_step<P: Probe + Clone>(
        &mut self,
        node: &Node<SimMachine, P>,
        now: Now,
        input: &Input<'_>,
    ) {
        self.steps += 1;
        if !self.steps.is_multiple_of(self.interval) || node.applied_state().is_none() {
            return;
        }
        let mut trial = Trial {
            node: node.clone(),
            now,
            out: Outputs::default(),
        };
        match self.steps / self.interval % 8 {
            0 => trial.invalid_calls(&self.config),
            2 => trial.invalid_frames(&self.config),
            4 if self.has_stuck_timeout => trial.hung_disk(input.clone()),
            6 => trial.failing_machine(Input::Snapshot),
            _ => trial.failing_machine(input.clone()),
        }
    }
}

#[derive(Default)]
struct Outputs(Vec<Output>);

impl Sink for Outputs {
    fn push(&mut self, output: Output) {
        self.0.push(output);
    }

    fn supports_memory(&self) -> bool {
        true
    }
}

struct Trial<P: Probe> {
    node: Node<SimMachine, P>,
    now: Now,
    out: Outputs,
}

impl<P: Probe> Trial<P> {
    fn step(&mut self, input: Input<'_>) {
        self.node.step(self.now, input, &mut self.out);
    }

    fn invalid_calls(&mut self, config: &Config) {
        let Self { node, now, out } = self;
        let current = node.membership().expect("the node has recovered").clone();
        let (same, voter) = (MembershipChange::of(&current), current.voters[0]);
        let (mut twice, mut oversized) = (same.clone(), same.clone());
        twice.learners.push(voter);
        oversized.data = Some(vec![0; MAX_DATA_BYTES + 1].into());
        let beyond = MemberId {
            node: NodeId(MAX_NODES),
            ..voter
        };
        for (change, expected) in [
            (
                MembershipChange::new(current.epoch, []),
                ChangeError::NoVoters,
            ),
            (
                same.clone().with_learner(beyond),
                ChangeError::NodeOutOfRange(MAX_NODES),
            ),
            (twice, ChangeError::DuplicateNode(voter.node)),
            (oversized, ChangeError::DataTooLarge(MAX_DATA_BYTES + 1)),
        ] {
            let result = node.reconfigure(*now, &change, out);
            assert!(
                result == Err(expected),
                "contract InvalidCallsAreRefused: a change gives {result:?}, and not {expected:?}"
            );
        }
        if let Some(retired) = current.retired.first() {
            let result = node.reconfigure(*now, &same.with_voter(*retired), out);
            assert!(
                result.is_err(),
                "contract InvalidCallsAreRefused: the removed member {retired} can be added again"
            );
        }
        let mut policy = Policy::default();
        policy.data = vec![0; MAX_POLICY_DATA_BYTES + 1].into();
        let result = node.set_policy(*now, policy, out);
        assert!(
            result.is_err(),
            "contract InvalidCallsAreRefused: an oversized policy is accepted"
        );
        let result = node.transfer_leadership(*now, Some(config.node), out);
        assert!(
            result.is_err(),
            "contract InvalidCallsAreRefused: a node hands over to itself"
        );
    }

    /// Returns the immediate answer to `frame`.
    fn request(&mut self, frame: &Bytes) -> Option<Outcome> {
        self.step(Input::Request {
            from: CLIENT,
            bytes: frame,
        });
        self.out.0.drain(..).find_map(|output| match output {
            Output::Reply { to: CLIENT, bytes } => Some(decode_reply(&bytes).ok()?.1.outcome),
            _ => None,
        })
    }

    fn invalid_frames(&mut self, config: &Config) {
        let operation: Bytes = vec![0; config.batch_bytes as usize + 1].into();
        let at_leader = Request::Read {
            nonce: 0,
            operation: operation.clone(),
        };
        let at_replica = ReadRequest::new(0, Freshness::Any, operation);
        let frames = |cluster| {
            [
                encode_request(&mut Vec::new(), cluster, &at_leader),
                encode_read(&mut Vec::new(), cluster, &at_replica),
            ]
        };
        for frame in frames(config.cluster) {
            let answer = self.request(&frame);
            assert!(
                !matches!(answer, Some(Outcome::Read { .. })),
                "contract InvalidCallsAreRefused: an oversized read is served"
            );
        }
        for frame in frames(ClusterId(!config.cluster.0)) {
            let (before, answer) = (self.node.drops().misdirected, self.request(&frame));
            assert!(
                answer.is_none(),
                "contract ForeignFramesAreDropped: a client of another cluster gets {answer:?}"
            );
            self.step(Input::Message {
                from: NodeId(config.node.0 ^ 1),
                bytes: &frame,
            });
            assert!(
                self.node.drops().misdirected > before,
                "contract ForeignFramesAreDropped: a foreign frame is not counted"
            );
        }
    }

    fn failing_machine(&mut self, input: Input<'_>) {
        let commands = self.node.count_commands().expect("the node has recovered");
        self.node.corrupt_state(|machine| machine.has_failed = true);
        self.step(input);
        // An installed snapshot replaces the machine.
        if self
            .node
            .applied_state()
            .is_some_and(|(_, machine)| !machine.has_failed)
        {
            return;
        }
        let (commands, error) = (commands.get(), self.node.machine_error());
        assert!(
            commands == 0
                || commands == 1 && error == Some(IO_ERROR) && self.node.applied_state().is_none(),
            "contract FailedMachineHaltsItsNode: the node executed {commands} commands on a failed state machine, and reports {error:?}"
        );
    }

    /// Lets the stuck timeout pass three times after `input`, while no disk operation completes.
    fn hung_disk(&mut self, input: Input<'_>) {
        self.step(input);
        for _ in 0..3 {
            self.now.mono = self.now.mono + STUCK_TIMEOUT;
            self.step(Input::Deadline);
        }
        if let Some(cause @ (HaltCause::DiskStuck | HaltCause::CommitStuck(_))) =
            self.node.halt_cause()
        {
            assert!(
                self.node.applied_state().is_none(),
                "contract StuckNodeStopsServing: the node serves although {cause}"
            );
        }
    }
}
