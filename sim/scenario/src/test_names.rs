//! The real names of checks, milestones and engines, for tests that load the built-in scenarios.

use std::sync::LazyLock;

use synod_builtin as _;

use crate::names::{Names, SubjectNames};

/// Returns the names that the `synod` command knows.
pub fn names() -> Names {
    static NAMES: LazyLock<Names> = LazyLock::new(copy_from_core);
    NAMES.clone()
}

/// Copies the names field by field, because `synod-core` links the non-test build of this crate.
fn copy_from_core() -> Names {
    let names = synod_core::known_names::names();
    let subjects = names.subjects.into_iter().map(|subject| SubjectNames {
        name: subject.name,
        messages: subject.messages,
        files: subject.files,
        bugs: subject.bugs,
        own: subject.own,
    });
    Names {
        milestones: names.milestones,
        checks: names.checks,
        failures: names.failures,
        endings: names.endings,
        subjects: subjects.collect(),
        files: synod_adapter::catalog::find("synod").unwrap().files(),
    }
}
