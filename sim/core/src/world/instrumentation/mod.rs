//! What a process says that it did: passed on to whoever observes the run, and counted.

pub(super) mod accepted_slots;

use synod_adapter::fact::Fact;
use synod_adapter::ids::Node;
use synod_check::trace::event::Event;
use synod_check::trace::observer::Observer;

use crate::world::tally::Milestone;
use crate::world::world::World;

impl<O: Observer> World<O> {
    pub(in crate::world) fn tell_facts(&mut self, node: usize) {
        let who = Node(u8::try_from(node).expect("at most 9 replicas"));
        let mut facts = std::mem::take(&mut self.facts);
        for fact in facts.drain(..) {
            match &fact {
                Fact::Recovered {
                    chosen_below, torn, ..
                } => {
                    if *torn {
                        self.stage.reached(Milestone::TornTailCut);
                    }
                    if *chosen_below > 0 {
                        self.stage.reached(Milestone::RecoveredWithLog);
                    }
                    self.applied[node] = *chosen_below;
                    self.voted[node].comes_back(*chosen_below);
                }
                _ if self.blind => {}
                Fact::FellBack => self.stage.reached(Milestone::FellBack),
                Fact::Resumed => self.stage.reached(Milestone::TransferResumed),
                Fact::FoundDamage(file) => {
                    self.stage.reached(Milestone::DamageFound);
                    if !self.ledger.explains_damage(who) {
                        self.complains(who, &format!("it takes {file} for damaged"), true);
                    }
                }
                Fact::Voted { slot, .. } => self.voted[node].insert(*slot),
                Fact::Repairs { is_chosen } => {
                    self.voted[node].repairs(*is_chosen);
                    self.machines[node].repairs = true;
                    // No replica can tell a bad sector from read errors that outlast its retries.
                    if !self.ledger.reads_kept_failing(who) {
                        self.distrusts(who, "its log is damaged", true);
                    }
                }
                Fact::Repaired { below, .. } => {
                    self.machines[node].repairs = false;
                    self.stage.reached(Milestone::Repaired);
                    if self.voted[node].lost_one_below(*below) {
                        self.stage.reached(Milestone::LostVoteRepaired);
                    }
                }
                Fact::Campaigned(_) => self.campaigns += 1,
                Fact::Chosen { slot, .. } => self.chosen = self.chosen.max(slot + 1),
                Fact::Decided { below } => self.chosen = self.chosen.max(*below),
                Fact::Applied { slot, .. } => {
                    self.applied[node] = self.applied[node].max(slot + 1);
                    // Some engines say no more than this of what is chosen.
                    self.chosen = self.chosen.max(slot + 1);
                }
                Fact::Installed { below, .. } if *below > self.applied[node] => {
                    self.applied[node] = *below;
                    // Who does not tell what it came back with may have gone on from its own.
                    if Milestone::SnapshotInstalled.can_show(self.subject) {
                        self.stage.reached(Milestone::SnapshotInstalled);
                        if self.voted[node].end() > *below {
                            self.stage.reached(Milestone::InstalledBeforeVotes);
                        }
                    }
                }
                _ => {}
            }
            self.stage.emit(&Event::Fact {
                node: who,
                fact: &fact,
            });
        }
        self.facts = facts;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::world::testing;
    use synod_builtin::paxos::Synod;

    #[test]
    fn what_somebody_applied_is_chosen_and_the_others_lack_it() {
        let mut world = testing::world(testing::plan(3), ());
        world.run_until(synod_adapter::time::Instant(100_000_000));
        assert!(world.behind(&[Node(1)]).is_empty());
        let (value, state) = (1, 1);
        world.facts.push(Fact::Applied {
            slot: 1000,
            value,
            state,
        });
        world.tell_facts(0);
        let lacks = world.behind(&[Node(0), Node(1)]);
        assert!(
            lacks.len() == 1 && lacks[0].starts_with("r2 has applied"),
            "{lacks:?}"
        );
    }

    #[test]
    fn what_somebody_takes_for_decided_is_owed_by_all() {
        let mut world = testing::world(testing::plan(3), ());
        world.run_until(synod_adapter::time::Instant(100_000_000));
        world.facts.push(Fact::Decided { below: 1000 });
        world.tell_facts(0);
        let lacks = world.behind(&[Node(0), Node(1)]);
        let owes = |lack: &String| lack.ends_with("of 1000 slots");
        assert!(lacks.len() == 2 && lacks.iter().all(owes), "{lacks:?}");
    }

    /// How often a replica comes by a milestone that votes in slot 1000, and then says this.
    fn reached(milestone: Milestone, facts: &[Fact]) -> u64 {
        let mut world = testing::world_of(&Synod, testing::plan(3), ());
        let (slot, ballot, value) = (1000, (1, 0), 1);
        world.facts.push(Fact::Voted {
            slot,
            ballot,
            value,
        });
        world.facts.extend_from_slice(facts);
        world.tell_facts(0);
        world.milestones(milestone)
    }

    const fn recovered(chosen_below: u64) -> Fact {
        Fact::Recovered {
            promised: (1, 0),
            chosen_below,
            torn: false,
        }
    }

    #[test]
    fn a_snapshot_is_before_the_votes_that_it_does_not_cover() {
        let installed = |below| Fact::Installed { below, state: 1 };
        let before = |facts: &[Fact]| reached(Milestone::InstalledBeforeVotes, facts);
        assert_eq!(before(&[installed(1000)]), 1);
        assert_eq!(before(&[installed(1001)]), 0);
        let after_a_crash = [recovered(0), installed(1000)];
        assert_eq!(before(&after_a_crash), 0, "the vote may be gone");
    }

    #[test]
    fn a_vote_was_lost_when_a_log_that_goes_on_lacks_its_slot() {
        let lost = |lacks, is_chosen, below| {
            let ballot = (0, 0);
            let (repairs, repaired) = (
                Fact::Repairs { is_chosen },
                Fact::Repaired { ballot, below },
            );
            reached(
                Milestone::LostVoteRepaired,
                &[recovered(lacks), repairs, repaired],
            )
        };
        assert_eq!(lost(1000, true, 1008), 1);
        assert_eq!(lost(999, true, 1008), 0, "it did not vote there");
        assert_eq!(lost(1000, true, 1000), 0, "nothing was missing");
        assert_eq!(lost(1000, false, 1008), 0, "the vote may be there");
    }
}
