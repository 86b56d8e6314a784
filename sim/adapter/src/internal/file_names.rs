//! Maps the names on a simulated disk to those that an engine uses.

use std::fmt;

use crate::{FileName, Subject};

/// The names by which one engine knows its files.
///
/// A name on the simulated disk has at most 23 bytes, so the runner of an unmodified server shortens
/// longer ones around a hash. For example, `0000000000000001-0000000000000002.snap` may be stored as
/// `000000000~Xk3f9aQz.snap`. Scenarios and reports use the long name. The default value is for an
/// engine that uses the names on the disk.
#[derive(Clone, Copy, Default)]
pub struct FileNames {
    /// The engine, if it has a runner.
    engine: Option<&'static dyn Subject>,
    free_prefix: Option<&'static str>,
}

impl FileNames {
    /// Returns the names of `engine`.
    pub fn of(engine: &'static dyn Subject) -> Self {
        Self {
            engine: engine.runner().map(|_| engine),
            free_prefix: engine.reader().and_then(|it| it.free_file_prefix()),
        }
    }

    /// Returns whether the engine only keeps `file` for reuse.
    pub fn is_free(self, file: FileName) -> bool {
        (self.free_prefix).is_some_and(|prefix| file.as_str().starts_with(prefix))
    }

    /// Returns the engine's own name for `file`, without a directory, if it has names of its own.
    pub fn real(self, file: FileName) -> Option<String> {
        self.engine?.runner()?.real_name(file)
    }

    /// Returns the name of `file` for a user to read.
    pub fn shown(self, file: FileName) -> String {
        self.real(file).unwrap_or_else(|| file.to_string())
    }

    fn engine_name(self) -> Option<&'static str> {
        self.engine.map(Subject::name)
    }
}

/// The catalog gives each engine a unique name.
impl PartialEq for FileNames {
    fn eq(&self, other: &Self) -> bool {
        self.engine_name() == other.engine_name()
    }
}

impl Eq for FileNames {}

impl fmt::Debug for FileNames {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("FileNames")
            .field(&self.engine_name())
            .finish()
    }
}
