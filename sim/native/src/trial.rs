//! Observes a run without faults for signs of a mistake in the server file.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use synod_adapter::server::TrialReport;

use crate::clients::unrecognised;
use crate::server_file::{FaultClass, ServerFile};

const EXCHANGES_MAX: usize = 16;
const SHOWN_BYTES: usize = 240;

thread_local! {
    /// `None` outside a trial.
    static CURRENT: RefCell<Option<Observations>> = const { RefCell::new(None) };
}

#[derive(Default)]
pub(crate) struct Observations {
    exchanges: Vec<String>,
    pub has_written: bool,
    pub has_led: bool,
    /// For each key of `[operator]` that has failed since its last success, the most detailed failure.
    pub failed_commands: BTreeMap<&'static str, String>,
    pub successful_commands: BTreeSet<&'static str>,
    /// Whether a lock was granted, once a request for one has been answered.
    pub has_locked: Option<bool>,
}

/// Calls `update` if a trial is running.
pub(crate) fn note(update: impl FnOnce(&mut Observations)) {
    CURRENT.with_borrow_mut(|current| current.as_mut().map(update));
}

pub(crate) fn note_failed_command(key: &'static str, failure: String) {
    note(|it| {
        let earlier = it.failed_commands.entry(key).or_default();
        if earlier.len() < failure.len() {
            *earlier = failure;
        }
    });
}

/// Records a request or a reply.
pub(crate) fn note_exchange(label: &str, bytes: &[u8]) {
    note(|Observations { exchanges, .. }| {
        let line = format!(
            "{label}{}",
            bytes[..bytes.len().min(SHOWN_BYTES)].escape_ascii()
        )
        .replace("\\\"", "\"");
        if exchanges.len() < EXCHANGES_MAX {
            exchanges.push(line);
        }
    });
}

pub(crate) fn observe(file: &ServerFile, run: &mut dyn FnMut()) -> TrialReport {
    CURRENT.set(Some(Observations::default()));
    run();
    let seen = CURRENT.take().unwrap_or_default();
    let mut report = TrialReport::default();
    report.exchanges = seen.exchanges;
    report.exchanges.extend(
        unrecognised::take()
            .iter()
            .map(|it| format!("unrecognised: {it}")),
    );
    let restarts = file
        .tolerates
        .iter()
        .any(|it| matches!(it, FaultClass::Kill | FaultClass::PowerLoss));
    if restarts && !seen.has_written {
        report.warnings.push(
            "the server wrote nothing to {data}, and no other folder survives a restart".to_owned(),
        );
    }
    if file.leader.is_some() && !seen.has_led {
        report
            .warnings
            .push("no log line matched `leader.leads`, so faults may miss the leader".to_owned());
    }
    if seen.has_locked == Some(false) {
        report.warnings.push("`client.lock.acquire` never succeeded without faults, so `mutual-exclusion` may check nothing".to_owned());
    }
    for (key, failure) in seen.failed_commands {
        report.has_broken_command |= !seen.successful_commands.contains(key);
        report.warnings.push(format!(
            "`operator.{key}` fails without faults, at once or when it is repeated. It {failure}"
        ));
    }
    report
}
