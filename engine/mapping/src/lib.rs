//! Maps a file as persistent memory. This is the only `unsafe` code in a node: the `memmap2` crate
//! has no `MAP_SYNC`, and the standard library has no `clwb`.
//!
//! ```
//! use synod_mapping::{Mapping, Persistence};
//!
//! let file = tempfile::tempfile()?;
//! file.set_len(4096)?;
//! let mut mapping = Mapping::new(&file, Persistence::Msync)?;
//! mapping.store(64, b"durable")?;
//! mapping.flush(64, 7)?;
//! mapping.fence()?;
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! # Safety
//!
//! The mapping is only written, through raw pointers, and no reference to its bytes is ever made.
//! Another process that changes the file therefore cannot cause undefined behaviour. If it shortens
//! the file, or if the memory is poisoned, a store ends this process with `SIGBUS`.

use std::fs::File;
use std::ops::Range;
use std::{io, ptr};

use rustix::io::Errno;
use rustix::mm::{MapFlags, MsyncFlags, ProtFlags, mmap, msync, munmap};

const LINE_BYTES: usize = 64;

/// Whether `msync` also flushes the drive's write cache. On macOS, only `F_FULLFSYNC` does.
const MSYNC_IS_DURABLE: bool = cfg!(target_os = "linux");

/// The way in which stores become durable.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Persistence {
    /// Cache-line flushes and a store fence, on a `MAP_SYNC` mapping. Needs Linux on x86-64, and a
    /// DAX file system.
    CacheLines,
    /// `msync` of the flushed pages, on any file system. Except on Linux, a sync of the file follows,
    /// which is `F_FULLFSYNC` on macOS.
    Msync,
}

/// The reason why a file cannot be mapped.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum MapError {
    /// The file system refuses `MAP_SYNC`.
    #[error("the file system is not a DAX file system on persistent memory")]
    NotDax,
    /// This build has no cache-line flushes.
    #[error("cache-line flushes are implemented only for Linux on x86-64")]
    UnsupportedPlatform,
    /// Any other error.
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// A shared, writable mapping of a whole file.
#[derive(Debug)]
pub struct Mapping {
    start: *mut u8,
    length: usize,
    /// `None` for [`Persistence::Msync`].
    flush: Option<cpu::Flush>,
    /// With `msync`, the bytes that span all flushes since the last fence.
    flushed: Option<Range<usize>>,
    /// The mapped file, if it must be synced after each `msync`.
    file_to_sync: Option<File>,
}

// SAFETY: The value owns the mapping, which belongs to the process and not to a thread.
unsafe impl Send for Mapping {}

impl Mapping {
    /// Maps `file`, which must be open for reading and writing, and must not be empty.
    ///
    /// # Errors
    /// If the platform or the file system cannot provide `persistence`, or `mmap` fails.
    pub fn new(file: &File, persistence: Persistence) -> Result<Self, MapError> {
        if persistence == Persistence::Msync {
            return Ok(Self::map(file, MapFlags::SHARED, None)?);
        }
        let (flags, flush) = cpu::detect().ok_or(MapError::UnsupportedPlatform)?;
        Self::map(file, flags, Some(flush)).map_err(|error| match Errno::from_io_error(&error) {
            // Kernels before 4.15 do not know `MAP_SHARED_VALIDATE`.
            Some(Errno::OPNOTSUPP | Errno::INVAL) => MapError::NotDax,
            _ => MapError::Io(error),
        })
    }

    fn map(file: &File, flags: MapFlags, flush: Option<cpu::Flush>) -> io::Result<Self> {
        let length = usize::try_from(file.metadata()?.len()).map_err(io::Error::other)?;
        if length == 0 {
            return Err(io::Error::other("the file is empty"));
        }
        let file_to_sync = (!MSYNC_IS_DURABLE).then(|| file.try_clone()).transpose()?;
        let protection = ProtFlags::READ | ProtFlags::WRITE;
        // SAFETY: The kernel chooses the address, so no existing memory is replaced.
        let start = unsafe { mmap(ptr::null_mut(), length, protection, flags, file, 0) }?;
        Ok(Self {
            start: start.cast(),
            length,
            flush,
            flushed: None,
            file_to_sync,
        })
    }

    fn checked(&self, offset: u64, length: u64) -> io::Result<Range<usize>> {
        match offset.checked_add(length) {
            Some(end) if end <= self.length as u64 => Ok(offset as usize..end as usize),
            _ => Err(io::Error::other(
                "the range is beyond the end of the mapping",
            )),
        }
    }

    /// Copies `data` to `offset`. An aligned 8-byte word is written with a single instruction.
    ///
    /// # Errors
    /// If the range is beyond the end of the file.
    pub fn store(&mut self, offset: u64, data: &[u8]) -> io::Result<()> {
        let range = self.checked(offset, data.len() as u64)?;
        let target = self.start.wrapping_add(range.start);
        match <[u8; 8]>::try_from(data) {
            // SAFETY: The word is within the mapping, which starts at a page, so it is aligned.
            Ok(word) if offset.is_multiple_of(8) => unsafe {
                target
                    .cast::<u64>()
                    .write_volatile(u64::from_ne_bytes(word));
            },
            // SAFETY: The range is within the mapping, and no slice such as `data` points there.
            _ => unsafe { ptr::copy_nonoverlapping(data.as_ptr(), target, data.len()) },
        }
        Ok(())
    }

