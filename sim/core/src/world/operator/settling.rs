//! Decides when the members of an unmodified server have had time to learn of each other.

use synod_adapter::time::{Instant, Span};

use crate::world::cluster::DynCluster;
use crate::world::faults::old_copies;

/// The time that a cluster gets to settle, in maximum election timeouts.
const SETTLING_ELECTIONS: u64 = 2;

/// The current period in which no fault acts, and all intact members run.
#[derive(Clone, Debug, Default)]
pub(super) struct Settling {
    since: Instant,
    /// The sum of those members' boot counts.
    boots: u32,
}

impl Settling {
    pub const fn restart(&mut self, now: Instant) {
        self.since = now;
    }

    /// Returns whether the period is long enough. If so, records that each member knows the others' boots.
    pub fn is_settled(&mut self, cluster: &mut DynCluster<'_>) -> bool {
        let members = cluster.membership.log.latest().members();
        let intact = Vec::from_iter(
            members
                .filter(|it| cluster.budget().is_intact(*it))
                .map(|it| it.node),
        );
        let (boots, now) = (
            intact.iter().map(|it| cluster.machines[*it].boot).sum(),
            cluster.ctx.now,
        );
        if std::mem::replace(&mut self.boots, boots) != boots
            || !cluster.machines.are_serving(&intact)
        {
            self.restart(now);
        }
        let elections = SETTLING_ELECTIONS * u64::from(cluster.config.subject.patience());
        let needed = Span(cluster.config.max_election_timeout().0 * elections);
        if now < self.since.max(cluster.nemesis.last_disturbance(now)) + needed {
            return false;
        }
        let boots = Vec::from_iter(
            intact
                .iter()
                .filter_map(|it| old_copies::current_boot(cluster, *it)),
        );
        for node in intact {
            cluster.membership.view_mut(node).boots.store(&boots);
        }
        true
    }
}
