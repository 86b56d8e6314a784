//! Compares each register algorithm, alone and in the pipeline, with brute force on small
//! histories.

use std::cell::RefCell;

use proptest::prelude::*;
use proptest::test_runner::TestRunner;

use super::scaled;
use crate::checker::breadth_first::{Remember, SearchResult, search};
use crate::checker::budget::Budget;
use crate::checker::check::Verdict;
use crate::checker::depth_first::depth_first;
use crate::checker::machine::{Machine, SpecMachine};
use crate::checker::online::OnlineChecker;
use crate::checker::online::tests::replayed;
use crate::checker::partition::{
    LogPositions, NO_RETURN, Partition, TimedOperation, ValueRenumbering,
};
use crate::checker::pipeline::{Method, PartitionVerdict, check_partition};
use crate::checker::portfolio::search_portfolio;
use crate::checker::reference_search::reference_search;
use crate::checker::register::RegisterMachine;
use crate::checker::repair::repair;
use crate::checker::restriction::{confirm_by_search, refute_unique_writes};
use crate::checker::tests::exact_machine::{ExactMachine, map_values};
use crate::checker::tests::partition_of;
use crate::checker::tests::small_registers::{
    RandomOperation, Shape, SmallHistory, brute_force, fast_config, random_operations,
    small_history,
};
use crate::checker::witness::{OrderViolation, log_order, replay};
use crate::checker::zones::{Zones, zones};
use crate::history::recorded::{
    Invocation, LogPosition, NEVER, Outcome, RecordedHistory, RecordedOperation, RegisterOperation,
};
use crate::history::spec::{Effect, SequentialSpec};
use crate::history::values::{ABSENT, ValueId, Values};

/// Converts a partition back to timed operations, with event positions as times.
fn retimed(partition: &Partition<'_>) -> Vec<TimedOperation> {
    let global = |value: ValueId| partition.vals[value.0 as usize];
    let retimed = |step: &crate::checker::partition::Step| {
        let ret = if step.ret == NO_RETURN {
            NEVER
        } else {
            step.ret.into()
        };
        TimedOperation {
            call: step.call.into(),
            ret,
            what: map_values(step.what, global),
            id: step.id,
        }
    };
    partition.steps.iter().map(retimed).collect()
}

fn is_linearizable(partition: &Partition<'_>) -> bool {
    brute_force(
        &retimed(partition),
        &mut partition.values.clone(),
        ABSENT,
        &mut Vec::new(),
    )
}

/// The register as a user-defined specification, with or without [`Effect`] guarantees.
struct Plain {
    gives_guarantees: bool,
}

#[derive(PartialEq, Debug)]
struct Bytes {
    what: RegisterOperation,
    /// The one or two values of `what`.
    values: [Option<Vec<u8>>; 2],
}

impl SequentialSpec for Plain {
    type Operation = Bytes;
    type State = Option<Vec<u8>>;

    fn initial(&self) -> Self::State {
        None
    }

    fn step(&self, state: &Self::State, operation: &Bytes) -> Option<Self::State> {
        let [one, two] = &operation.values;
        match operation.what {
            RegisterOperation::Read(_) => (one == state).then(|| state.clone()),
            RegisterOperation::Differs(_) => (one != state).then(|| state.clone()),
            RegisterOperation::Write(_) => Some(one.clone()),
            RegisterOperation::Append(_) => Some(Some(
                [
                    state.as_deref().unwrap_or(b""),
                    one.as_deref().unwrap_or(b""),
                ]
                .concat(),
            )),
            RegisterOperation::Cas { .. } => (one == state).then(|| two.clone()),
        }
    }

    fn effect(&self, operation: &Bytes) -> Effect {
        match operation.what {
            _ if !self.gives_guarantees => Effect::Partial,
            RegisterOperation::Read(_) | RegisterOperation::Differs(_) => Effect::Read,
            RegisterOperation::Write(_) => Effect::Blind,
            RegisterOperation::Append(_) => Effect::Total,
            RegisterOperation::Cas { .. } => Effect::Partial,
        }
    }
}

