//! The released triggers, which have no place for `sometimes`, `logs`, `rare` and `nth`.
//!
//! Each of the first three appears as the message kind `KEY:VALUE`. In a [`WhenForm`], each range of `nth`
//! follows a [`MARK`] in `file`. A [`Trigger`] with `nth` is a `Send` whose list has the marked count, a word
//! for the event, the file prefix, and then the message kinds. If a file's own text looks like one of these,
//! the view of its trigger is not exact, and the fault carries the trigger.

use serde::Deserialize;
use toml::Spanned;

use crate::internal::fault::{self as open, DiskTriggerOp, ProtocolStep, TriggerEvent};
use crate::internal::form::form;
use crate::internal::{View, frozen};
use crate::message_kinds::MessageKinds;
use crate::trigger::TriggerForm;
use crate::units::Count;
use crate::value::{Choice, Keyword, Ranged, name};

const MARK: char = '\0';

frozen! {
    #[derive(Clone, PartialEq, Eq, Debug, Default)]
    enum CrashTiming { #[default] Now, InStep, InRecovery { deaths: u8 }, Before(trigger => Trigger), }
    else _ => Self::Now;
}

impl CrashTiming {
    /// A crash during the next recovery only.
    pub const IN_RECOVERY: Self = Self::InRecovery { deaths: 1 };
}

impl Keyword for CrashTiming {
    const WHAT: &'static str = "a crash boundary";
    const WORDS: &'static [(&'static str, Self)] = &[
        ("now", Self::Now),
        ("in-step", Self::InStep),
        ("in-recovery", Self::IN_RECOVERY),
    ];
}

/// A trigger: an output that a replica is about to emit.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Trigger {
    /// A message of one of these kinds to another replica; empty for any kind.
    Send(Vec<String>),
    /// An fsync of a file that has unsynced data and whose name has this prefix.
    Sync(String),
    /// This disk operation on a file whose name has this prefix.
    Disk(DiskTriggerOp, String),
    /// The accept acknowledgement that completes a quorum for a slot and ballot.
    CompletesQuorum,
    /// The first successful reply to a client from a leader that replaced another leader.
    FirstAck,
    /// A leader's next output after the step in which it proposed or recovered a membership change.
    ChangeProposed,
    /// A replica's first output after it has applied a membership change.
    ChangeApplied,
}

impl Keyword for Trigger {
    const WHAT: &'static str = "a protocol trigger";
    const WORDS: &'static [(&'static str, Self)] = &[
        ("completes-quorum", Self::CompletesQuorum),
        ("first-ack", Self::FirstAck),
        ("change-proposed", Self::ChangeProposed),
        ("change-applied", Self::ChangeApplied),
    ];
}

impl Trigger {
    /// Returns the trigger's condition, and the number of the match at which it fires, counted from 1.
    /// Match on that condition, because a trigger with `nth` appears as a `Send`.
    pub fn split_nth(&self) -> (Self, usize) {
        self.counted().unwrap_or_else(|| (self.clone(), 1))
    }

    /// Returns the name of the `sometimes` assertion at which this trigger fires, if it is one.
    pub fn sometimes(&self) -> Option<&str> {
        self.file_and_kinds().1.first()?.strip_prefix("sometimes:")
    }

    pub(super) fn file_and_kinds(&self) -> (&str, &[String]) {
        match self {
            Self::Send(list) if self.counted().is_some() => (&list[2], &list[3..]),
            Self::Send(kinds) => ("", kinds),
            Self::Sync(file) | Self::Disk(_, file) => (file, &[]),
            _ => ("", &[]),
        }
    }

    fn counted(&self) -> Option<(Self, usize)> {
        let Self::Send(list) = self else { return None };
        let ([nth, word, file], kinds) = list.split_first_chunk()?;
        let nth = nth.strip_prefix(MARK)?.parse().ok()?;
        let condition = match (&**word, DiskTriggerOp::named(word)) {
            ("sends", _) => Self::Send(kinds.to_vec()),
            ("between", _) => Self::Sync(file.clone()),
            (_, Ok(operation)) => Self::Disk(operation, file.clone()),
            _ => Self::named(word).ok()?,
        };
        (nth > 1).then_some((condition, nth))
    }
}

/// Returns the event that appears as a message of these `kinds`.
fn observed_event(kinds: &[String]) -> Option<TriggerEvent> {
    match kinds.first()?.split_once(':')? {
        ("sometimes", name) => Some(TriggerEvent::Sometimes(name.to_owned())),
        ("logs", pattern) => Some(TriggerEvent::Logs(pattern.to_owned())),
        ("rare", word) => Keyword::named(word).ok().map(TriggerEvent::Rare),
        _ => None,
    }
}

