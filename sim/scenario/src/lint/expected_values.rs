//! Expected values that no step writes. A slip in a key or a value would look like a bug of the engine.

use toml::Spanned;

use crate::client_step_form::InvokeForm;
use crate::form::FileForm;
use crate::plan::ExpectedOutcome;
use crate::problem::Problem;

/// The random workload writes the keys that have one of these prefixes and a number.
const WORKLOAD_PREFIXES: [&str; 3] = ["k", "cold", "watched"];

/// The operations of the key-value store. Any other belongs to a user's workload, whose effects are unknown.
const OPERATIONS: [&str; 5] = ["get", "put", "append", "cas", "delete"];

pub(super) fn check(file: &FileForm, warnings: &mut Vec<Problem>) {
    let steps = || file.step.iter().map(Spanned::get_ref);
    let invokes = Vec::from_iter(steps().filter_map(|step| step.invoke.as_ref()));
    if !invokes
        .iter()
        .all(|it| OPERATIONS.contains(&&*it.get_ref().op))
    {
        return;
    }
    let of_reads = invokes.iter().flat_map(|invoke| {
        let form = invoke.get_ref();
        form.expect
            .0
            .iter()
            .filter_map(move |outcome| match outcome {
                ExpectedOutcome::Value(Some(value)) => Some((
                    invoke.span(),
                    form.key.as_ref()?,
                    str::from_utf8(value).ok()?,
                )),
                _ => None,
            })
    });
    let of_conditions = steps().filter_map(|step| {
        let expect = step.expect.as_ref()?;
        let form = expect.get_ref().value.as_ref()?;
        Some((expect.span(), &form.key, form.is.as_deref()?))
    });
    for (place, key, value) in of_reads.chain(of_conditions) {
        if !is_of_workload(key) && !invokes.iter().any(|it| may_write(it.get_ref(), key, value)) {
            warnings.push(Problem::at(
                place,
                format!("no step writes the value {value:?} to the key {key:?}"),
                "no engine can return this",
                "compare the `key` and the value with those of the `invoke` that should write it",
            ));
        }
    }
}

fn is_of_workload(key: &str) -> bool {
    let mut numbers = WORKLOAD_PREFIXES
        .iter()
        .filter_map(|it| key.strip_prefix(it));
    numbers.any(|number| number.parse::<u32>().is_ok())
}

fn may_write(invoke: &InvokeForm, key: &str, value: &str) -> bool {
    let written = invoke.new.as_ref().or(invoke.value.as_ref());
    let fits = |written: &String| match &*invoke.op {
        "append" => value.ends_with(written),
        _ => value == written,
    };
    invoke.key.as_deref() == Some(key) && written.is_some_and(fits)
}
