//! Tests of halts that persist across restarts.

use synod_port::files::DiskError;

use super::*;
use crate::io::Halt;
use crate::log::disk::DiskResult;

/// Steps the node, with `run` as its disk, until it halts or has nothing to do.
fn run_until_halt(
    host: &mut Host<BugInjector>,
    mut run: impl FnMut(&mut FakeDisk, &DiskOp) -> DiskResult,
) -> Option<Halt> {
    for _ in 0..1000 {
        let input = match host.running.pop_front() {
            Some((op, what)) => Input::Disk {
                op,
                result: run(&mut host.disk, &what),
            },
            None => {
                host.now.mono = host.now.mono.max(host.node.deadline()?);
                Input::Deadline
            }
        };
        let mut out = Outputs::new();
        host.node.step(host.now, input, &mut out);
        for output in out {
            match output {
                Output::Halt(halt) => return Some(halt),
                Output::Disk { op, what } => host.running.push_back((op, what)),
                _ => {}
            }
        }
    }
    None
}

/// Returns a node that has been sent two different chosen values for slot 0.
fn node_with_conflicting_values<P: Probe + Clone>(probe: P) -> Host<P> {
    let mut host = Host::booted(config(1, 3), probe);
    for value in ["a", "a", "b"] {
        let reply = catch_up_reply(Slot(0), Value::with_operation(value.as_bytes()), Slot(1));
        assert_eq!(deliver(&mut host, 0, &reply), 0);
    }
    host
}

const TWO_VALUES: Option<Halt> = Some(Halt::TwoValuesChosen(Slot(0)));

#[test]
fn conflicting_chosen_value_halts_every_later_boot() {
    // Assertions are off, as in production.
    let mut host = node_with_conflicting_values(BugInjector::default());
    for boot in 1..4 {
        assert_eq!(
            run_until_halt(&mut host, FakeDisk::run),
            TWO_VALUES,
            "boot {boot}"
        );
        host.cut_power(BugInjector::default());
    }
}

#[test]
#[should_panic(expected = "contract ChosenQuorumsMatchValue")]
fn conflicting_chosen_value_fails_an_assertion() {
    node_with_conflicting_values(FullProbe::new(None));
}

#[test]
fn failing_or_hung_disk_does_not_prevent_the_halt() {
    let mut host = node_with_conflicting_values(BugInjector::default());
    assert_eq!(
        run_until_halt(&mut host, |_, _| Err(DiskError::Io)),
        TWO_VALUES
    );
    let mut host = node_with_conflicting_values(BugInjector::default());
    host.running.clear();
    assert_eq!(run_until_halt(&mut host, FakeDisk::run), TWO_VALUES);
}
