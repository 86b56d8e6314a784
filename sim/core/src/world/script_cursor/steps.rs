//! Executing the script. A step starts when the previous step is complete and its time has come.
//!
//! The time at which a step completes must not depend on instrumentation events, or the run would
//! differ with and without them. Leaders are therefore derived from messages. Only instrumentation
//! shows whether replicas have caught up, so that expectation always waits for its full time. It is
//! evaluated at the end, and passes if checks do not use instrumentation.

use synod_adapter::ids::Node;
use synod_adapter::time::Span;
use synod_linearizability::history::operation::Text;
use synod_scenario::fault::{CrashTiming, Fault, ReplicaTarget};
use synod_scenario::plan::{EntryDraw, Expectation, ExpectedOutcome, Verb};

use super::DynSimulation;
use crate::world::clients::client::{OnRefusal, Purpose, RequestParameters};
use crate::world::machine::{PendingCrash, State};
use crate::world::scheduled_event::ScheduledEvent;
use crate::world::script_cursor::{
    Phase, Running, exposes_role, is_client_visible, quantified_replicas,
};
use crate::world::script_messages::{self, Observed};

/// The longest time that the script waits for a crash that is to occur inside a step.
const CRASH_IN_STEP_TIMEOUT: Span = Span::from_secs(1);

/// The state of a step that has started.
enum StepStatus {
    Complete,
    Pending,
    Failed(String),
}

impl StepStatus {
    const fn complete_if(condition: bool) -> Self {
        if condition {
            Self::Complete
        } else {
            Self::Pending
        }
    }
}

