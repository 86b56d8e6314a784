//! Injecting a crash at a crash point: a boundary between two outputs of a step.
//!
//! The step executes its outputs up to the boundary, and the rest are discarded. The caller injects
//! the crash right after the event, so the replica does nothing else in between.

use synod_adapter::ids::Node;
use synod_adapter::process::Output;
use synod_scenario::choices::loose::Loose;
use synod_scenario::choices::strike::{Blow, Strike};
use synod_scenario::fault::Keep;

use super::DynSimulation;
use crate::world::crash_point::victim;
use crate::world::disk::Kept;
use crate::world::due::Due;
use crate::world::machine::Death;
use crate::world::nemesis::CRASH_POINT_FAULT;
use crate::world::pledge::{Pledge, Trial};

impl DynSimulation<'_> {
    /// Returns the last of `outputs` as a sample for the fencing audit, if it is eligible.
    pub(super) fn sample_last_output(&self, from: Node, outputs: &[Output]) -> Option<Pledge> {
        let Some(Output::Send { to, bytes }) = outputs.last() else {
            return None;
        };
        Some(Pledge {
            word: self.fencing_kind(self.config.subject.reader()?, from, *to, bytes)?,
            from,
            to: *to,
            trials: vec![Trial::PowerLoss],
            bytes: bytes.clone(),
        })
    }

    /// Returns the sectors and names on the disk of `node` that may or may not survive `crash`.
    pub fn data_at_risk(&self, node: Node, crash: Blow) -> Vec<Loose> {
        let machine = &self.machines[node];
        match crash {
            Blow::Kill => machine.disk.landing(),
            Blow::PowerLoss | Blow::Outage | Blow::OutageKeptElsewhere => machine.disk.loose(),
            Blow::Failure => {
                let failing = machine.io.last_forced();
                failing.map_or_else(Vec::new, |ticket| machine.disk.breakable(ticket))
            }
        }
    }

    /// Injects the crash or the I/O error of `crash_point`.
    pub fn inject_crash_point(&mut self, crash_point: &Strike) {
        let victim = victim(crash_point);
        let surviving = Kept::Those(&crash_point.keep);
        match crash_point.by {
            Blow::Failure => {
                let machine = &mut self.machines[victim];
                if let Some(ticket) = machine.io.last_forced() {
                    machine.disk.fails_keeping(ticket, &crash_point.keep);
                }
            }
            Blow::Kill => self.crash_briefly(victim, Death::Kill, surviving),
            Blow::PowerLoss => self.crash_briefly(victim, Death::Power(Keep::Nothing), surviving),
            Blow::Outage => self.inject_outage(victim, surviving, Keep::Nothing),
            Blow::OutageKeptElsewhere => self.inject_outage(victim, surviving, Keep::Everything),
        }
    }

    /// Cuts the power of all replicas. Of their unsynced data, `victim` keeps `on_victim` and the
    /// others keep `elsewhere`.
    fn inject_outage(&mut self, victim: Node, on_victim: Kept<'_>, elsewhere: Keep) {
        for node in self.config.replicas() {
            let surviving = if node == victim {
                on_victim
            } else {
                elsewhere.into()
            };
            self.crash_briefly(node, Death::Power(elsewhere), surviving);
        }
    }

    /// Crashes `node`. If it was running, it restarts after the minimum election timeout.
    fn crash_briefly(&mut self, node: Node, kind: Death, surviving: Kept<'_>) {
        let fault = CRASH_POINT_FAULT;
        let was_running = self.machines[node].runs();
        self.crash(node, kind, surviving, fault, None);
        if was_running {
            let downtime = self.config.min_election_timeout();
            self.ctx.schedule_after(downtime, Due::Boot { node, fault });
        }
    }
}
