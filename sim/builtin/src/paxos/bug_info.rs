//! Describes the engine's injectable bugs to the simulator.

use synod_adapter::process::BugInfo;
use synod_engine::bugs::Bug;

/// Returns the descriptions of all bugs, ordered by component.
#[must_use]
pub fn all() -> Vec<BugInfo> {
    let describe = |bug: &Bug| {
        let card = bug.description();
        BugInfo {
            name: card.name,
            component: card.component,
            class: card.class,
            difficulty: card.difficulty,
            behaviour: card.behaviour,
            source: card.source,
        }
    };
    Bug::ALL.iter().map(describe).collect()
}
