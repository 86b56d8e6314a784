//! Lets gdb read the libraries of a process, whose paths need not exist on the host.
//!
//! Any local user can connect, so only ELF files are served.

use std::os::unix::fs::FileExt;

use gdbstub::target::ext::host_io::{
    HostIo, HostIoClose, HostIoCloseOps, HostIoErrno, HostIoError, HostIoOpen, HostIoOpenFlags,
    HostIoOpenMode, HostIoOpenOps, HostIoPread, HostIoPreadOps, HostIoResult,
};

use super::target::Debuggee;
use crate::kernel::fs::host;
use crate::kernel::text;

impl HostIo for Debuggee {
    fn support_open(&mut self) -> Option<HostIoOpenOps<'_, Self>> {
        Some(self)
    }

    fn support_pread(&mut self) -> Option<HostIoPreadOps<'_, Self>> {
        Some(self)
    }

    fn support_close(&mut self) -> Option<HostIoCloseOps<'_, Self>> {
        Some(self)
    }
}

impl HostIoOpen for Debuggee {
    fn open(
        &mut self,
        path: &[u8],
        _: HostIoOpenFlags,
        _: HostIoOpenMode,
    ) -> HostIoResult<u32, Self> {
        let missing = || HostIoError::Errno(HostIoErrno::ENOENT);
        let path = host::find_file(&*self.host, &text::decode(path)).ok_or_else(missing)?;
        let (file, mut magic) = (self.host.open(&path)?, [0; 4]);
        file.read_exact_at(&mut magic, 0)?;
        if magic != elf::abi::ELFMAGIC {
            return Err(missing());
        }
        let descriptor = self.libraries.keys().last().map_or(0, |last| last + 1);
        self.libraries.insert(descriptor, file);
        Ok(descriptor)
    }
}

impl HostIoPread for Debuggee {
    fn pread(
        &mut self,
        descriptor: u32,
        count: usize,
        offset: u64,
        buffer: &mut [u8],
    ) -> HostIoResult<usize, Self> {
        let file = self.libraries.get(&descriptor);
        let file = file.ok_or(HostIoError::Errno(HostIoErrno::EBADF))?;
        let count = count.min(buffer.len());
        Ok(file.read_at(&mut buffer[..count], offset)?)
    }
}

impl HostIoClose for Debuggee {
    fn close(&mut self, descriptor: u32) -> HostIoResult<(), Self> {
        self.libraries.remove(&descriptor);
        Ok(())
    }
}
