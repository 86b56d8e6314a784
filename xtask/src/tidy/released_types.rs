//! Only `released` modules name the released scenario, plan and fault types, which cannot grow.

use super::source::{Source, is_ident, is_punct};

/// The folder and the name of each crate, and its modules that have such types or take them.
const FACADES: [(&str, &str, &str); 4] = [
    (
        "sim/scenario/src/",
        "synod_scenario",
        "adaptive client_step_form conditions default_suite fault form kinds library load model plan scenario",
    ),
    ("sim/core/src/", "synod_core", "run"),
    (
        "sim/sweep/src/",
        "synod_sweep",
        "applicability bench explain job scenario_source shrink shrink_job source test_support",
    ),
    ("sim/src/", "synod_sim", "plan run scenario shrink"),
];

/// Reports each path through one of those modules.
pub fn check(source: &Source) -> Vec<String> {
    let (tokens, mut problems) = (&source.tokens, Vec::new());
    if source.path.contains("/released/") || source.path.ends_with("/released.rs") {
        return problems;
    }
    for (index, root) in tokens.iter().enumerate() {
        let is_root = |(folder, name, _): &&(&str, &str, _)| {
            is_ident(root, name) || is_ident(root, "crate") && source.path.starts_with(folder)
        };
        let Some((.., modules)) = FACADES.iter().find(is_root) else {
            continue;
        };
        // Braces are not among the tokens, so an import counts up to its end or to `internal`.
        let is_import = index > 0 && is_ident(&tokens[index - 1], "use");
        let rest = &tokens[index + 1..];
        if !rest.first().is_some_and(|token| is_punct(token, ':')) {
            continue;
        }
        let path = rest
            .windows(2)
            .take_while(|pair| !is_ident(&pair[1], "internal") && !is_punct(&pair[1], ';'));
        let mut is_segment_of_root = true;
        for pair in path.filter(|pair| !is_punct(&pair[1], ':')) {
            let (before, segment) = (&pair[0], &pair[1]);
            if !is_import && !is_punct(before, ':') {
                break;
            }
            if is_segment_of_root && modules.split(' ').any(|module| is_ident(segment, module)) {
                let place = source.locate(segment);
                problems.push(format!(
                    "{place}: `{segment}` has the released types; use `internal::{segment}`"
                ));
            }
            is_segment_of_root = is_ident(segment, "released") || is_punct(segment, ',');
        }
    }
    problems
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_released_modules_may_name_the_released_types() {
        let count = |path, text| check(&Source::parse(path, text).unwrap()).len();
        for (text, expected) in [
            ("use synod_scenario::plan::Plan;", 1),
            ("use synod_scenario::{units, fault::Fault};", 1),
            (
                "fn f(_: synod_scenario::released::plan::Plan, run: u8) {}",
                1,
            ),
            ("fn f(_: &crate::run::RunSpec) {}", 1),
            ("use synod_scenario::internal::{fault, plan::Plan};", 0),
            ("pub(crate) fn run(_: crate::world::Keys, run: u8) {}", 0),
        ] {
            assert_eq!(count("sim/core/src/a.rs", text), expected, "{text}");
            assert_eq!(count("sim/core/src/released/a.rs", text), 0, "{text}");
        }
    }
}
