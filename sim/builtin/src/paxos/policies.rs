//! The `[subject]` settings that give the engine's replicas priorities, a veto or a send limit.

use synod_adapter::ids::Node;
use synod_adapter::process::Setup;
use synod_adapter::settings::SubjectOption;
use synod_engine::options::Options;

pub(crate) const PRIORITIES: SubjectOption = SubjectOption {
    name: "priorities",
    values: &["none", "ascending", "equal"],
    doc: "The replicas' priorities for leading. With `ascending`, each replica is preferred to \
          those with lower numbers.",
};

pub(crate) const VETO: SubjectOption = SubjectOption {
    name: "veto",
    values: &["none", "r1"],
    doc: "The replica whose application does not allow it to lead.",
};

pub(crate) const PEER_WINDOW: SubjectOption = SubjectOption {
    name: "peer-window",
    values: &["none", "1", "4", "32"],
    doc: "The most accepts that a leader sends to one peer without an answer.",
};

/// Applies the scenario's settings to the options of `node`.
pub(super) fn apply(setup: &Setup, node: Node, options: &mut Options) {
    options.policy.priority = match setup.option(PRIORITIES.name) {
        Some("ascending") => node.0,
        Some("equal") => 1,
        _ => 0,
    };
    options.policy.may_lead = !(setup.option(VETO.name) == Some("r1") && node == Node(0));
    let limit = setup.option(PEER_WINDOW.name);
    options.peer_window = limit.and_then(|limit| limit.parse().ok());
}
