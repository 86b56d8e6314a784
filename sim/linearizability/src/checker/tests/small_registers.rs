//! Small random register histories, and a brute-force checker for them.
//!
//! The generator runs the operations sequentially and corrupts some results. About half of the
//! histories are linearizable, and many of the others only narrowly fail.

use proptest::prelude::*;
use proptest::test_runner::RngAlgorithm;

use crate::checker::partition::TimedOperation;
use crate::history::recorded::{NEVER, RegisterOperation};
use crate::history::values::{ABSENT, ValueId, Values};

/// Returns the configuration for a property test with many cases. The default RNG, ChaCha, is very
/// slow in a debug build.
pub fn fast_config(cases: u32) -> ProptestConfig {
    ProptestConfig {
        failure_persistence: None,
        rng_algorithm: RngAlgorithm::XorShift,
        ..ProptestConfig::with_cases(cases)
    }
}

/// The random parameters of one operation.
#[derive(Clone, Copy, Debug)]
pub struct RandomOperation {
    pub call: u8,
    pub length: u8,
    pub kind: u8,
    pub value: u8,
    pub other: u8,
    pub point: u8,
    pub unknown: bool,
    pub wrong: bool,
}

pub fn random_operations(max_operations: usize) -> impl Strategy<Value = Vec<RandomOperation>> {
    let one = (
        0..14u8,
        0..6u8,
        0..16u8,
        any::<u8>(),
        any::<u8>(),
        any::<u8>(),
        prop::bool::weighted(0.2),
        prop::bool::weighted(0.12),
    );
    let one = one.prop_map(
        |(call, length, kind, value, other, point, unknown, wrong)| RandomOperation {
            call,
            length,
            kind,
            value,
            other,
            point,
            unknown,
            wrong,
        },
    );
    prop::collection::vec(one, 3..=max_operations)
}

/// The kind of history to generate.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Shape {
    /// Few values, written often.
    Register,
    /// Few values, with appended suffixes that are substrings of each other.
    Appends,
    /// Every value is written once.
    Unique,
    /// Every value and every appended suffix is written once.
    UniqueAppends,
}

/// A history and its values.
pub struct SmallHistory {
    pub operations: Vec<TimedOperation>,
    pub values: Values,
}

pub fn small_history(
    drawn: &[RandomOperation],
    shape: Shape,
    mostly_correct: bool,
) -> SmallHistory {
    let mut values = Values::default();
    for text in ["a", "b", "ab", "aa", "ba", "aba", ""] {
        values.text(text.as_bytes());
    }
    let unique = matches!(shape, Shape::Unique | Shape::UniqueAppends);
    let appends = matches!(shape, Shape::Appends | Shape::UniqueAppends);
    let few = if appends { 8 } else { 4 };
    let mut fresh = 0;
    let mut written = vec![ABSENT];
    let mut operations = Vec::new();
    // The linearization point and the index of each operation.
    let mut points: Vec<(u64, usize)> = Vec::new();
    for (id, draw) in (0u32..).zip(drawn) {
        let mut new = |values: &mut Values, few: u32| {
            if unique {
                fresh += 1;
                let value = values.text(format!("{}.", char::from(b'c' + fresh)).as_bytes());
                written.push(value);
                value
            } else {
                ValueId(u32::from(draw.value) % few)
            }
        };
        let what = match draw.kind {
            0..6 => RegisterOperation::Read(ABSENT),
            6..9 => RegisterOperation::Write(new(&mut values, few)),
            9..12 => {
                let new = new(&mut values, 4);
                let expected = if unique {
                    written[usize::from(draw.other) % written.len()]
                } else {
                    ValueId(u32::from(draw.other) % 4)
                };
                if expected == new {
                    continue;
                }
                RegisterOperation::Cas { expected, new }
            }
            12 if shape != Shape::UniqueAppends => RegisterOperation::Differs(if unique {
                ABSENT
            } else {
                ValueId(u32::from(draw.value) % 4)
            }),
            13..16 if appends => RegisterOperation::Append(if unique {
                new(&mut values, 1)
            } else {
                ValueId(1 + u32::from(draw.value) % 3)
            }),
            _ => RegisterOperation::Read(ABSENT),
        };
        let ret = u64::from(draw.call + draw.length);
        points.push((
            u64::from(draw.call) + u64::from(draw.point) % (u64::from(draw.length) + 1),
            operations.len(),
        ));
        operations.push((
            TimedOperation {
                call: u64::from(draw.call),
                ret,
                what,
                id,
            },
            *draw,
        ));
    }
    points.sort_unstable();
    let mut state = ABSENT;
    let mut piece = None;
    let mut gone = vec![false; operations.len()];
    for (_, at) in points {
        let (operation, draw) = &mut operations[at];
        let choices = if unique { written.len() } else { few as usize };
        let any = if unique {
            written[usize::from(draw.value) % choices]
        } else {
            ValueId(u32::from(draw.value) % few)
        };
        let wrong = draw.wrong || !mostly_correct;
        let unknown = draw.unknown
            && !matches!(
                operation.what,
                RegisterOperation::Read(_) | RegisterOperation::Differs(_)
            );
        if let RegisterOperation::Append(tail) = operation.what {
            piece = Some(tail);
        }
        if unknown {
            operation.ret = NEVER;
            if draw.other % 2 == 0 {
                continue;
            }
        }
        match &mut operation.what {
            RegisterOperation::Read(value) => {
                *value = match piece {
                    _ if !wrong => state,
                    // Simulate a duplicate of the last append.
                    Some(piece) if draw.other % 4 == 0 => joined(&mut values, state, piece),
                    _ => any,
                };
            }
            RegisterOperation::Differs(value) => gone[at] = *value == state && !wrong,
            RegisterOperation::Write(value) => state = *value,
            RegisterOperation::Append(tail) => state = joined(&mut values, state, *tail),
            RegisterOperation::Cas { expected, new } if *expected == state => state = *new,
            RegisterOperation::Cas { .. } if unknown || wrong => {}
            // A failed compare-and-set is a read of the current value.
            RegisterOperation::Cas { .. } => operation.what = RegisterOperation::Read(state),
        }
    }
    let operations = operations
        .into_iter()
        .zip(gone)
        .filter(|(_, gone)| !gone)
        .map(|((operation, _), _)| operation)
        .collect();
    SmallHistory { operations, values }
}

pub fn joined(values: &mut Values, head: ValueId, tail: ValueId) -> ValueId {
    let whole = [values.bytes(head), values.bytes(tail)].concat();
    values.text(&whole)
}

/// Returns whether the operations are linearizable, by trying every order on the raw timestamps.
pub fn brute_force(
    operations: &[TimedOperation],
    values: &mut Values,
    state: ValueId,
    order: &mut Vec<usize>,
) -> bool {
    let open = |order: &[usize], at: usize| !order.contains(&at);
    if (0..operations.len()).all(|at| !open(order, at) || operations[at].ret == NEVER) {
        return true;
    }
    for at in 0..operations.len() {
        let next = operations[at];
        if !open(order, at)
            || (0..operations.len())
                .any(|other| open(order, other) && operations[other].ret < next.call)
        {
            continue;
        }
        let after = match next.what {
            RegisterOperation::Read(value) if value == state => state,
            RegisterOperation::Differs(value) if value != state => state,
            RegisterOperation::Write(value) => value,
            RegisterOperation::Append(tail) => joined(values, state, tail),
            RegisterOperation::Cas { expected, new } if expected == state => new,
            _ => continue,
        };
        order.push(at);
        if brute_force(operations, values, after, order) {
            return true;
        }
        order.pop();
    }
    false
}
