//! The registry of engines that can be tested, by name.
//!
//! Built-in engines are collected at link time, so the simulator does not depend on them and an
//! engine change does not rebuild it. Third-party engines are added with [`register`].

use std::sync::{PoisonError, RwLock};

use crate::process::Subject;

/// A list of built-in engines, the default first. A program submits one such list with
/// `inventory::submit!`.
pub struct BuiltInSubjects(pub &'static [&'static dyn Subject]);

inventory::collect!(BuiltInSubjects);

/// Returns the built-in engines, the default first.
pub fn built_in() -> impl Iterator<Item = &'static dyn Subject> {
    inventory::iter::<BuiltInSubjects>()
        .flat_map(|list| list.0)
        .copied()
}

/// The third-party engines, in order of registration.
static EXTERNAL_SUBJECTS: RwLock<Vec<&dyn Subject>> = RwLock::new(Vec::new());

/// Adds third-party engines to the registry. An engine that is already registered is skipped.
///
/// Call this before using the simulator, with the same engines in the main process and in every
/// worker process. `synod_sim::main!` does so.
///
/// # Errors
/// Fails if a name belongs to a built-in engine, occurs twice in `subjects`, is empty, or has a
/// character other than `a-z`, `0-9`, `-` and `_`.
pub fn register(subjects: &[&'static dyn Subject]) -> Result<(), String> {
    let mut taken: Vec<&str> = built_in().map(Subject::name).collect();
    for subject in subjects {
        let name = subject.name();
        let is_allowed =
            |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || b"-_".contains(&byte);
        if name.is_empty() || !name.bytes().all(is_allowed) {
            return Err(format!(
                "invalid subject name {name:?}: use only a-z, 0-9, `-` and `_`"
            ));
        }
        if taken.contains(&name) {
            return Err(format!("duplicate subject name `{name}`"));
        }
        taken.push(name);
    }
    let mut known = EXTERNAL_SUBJECTS
        .write()
        .unwrap_or_else(PoisonError::into_inner);
    for subject in subjects {
        if known.iter().all(|known| known.name() != subject.name()) {
            known.push(*subject);
        }
    }
    Ok(())
}

/// Adds a third-party engine to the registry, ahead of all others.
///
/// # Errors
/// Fails as [`register`] does, and if a third-party engine has the same name.
pub fn register_as_default(subject: &'static dyn Subject) -> Result<(), String> {
    if find(subject.name()).is_some() {
        return Err(format!(
            "an engine named `{}` already exists",
            subject.name()
        ));
    }
    register(&[subject])?;
    let mut known = EXTERNAL_SUBJECTS
        .write()
        .unwrap_or_else(PoisonError::into_inner);
    known.sort_by_key(|other| other.name() != subject.name());
    Ok(())
}

/// Returns the registered third-party engines, in order of registration.
#[must_use]
pub fn external() -> Vec<&'static dyn Subject> {
    EXTERNAL_SUBJECTS
        .read()
        .unwrap_or_else(PoisonError::into_inner)
        .clone()
}

/// Returns all engines, the third-party ones first.
pub fn all() -> impl Iterator<Item = &'static dyn Subject> {
    external().into_iter().chain(built_in())
}

/// Returns the name of the engine that is tested when none is selected: the first of [`all`].
#[must_use]
pub fn default_subject() -> &'static str {
    all().next().map_or("", Subject::name)
}

/// Returns the engine with this name.
#[must_use]
pub fn find(name: &str) -> Option<&'static dyn Subject> {
    all().find(|subject| subject.name() == name)
}
