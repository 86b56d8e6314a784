//! Injecting a crash at a crash point: a boundary between two outputs of a step.
//!
//! The step executes its outputs up to the boundary, and the rest are discarded. The caller injects
//! the crash right after the event, so the replica does nothing else in between.

use synod_adapter::ids::Node;
use synod_adapter::process::Output;
use synod_scenario::choices::crash_point::{CrashKind, CrashPoint};
use synod_scenario::choices::unsynced::UnsyncedItem;
use synod_scenario::fault::UnsyncedSurvival;

use super::DynSimulation;
use crate::world::crash_point::victim;
use crate::world::disk::Survivors;
use crate::world::fencing_audit::{FencingFault, FencingSample};
use crate::world::machine::CrashMode;
use crate::world::nemesis::CRASH_POINT_FAULT;
use crate::world::scheduled_event::ScheduledEvent;

impl DynSimulation<'_> {
    /// Returns the last of `outputs` as a sample for the fencing audit, if it is eligible.
    pub(super) fn sample_last_output(
        &self,
        from: Node,
        outputs: &[Output],
    ) -> Option<FencingSample> {
        let Some(Output::Send { to, bytes }) = outputs.last() else {
            return None;
        };
        Some(FencingSample {
            word: self.fencing_kind(self.config.subject.reader()?, from, *to, bytes)?,
            from,
            to: *to,
            trials: vec![FencingFault::PowerLoss],
            bytes: bytes.clone(),
        })
    }

    /// Returns the sectors and names on the disk of `node` that may or may not survive `crash`.
    pub fn data_at_risk(&self, node: Node, crash: CrashKind) -> Vec<UnsyncedItem> {
        let machine = &self.machines[node];
        match crash {
            CrashKind::Kill => machine.disk.in_flight_changes(),
            CrashKind::PowerLoss | CrashKind::Outage | CrashKind::OutageKeptElsewhere => {
                machine.disk.unsynced_changes()
            }
            CrashKind::Failure => {
                let failing = machine.io.last_forced();
                failing.map_or_else(Vec::new, |ticket| {
                    machine.disk.parts_applicable_on_failure(ticket)
                })
            }
        }
    }

    /// Injects the crash or the I/O error of `crash_point`.
    pub fn inject_crash_point(&mut self, crash_point: &CrashPoint) {
        let victim = victim(crash_point);
        let surviving = Survivors::Those(&crash_point.keep);
        match crash_point.by {
            CrashKind::Failure => {
                let machine = &mut self.machines[victim];
                if let Some(ticket) = machine.io.last_forced() {
                    machine
                        .disk
                        .set_applied_on_failure(ticket, &crash_point.keep);
                }
            }
            CrashKind::Kill => self.crash_briefly(victim, CrashMode::Kill, surviving),
            CrashKind::PowerLoss => self.crash_briefly(
                victim,
                CrashMode::Power(UnsyncedSurvival::Nothing),
                surviving,
            ),
            CrashKind::Outage => self.inject_outage(victim, surviving, UnsyncedSurvival::Nothing),
            CrashKind::OutageKeptElsewhere => {
                self.inject_outage(victim, surviving, UnsyncedSurvival::Everything)
            }
        }
    }

    /// Cuts the power of all replicas. Of their unsynced data, `victim` keeps `on_victim` and the
    /// others keep `elsewhere`.
    fn inject_outage(
        &mut self,
        victim: Node,
        on_victim: Survivors<'_>,
        elsewhere: UnsyncedSurvival,
    ) {
        for node in self.config.replicas() {
            let surviving = if node == victim {
                on_victim
            } else {
                elsewhere.into()
            };
            self.crash_briefly(node, CrashMode::Power(elsewhere), surviving);
        }
    }

    /// Crashes `node`. If it was running, it restarts after the minimum election timeout.
    fn crash_briefly(&mut self, node: Node, kind: CrashMode, surviving: Survivors<'_>) {
        let fault = CRASH_POINT_FAULT;
        let was_running = self.machines[node].runs();
        self.crash(node, kind, surviving, fault, None);
        if was_running {
            let downtime = self.config.min_election_timeout();
            self.ctx
                .schedule_after(downtime, ScheduledEvent::Boot { node, fault });
        }
    }
}
