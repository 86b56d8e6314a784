//! The types of the arguments of system calls.

use std::ops::Add;

use super::memory::{MICROSECOND, MILLISECOND, Memory};

/// A value that is passed in one register.
pub(crate) trait Argument: Copy {
    fn from_register(register: u64) -> Self;

    /// Returns the text for a log of calls.
    fn show(self, memory: &Memory) -> String;
}

macro_rules! integers {
    ($($integer:ty),*) => {$(
        impl Argument for $integer {
            fn from_register(register: u64) -> Self {
                register as Self
            }

            fn show(self, _: &Memory) -> String {
                self.to_string()
            }
        }
    )*};
}
integers!(i32, u32, i64, u64);

/// An address in the memory of a process.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct Address(pub u64);

impl Address {
    pub const NULL: Self = Self(0);

    pub const fn is_null(self) -> bool {
        self.0 == 0
    }
}

impl Add<u64> for Address {
    type Output = Self;

    fn add(self, bytes: u64) -> Self {
        Self(self.0.wrapping_add(bytes))
    }
}

impl Argument for Address {
    fn from_register(register: u64) -> Self {
        Self(register)
    }

    fn show(self, _: &Memory) -> String {
        format!("{:#x}", self.0)
    }
}

/// A file descriptor.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct Fd(pub i32);

impl Fd {
    /// `AT_FDCWD`.
    pub const CWD: Self = Self(libc::AT_FDCWD);
}

impl Argument for Fd {
    fn from_register(register: u64) -> Self {
        Self(register as i32)
    }

    fn show(self, _: &Memory) -> String {
        if self == Self::CWD {
            "AT_FDCWD".to_owned()
        } else {
            self.0.to_string()
        }
    }
}

/// The address of a C string.
#[derive(Clone, Copy)]
pub(crate) struct Text(pub Address);

impl Argument for Text {
    fn from_register(register: u64) -> Self {
        Self(Address(register))
    }

    fn show(self, memory: &Memory) -> String {
        memory
            .string(self.0)
            .map_or_else(|_| self.0.show(memory), |text| format!("{text:?}"))
    }
}

/// The address of a time whose fraction counts units of `UNIT` nanoseconds.
#[derive(Clone, Copy)]
pub(crate) struct TimeAt<const UNIT: u64>(pub Address);
pub(crate) type Timespec = TimeAt<1>;
pub(crate) type Timeval = TimeAt<MICROSECOND>;

impl<const UNIT: u64> TimeAt<UNIT> {
    /// Returns the time, unless the address is null.
    pub fn nanoseconds(self, memory: &Memory) -> nix::Result<Option<u64>> {
        (!self.0.is_null())
            .then(|| memory.time(self.0, UNIT))
            .transpose()
    }
}

impl<const UNIT: u64> Argument for TimeAt<UNIT> {
    fn from_register(register: u64) -> Self {
        Self(Address(register))
    }

    fn show(self, memory: &Memory) -> String {
        memory
            .time(self.0, UNIT)
            .map_or_else(|_| self.0.show(memory), |time| format!("{time}ns"))
    }
}

/// A timeout in milliseconds. A negative one never expires.
#[derive(Clone, Copy)]
pub(crate) struct Millis(i32);

impl Millis {
    pub fn nanoseconds(self) -> Option<u64> {
        Some(u64::try_from(self.0).ok()? * MILLISECOND)
    }
}

impl Argument for Millis {
    fn from_register(register: u64) -> Self {
        Self(register as i32)
    }

    fn show(self, _: &Memory) -> String {
        format!("{}ms", self.0)
    }
}
