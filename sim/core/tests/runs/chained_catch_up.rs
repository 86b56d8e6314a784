//! Tests which replicas must catch up when the leader is outside the core and reaches only one core
//! replica.

use super::*;

/// Returns a scenario in which r3 leads, and reaches only r1 after the heal. By then, `laggard` has
/// missed part of the log.
fn chain(laggard: &str) -> String {
    format!(
        r#"
format = 1
title = "t"
why = "w"
[workload]
clients = 3
operations = 100
rate = "20/s"
[[step]]
expect = {{ leader = "any", within = "2s" }}
[[step]]
at = "1s"
campaign = "r3"
[[step]]
at = "1500ms"
lose = {{ to = "{laggard}", kind = "accept" }}
[heal]
at = "2s"
core = ["r1", "r2"]
others = "chained"
"#
    )
}

/// The Paxos engine, modified to ignore catch-up replies.
struct IgnoresCatchUp {
    from_peers: bool,
}

struct Replica(Box<dyn Process>);

impl Process for Replica {
    test_methods!(self.0 => deadline, facts, fork);

    fn step(&mut self, now: Now, input: Input<'_>, out: &mut Vec<Output>) {
        let kind = |bytes| Synod.reader().and_then(|reader| reader.kind_of(bytes));
        match input {
            Input::Message { bytes, .. } if kind(bytes) == Some("catch-up-reply") => {}
            input => self.0.step(now, input, out),
        }
    }
}

impl Subject for IgnoresCatchUp {
    test_methods!(Synod => format, dialect, tells_facts, reader);
    test_methods! { name = "incurious", quorums = Vec::new(), campaigns_when_asked = true }

    fn make(&self, setup: &Setup, node: Node) -> Box<dyn Process> {
        Box::new(Replica(Synod.make(setup, node)))
    }

    fn catches_up_from_peers(&self) -> bool {
        self.from_peers
    }
}

/// Returns the replicas that the failure message reports as behind.
fn blamed(subject: &'static IgnoresCatchUp, laggard: &str) -> Vec<&'static str> {
    let scenario = parse("chain", &chain(laggard), &[], &names()).expect("the scenario is valid");
    let record = unchecked(draw(&scenario, 0), subject);
    let message = record.message.unwrap_or_default();
    let is_behind = |node: &&str| message.contains(&format!("{node} has applied"));
    let blamed: Vec<_> = ["r1", "r2"].into_iter().filter(is_behind).collect();
    assert_eq!(message.is_empty(), blamed.is_empty(), "{message}");
    blamed
}

#[test]
fn replica_without_a_link_to_the_leader_must_catch_up_only_if_declared() {
    assert_eq!(blamed(&IgnoresCatchUp { from_peers: true }, "r2"), ["r2"]);
    assert_eq!(blamed(&IgnoresCatchUp { from_peers: false }, "r2"), [""; 0]);
    assert_eq!(blamed(&IgnoresCatchUp { from_peers: false }, "r1"), ["r1"]);
}
