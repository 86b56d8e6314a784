//! Findings that the HTML report shows above its diagrams: where progress stopped, and the illegal
//! transition of a non-linearizable history.
//!
//! They are stored in [`Page::figures`] under reserved names, because a new field in [`Page`] would
//! break existing struct literals. `app/data.js` uses the same names.

use crate::page::model::{EventPosition, Page};

const STALL: &str = "diagnosis: stall";
const STATE: &str = "diagnosis: state";
const OBSERVED: &str = "diagnosis: observed";
const ALLOWED: &str = "diagnosis: allowed";

impl Page {
    /// Moves the violation of a liveness failure to `at`, where progress stopped. `description` is
    /// a clause that says what happened there. Call this before [`Page::narrow`].
    pub fn set_stall(&mut self, at: EventPosition, description: String) {
        self.violation = Some(at);
        self.figures.push((STALL.to_owned(), description));
    }

    /// Describes the step that breaks linearizability: the model's `state` after the longest
    /// partial linearization, the operation and result that a client `observed`, and the result
    /// that is `allowed` in that state.
    pub fn set_illegal_transition(&mut self, state: String, observed: String, allowed: String) {
        let parts = [(STATE, state), (OBSERVED, observed), (ALLOWED, allowed)];
        let figures = parts.map(|(name, text)| (name.to_owned(), text));
        self.figures.extend(figures);
    }

    pub(super) fn has_stall(&self) -> bool {
        self.figures.iter().any(|(name, _)| name == STALL)
    }
}
