//! Reads and writes the C types of system calls in a process's memory.

use std::ops::Deref;
use std::rc::Rc;

use nix::errno::Errno::{E2BIG, EINVAL, ENAMETOOLONG};

use super::arguments::Address;
use super::platform::AddressSpace;
use super::text;

pub(crate) const PAGE: u64 = 4096;

pub(crate) const MICROSECOND: u64 = 1_000;
pub(crate) const MILLISECOND: u64 = 1_000_000;
pub(crate) const SECOND: u64 = 1_000_000_000;
/// The unit of `times` and of the times in `/proc`.
pub(crate) const TICK: u64 = 10 * MILLISECOND;

/// The most bytes that one call transfers. A larger transfer is short.
pub(crate) const TRANSFER_MAX: u64 = 256 << 20;
const STRING_MAX: usize = 128 << 10;
const STRINGS_MAX: usize = 256 << 10;
const BUFFERS_MAX: u64 = 1024;

/// The bytes of a C struct, built field by field.
#[derive(Clone, Default)]
pub(crate) struct Record(Vec<u8>);

impl Record {
    pub fn new() -> Self {
        Self::default()
    }

    pub fn bytes(mut self, bytes: &[u8]) -> Self {
        self.0.extend_from_slice(bytes);
        self
    }

    pub fn shorts(self, values: &[u16]) -> Self {
        values
            .iter()
            .fold(self, |record, it| record.bytes(&it.to_le_bytes()))
    }

    pub fn ints(self, values: &[u32]) -> Self {
        values
            .iter()
            .fold(self, |record, it| record.bytes(&it.to_le_bytes()))
    }

    pub fn words(self, values: &[u64]) -> Self {
        values
            .iter()
            .fold(self, |record, it| record.bytes(&it.to_le_bytes()))
    }

    /// Appends a `timespec` if `unit` is 1, or a `timeval` if it is [`MICROSECOND`].
    pub fn time(self, nanoseconds: u64, unit: u64) -> Self {
        self.words(&[nanoseconds / SECOND, nanoseconds % SECOND / unit])
    }

    pub fn align(self, bytes: u64) -> Self {
        let end = (self.len() as u64).next_multiple_of(bytes);
        self.pad_to(end)
    }

    /// Sets the length, which also cuts a longer record.
    pub fn pad_to(mut self, length: u64) -> Self {
        self.0.resize(length as usize, 0);
        self
    }
}

impl Deref for Record {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        &self.0
    }
}

/// The addresses and lengths of a transfer.
///
/// They come from the program, so they may overlap, be unmapped, or add up to more than `u64::MAX`.
#[derive(Clone)]
pub(crate) struct Buffers(pub Vec<[u64; 2]>);

impl Buffers {
    pub fn one(address: Address, length: u64) -> Self {
        Self(vec![[address.0, length]])
    }

    pub fn length(&self) -> usize {
        let lengths = self.0.iter().map(|[_, length]| *length);
        lengths.fold(0, u64::saturating_add).min(TRANSFER_MAX) as usize
    }

    /// Returns the pieces that hold `count` bytes after the first `skip`.
    ///
    /// With 4 bytes at 100 and 8 at 200, `pieces(3, 5)` gives 1 byte at 103 and 4 at 200.
    fn pieces(&self, mut skip: usize, mut count: usize) -> impl Iterator<Item = (Address, usize)> {
        self.0.iter().filter_map(move |&[address, length]| {
            let skipped = skip.min(length as usize);
            let taken = count.min(length as usize - skipped);
            (skip, count) = (skip - skipped, count - taken);
            (taken > 0).then_some((Address(address) + skipped as u64, taken))
        })
    }
}

/// The memory of a process. An invalid address gives `EFAULT`.
///
/// No thread runs during a handler, so two reads of one address agree. Between two retries of a call,
/// they may differ. An empty access succeeds at any address, as `write(fd, NULL, 0)` does.
#[derive(Clone)]
pub(crate) struct Memory(pub Rc<dyn AddressSpace>);

impl Deref for Memory {
    type Target = dyn AddressSpace;

    fn deref(&self) -> &Self::Target {
        &*self.0
    }
}

impl Memory {
    pub fn read(&self, address: Address, buffer: &mut [u8]) -> nix::Result<()> {
        if buffer.is_empty() {
            Ok(())
        } else {
            self.0.read(address.0, buffer)
        }
    }

