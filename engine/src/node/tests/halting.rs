//! Halts that no restart forgets.

use synod_port::files::DiskError;

use super::*;
use crate::io::Halt;
use crate::log::disk::Ended;

/// Steps the node with what it asks of the disk, until it halts or has nothing to do.
fn halts(
    host: &mut Host<BugsOnly>,
    mut run: impl FnMut(&mut FakeDisk, &DiskOp) -> Ended,
) -> Option<Halt> {
    for _ in 0..1000 {
        let input = match host.under_way.pop_front() {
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
                Output::Disk { op, what } => host.under_way.push_back((op, what)),
                _ => {}
            }
        }
    }
    None
}

/// A node that hears of two values for slot 0.
fn contradicted<P: Probe + Clone>(probe: P) -> Host<P> {
    let mut host = Host::new(config(1, 3), probe);
    host.boot();
    for value in ["a", "a", "b"] {
        let reply = Message::CatchUpReply {
            from: Slot(0),
            values: vec![Value::with_operation(value.as_bytes())],
            chosen_below: Slot(1),
        };
        assert_eq!(hears(&mut host, 0, &reply), 0);
    }
    host
}

const TWO_VALUES: Option<Halt> = Some(Halt::TwoValuesChosen(Slot(0)));

#[test]
fn another_value_for_a_slot_that_was_applied_halts_the_node() {
    // What ships has no contracts.
    let mut host = contradicted(BugsOnly::default());
    for boot in 1..4 {
        assert_eq!(halts(&mut host, FakeDisk::run), TWO_VALUES, "boot {boot}");
        host.cut_power(BugsOnly::default());
    }
}

#[test]
#[should_panic(expected = "contract ChosenQuorumsMatchValue")]
fn another_value_for_a_slot_that_was_applied_breaks_a_contract() {
    contradicted(Full::new(None));
}

#[test]
fn a_disk_that_fails_or_hangs_holds_no_halt_up() {
    let mut host = contradicted(BugsOnly::default());
    assert_eq!(halts(&mut host, |_, _| Err(DiskError::Io)), TWO_VALUES);
    let mut host = contradicted(BugsOnly::default());
    host.under_way.clear();
    assert_eq!(halts(&mut host, FakeDisk::run), TWO_VALUES);
}
