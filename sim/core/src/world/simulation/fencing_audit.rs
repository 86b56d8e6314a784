//! The fencing audit: a promise keeps out every leader that came before, whatever happens then to
//! whoever gave it, and to whoever learned what was chosen meanwhile.
//!
//! The run forks as the promise is on its way. In the fork all faults end but one, the promise's
//! [`Trial`](crate::world::pledge::Trial). Others go on, and clients write. Then those others lose their power, so
//! that nobody but their media knows what they chose, and hear the candidate. Or both sides go on, and
//! share nobody but whoever gave the promise; then the candidate's is gone. No write that was
//! acknowledged may be gone with it. A vote keeps out older leaders as well: it is tried where audits are aimed.
//!
//! Nothing here is beyond an asynchronous network, disks that keep what was synced, and the faults
//! of the run: every fork is a run that could have been.

use std::cmp::Reverse;
use std::sync::Arc;

use synod_adapter::fact::BallotPair;
use synod_adapter::ids::{FaultNumber, Node};
use synod_adapter::process::Claim;
use synod_adapter::time::{Instant, Span};
use synod_check::trace::observer::Observer;
use synod_port::files::Bytes;
use synod_scenario::choices::{FaultAt, Label, Matter, Topic};
use synod_scenario::fault::{Cut, Fault, Keep, LinkFault, Partition, Side, Spots, Who};
use synod_scenario::plan::Healing;

use super::lifecycle::HELD;
use crate::world::bookmark::Script;
use crate::world::disk::{Damage, Rot};
use crate::world::due::Port;
use crate::world::ledger::Owed;
use crate::world::machine::Death;
use crate::world::pledge::{Fence, Pledge, Trial, Word};
use crate::world::tally::Effect;
use crate::world::world::World;

/// About one promise in so many is audited, of those given while a third replica leads. Where nobody
/// else leads there is hardly anybody to keep out.
const ONE_IN: u64 = 12;

/// Where audits are aimed, each trial of a promise has one chance in so many.
const PROMISE_TRIED_ONE_IN: u64 = 4;
/// And of a vote. Votes are many, and say the same again and again.
const VOTE_TRIED_ONE_IN: u64 = 36;

impl<O: Observer> World<O> {
    /// Picks some of what is sent and keeps out a leader.
    #[inline]
    pub(in crate::world) fn note_pledge(&mut self, from: Node, to: Node, bytes: &Bytes) {
        self.watch_fence(from, bytes);
        let raises = self.aims && self.raises(from, bytes);
        let Some(word) = self.keeps_out(from, to, bytes) else {
            return;
        };
        let link = FaultAt::link(FaultNumber::NONE, from.0.into(), to.0.into());
        let links = self.network.keeps(Port(from.0.into()), Port(to.0.into()));
        let choices = &mut self.stage.choices;
        choices.about(Matter::Fault(link));
        let label = Label::link(Topic::Fence, from.0.into(), to.0.into());
        let trials = if self.aims {
            let one_in = match word {
                Word::Promise => PROMISE_TRIED_ONE_IN,
                // Its sender had promised nothing as high.
                Word::Vote if raises => 1,
                Word::Vote => VOTE_TRIED_ONE_IN,
            };
            // What few runs allow is tried whenever it can be.
            let is_rare = |trial: &Trial| word == Word::Promise && trial.costs_a_copy();
            let mut trials = Trial::within(&self.plan, links);
            trials.retain(|trial| is_rare(trial) || choices.draw(label, one_in) == 0);
            trials
        } else if choices.draw(label, ONE_IN) == 0 {
            let trials = Trial::within(&self.plan, links);
            vec![trials[choices.pick(label, trials.len())]]
        } else {
            return;
        };
        if trials.is_empty() {
            return;
        }
        self.pledge = Some(Pledge {
            word,
            from,
            to,
            trials,
            bytes: bytes.clone(),
        });
    }

    /// Whether a replica promises or votes at a higher ballot than ever before.
    fn raises(&mut self, from: Node, bytes: &Bytes) -> bool {
        let ballot = self.pledged(bytes);
        ballot.is_some_and(|ballot| self.roles.pledged(from, ballot))
    }

    /// The ballot that this promises, or votes at.
    fn pledged(&self, bytes: &Bytes) -> Option<BallotPair> {
        match self.subject.reader()?.claim(bytes) {
            Claim::Promise(promise) => Some(promise.ballot),
            Claim::Votes(ballot, _) => Some(ballot),
            _ => None,
        }
    }

