//! Files that a replica has forgotten: nobody will remove them before it starts again, if anybody does.
//!
//! A process that says which files it knows is held to that when its disk is at rest: before it dies, unless
//! that is in the middle of a step, and at the end. What it means to remove later is not asked: a file is gone or
//! it is not, soon after the last failure of its disk.

use synod_adapter::ids::Node;
use synod_adapter::time::Span;
use synod_port::files::FileName;

/// Who hears that its disk failed has so long to try again.
pub(super) const RETRIED_WITHIN: Span = Span::from_millis(1000);

/// What came of looking.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Leftovers {
    /// How often a disk was looked at.
    pub looked: u64,
    /// The first file that was left behind, and by whom.
    pub first: Option<(Node, FileName)>,
}
