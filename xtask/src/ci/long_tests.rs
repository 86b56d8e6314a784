//! Finds the long tests by their attribute.
//!
//! The test harness cannot select tests by the reason for which they are ignored, and other ignored
//! tests need external data, write fixtures, or run only as a child of another test.

use std::path::Path;

use anyhow::{Result, ensure};

use crate::workspace::{files_below, read};

const ATTRIBUTE: &str = r#"#[ignore = "long"]"#;

/// Returns the names of the long tests below `root`, without their modules.
pub(super) fn names(root: &Path) -> Result<Vec<String>> {
    let mut names = Vec::new();
    for file in files_below(root, "rs")? {
        names.extend(names_in(&read(&file)?));
    }
    // Without a name, the harness would run every ignored test.
    ensure!(!names.is_empty(), "no test has the attribute {ATTRIBUTE}");
    Ok(names)
}

/// Reads lines and not syntax, because some tests are inside the `proptest!` macro.
fn names_in(source: &str) -> Vec<String> {
    let lines = source.lines().map(str::trim);
    let mut lines = lines.filter(|line| !line.starts_with("//"));
    let next = || {
        lines.find(|line| line.starts_with(ATTRIBUTE))?;
        let (_, signature) = lines.find_map(|line| line.split_once("fn "))?;
        Some(signature.split('(').next()?.to_owned())
    };
    std::iter::from_fn(next).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_tests_that_are_marked_as_long_are_named() {
        let source = [
            ATTRIBUTE,
            "#[test]",
            "// Not fn this().",
            "async fn slow(seed: u64) {}",
            r#"#[ignore = "needs data"]"#,
            "fn external() {}",
            ATTRIBUTE,
            "    fn in_a_macro(",
            "fn quick() {}",
        ];
        assert_eq!(names_in(&source.join("\n")), ["slow", "in_a_macro"]);
    }
}
