//! The violations that a search reports, including panics of the engine.

use std::any::Any;
use std::panic::{AssertUnwindSafe, catch_unwind};

use synod_engine::ids::{Ballot, NodeId};

/// A failed check, a failed engine assertion (`Contract`), or another panic.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[non_exhaustive]
#[expect(missing_docs, reason = "each message describes its variant")]
pub enum Violation {
    #[error("contract {0}: {1}")]
    Contract(String, String),
    #[error("panic: {0}")]
    Panic(String),
    #[error("agreement: ballot {0} chose a value in slot {1}, behind the stop of its era")]
    ChosenBehindStop(Ballot, u64),
    #[error("agreement: {0} committed a value in slot {1} that no quorum accepted")]
    CommitWithoutQuorum(NodeId, u64),
    #[error("agreement: {0} committed a conflicting value in slot {1}")]
    ConflictingCommit(NodeId, u64),
    #[error("safety: ballot {0} proposes two values in slot {1}")]
    ConflictingProposal(Ballot, u64),
    #[error("safety: ballot {0} proposes in slot {1}, which its owner may not decide")]
    ProposalOutsideEra(Ballot, u64),
    #[error(
        "safety: ballot {0} proposes in slot {1} while a different value can still be chosen at \
         ballot {2}"
    )]
    UnsafeProposal(Ballot, u64, Ballot),
    #[error("claim: {0} promises ballot {1} but omits its accept of slot {2} at ballot {3}")]
    OmittedAccept(NodeId, Ballot, u64, Ballot),
    #[error("claim: {0} acknowledges slot {1} at ballot {2} without having accepted it")]
    FalseAcknowledgement(NodeId, u64, Ballot),
    #[error("claim: {0} reports a value in slot {1} as chosen, but it is not")]
    FalseChosenValue(NodeId, u64),
    #[error("claim: {0} reports slot {1} as chosen, but it is not")]
    FalseCommitIndex(NodeId, u64),
    #[error("reads: stale read at {0}: it sees {1} slots, but {2} were acknowledged earlier")]
    StaleRead(NodeId, u64, u64),
}

impl Violation {
    /// Returns the name of the failed check or assertion, which shrinking preserves.
    pub fn check(&self) -> &str {
        use Violation::*;
        match self {
            Contract(name, _) => name,
            Panic(_) => "panic",
            ChosenBehindStop(..) | CommitWithoutQuorum(..) | ConflictingCommit(..) => "agreement",
            ConflictingProposal(..) | ProposalOutsideEra(..) | UnsafeProposal(..) => "safety",
            OmittedAccept(..) | FalseAcknowledgement(..) => "claim",
            FalseChosenValue(..) | FalseCommitIndex(..) => "claim",
            StaleRead(..) => "reads",
        }
    }

    /// Decodes a panic. Its payload is only text, which `contract!` starts with `contract NAME: `.
    fn of_panic(panic: Box<dyn Any + Send>) -> Self {
        let text = panic.downcast_ref::<String>().map(String::as_str);
        let text = text.or(panic.downcast_ref().copied()).unwrap_or_default();
        let contract = text.strip_prefix("contract ");
        match contract.and_then(|rest| rest.split_once(": ")) {
            Some((name, message)) => Self::Contract(name.to_owned(), message.to_owned()),
            None => Self::Panic(text.to_owned()),
        }
    }
}

/// Runs `act` and converts a panic into a violation.
pub(crate) fn catch_violation<T>(
    act: impl FnOnce() -> Result<T, Violation>,
) -> Result<T, Violation> {
    catch_unwind(AssertUnwindSafe(act)).unwrap_or_else(|panic| Err(Violation::of_panic(panic)))
}
