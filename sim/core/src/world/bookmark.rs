//! Where the script is: the step that is next or under way, and what has been heard for it.

use synod_adapter::ids::Node;
use synod_adapter::process::{Facts, Subject};
use synod_adapter::time::Instant;
use synod_linearizability::history::operation::Text;
use synod_scenario::plan::{Expectation, Plan, Verb};

use super::clients::client::Finished;

/// Which of a script's expectations are judged. The others are waited for as long, and then it goes on.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Expecting {
    /// Each one.
    #[default]
    All,
    /// Those of what clients are answered.
    Answers,
    /// None.
    Nothing,
}

impl Expecting {
    /// Whether this step expects something that is judged.
    pub(super) fn judges(self, verb: &Verb) -> bool {
        match (self, verb) {
            (Self::All, Verb::Expect { .. }) => true,
            (Self::Answers, Verb::Expect { what, .. }) => what.is_client_visible(),
            (Self::All | Self::Answers, Verb::Invoke { expect, .. }) => !expect.is_empty(),
            _ => false,
        }
    }
}

/// Whether the subject shows what this step waits for, if it waits for anything.
#[must_use]
pub fn is_shown(verb: &Verb, subject: &dyn Subject) -> bool {
    let Verb::Expect { what, .. } = verb else {
        return true;
    };
    match what {
        Expectation::Leader(_) | Expectation::NoLeader(_) => subject.has_leader(),
        Expectation::CaughtUp(_) => subject.tells_facts() != Facts::Nothing,
        Expectation::Lag { .. } => subject.shows_media(),
        _ => true,
    }
}

/// Where the script is.
#[derive(Clone, Debug, Default)]
pub(super) struct Script {
    /// The step that is next, or under way.
    pub at: usize,
    pub phase: Phase,
    /// The step's time may have come.
    pub tick: bool,
    /// Requests of steps that have ended.
    pub answers: Vec<Finished>,
    /// Requests of steps that the script did not wait for.
    pub background: usize,
    /// Which expectations fail the run.
    pub expecting: Expecting,
    /// Expectations that were judged.
    pub judged: u64,
}

#[derive(Clone, Debug, Default)]
pub(super) enum Phase {
    /// The step before is complete; the next one begins at this time, once that is known.
    #[default]
    Fresh,
    Waiting(Instant),
    Running(Running),
}

#[derive(Clone, Debug)]
pub(super) struct Running {
    pub by: Option<Instant>,
    /// When a value may be read, unless a read is under way.
    pub read_at: Option<Instant>,
    /// What the last read gave.
    pub read: Option<Option<Text>>,
    pub nodes: Vec<Node>,
    /// Slots that were known to be chosen when the step began.
    pub chosen: u64,
}

impl Script {
    /// Whether something can have changed.
    pub const fn is_hot(&self) -> bool {
        self.tick || matches!(self.phase, Phase::Running(_))
    }

    pub fn is_done(&self, plan: &Plan) -> bool {
        self.at >= plan.script.len() && self.background == 0
    }
}
