//! The ghost: Multi-Paxos as its definition has it, a couple of hundred lines, that computes what
//! is *chosen* by itself.
//!
//! It is fed with what is on the media (votes and promises that a successful sync covered, read by
//! code that the engine has no part in), with the promises and proposals that replicas send each
//! other, and with what they say that they did. A value is chosen in a slot when a majority has a
//! durable vote for it at one ballot. Every fact must be a legal step: nothing is learned that is
//! not chosen, nobody leads without a quorum of promises, nobody votes below its promise.
//!
//! What a node voted for may become durable after a higher promise did, when the vote was cast
//! before it; so on the media the ghost judges the order of votes and promises only across boots.
//! Within a boot `promises` does, off the media and what was sent. Facts are judged, and prove
//! nothing: none of them makes a value proposed, voted for or chosen, or a check end.
//!
//! It leaves out the membership: the configuration is all replicas.

use synod_adapter::fact::Fact;
use synod_adapter::ids::Node;
use synod_adapter::process::{Claim, Durable};

use crate::checkers::chunked::Chunked;
use crate::checkers::grants::Grants;
use crate::checkers::signal::{BallotWord, Finding, Hears, Signal, of_node};
use crate::checkers::tallies::{Refused, Tallies, Tally};

/// A slot's chosen value; at no ballot: nothing is chosen.
#[derive(Clone, Copy, Default, Debug)]
struct Chosen {
    /// The lowest ballot at which a majority was seen.
    ballot: BallotWord,
    value: u64,
}

/// One replica as an acceptor.
#[derive(Clone, Copy, Default, Debug)]
struct Acceptor {
    /// The highest durable promise.
    promised: BallotWord,
    /// The highest ballot of a durable vote.
    voted: BallotWord,
    /// The promise in memory, in this boot, as far as facts tell.
    memory: BallotWord,
    /// The durable promise at the end of this boot's recovery: no vote of this boot is below. None
    /// until then.
    floor: Option<BallotWord>,
    /// The first floor since the power came on: no vote that waits in the page cache is below.
    first_floor: Option<BallotWord>,
    /// It has repaired itself.
    repaired: Option<Repaired>,
    /// It has said that its log is damaged, and not that it is repaired: in this boot, or before.
    repairs: Option<Said>,
    /// Then it said that all that it lost is chosen.
    told: bool,
    /// The snapshot of the slots below this one became durable during a repair, and no fact has said that the
    /// repair is over.
    repair_snapshot: Option<u64>,
}

/// When something was said.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Said {
    Now,
    Before,
}

/// What a replica that has repaired itself may have lost: votes below this ballot, in slots from this one on.
#[derive(Clone, Copy, Debug)]
struct Repaired {
    ballot: BallotWord,
    from: u64,
    /// Or it has lost none of them.
    perhaps: bool,
}

/// The definition, run beside the engine.
#[derive(Clone, Debug)]
pub struct Ghost {
    acceptors: Vec<Acceptor>,
    chosen: Chunked<Chosen>,
    tallies: Tallies,
    grants: Grants,
    /// The first slot that is not known to be chosen.
    chosen_below: u64,
    /// Ballots that were led, in order.
    led: Vec<BallotWord>,
    /// Media are read: without them nothing is chosen.
    media: bool,
    /// The vote that became durable last had been so before.
    is_rewritten: bool,
    checked: u64,
}

/// Its name in verdicts.
pub const NAME: &str = "ghost";

/// The signals that it needs.
pub const HEARS: Hears = Hears::BOOTS
    .and(Hears::MEDIA)
    .and(Hears::CLAIMS)
    .and(Hears::HEARD)
    .and(Hears::BALLOTS)
    .and(Hears::VOTED)
    .and(Hears::CHOSEN)
    .and(Hears::APPLIED);

impl Ghost {
    /// The ghost of a cluster of so many replicas; `media` says whether durable votes and promises
    /// will be told.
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

    /// Whether media are read, so that what is chosen is known.
    #[must_use]
    pub const fn reads_media(&self) -> bool {
        self.media
    }