fn in_bytes(partition: &Partition<'_>) -> Vec<Bytes> {
    let bytes = |value: ValueId| (value != ABSENT).then(|| partition.bytes(value).to_vec());
    let plain = |what: RegisterOperation| match what {
        RegisterOperation::Read(value)
        | RegisterOperation::Differs(value)
        | RegisterOperation::Write(value)
        | RegisterOperation::Append(value) => [bytes(value), None],
        RegisterOperation::Cas { expected, new } => [bytes(expected), bytes(new)],
    };
    partition
        .steps
        .iter()
        .map(|step| Bytes {
            what: step.what,
            values: plain(step.what),
        })
        .collect()
}

/// Converts the operations to a recorded history. Returns `None` if [`OnlineChecker`] cannot express one.
pub fn recorded(operations: &[TimedOperation], values: &Values) -> Option<RecordedHistory> {
    let mut history = RecordedHistory {
        values: values.clone(),
        ..RecordedHistory::default()
    };
    history.keys.push(history.values.text(b"key"));
    for (process, operation) in (0u32..).zip(operations) {
        let asked = match operation.what {
            RegisterOperation::Read(_) => Invocation::Read,
            RegisterOperation::Differs(_) => return None,
            RegisterOperation::Write(ABSENT) => Invocation::Delete,
            RegisterOperation::Write(value) => Invocation::Write(value),
            RegisterOperation::Append(value) => Invocation::Append(value),
            RegisterOperation::Cas { new: ABSENT, .. } => return None,
            RegisterOperation::Cas { expected, new } => Invocation::Cas { expected, new },
        };
        let outcome = match operation.what {
            _ if operation.ret == NEVER => Outcome::Unknown,
            RegisterOperation::Read(value) => Outcome::Ok(value),
            _ => Outcome::Ok(ABSENT),
        };
        history.processes.push(process.into());
        let TimedOperation { call, ret, .. } = *operation;
        let recorded = RecordedOperation::of_first_key(process, asked, outcome, (call, ret));
        history.operations.push(recorded);
    }
    Some(history)
}

#[derive(Default, Debug)]
struct Seen {
    linearizable: u32,
    not: u32,
    zones: [u32; 3],
    witness: u32,
    certified: u32,
    refuted: u32,
}

