//! The resources of the host that a machine holds. The rest of the kernel refers to them by id.

use std::cell::RefCell;
use std::fs::File;
use std::io::{self, Read};
use std::rc::Rc;

use super::memory::Memory;
use super::platform::Platform;
use super::table::{Id, Table};

pub(crate) type SpaceId = Id<Memory>;
pub(crate) type MemoryFileId = Id<Rc<File>>;

pub(crate) struct Hardware {
    pub platform: Box<dyn Platform>,
    pub spaces: RefCell<Table<Memory>>,
    /// The memory of mapped files.
    pub files: RefCell<Table<Rc<File>>>,
    /// The standard input of the programs that the runner starts.
    pub input: RefCell<Box<dyn Read>>,
}

impl Hardware {
    pub fn new(platform: impl Platform + 'static) -> Self {
        Self {
            platform: Box::new(platform),
            spaces: RefCell::default(),
            files: RefCell::default(),
            input: RefCell::new(Box::new(io::empty())),
        }
    }

    pub fn memory(&self, space: SpaceId) -> Memory {
        self.spaces.borrow()[space].clone()
    }

    pub fn file(&self, file: MemoryFileId) -> Rc<File> {
        self.files.borrow()[file].clone()
    }
}