    /// The hash of the value that is chosen in the slot.
    #[must_use]
    pub fn chosen(&self, slot: u64) -> Option<u64> {
        self.chosen
            .get(slot)
            .filter(|chosen| chosen.ballot > BallotWord::NONE)
            .map(|chosen| chosen.value)
    }

    /// The first slot that is not chosen.
    #[must_use]
    pub const fn chosen_below(&self) -> u64 {
        self.chosen_below
    }

    /// The highest promise that is durable at the node.
    #[must_use]
    pub fn promised(&self, node: Node) -> BallotWord {
        self.acceptors
            .get(usize::from(node.0))
            .map_or(BallotWord::NONE, |acceptor| acceptor.promised)
    }

    /// Whether the durable vote that it has heard of last was on the media of that replica before.
    #[must_use]
    pub const fn is_rewritten(&self) -> bool {
        self.is_rewritten
    }

    /// What was proposed in each slot, and who voted for it durably.
    #[must_use]
    pub const fn tallies(&self) -> &Tallies {
        &self.tallies
    }

    /// The promises that were sent.
    #[must_use]
    pub const fn grants(&self) -> &Grants {
        &self.grants
    }

    /// How many steps it judged.
    #[must_use]
    pub const fn checked(&self) -> u64 {
        self.checked
    }

