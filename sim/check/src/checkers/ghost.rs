//! The `ghost` check: a reference model of Multi-Paxos, of which the run must be a legal execution.
//!
//! The model works out by itself which values are *chosen*: a value is chosen in a slot when a
//! majority has a durable accept for it at one ballot. Other checkers query the result. The model
//! checks that:
//!
//! - a ballot has at most one value per slot;
//! - once a value is chosen, no higher ballot has another value in that slot;
//! - a replica commits and applies only chosen values;
//! - a replica leads only after a majority has durably promised its ballot or a higher one;
//! - a replica accepts only at a ballot that has a leader and is not below its own promise;
//! - a restarted replica's promise is at least the ballot of its durable accepts;
//! - no chosen value depends on an accept that a replica lost to log corruption.
//!
//! **Needs:** a disk reader, which shares no code with the engine. A message reader adds the
//! promises and proposals that were sent. Instrumentation events are checked but never trusted:
//! none of them makes a value proposed, accepted or chosen.
//!
//! **Exceptions:** An accept made before a higher promise may reach the disk after that promise.
//! The model therefore compares the order of the two on disk only across restarts, and the
//! `promises` check covers a single boot. Membership is fixed: a quorum is a majority of all
//! replicas.

use synod_adapter::fact::Fact;
use synod_adapter::ids::Node;
use synod_adapter::process::{Claim, Durable};

use crate::checkers::chunked::Chunked;
use crate::checkers::grants::Grants;
use crate::checkers::signal::{BallotWord, Finding, Hears, Signal, of_node};
use crate::checkers::tallies::{Refused, Tallies, Tally};

/// The chosen value of a slot.
#[derive(Clone, Copy, Default, Debug)]
struct Chosen {
    /// The lowest ballot at which a majority accepted the value, or `NONE` if no value is chosen.
    ballot: BallotWord,
    value: u64,
}

/// The acceptor state of one replica.
#[derive(Clone, Copy, Default, Debug)]
struct Acceptor {
    /// The highest durable promise.
    promised: BallotWord,
    /// The highest ballot of a durable accept.
    voted: BallotWord,
    /// The in-memory promise in the current boot, according to instrumentation events.
    memory: BallotWord,
    /// The lowest ballot that a newly durable accept may have: the durable promise at the end of
    /// this boot's recovery. `None` during recovery.
    floor: Option<BallotWord>,
    /// The first `floor` since power-on. It bounds every accept that is still in the page cache,
    /// and becomes the `floor` at a power loss.
    first_floor: Option<BallotWord>,
    /// The accepts that the replica may have lost in its last completed repair.
    repaired: Option<Repaired>,
    /// Set while the replica has reported a corrupt log but not yet the end of the repair.
    repairs: Option<Said>,
    /// Whether the replica reported, at the start of the repair, that all lost accepts were in
    /// chosen slots.
    told: bool,
    /// The end (exclusive) of a snapshot that became durable during the unfinished repair.
    repair_snapshot: Option<u64>,
}

/// Whether a repair began in the current boot or in an earlier one.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Said {
    Now,
    Before,
}

/// The accepts that a repaired replica may have lost: those below `ballot` in slots from `from` on.
#[derive(Clone, Copy, Debug)]
struct Repaired {
    ballot: BallotWord,
    from: u64,
    /// Whether the repair may instead have kept all of these accepts. They then still count towards
    /// a quorum.
    perhaps: bool,
}

/// The Multi-Paxos reference model.
#[derive(Clone, Debug)]
pub struct Ghost {
    acceptors: Vec<Acceptor>,
    chosen: Chunked<Chosen>,
    tallies: Tallies,
    grants: Grants,
    /// The first slot that is not known to be chosen.
    chosen_below: u64,
    /// The ballots at which a replica became leader, sorted.
    led: Vec<BallotWord>,
    /// Whether there is a disk reader. Without one, no value is ever known to be chosen.
    media: bool,
    /// Whether the latest durable accept was already on that replica's disk.
    is_rewritten: bool,
    checked: u64,
}

/// The check's name in verdicts and on the command line.
pub const NAME: &str = "ghost";

/// The kinds of signals that the reference model subscribes to.
pub const HEARS: Hears = Hears::BOOTS
    .and(Hears::MEDIA)
    .and(Hears::CLAIMS)
    .and(Hears::HEARD)
    .and(Hears::BALLOTS)
    .and(Hears::VOTED)
    .and(Hears::CHOSEN)
    .and(Hears::APPLIED);

