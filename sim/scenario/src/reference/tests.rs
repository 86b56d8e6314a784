//! Tests that the reference page is current and complete, and that its examples load.

use std::collections::BTreeSet;

use super::*;
use crate::generated::assert_current;
use crate::keys::tests::{all_tables, load_example};
use crate::select::ROLES;
use crate::test_names::names;

#[test]
fn generated_reference_page_is_current() {
    assert_current("sim/docs/reference/scenario-keys.md", &page(&names()));
}

#[test]
fn page_describes_every_key_and_role() {
    let page = page(&names());
    for (path, table) in all_tables() {
        for key in table.keys {
            let summary = format!("| {}", key.description().summary());
            let name = format!("`{}`", KEYS.shown(key.name));
            let describes = |line: &str| {
                let first_cell = line.split('|').nth(1).unwrap_or_default();
                first_cell.contains(&name) && line.contains(&summary)
            };
            assert!(page.lines().any(describes), "{path:?}: {name} is missing");
        }
    }
    for role in ROLES {
        assert!(page.contains(&format!("| `\"{role}\"` |")), "{role}");
    }
}

#[test]
fn every_example_loads_without_warnings() {
    let page = page(&names());
    let blocks: Vec<&str> = page.split("```toml\n").skip(1).collect();
    assert!(blocks.len() > STEP.names(true).len());
    for block in blocks {
        let (example, _) = block.split_once("```").unwrap();
        for loaded in load_example(example).unwrap_or_else(|error| panic!("{error}")) {
            let warnings: Vec<_> = loaded.warnings.iter().map(ToString::to_string).collect();
            assert!(warnings.is_empty(), "{example}{warnings:?}");
        }
    }
}

#[test]
fn every_link_has_exactly_one_target() {
    let page = page(&names());
    let mut anchors = BTreeSet::new();
    for line in page.lines().filter(|line| line.starts_with('#')) {
        let heading = line.trim_start_matches('#').trim();
        assert!(anchors.insert(anchor(heading)), "{heading} is ambiguous");
    }
    for link in page.split("](#").skip(1) {
        let (target, _) = link.split_once(')').unwrap();
        assert!(anchors.contains(target), "no heading for #{target}");
    }
}