    /// The bytes that it holds, roughly.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        self.chosen.bytes()
            + self.tallies.bytes()
            + self.grants.bytes()
            + (self.led.len() * size_of::<BallotWord>()) as u64
    }

    /// Takes a step.
    ///
    /// # Errors
    /// Why the step is not legal.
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
                // What survives may have been written by any process since, and never synced.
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
                .propose(node, "proposes", *slot, BallotWord::of(*ballot), *value)
                .map(|_| ()),
            Signal::Fact(node, fact) => self.fact(node, fact),
            _ => Ok(()),
        }
    }

    /// A vote is durable.
    fn vote(&mut self, node: Node, slot: u64, ballot: BallotWord, value: u64) -> Finding {
        let acceptor = of_node(&mut self.acceptors, node)?;
        acceptor.voted = acceptor.voted.max(ballot);
        // What is left of a damaged log is written again, and may not have been durable before.
        let floor = acceptor.floor.filter(|_| acceptor.repairs.is_none());
        let quorum = self.acceptors.len() as u32 / 2 + 1;
        let tally = self.propose(node, "votes for", slot, ballot, value)?;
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
                "{node} voted in slot {slot} at {ballot}, below {floor}, which it had promised \
                 before it booted"
            )),
            _ => Ok(()),
        }
    }

    /// A quorum voted for a value: none of it had lost its vote when it became a witness again.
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
                "slot {slot} is chosen at {ballot} with the vote of {first}, which had a damaged log and may \
                 have lost it"
            )),
            _ => Ok(()),
        }
    }

    /// A value is proposed, or somebody votes for it durably: the tally of its ballot.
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
                    format!("{node} {verb} a value in slot {slot}, which nobody can have reached")
                }
                Refused::AnotherValue => second_value(node, slot, ballot),
            })
    }

    /// Above the ballot at which a value was chosen there is no other one.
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
                    "{node} {verb} another value in slot {slot} at {ballot} than the one chosen \
                     at {}",
                    chosen.ballot
                ))
            }
            _ => Ok(()),
        }
    }

    /// A majority voted for the value at the ballot.
    fn choose(&mut self, slot: u64, ballot: BallotWord, value: u64) -> Finding {
        let Some(chosen) = self.chosen.entry(slot) else {
            return Ok(());
        };
        let first = chosen.ballot == BallotWord::NONE;
        if !first && chosen.value != value {
            return Err(format!(
                "two values are chosen in slot {slot}, at {} and at {ballot}",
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
                "slot {slot} is chosen at {ballot}, and another value is proposed at {}",
                other.ballot
            ));
        }
        while self.chosen(self.chosen_below).is_some() {
            self.chosen_below += 1;
        }
        Ok(())
    }

    /// A replica says that it did something.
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
            Fact::Chosen { slot, value } => self.learned(node, slot, value, "takes for chosen"),
            Fact::Applied { slot, value, .. } => self.learned(node, slot, value, "applies"),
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
                "{node} comes back with the promise {promised}, and has voted at {}",
                acceptor.voted
            ));
        }
        if chosen_below > self.chosen_below {
            return Err(format!(
                "{node} comes back taking slot {} for chosen, and it is not",
                self.chosen_below
            ));
        }
        Ok(())
    }

    /// A replica crashed during a repair and has booted again.
    ///
    /// Without a durable snapshot the repair has no effect, and excuses no missing vote. With one it was
    /// complete. The lost votes were at the replica's promise or below, so the first higher leader bounds
    /// them. If the log had shown them all to be in chosen slots, the repair may not have needed that leader.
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

    /// A replica that may have lost votes counts again: nothing may rest on them. Without a ballot its log has told
    /// of what slots they were, and they are chosen: then it leaves out nothing.
    fn repaired(&mut self, node: Node, ballot: BallotWord, below: u64) -> Finding {
        self.checked += 1;
        let chosen_below = self.chosen_below;
        let acceptor = of_node(&mut self.acceptors, node)?;
        (acceptor.repairs, acceptor.repair_snapshot) = (None, None);
        if ballot == BallotWord::NONE {
            return if below > chosen_below {
                Err(format!(
                    "{node} had a damaged log and takes slot {chosen_below} for chosen, and it is not"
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
                "{node} is repaired by {ballot}, whose quorum may have counted on it: it had promised {}",
                acceptor.promised
            ));
        }
        let rests = |(_, chosen): &(u64, &Chosen)| {
            chosen.ballot > BallotWord::NONE && chosen.ballot < ballot
        };
        match self.chosen.range(below, u64::MAX).find(rests) {
            Some((slot, chosen)) => Err(format!(
                "{node} had a damaged log and is taken for a witness again by {ballot}, with all slots below \
                 {below}, and slot {slot} was chosen at {}",
                chosen.ballot
            )),
            None => Ok(()),
        }
    }

    /// Whether the node may have lost its vote in the slot at this ballot, with nothing resting on it.
    #[must_use]
    pub fn may_have_lost(&self, node: Node, slot: u64, ballot: BallotWord) -> bool {
        self.lost(node, slot, ballot).is_some()
    }

    fn lost(&self, node: Node, slot: u64, ballot: BallotWord) -> Option<Repaired> {
        let acceptor = self.acceptors.get(usize::from(node.0))?;
        let is_it = |lost: &Repaired| ballot < lost.ballot && slot >= lost.from;
        acceptor.repaired.filter(is_it)
    }

    /// A vote was cast in memory.
    fn cast(&mut self, node: Node, slot: u64, ballot: BallotWord, value: u64) -> Finding {
        let acceptor = of_node(&mut self.acceptors, node)?;
        let memory = acceptor.memory;
        acceptor.memory = memory.max(ballot);
        if ballot < memory {
            return Err(format!(
                "{node} votes in slot {slot} at {ballot}, below its promise {memory}"
            ));
        }
        if self.led.binary_search(&ballot).is_err() {
            return Err(format!(
                "{node} votes in slot {slot} at {ballot}, which nobody leads"
            ));
        }
        self.checked += 1;
        self.goes_with_what_is_chosen(node, "votes for", slot, ballot, value)?;
        match self.tallies.proposed(slot, ballot) {
            Some(proposed) if proposed != value => Err(second_value(node, slot, ballot)),
            _ => Ok(()),
        }
    }

    /// Phase 1 of the ballot is complete.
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
                "{node} leads {ballot} with durable promises of {promised} of {} replicas",
                self.acceptors.len()
            ));
        }
        Ok(())
    }

    fn learned(&mut self, node: Node, slot: u64, value: u64, verb: &str) -> Finding {
        if !self.media {
            return Ok(());
        }
        self.checked += 1;
        match self.chosen(slot) {
            Some(chosen) if chosen == value => Ok(()),
            Some(_) => Err(format!(
                "{node} {verb} another value in slot {slot} than the one that is chosen"
            )),
            None => Err(format!(
                "{node} {verb} a value in slot {slot}, where nothing is chosen"
            )),
        }
    }
}

fn second_value(node: Node, slot: u64, ballot: BallotWord) -> String {
    format!("slot {slot} has two values at ballot {ballot}, the second one by {node}")
}

#[cfg(test)]
mod tests;
