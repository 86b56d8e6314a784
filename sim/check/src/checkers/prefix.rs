//! The applied prefix: in each boot a replica applies slots one after the other without a gap, from
//! 0, from a slot that it recovered or from a snapshot, and whoever has applied the same slots has the same state.
//! One that tells how far the log is decided applies no further.

use synod_adapter::fact::Fact;
use synod_adapter::ids::Node;

use crate::checkers::checker::Checker;
use crate::checkers::chunked::Chunked;
use crate::checkers::ghost::Ghost;
use crate::checkers::signal::{Finding, Hears, Signal, of_node};

/// One replica in its present boot.
#[derive(Clone, Copy, Default, Debug)]
struct Applier {
    /// The slot that must come next; none before the first.
    next: Option<u64>,
    /// The first slot that recovery did not take for chosen.
    recovered: u64,
    /// The most that it has told to be decided; none when it never did, in any boot.
    decided: Option<u64>,
}

/// The first digest that was reported after a slot.
#[derive(Clone, Copy, Default, Debug)]
struct State {
    digest: u64,
    by: Option<Node>,
}

/// The checker.
#[derive(Clone, Debug)]
pub struct Prefix {
    nodes: Vec<Applier>,
    states: Chunked<State>,
    checked: u64,
}

impl Checker for Prefix {
    const NAME: &'static str = "prefix";
    const HEARS: Hears = Hears::BOOTS.and(Hears::BALLOTS).and(Hears::APPLIED);

    fn new(replicas: u8) -> Self {
        Self {
            nodes: vec![Applier::default(); usize::from(replicas)],
            states: Chunked::default(),
            checked: 0,
        }
    }

