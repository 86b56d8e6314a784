//! The operator, which makes the plan's membership changes one at a time.

use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex, mpsc};
use std::time::Duration;

use synod_adapter::ids::Node;
use synod_host::{Address, Admin, MemberEdit, NodeStatus};

use crate::Result;
use crate::machines::{Machine, lock, name};

const RETRY: Duration = Duration::from_millis(100);

/// A change, with its roles resolved. `None` keeps a set as it is.
#[derive(Default)]
pub struct Goal {
    pub voters: Option<Vec<Node>>,
    pub learners: Option<Vec<Node>>,
    pub add: Vec<Node>,
    pub remove: Vec<Node>,
    /// The machines to wipe first. Each member whose disk is lost gets a replacement.
    pub wipe: Vec<Node>,
    pub force: bool,
}

/// The state of the operator's thread.
pub struct Operator {
    pub admin: Admin,
    pub machines: Arc<Mutex<Vec<Machine>>>,
    pub is_over: Arc<AtomicBool>,
}

/// Whether a majority of `voters` keeps its disk if `node` loses it.
pub fn can_lose(machines: &[Machine], voters: &[Node], node: Node) -> bool {
    let intact = voters
        .iter()
        .filter(|it| **it != node && !machines[usize::from(it.0)].is_lost);
    intact.count() > voters.len() / 2
}

fn members(leader: &NodeStatus, are_voters: bool) -> Vec<Node> {
    let members = leader.members.iter().filter(|it| it.voter == are_voters);
    members.map(|it| Node(it.member.0.node.0)).collect()
}

impl Operator {
    /// Pursues each goal until it is reached or the run is over. Returns why goals were not reached.
    pub fn run(mut self, goals: &mpsc::Receiver<Goal>) -> Vec<String> {
        let mut missed = Vec::new();
        for mut goal in goals {
            let mut problem = Some("the run ended first".to_owned());
            while problem.is_some() && !self.is_over.load(Relaxed) {
                problem = self
                    .attempt(&mut goal, &mut missed)
                    .err()
                    .map(|error| error.to_string());
                std::thread::sleep(RETRY * u32::from(problem.is_some()));
            }
            missed.extend(problem.map(|problem| format!("a membership change: {problem}")));
        }
        missed
    }

    fn attempt(&mut self, goal: &mut Goal, missed: &mut Vec<String>) -> Result {
        let (_, leader) = self.admin.leader()?;
        let (old_voters, old_learners) = (members(&leader, true), members(&leader, false));
        for node in std::mem::take(&mut goal.wipe) {
            let mut machines = lock(&self.machines);
            if can_lose(&machines, &old_voters, node) {
                machines[usize::from(node.0)].wipe()?;
            } else {
                missed.push(format!("replacing {node}: no majority would keep its disk"));
            }
        }
        let mut voters = [goal.voters.as_deref().unwrap_or(&old_voters), &goal.add].concat();
        let kept_learners = if goal.voters.is_some() {
            &[][..]
        } else {
            &old_learners
        };
        let mut learners = goal.learners.as_deref().unwrap_or(kept_learners).to_vec();
        voters.retain(|node| !goal.remove.contains(node));
        learners.retain(|node| !goal.remove.contains(node) && !voters.contains(node));
        if voters.is_empty() {
            missed.push("a membership change: it leaves no voter".to_owned());
            return Ok(());
        }

        let wanted = [&voters[..], &learners].concat();
        let leaving = old_voters
            .iter()
            .chain(&old_learners)
            .filter(|node| !wanted.contains(node));
        let mut edits: Vec<_> = leaving
            .map(|node| MemberEdit::Remove(name(*node)))
            .collect();
        let mut renewed = Vec::new();
        for &node in &wanted {
            let (is_member, (address, is_lost)) =
                (leader.member_at(name(node)).is_some(), self.machine(node));
            if is_lost || !is_member {
                self.make_new_member(node, &address, &leader)?;
                renewed.push(node);
                edits.extend(is_member.then(|| MemberEdit::Replace(name(node), address.clone())));
            }
            match (
                voters.contains(&node),
                old_voters.contains(&node),
                is_member,
            ) {
                (true, false, _) => edits.push(MemberEdit::AddVoter(address)),
                (false, true, _) | (false, _, false) => edits.push(MemberEdit::AddLearner(address)),
                _ => {}
            }
        }
        self.admin.change_members(&edits, goal.force)?;
        renewed
            .into_iter()
            .for_each(|node| lock(&self.machines)[usize::from(node.0)].is_lost = false);
        Ok(())
    }

    fn machine(&self, node: Node) -> (Address, bool) {
        let machine = &lock(&self.machines)[usize::from(node.0)];
        (machine.address.clone(), machine.is_lost)
    }

    /// Succeeds once `node` runs a member that waits to be added, or that an earlier attempt added.
    /// A machine whose node has exited, because it was removed or has no data, is formatted again.
    fn make_new_member(&self, node: Node, address: &Address, leader: &NodeStatus) -> Result {
        {
            let machine = &mut lock(&self.machines)[usize::from(node.0)];
            if machine.has_exited {
                machine.renew()?;
            }
        }
        let status = self.admin.status_of(address)?;
        if status.standing == "joining"
            || leader.members.iter().any(|it| it.member == status.member)
        {
            Ok(())
        } else {
            Err(format!("{node} still runs a removed member").into())
        }
    }
}
