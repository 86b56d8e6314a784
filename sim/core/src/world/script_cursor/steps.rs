//! Executing the script. A step starts when the previous step is complete and its time has come.
//!
//! The time at which a step completes must not depend on instrumentation events, or the run would
//! differ with and without them. Leaders are therefore derived from messages. Only instrumentation
//! shows whether replicas have caught up, so that expectation always waits for its full time. It is
//! evaluated at the end, and passes if checks do not use instrumentation.

use std::collections::BTreeMap;

use synod_adapter::ids::{Client, FaultNumber, Node};
use synod_adapter::time::Span;
use synod_scenario::fault::{CrashTiming, Fault, ReplicaTarget};
use synod_scenario::kinds::Trait;
use synod_scenario::plan::{EffectKey, ExpectedOutcome, Plan, Verb};

use super::expectations::is_observable;
use super::probe::Probe;
use super::{Phase, Running, ScriptCursor, explanation, quantified_replicas};
use crate::world::clients::client::{OnRefusal, Purpose, RequestParameters};
use crate::world::expectation_text;
use crate::world::faults::FaultInjector;
use crate::world::machine::PendingCrash;
use crate::world::scheduled_event::ScheduledEvent;

/// The longest time that the script waits for a crash that is to occur inside a step.
const CRASH_IN_STEP_TIMEOUT: Span = Span::from_secs(1);

/// The state of a step that has started.
enum StepStatus {
    Complete,
    Pending,
    /// Holds what was expected and seen, and why that does not count.
    Failed(expectation_text::Finding, String),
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

impl ScriptCursor {
    /// Executes steps until one has to wait or fails. The client `reader` reads expected values.
    pub fn advance(&mut self, faults: &mut FaultInjector<'_, '_>, reader: Client) {
        self.tick = false;
        let plan = faults.cluster.config.plan.clone();
        self.process_answers(&mut faults.cluster.ctx, &plan);
        if !self.prepare(faults, &plan) {
            return;
        }
        if !std::mem::replace(&mut self.has_started, true) {
            for client in clients_to_connect(&plan) {
                faults.cluster.connect(client);
            }
        }
        while let Some(step) = plan.script.get(self.at) {
            match self.phase {
                Phase::Fresh => self.schedule_step(&mut faults.cluster.ctx, &step.when),
                Phase::Waiting(start) if start > faults.cluster.ctx.now => return,
                Phase::Waiting(_) => match self.start_route(faults, &step.verb) {
                    Ok(()) => self.start_step(faults, &step.verb),
                    Err(role) => {
                        let why = explanation::of_empty_role(Some(role)).to_owned();
                        let finding = expectation_text::no_recipient(role).into();
                        return self.fail(&plan, self.at, &finding, why);
                    }
                },
                Phase::Running(_) => match self.poll_step(faults, reader, &step.verb) {
                    StepStatus::Pending => return,
                    StepStatus::Complete => self.complete_step(),
                    StepStatus::Failed(message, explanation) => {
                        return self.fail(&plan, self.at, &message, explanation);
                    }
                },
            }
        }
    }

    /// Starts the faults of the setup, each when the previous one is complete. Returns whether all are.
    fn prepare(&mut self, faults: &mut FaultInjector<'_, '_>, plan: &Plan) -> bool {
        while let Some(fault) = plan.setup.get(self.prepared) {
            assert_eq!(self.at, 0, "the script has started before {fault:?}");
            if matches!(self.phase, Phase::Fresh) {
                faults.start_fault(FaultNumber::NONE, fault, None);
                self.phase = Phase::Running(Running::default());
            }
            // The operator polls until it has reached its goal.
            let is_request = !fault.has(Trait::AwaitsService);
            if is_request && faults.cluster.membership.next_poll.is_some() {
                return false;
            }
            (self.prepared, self.phase) = (self.prepared + 1, Phase::Fresh);
            if is_request && !self.is_preparing(plan) {
                faults.cluster.clients.begin(&mut faults.cluster.ctx);
            }
        }
        true
    }

