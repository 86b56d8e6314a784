//! The keys that concern leases and reads at any replica: their raw forms, their values in a plan,
//! and how they are drawn and written.

use std::fmt::{self, Write};

use serde::Deserialize;
use synod_adapter::reads::ReadSettings;
use synod_adapter::time::Span;

use crate::form::{EngineForm, FileForm, Maybe, WorkloadForm};
use crate::plan::reproducer_values::{join, span, unit};
use crate::plan::rng::{PlanKey, PlanRng};
use crate::problem::Problem;
use crate::units::{Rate, Time};
use crate::value::{Keyword, Ranged};

/// The default of `engine.max-drift` in a run with leases, in parts per million.
const DEFAULT_MAX_DRIFT: u32 = 10_000;
/// The default of `workload.staleness`.
pub(crate) const DEFAULT_STALENESS: Span = Span::from_millis(100);
/// A lease lasts at most this many maximum election timeouts, so that the deadlines of the audits,
/// which restart every replica, stay within reach.
pub(crate) const MAX_LEASE_TIMEOUTS: u64 = 2;

/// The value of `engine.reads`: how a leader makes sure that it still leads.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum LeaderReads {
    /// It asks a quorum.
    #[default]
    Index,
    /// It holds a lease.
    Lease,
}

impl Keyword for LeaderReads {
    const WHAT: &'static str = "a way to confirm reads";
    const WORDS: &'static [(&'static str, Self)] =
        &[("index", Self::Index), ("lease", Self::Lease)];
}

/// The relative weights of the ways to perform a get. With all weights 0, every get goes to the leader.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct ReadMix {
    /// The weight of gets at the leader.
    pub leader: u16,
    /// The weight of linearizable gets at any replica.
    pub follower: u16,
    /// The weight of gets at or after a log position.
    pub position: u16,
    /// The weight of gets with a staleness bound.
    pub stale: u16,
}

impl ReadMix {
    /// Whether some gets go to any replica.
    #[inline]
    pub const fn has_replica_reads(&self) -> bool {
        self.follower > 0 || self.position > 0 || self.stale > 0
    }
}

/// How the clients of a plan perform their gets.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct ReadWorkload {
    /// The share of each kind of get.
    pub mix: ReadMix,
    /// The bound of the `stale` gets, or 0 if there are none.
    pub staleness: Span,
}

impl EngineForm {
    /// Whether some seeds run with leases.
    pub fn may_use_leases(&self) -> bool {
        let reads = self.reads.as_ref();
        reads.is_some_and(|reads| reads.get_ref().0.contains(&LeaderReads::Lease))
    }
}

fn draw_time(value: &Maybe<Ranged<Time>>, key: PlanKey, dice: &mut PlanRng) -> Option<Span> {
    Some(dice.stream(key, 0).span(value.as_ref()?.get_ref()))
}

/// Draws the lease and the drift bound, for the given minimum and maximum election timeout.
pub(crate) fn draw_settings(
    engine: &EngineForm,
    (shortest, longest): (Span, Span),
    dice: &mut PlanRng,
) -> ReadSettings {
    let mut settings = ReadSettings::default();
    settings.max_drift = engine.max_drift.as_ref().map(|bound| {
        let ppm = dice.stream(PlanKey::MaxDrift, 0).unsigned(bound.get_ref());
        u32::try_from(ppm).expect("a validated rate fits in a u32")
    });
    let reads = engine.reads.as_ref();
    let reads = reads.map(|reads| dice.stream(PlanKey::Reads, 0).choice(reads.get_ref()));
    if reads == Some(LeaderReads::Lease) {
        let capped = |lease: Span| lease.min(Span(longest.0.saturating_mul(MAX_LEASE_TIMEOUTS)));
        let lease = draw_time(&engine.lease, PlanKey::Lease, dice);
        settings.lease = Some(capped(lease.unwrap_or(shortest)));
        settings.lease_after_restart = draw_time(
            &engine.lease_after_restart,
            PlanKey::LeaseAfterRestart,
            dice,
        )
        .map(capped);
        settings.max_drift.get_or_insert(DEFAULT_MAX_DRIFT);
    }
    settings
}

pub(crate) fn draw_workload(form: &WorkloadForm, dice: &mut PlanRng) -> ReadWorkload {
    let mix = form.read_mix.as_ref().map(|mix| *mix.get_ref());
    let mix = mix.filter(ReadMix::has_replica_reads).unwrap_or_default();
    let staleness = match mix.stale {
        0 => Span(0),
        _ => draw_time(&form.staleness, PlanKey::Staleness, dice).unwrap_or(DEFAULT_STALENESS),
    };
    ReadWorkload { mix, staleness }
}

/// Writes the keys of a reproducer's `[engine]` that differ from their defaults.
pub(crate) fn write_settings(out: &mut String, settings: &ReadSettings) -> fmt::Result {
    if let Some(lease) = settings.lease {
        writeln!(out, "reads = \"lease\"\nlease = {}", span(lease))?;
    }
    if let Some(lease) = settings.lease_after_restart {
        writeln!(out, "lease-after-restart = {}", span(lease))?;
    }
    if let Some(ppm) = settings.max_drift {
        writeln!(out, "max-drift = {}", unit::<Rate>(ppm.into()))?;
    }
    Ok(())
}

/// Writes the keys of a reproducer's `[workload]` that differ from their defaults.
pub(crate) fn write_workload(out: &mut String, reads: &ReadWorkload) -> fmt::Result {
    let mix = reads.mix;
    if mix.has_replica_reads() {
        let weights = [
            ("leader", mix.leader),
            ("follower", mix.follower),
            ("position", mix.position),
            ("stale", mix.stale),
        ];
        let weights = weights.into_iter().filter(|(_, weight)| *weight > 0);
        let weights = weights.map(|(kind, weight)| format!("{kind} = {weight}"));
        writeln!(out, "read-mix = {{ {} }}", join(weights))?;
    }
    if mix.stale > 0 {
        writeln!(out, "staleness = {}", span(reads.staleness))?;
    }
    Ok(())
}

/// Returns a warning for each of these keys that can have no effect.
pub(crate) fn ineffective_keys(file: &FileForm) -> Vec<Problem> {
    let mut warnings = Vec::new();
    let mut warn = |place, message: &str, help: &str| {
        warnings.push(Problem::at(place, message, "no effect", help));
    };
    if !file.engine.may_use_leases() {
        let keys = [&file.engine.lease, &file.engine.lease_after_restart];
        for key in keys.into_iter().flatten() {
            let help = "write reads = \"lease\" in [engine]";
            warn(key.span(), "the engine uses no leases", help);
        }
    }
    let Some(workload) = file.workload.as_ref().map(|it| it.get_ref()) else {
        return warnings;
    };
    let mix = workload.read_mix.as_ref();
    if let Some(staleness) = &workload.staleness
        && mix.is_none_or(|mix| mix.get_ref().stale == 0)
    {
        let help = "write read-mix = { stale = 1 }";
        warn(staleness.span(), "no get has a staleness bound", help);
    }
    if let Some(mix) = mix.filter(|mix| *mix.get_ref() == ReadMix::default()) {
        let help = "every get goes to the leader: give a weight above 0, or remove `read-mix`";
        warn(mix.span(), "all weights of `read-mix` are zero", help);
    }
    let has_no_gets = workload
        .mix
        .as_ref()
        .is_some_and(|it| it.get_ref().get == 0);
    if let Some(mix) = mix.filter(|_| has_no_gets) {
        let help = "give `get` a weight in `mix`";
        warn(mix.span(), "the workload has no gets", help);
    }
    warnings
}