    pub fn write(&self, address: Address, bytes: &[u8]) -> nix::Result<()> {
        if bytes.is_empty() {
            Ok(())
        } else {
            self.0.write(address.0, bytes)
        }
    }

    pub fn array<const N: usize>(&self, address: Address) -> nix::Result<[u8; N]> {
        let mut bytes = [0; N];
        self.read(address, &mut bytes).map(|()| bytes)
    }

    pub fn bytes(&self, address: Address, length: u64) -> nix::Result<Vec<u8>> {
        let mut bytes = vec![0; length.min(TRANSFER_MAX) as usize];
        self.read(address, &mut bytes).map(|()| bytes)
    }

    pub fn int(&self, address: Address) -> nix::Result<u32> {
        self.array(address).map(u32::from_le_bytes)
    }

    pub fn words<const N: usize>(&self, address: Address) -> nix::Result<[u64; N]> {
        let mut bytes = [[0; 8]; N];
        self.read(address, bytes.as_flattened_mut())?;
        Ok(bytes.map(u64::from_le_bytes))
    }

    /// Reads what [`Record::time`] writes, in nanoseconds.
    pub fn time(&self, address: Address, unit: u64) -> nix::Result<u64> {
        let [seconds, fraction] = self.words(address)?;
        if (seconds as i64) < 0 || fraction >= SECOND / unit {
            return Err(EINVAL);
        }
        Ok(seconds
            .saturating_mul(SECOND)
            .saturating_add(fraction * unit))
    }

    pub fn string(&self, mut address: Address) -> nix::Result<String> {
        let mut bytes = Vec::new();
        while bytes.len() < STRING_MAX {
            // The next page may be unmapped.
            let chunk = self.bytes(address, (PAGE - address.0 % PAGE).min(256))?;
            bytes.extend(chunk.iter().take_while(|byte| **byte != 0));
            if chunk.contains(&0) {
                return Ok(text::decode(&bytes));
            }
            address = address + chunk.len() as u64;
        }
        Err(ENAMETOOLONG)
    }

    /// Reads a list of strings that ends with a null pointer.
    pub fn strings(&self, address: Address) -> nix::Result<Vec<String>> {
        let mut strings = Vec::new();
        while !address.is_null()
            && let [pointer @ 1..=u64::MAX] = self.words(address + 8 * strings.len() as u64)?
        {
            if strings.len() == STRINGS_MAX {
                return Err(E2BIG);
            }
            strings.push(
                self.string(Address(pointer))
                    .map_err(|error| if error == ENAMETOOLONG { E2BIG } else { error })?,
            );
        }
        Ok(strings)
    }

    /// Writes an optional result: nothing happens if `address` is null.
    pub fn store(&self, address: Address, bytes: &[u8]) -> nix::Result<()> {
        if address.is_null() {
            return Ok(());
        }
        self.write(address, bytes)
    }

    /// Reads an array of `iovec`.
    pub fn buffers(&self, address: Address, count: u64) -> nix::Result<Buffers> {
        if count > BUFFERS_MAX {
            return Err(EINVAL);
        }
        let mut bytes = vec![[[0; 8]; 2]; count as usize];
        self.read(address, bytes.as_flattened_mut().as_flattened_mut())?;
        Ok(Buffers(
            bytes.iter().map(|it| it.map(u64::from_le_bytes)).collect(),
        ))
    }

    /// Reads up to `count` bytes from `buffers`, after the first `skip`.
    pub fn gather(&self, buffers: &Buffers, skip: usize, count: usize) -> nix::Result<Vec<u8>> {
        let (mut bytes, mut start) = (vec![0; count.min(buffers.length().saturating_sub(skip))], 0);
        for (address, length) in buffers.pieces(skip, bytes.len()) {
            self.read(address, &mut bytes[start..start + length])?;
            start += length;
        }
        assert_eq!(start, bytes.len(), "a gap after skipping {skip} bytes");
        Ok(bytes)
    }

    /// Writes as much of `bytes` as fits into `buffers`, after the first `skip`.
    pub fn scatter(&self, buffers: &Buffers, skip: usize, mut bytes: &[u8]) -> nix::Result<()> {
        for (address, length) in buffers.pieces(skip, bytes.len()) {
            self.write(address, &bytes[..length])?;
            bytes = &bytes[length..];
        }
        Ok(())
    }
}
