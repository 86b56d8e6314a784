//! All that a subject assumes of its surroundings, as one value.

use crate::contract::{Clocks, Disks, Links};
use crate::process::{Setup, Subject};

/// All that a subject assumes.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Contract {
    /// Of the links between its replicas.
    pub links: Links,
    /// Of their disks.
    pub disks: Disks,
    /// Of their clocks.
    pub clocks: Clocks,
}

impl Contract {
    /// What this subject declares.
    #[must_use]
    pub fn of(subject: &dyn Subject) -> Self {
        Self {
            links: subject.links(),
            disks: subject.disks(),
            clocks: subject.clocks(),
        }
    }
}

/// What of its declarations no cluster of this setup can keep.
#[must_use]
pub fn impossible(subject: &dyn Subject, setup: &Setup) -> Option<String> {
    let (atomic, sector) = (subject.disks().atomic, Disks::ANY.atomic);
    if atomic == 0 || !atomic.is_multiple_of(sector) {
        return Some(format!(
            "`Subject::disks` has {atomic} bytes written whole, and disks write sectors of {sector}"
        ));
    }
    let replicas = setup.replicas;
    let mut quorums = subject.quorums(setup).into_iter();
    let quorum =
        quorums.find(|quorum| quorum.is_empty() || quorum.iter().any(|node| node.0 >= replicas))?;
    Some(format!(
        "`Subject::quorums` has {quorum:?}, and a quorum is one or more of Node(0) to Node({})",
        replicas - 1
    ))
}