fn trigger_of(step: &ProtocolStep) -> Trigger {
    Trigger::named(name(*step)).unwrap_or(Trigger::FirstAck)
}

fn step_of(trigger: &Trigger) -> Option<ProtocolStep> {
    ProtocolStep::named(name(trigger.clone())).ok()
}

impl View for Trigger {
    type Open = open::Trigger;

    #[allow(unreachable_patterns, reason = "the open type can gain variants")]
    fn from_open(open: &Self::Open) -> Self {
        let sends = |kinds| ("sends", Self::Send(kinds));
        let (word, condition) = match open.event.clone() {
            TriggerEvent::Send(kinds) => sends(kinds),
            TriggerEvent::Sync(file) => ("between", Self::Sync(file)),
            TriggerEvent::Disk(operation, file) => (name(operation), Self::Disk(operation, file)),
            TriggerEvent::Protocol(step) => (name(step), trigger_of(&step)),
            TriggerEvent::Sometimes(name) => sends(vec![format!("sometimes:{name}")]),
            TriggerEvent::Logs(pattern) => sends(vec![format!("logs:{pattern}")]),
            TriggerEvent::Rare(event) => sends(vec![format!("rare:{}", name(event))]),
            _ => sends(Vec::new()),
        };
        if open.nth == 1 {
            return condition;
        }
        let (file, kinds) = condition.file_and_kinds();
        let head = [format!("{MARK}{}", open.nth), word.into(), file.into()];
        Self::Send([&head, kinds].concat())
    }

    fn to_open(&self) -> Self::Open {
        let (condition, nth) = self.split_nth();
        let event = match condition {
            Self::Send(kinds) => observed_event(&kinds).unwrap_or(TriggerEvent::Send(kinds)),
            Self::Sync(file) => TriggerEvent::Sync(file),
            Self::Disk(operation, file) => TriggerEvent::Disk(operation, file),
            step => TriggerEvent::Protocol(step_of(&step).expect("the others are keywords")),
        };
        open::Trigger { event, nth }
    }
}

form!(
    /// The table of `when`.
    WhenForm {
        /// Fires before a message of one of these kinds is sent.
        sends: Option<MessageKinds>,
        /// Fires before the fsync of unsynced data. The only valid value is `["write", "sync"]`.
        between: Option<Vec<String>>,
        /// Fires before this disk operation.
        disk: Option<Choice<DiskTriggerOp>>,
        /// Restricts `between` and `disk` to files whose name has this prefix.
        file: Option<String>,
        /// Fires before this protocol event.
        moment: Option<Choice<Trigger>>,
    }
);

impl View for WhenForm {
    type Open = TriggerForm;

    fn from_open(open: &TriggerForm) -> Self {
        let mut open = open.clone();
        for (low, high) in open.nth.iter().flat_map(Ranged::options) {
            *open.file.get_or_insert_default() += &format!("{MARK}{low}..{high}");
        }
        let observed = (open.sometimes.map(|name| format!("sometimes:{name}")))
            .or(open.logs.map(|pattern| format!("logs:{pattern}")))
            .or(open.rare.map(|event| format!("rare:{}", name(event))))
            .map(|kind| MessageKinds(vec![vec![kind]]));
        let steps = open.moment.map(|it| it.0.iter().map(trigger_of).collect());
        Self {
            sends: open.sends.or(observed),
            between: open.between,
            disk: open.disk,
            file: open.file,
            moment: steps.map(Choice),
        }
    }

    fn to_open(&self) -> TriggerForm {
        let steps = |picks: &Choice<_>| Choice(picks.0.iter().filter_map(step_of).collect());
        let mut open = TriggerForm {
            between: self.between.clone(),
            disk: self.disk.clone(),
            file: self.file.clone(),
            moment: self.moment.as_ref().map(steps),
            ..TriggerForm::default()
        };
        if let Some((file, counts)) = self.file.as_ref().and_then(|it| it.split_once(MARK)) {
            open.file = (!file.is_empty()).then(|| file.to_owned());
            let counts = counts.split(MARK).flat_map(Ranged::<Count>::parse);
            open.nth = counts.reduce(|mut all, next| {
                all.add_option(next.min(), next.max());
                all
            });
        }
        let kinds = self.sends.as_ref().and_then(|picks| picks.0.first());
        match kinds.and_then(|kinds| observed_event(kinds)) {
            Some(TriggerEvent::Sometimes(name)) => open.sometimes = Some(name),
            Some(TriggerEvent::Logs(pattern)) => open.logs = Some(Spanned::new(0..0, pattern)),
            Some(TriggerEvent::Rare(event)) => open.rare = Some(event),
            _ => open.sends.clone_from(&self.sends),
        }
        open
    }
}
