//! Tests of the idle period after the heal.

use synod_adapter::fact::Fact;
use synod_adapter::ids::Node;
use synod_adapter::process::{ClientCodec, FactLevel, Input, Now, Output, Process, Setup, Subject};
use synod_builtin::paxos::Synod;
use synod_port::files::FileName;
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
    fn step(&mut self, now: Now, input: Input<'_>, out: &mut Vec<Output>) {
        self.is_awake |= now.mono >= HEAL && matches!(input, Input::Request { .. });
        self.engine.step(now, input, out);
        out.retain(|it| self.is_awake || !matches!(it, Output::Send { to: Node(2), .. }));
    }

    fn deadline(&self) -> Option<u64> {
        self.engine.deadline()
    }

    fn fork(&self) -> Option<Box<dyn Process>> {
        None
    }

    fn facts(&mut self, into: &mut Vec<Fact>) {
        self.engine.facts(into);
    }
}

impl Subject for Lazy {
    fn name(&self) -> &'static str {
        "lazy"
    }

    fn format(&self, setup: &Setup, node: Node) -> Vec<(FileName, Vec<u8>)> {
        Synod.format(setup, node)
    }

    fn make(&self, setup: &Setup, node: Node) -> Box<dyn Process> {
        Box::new(LazyProcess {
            engine: Synod.make(setup, node),
            is_awake: false,
        })
    }

    fn dialect(&self) -> &'static dyn ClientCodec {
        Synod.dialect()
    }

    fn tells_facts(&self) -> FactLevel {
        Synod.tells_facts()
    }

    fn leads(&self, from: Node, bytes: &[u8]) -> Option<(u64, u8)> {
        Synod.leads(from, bytes)
    }
}

fn failure(subject: &'static dyn Subject, step: &str) -> Option<String> {
    let text = format!(
        "format = 1\ntitle = 't'\nwhy = 'w'\nworkload.operations = 30\nheal = {{ at = '3s', core = 'all' }}\n{step}"
    );
    let mut spec = RunSpec::new(draw(&parse("x", &text, &[], &names()).unwrap(), 1));
    spec.jury = synod_check::checkers::filter::CheckFilter::only(["progress"]);
    run_with_checker(&spec, subject, ()).record.message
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
