//! Adapters for the engines that ship with Synod.
//!
//! Linking this crate adds them to the [catalog](synod_adapter::catalog).

pub mod abd;
pub mod paxos;
pub mod primary_copy;
#[doc(hidden)]
pub mod released;

inventory::submit! {
    synod_adapter::catalog::BuiltIn(&[&paxos::Synod, &primary_copy::PrimaryCopy, &abd::Abd])
}

#[cfg(test)]
mod tests {
    use synod_adapter::catalog::{all, default_subject, find, guests, register};

    use crate::abd::Abd;

    #[test]
    fn names_are_unique_and_found() {
        let all: Vec<_> = all().collect();
        for (index, subject) in all.iter().enumerate() {
            assert!(
                all[..index]
                    .iter()
                    .all(|other| other.name() != subject.name())
            );
            assert!(find(subject.name()).is_some_and(|found| found.name() == subject.name()));
        }
        assert!(find("nobody").is_none());
        assert_eq!(default_subject(), "synod");
    }

    #[test]
    fn a_name_that_is_taken_is_refused() {
        let refused = register(&[&Abd]).expect_err("it is built in");
        assert_eq!(refused, "two subjects are called `abd`");
        assert!(guests().is_empty());
    }
}