impl Ghost {
    /// Creates the model of a cluster of `replicas` replicas. `media` is whether a disk reader will
    /// report durable accepts and promises.
    #[must_use]
    pub fn new(replicas: u8, media: bool) -> Self {
        Self {
            acceptors: vec![Acceptor::default(); usize::from(replicas)],
            chosen: Chunked::default(),
            tallies: Tallies::default(),
            grants: Grants::new(replicas),
            chosen_below: 0,
            led: Vec::new(),
            media,
            is_rewritten: false,
            checked: 0,
        }
    }

    /// Returns whether there is a disk reader, so that the model knows which values are chosen.
    #[must_use]
    pub const fn reads_media(&self) -> bool {
        self.media
    }

    /// Returns the hash of the value that is chosen in `slot`.
    #[must_use]
    pub fn chosen(&self, slot: u64) -> Option<u64> {
        self.chosen
            .get(slot)
            .filter(|chosen| chosen.ballot > BallotWord::NONE)
            .map(|chosen| chosen.value)
    }

    /// Returns the first slot that is not chosen.
    #[must_use]
    pub const fn chosen_below(&self) -> u64 {
        self.chosen_below
    }

    /// Returns the highest durable promise of `node`.
    #[must_use]
    pub fn promised(&self, node: Node) -> BallotWord {
        self.acceptors
            .get(usize::from(node.0))
            .map_or(BallotWord::NONE, |acceptor| acceptor.promised)
    }

    /// Returns whether the latest durable accept was a rewrite of one already on that replica's
    /// disk.
    #[must_use]
    pub const fn is_rewritten(&self) -> bool {
        self.is_rewritten
    }

    /// Returns the proposals and durable accepts of all slots.
    #[must_use]
    pub const fn tallies(&self) -> &Tallies {
        &self.tallies
    }

    /// Returns the promises that were sent.
    #[must_use]
    pub const fn grants(&self) -> &Grants {
        &self.grants
    }

    /// Returns the number of steps checked so far.
    #[must_use]
    pub const fn checked(&self) -> u64 {
        self.checked
    }

