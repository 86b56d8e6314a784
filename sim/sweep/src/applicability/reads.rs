//! Whether an engine has the leases and the kinds of reads that a scenario uses.

use synod_adapter::fault_model::FaultModel;
use synod_adapter::process::{Session, Subject};
use synod_adapter::reads::ReadMode;
use synod_adapter::time::Span;
use synod_scenario::model::Scenario;
use synod_scenario::plan::draw::draw;

/// Returns the predicate of a sentence that says what `scenario` needs and `subject` lacks.
pub(super) fn unsupported(subject: &dyn Subject, scenario: &Scenario) -> Option<String> {
    let name = subject.name();
    if scenario.engine.may_use_leases() && !subject.has_leases() {
        return Some(format!(
            "sets `engine.reads = \"lease\"`, but `{name}` has no leases"
        ));
    }
    let mix = scenario.workload.as_ref()?.read_mix.as_ref()?.get_ref();
    let kinds = [
        ("follower", mix.follower, ReadMode::Linearizable),
        ("position", mix.position, ReadMode::AtOrAfter(0)),
        ("stale", mix.stale, ReadMode::Within(Span(0))),
    ];
    let encode = |mode| subject.dialect().replica_read(Session(1), 0, b"k0", mode);
    let mut used = kinds.into_iter().filter(|(_, weight, _)| *weight > 0);
    let (kind, ..) = used.find(|(_, _, mode)| encode(*mode).is_none())?;
    Some(format!(
        "has `{kind}` gets in `workload.read-mix`, which `{name}` does not support"
    ))
}

/// Whether `subject` declares any assumption for some seeds of `scenario`.
pub(super) fn has_assumptions(subject: &dyn Subject, scenario: &Scenario) -> bool {
    let mut settings = draw(scenario, 0).cluster.knobs;
    if scenario.engine.may_use_leases() {
        settings.reads.max_drift.get_or_insert(0);
    }
    FaultModel::of_run(subject, &settings) != FaultModel::default()
}
