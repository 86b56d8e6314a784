//! Explains a mistyped key in an input file, as the scenario loader does.

use std::ops::Range;

use synod_scenario::problem::Problem;
use synod_scenario::value::nearest;

pub(crate) fn unknown_key(place: Range<usize>, name: &str, known: &[&str]) -> Problem {
    let near = nearest(&name.to_lowercase(), known.iter().copied());
    let hint = near
        .map(|it| format!("did you mean `{it}`? "))
        .unwrap_or_default();
    let help = format!("{hint}the keys here are {}", known.join(", "));
    Problem::at(
        place,
        format!("`{name}` is not a known key"),
        "unknown key",
        help,
    )
}
