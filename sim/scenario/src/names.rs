//! The names of milestones, checks and engines that a scenario may refer to. The crates that define
//! them depend on this crate, so the caller passes them in.

use synod_adapter::kit::batching::BATCHING;
use synod_adapter::kit::voters::VOTERS;
use synod_adapter::settings::SubjectOption;
use synod_reports::aliases::{Aliases, CHECKS, COUNTERS, MESSAGES};

/// A category of names.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum NameCategory {
    /// A milestone (coverage marker).
    Milestone,
    /// A check or a failure class.
    Failure,
    /// Any cause of a failed run: a check, a failure class, or another ending such as a hang.
    Ending,
    /// A system under test.
    Subject,
    /// A kind of message between replicas.
    Message,
    /// A check.
    Check,
    /// An injectable bug.
    Bug,
}

/// Every name that a scenario may refer to.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Names {
    /// The milestones.
    pub milestones: Vec<&'static str>,
    /// The checks.
    pub checks: Vec<&'static str>,
    /// The checks and failure classes.
    pub failures: Vec<&'static str>,
    /// The causes of a failed run that are not checks, such as a hang.
    pub endings: Vec<&'static str>,
    /// The systems under test. The first is the default.
    pub subjects: Vec<SubjectNames>,
    /// The file name prefixes that the built-in scenarios use.
    pub files: &'static [&'static str],
}

/// The names that one system under test defines.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SubjectNames {
    /// The name of the system.
    pub name: &'static str,
    /// The message kinds; empty if the adapter does not decode messages.
    pub messages: &'static [&'static str],
    /// The file name prefixes; empty if the adapter declares none.
    pub files: &'static [&'static str],
    /// The injectable bugs.
    pub bugs: Vec<&'static str>,
    /// The engine-specific settings.
    pub own: &'static [SubjectOption],
}

impl Names {
    /// Returns the names of a category for `subject`, or for the default system if it is `None`.
    pub fn of(&self, naming: NameCategory, subject: Option<&str>) -> Vec<&'static str> {
        match naming {
            NameCategory::Milestone => self.milestones.clone(),
            NameCategory::Failure => self.failures.clone(),
            NameCategory::Ending => [&self.failures[..], &self.endings].concat(),
            NameCategory::Subject => self.subjects.iter().map(|subject| subject.name).collect(),
            NameCategory::Message => self
                .subject(subject)
                .map_or(Vec::new(), |subject| subject.messages.to_vec()),
            NameCategory::Check => self.checks.clone(),
            NameCategory::Bug => self
                .subject(subject)
                .map_or(Vec::new(), |subject| subject.bugs.clone()),
        }
    }

    /// Returns the file name prefixes of `subject`. An empty slice allows any prefix.
    pub fn files(&self, subject: Option<&str>) -> &'static [&'static str] {
        self.subject(subject).map_or(&[], |subject| subject.files)
    }

    /// Returns the engine-specific settings of `subject`, or of every system if it is `None`.
    pub(crate) fn subject_settings(
        &self,
        subject: Option<&str>,
    ) -> impl Iterator<Item = &'static SubjectOption> {
        let matches = move |known: &&SubjectNames| subject.is_none_or(|name| known.name == name);
        let subjects = self.subjects.iter().filter(matches);
        // A scenario for any engine may set the options of the adapter kit.
        let of_kit: &[_] = if subject.is_none() {
            &[BATCHING, VOTERS]
        } else {
            &[]
        };
        subjects.flat_map(|subject| subject.own).chain(of_kit)
    }

    fn subject(&self, name: Option<&str>) -> Option<&SubjectNames> {
        self.subjects
            .iter()
            .find(|known| name.is_none_or(|name| known.name == name))
    }

    /// Returns the names of a category for all systems under test, sorted.
    pub fn all(&self, naming: NameCategory) -> Vec<&'static str> {
        let mut all: Vec<_> = self
            .subjects
            .iter()
            .flat_map(|subject| self.of(naming, Some(subject.name)))
            .collect();
        all.sort_unstable();
        all.dedup();
        all
    }
}

impl NameCategory {
    /// Returns the names of this category that have two spellings.
    pub(crate) fn aliases(self) -> Aliases {
        match self {
            Self::Milestone => COUNTERS,
            Self::Failure | Self::Ending | Self::Check => CHECKS,
            Self::Message => MESSAGES,
            Self::Subject | Self::Bug => Aliases::default(),
        }
    }

    /// Returns the category as a noun phrase for error messages, such as "a milestone".
    pub const fn noun(self) -> &'static str {
        match self {
            Self::Milestone => "a milestone",
            Self::Failure => "a check or a failure class",
            Self::Ending => "a check or another cause of failure",
            Self::Subject => "a system under test",
            Self::Message => "a message kind",
            Self::Check => "a check",
            Self::Bug => "an injectable bug",
        }
    }
}
