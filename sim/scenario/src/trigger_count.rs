//! The key `nth` of a trigger.
//!
//! The released types have no field for it. In a [`WhenForm`], its ranges follow the prefix in `file`, each
//! after a [`MARK`]. A drawn trigger becomes a [`Trigger::Send`] whose list has the marked count, a word for
//! the condition, the file prefix, and then the message kinds.

use toml::Spanned;
use toml::de::{DeTable, DeValue};

use crate::deserializer::deserialize;
use crate::fault_form::WhenForm;
use crate::internal::fault::{DiskTriggerOp, Trigger};
use crate::problem::Problem;
use crate::units::Count;
use crate::value::{Keyword, Ranged, name};

/// No file name or message kind contains this.
const MARK: char = '\0';

/// Moves `nth` to the key in which it travels.
pub(crate) fn lower(when: &mut DeTable<'_>) -> Result<(), Problem> {
    let Some(nth) = when.remove("nth") else {
        return Ok(());
    };
    let file = when.remove("file").as_ref().map(deserialize::<String>);
    let mut text = file.transpose()?.unwrap_or_default();
    for (low, high) in deserialize::<Ranged<Count>>(&nth)?.options() {
        text += &format!("{MARK}{low}..{high}");
    }
    let value = Spanned::new(nth.span(), DeValue::String(text.into()));
    when.insert(Spanned::new(nth.span(), "file".into()), value);
    Ok(())
}

impl WhenForm {
    /// Returns the written `file`, or `""`.
    pub(crate) fn file_prefix(&self) -> &str {
        self.file_parts().next().unwrap_or_default()
    }

    /// Returns the options of `nth`. There are none if the key is not written.
    pub(crate) fn nth(&self) -> Vec<Ranged<Count>> {
        self.file_parts().skip(1).flat_map(Ranged::parse).collect()
    }

    fn file_parts(&self) -> impl Iterator<Item = &str> {
        self.file.iter().flat_map(|it| it.split(MARK))
    }
}

impl Trigger {
    /// Returns the trigger that fires at the `nth` match of this one.
    pub(crate) fn with_nth(self, nth: i64) -> Self {
        let word = match &self {
            _ if nth == 1 => return self,
            Self::Send(_) => "sends",
            Self::Sync(_) => "between",
            Self::Disk(operation, _) => name(*operation),
            step => name(step.clone()),
        };
        let head = [
            format!("{MARK}{nth}"),
            word.to_owned(),
            self.file_prefix().to_owned(),
        ];
        Self::Send([&head, self.message_kinds()].concat())
    }

    /// Returns the trigger's condition, and the number of the match at which it fires, counted from 1.
    /// Match on that condition, because a trigger with `nth` appears as a `Send`.
    #[must_use]
    pub fn split_nth(&self) -> (Self, usize) {
        let split = self.counted().and_then(|(nth, word, file, kinds)| {
            let condition = match (word, DiskTriggerOp::named(word)) {
                ("sends", _) => Self::Send(kinds.to_vec()),
                ("between", _) => Self::Sync(file.to_owned()),
                (_, Ok(operation)) => Self::Disk(operation, file.to_owned()),
                _ => Self::named(word).ok()?,
            };
            Some((condition, nth))
        });
        split.unwrap_or_else(|| (self.clone(), 1))
    }

    pub(crate) fn message_kinds(&self) -> &[String] {
        match (self.counted(), self) {
            (Some((.., kinds)), _) => kinds,
            (None, Self::Send(kinds)) => kinds,
            _ => &[],
        }
    }

    pub(crate) fn file_prefix(&self) -> &str {
        match (self.counted(), self) {
            (Some((_, _, file, _)), _) => file,
            (None, Self::Sync(file) | Self::Disk(_, file)) => file,
            _ => "",
        }
    }

    fn counted(&self) -> Option<(usize, &str, &str, &[String])> {
        let Self::Send(list) = self else { return None };
        let ([nth, word, file], kinds) = list.split_first_chunk()?;
        let nth = nth.strip_prefix(MARK)?.parse().ok()?;
        (nth > 1).then_some((nth, word, file, kinds))
    }
}
