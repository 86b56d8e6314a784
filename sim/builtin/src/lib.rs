//! Adapters for the engines that ship with Synod.
//!
//! | `--subject` | Module | Purpose |
//! |---|---|---|
//! | `synod` (default) | [`paxos`] | Synod's multi-Paxos engine. It supports every check, and its injected bugs measure how well the harness finds bugs. |
//! | `forwarding` | [`forwarding`] | The same engine behind its client library, with the black-box checks. |
//! | `abd` | [`abd`] | A correct register without a log or a leader. It shows that the harness does not assume Paxos, and is a compact example of an adapter. |
//! | `primary_copy` | [`primary_copy`] | A deliberately unsafe primary-backup store. It shows that the black-box checks catch a broken engine. |
//! | `list-append` | [`list_append`] | A multi-version store of lists on the Paxos engine, which runs transactions. |
//!
//! Linking this crate adds them to the [catalog](synod_adapter::catalog).
//!
//! ```
//! use synod_adapter::Subject;
//!
//! assert!(!synod_builtin::abd::Abd.has_leader());
//! assert_eq!(synod_adapter::catalog::default_subject(), "synod");
//! ```

pub mod abd;
pub mod forwarding;
pub mod list_append;
mod no_space;
pub mod paxos;
pub mod primary_copy;
pub mod workload;

static LIST_APPEND: workload::Simulated<list_append::ListAppend> =
    workload::Simulated::new(list_append::ListAppend::STRICT_SERIALIZABLE);

inventory::submit! {
    synod_adapter::catalog::BuiltInSubjects(&[&paxos::Synod, &primary_copy::PrimaryCopy, &abd::Abd, &forwarding::Forwarding, &LIST_APPEND])
}

#[cfg(test)]
mod tests {
    use synod_adapter::catalog::{all, default_subject, external, find, register};

    use crate::abd::Abd;

    #[test]
    fn subject_names_are_unique_and_can_be_looked_up() {
        let all: Vec<_> = all().collect();
        for (index, subject) in all.iter().enumerate() {
            assert!(
                all[..index]
                    .iter()
                    .all(|other| other.name() != subject.name())
            );
            assert!(find(subject.name()).is_some_and(|found| found.name() == subject.name()));
        }
        assert!(find("unknown").is_none());
        assert_eq!(default_subject(), "synod");
    }

    #[test]
    fn registering_the_name_of_a_built_in_subject_fails() {
        let error = register(&[&Abd]).expect_err("`abd` is built in");
        assert_eq!(error, "duplicate subject name `abd`");
        assert!(external().is_empty());
    }
}
