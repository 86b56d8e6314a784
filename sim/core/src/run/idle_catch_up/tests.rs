//! Tests of the idle period after the heal.

use synod_adapter::ids::Node;
use synod_adapter::internal::test_methods;
use synod_adapter::process::{Input, Now, Output, Process, Setup, Subject};
use synod_builtin::paxos::Synod;
use synod_scenario::load::parse;
use synod_scenario::plan::draw::draw;

use crate::known_names::names;
use crate::run::{RunSpec, run_with_checker};

const HEAL: u64 = 3_000_000_000;

/// The built-in engine, modified to send nothing to r3 until a request arrives after the heal.
struct Lazy;

struct LazyProcess {
    engine: Box<dyn Process>,
    is_awake: bool,
}

impl Process for LazyProcess {
    test_methods!(self.engine => deadline, facts);
    test_methods! { fork = None }

    fn step(&mut self, now: Now, input: Input<'_>, out: &mut Vec<Output>) {
        self.is_awake |= now.mono >= HEAL && matches!(input, Input::Request { .. });
        self.engine.step(now, input, out);
        out.retain(|it| self.is_awake || !matches!(it, Output::Send { to: Node(2), .. }));
    }
}

impl Subject for Lazy {
    test_methods!(Synod => format, dialect, tells_facts, leads);
    test_methods! { name = "lazy" }

    fn make(&self, setup: &Setup, node: Node) -> Box<dyn Process> {
        Box::new(LazyProcess {
            engine: Synod.make(setup, node),
            is_awake: false,
        })
    }
}

fn failure(subject: &'static dyn Subject, step: &str) -> Option<String> {
    let text = format!(
        "format = 1\ntitle = 't'\nwhy = 'w'\nworkload.operations = 30\nheal = {{ at = '3s', core = 'all' }}\n{step}"
    );
    let mut spec = RunSpec::new(subject, draw(&parse("x", &text, &[], &names()).unwrap(), 1));
    spec.check_filter = synod_check::checkers::filter::CheckFilter::only(["progress"]);
    run_with_checker(&spec, ()).record.message
}

#[test]
fn a_follower_that_only_a_new_write_rescues_fails_after_a_quiesce() {
    let quiesce = "[[step]]\nat = '1500ms'\nquiesce = {}";
    assert_eq!(failure(&Synod, quiesce), None);
    assert_eq!(failure(&Lazy, ""), None);
    let message = failure(&Lazy, quiesce).unwrap();
    assert!(
        message.contains("without new writes: r3 has applied 0"),
        "{message}"
    );
}
