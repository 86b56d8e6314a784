//! Which of the things that no sync covers survive: any subset, with its extremes likely enough to
//! be seen.

use synod_port::files::FileName;
use synod_scenario::choices::loose::{Loose, Part};
use synod_scenario::choices::{Choices, Label};
use synod_scenario::fault::Keep;

/// What of all that no sync covers survives a death.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Kept<'a> {
    /// What is drawn.
    Drawn(Keep),
    /// What is named, and nothing else.
    Those(&'a [Loose]),
}

impl From<Keep> for Kept<'_> {
    fn from(keep: Keep) -> Self {
        Self::Drawn(keep)
    }
}

/// How the things of one group (the sectors of a write, a file's unsynced sectors and length, the
/// name operations) survive.
#[derive(Clone, Copy, Debug)]
pub(super) struct Survival<'a> {
    how: How<'a>,
    /// So many sectors survive together, as the first of them that is asked for.
    block: u32,
    /// What was decided last, where several survive together.
    last: Option<(Part, bool)>,
}

#[derive(Clone, Copy, Debug)]
enum How<'a> {
    /// None does.
    Nothing,
    /// All do.
    Everything,
    /// Each is a decision of its own.
    Each,
    /// Those do that are named.
    Those(&'a [Loose]),
}

impl<'a> Survival<'a> {
    /// How `things` things survive. Of many, all or none would hardly ever be drawn one by one, so
    /// that is a decision before theirs.
    pub fn of(
        kept: impl Into<Kept<'a>>,
        things: usize,
        choices: &mut dyn Choices,
        label: Label,
    ) -> Self {
        let keep = match kept.into() {
            Kept::Drawn(keep) => keep,
            Kept::Those(named) => return Self::just(How::Those(named)),
        };
        Self::just(match keep {
            Keep::Nothing => How::Nothing,
            Keep::Everything => How::Everything,
            Keep::Any if things < 2 => How::Each,
            Keep::Any => match choices.draw(label, 4) {
                0 => How::Nothing,
                1 => How::Everything,
                _ => How::Each,
            },
        })
    }

    const fn just(how: How<'a>) -> Self {
        Self {
            how,
            block: 1,
            last: None,
        }
    }

    /// The same where blocks of so many sectors survive whole.
    pub const fn in_blocks_of(self, sectors: u32) -> Self {
        Self {
            block: sectors,
            ..self
        }
    }

    /// Whether the next thing survives, which is a part of this file.
    pub fn keeps(
        &mut self,
        (file, part): (Option<FileName>, Part),
        choices: &mut dyn Choices,
        label: Label,
    ) -> bool {
        let size = self.block;
        let part = part.in_blocks_of(size);
        if let Some((last, kept)) = self.last
            && last == part
        {
            return kept;
        }
        let fits = |named: &Loose| {
            Some(named.file) == file && part.survives_with(named.part.in_blocks_of(size))
        };
        let kept = match self.how {
            How::Nothing => false,
            How::Everything => true,
            How::Each => choices.draw(label, 2) == 1,
            How::Those(named) => named.iter().any(fits),
        };
        self.last = (size > 1).then_some((part, kept));
        kept
    }
}
