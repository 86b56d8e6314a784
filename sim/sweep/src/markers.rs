//! Adds to a run's milestones what the sweep's coverage needs beyond the run's own counts.

use std::collections::BTreeSet;
use std::sync::LazyLock;

use synod_adapter::assert::collector::compiled_in;
use synod_adapter::catalog;
use synod_adapter::process::Subject;
use synod_reports::markers::{SOMETIMES, setting_key};
use synod_reports::record::RunRecord;
use synod_scenario::plan::Plan;

/// The names of the `sometimes` assertions in this program.
static COMPILED_IN: LazyLock<BTreeSet<String>> = LazyLock::new(|| {
    let program = std::env::current_exe().and_then(std::fs::read);
    compiled_in(&program.unwrap_or_default())
        .map(str::to_owned)
        .collect()
});

/// Adds a count of 0 for each `sometimes` assertion of `subject` that the run has not reached.
pub(crate) fn add_unreached_assertions(record: &mut RunRecord, subject: &dyn Subject) {
    let is_built_in = catalog::built_in().any(|it| it.name() == subject.name());
    let is_linked = subject.command().is_none() && !is_built_in;
    let linked = is_linked.then(|| &*COMPILED_IN).into_iter().flatten();
    for name in linked.chain(subject.sometimes()) {
        let key = format!("{SOMETIMES}{name}");
        record.milestones.entry(key).or_default();
    }
}

/// Marks the cluster size and the features of `subject` that `plan` has drawn.
pub(crate) fn add_settings(record: &mut RunRecord, plan: &Plan, subject: &dyn Subject) {
    let (settings, reads) = (&plan.cluster.knobs, plan.workload.reads.mix);
    let features = [
        ("engine.reads", "lease", settings.reads.lease.is_some()),
        ("engine.log", "pmem", settings.ring.is_some()),
        ("engine.batch", "1", settings.batch == 1),
        ("engine.snapshot", "0", settings.snapshot == 0),
        ("read-mix.follower", "on", reads.follower > 0),
        ("read-mix.position", "on", reads.position > 0),
        ("read-mix.stale", "on", reads.stale > 0),
    ];
    let features = features.into_iter().filter(|(.., is_on)| *is_on);
    let options = subject.settings().iter().filter_map(|option| {
        let value = settings.own.get(option.name)?;
        Some(setting_key(&format!("subject.{}", option.name), value))
    });
    let keys = features
        .map(|(name, value, _)| setting_key(name, value))
        .chain(options)
        .chain([setting_key("cluster.replicas", plan.cluster.replicas)]);
    record.milestones.extend(keys.map(|key| (key, 1)));
}