    /// Directs the operation of an `invoke` to its replica. Fails with a role that selects none, if the step
    /// expects an outcome: the operation would go to whichever replica its client prefers.
    fn start_route<'v>(
        &self,
        faults: &mut FaultInjector<'_, '_>,
        verb: &'v Verb,
    ) -> Result<(), &'v ReplicaTarget> {
        if let Verb::Invoke { route, .. } = verb
            && let Some(route) = route
        {
            let nodes = faults.start_fault(route.number, &route.fault, route.hold);
            if nodes.is_empty() && self.expecting.includes(verb) {
                return route.fault.target().map_or(Ok(()), Err);
            }
        }
        Ok(())
    }

    fn start_step(&mut self, faults: &mut FaultInjector<'_, '_>, verb: &Verb) {
        if self.expecting.includes(verb) && is_observable(verb, faults.cluster.config.subject) {
            self.checked += 1;
        }
        let committed = faults.cluster.instrumentation.committed;
        let nodes = self.perform(faults, verb);
        let ctx = &mut faults.cluster.ctx;
        let deadline = time_limit(verb).map(|limit| ctx.now + limit);
        if let Some(deadline) = deadline {
            ctx.queue.push(deadline, ScheduledEvent::Script);
        }
        self.phase = Phase::Running(Running {
            by: deadline,
            read_at: Some(ctx.now),
            nodes,
            chosen: committed,
            probe: Probe::of_step(self.step_number()),
            ..Running::default()
        });
    }

    /// Performs the immediate action of a step. Returns the replicas that the step then watches.
    fn perform(&mut self, faults: &mut FaultInjector<'_, '_>, verb: &Verb) -> Vec<Node> {
        match verb {
            Verb::Inject {
                number,
                fault,
                hold,
            } => {
                // A later step must not mistake an earlier trigger for this one.
                if fault.trigger().is_some() {
                    faults.cluster.trackers.triggered = None;
                }
                return faults.start_fault(*number, fault, *hold);
            }
            Verb::Heal(scope) => self.perform_recovery(faults, |faults| faults.heal(*scope)),
            Verb::Restart(target) => self.perform_recovery(faults, |faults| {
                for node in faults.cluster.targets().resolve(target) {
                    faults.cluster.restart(node);
                }
            }),
            Verb::Resume(target) => self.perform_recovery(faults, |faults| {
                for node in faults.cluster.targets().resolve(target) {
                    faults.cluster.resume(node);
                }
            }),
            Verb::Invoke {
                client,
                call,
                expect,
                background,
                ..
            } => {
                self.background += usize::from(*background);

                let request = RequestParameters {
                    client: *client,
                    call: call.clone(),
                    purpose: Purpose::Script(self.step_number()),
                    patience: faults.cluster.config.plan.workload.patience,
                    on_refusal: if expect.contains(&ExpectedOutcome::Refused) {
                        OnRefusal::Fail
                    } else {
                        OnRefusal::Retry
                    },
                };
                self.invoke_steps.push(self.at);
                faults.cluster.submit(request);
            }
            Verb::Expect { .. } | Verb::Sleep(_) => {}
        }
        Vec::new()
    }

    /// Performs a `heal`, `restart` or `resume` step. It has an effect if it ends a fault, or starts
    /// or resumes a process. Each of these is a trace event.
    fn perform_recovery(
        &mut self,
        faults: &mut FaultInjector<'_, '_>,
        action: impl FnOnce(&mut FaultInjector<'_, '_>),
    ) {
        let traced = faults.cluster.ctx.next_trace_number;
        action(faults);
        if faults.cluster.ctx.next_trace_number > traced {
            let counts = &mut faults.cluster.ctx.fault_counts;
            counts.count(EffectKey::Recovery(self.recoveries));
        }
        self.recoveries += 1;
    }

    fn poll_step(
        &mut self,
        faults: &mut FaultInjector<'_, '_>,
        reader: Client,
        verb: &Verb,
    ) -> StepStatus {
        let Phase::Running(step) = &mut self.phase else {
            return StepStatus::Pending;
        };
        let expired = step.by.is_none_or(|end| end <= faults.cluster.ctx.now);
        match verb {
            Verb::Inject { fault, .. } if is_crash_in_step(fault) => {
                let is_pending = |node: &Node| {
                    let mut crashes = faults.cluster.machines[*node].pending_crashes.iter();
                    crashes.any(PendingCrash::is_in_step)
                };
                StepStatus::complete_if(expired || !step.nodes.iter().any(is_pending))
            }
            Verb::Inject { .. } | Verb::Heal(_) | Verb::Restart(_) | Verb::Resume(_) => {
                StepStatus::Complete
            }
            // `process_answers` completes a step that waits for its response.
            Verb::Invoke { background, .. } => StepStatus::complete_if(*background),
            Verb::Sleep(_) => StepStatus::complete_if(expired),
            Verb::Expect {
                what,
                within,
                throughout,
            } => {
                let has_replicas = step.select_replicas(faults.cluster, what);
                let holds = if has_replicas {
                    step.evaluate(faults.cluster, faults.operator, reader, what, expired)
                } else {
                    Some(false)
                };
                // The value must still be there at the end, which only the last read can show.
                let holds = match holds {
                    Some(true) | None if expired && throughout.is_some() => match step.read_at {
                        None => return StepStatus::Pending,
                        Some(_) => holds.filter(|_| !step.has_lost_read),
                    },
                    holds => holds,
                };
                match holds {
                    // An operation that began inside the period must meet its limit too.
                    Some(true) if step.probe.is_waiting() => StepStatus::Pending,
                    Some(true) => StepStatus::complete_if(expired || throughout.is_none()),
                    _ if !self.expecting.includes(verb) => StepStatus::complete_if(expired),
                    None if expired => StepStatus::Failed(
                        expectation_text::unread(what, step.read.is_some()),
                        explanation::of_replicas(faults.cluster),
                    ),
                    Some(false) if expired || throughout.is_some() => {
                        if !has_replicas {
                            return StepStatus::Failed(
                                expectation_text::empty_role(what).into(),
                                explanation::of_empty_role(quantified_replicas(what)).to_owned(),
                            );
                        }
                        let observed = step.observed_instead_of(faults.cluster, what);
                        let message =
                            expectation_text::unmet(what, *within, *throughout, &observed);
                        let mut why = explanation::of_condition(faults.cluster, step, what);
                        if let (Some(span), Some(end)) = (throughout, step.by) {
                            let held =
                                Span((span.0 + faults.cluster.ctx.now.0).saturating_sub(end.0));
                            why += &format!(", {held:#} into the step");
                        }
                        StepStatus::Failed(message, why)
                    }
                    None | Some(false) => StepStatus::Pending,
                }
            }
        }
    }
}

/// Returns the clients whose first operation need not succeed.
///
/// Such an operation often goes to a replica without a quorum, which cannot open a session, so these clients
/// open theirs when the script starts. Any other client waits for its operation, because an engine may
/// evict an idle session.
fn clients_to_connect(plan: &Plan) -> impl Iterator<Item = Client> {
    let mut may_fail = BTreeMap::new();
    for step in &plan.script {
        if let Verb::Invoke { client, expect, .. } = &step.verb {
            let failures = [ExpectedOutcome::Timeout, ExpectedOutcome::Refused];
            let accepts_failure =
                expect.is_empty() || failures.iter().any(|it| expect.contains(it));
            may_fail.entry(*client).or_insert(accepts_failure);
        }
    }
    may_fail
        .into_iter()
        .filter_map(|(client, it)| it.then_some(client))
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

fn is_crash_in_step(fault: &Fault) -> bool {
    fault.when.is_none() && fault.crash_timing() == Some(&CrashTiming::InStep)
}