    /// Looks whether a vote breaks what was pledged in this fork.
    fn watch_fence(&mut self, from: Node, bytes: &Bytes) {
        if let Some(fence) = self.fence
            && fence.by == from
            && let Some(Claim::Votes(ballot, _)) =
                self.subject.reader().map(|reader| reader.claim(bytes))
        {
            let fell = fence.fell || ballot < fence.ballot;
            self.fence = Some(Fence { fell, ..fence });
        }
    }

    /// Whether an older leader got past what was pledged in this fork.
    #[must_use]
    pub fn let_through(&self) -> bool {
        self.fence.is_some_and(|fence| fence.fell)
    }

    /// What of this keeps out a leader: a promise, and where audits are aimed a vote as well.
    pub(in crate::world) fn keeps_out(&self, from: Node, to: Node, bytes: &Bytes) -> Option<Word> {
        let reader = self.subject.reader()?;
        let word = if reader.is_promise(bytes) {
            Word::Promise
        } else if self.aims {
            Word::Vote
        } else {
            return None;
        };
        let leads = |node: &Node| ![from, to].contains(node) && self.leads(*node);
        let mut leaders = self.replicas().filter(leads).peekable();
        leaders.peek()?;
        let keeps_out = match reader.claim(bytes) {
            _ if word == Word::Promise => true,
            Claim::Votes(ballot, _) => leaders.any(|node| self.roles.acted_below(node, ballot)),
            _ => false,
        };
        keeps_out.then_some(word)
    }

    fn leads(&self, node: Node) -> bool {
        self.machines[usize::from(node.0)].runs() && self.roles.leads(node, self.stage.now)
    }

    /// A fork for this pledge; none when the subject cannot be copied, when no quorum would be left of those
    /// that have lost no copy, or when those who are left alone may have been misled in good faith.
    #[must_use]
    pub fn for_pledge(&self, pledge: &Pledge, trial: Trial) -> Option<Self> {
        let Pledge { from, to, .. } = *pledge;
        let lost = self.replicas().filter(|node| self.ledger.copy_lost(*node));
        let borne = (self.machines.len() - 1) / 2;
        if trial.costs_a_copy() && (self.ledger.copy_lost(from) || lost.count() >= borne) {
            return None;
        }
        let all = || self.replicas().collect::<Vec<Node>>();
        if trial.leaves_few() && self.owed(&all()) == Owed::Nothing {
            return None;
        }
        let mut world = self.fork()?;
        world.aims = false;
        world.branch(self.events << 9 | 1 << from.0 | 1 << to.0);
        world.fence = self.pledged(&pledge.bytes).map(|ballot| Fence {
            by: from,
            ballot,
            fell: false,
        });
        world.stage.tell_of_fork(&pledge.story(trial));
        Some(world)
    }

    /// Nothing goes wrong any more but what the pledge is put through.
    pub fn put_through(&mut self, pledge: &Pledge, trial: Trial) {
        let Pledge { from, to, .. } = *pledge;
        self.healed = true;
        if !self.script_is_done() {
            // What it does, and expects, is the run's.
            Arc::make_mut(&mut self.plan).script.clear();
            self.script = Script::default();
        }
        self.clients.stop();
        self.heal(Healing::All);
        self.network.calm(0);
        self.stage.choices.calm();
        self.begin_fault(HELD, &self.held(pledge, trial), None);
        match trial {
            Trial::Time | Trial::Succession | Trial::Bridge => {}
            Trial::DiskLoss => {
                self.lose_disk(from, FaultNumber::NONE);
                self.boot(from.0.into(), FaultNumber::NONE);
            }
            Trial::PowerLoss => self.power_cycle(from, |_| {}),
            Trial::Rot | Trial::OneRots => {
                self.power_cycle(from, |world| world.rot_promise(from, trial == Trial::Rot));
            }
            Trial::Twice => {
                let [from, to] = [from, to].map(|node| Port(node.0.into()));
                let boot = self.machines[usize::from(pledge.from.0)].boot;
                let bytes = pledge.bytes.clone();
                self.network.send(&mut self.stage, from, boot, to, bytes);
            }
        }
    }

    /// What keeps those that wait apart from the others.
    fn held(&self, pledge: &Pledge, trial: Trial) -> Fault {
        let mut apart = pledge.apart(trial);
        if trial == Trial::Succession {
            // What they do shows to clients alone.
            let led = |node: &Node| *node != pledge.from && self.leads(*node);
            apart.extend(self.replicas().filter(led));
        }
        match trial {
            Trial::Twice => {
                let others = self.replicas().filter(|node| !apart.contains(node));
                let sides = [others.collect(), apart.clone()].map(|nodes| Side {
                    replicas: vec![Who::Nodes(nodes)],
                    clients: Vec::new(),
                });
                Fault::Partition(Partition::Groups(sides.into()))
            }
            Trial::Bridge => Fault::Partition(Partition::Cut {
                cut: Cut::Bridge,
                order: self.across(pledge),
                clients: Vec::new(),
            }),
            _ => Fault::Links {
                from: Who::Nodes(apart),
                to: Who::All,
                fault: LinkFault::Clog,
            },
        }
    }

