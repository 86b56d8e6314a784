//! Tests that beyond the corruption budget an engine may stop answering, but must not answer
//! wrongly.

use synod_adapter::kit::durable_blob::DurableBlob;
use synod_adapter::kit::frame::strip_checksum;
use synod_builtin::abd::Abd;
use synod_port::files::DiskOk;
use synod_scenario::fault::UnsyncedSurvival;

use super::*;

/// The ABD register, modified so that a replica silently replaces a corrupt file with an empty state.
#[derive(Clone, Copy, Debug)]
struct Forgetful;

struct ForgetfulProcess(Box<dyn Process>);

impl Process for ForgetfulProcess {
    test_methods!(self.0 => deadline, facts, fork);

    fn step(&mut self, now: Now, input: Input<'_>, out: &mut Vec<Output>) {
        let input = match input {
            Input::Disk {
                op,
                result: Ok(DiskOk::Data(data)),
            } if strip_checksum(&data).is_none() => Input::Disk {
                op,
                result: Ok(DiskOk::Data(DurableBlob::format(b"").1.into())),
            },
            other => other,
        };
        self.0.step(now, input, out);
    }
}

impl Subject for Forgetful {
    test_methods!(Abd => format, dialect, has_leader, tells_facts);
    test_methods! { name = "forgetful" }

    fn make(&self, setup: &Setup, node: Node) -> Box<dyn Process> {
        Box::new(ForgetfulProcess(Abd.make(setup, node)))
    }
}

/// Corrupts up to `sectors` sectors on every replica during a power loss. Returns the distinct
/// pairs of verdict and check over 20 seeds.
fn verdicts(subject: &'static dyn Subject, sectors: u8) -> BTreeSet<(String, String)> {
    let rot = Fault::on("bit-rot", ReplicaTarget::All).with("sectors", sectors);
    let power = Fault::on("power-loss", ReplicaTarget::All).with("keep", UnsyncedSurvival::Nothing);
    let mut plan = testing::with(&[(250, 400, power), (300, 0, rot)]);
    plan.budget = FaultBudget::None;
    plan.workload.mix = OperationMix {
        get: 4,
        put: 3,
        append: 0,
        cas: 0,
        delete: 0,
    };
    let checked = |seed| {
        let plan = Plan {
            seed,
            ..plan.clone()
        };
        let spec = RunSpec {
            checks: CheckScope::Client,
            ..RunSpec::new(subject, plan)
        };
        let record = run_with_checker(&spec, spec.checker()).record;
        let check = record.check.unwrap_or_default();
        (record.verdict.name().to_owned(), check)
    };
    (1..=20).map(checked).collect()
}

#[test]
fn halting_is_excused_and_answering_wrongly_fails() {
    let pass = ("pass".to_owned(), String::new());
    let wrong_answer = ("safety".to_owned(), "last-quorum-audit".to_owned());
    for undamaged in [&Abd as &'static dyn Subject, &Forgetful] {
        assert_eq!(verdicts(undamaged, 0), BTreeSet::from([pass.clone()]));
    }
    let excused = ("excused".to_owned(), "progress".to_owned());
    assert_eq!(verdicts(&Abd, 200), BTreeSet::from([excused]));
    assert!(verdicts(&Forgetful, 200).contains(&wrong_answer));
}
