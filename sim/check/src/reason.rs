//! Typed reasons for a failure, from which its message and its fingerprint are derived.
//!
//! `reasons!` declares each *kind* of reason with its parameters and its sentence.
//! The fingerprint of a symptom depends on the name of the kind, so the sentence can be reworded freely. Text
//! that Synod does not write has no kind and is hashed as it is. A [cause](FailureReason::with_cause) overrides both.

mod involved;
#[doc(hidden)]
pub mod value;

use std::fmt::{self, Formatter};

use synod_adapter::internal::ExitReport;
use synod_reports::fingerprint::{
    CauseKind, FailureCause, fingerprint, released_template, with_note,
};
use synod_reports::{FailureDetails, MissingWrite};

pub use self::involved::Involved;
use self::value::Value;

/// Declares kinds of [`FailureReason`](crate::reason::FailureReason), each as a function from its
/// parameters to a reason. A parameter's type is a variant of `reason::value::Value`.
///
/// A name is unique in the workspace, and must not change after a release. List the replica and the
/// slot at fault first, because the failure summary follows them.
#[doc(hidden)]
#[macro_export]
macro_rules! reasons {
    ($($visibility:vis $name:ident($($parameter:ident: $role:ident),*) = $template:literal;)+) => {$(
        #[cold]
        #[allow(clippy::too_many_arguments, reason = "one for each value in the sentence")]
        $visibility fn $name(
            $($parameter: $crate::reason::value::$role),*
        ) -> $crate::reason::FailureReason {
            $(let $parameter = $crate::reason::value::Value::$role($parameter);)*
            // Makes the compiler check the placeholders.
            let _ = format_args!($template);
            let values = vec![$((stringify!($parameter), $parameter)),*];
            $crate::reason::FailureReason::new(stringify!($name), $template, values)
        }
    )+};
}

/// Why a check failed. It is displayed as the failure's message.
#[derive(Clone, Debug)]
pub struct FailureReason(Box<Content>);

#[derive(Clone, Debug)]
enum Content {
    Typed {
        kind: &'static str,
        template: &'static str,
        values: Vec<(&'static str, Value)>,
        hint: Option<String>,
    },
    Text(String),
    /// Text, and its wording in 0.1.5.
    Reworded(String, String),
    List(Vec<FailureReason>, &'static str),
    /// Has the kind, the sentence and the identity of the inner reason, and sets one field of the details.
    Detailed(FailureReason, Detail),
}

#[derive(Clone, Debug)]
enum Detail {
    Text(DetailField, String),
    MissingWrite(MissingWrite),
    Cause(FailureCause),
    Lines(Vec<FailureReason>),
}

/// Selects the current identity of a symptom, or the one that stored fingerprints have hashed.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Release {
    Current,
    Former,
}

/// Selects a field of the details.
pub type DetailField = fn(&mut FailureDetails) -> &mut Option<String>;

impl FailureReason {
    #[doc(hidden)]
    pub fn new(
        kind: &'static str,
        template: &'static str,
        values: Vec<(&'static str, Value)>,
    ) -> Self {
        Self(Box::new(Content::Typed {
            kind,
            template,
            values,
            hint: None,
        }))
    }

    /// Adds a line of advice to a reason that has a kind and no advice yet. The fingerprint stays.
    pub(crate) fn with_hint(mut self, advice: String) -> Self {
        if let Content::Typed { hint, .. } = &mut *self.0 {
            hint.get_or_insert(advice);
        }
        self
    }

    /// Makes the reason set one `field` of its failure's details. Its sentence and its fingerprint stay.
    #[must_use]
    pub fn with_detail(self, field: DetailField, value: &str) -> Self {
        let detail = Detail::Text(field, value.to_owned());
        Self(Box::new(Content::Detailed(self, detail)))
    }

    /// Adds `lines` of evidence to the message. The fingerprint stays.
    pub(crate) fn with_lines(self, lines: Vec<Self>) -> Self {
        Self(Box::new(Content::Detailed(self, Detail::Lines(lines))))
    }

    /// Makes `cause` give the fingerprint of any failure that has this reason.
    #[must_use]
    pub fn with_cause(self, cause: FailureCause) -> Self {
        Self(Box::new(Content::Detailed(self, Detail::Cause(cause))))
    }

    /// Makes the cause of `exit` give the fingerprint.
    #[must_use]
    pub fn with_exit(self, kind: CauseKind, exit: &ExitReport) -> Self {
        self.with_cause(FailureCause {
            site: exit.site.clone(),
            is_symptom: !exit.is_explained,
            ..FailureCause::new(kind, &exit.cause)
        })
    }

    /// Creates the reason that a program has ended, as `prefix` and the sentence of `exit`.
    pub fn of_exit(kind: CauseKind, prefix: &str, exit: &ExitReport) -> Self {
        let [text, former] = [&exit.reason, &exit.former_reason].map(|it| format!("{prefix}{it}"));
        Self(Box::new(Content::Reworded(text, former))).with_exit(kind, exit)
    }

    pub(crate) fn with_missing_write(self, write: MissingWrite) -> Self {
        let detail = Detail::MissingWrite(write);
        Self(Box::new(Content::Detailed(self, detail)))
    }

    /// Describes what happened in a fork, if the reason's first value is the setup of one.
    pub(crate) fn in_fork(&self) -> Option<String> {
        let Content::Typed { values, .. } = &*self.0 else {
            return None;
        };
        match &values[..] {
            [(_, Value::Fork(_)), (_, cause)] => Some(cause.to_string()),
            [(_, Value::Fork(_)), (_, check), (_, cause)] => Some(format!("({check}): {cause}")),
            _ => None,
        }
    }

    /// Creates a reason without a kind. Its fingerprint depends on `text`.
    pub fn text(text: impl Into<String>) -> Self {
        Self(Box::new(Content::Text(text.into())))
    }

    /// Combines several reasons, with `separator` between their messages.
    pub fn list(reasons: Vec<Self>, separator: &'static str) -> Self {
        Self(Box::new(Content::List(reasons, separator)))
    }

    /// Returns the stable name of the kind. A list has the kind of its first reason.
    pub fn kind(&self) -> Option<&'static str> {
        match &*self.0 {
            Content::Typed { kind, .. } => Some(kind),
            Content::Text(_) | Content::Reworded(..) => None,
            Content::List(reasons, _) => reasons.first()?.kind(),
            Content::Detailed(reason, ..) => reason.kind(),
        }
    }