    fn hear(&mut self, _: &Ghost, signal: &Signal<'_>) -> Finding {
        match *signal {
            Signal::Boot(node) => {
                let applier = of_node(&mut self.nodes, node)?;
                *applier = Applier {
                    decided: applier.decided.and(Some(0)),
                    ..Applier::default()
                };
            }
            Signal::Fact(node, Fact::Recovered { chosen_below, .. }) => {
                of_node(&mut self.nodes, node)?.recovered = *chosen_below
            }
            Signal::Fact(node, Fact::Decided { below }) => {
                let applier = of_node(&mut self.nodes, node)?;
                applier.decided = applier.decided.max(Some(*below));
            }
            Signal::Fact(node, Fact::Applied { slot, state, .. }) => {
                return self.applied(node, *slot, *state);
            }
            Signal::Fact(node, Fact::Installed { below, state }) => {
                let applier = of_node(&mut self.nodes, node)?;
                if applier.next.is_some_and(|next| next > *below) {
                    return Err(format!("{node} goes back to a snapshot of slot {below}"));
                }
                applier.next = Some(*below);
                if let Some(last) = below.checked_sub(1) {
                    return self.reached(node, last, *state);
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn checked(&self) -> u64 {
        self.checked
    }

    fn bytes(&self) -> u64 {
        self.states.bytes()
    }
}

impl Prefix {
    fn applied(&mut self, node: Node, slot: u64, digest: u64) -> Finding {
        let applier = of_node(&mut self.nodes, node)?;
        self.checked += 1;
        if let Some(below) = applier.decided.filter(|below| *below <= slot) {
            return Err(format!(
                "{node} applies slot {slot}, and knows only those below {below} to be decided"
            ));
        }
        match applier.next {
            Some(next) if slot != next => {
                return Err(format!(
                    "{node} applies slot {slot} where slot {next} is next"
                ));
            }
            None if slot > applier.recovered => {
                return Err(format!(
                    "{node} begins to apply at slot {slot}, having recovered {}",
                    applier.recovered
                ));
            }
            _ => applier.next = Some(slot.saturating_add(1)),
        }
        self.reached(node, slot, digest)
    }

    /// Whoever has applied the same slots has the same state. A digest of 0 says that none was computed.
    fn reached(&mut self, node: Node, slot: u64, digest: u64) -> Finding {
        if digest == 0 {
            return Ok(());
        }
        let Some(state) = self.states.entry(slot) else {
            return Err(format!(
                "{node} applies slot {slot}, which nobody can have reached"
            ));
        };
        match state.by {
            None => {
                *state = State {
                    digest,
                    by: Some(node),
                }
            }
            Some(by) if state.digest != digest => {
                return Err(format!(
                    "{node} has another state after slot {slot} than {by}"
                ));
            }
            Some(_) => {}
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn run(steps: &[(u8, Option<(u64, u64)>)]) -> Finding {
        let (ghost, mut prefix) = (Ghost::new(3, false), Prefix::new(3));
        for (node, step) in steps {
            match *step {
                None => prefix.hear(&ghost, &Signal::Boot(Node(*node)))?,
                Some((slot, state)) => prefix.hear(
                    &ghost,
                    &Signal::Fact(
                        Node(*node),
                        &Fact::Applied {
                            slot,
                            value: 1,
                            state,
                        },
                    ),
                )?,
            }
        }
        assert!(prefix.checked() > 0);
        Ok(())
    }

    #[test]
    fn each_boot_applies_in_order_without_a_gap() {
        run(&[
            (0, Some((0, 5))),
            (0, Some((1, 6))),
            (0, None),
            (0, Some((0, 5))),
            (1, Some((0, 5))),
        ])
        .unwrap();
        assert_eq!(
            run(&[(0, Some((0, 5))), (0, Some((2, 6)))]).unwrap_err(),
            "r1 applies slot 2 where slot 1 is next"
        );
        run(&[(0, Some((0, 5))), (0, Some((0, 5)))]).unwrap_err();
        run(&[(0, Some((1, 5)))]).unwrap_err();
    }

    #[test]
    fn a_boot_may_begin_at_what_it_recovered() {
        let (ghost, mut prefix) = (Ghost::new(3, false), Prefix::new(3));
        let recovered = Fact::Recovered {
            promised: (0, 0),
            chosen_below: 4,
            torn: false,
        };
        prefix
            .hear(&ghost, &Signal::Fact(Node(0), &recovered))
            .unwrap();
        prefix
            .clone()
            .hear(
                &ghost,
                &Signal::Fact(
                    Node(0),
                    &Fact::Applied {
                        slot: 4,
                        value: 1,
                        state: 1,
                    },
                ),
            )
            .unwrap();
        prefix
            .hear(
                &ghost,
                &Signal::Fact(
                    Node(0),
                    &Fact::Applied {
                        slot: 5,
                        value: 1,
                        state: 1,
                    },
                ),
            )
            .unwrap_err();
    }

    #[test]
    fn who_tells_what_is_decided_applies_no_further() {
        let (ghost, mut prefix) = (Ghost::new(3, false), Prefix::new(3));
        let mut tell = |node, fact| prefix.hear(&ghost, &Signal::Fact(Node(node), &fact));
        let (value, state) = (1, 1);
        let applied = |slot| Fact::Applied { slot, value, state };
        tell(0, Fact::Decided { below: 1 }).unwrap();
        tell(0, Fact::Decided { below: 0 }).unwrap();
        for (node, slot) in [(0, 0), (1, 0), (1, 1)] {
            tell(node, applied(slot)).unwrap();
        }
        assert_eq!(
            tell(0, applied(1)).unwrap_err(),
            "r1 applies slot 1, and knows only those below 1 to be decided"
        );
        // As one that does all of its log at a start, the tail that nobody else has too.
        prefix.hear(&ghost, &Signal::Boot(Node(0))).unwrap();
        let replayed = prefix.hear(&ghost, &Signal::Fact(Node(0), &applied(0)));
        assert!(replayed.is_err_and(|said| said.contains("below 0")));
    }

    #[test]
    fn equal_slots_give_equal_states() {
        run(&[(0, Some((0, 5))), (1, Some((0, 0)))]).unwrap();
        assert_eq!(
            run(&[(0, Some((0, 5))), (1, Some((0, 6)))]).unwrap_err(),
            "r2 has another state after slot 0 than r1"
        );
    }
}
