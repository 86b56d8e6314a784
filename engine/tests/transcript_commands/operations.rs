//! The transcript commands for leadership, policies, status and digests.
//!
//! | command | effect |
//! |---|---|
//! | `idle MS` | Waits and settles in steps of 10 ms. |
//! | `cut NODE NODE` | Makes `idle` drop the messages between two nodes. `uncut` ends all cuts. |
//! | `notifications` | Shows the nodes' notifications from now on. |
//! | `status NODE` | Shows a node's status. |
//! | `transfer NODE [TARGET]` | Asks NODE to hand over. |
//! | `campaign NODE`, `snapshot NODE` | Passes the operator's input. |
//! | `policy NODE [NAME=VALUE]...` | Sets the default policy with these changes, also for later boots. |
//! | `restart NODE [NAME=VALUE]...` | Boots a node with other options. |
//! | `alone NODE SESSION SEQUENCE TEXT`, `last ...` | Like `apply`, with a placement. |
//! | `diverge NODE TEXT` | Appends TEXT to one node's state, bypassing the log. |

use synod_engine::ids::{ClientAddr, NodeId, Sequence, SessionId};
use synod_engine::leadership::{Placement, Policy};
use synod_engine::message::Request;
use synod_engine::time::Span;

use super::{TestCluster, index, number};

/// The state that only these commands need.
#[derive(Default)]
pub struct Operations {
    shows_notifications: bool,
    cuts: Vec<[NodeId; 2]>,
}

fn node_id(word: &str) -> NodeId {
    NodeId(index(word) as u8)
}

fn policy(settings: &[&str]) -> Policy {
    let mut policy = Policy::default();
    for setting in settings {
        match setting.split_once('=').expect("a setting with a value") {
            ("priority", value) => policy.priority = number(value),
            ("may-lead", value) => policy.may_lead = value == "yes",
            ("snapshots", value) => policy.takes_snapshots = value == "yes",
            ("refuses", nodes) => policy.refuses = nodes.split(',').map(node_id).collect(),
            ("data", text) => policy.data = text.as_bytes().into(),
            ("payload", value) => policy.payload = number(value).into(),
            _ => panic!("no such policy: {setting}"),
        }
    }
    policy
}

impl TestCluster {
    /// Runs one of this module's commands.
    pub fn run_operation(&mut self, words: &[&str]) {
        match *words {
            ["idle", ms] => self.idle(ms.parse().expect("milliseconds")),
            ["cut", one, other] => self.operations.cuts.push([one, other].map(node_id)),
            ["uncut"] => self.operations.cuts.clear(),
            ["notifications"] => self.operations.shows_notifications = true,
            ["status", node] => {
                let replica = self.hosts[index(node)].replica.as_ref();
                let status = replica.expect("the node is running").status(self.now);
                self.out += &format!("  {}\n", status.to_string().replace('\n', "\n    "));
            }
            ["transfer", node, ref target @ ..] => {
                let target = target.first().copied().map(node_id);
                self.operate(node, |it, now, _| it.transfer_leadership(now, target));
            }
            ["campaign", node] => self.step(index(node), |it, now, fx| it.on_campaign(now, fx)),
            ["snapshot", node] => self.step(index(node), |replica, now, fx| {
                replica.on_snapshot(fx);
                replica.compare_digests(now, fx);
            }),
            ["policy", node, ref settings @ ..] => {
                self.hosts[index(node)].options.policy = policy(settings);
                self.step(index(node), |replica, now, _| {
                    let result = replica.set_policy(now, policy(settings));
                    result.expect("the policy is valid");
                });
            }
            ["restart", node, ref settings @ ..] => self.restart(node, settings),
            [kind @ ("alone" | "last"), node, session, sequence, text] => {
                let placement = match kind {
                    "alone" => Placement::Alone,
                    _ => Placement::AloneAndLast,
                };
                let request = Request::Apply {
                    session: SessionId(session.parse().expect("a session")),
                    sequence: Sequence(number(sequence).into()),
                    answered_below: Sequence(0),
                    operation: text.as_bytes().into(),
                };
                self.step(index(node), |replica, now, fx| {
                    replica.submit(now, ClientAddr(0), request, placement, fx);
                });
            }
            ["diverge", node, text] => self.step(index(node), |replica, _, _| {
                replica.corrupt_state(|state| state.0.extend_from_slice(text.as_bytes()));
            }),
            _ => panic!("no such command: {}", words.join(" ")),
        }
    }

    fn idle(&mut self, millis: u64) {
        for _ in 0..millis / 10 {
            self.run("wait 10");
            loop {
                (0..self.hosts.len()).for_each(|node| self.sync(node));
                let Some((from, to, frame)) = self.wire.pop_front() else {
                    break;
                };
                let cuts = &self.operations.cuts;
                if !cuts.contains(&[from, to]) && !cuts.contains(&[to, from]) {
                    self.deliver(from, to, frame);
                }
            }
        }
    }

    fn restart(&mut self, node: &str, settings: &[&str]) {
        let host = &mut self.hosts[index(node)];
        for setting in settings {
            let (name, value) = setting.split_once('=').expect("a setting with a value");
            let value: u64 = value.parse().expect("a number");
            match name {
                "peer-window" => host.options.peer_window = Some(value as usize),
                "stuck" => host.options.stuck_timeout = Some(Span::from_millis(value)),
                "aborts" => host.options.aborts_requests = value > 0,
                "snapshot" => host.config.snapshot_slots = value,
                _ => panic!("no such option: {name}"),
            }
        }
        self.run(&format!("boot {node}"));
    }

    /// Outputs the notifications of the node's last step, and stops the node if it has halted.
    pub fn report_operations(&mut self, node: usize) {
        let host = &mut self.hosts[node];
        let (me, Some(replica)) = (host.config.node, &mut host.replica) else {
            return;
        };
        for notification in replica.drain_notifications() {
            if self.operations.shows_notifications {
                self.out += &format!("  {me} notifies {notification:?}\n");
            }
        }
        if let Some(cause) = replica.halt_cause() {
            self.out += &format!("  {me} halts: {cause}\n");
            (host.replica, host.fx) = (None, Default::default());
        }
    }
}