    /// Starts to write back every line that overlaps the range.
    ///
    /// # Errors
    /// If the range is beyond the end of the file.
    pub fn flush(&mut self, offset: u64, length: u64) -> io::Result<()> {
        let range = self.checked(offset, length)?;
        let Some(flush) = self.flush else {
            let span = self.flushed.take().unwrap_or(range.clone());
            self.flushed = Some(span.start.min(range.start)..span.end.max(range.end));
            return Ok(());
        };
        for line in lines(range) {
            // SAFETY: The line starts within the mapping.
            unsafe { flush.line(self.start.wrapping_add(line)) };
        }
        Ok(())
    }

    /// Makes the flushed stores durable. A store fence covers only the flushes of its own thread.
    ///
    /// # Errors
    /// If `msync` or the sync of the file fails. The stores may then never become durable.
    pub fn fence(&mut self) -> io::Result<()> {
        if let Some(flush) = self.flush {
            flush.fence();
        } else if let Some(span) = self.flushed.take() {
            let first = span.start - span.start % rustix::param::page_size();
            // SAFETY: The range starts at a page of the mapping, and ends within it.
            unsafe {
                msync(
                    self.start.wrapping_add(first).cast(),
                    span.end - first,
                    MsyncFlags::SYNC,
                )
            }?;
            if let Some(file) = &self.file_to_sync {
                // On macOS, the standard library implements this with `F_FULLFSYNC`.
                file.sync_data()?;
            }
        }
        Ok(())
    }
}

impl Drop for Mapping {
    fn drop(&mut self) {
        // SAFETY: This is the range that `mmap` returned, and nothing else points into it.
        let _ = unsafe { munmap(self.start.cast(), self.length) };
    }
}

/// Returns the offset of each line that overlaps `bytes`.
fn lines(bytes: Range<usize>) -> impl Iterator<Item = usize> {
    let end = if bytes.is_empty() { 0 } else { bytes.end };
    (bytes.start - bytes.start % LINE_BYTES..end).step_by(LINE_BYTES)
}

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod cpu {
    use std::arch::asm;
    use std::arch::x86_64::{__cpuid_count, __get_cpuid_max};

    use rustix::mm::MapFlags;

    /// An instruction that writes a line back.
    #[derive(Clone, Copy, Debug)]
    pub(crate) enum Flush {
        Clwb,
        Clflushopt,
        Clflush,
    }

    /// Returns the flags of a synchronous mapping, and the CPU's best instruction.
    pub(crate) fn detect() -> Option<(MapFlags, Flush)> {
        Some((
            MapFlags::SHARED_VALIDATE | MapFlags::SYNC,
            available().next()?,
        ))
    }

    /// Returns the instructions that this CPU has, the fastest first.
    #[allow(unused_unsafe, reason = "later Rust versions declare `cpuid` safe")]
    pub(crate) fn available() -> impl Iterator<Item = Flush> {
        // SAFETY: Every x86-64 CPU has `cpuid`.
        let (leaves, features) = unsafe { (__get_cpuid_max(0).0, __cpuid_count(7, 0).ebx) };
        let has = |bit: u32| leaves >= 7 && features >> bit & 1 == 1;
        let all = [
            (has(24), Flush::Clwb),
            (has(23), Flush::Clflushopt),
            (true, Flush::Clflush),
        ];
        all.into_iter()
            .filter_map(|(has, flush)| has.then_some(flush))
    }

    impl Flush {
        /// # Safety
        /// `line` must point into a mapping.
        pub(crate) unsafe fn line(self, line: *const u8) {
            // SAFETY: The CPU has the instruction, which changes no byte. Without `nomem`, the
            // compiler keeps earlier stores before it.
            unsafe {
                match self {
                    Self::Clwb => {
                        asm!("clwb [{}]", in(reg) line, options(nostack, preserves_flags))
                    }
                    Self::Clflushopt => {
                        asm!("clflushopt [{}]", in(reg) line, options(nostack, preserves_flags))
                    }
                    Self::Clflush => {
                        asm!("clflush [{}]", in(reg) line, options(nostack, preserves_flags))
                    }
                }
            }
        }

        pub(crate) fn fence(self) {
            // SAFETY: Every x86-64 CPU has `sfence`, which only orders stores.
            unsafe { asm!("sfence", options(nostack, preserves_flags)) }
        }
    }
}

#[cfg(not(all(target_os = "linux", target_arch = "x86_64")))]
mod cpu {
    #[derive(Clone, Copy, Debug)]
    pub(crate) enum Flush {}

    pub(crate) fn detect() -> Option<(rustix::mm::MapFlags, Flush)> {
        None
    }

    impl Flush {
        pub(crate) unsafe fn line(self, _: *const u8) {}

        pub(crate) fn fence(self) {}
    }
}

#[cfg(test)]
mod tests;
