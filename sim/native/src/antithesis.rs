//! Reads the assertions of Antithesis' SDKs, which write one JSON object per line to a file.

use std::collections::BTreeSet;
use std::sync::{Mutex, PoisonError};

use serde::Deserialize;
use serde_json::Value;
use synod_adapter::internal::{AssertionKind, Observation};

use crate::kernel::output::LineBuffer;
use crate::server_log::printable;

/// A longer line is ignored.
const LINE_MAX: usize = 4 << 20;
/// The most characters of a name, and of the details of a violation.
const TEXT_MAX: usize = 400;
/// The most distinct names in one process. Names are never freed.
const NAMES_MAX: usize = 100_000;

#[derive(Deserialize)]
struct Line {
    antithesis_assert: Assertion,
}

#[derive(Deserialize)]
struct Assertion {
    id: String,
    assert_type: AssertType,
    #[serde(default)]
    condition: bool,
    /// A line without a hit only declares its assertion.
    hit: bool,
    must_hit: bool,
    #[serde(default)]
    details: Value,
}

#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
enum AssertType {
    Always,
    Sometimes,
    Reachability,
}

#[derive(Clone, Default)]
pub(crate) struct AssertionReader {
    unfinished: LineBuffer<LINE_MAX>,
}

impl AssertionReader {
    /// Adds the assertions in the lines that `bytes` completes. The SDKs also write other objects, which are ignored.
    pub fn push(&mut self, bytes: &[u8], seen: &mut Vec<Observation>) {
        let lines = self.unfinished.push(bytes);
        seen.extend(lines.iter().filter_map(|line| parse(line)));
    }
}

fn parse(line: &[u8]) -> Option<Observation> {
    let assertion = serde_json::from_slice::<Line>(line).ok()?.antithesis_assert;
    let (kind, holds) = match assertion.assert_type {
        AssertType::Always => (AssertionKind::Always, assertion.condition),
        AssertType::Sometimes => (AssertionKind::Sometimes, assertion.condition),
        AssertType::Reachability if assertion.must_hit => (AssertionKind::Sometimes, true),
        AssertType::Reachability => (AssertionKind::Unreachable, false),
    };
    // A failure's message has the name between double quotes.
    let Some(name) = intern(format!(
        "{:.TEXT_MAX$}",
        printable(assertion.id.as_bytes()).replace('"', "'")
    )) else {
        return Some(Observation::RunnerError(format!(
            "the server has more than {NAMES_MAX} names of assertions; a name must be constant"
        )));
    };
    if !assertion.hit {
        return assertion
            .must_hit
            .then_some(Observation::AssertionDeclared(kind, name));
    }
    let details = || match assertion.details {
        Value::Null => String::new(),
        details => format!("{:.TEXT_MAX$}", details.to_string()),
    };
    Some(Observation::AssertionEvaluated(
        kind,
        name,
        holds.then_some(()).ok_or_else(details),
    ))
}

fn intern(name: String) -> Option<&'static str> {
    static NAMES: Mutex<BTreeSet<&'static str>> = Mutex::new(BTreeSet::new());
    let mut names = NAMES.lock().unwrap_or_else(PoisonError::into_inner);
    if !names.contains(&*name) && names.len() < NAMES_MAX {
        names.insert(name.clone().leak());
    }
    names.get(&*name).copied()
}