    /// Returns the model's approximate heap usage in bytes.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        self.chosen.bytes()
            + self.tallies.bytes()
            + self.grants.bytes()
            + (self.led.len() * size_of::<BallotWord>()) as u64
    }

    /// Applies a signal to the model.
    ///
    /// # Errors
    /// Returns the violation message if the signal is not a legal step of Multi-Paxos.
    pub fn hear(&mut self, signal: &Signal<'_>) -> Finding {
        match *signal {
            Signal::Boot(node) => {
                let acceptor = of_node(&mut self.acceptors, node)?;
                (acceptor.memory, acceptor.floor) = (BallotWord::NONE, None);
                acceptor.repairs = acceptor.repairs.map(|_| Said::Before);
                self.grants.booted(node);
                Ok(())
            }
            Signal::Ready(node) => {
                let acceptor = of_node(&mut self.acceptors, node)?;
                acceptor.floor = Some(acceptor.promised);
                acceptor.first_floor = acceptor.first_floor.or(acceptor.floor);
                if acceptor.repairs == Some(Said::Before) {
                    self.close_earlier_repair(node)
                } else {
                    Ok(())
                }
            }
            Signal::PowerLost(node) => {
                // A surviving unsynced record may stem from any boot since power-on.
                let acceptor = of_node(&mut self.acceptors, node)?;
                acceptor.floor = acceptor.first_floor.take();
                Ok(())
            }
            Signal::Durable(node, Durable::Promise(ballot)) => {
                let acceptor = of_node(&mut self.acceptors, node)?;
                acceptor.promised = acceptor.promised.max(BallotWord::of(*ballot));
                Ok(())
            }
            Signal::Durable(node, Durable::Snapshot { below }) => {
                let acceptor = of_node(&mut self.acceptors, node)?;
                if acceptor.repairs.is_some() {
                    acceptor.repair_snapshot = Some(*below);
                }
                Ok(())
            }
            Signal::Durable(
                node,
                Durable::Vote {
                    slot,
                    ballot,
                    value,
                },
            ) => self.vote(node, *slot, BallotWord::of(*ballot), *value),
            Signal::Claim(node, Claim::Promise(promise)) => {
                self.grants.sent(node, promise);
                Ok(())
            }
            Signal::Heard(node, from, promise) => {
                self.grants.heard(node, from, promise);
                Ok(())
            }
            Signal::Claim(
                node,
                Claim::Proposal {
                    ballot,
                    slot,
                    value,
                },
            ) => self
                .propose(node, "proposed", *slot, BallotWord::of(*ballot), *value)
                .map(|_| ()),
            Signal::Fact(node, fact) => self.fact(node, fact),
            _ => Ok(()),
        }
    }

    /// Records an accept that became durable.
    fn vote(&mut self, node: Node, slot: u64, ballot: BallotWord, value: u64) -> Finding {
        let acceptor = of_node(&mut self.acceptors, node)?;
        acceptor.voted = acceptor.voted.max(ballot);
        // A repair rewrites the intact part of the log, including old accepts that were not yet
        // durable.
        let floor = acceptor.floor.filter(|_| acceptor.repairs.is_none());
        let quorum = self.acceptors.len() as u32 / 2 + 1;
        let tally = self.propose(node, "accepted", slot, ballot, value)?;
        let bit = 1 << node.0;
        let (before, voters) = (tally.voters, tally.voters | bit);
        tally.voters = voters;
        self.is_rewritten = voters == before;
        if self.is_rewritten {
            return Ok(());
        }
        if voters.count_ones() >= quorum {
            self.rests_on_nothing_lost(slot, ballot, voters, quorum)?;
            self.choose(slot, ballot, value)?;
        }
        match floor {
            Some(floor) if ballot < floor => Err(format!(
                "{node} accepted slot {slot} at ballot {ballot}, although it had promised the \
                 higher ballot {floor} before it restarted"
            )),
            _ => Ok(()),
        }
    }

    /// Checks that `voters` is still a quorum without the replicas that may have lost this accept
    /// in a repair.
    fn rests_on_nothing_lost(
        &self,
        slot: u64,
        ballot: BallotWord,
        voters: u64,
        quorum: u32,
    ) -> Finding {
        let nodes = (0..).map(Node).take(self.acceptors.len());
        let has_lost = |node: &Node| {
            let lost = self.lost(*node, slot, ballot);
            voters >> node.0 & 1 == 1 && lost.is_some_and(|lost| !lost.perhaps)
        };
        let lost: Vec<Node> = nodes.filter(has_lost).collect();
        match lost.first() {
            Some(first) if voters.count_ones() - (lost.len() as u32) < quorum => Err(format!(
                "slot {slot} was chosen at ballot {ballot} by a quorum that depends on an accept \
                 that {first} may have lost when its log was corrupted"
            )),
            _ => Ok(()),
        }
    }

    /// Records that a value was proposed or durably accepted, and returns the tally of its ballot.
    /// `verb` names the action in a violation message.
    fn propose(
        &mut self,
        node: Node,
        verb: &str,
        slot: u64,
        ballot: BallotWord,
        value: u64,
    ) -> Result<&mut Tally, String> {
        self.checked += 1;
        self.goes_with_what_is_chosen(node, verb, slot, ballot, value)?;
        self.tallies
            .entry(slot, ballot, value)
            .map_err(|refused| match refused {
                Refused::OutOfReach => {
                    format!(
                        "{node} {verb} a value for slot {slot}, which is beyond any slot that a \
                         run can reach"
                    )
                }
                Refused::AnotherValue => second_value(node, verb, slot, ballot),
            })
    }

    /// Checks that a ballot above the one at which the slot was chosen carries the chosen value.
    fn goes_with_what_is_chosen(
        &self,
        node: Node,
        verb: &str,
        slot: u64,
        ballot: BallotWord,
        value: u64,
    ) -> Finding {
        match self.chosen.get(slot) {
            Some(chosen)
                if chosen.ballot > BallotWord::NONE
                    && ballot > chosen.ballot
                    && value != chosen.value =>
            {
                Err(format!(
                    "{node} {verb} a value for slot {slot} at ballot {ballot}, but a different \
                     value was already chosen at ballot {}",
                    chosen.ballot
                ))
            }
            _ => Ok(()),
        }
    }

    /// Records that a majority has durably accepted `value` at `ballot`.
    fn choose(&mut self, slot: u64, ballot: BallotWord, value: u64) -> Finding {
        let Some(chosen) = self.chosen.entry(slot) else {
            return Ok(());
        };
        let first = chosen.ballot == BallotWord::NONE;
        if !first && chosen.value != value {
            return Err(format!(
                "two different values were chosen for slot {slot}, at ballot {} and at ballot \
                 {ballot}",
                chosen.ballot
            ));
        }
        if !first && chosen.ballot <= ballot {
            return Ok(());
        }
        *chosen = Chosen { ballot, value };
        if let Some(other) = self
            .tallies
            .of(slot)
            .iter()
            .find(|tally| tally.ballot > ballot && tally.value != value)
        {
            return Err(format!(
                "a value was chosen for slot {slot} at ballot {ballot}, but a different value had \
                 been proposed at the higher ballot {}",
                other.ballot
            ));
        }
        while self.chosen(self.chosen_below).is_some() {
            self.chosen_below += 1;
        }
        Ok(())
    }

    /// Checks an instrumentation event.
    fn fact(&mut self, node: Node, fact: &Fact) -> Finding {
        match *fact {
            Fact::Recovered {
                promised,
                chosen_below,
                ..
            } => self.recovered(node, BallotWord::of(promised), chosen_below),
            Fact::Promised(ballot) => {
                let acceptor = of_node(&mut self.acceptors, node)?;
                acceptor.memory = acceptor.memory.max(BallotWord::of(ballot));
                Ok(())
            }
            Fact::Voted {
                slot,
                ballot,
                value,
            } => self.cast(node, slot, BallotWord::of(ballot), value),
            Fact::Led(ballot) => self.lead(node, BallotWord::of(ballot)),
            Fact::Chosen { slot, value } => self.learned(node, slot, value, "committed"),
            Fact::Applied { slot, value, .. } => self.learned(node, slot, value, "applied"),
            Fact::Repairs { is_chosen } => {
                let finding = match of_node(&mut self.acceptors, node)?.repairs {
                    Some(Said::Before) => self.close_earlier_repair(node),
                    Some(Said::Now) | None => Ok(()),
                };
                let acceptor = of_node(&mut self.acceptors, node)?;
                (acceptor.repairs, acceptor.told) = (Some(Said::Now), is_chosen);
                finding
            }
            Fact::Repaired { ballot, below } => self.repaired(node, BallotWord::of(ballot), below),
            Fact::Campaigned(_)
            | Fact::SteppedDown(_)
            | Fact::FellBack
            | Fact::Resumed
            | Fact::FoundDamage(_)
            | Fact::Decided { .. }
            | Fact::Installed { .. }
            | Fact::Executed { .. } => Ok(()),
        }
    }

    fn recovered(&mut self, node: Node, promised: BallotWord, chosen_below: u64) -> Finding {
        let acceptor = of_node(&mut self.acceptors, node)?;
        acceptor.memory = promised;
        if !self.media {
            return Ok(());
        }
        self.checked += 1;
        if promised < acceptor.voted {
            return Err(format!(
                "{node} restarted with a promise of ballot {promised}, although it had accepted a \
                 value at the higher ballot {}",
                acceptor.voted
            ));
        }
        if chosen_below > self.chosen_below {
            return Err(format!(
                "{node} restarted with slot {} marked as committed, but no quorum has it on disk",
                self.chosen_below
            ));
        }
        Ok(())
    }

    /// Ends a repair that a crash interrupted, once the replica has booted again.
    ///
    /// Without a durable snapshot the repair had no effect and excuses no missing accept. With one,
    /// the repair was complete. The lost accepts were at or below the replica's promise, so the
    /// first leader with a higher ballot bounds them. If the log showed that they were all in
    /// chosen slots, the repair may not have needed that leader.
    fn close_earlier_repair(&mut self, node: Node) -> Finding {
        let acceptor = of_node(&mut self.acceptors, node)?;
        acceptor.repairs = None;
        let Some(from) = acceptor.repair_snapshot.take() else {
            return Ok(());
        };
        let promised = acceptor.promised;
        let above = self.led.iter().copied().find(|ballot| *ballot > promised);
        if acceptor.told {
            let perhaps = above.map(|ballot| Repaired {
                ballot,
                from,
                perhaps: true,
            });
            acceptor.repaired = perhaps.or(acceptor.repaired);
            return Ok(());
        }
        above.map_or(Ok(()), |ballot| self.repaired(node, ballot, from))
    }

    /// Checks the end of a repair, after which the replica counts towards quorums again. No chosen
    /// value may depend on the accepts that it lost.
    ///
    /// `ballot` is that of the leader which the repair relied on, and the replica has recovered all
    /// slots below `below`. A `ballot` of `NONE` means that the log itself showed the lost accepts
    /// to be in those slots. The slots must then be chosen, and no missing accept is excused.
    fn repaired(&mut self, node: Node, ballot: BallotWord, below: u64) -> Finding {
        self.checked += 1;
        let chosen_below = self.chosen_below;
        let acceptor = of_node(&mut self.acceptors, node)?;
        (acceptor.repairs, acceptor.repair_snapshot) = (None, None);
        if ballot == BallotWord::NONE {
            return if below > chosen_below {
                Err(format!(
                    "{node} repaired its corrupt log and marked slot {chosen_below} as committed, \
                     but no quorum has it on disk"
                ))
            } else {
                Ok(())
            };
        }
        acceptor.repaired = Some(Repaired {
            ballot,
            from: below,
            perhaps: false,
        });
        if acceptor.promised >= ballot {
            return Err(format!(
                "{node} repaired its corrupt log from the leader of ballot {ballot}, but it had \
                 promised ballot {}, so that leader's quorum may have relied on its lost accepts",
                acceptor.promised
            ));
        }
        let is_chosen_earlier = |(_, chosen): &(u64, &Chosen)| {
            chosen.ballot > BallotWord::NONE && chosen.ballot < ballot
        };
        match self.chosen.range(below, u64::MAX).find(is_chosen_earlier) {
            Some((slot, chosen)) => Err(format!(
                "{node} rejoined quorums after repairing its corrupt log from the leader of ballot \
                 {ballot}, but it recovered only the slots below {below} and may have lost its \
                 accept for slot {slot}, which was chosen at ballot {}",
                chosen.ballot
            )),
            None => Ok(()),
        }
    }

    /// Returns whether a completed repair excuses `node` for losing its accept for `slot` at
    /// `ballot`.
    #[must_use]
    pub fn may_have_lost(&self, node: Node, slot: u64, ballot: BallotWord) -> bool {
        self.lost(node, slot, ballot).is_some()
    }

    fn lost(&self, node: Node, slot: u64, ballot: BallotWord) -> Option<Repaired> {
        let acceptor = self.acceptors.get(usize::from(node.0))?;
        let covers = |lost: &Repaired| ballot < lost.ballot && slot >= lost.from;
        acceptor.repaired.filter(covers)
    }

    /// Checks an accept that a replica reported making in memory.
    fn cast(&mut self, node: Node, slot: u64, ballot: BallotWord, value: u64) -> Finding {
        let acceptor = of_node(&mut self.acceptors, node)?;
        let memory = acceptor.memory;
        acceptor.memory = memory.max(ballot);
        if ballot < memory {
            return Err(format!(
                "{node} accepted slot {slot} at ballot {ballot}, although it had promised the \
                 higher ballot {memory}"
            ));
        }
        if self.led.binary_search(&ballot).is_err() {
            return Err(format!(
                "{node} accepted slot {slot} at ballot {ballot}, but no replica had become leader \
                 at that ballot"
            ));
        }
        self.checked += 1;
        self.goes_with_what_is_chosen(node, "accepted", slot, ballot, value)?;
        match self.tallies.proposed(slot, ballot) {
            Some(proposed) if proposed != value => {
                Err(second_value(node, "accepted", slot, ballot))
            }
            _ => Ok(()),
        }
    }

    /// Checks a replica's report that it completed phase 1 at `ballot`.
    fn lead(&mut self, node: Node, ballot: BallotWord) -> Finding {
        self.checked += 1;
        if let Err(at) = self.led.binary_search(&ballot) {
            self.led.insert(at, ballot);
        }
        let promised = self
            .acceptors
            .iter()
            .filter(|acceptor| acceptor.promised >= ballot)
            .count();
        if self.media && promised <= self.acceptors.len() / 2 {
            return Err(format!(
                "{node} became leader at ballot {ballot} without a quorum: only {promised} of {} \
                 replicas had a durable promise of that ballot or higher",
                self.acceptors.len()
            ));
        }
        Ok(())
    }

    /// Checks that a value which a replica committed or applied is the chosen one.
    fn learned(&mut self, node: Node, slot: u64, value: u64, verb: &str) -> Finding {
        if !self.media {
            return Ok(());
        }
        self.checked += 1;
        match self.chosen(slot) {
            Some(chosen) if chosen == value => Ok(()),
            Some(_) => Err(format!(
                "{node} {verb} a value for slot {slot}, but a quorum has a different value on disk"
            )),
            None => Err(format!(
                "{node} {verb} slot {slot}, but no quorum has it on disk"
            )),
        }
    }
}

fn second_value(node: Node, verb: &str, slot: u64, ballot: BallotWord) -> String {
    format!(
        "{node} {verb} a value for slot {slot} at ballot {ballot}, but a different value had been \
         proposed at the same ballot"
    )
}

#[cfg(test)]
mod tests;