fn check_all_algorithms(
    drawn: &[RandomOperation],
    shape: Shape,
    mostly_correct: bool,
    seen: &mut Seen,
) -> Result<(), TestCaseError> {
    let SmallHistory { operations, values } = small_history(drawn, shape, mostly_correct);
    let mut found = Vec::new();
    let expected_verdict = brute_force(&operations, &mut values.clone(), ABSENT, &mut found);
    *(if expected_verdict {
        &mut seen.linearizable
    } else {
        &mut seen.not
    }) += 1;
    let partition = partition_of(operations.iter().copied(), ABSENT, &values);
    let Partition { steps, events, .. } = &partition;
    let mut machine = RegisterMachine::new(&partition);

    // Both searches with the look-ahead machine, including the order or prefix that they report.
    let budget = Budget::default();
    let endings = [
        search(&mut machine, steps, events, Remember::Order, budget),
        depth_first(&mut machine, steps, events, budget),
    ];
    for ending in endings {
        match ending {
            SearchResult::Linearizable { order } => {
                prop_assert!(
                    expected_verdict,
                    "a search accepted a non-linearizable history"
                );
                prop_assert_eq!(replay(&mut machine, steps, &order), Ok(()));
            }
            SearchResult::Stuck {
                operation,
                place,
                order,
            } => {
                prop_assert!(
                    !expected_verdict,
                    "a search rejected a linearizable history"
                );
                prop_assert_eq!(steps[operation as usize].ret, place);
                prop_assert!(
                    is_linearizable(&partition.prefix(place as usize)),
                    "there is a shorter prefix that is not linearizable"
                );
                prop_assert!(
                    !is_linearizable(&partition.prefix(place as usize + 1)),
                    "the prefix is linearizable"
                );
                let partial = replay(&mut machine, steps, &order);
                prop_assert!(
                    matches!(partial, Err(OrderViolation::Missing { .. })),
                    "{:?} is not a partial linearization: {:?}",
                    order,
                    partial
                );
            }
            SearchResult::Exhausted(reason) => prop_assert!(false, "exhausted {:?}", reason),
        }
    }
    prop_assert_eq!(
        reference_search(&mut ExactMachine::new(&partition), steps, budget),
        Ok(expected_verdict)
    );

    // Both searches with a user-defined specification, without and with guarantees.
    for gives_guarantees in [false, true] {
        let (spec, operations) = (Plain { gives_guarantees }, in_bytes(&partition));
        let mut machine = SpecMachine::new(&spec, operations.iter().collect());
        for found in [
            search(&mut machine, steps, events, Remember::Verdict, budget),
            depth_first(&mut machine, steps, events, budget),
        ] {
            prop_assert_eq!(
                matches!(found, SearchResult::Linearizable { .. }),
                expected_verdict,
                "{:?} with guarantees: {}",
                found,
                gives_guarantees
            );
        }
    }

    check_zones(&partition, &mut machine, expected_verdict, seen)?;

    // Replay accepts the brute-force order, and accepts no order of a non-linearizable history.
    let place_of = |id: u32| {
        found
            .iter()
            .position(|at| operations[*at].id == id)
            .map(|at| LogPosition::new(at as u64 / 2, (at % 2) as u16))
    };
    if expected_verdict {
        let order = log_order(steps, &place_of);
        prop_assert_eq!(replay(&mut machine, steps, &order), Ok(()));
    }
    let drawn_place = |id: u32| Some(LogPosition::new(drawn[id as usize].point.into(), 0));
    if replay(&mut machine, steps, &log_order(steps, &drawn_place)).is_ok() {
        prop_assert!(
            expected_verdict,
            "replay accepted a non-linearizable history"
        );
        seen.witness += 1;
    }

    // Without indeterminate operations, repair always places the operations that lack a position.
    if expected_verdict && steps.iter().all(|step| step.ret != NO_RETURN) {
        let some = log_order(steps, &|id| place_of(id).filter(|_| id % 3 != 1));
        let (repaired, _) = repair(&mut machine, steps, &some, Budget::default());
        let replayed = repaired.map(|order| replay(&mut machine, steps, &order));
        prop_assert_eq!(replayed, Some(Ok(())));
    }

    // The online recorder.
    if let Some(history) = recorded(&operations, &values) {
        let report = replayed(&history, OnlineChecker::new()).verdict(Budget::default());
        prop_assert_eq!(
            report.verdict == Verdict::Linearizable,
            expected_verdict,
            "{:?} from the online recorder",
            report
        );
    }

    // The pipeline with correct log positions, wrong ones (for all, some or only the completed
    // operations), and none.
    let decided = check_partition(&partition, Some(&place_of), Budget::default());
    prop_assert_eq!(
        (
            decided.answer == PartitionVerdict::Linearizable,
            decided.method == Method::Witness
        ),
        (expected_verdict, expected_verdict)
    );
    let some = |id| drawn_place(id).filter(|_| id % 3 != 1);
    let is_known = |id| (operations.iter()).any(|one| one.id == id && one.ret != NEVER);
    let known = |id| drawn_place(id).filter(|_| is_known(id));
    let right = |id| place_of(id).filter(|_| is_known(id));
    let log = check_partition(&partition, Some(&right), Budget::default()).log;
    prop_assert_eq!(log, None, "a correct log order was reported as wrong");
    let wrong: [LogPositions<'_>; 3] = [&drawn_place, &some, &known];
    for places in wrong.map(Some).into_iter().chain([None]) {
        prop_assert_eq!(
            check_partition(&partition, places, Budget::default()).answer
                == PartitionVerdict::Linearizable,
            expected_verdict
        );
    }
    check_with_initial_value(
        &operations,
        &values,
        if drawn.len().is_multiple_of(2) {
            "a"
        } else {
            ""
        },
    )
}

fn check_zones(
    partition: &Partition<'_>,
    machine: &mut impl Machine,
    expected_verdict: bool,
    seen: &mut Seen,
) -> Result<(), TestCaseError> {
    let (steps, budget) = (&partition.steps, Budget::default());
    // Zones, which may be inapplicable.
    let by_zones = zones(partition);
    match &by_zones {
        Zones::Order(order) => {
            prop_assert!(
                expected_verdict,
                "zones accepted a non-linearizable history"
            );
            prop_assert_eq!(replay(machine, steps, order), Ok(()));
            seen.zones[0] += 1;
        }
        Zones::Contradiction(contradiction) => {
            prop_assert!(
                !expected_verdict,
                "zones reported {:?} in a linearizable history",
                contradiction
            );
            let certified = confirm_by_search(partition, contradiction, budget);
            prop_assert_ne!(
                certified,
                Some(false),
                "a search disproved {:?}",
                contradiction
            );
            seen.certified += u32::from(certified == Some(true));
            seen.zones[1] += 1;
        }
        Zones::Inapplicable => seen.zones[2] += 1,
    }

    // Zones restricted to the values that are written once.
    if let Some(contradiction) = refute_unique_writes(partition) {
        prop_assert!(
            !expected_verdict,
            "a restriction reported {:?} in a linearizable history",
            contradiction
        );
        prop_assert_ne!(
            confirm_by_search(partition, &contradiction, budget),
            Some(false)
        );
        seen.refuted += 1;
    }
    Ok(())
}

/// Checks the same operations on a register with a non-nil initial value.
fn check_with_initial_value(
    operations: &[TimedOperation],
    values: &Values,
    initial: &str,
) -> Result<(), TestCaseError> {
    // Every small history has already interned this value.
    let initial = values.clone().text(initial.as_bytes());
    let expected_verdict = brute_force(operations, &mut values.clone(), initial, &mut Vec::new());
    let partition = partition_of(operations.iter().copied(), initial, values);
    let Partition { steps, events, .. } = &partition;
    let (machine, budget) = (|| RegisterMachine::new(&partition), Budget::default());
    let found = search(&mut machine(), steps, events, Remember::Verdict, budget);
    prop_assert_eq!(
        matches!(found, SearchResult::Linearizable { .. }),
        expected_verdict,
        "{:?} with an initial value",
        found
    );
    check_zones(
        &partition,
        &mut machine(),
        expected_verdict,
        &mut Seen::default(),
    )?;
    let by_return = |id| {
        let ret = operations.iter().find(|one| one.id == id)?.ret;
        (ret != NEVER).then(|| LogPosition::new(ret, 0))
    };
    let answer = check_partition(&partition, Some(&by_return), Budget::default()).answer;
    prop_assert_eq!(
        answer == PartitionVerdict::Linearizable,
        expected_verdict,
        "with an initial value"
    );
    Ok(())
}

#[test]
fn read_is_ordered_after_the_write_at_the_same_log_position() {
    use crate::checker::check::check;
    use crate::history::input::{BuiltinModel, Format, read};
    let text = r#"{"process": 0, "type": "invoke", "f": "read"}
{"process": 1, "type": "invoke", "f": "write", "value": 1}
{"process": 1, "type": "ok", "f": "write", "slot": 3, "index": 1}
{"process": 0, "type": "ok", "f": "read", "value": 1, "slot": 3, "index": 1}"#;
    let history = read(text.as_bytes(), Format::Synod, BuiltinModel::Register).expect("a history");
    let report = check(&history, Budget::default());
    assert_eq!(
        (report.verdict, report.methods[0], report.log),
        (Verdict::Linearizable, 1, None)
    );
}

fn against_brute_force(shape: Shape, cases: u32, max_operations: usize) -> Seen {
    let seen = RefCell::new(Seen::default());
    for mostly_correct in [true, false] {
        let mut runner = TestRunner::new(fast_config(cases / 2));
        let tried = runner.run(&random_operations(max_operations), |drawn| {
            check_all_algorithms(&drawn, shape, mostly_correct, &mut seen.borrow_mut())
        });
        if let Err(error) = tried {
            panic!("{shape:?}: {error}");
        }
    }
    let seen = seen.into_inner();
    assert!(
        seen.linearizable > cases / 8 && seen.not > cases / 8,
        "too few histories have one of the verdicts: {seen:?}"
    );
    eprintln!("{shape:?} {seen:?}");
    seen
}

#[test]
fn registers_agree_with_brute_force() {
    let seen = against_brute_force(Shape::Register, scaled(80_000), 8);
    assert!(seen.refuted > scaled(1_000), "{seen:?}");
}

#[test]
fn appends_agree_with_brute_force() {
    against_brute_force(Shape::Appends, scaled(60_000), 8);
}

/// Also asserts that zones decide most histories of this shape.
fn zones_against_brute_force(shape: Shape) -> Seen {
    let seen = against_brute_force(shape, scaled(60_000), 8);
    let [accepted, rejected, inapplicable] = seen.zones;
    assert!(accepted.min(rejected) > scaled(5_000), "{seen:?}");
    assert!(inapplicable < scaled(6_000), "{seen:?}");
    seen
}

#[test]
fn unique_writes_agree_with_brute_force() {
    let seen = zones_against_brute_force(Shape::Unique);
    assert!(seen.certified > scaled(5_000), "{seen:?}");
}

#[test]
fn unique_appends_agree_with_brute_force() {
    zones_against_brute_force(Shape::UniqueAppends);
}

/// These histories are too large for brute force, so the two machines, the searches and zones are
/// compared with each other. Some histories have one altered read.
#[test]
fn machines_and_zones_agree_on_larger_histories() {
    use crate::checker::check::KeyIndex;
    use crate::checker::generate::{HistoryShape, generate};
    let mut seen = [0; 2];
    for seed in 0..600u64 {
        let (values, appends) =
            [(None, 0), (None, 15), (Some(3), 0), (Some(4), 15)][(seed % 4) as usize];
        let unknown = if seed % 3 == 0 { 6 } else { 0 };
        let clients = 3 + u32::try_from(seed % 7).expect("the remainder is below 7");
        let mut history = generate(HistoryShape {
            values,
            appends,
            unknown,
            swaps: 20,
            writes: 30,
            seed,
            ..HistoryShape::new(150, clients)
        });
        if seed % 5 > 1 {
            let reads: Vec<usize> = (0..150)
                .filter(|at| {
                    matches!(
                        history.operations[*at].outcome,
                        Outcome::Ok(value) if value != ABSENT,
                    )
                })
                .collect();
            let (one, other) = (reads[reads.len() * 2 / 3], reads[reads.len() * 3 / 4]);
            history.operations[other].outcome = history.operations[one].outcome;
        }
        let partition =
            KeyIndex::new(&history).partition(&history, 0, &mut ValueRenumbering::default());
        let Partition { steps, events, .. } = &partition;
        let (machine, budget) = (|| RegisterMachine::new(&partition), Budget::default());
        let look_ahead = search(&mut machine(), steps, events, Remember::Verdict, budget);
        let exact = search(
            &mut ExactMachine::new(&partition),
            steps,
            events,
            Remember::Verdict,
            budget,
        );
        assert_eq!(look_ahead, exact, "seed {seed}");
        let deep = depth_first(&mut machine(), steps, events, budget);
        let shared = search_portfolio(&mut machine(), steps, events, Remember::Verdict, budget);
        for ending in [&deep, &shared.ending] {
            match (ending, &look_ahead) {
                (
                    SearchResult::Stuck {
                        operation, place, ..
                    },
                    SearchResult::Stuck {
                        operation: same,
                        place: same_place,
                        ..
                    },
                ) => assert_eq!((operation, place), (same, same_place), "seed {seed}"),
                (SearchResult::Linearizable { .. }, SearchResult::Linearizable { .. }) => {}
                _ => panic!("seed {seed}: {ending:?} and {look_ahead:?}"),
            }
        }
        if let SearchResult::Linearizable { order } = &deep {
            let replayed = replay(&mut machine(), steps, order);
            assert_eq!(replayed, Ok(()), "seed {seed}");
        }
        let linearizable = matches!(look_ahead, SearchResult::Linearizable { .. });
        match zones(&partition) {
            Zones::Order(_) => assert!(linearizable, "seed {seed}"),
            Zones::Contradiction(contradiction) => {
                assert!(!linearizable, "seed {seed}: {contradiction:?}")
            }
            Zones::Inapplicable => assert!(values.is_some(), "seed {seed}"),
        }
        seen[usize::from(linearizable)] += 1;
    }
    assert!(seen[0] > 100 && seen[1] > 100, "{seen:?}");
}
