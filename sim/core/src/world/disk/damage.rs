//! Damage to what was synced: how, what is asked for, and what was hit.

use std::fmt::{self, Formatter};

use synod_port::files::FileName;
use synod_scenario::fault::Spots;

use super::block::FlawId;

/// What is to be damaged.
#[derive(Clone, Copy, Debug)]
pub struct Rot<'a> {
    /// Which sectors, if there are as many.
    pub spots: &'a Spots,
    /// One of these is drawn for each sector; [`Damage::ROT`] is plain bit rot.
    pub kinds: &'a [Damage],
}

/// How a sector is damaged.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Damage {
    /// One bit is wrong.
    Bit,
    /// One byte is wrong.
    Byte,
    /// Every byte is noise.
    Noise,
    /// Every byte is zero.
    Zeroed,
    /// It holds what another sector of the disk holds or should hold: a misdirected write.
    Misdirected,
    /// It holds nothing, as before it was written: that write was misdirected, and what is behind it says
    /// so.
    Unwritten,
    /// It holds what it held before it was written last: that write was misdirected, and nothing says so.
    Outdated,
    /// It cannot be read: a latent sector error.
    Unreadable,
}

impl Damage {
    /// Bit rot: what readers are not told of.
    pub const ROT: [Self; 4] = [Self::Bit, Self::Byte, Self::Noise, Self::Zeroed];
    /// Bit rot that a checksum reveals wherever it strikes. Zeros may look like a torn tail.
    pub const REVEALED: [Self; 3] = [Self::Bit, Self::Byte, Self::Noise];
}

/// A sector that was damaged.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Hit {
    /// Asked for by [`Disk::flaws`](super::Disk::flaws).
    pub flaw: FlawId,
    /// Where.
    pub file: FileName,
    /// Where in it.
    pub sector: u32,
    /// How.
    pub damage: Damage,
}

impl fmt::Display for Hit {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let what = match self.damage {
            Damage::Bit => "has a wrong bit",
            Damage::Byte => "has a wrong byte",
            Damage::Noise => "is noise",
            Damage::Zeroed => "is all zeros",
            Damage::Misdirected => "holds what belongs elsewhere",
            Damage::Unwritten | Damage::Outdated => "lacks its last write",
            Damage::Unreadable => "cannot be read",
        };
        write!(f, "sector {} of {} {what}", self.sector, self.file)
    }
}
