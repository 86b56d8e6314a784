//! The raw `[[override]]` entries, which force the outcome of one message or disk operation, and
//! their validation.

use serde::Deserialize;
use synod_adapter::ids::{Endpoint, Node};
use synod_adapter::time::Span;
use toml::Spanned;

use crate::choices::overrides::{
    DiskOpKind, DiskOpSelector, DiskOverride, MessageOverride, MessageSelector, Override,
};
use crate::form::form;
use crate::problem::Problem;
use crate::select::{client, node};
use crate::units::{Diagnostic, Time};
use crate::value::{Keyword, Ranged};

form!(
    /// An `[[override]]` entry, with either `message` or `disk`.
    OverrideForm {
        /// The target message.
        message: Option<Spanned<MessageForm>>,
        /// The target disk operation.
        disk: Option<Spanned<OperationForm>>,
        /// Whether the message is exempt from loss, duplication and corruption.
        intact: Option<Spanned<bool>>,
        /// Whether the message is lost.
        lost: Option<Spanned<bool>>,
        /// The message's latency.
        delay: Option<Spanned<Ranged<Time>>>,
        /// The extra delay of a duplicate of the message.
        copy_after: Option<Spanned<Ranged<Time>>>,
        /// The seed of a corruption of the message.
        damage: Option<Spanned<u32>>,
        /// The disk operation's latency.
        takes: Option<Spanned<Ranged<Time>>>,
        /// Whether the disk operation fails.
        fails: Option<Spanned<bool>>,
    }
);

form!(
    /// The table of `override.message`.
    MessageForm {
        /// The sender.
        from: EndpointName,
        /// The receiver.
        to: EndpointName,
        /// The message kind.
        kind: Option<String>,
        /// The first slot that the message refers to.
        slot: Option<u64>,
        /// The position among the matching messages, from 1.
        nth: Option<u32>,
    }
);

form!(
    /// The table of `override.disk`.
    OperationForm {
        /// The replica.
        replica: EndpointName,
        /// The operation type: `read`, `write`, `sync` or `sync-names`.
        op: DiskOpKind,
        /// The position among the matching operations, from 1.
        nth: Option<u32>,
    }
);

/// The name of a replica or a client.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Deserialize)]
#[serde(try_from = "String")]
pub struct EndpointName(Endpoint);

impl TryFrom<String> for EndpointName {
    type Error = Diagnostic;

    fn try_from(text: String) -> Result<Self, Diagnostic> {
        node(&text)
            .map(Endpoint::Node)
            .or_else(|| client(&text).map(Endpoint::Client))
            .map(Self)
            .ok_or_else(|| {
                let help = "write one name: \"r2\" for a replica, \"c1\" for a client";
                let title = format!("`{text}` is not the name of a replica or client");
                Diagnostic::new(title, "unknown name", help)
            })
    }
}

impl TryFrom<String> for DiskOpKind {
    type Error = Diagnostic;

    fn try_from(text: String) -> Result<Self, Diagnostic> {
        Self::named(&text)
    }
}

impl Keyword for DiskOpKind {
    const WHAT: &'static str = "a disk operation";
    const WORDS: &'static [(&'static str, Self)] = &[
        (Self::Read.name(), Self::Read),
        (Self::Write.name(), Self::Write),
        (Self::Sync.name(), Self::Sync),
        (Self::SyncNames.name(), Self::SyncNames),
    ];
}

