//! The corruption budget: which replicas may lose durable data.
//!
//! A replica with a corrupt log stays out of quorums until its peers have repaired it, or forever.
//! So at most (n - 1) / 2 of n replicas, the *victims*, may suffer corruption or disk loss. The
//! *core*, which is healed after the fault phase, contains no victim. A majority can therefore
//! always make progress.
//!
//! All other faults end when the core is healed, and need no budget.
//!
//! If the membership can change, the voters are not known in advance. Every replica is then a
//! victim, and the simulated world applies the same rule to each configuration during the run.

use synod_adapter::ids::Node;

use crate::fault::FaultBudget;
use crate::form::Core;
use crate::kinds::Trait;
use crate::model::Scenario;
use crate::plan::rng::{PlanKey, PlanRng};

/// The replicas that may lose data, and the replicas that are healed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Budget {
    /// The replicas whose disks may be corrupted or lost, in ascending order.
    pub victims: Vec<Node>,
    /// The replicas that are healed, in ascending order. With a fixed membership, they are a
    /// majority, and under a budget include no victim.
    pub core: Vec<Node>,
}

impl Budget {
    /// Draws the victims and the core.
    ///
    /// With [`FaultBudget::None`] or a changing membership, every replica is a victim. Otherwise the
    /// victims are drawn first, from their own stream, and the core is drawn from the other replicas.
    pub(crate) fn of(
        scenario: &Scenario,
        replicas: u8,
        allowed: FaultBudget,
        dice: &mut PlanRng,
    ) -> Self {
        let nodes: Vec<Node> = (0..replicas).map(Node).collect();
        let (fixed, size) = match scenario.heal.core.as_ref().map(toml::Spanned::get_ref) {
            None | Some(Core::Majority) => (Vec::new(), nodes.len() / 2 + 1),
            Some(Core::All) => (Vec::new(), nodes.len()),
            Some(Core::Count(count)) => (Vec::new(), usize::from(*count)),
            Some(Core::Nodes(names)) => (names.clone(), names.len()),
        };
        let draw_core = |among: &[Node], dice: &mut PlanRng| match fixed.is_empty() {
            true => dice.stream(PlanKey::Core, 0).sample(among, size),
            false => fixed.clone(),
        };
        if allowed == FaultBudget::None || scenario.follows_membership() {
            let core = draw_core(&nodes, dice);
            return Self {
                victims: nodes,
                core,
            };
        }
        let named = scenario.named_victims();
        let corrupts = scenario
            .faults()
            .any(|fault| fault.has(Trait::DestroysData));
        let victim_count = if corrupts {
            nodes
                .len()
                .saturating_sub(size)
                .min(nodes.len().saturating_sub(1) / 2)
        } else {
            0
        };
        let others: Vec<Node> = nodes
            .iter()
            .copied()
            .filter(|node| !fixed.contains(node) && !named.contains(node))
            .collect();
        let mut victims: Vec<Node> = named
            .into_iter()
            .filter(|node| nodes.contains(node) && !fixed.contains(node))
            .take(victim_count)
            .collect();
        victims.extend(
            dice.stream(PlanKey::Victims, 0)
                .sample(&others, victim_count - victims.len()),
        );
        victims.sort_unstable();
        let intact: Vec<Node> = nodes
            .iter()
            .copied()
            .filter(|node| !victims.contains(node))
            .collect();
        let core = draw_core(&intact, dice);
        Self { victims, core }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::load::parse;
    use crate::test_names::names;

    fn scenario(replicas: &str, core: &str, fault: &str) -> Scenario {
        let text = format!(
            "format = 1\ntitle = \"t\"\nwhy = \"w\"\n[cluster]\nreplicas = \
             {replicas}\n[workload]\n[heal]\nat = \"30s\"\ncore = {core}\n[nemesis]\nevery = \
             \"1s\"\n[[nemesis.fault]]\n{fault}\n"
        );
        parse("t", &text, &[], &names()).unwrap_or_else(|error| panic!("{error}"))
    }

    #[test]
    fn without_corruption_faults_there_are_no_victims() {
        let budget = Budget::of(
            &scenario("5", "\"majority\"", "kill = 1"),
            5,
            FaultBudget::Survivable,
            &mut PlanRng::new(1),
        );
        assert!(budget.victims.is_empty());
        assert_eq!(budget.core.len(), 3);
    }

    #[test]
    fn without_a_budget_every_replica_is_a_victim() {
        let text = scenario("3", "\"majority\"", "bit-rot = 1");
        let budget = Budget::of(&text, 3, FaultBudget::None, &mut PlanRng::new(1));
        assert_eq!((budget.victims.len(), budget.core.len()), (3, 2));
    }

    #[test]
    fn a_named_victim_is_never_in_the_core() {
        let scenario = scenario("3", "\"majority\"", "bit-rot = \"r2\"");
        for seed in 0..50 {
            let budget = Budget::of(
                &scenario,
                3,
                FaultBudget::Survivable,
                &mut PlanRng::new(seed),
            );
            assert_eq!(
                (budget.victims, budget.core),
                (vec![Node(1)], vec![Node(0), Node(2)])
            );
        }
    }

    #[test]
    fn a_larger_core_leaves_fewer_victims() {
        let budget = Budget::of(
            &scenario("5", "4", "bit-rot = 1"),
            5,
            FaultBudget::Survivable,
            &mut PlanRng::new(3),
        );
        assert_eq!((budget.victims.len(), budget.core.len()), (1, 4));
    }

    proptest! {
        #[test]
        fn the_core_is_a_majority_without_victims(
            replicas in 3..=9u8,
            seed: u64,
            count in "(1|2|\"1\\.\\.all\")",
        ) {
            let scenario = scenario(
                &replicas.to_string(),
                "\"majority\"",
                &format!("bit-rot = {count}"),
            );
            let budget = Budget::of(&scenario, replicas, FaultBudget::Survivable, &mut PlanRng::new(seed));
            prop_assert!(budget.victims.len() <= usize::from(replicas - 1) / 2);
            prop_assert!(budget.core.len() > usize::from(replicas) / 2);
            let intact = |node: &Node| !budget.victims.contains(node) && node.0 < replicas;
            prop_assert!(budget.core.iter().all(intact));
        }
    }
}
