//! Leaked files: files that are on a replica's disk but unknown to its process, which will
//! therefore not remove them before a restart.
//!
//! If a process lists the files that it knows, the list is compared with its idle disk before each
//! crash between steps and at the end of the run. A file that the process intends to remove later
//! counts as leaked too, except shortly after an I/O error.

use synod_adapter::ids::Node;
use synod_adapter::time::Span;
use synod_port::files::FileName;

/// The time that a process gets to retry an operation after an I/O error.
pub(super) const RETRIED_WITHIN: Span = Span::from_millis(1000);

/// The results of the checks for leaked files.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct LeakedFiles {
    /// The number of times that a disk was checked.
    pub looked: u64,
    /// The first leaked file, with its replica.
    pub first: Option<(Node, FileName)>,
}
