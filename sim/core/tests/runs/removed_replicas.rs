//! Tests which halts of a removed replica with old software are excused.

use synod_adapter::membership::Deployment;

use super::*;

/// The built-in engine, in which r3 halts after 4 s. The field is its answer to `has_halted_for_version`.
struct Halting(Option<bool>);

struct HaltingProcess(Option<bool>, Box<dyn Process>);

impl Process for HaltingProcess {
    test_methods!(self.1 => membership, command_result, fork);

    fn step(&mut self, now: Now, input: Input<'_>, out: &mut Vec<Output>) {
        if now.mono < 4_000_000_000 {
            return self.1.step(now, input, out);
        }
        out.push(Output::Halt {
            reason: "it gives up".to_owned(),
            damaged: false,
        });
    }

    fn deadline(&self) -> Option<u64> {
        Some(self.1.deadline().unwrap_or(u64::MAX).min(4_000_000_000))
    }

    fn has_halted_for_version(&self) -> Option<bool> {
        self.0
    }
}

impl Subject for Halting {
    test_methods! {
        Synod => format, format_founder, make, versions, first_version_with, dialect, reader
    }
    test_methods! { name = "halting", reconfigures = true }

    fn make_deployed(
        &self,
        setup: &Setup,
        node: Node,
        deployment: &Deployment,
    ) -> Box<dyn Process> {
        let process = Synod.make_deployed(setup, node, deployment);
        if node == Node(2) {
            Box::new(HaltingProcess(self.0, process))
        } else {
            process
        }
    }
}

#[test]
fn only_a_halt_for_a_later_version_is_excused() {
    let check = |subject| {
        let keys = "cluster = { replicas = 3, version = 2 }\nworkload.operations = 30\nheal = { at = '5s', core = 'all' }\n\
            step = [{ expect.leader = 'any' }, { reconfigure.voters = ['r1', 'r2'] }, { after = '1s', upgrade = ['r1', 'r2'] }, \
            { after = '1s', raise-version = 3 }, { expect.version = 3 }]";
        let (verdict, check, message) = verdict(plan_from(keys), subject);
        (format!("{verdict} {check}"), message)
    };
    for (subject, expected) in [
        (&Halting(Some(true)), "pass "),
        (&Halting(None), "pass "),
        (&Halting(Some(false)), "safety unexplained-halt"),
    ] {
        let (result, message) = check(subject);
        assert_eq!(result, expected, "{message}");
    }
}
