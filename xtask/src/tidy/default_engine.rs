//! A run asks its own engine, because `--subject` or a reproducer may select another than the default.

use super::source::{Source, is_ident};

const CRATES_OF_A_RUN: [&str; 3] = ["sim/scenario/", "sim/check/", "sim/core/"];
const NAMES: [&str; 2] = ["default_runner", "default_platform"];

/// Reports each use of the default engine's runner or platform in those crates.
pub fn check(source: &Source) -> Vec<String> {
    let is_in = |folder: &&str| source.path.starts_with(folder);
    if !CRATES_OF_A_RUN.iter().any(is_in) {
        return Vec::new();
    }
    let tokens = source.tokens.iter();
    tokens
        .filter(|token| NAMES.iter().any(|name| is_ident(token, name)))
        .map(|token| {
            let place = source.locate(token);
            format!("{place}: this asks the default engine; use the `Subject` of the run")
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_code_outside_a_run_may_ask_the_default_engine() {
        let count = |path, text| check(&Source::parse(path, text).unwrap()).len();
        let text = "fn f() { default_runner(); default_platform(); subject.runner(); }";
        assert_eq!(count("sim/core/src/a.rs", text), 2);
        assert_eq!(count("sim/cli/src/a.rs", text), 0);
    }
}
