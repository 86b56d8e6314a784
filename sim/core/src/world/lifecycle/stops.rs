//! Clean stops: a request to stop, a grace period, and then a kill.

use synod_adapter::ids::{FaultNumber, Node};
use synod_adapter::time::Span;
use synod_check::trace::event::Event;

use super::Lifecycle;
use crate::world::cluster::DynCluster;
use crate::world::counters::Effect;
use crate::world::machine::Command;
use crate::world::scheduled_event::ScheduledEvent;

/// The default grace period in minimum election timeouts. It is that of Kubernetes, at the usual timeout of 1 s.
const GRACE_ELECTIONS: u64 = 30;

/// The stop of a process that has yet to exit.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Stopping {
    pub fault: FaultNumber,
    /// The version of the process, which may be older than the installed software.
    pub version: u32,
    /// Whether another fault has been in effect, which may explain a missed grace period.
    pub is_disturbed: bool,
}

impl DynCluster<'_> {
    /// Asks the process of `node` to stop. It restarts once it has exited, and no fault keeps it down.
    pub fn begin_stop(&mut self, node: Node, fault: FaultNumber, grace: Option<Span>) {
        let machine = &mut self.machines[node];
        if !machine.runs() || machine.stopping.is_some() {
            return;
        }
        machine.stopping = Some(Stopping {
            fault,
            version: machine.version,
            is_disturbed: self.nemesis.active.iter().any(|it| it.number != fault),
        });
        let default = Span(self.config.min_election_timeout().0 * GRACE_ELECTIONS);
        let (grace, boot) = (grace.unwrap_or(default), machine.boot);
        let detail = format!("it is asked to stop within {grace}");
        self.ctx.credit(fault, Effect::Stop, node, &detail);
        self.trackers.answers.on_disturbance();
        if !self.config.subject.stops_when_asked() {
            return self.lifecycle().end_stop(node, &Event::Exited(node));
        }
        self.ctx
            .schedule_after(grace, ScheduledEvent::GraceEnds { node, boot });
        self.machines[node].commands.push_front(Command::Stop);
        self.deliver_commands(node);
    }
}

impl Lifecycle<'_, '_> {
    /// Kills the process of this `boot`, if it is still stopping.
    pub fn on_grace_end(&mut self, node: Node, boot: u32) {
        let machine = &self.machines[node];
        if let Some(stop) = machine.stopping.filter(|_| machine.boot == boot) {
            self.trackers.missed_graces += u64::from(!stop.is_disturbed);
            let detail = format_args!("it has missed its grace period");
            self.ctx.trace(node, "stop", detail);
            self.end_stop(node, &Event::Killed(node));
        }
    }

    /// Ends the process of `node` with `event`, if it is stopping. Schedules its restart unless a fault keeps it down.
    pub fn end_stop(&mut self, node: Node, event: &Event<'_>) {
        let Some(Stopping { fault, .. }) = self.machines[node].stopping else {
            return;
        };
        self.stop_process_as(event, node, fault);
        self.ctx.recently_disrupted = true;
        let machine = &mut self.machines[node];
        if machine.downed_by.is_empty() {
            machine.downed_by.push(fault);
            self.ctx
                .schedule_after(Span(0), ScheduledEvent::Boot { node, fault });
        }
    }
}
