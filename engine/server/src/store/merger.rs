//! The rules by which a native client merges single commands into a pipeline.

use synod_host::{Call, Merger};

use super::command::{Command, Condition};
use super::operation::{Mode, only_command, take_field};

/// Lets a [`Client`](synod_host::Client) send its concurrent calls as one pipeline. Set it as the
/// client's [`merger`](synod_host::ClientSettings::merger).
///
/// It merges the calls with one `Get`, `Exists`, `Set`, `Delete`, `Increment` or `Append`. Any other
/// call is sent alone: a pipeline could stop inside an operation with several commands, and a
/// command that a node does not know would make the whole pipeline malformed.
#[derive(Clone, Copy, Debug)]
pub struct CommandMerger;

/// The commands that may share a pipeline.
enum Group {
    /// Large values may stop their pipeline. The client then repeats the remaining reads.
    Reads,
    /// Their responses have at most 9 bytes, so their pipeline runs to its end.
    Updates,
    /// Like `Updates`, but a cluster that is low on disk space still takes them.
    Deletions,
}

impl Merger for CommandMerger {
    fn group(&self, call: &Call) -> Option<u8> {
        let is_write = matches!(call, Call::Write(_));
        let group = match only_command(call.operation())? {
            Command::Get { .. } | Command::Exists { .. } if !is_write => Group::Reads,
            Command::Delete { .. } if is_write => Group::Deletions,
            Command::Increment { .. }
            | Command::Append { .. }
            | Command::Set {
                condition:
                    Condition::Always | Condition::Absent | Condition::Present | Condition::Equals(_),
                ..
            } if is_write => Group::Updates,
            _ => return None,
        };
        Some(group as u8)
    }

    fn append(&self, merged: &mut Vec<u8>, operation: &[u8]) {
        if merged.is_empty() {
            merged.push(Mode::Pipeline as u8);
        }
        merged.extend_from_slice(operation.get(1..).unwrap_or_default());
    }

    /// Finds the end of a response without decoding it, so that an error code which this build does
    /// not know hides no other caller's response.
    fn take_result<'a>(&self, _: &[u8], results: &mut &'a [u8]) -> Option<&'a [u8]> {
        let (kind, mut rest) = results.split_first()?;
        match kind {
            0 | 1 => Some(&[][..]),
            2 => rest.split_off(..8),
            3 => take_field(&mut rest),
            4 => rest.split_off(..1),
            _ => None,
        }?;
        results.split_off(..results.len() - rest.len())
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;
    use synod_engine::ids::CommandPosition;
    use synod_engine::membership::ClusterVersion;
    use synod_engine::state_machine::StateMachine;

    use super::*;
    use crate::store::Store;

    /// Returns a mode, any kind of command, and one to three short fields. Many are malformed.
    fn operation() -> impl Strategy<Value = Vec<u8>> {
        let fields: &[&[u8]] = &[
            b"\x01k",
            b"\x011",
            b"\x01\x01k",
            b"\x08\x02\0\0\0\0\0\0\0",
            b"\x02",
        ];
        let fields = prop::collection::vec(prop::sample::select(fields), 1..4);
        let (mode, kind) = (
            prop_oneof![9 => 0u8..2, 1 => 2u8..5],
            prop_oneof![0u8..10, 0u8..40],
        );
        (mode, kind, fields)
            .prop_map(|(mode, kind, fields)| [vec![mode, kind], fields.concat()].concat())
    }

    fn run(store: &mut Store, is_write: bool, operation: &[u8]) -> Vec<u8> {
        let mut result = Vec::new();
        if is_write {
            store.apply(CommandPosition::default(), operation, &mut result);
        } else {
            store.read(operation, &mut result);
        }
        result
    }

    proptest! {
        #[test]
        fn a_merged_operation_acts_like_its_parts(
            calls in prop::collection::vec((any::<bool>(), operation()), 200..400),
            is_raised in any::<bool>(),
            quota_bytes in 0u64..100,
        ) {
            let mut groups = BTreeMap::<_, Vec<_>>::new();
            for (is_write, operation) in &calls {
                let call = if *is_write { Call::Write } else { Call::Read };
                if let Some(group) = CommandMerger.group(&call(operation[..].into())) {
                    groups.entry((!is_write, group)).or_default().push(operation);
                }
            }
            let mut alone = Store { quota_bytes, ..Store::default() };
            if is_raised {
                alone.raise_version(ClusterVersion::LATEST);
            }
            let mut together = alone.clone();
            for ((is_read, _), operations) in groups {
                let mut merged = Vec::new();
                operations.iter().for_each(|it| CommandMerger.append(&mut merged, it));
                let results = run(&mut together, !is_read, &merged);
                let mut results = &results[..];
                for operation in operations {
                    let expected = run(&mut alone, !is_read, operation);
                    prop_assert_eq!(CommandMerger.take_result(operation, &mut results), Some(&expected[..]));
                    prop_assert_eq!(together.frees_space(&merged), alone.frees_space(operation));
                }
                prop_assert!(results.is_empty());
                prop_assert_eq!(&together, &alone);
            }
        }
    }
}
