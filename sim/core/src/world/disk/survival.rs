//! Decides which unsynced changes survive a fault.

use synod_port::files::FileName;
use synod_scenario::choices::loose::{Loose, Part};
use synod_scenario::choices::{Choices, Label};
use synod_scenario::fault::Keep;

/// Selects the unsynced changes that survive a crash.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Kept<'a> {
    /// None, all or a random subset survives.
    Drawn(Keep),
    /// Exactly the listed changes survive.
    Those(&'a [Loose]),
}

impl From<Keep> for Kept<'_> {
    fn from(keep: Keep) -> Self {
        Self::Drawn(keep)
    }
}

/// Decides survival for one group of changes: the sectors of a write, the unsynced sectors and
/// length of a file, or the name operations.
#[derive(Clone, Copy, Debug)]
pub(super) struct Survival<'a> {
    how: How<'a>,
    /// The number of sectors in an atomic block, which all share one decision.
    block: u32,
    /// The latest block and its decision, if blocks have several sectors.
    last: Option<(Part, bool)>,
}

#[derive(Clone, Copy, Debug)]
enum How<'a> {
    /// No change survives.
    Nothing,
    /// Every change survives.
    Everything,
    /// Each change survives with probability 1/2.
    Each,
    /// The listed changes survive.
    Those(&'a [Loose]),
}

impl<'a> Survival<'a> {
    /// Starts the decisions for a group of `items` changes.
    ///
    /// Independent draws would rarely keep all or none of a large group, so each of these two cases
    /// is first chosen with probability 1/4.
    pub fn of(
        kept: impl Into<Kept<'a>>,
        items: usize,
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
            Keep::Any if items < 2 => How::Each,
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

    /// Makes each aligned block of `sectors` sectors survive or be lost as a whole.
    pub const fn in_blocks_of(self, sectors: u32) -> Self {
        Self {
            block: sectors,
            ..self
        }
    }

    /// Decides whether the next change, `part` of `file`, survives.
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
