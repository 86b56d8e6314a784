//! Detects whether a verdict depends on a convention, by checking the history under the opposite
//! one.

use crate::checker::budget::Budget;
use crate::checker::check::Verdict;
use crate::checker::models::verdict;
use crate::history::input::{
    BuiltinModel, ConventionOverrides, Conventions, FailedCas, LoadedHistory, Nil,
};
use crate::history::values::{ABSENT, ValueId, ValueKind};

/// The most steps that one extra check may take: a twentieth of the default budget.
const RECHECK_MAX_STEPS: u64 = 20_000_000;

/// Returns a warning for each default convention that the verdict `found` depends on.
pub fn convention_warnings(
    loaded: &mut LoadedHistory,
    wanted: &ConventionOverrides,
    found: Verdict,
    budget: Budget,
) -> Vec<String> {
    let used = loaded.conventions;
    // Only a stricter convention can overturn a pass, and only a laxer one a violation.
    let (nil, failed_cas) = match found {
        Verdict::Linearizable => (Nil::Absent, FailedCas::Mismatch),
        Verdict::NotLinearizable { .. } => (Nil::Unknown, FailedCas::NoEffect),
        Verdict::Unknown { .. } => return Vec::new(),
    };
    let nil_meaning = match used.nil {
        Nil::Absent => "taking reads of nil to mean that nothing was there",
        Nil::Unknown => "ignoring reads of nil, as Knossos does",
    };
    let cas_meaning = match used.failed_cas {
        FailedCas::Mismatch => "taking a failed cas to have found another value",
        FailedCas::NoEffect => "taking a failed cas to say nothing about the value",
    };
    let alternatives = [
        wanted.nil.is_none().then_some((
            Conventions { nil, ..used },
            nil_meaning,
            "--nil",
            nil.name(),
        )),
        wanted.failed_cas.is_none().then_some((
            Conventions { failed_cas, ..used },
            cas_meaning,
            "--failed-cas",
            failed_cas.name(),
        )),
    ];
    let budget = budget.with_steps(budget.steps.min(RECHECK_MAX_STEPS));
    let mut warnings = Vec::new();
    for (conventions, meaning, flag, value) in alternatives.into_iter().flatten() {
        if loaded.reinterpret(conventions) > 0 {
            let effect = match (found, verdict(&loaded.history, loaded.data_type, budget)) {
                (_, Verdict::Unknown { .. }) => Some(("may rest", "may get another verdict")),
                (Verdict::Linearizable, Verdict::NotLinearizable { .. }) => {
                    Some(("rests", "is not linearizable"))
                }
                (Verdict::NotLinearizable { .. }, Verdict::Linearizable) => {
                    Some(("rests", "is linearizable"))
                }
                _ => None,
            };
            warnings.extend(effect.map(|(rests, result)| {
                format!(
                    "the verdict {rests} on {meaning}: with `{flag} {value}` the history {result}"
                )
            }));
        }
        loaded.reinterpret(used);
    }
    if wanted.initial.is_none()
        && found != Verdict::Linearizable
        && passes_from_zero(loaded, budget)
    {
        warnings.push("the verdict rests on an initial value of nil: with `--initial 0` the history is linearizable".into());
    }
    warnings
}

/// Whether the history is linearizable if its registers start at 0, as those of many tests do.
fn passes_from_zero(loaded: &mut LoadedHistory, budget: Budget) -> bool {
    let history = &mut loaded.history;
    let has_registers = matches!(
        loaded.data_type,
        BuiltinModel::Register | BuiltinModel::KeyValue | BuiltinModel::MultiRegister
    );
    let mut values = (0..).map(ValueId).take(history.values.len());
    let zero = values.find(|value| history.values.get(*value) == Some((ValueKind::Other, b"0")));
    let Some(zero) = zero.filter(|_| has_registers && history.initial == ABSENT) else {
        return false;
    };
    history.initial = zero;
    let passes = verdict(history, loaded.data_type, budget) == Verdict::Linearizable;
    history.initial = ABSENT;
    passes
}
