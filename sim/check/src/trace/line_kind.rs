//! The released [`Line::kind`], which decodes a line that has no
//! [`EventRecord`](super::event_record::EventRecord) from its tags and text. Synod does not use it.

use synod_reports::aliases::MESSAGES;

use crate::trace::event::MessageFate;
use crate::trace::event_log::Line;
use crate::trace::pretty::Pretty;
use crate::trace::tags::NOTE;

/// The type of event that a [`Line`] describes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum LineKind<'a> {
    /// A client invoked an operation.
    Invocation {
        /// The process in the history.
        process: u32,
    },
    /// An operation completed, timed out, or received a late or second reply.
    Completion {
        /// The process in the history.
        process: u32,
    },
    /// A fault of the plan changed its stage.
    Fault {
        /// The fault's name, such as `pause`.
        name: &'a str,
        /// The stage; see [`Event::Fault`](crate::trace::event::Event::Fault).
        stage: &'a str,
    },
    /// A message was sent or delivered.
    Message,
    /// A fault affected a message.
    MessageFault {
        /// The effect on the message.
        fate: MessageFate,
        /// The cause, as named in the fault counters.
        cause: &'a str,
        /// The first word of the message's description: its type, or a client's operation. `None`
        /// if the message could not be decoded.
        message: Option<&'a str>,
    },
    /// A replica accepted a value.
    Accept,
    /// A replica committed a slot, or all slots up to it.
    Commit,
    /// A replica became leader or stepped down.
    LeaderChange,
    /// A disk operation failed.
    DiskError,
    /// Sectors of a file became durable.
    FileSync,
    /// The directory became durable.
    DirectorySync,
    /// A replica's own log output.
    Note,
    /// Any other event.
    Other,
}

pub(super) const FATES: [MessageFate; 7] = [
    MessageFate::Lost,
    MessageFate::Waits,
    MessageFate::Late,
    MessageFate::Again,
    MessageFate::Damaged,
    MessageFate::Overtaken,
    MessageFate::Told,
];

impl Line {
    /// Returns the type of event that the line describes.
    #[doc(hidden)]
    #[must_use]
    pub fn kind(&self) -> LineKind<'_> {
        // The number of nodes comes first, because an engine may give its messages any type name.
        let kind = match (&self.about.nodes[..], self.about.kind.as_deref()) {
            ([_, _], cause) => cause
                .and_then(|cause| self.message_fault(cause))
                .or(Some(LineKind::Message)),
            ([], Some(stage)) => {
                let name = self.text.split(' ').next();
                name.map(|name| LineKind::Fault { name, stage })
            }
            ([client], None) => self.completion(client),
            (_, Some("asks")) => self.invocation(),
            (_, Some("votes")) => Some(LineKind::Accept),
            (_, Some("learns")) => Some(LineKind::Commit),
            (_, Some("leads" | "steps-down")) => Some(LineKind::LeaderChange),
            (_, Some("disk-error")) => Some(LineKind::DiskError),
            (_, Some("sync")) => Some(LineKind::FileSync),
            (_, Some("sync-directory")) => Some(LineKind::DirectorySync),
            (_, Some(NOTE)) => Some(LineKind::Note),
            _ => None,
        };
        kind.unwrap_or(LineKind::Other)
    }

    /// Returns whether the text contains `word` as a whole word, such as the written value `p2.117`
    /// or the log position `32.0`.
    #[must_use]
    pub fn mentions(&self, word: &str) -> bool {
        let mut words = self.text.split([' ', ';', ',', ':', '(', ')']);
        words.any(|candidate| candidate == word)
    }

    fn invocation(&self) -> Option<LineKind<'_>> {
        let (_, rest) = self.text.rsplit_once(" as process ")?;
        let process = rest.split(' ').next()?.parse().ok()?;
        Some(LineKind::Invocation { process })
    }

    fn completion(&self, client: &str) -> Option<LineKind<'_>> {
        let rest = self.text.strip_prefix(client)?.strip_prefix(" (process ")?;
        let process = rest.split_once(')')?.0.parse().ok()?;
        Some(LineKind::Completion { process })
    }

    fn message_fault<'a>(&'a self, cause: &'a str) -> Option<LineKind<'a>> {
        let (route, rest) = self.text.split_once(": ")?;
        route.split(' ').nth(1).filter(|word| *word == "to")?;
        let phrases = FATES.map(|fate| (fate, format!(" {}", Pretty(fate))));
        // A stored log of a release says `is lost`.
        let phrases = phrases
            .into_iter()
            .chain([(MessageFate::Lost, " is lost:".to_owned())]);
        let found = phrases.filter_map(|(fate, phrase)| Some((rest.rfind(&phrase)?, fate)));
        let (_, fate) = found.max_by_key(|(offset, _)| *offset)?;
        // An undecodable message is described as `N bytes`.
        let first_word = rest
            .split([' ', '('])
            .next()
            .map(|word| MESSAGES.stored(word));
        Some(LineKind::MessageFault {
            fate,
            cause,
            message: first_word.filter(|word| word.parse::<usize>().is_err()),
        })
    }
}