impl DynSimulation<'_> {
    /// Executes steps until one has to wait or fails.
    pub(super) fn advance_script(&mut self) {
        self.script.tick = false;
        let plan = self.config.plan.clone();
        self.script.process_answers(&mut self.ctx, &plan);
        while let Some(step) = plan.script.get(self.script.at) {
            match self.script.phase {
                Phase::Fresh => self.script.schedule_step(&mut self.ctx, &step.when),
                Phase::Waiting(start) if start > self.ctx.now => return,
                Phase::Waiting(_) => self.start_script_step(&step.verb),
                Phase::Running(_) => match self.poll_script_step(&step.verb) {
                    StepStatus::Pending => return,
                    StepStatus::Complete => self.script.complete_step(),
                    StepStatus::Failed(message) => {
                        return self.script.fail(&plan, self.script.at, &message);
                    }
                },
            }
        }
    }

    fn start_script_step(&mut self, verb: &Verb) {
        if self.script.expecting.includes(verb) && is_client_visible(verb, self.config.subject) {
            self.script.judged += 1;
        }
        let committed = self.instrumentation.committed;
        let nodes = self.perform_step_action(verb);
        let deadline = time_limit(verb).map(|limit| self.ctx.now + limit);
        if let Some(deadline) = deadline {
            self.ctx.queue.push(deadline, ScheduledEvent::Script);
        }
        self.script.phase = Phase::Running(Running {
            by: deadline,
            read_at: Some(self.ctx.now),
            read: None,
            nodes,
            chosen: committed,
        });
    }

    /// Performs the immediate action of a step. Returns the replicas that the step then watches.
    fn perform_step_action(&mut self, verb: &Verb) -> Vec<Node> {
        match verb {
            Verb::Inject {
                number,
                fault,
                hold,
            } => return self.start_fault(*number, fault, *hold),
            Verb::Heal(scope) => self.perform_recovery(|sim| sim.heal(*scope)),
            Verb::Restart(target) => self.perform_recovery(|sim| {
                for node in sim.resolve(target) {
                    sim.restart(node);
                }
            }),
            Verb::Resume(target) => self.perform_recovery(|sim| {
                for node in sim.resolve(target) {
                    sim.resume(node);
                }
            }),
            Verb::Invoke {
                client,
                call,
                expect,
                background,
            } => {
                self.script.background += usize::from(*background);
                let index = u32::try_from(self.script.at).expect("step indices fit in 32 bits");
                let request = RequestParameters {
                    client: *client,
                    call: call.clone(),
                    purpose: Purpose::Script(index),
                    patience: self.config.plan.workload.patience,
                    on_refusal: if expect.contains(&ExpectedOutcome::Refused) {
                        OnRefusal::Fail
                    } else {
                        OnRefusal::Retry
                    },
                };
                self.clients
                    .submit(&mut self.ctx, &mut self.network, request);
            }
            Verb::Expect { .. } | Verb::Sleep(_) => {}
        }
        Vec::new()
    }

    /// Performs a `heal`, `restart` or `resume` step. It has an effect if it ends a fault, or starts
    /// or resumes a process. Each of these is a trace event.
    fn perform_recovery(&mut self, action: impl FnOnce(&mut Self)) {
        let traced = self.ctx.next_trace_number;
        action(self);
        if let Some(number) = EntryDraw::recovery_number(self.script.recoveries)
            && self.ctx.next_trace_number > traced
        {
            self.ctx.fault_counts.credit(number);
        }
        self.script.recoveries += 1;
    }

    fn poll_script_step(&mut self, verb: &Verb) -> StepStatus {
        let Some(step) = self.script.running() else {
            return StepStatus::Pending;
        };
        let expired = step.by.is_none_or(|deadline| deadline <= self.ctx.now);
        match verb {
            Verb::Inject { fault, .. } if is_crash_in_step(fault) => {
                let is_pending = |node: &Node| {
                    let mut crashes = self.machines[*node].pending_crashes.iter();
                    crashes.any(PendingCrash::is_in_step)
                };
                StepStatus::complete_if(expired || !step.nodes.iter().any(is_pending))
            }
            Verb::Inject { .. } | Verb::Heal(_) | Verb::Restart(_) | Verb::Resume(_) => {
                StepStatus::Complete
            }
            // `Script::process_answers` completes a step that waits for its response.
            Verb::Invoke { background, .. } => StepStatus::complete_if(*background),
            Verb::Sleep(_) => StepStatus::complete_if(expired),
            Verb::Expect {
                what,
                within,
                throughout,
            } => {
                let has_replicas = self.select_expected_replicas(what);
                let holds = if has_replicas {
                    self.evaluate(what, expired)
                } else {
                    Some(false)
                };
                match holds {
                    Some(true) => StepStatus::complete_if(expired || throughout.is_none()),
                    _ if !self.script.expecting.includes(verb) => StepStatus::complete_if(expired),
                    None if expired => StepStatus::Failed(script_messages::never_read(what)),
                    Some(false) if expired || throughout.is_some() => {
                        if !has_replicas {
                            return StepStatus::Failed(script_messages::empty_role(what));
                        }
                        let observed = self.observed_instead_of(what);
                        let message = script_messages::unmet(what, *within, *throughout, &observed);
                        StepStatus::Failed(message)
                    }
                    None | Some(false) => StepStatus::Pending,
                }
            }
        }
    }

    /// Resolves the replicas of an expectation that would hold for an empty set, until there are
    /// some. Returns false while a role selects none, unless the engine does not expose that role.
    fn select_expected_replicas(&mut self, expectation: &Expectation) -> bool {
        let is_resolved = self.script.running().is_some_and(|it| !it.nodes.is_empty());
        let Some(target) = quantified_replicas(expectation).filter(|_| !is_resolved) else {
            return true;
        };
        let nodes = match expectation {
            Expectation::NoLeader(_) | Expectation::Configuration(_) => {
                self.resolve_leader_candidates(target)
            }
            _ => self.resolve(target),
        };
        let is_empty_role = nodes.is_empty() && !matches!(target, ReplicaTarget::Nodes(_));
        if let Phase::Running(step) = &mut self.script.phase {
            step.nodes = nodes;
        }
        !is_empty_role || !exposes_role(target, self.config.subject)
    }

    /// Returns whether `expectation` holds now, or `None` if that is not yet known. `expired` says
    /// whether the step's time is up.
    fn evaluate(&mut self, expectation: &Expectation, expired: bool) -> Option<bool> {
        let has_leader = self.config.subject.has_leader();
        let step = self.script.running()?;
        match expectation {
            Expectation::Leader(among) => {
                let candidates = self.resolve_leader_candidates(among);
                let holds = if let Some(voter) = self.operator.sole_voter() {
                    candidates.contains(&voter) && self.machines[voter].is_serving()
                } else if has_leader {
                    let latest = self.trackers.leaders.latest();
                    latest.is_some_and(|it| candidates.contains(&it) && self.is_active_leader(it))
                } else {
                    candidates.iter().any(|node| self.machines[*node].runs())
                };
                if holds && *among != ReplicaTarget::Others {
                    self.trackers.leaders.expected = self.current_leader();
                }
                Some(holds)
            }
            Expectation::NoLeader(_) if !has_leader => Some(true),
            Expectation::NoLeader(among) => {
                let candidates = self.resolve_leader_candidates(among);
                Some(!candidates.iter().any(|node| self.is_active_leader(*node)))
            }
            Expectation::Value { key, is } => {
                let holds = step.read.as_ref().map(|value| value == is);
                if !expired {
                    self.read_if_due(key);
                }
                holds
            }
            Expectation::CaughtUp(_) if !expired => Some(false),
            Expectation::CaughtUp(_) if !self.instrumentation.is_checked() => Some(true),
            Expectation::CaughtUp(_) => {
                Some(self.describe_lagging(&step.nodes, step.chosen).is_empty())
            }
            Expectation::Halted(_) => {
                let mut states = step.nodes.iter().map(|node| self.machines[*node].state);
                Some(states.all(|state| matches!(state, State::Halted { .. })))
            }
            Expectation::Ready(_) => Some(self.machines.are_serving(&step.nodes)),
            Expectation::Configuration(expected) => Some(self.has_configuration(expected)),
            Expectation::Operations(count) => Some(self.clients.acknowledged >= *count),
            Expectation::Lag {
                node,
                slots: (min, max),
            } => match self.trackers.lag(*node) {
                Some(lag) => Some(*min <= lag && max.is_none_or(|max| lag <= max)),
                // The engine's files cannot be decoded, so the step only waits for its full time.
                None => expired.then_some(true),
            },
        }
    }

    /// Starts the next read of `key` for a value expectation, if that read is due.
    fn read_if_due(&mut self, key: &Text) {
        if let Phase::Running(step) = &mut self.script.phase
            && step.read_at.take_if(|due| *due <= self.ctx.now).is_some()
        {
            let client = self.client_checks.script_reader();
            let timeout = self.config.plan.workload.patience;
            let read = RequestParameters::read(client, key.clone(), Purpose::Value, timeout);
            self.clients.submit(&mut self.ctx, &mut self.network, read);
        }
    }

    fn observed_instead_of(&self, expectation: &Expectation) -> Observed<'_> {
        let Some(step) = self.script.running() else {
            return Observed::Nothing;
        };
        match expectation {
            Expectation::Value { .. } => match &step.read {
                Some(value) => Observed::Value(value.as_ref()),
                None => Observed::Nothing,
            },
            Expectation::CaughtUp(_) | Expectation::Ready(_) => {
                Observed::Behind(self.describe_lagging(&step.nodes, step.chosen))
            }
            Expectation::Lag { node, .. } => {
                let lag = self.trackers.lag(*node);
                lag.map_or(Observed::Nothing, Observed::Lag)
            }
            Expectation::Operations(_) => Observed::Operations(self.clients.acknowledged),
            Expectation::Leader(_) | Expectation::NoLeader(_) => {
                Observed::Leader(self.trackers.leaders.latest())
            }
            Expectation::Configuration(_) => Observed::Membership(&self.operator.log),
            Expectation::Halted(_) => Observed::Nothing,
        }
    }
}

/// Returns the longest time that a step can take, for a step that has such a limit.
fn time_limit(verb: &Verb) -> Option<Span> {
    match verb {
        Verb::Inject { fault, .. } => is_crash_in_step(fault).then_some(CRASH_IN_STEP_TIMEOUT),
        Verb::Expect {
            within, throughout, ..
        } => throughout.or(*within),
        Verb::Sleep(duration) => Some(*duration),
        Verb::Heal(_) | Verb::Restart(_) | Verb::Resume(_) | Verb::Invoke { .. } => None,
    }
}

const fn is_crash_in_step(fault: &Fault) -> bool {
    matches!(
        fault,
        Fault::Kill {
            boundary: CrashTiming::InStep,
            ..
        } | Fault::PowerLoss {
            boundary: CrashTiming::InStep,
            ..
        }
    )
}
