//! The facts about a program that has ended on its own.

/// Why a server or a child process has ended.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ExitReport {
    /// The sentence for the message of a failure.
    pub reason: String,
    /// That sentence in the wording of 0.1.5, which stored fingerprints have hashed.
    pub former_reason: String,
    /// The message of the error, or the name of the signal. Without either, the exit status.
    pub cause: String,
    /// The source location of the error, or the first frames of the signal.
    pub site: Option<String>,
    /// Whether more than the exit status is known.
    pub is_explained: bool,
}

impl ExitReport {
    /// Describes an exit that the sentence `ending` states, with the message and the site of its `error`.
    pub fn new(
        ending: &str,
        error: Option<(String, Option<String>)>,
        former_reason: String,
    ) -> Self {
        let is_explained = error.is_some();
        let (cause, site) = error.unwrap_or_else(|| (ending.to_owned(), None));
        let place = site.as_ref().map(|it| format!(" (at {it})"));
        let error = (!ending.ends_with(&cause)).then(|| format!(": {cause}"));
        Self {
            reason: [Some(ending.to_owned()), error, place]
                .into_iter()
                .flatten()
                .collect(),
            former_reason,
            cause,
            site,
            is_explained,
        }
    }
}
