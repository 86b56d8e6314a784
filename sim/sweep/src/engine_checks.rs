//! The checks that apply to the engine of a sweep.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use synod_adapter::catalog::{self, default_subject};
use synod_adapter::internal::feed::Feed;
use synod_adapter::process::{FactLevel, Subject};
use synod_check::checkers::filter::{CONTRACT, FENCING_AUDIT, MUTUAL_EXCLUSION, STATE_MACHINE};
use synod_check::checkers::suite::Suite;
use synod_core::run::{checks, is_check_enabled};
use synod_reports::overview::Availability;

use crate::settings::Settings;

/// The checks of a sweep. `run.json` has them unless the engine is built in, because `merge` needs no engine.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct EngineChecks {
    pub(crate) availability: BTreeMap<String, Availability>,
    /// The enabled checks that cannot run, each with the instrumentation that the engine lacks.
    pub(crate) missing_inputs: BTreeMap<String, String>,
}

impl EngineChecks {
    pub(crate) fn of(settings: &Settings) -> Self {
        let engine = catalog::find(settings.subject.as_deref().unwrap_or(default_subject()));
        let is_enabled =
            |check| is_check_enabled(check, settings.checks.unwrap_or_default(), &settings.only);
        let unsupported = engine.into_iter().flat_map(Suite::unsupported_checks);
        Self {
            availability: availability(settings),
            missing_inputs: unsupported
                .filter(|(check, _)| is_enabled(check))
                .map(|(check, lacks)| (check.to_owned(), lacks.to_owned()))
                .collect(),
        }
    }
}

/// Returns every check, and whether the sweep's options and engine let it run. The summary lists the checks
/// that the engine's adapter could enable.
fn availability(settings: &Settings) -> BTreeMap<String, Availability> {
    let subject = catalog::find(settings.subject.as_deref().unwrap_or(default_subject()));
    let is_instrumented = subject.is_some_and(|it| it.tells_facts() == FactLevel::All);
    let scope = settings.checks.unwrap_or_default();
    let unavailable = |reason: &str| Availability::Unavailable(reason.to_owned());
    let of = |check| match check {
        CONTRACT if !is_instrumented => unavailable("only for the built-in engine"),
        _ if subject.is_some_and(|it| Suite::lacks_instrumentation(it, check)) => {
            unavailable("needs an instrumented adapter in Rust")
        }
        _ if subject.is_some_and(|it| Suite::lacks_log_events(it, check)) => {
            unavailable("only for engines with log events")
        }
        _ if !settings.only.is_enabled(check) => unavailable("turned off by `--only`"),
        _ if !is_check_enabled(check, scope, &settings.only) => {
            unavailable("turned off by `--checks client`")
        }
        CONTRACT => Availability::Uncounted,
        _ => subject
            .and_then(|it| missing_feature(it, check))
            .map_or(Availability::Counted, unavailable),
    };
    checks()
        .map(|check| (check.to_owned(), of(check)))
        .collect()
}

/// Names the feature that `subject` lacks, if no scenario can give `check` any input.
fn missing_feature(subject: &dyn Subject, check: &str) -> Option<&'static str> {
    let platform = subject.declared_platform();
    let mut feeds = platform.feeds.iter();
    let (applies, reason) = match check {
        "stream" => (feeds.any(|it| it != Feed::Queue), "needs a watch or a log"),
        "queue" => (feeds.any(|it| it == Feed::Queue), "needs a queue"),
        "isolation" => (
            subject
                .workload()
                .is_some_and(|it| it.transactions().is_some()),
            "needs transactions",
        ),
        MUTUAL_EXCLUSION => (platform.has_locks, "needs a lock"),
        "disk-budget" => (
            platform.disk_budget.is_some(),
            "needs an engine with a disk budget",
        ),
        STATE_MACHINE | "log-replay" => {
            (subject.workload().is_some(), "needs a workload of your own")
        }
        FENCING_AUDIT | "file-leak" | "log-order" | "read-position" | "read-prefix"
        | "session-order" => (
            !platform.is_unmodifiable,
            "needs an adapter inside the engine",
        ),
        _ => return None,
    };
    (!applies).then_some(reason)
}
