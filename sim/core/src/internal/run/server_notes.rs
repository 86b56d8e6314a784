//! Notes that name the keys with which a server file can declare a failure as the server's known behaviour.

use synod_adapter::ids::Node;
use synod_check::verdict::TestOracle;

use super::state::Run;
use crate::world::quorum_audit::format_nodes;

impl<J: TestOracle> Run<J> {
    /// Returns the note for a stall in which only `healed` could serve.
    pub(super) fn note_on_partial_heal(&self, healed: &[Node]) -> Option<String> {
        let is_partial = (1..usize::from(self.plan.cluster.replicas)).contains(&healed.len());
        (is_partial && self.world.platform().lists_tolerated_faults).then(|| {
            format!(
                "the heal left only {}; if the server needs other replicas or an operator, set `needs` or \
                 `operator.recover` in its file",
                format_nodes(healed)
            )
        })
    }

    /// Returns the note for a stall of `quorum` after all replicas have lost power.
    pub(super) fn note_on_outage(&self, quorum: &[Node]) -> Option<String> {
        let platform = self.world.platform();
        let may_need_operator =
            platform.lists_tolerated_faults && !platform.has_recovery_command && quorum.len() > 1;
        self.note_on_partial_heal(quorum).or_else(|| {
            may_need_operator.then(|| {
                "if the server needs an operator after an outage, set `operator.recover` in its file"
                    .to_owned()
            })
        })
    }

    /// Returns the note for a violated assertion of `node`.
    pub(super) fn note_on_assertion(&self, node: Node) -> Option<String> {
        let has_disk_fault = self.world.injected_faults().excuses_halt(node);
        (has_disk_fault && self.world.platform().lists_tolerated_faults).then(|| {
            format!(
                "{node} has had a disk fault; if that is meant to reach this assertion, list it in \
                 `disk-fault-assertions`"
            )
        })
    }
}
