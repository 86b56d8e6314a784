//! The ways in which a WASI function fails.

use crate::link::{DiskError, Stop};

pub const ACCES: u16 = 2;
pub const AGAIN: u16 = 6;
pub const BADF: u16 = 8;
pub const EXIST: u16 = 20;
pub const FAULT: u16 = 21;
pub const FBIG: u16 = 22;
pub const ILSEQ: u16 = 25;
pub const INVAL: u16 = 28;
pub const IO: u16 = 29;
pub const ISDIR: u16 = 31;
pub const MFILE: u16 = 33;
pub const NAMETOOLONG: u16 = 37;
pub const NOENT: u16 = 44;
pub const NOSPC: u16 = 51;
pub const NOSYS: u16 = 52;
pub const NOTDIR: u16 = 54;
pub const NOTSUP: u16 = 58;
pub const SPIPE: u16 = 70;
pub const STALE: u16 = 72;

pub enum Failure {
    /// The function returns this error to the guest.
    Errno(u16),
    /// The guest must not continue.
    Stop(Stop),
}

impl From<u16> for Failure {
    fn from(errno: u16) -> Self {
        Self::Errno(errno)
    }
}

impl From<Stop> for Failure {
    fn from(stop: Stop) -> Self {
        Self::Stop(stop)
    }
}

impl From<DiskError> for Failure {
    fn from(error: DiskError) -> Self {
        Self::Errno(match error {
            DiskError::NotFound => NOENT,
            DiskError::Exists => EXIST,
            DiskError::NoSpace => NOSPC,
            DiskError::Io => IO,
        })
    }
}
