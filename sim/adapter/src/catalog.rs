//! The registry of engines that can be tested, by name.
//!
//! Built-in engines are collected at link time, so the simulator does not depend on them and an engine
//! change does not rebuild it. A user's engines are added with [`register`].

use std::sync::{PoisonError, RwLock};

use crate::process::Subject;

/// The built-in engines, the default first. A program submits one such list with `inventory::submit!`.
pub struct BuiltIn(pub &'static [&'static dyn Subject]);

inventory::collect!(BuiltIn);

/// The built-in engines, the default first.
pub fn built_in() -> impl Iterator<Item = &'static dyn Subject> {
    inventory::iter::<BuiltIn>()
        .flat_map(|list| list.0)
        .copied()
}

/// Engines that live outside this package, in the order in which they were registered.
static GUESTS: RwLock<Vec<&dyn Subject>> = RwLock::new(Vec::new());

/// Makes engines known that live outside this package. To be called before anything else, and alike
/// in every process that takes part; one that is known already is left as it is.
///
/// # Errors
/// A name is that of an engine that is built in, comes twice, or is none.
pub fn register(guests: &[&'static dyn Subject]) -> Result<(), String> {
    let mut taken: Vec<&str> = built_in().map(Subject::name).collect();
    for guest in guests {
        let name = guest.name();
        let is_plain =
            |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || b"-_".contains(&byte);
        if name.is_empty() || !name.bytes().all(is_plain) {
            return Err(format!(
                "a subject is called {name:?}: a name is of a to z, 0 to 9, - and _"
            ));
        }
        if taken.contains(&name) {
            return Err(format!("two subjects are called `{name}`"));
        }
        taken.push(name);
    }
    let mut known = GUESTS.write().unwrap_or_else(PoisonError::into_inner);
    for guest in guests {
        if known.iter().all(|known| known.name() != guest.name()) {
            known.push(*guest);
        }
    }
    Ok(())
}

/// The engines that live outside this package.
#[must_use]
pub fn guests() -> Vec<&'static dyn Subject> {
    GUESTS
        .read()
        .unwrap_or_else(PoisonError::into_inner)
        .clone()
}

/// All of them, the guests first.
pub fn all() -> impl Iterator<Item = &'static dyn Subject> {
    guests().into_iter().chain(built_in())
}

/// The name of the subject of a run when nothing else is said.
#[must_use]
pub fn default_subject() -> &'static str {
    all().next().map_or("", Subject::name)
}

/// The subject of that name.
#[must_use]
pub fn find(name: &str) -> Option<&'static dyn Subject> {
    all().find(|subject| subject.name() == name)
}