    /// Returns what the failure is about.
    pub fn involved(&self) -> Involved {
        let mut involved = Involved::default();
        self.add_to(&mut involved);
        involved
    }

    fn add_to(&self, involved: &mut Involved) {
        match &*self.0 {
            Content::Typed { kind, values, .. } => {
                involved.kinds.push((*kind).to_owned());
                values.iter().for_each(|(_, it)| involved.add(it));
            }
            Content::Text(text) | Content::Reworded(text, _) => involved.add_text(text),
            Content::Detailed(reason, detail) => {
                reason.add_to(involved);
                let details = &mut involved.details;
                match detail {
                    Detail::Text(field, value) => *field(details) = Some(value.clone()),
                    Detail::MissingWrite(write) => details.missing_write = Some(write.clone()),
                    Detail::Cause(cause) => details.cause = Some(cause.clone()),
                    Detail::Lines(lines) => lines.iter().for_each(|it| it.add_to(involved)),
                }
            }
            Content::List(reasons, _) => reasons.iter().for_each(|it| it.add_to(involved)),
        }
    }

    /// Returns the fingerprint of this reason under `check`, as a symptom.
    pub fn fingerprint(&self, check: &str) -> String {
        fingerprint(check, &self.identity(Release::Current))
    }

    /// Returns the fingerprint that 0.1.5 gave this reason with `note`.
    pub(crate) fn former_fingerprint(&self, check: &str, note: Option<String>) -> String {
        let identity = self.identity(Release::Former);
        // A note after a bare sentence hid the sentence's source location from the hash.
        let sentence = self.to_string();
        let note = note.filter(|_| identity == sentence);
        fingerprint(check, &with_note(identity, note))
    }

    /// Returns the text that the fingerprint hashes: the kind, and the identities of the causes. A
    /// kind that was released as a bare sentence is identified by that sentence.
    fn identity(&self, release: Release) -> String {
        match &*self.0 {
            Content::Typed { kind, values, .. } => match released_template(kind) {
                Some(template) => fill(template, values, &|it| identity_of(it, release)),
                None => {
                    let causes = values.iter().filter_map(|(_, value)| value.cause());
                    causes.fold((*kind).to_owned(), |all, it| {
                        all + ": " + &it.identity(release)
                    })
                }
            },
            Content::Reworded(_, former) if release == Release::Former => former.clone(),
            Content::Text(text) | Content::Reworded(text, _) => text.clone(),
            Content::List(reasons, separator) => {
                join(reasons, separator, &|it| it.identity(release))
            }
            Content::Detailed(reason, ..) => reason.identity(release),
        }
    }
}

impl fmt::Display for FailureReason {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(&match &*self.0 {
            Content::Typed {
                template,
                values,
                hint,
                ..
            } => {
                let sentence = fill(template, values, &Value::to_string);
                hint.iter().fold(sentence, |text, hint| text + "\n" + hint)
            }
            Content::Text(text) | Content::Reworded(text, _) => text.clone(),
            Content::List(reasons, separator) => join(reasons, separator, &Self::to_string),
            Content::Detailed(reason, Detail::Lines(lines)) => {
                format!("{reason}\n{}", join(lines, "\n", &Self::to_string))
            }
            Content::Detailed(reason, ..) => reason.to_string(),
        })
    }
}

type Render<'a, T> = &'a dyn Fn(&T) -> String;

/// Returns what `value` adds to a fingerprint. A renamed check keeps its stored name there.
fn identity_of(value: &Value, release: Release) -> String {
    match value {
        Value::Cause(cause) => cause.identity(release),
        // Every key counts as one of the random workload, whose fingerprints thereby stay.
        Value::Key(_) if release == Release::Current => "k0".to_owned(),
        Value::Check(name) => name.clone(),
        _ => value.to_string(),
    }
}

/// Replaces each `{name}` or `{name*}` in `template` with its value, which `render` formats.
fn fill(template: &str, values: &[(&str, Value)], render: Render<'_, Value>) -> String {
    let piece = |(index, piece): (usize, &str)| {
        let is_placeholder = |name: &str| index % 2 == 1 && name == piece.trim_end_matches('*');
        match values.iter().find(|(name, _)| is_placeholder(name)) {
            Some((_, value)) => render(value),
            None => piece.to_owned(),
        }
    };
    template.split(['{', '}']).enumerate().map(piece).collect()
}

fn join(reasons: &[FailureReason], separator: &str, render: Render<'_, FailureReason>) -> String {
    Vec::from_iter(reasons.iter().map(render)).join(separator)
}

#[cfg(test)]
mod tests;
