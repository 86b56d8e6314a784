//! Rules for the top-level folder and for single files.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result};

use super::source::{Source, is_ident, string_value};
use crate::workspace::path_context;

/// The entries that the workspace's root may have, besides hidden ones.
const TOP_LEVEL: [&str; 11] = [
    "Cargo.lock",
    "Cargo.toml",
    "LICENSE-APACHE",
    "LICENSE-MIT",
    "README.md",
    "engine",
    "reports",
    "scenarios",
    "sim",
    "target",
    "xtask",
];

/// Reports each entry of `root` that is not in [`TOP_LEVEL`].
pub fn check_top_level(root: &Path) -> Result<Vec<String>> {
    let entries = fs::read_dir(root).with_context(path_context(root))?;
    let allowed = TOP_LEVEL.join(", ");
    let mut problems: Vec<String> = entries
        .flatten()
        .map(|entry| entry.file_name().to_string_lossy().into_owned())
        .filter(|name| !name.starts_with('.') && !TOP_LEVEL.contains(&name.as_str()))
        .map(|name| format!("{name}: the top level may hold only {allowed} and hidden files"))
        .collect();
    problems.sort();
    Ok(problems)
}

/// Reports a file that does not start with a `//!` comment.
pub fn check_module_comment(source: &Source) -> Option<String> {
    let path = &source.path;
    (!source.starts_with_module_comment)
        .then(|| format!("{path}:1: start the file with a `//!` comment that states its job"))
}

/// Reports each `include_str!` or `include_bytes!` of a file outside the source's package.
pub fn check_includes(source: &Source) -> Vec<String> {
    // The number of folders between the package's root and the source file.
    let src = source.path.rfind("/src/");
    let Some(depth) = src.map(|at| source.path[at + 1..].matches('/').count()) else {
        return Vec::new();
    };
    let calls = source.tokens.windows(3);
    calls
        .filter(|call| is_ident(&call[0], "include_str") || is_ident(&call[0], "include_bytes"))
        .filter(|call| string_value(&call[2]).is_some_and(|to| to.matches("../").count() > depth))
        .map(|call| {
            format!(
                "{}: `cargo package` leaves out files outside the package; include the file through \
                 a symbolic link, like sim/library",
                source.locate(&call[0])
            )
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn source(text: &str) -> Source {
        Source::parse("sim/src/a.rs", text).unwrap()
    }

    #[test]
    fn a_file_must_start_with_a_module_comment() {
        assert!(check_module_comment(&source("//! A file.\nfn a() {}")).is_none());
        assert!(check_module_comment(&source("fn a() {}")).is_some());
    }

    #[test]
    fn an_included_file_must_be_inside_the_package() {
        let count = |path| {
            let text = format!("const A: &str = include_str!(\n{path:?}\n);");
            check_includes(&source(&text)).len()
        };
        assert_eq!(count("../library/a"), 0);
        assert_eq!(count("../../scenarios/a"), 1);
    }

    #[test]
    fn an_unknown_top_level_entry_is_reported() {
        let folder = std::env::temp_dir().join(format!("synod-tidy-{}", std::process::id()));
        fs::create_dir_all(folder.join("engine")).unwrap();
        fs::create_dir_all(folder.join("notes")).unwrap();
        let problems = check_top_level(&folder).unwrap();
        fs::remove_dir_all(&folder).unwrap();
        assert_eq!(problems.len(), 1, "{problems:?}");
        assert!(problems[0].starts_with("notes:"), "{problems:?}");
    }
}
