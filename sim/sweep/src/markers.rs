//! Adds to a run's milestones what the sweep's coverage needs beyond the run's own counts.

use std::collections::BTreeSet;
use std::sync::LazyLock;

use synod_adapter::assert::collector::{always_compiled_in, compiled_in};
use synod_adapter::catalog;
use synod_adapter::process::Subject;
use synod_reports::Family::{Always, Sometimes};
use synod_reports::markers::setting_key;
use synod_reports::record::RunRecord;
use synod_scenario::plan::Plan;

/// The keys of the `sometimes` and `always` assertions in this program.
static COMPILED_IN: LazyLock<BTreeSet<String>> = LazyLock::new(|| {
    let program = std::env::current_exe().and_then(std::fs::read);
    let program = program.unwrap_or_default();
    let sometimes = compiled_in(&program).map(|name| Sometimes.key(name));
    let always = always_compiled_in(&program).map(|name| Always.key(name));
    sometimes.chain(always).collect()
});

/// Adds a count of 0 for each assertion of `subject` that the run has not reached.
pub(crate) fn add_unreached_assertions(
    record: &mut RunRecord,
    subject: &dyn Subject,
    violated: Option<&str>,
) {
    let is_built_in = catalog::built_in().any(|it| it.name() == subject.name());
    let is_linked = subject.command().is_none() && !is_built_in;
    let linked = is_linked.then(|| &*COMPILED_IN).into_iter().flatten();
    let declared = [(Sometimes, subject.sometimes()), (Always, subject.always())]
        .into_iter()
        .flat_map(|(family, names)| names.iter().map(move |name| family.key(name)));
    add_unreached(record, linked.cloned().chain(declared), violated);
}

fn add_unreached(
    record: &mut RunRecord,
    keys: impl Iterator<Item = String>,
    violated: Option<&str>,
) {
    for key in keys {
        record.milestones.entry(key).or_default();
    }
    // An `always` that fails at its first evaluation has been reached, although it never held.
    if let Some(name) = violated {
        let count = record.milestones.entry(Always.key(name));
        count.and_modify(|count| *count = (*count).max(1));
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

#[cfg(test)]
mod tests {
    use synod_adapter::assert::always;
    use synod_reports::line::ResultLine;
    use synod_reports::overview::{Overview, RunSeries};
    use synod_reports::record::Verdict;
    use synod_reports::tally::Tally;
    use synod_reports::verdict::SweepVerdict;

    use super::*;

    #[test]
    fn only_an_always_that_no_run_reached_is_a_gap() {
        if std::hint::black_box(false) {
            always!(true, "dormant");
            always!(true, "kept");
            always!(false, "violated");
        }
        let mut passed = RunRecord::blank("a", 0, Verdict::Pass);
        passed.milestones.insert("always:kept".to_owned(), 2);
        let mut failed = RunRecord::blank("a", 1, Verdict::Safety);
        failed.check = Some("always".to_owned());
        failed.message = Some("r1 violated \"violated\"".to_owned());
        let mut tally = Tally::new();
        for (mut record, violated) in [(passed, None), (failed, Some("violated"))] {
            add_unreached(&mut record, COMPILED_IN.iter().cloned(), violated);
            tally.add(&ResultLine::new(record));
        }
        let summary = tally.finish(&Default::default(), Default::default(), false);
        let text = synod_reports::text::render(&summary, &SweepVerdict::of(&summary), "a");
        assert!(text.contains("that no run reached: `dormant`\n"), "{text}");
        let page = Overview::new(&summary, &RunSeries::default(), "a").html();
        assert_eq!(page.matches("no run reached it").count(), 1);
    }
}