    /// The replicas in the order of a bridge: whoever gave the pledge is it, the candidate is on one side, and
    /// whoever led before on the other.
    fn across(&self, pledge: &Pledge) -> Vec<Node> {
        let both = [pledge.from, pledge.to];
        let mut others: Vec<Node> = self.replicas().collect();
        others.retain(|node| !both.contains(node));
        others.sort_by_key(|node| self.leads(*node));
        both.into_iter().chain(others).collect()
    }

    /// Whoever gave the pledge, and those on the other side of the bridge that it is: a quorum. Of an odd
    /// number of replicas it shares nobody else with the candidate's.
    #[must_use]
    pub fn beyond_bridge(&self, pledge: &Pledge) -> Vec<Node> {
        let mut order = self.across(pledge);
        let side = order.len().div_ceil(2);
        order.drain(1..side);
        order
    }

    /// What a node synced last rots, and if copies do as well, all files whose names begin with the same
    /// word.
    fn rot_promise(&mut self, node: Node, copies: bool) {
        let disk = &self.machines[usize::from(node.0)].disk;
        let Some(name) = disk.last_synced() else {
            return;
        };
        let is_part = |letter: &char| !copies || letter.is_ascii_alphabetic();
        let files: String = name.as_str().chars().take_while(is_part).collect();
        let rot = Rot {
            spots: &Spots::anywhere(u8::MAX).of(&files),
            kinds: &Damage::REVEALED,
        };
        self.rot(HELD, &[node], &rot, Effect::BitRot);
    }

    /// Whoever led before ends what is under way, and is gone then. The candidate has just a quorum: whoever
    /// gave the pledge, and of the others that run those who lack most. False when the run has ended.
    pub fn succeed(&mut self, pledge: &Pledge) -> bool {
        let (soon, _) = self.plan.cluster.knobs.election_timeout;
        if !self.run_until_answered(usize::MAX, self.stage.now + Span(soon.0 / 2)) {
            return false;
        }
        let both = [pledge.to, pledge.from];
        let mut others: Vec<Node> = self.replicas().collect();
        others.retain(|node| !both.contains(node));
        others.sort_by_key(|node| {
            let is_down = !self.machines[usize::from(node.0)].runs();
            let lag = self.holders.as_ref().map_or(0, |held| held.lag(*node));
            (is_down, self.leads(*node), Reverse(lag))
        });
        let quorum = both.into_iter().chain(others);
        let quorum: Vec<Node> = quorum.take(self.machines.len() / 2 + 1).collect();
        self.leave_alone(&quorum);
        true
    }

    /// Those who went on lose their power and come back.
    pub fn all_but_candidate_restart(&mut self, pledge: &Pledge, trial: Trial) {
        let apart = pledge.apart(trial);
        for node in self.replicas().filter(|node| !apart.contains(node)) {
            self.power_cycle(node, |_| {});
        }
        let election = self.plan.cluster.knobs.election_timeout.0;
        self.run_until_ready(self.stage.now + Span(election.0 / 2));
    }

    /// What the candidate says is heard again.
    pub fn hear_candidate(&mut self) {
        self.end_fault(HELD);
    }

    /// A node loses its power, with all that is not synced, and boots at once.
    fn power_cycle(&mut self, node: Node, meanwhile: impl FnOnce(&mut Self)) {
        let node = usize::from(node.0);
        self.die(node, Death::Power(Keep::Nothing), FaultNumber::NONE, None);
        meanwhile(self);
        self.boot(node, FaultNumber::NONE);
    }

    fn replicas(&self) -> impl Iterator<Item = Node> + use<O> {
        (0..self.plan.cluster.replicas).map(Node)
    }

    /// Runs until so many requests of checks have ended, or nothing is due until then. False when the
    /// run has ended, or its events are used up.
    pub fn run_until_answered(&mut self, asked: usize, end: Instant) -> bool {
        loop {
            let (answered, given_up) = self.answered();
            if answered + given_up >= asked || self.next_at().is_none_or(|at| at > end) {
                return true;
            }
            if !self.has_events_left() || !self.advance() {
                return false;
            }
        }
    }
}
