//! Tests that a replica which stops taking part fails the run, unless lost data forces it to.

use synod_adapter::process::Claim;

use super::*;

/// The built-in engine, in which r3 has a defect from the second second on.
#[derive(Clone, Copy, PartialEq)]
enum Stuck {
    /// It still learns the chosen values from its peers.
    IgnoresProposals,
    Halts,
}

struct StuckProcess(Stuck, Box<dyn Process>);

impl Process for StuckProcess {
    test_methods!(self.1 => deadline, fork);

    fn step(&mut self, now: Now, input: Input<'_>, out: &mut Vec<Output>) {
        let is_proposal = |bytes| {
            matches!(
                Synod.reader().map(|it| it.claim(bytes)),
                Some(Claim::Proposal { .. })
            )
        };
        match (self.0, input) {
            (_, input) if now.mono < 1_000_000_000 => self.1.step(now, input, out),
            (Stuck::Halts, _) => out.push(Output::Halt {
                reason: "a bad sector".to_owned(),
                damaged: true,
            }),
            (_, Input::Message { bytes, .. }) if is_proposal(bytes) => {}
            (_, input) => self.1.step(now, input, out),
        }
    }
}

impl Subject for Stuck {
    test_methods!(Synod => format, dialect, reader);
    test_methods! { name = "stuck", campaigns_when_asked = true }

    fn make(&self, setup: &Setup, node: Node) -> Box<dyn Process> {
        let process = Synod.make(setup, node);
        if node == Node(2) {
            Box::new(StuckProcess(*self, process))
        } else {
            process
        }
    }
}

/// Returns a plan that r1 leads, and whose heal does not need r3.
fn plan(faults: &str, seed: u64) -> Plan {
    let text = format!(
        "cluster.replicas = 3\nengine.scrub = '0s'\n\
         workload.operations = 30\nheal = {{ at = '3s', core = ['r1', 'r2'], progress-within = '2s' }}\n\
         [[step]]\ncampaign = 'r1'\n{faults}"
    );
    seeded_plan(&text, seed)
}

#[test]
fn recovery_audit_finds_a_voter_that_the_heal_does_not_need() {
    let pauses = "[nemesis]\nevery = '10ms..20ms'\n[[nemesis.fault]]\nhold = '1ms'\npause = 'r2'";
    let messages = |subject| {
        (0..6)
            .map(|seed| verdict(plan(pauses, seed), subject).2)
            .collect::<String>()
    };
    assert_eq!(messages(&Synod), "");
    let found = messages(&Stuck::IgnoresProposals);
    assert!(
        found.contains("the intact voter r3 accepted no proposal during 4s"),
        "{found}"
    );
    assert!(
        found.contains("r3 running: no write completed within 4s"),
        "{found}"
    );
}

#[test]
fn halt_needs_the_loss_of_every_copy() {
    let halt = |files: &str| {
        let rot = format!(
            "[[step]]\nat = '900ms'\nbit-rot = {{ replicas = 'r3', files = '{files}', sectors = 9 }}"
        );
        verdict(plan(&rot, 1), &Stuck::Halts)
    };
    assert_eq!(halt("promise-").0, "pass");
    for redundant in ["promise-a", "log-"] {
        let (_, check, message) = halt(redundant);
        assert_eq!(check, "unexplained-halt");
        assert!(
            message.contains("it can recover from the corruption"),
            "{message}"
        );
    }
}

#[test]
fn stall_without_a_budget_still_needs_lost_data() {
    let rot = "[[step]]\nat = '900ms'\nbit-rot = { replicas = 'r2', files = 'log-' }\n[nemesis]\nbudget = 'none'";
    let mut plan = plan(rot, 1);
    plan.heal.core = vec![Node(0), Node(2)];
    assert_eq!(verdict(plan, &Stuck::IgnoresProposals).0, "liveness");
}

#[test]
fn heal_adds_an_intact_replica_to_a_core_that_has_lost_a_disk() {
    let loss = "[[step]]\nat = '900ms'\ndisk-loss = 'r2'\n[nemesis]\nbudget = 'none'";
    assert_eq!(verdict(plan(loss, 1), &Synod).0, "pass");
}
