//! The entries of a run's `milestones` that are not Synod's own milestones.

/// The prefix of the count of one of the engine's `sometimes` assertions, as in `sometimes:log is full`.
/// The count is 0 if the assertion never held.
pub(crate) const SOMETIMES: &str = "sometimes:";

/// The prefix of the count of one of the engine's `always` assertions. The count is 0 or absent if
/// the run did not reach the assertion.
pub const ALWAYS: &str = "always:";

/// The prefix of a key that marks a run in which a server logged an error with this template.
pub(crate) const LOGGED_ERROR: &str = "logged-error:";

/// Returns the name of the `always` or `unreachable` assertion that a failure violates, if any.
pub(crate) fn violated_assertion<'a>(check: &str, message: &'a str) -> Option<&'a str> {
    // The message has the name between its first two quotes.
    message.split('"').nth(1).filter(|_| check == "always")
}

/// Returns the key that marks a setting which a run has drawn, such as `cluster.replicas=5`.
pub fn setting_key(name: &str, value: impl std::fmt::Display) -> String {
    format!("{name}={value}")
}

/// Returns the name of the setting, if `key` comes from [`setting_key`].
pub(crate) fn setting_name(key: &str) -> Option<&str> {
    let (name, _) = key.split_once('=')?;
    (!name.contains(':')).then_some(name)
}
