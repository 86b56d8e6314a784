//! Finds the files of a program, and loads it into a new address space.

use std::sync::Arc;

use nix::errno::Errno::{self, EACCES, ELIBBAD, ELOOP, ENOENT, ENOEXEC};
use rand_chacha::rand_core::Rng;

use super::call::{Call, Outcome, Stop, require};
use super::elf_file::ElfFile;
use super::fs::inode::InodeId;
use super::fs::{content, host, lookup, mapping};
use super::hardware::SpaceId;
use super::memory::Memory;
use super::platform::{Program, Registers};
use super::{Kernel, text};
use crate::error::RunnerError;

const INTERPRETERS_MAX: usize = 4;
const FIRST_LINE_MAX: u64 = 255;

/// A program before its first instruction.
pub(super) struct LoadedProgram {
    pub space: SpaceId,
    pub registers: Registers,
    /// With the path of the binary, and the interpreters of a script among its arguments.
    pub program: Program,
}

/// Loads a program for a process that works in `directory`. The runner's own programs have no `call`.
pub(super) struct ProgramLoader<'a> {
    pub kernel: &'a mut Kernel,
    pub call: Option<&'a Call>,
    pub directory: InodeId,
}

impl ProgramLoader<'_> {
    pub fn find(&mut self, path: &str) -> Outcome<InodeId> {
        Ok(lookup::follow_from(self.kernel, self.call, self.directory, path)?.ok_or(ENOENT)?)
    }

    /// Loads `program` from the file `inode`.
    pub fn load(&mut self, inode: InodeId, mut program: Program) -> Outcome<LoadedProgram> {
        let inode = self.find_binary(inode, &mut program)?;
        let binary = self.open(inode)?;
        let loader = binary.loader_path()?.map(|path| {
            let inode = self.find(&path)?;
            self.open(inode).map_err(|stop| match stop {
                Stop::Error(ENOEXEC) => ELIBBAD.into(),
                other => other,
            })
        });
        let (loader, kernel) = (loader.transpose()?, &mut *self.kernel);
        let mut random = [0; 16];
        kernel.random.fill_bytes(&mut random);
        let platform = &kernel.hardware.platform;
        let spawned = platform.spawn(&program, &binary, loader.as_ref(), random);
        let (space, registers) = spawned.map_err(|error| match error {
            RunnerError::Execute(_, error) => {
                Stop::Error(error.raw_os_error().map_or(ENOEXEC, Errno::from_raw))
            }
            other => other.into(),
        })?;
        program.path = kernel.fs.tree.path_of(inode).unwrap_or(program.path);
        Ok(LoadedProgram {
            space: kernel.hardware.spaces.borrow_mut().add(Memory(space)),
            registers,
            program,
        })
    }

    fn check_executable(&self, inode: InodeId) -> nix::Result<()> {
        require(self.kernel.fs.tree[inode].is_file(), EACCES)?;
        self.kernel.fs.tree[inode].permits(libc::X_OK)
    }

    /// Returns the binary that runs the file `inode`, and adds the interpreters of a script to the arguments.
    fn find_binary(&mut self, mut inode: InodeId, program: &mut Program) -> Outcome<InodeId> {
        let mut script = program.path.clone();
        for _ in 0..=INTERPRETERS_MAX {
            self.check_executable(inode)?;
            let start = content::read(&mut self.kernel.fs, inode, 0, FIRST_LINE_MAX)?;
            let start = text::decode(&start);
            if start.starts_with("\x7fELF") {
                return Ok(inode);
            }
            let line = start
                .strip_prefix("#!")
                .and_then(|rest| rest.split(['\n', '\0']).next())
                .ok_or(ENOEXEC)?;
            let blank = [' ', '\t'];
            let words = line
                .trim_matches(blank)
                .splitn(2, blank)
                .map(|word| word.trim_matches(blank).to_owned());
            program.arguments.splice(..1, words.chain([script]));
            script = program.arguments[0].clone();
            require(!script.is_empty(), ENOEXEC)?;
            inode = self.find(&script)?;
        }
        Err(ELOOP.into())
    }

    fn open(&mut self, inode: InodeId) -> Outcome<ElfFile> {
        self.check_executable(inode)?;
        let fs = &mut self.kernel.fs;
        let file = match host::file_of(&*fs.tree.host, &fs.tree[inode])? {
            Some(file) => file,
            None => Arc::new(mapping::copy_of(fs, inode)?),
        };
        ElfFile::read(file, fs.tree[inode].host_path.clone())
    }
}