/// Validates an override for a cluster of at most `largest` replicas.
///
/// # Errors
/// Returns the first key that is missing, invalid or in conflict with another.
pub fn validate_override(form: &Spanned<OverrideForm>, largest: u8) -> Result<Override, Problem> {
    let place = form.span();
    let form = form.get_ref();
    match (&form.message, &form.disk) {
        (Some(message), None) => {
            if let Some(misplaced) = first([place_of(&form.takes), place_of(&form.fails)]) {
                return Err(Problem::at(
                    misplaced,
                    "this key applies only to a `disk` override",
                    "not allowed with `message`",
                    "a message override takes `lost`, `delay`, `copy-after`, `corruption-seed` and `intact`",
                ));
            }
            let place = message.span();
            let message = message.get_ref();
            if message.from.0 == message.to.0 {
                return Err(Problem::at(
                    place,
                    "`from` and `to` are the same",
                    "matches no message",
                    "write two different names: from = \"r1\", to = \"r2\"",
                ));
            }
            for EndpointName(end) in [message.from, message.to] {
                check_replica_exists(end, largest, &place)?;
            }
            let name = MessageSelector {
                from: message.from.0,
                to: message.to.0,
                kind: message.kind.clone(),
                slot: message.slot,
                nth: nth_or_first(message.nth, &place)?,
            };
            Ok(Override::Message(name, form.message_override()?))
        }
        (None, Some(disk)) => {
            let misplaced = first([
                place_of(&form.intact),
                place_of(&form.lost),
                place_of(&form.delay),
                place_of(&form.copy_after),
                place_of(&form.damage),
            ]);
            if let Some(misplaced) = misplaced {
                return Err(Problem::at(
                    misplaced,
                    "this key applies only to a `message` override",
                    "not allowed with `disk`",
                    "a disk override takes `takes` and `fails`",
                ));
            }
            let place = disk.span();
            let disk = disk.get_ref();
            check_replica_exists(disk.replica.0, largest, &place)?;
            let Endpoint::Node(node) = disk.replica.0 else {
                return Err(Problem::at(
                    place,
                    "a client has no disk",
                    "not a replica",
                    "write the name of a replica, such as \"r2\"",
                ));
            };
            let name = DiskOpSelector {
                node,
                operation: disk.op,
                nth: nth_or_first(disk.nth, &place)?,
            };
            Ok(Override::Disk(name, form.disk_override()?))
        }
        _ => Err(Problem::at(
            place,
            "an override needs exactly one of `message` and `disk`",
            "neither key, or both",
            "write message = { from = \"r1\", to = \"r2\", kind = \"accept\", nth = 2 }, or \
             disk = { replica = \"r1\", op = \"sync\", nth = 2 }",
        )),
    }
}

/// Returns a warning if the override, or one of its keys, can have no effect.
pub(super) fn ineffective(form: &Spanned<OverrideForm>) -> Option<Problem> {
    let place = form.span();
    let form = form.get_ref();
    if value(&form.lost) == Some(true) {
        let ignored = first([
            place_of(&form.delay),
            place_of(&form.copy_after),
            place_of(&form.damage),
            place_of(&form.intact),
        ])?;
        let title = "a lost message never arrives";
        let help = "remove this key, or `lost`";
        return Some(Problem::at(ignored, title, "no effect", help));
    }
    let is_empty = form.message_override() == Ok(MessageOverride::default())
        && form.disk_override() == Ok(DiskOverride::default());
    is_empty.then(|| {
        let keys = match form.message {
            Some(_) => "`lost`, `delay`, `copy-after`, `corruption-seed` or `intact`",
            None => "`takes` or `fails`",
        };
        let title = "the override changes nothing";
        Problem::at(place, title, "no effect", format!("add {keys}"))
    })
}

impl OverrideForm {
    fn message_override(&self) -> Result<MessageOverride, Problem> {
        Ok(MessageOverride {
            intact: value(&self.intact).unwrap_or_default(),
            lost: value(&self.lost),
            delay: span(&self.delay)?,
            copy_after: span(&self.copy_after)?,
            damage: value(&self.damage),
        })
    }

    fn disk_override(&self) -> Result<DiskOverride, Problem> {
        Ok(DiskOverride {
            takes: span(&self.takes)?,
            fails: value(&self.fails),
        })
    }
}

fn value<T: Copy>(of: &Option<Spanned<T>>) -> Option<T> {
    of.as_ref().map(|value| *value.get_ref())
}

type Place = std::ops::Range<usize>;

fn place_of<T>(of: &Option<Spanned<T>>) -> Option<Place> {
    of.as_ref().map(Spanned::span)
}

fn first<const N: usize>(places: [Option<Place>; N]) -> Option<Place> {
    places.into_iter().flatten().next()
}

fn span(of: &Option<Spanned<Ranged<Time>>>) -> Result<Option<Span>, Problem> {
    let Some(time) = of else { return Ok(None) };
    let (low, high) = (time.get_ref().min(), time.get_ref().max());
    match u64::try_from(low) {
        Ok(time) if low == high => Ok(Some(Span(time))),
        _ => Err(Problem::at(
            time.span(),
            "an override needs a fixed time",
            "a range or pick",
            "write a single time, such as \"150ms\"",
        )),
    }
}

fn nth_or_first(nth: Option<u32>, place: &Place) -> Result<u32, Problem> {
    match nth.unwrap_or(1) {
        0 => Err(Problem::at(
            place.clone(),
            "`nth` is 0",
            "`nth` counts from 1",
            "write nth = 1 for the first",
        )),
        nth => Ok(nth),
    }
}

fn check_replica_exists(end: Endpoint, largest: u8, place: &Place) -> Result<(), Problem> {
    match end {
        Endpoint::Node(Node(node)) if node >= largest => Err(Problem::at(
            place.clone(),
            format!("there is no replica `{end}`"),
            "unknown replica",
            format!("the cluster has r1 to r{largest}"),
        )),
        _ => Ok(()),
    }
}
