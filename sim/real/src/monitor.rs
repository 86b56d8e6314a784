//! Polls each node's status, to resolve roles such as `leader` and to check expectations.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use synod_adapter::ids::Node;
use synod_host::{Admin, AdminSettings, NodeStatus};

use crate::machines::{Upstream, lock};

const INTERVAL: Duration = Duration::from_millis(30);

/// The status reports of the nodes.
#[derive(Default)]
pub struct View {
    /// The status of each node that answered the last poll.
    pub statuses: BTreeMap<Node, NodeStatus>,
    /// The node that most recently led at a new ballot. It may be down.
    pub leader: Option<Node>,
    pub leader_changes: u64,
    /// The first status of the highest epoch and version.
    pub newest: Option<NodeStatus>,
    ballots: BTreeSet<String>,
}

impl View {
    /// Returns the voters or the learners of the newest membership.
    pub fn members(&self, are_voters: bool) -> Vec<Node> {
        let members = self.newest.iter().flat_map(|status| &status.members);
        members
            .filter(|it| it.voter == are_voters)
            .map(|it| Node(it.member.0.node.0))
            .collect()
    }

    fn update(&mut self, node: Node, status: Option<NodeStatus>) {
        let Some(status) = status else {
            self.statuses.remove(&node);
            return;
        };
        if status.is_leader() && self.ballots.insert(status.ballot.clone()) {
            self.leader_changes +=
                u64::from(self.leader.replace(node).is_some_and(|old| old != node));
        }
        if self
            .newest
            .as_ref()
            .is_none_or(|it| (it.epoch, it.version) < (status.epoch, status.version))
        {
            self.newest = Some(status.clone());
        }
        self.statuses.insert(node, status);
    }
}

/// Polls `node` on a new thread, until the view is dropped. It bypasses the proxy.
pub fn watch(
    view: &Arc<Mutex<View>>,
    node: Node,
    upstream: Upstream,
    settings: AdminSettings,
) -> crate::Result {
    let (view, admin): (Weak<_>, _) = (Arc::downgrade(view), Admin::new(settings)?);
    std::thread::spawn(move || {
        loop {
            let status = upstream
                .get()
                .and_then(|address| admin.status_of(&address).ok());
            match view.upgrade() {
                Some(view) => {
                    lock(&view).update(node, status.filter(|it| it.member.0.node.0 == node.0))
                }
                None => return,
            }
            std::thread::sleep(INTERVAL);
        }
    });
    Ok(())
}
