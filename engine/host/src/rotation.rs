//! The replacement of a cluster's secret while the cluster serves.

use std::path::Path;

use crate::cluster::{Cluster, Secret, replace_toml};
use crate::directory::Directory;
use crate::error::HostError;

/// One of the three steps that replace a cluster's secret. Every node must
/// [take over](crate::offline::reconfigure) each step before the next one starts. Two nodes that are at
/// most one step apart admit each other.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum RotationStep {
    /// Draws a new secret, which nodes accept but do not use yet.
    Add,
    /// Uses the new secret. Nodes still accept the old one.
    Switch,
    /// Forgets the old secret.
    Drop,
}

impl Cluster {
    /// Takes a step in the cluster file `path`. Repeating the latest step changes nothing.
    ///
    /// # Errors
    /// If the file is invalid or cannot be replaced, or another step is due.
    pub fn rotate_secret(path: &Path, step: RotationStep) -> Result<Self, HostError> {
        let path = &path.canonicalize().map_err(HostError::file("read", path))?;
        let mut cluster = Self::load(path)?;
        cluster.take_step(step).map_err(HostError::settings)?;
        let (dir, name) = Directory::containing(path).map_err(HostError::file("write", path))?;
        replace_toml(&dir, name, &cluster)?;
        Ok(cluster)
    }

    fn take_step(&mut self, step: RotationStep) -> Result<(), OutOfOrder> {
        match (
            step,
            self.next_secret.clone(),
            self.previous_secret.is_some(),
        ) {
            (RotationStep::Add, _, true) => return Err(OutOfOrder("drop")),
            (RotationStep::Add, next, _) => {
                self.next_secret = next.or_else(|| Some(Secret::generate()))
            }
            (RotationStep::Switch, Some(next), _) => {
                self.previous_secret = Some(std::mem::replace(&mut self.secret, next));
                self.next_secret = None;
            }
            (RotationStep::Switch, None, true) => {}
            (RotationStep::Switch, None, false) => return Err(OutOfOrder("add")),
            (RotationStep::Drop, Some(_), _) => return Err(OutOfOrder("switch")),
            (RotationStep::Drop, None, _) => self.previous_secret = None,
        }
        Ok(())
    }

    /// Returns the secret that nodes accept besides their own, during a rotation.
    pub(crate) fn other_secret(&self) -> Option<&Secret> {
        self.next_secret.as_ref().or(self.previous_secret.as_ref())
    }
}

#[derive(Debug, thiserror::Error)]
#[error("the next step of the secret's rotation is `{0}`")]
struct OutOfOrder(&'static str);

#[cfg(test)]
mod tests {
    use super::RotationStep::{Add, Drop, Switch};
    use super::*;

    #[test]
    fn steps_can_be_repeated_but_not_skipped_and_keep_the_comments() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("cluster.toml");
        let text = || std::fs::read_to_string(&path).unwrap();
        Cluster::generate(["a:1"]).unwrap().save(&path).unwrap();
        std::fs::write(&path, text() + "# A note.\n").unwrap();
        for (step, skipping) in [(Add, Drop), (Switch, Add), (Drop, Switch)] {
            let before = text();
            Cluster::rotate_secret(&path, step).unwrap();
            let after = text();
            assert_ne!(before, after, "{step:?}");
            Cluster::rotate_secret(&path, step).unwrap();
            assert!(Cluster::rotate_secret(&path, skipping).is_err(), "{step:?}");
            assert_eq!(text(), after, "{step:?}");
        }
        assert_eq!(text().lines().filter(|it| it.starts_with('#')).count(), 2);
    }
}
