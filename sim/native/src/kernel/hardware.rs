//! The resources of the host that a machine holds. The rest of the kernel refers to them by id.

use std::cell::RefCell;
use std::fs::File;
use std::io::{self, Read};
use std::net::TcpStream;
use std::rc::Rc;

use super::debugger::Debugger;
use super::memory::Memory;
use super::platform::{CopiedMemory, Platform};
use super::table::{Id, Table};
use crate::error::RunnerError;

pub(crate) type SpaceId = Id<Memory>;
pub(crate) type MemoryFileId = Id<Rc<File>>;

pub(crate) struct Hardware {
    pub platform: Box<dyn Platform>,
    pub spaces: RefCell<Table<Memory>>,
    /// The memory of mapped files.
    pub files: RefCell<Table<Rc<File>>>,
    /// The standard input of the programs that the runner starts.
    pub input: RefCell<Box<dyn Read>>,
    /// The connection of a gdb that waits for the server to start.
    pub waiting_debugger: RefCell<Option<TcpStream>>,
    pub debugger: RefCell<Option<Box<Debugger>>>,
}

impl Hardware {
    pub fn new(platform: impl Platform + 'static) -> Self {
        Self::on(Box::new(platform))
    }

    fn on(platform: Box<dyn Platform>) -> Self {
        Self {
            platform,
            waiting_debugger: RefCell::default(),
            debugger: RefCell::default(),
            spaces: RefCell::default(),
            files: RefCell::default(),
            input: RefCell::new(Box::new(io::empty())),
        }
    }

    /// Copies the clock, the mapped files and the address spaces. The copy has no input and no debugger.
    pub fn copy(&self) -> Result<Self, RunnerError> {
        let mut shared = CopiedMemory::default();
        let mut copy = Self::on(self.platform.copy(&mut shared)?);
        (copy.files, copy.spaces) = (self.files.clone(), self.spaces.clone());
        for file in copy.files.get_mut().values_mut() {
            *file = shared.copy_file(file, self.platform.memory_file()?)?;
        }
        for space in copy.spaces.get_mut().values_mut() {
            *space = Memory(space.copy(&mut shared)?);
        }
        Ok(copy)
    }

    /// Returns the most memory that a copy can take, before it grows.
    pub fn resident_bytes(&self) -> u64 {
        self.spaces
            .borrow()
            .values()
            .map(|space| space.resident_bytes())
            .sum()
    }

    pub fn memory(&self, space: SpaceId) -> Memory {
        self.spaces.borrow()[space].clone()
    }

    pub fn file(&self, file: MemoryFileId) -> Rc<File> {
        self.files.borrow()[file].clone()
    }
}
