//! The injected bugs that `explore` and `model-check` accept. Their replicas have no disk: a record
//! is either durable as a whole or lost, so bugs in the on-disk log cannot have any effect.

use anyhow::{Context, Result, bail};
use synod_engine::bugs::Bug;

/// The engine components whose bugs need a disk.
const DISK_COMPONENTS: [&str; 2] = ["wal-fsync-recovery", "corruption-handling"];

/// The exceptions in those components: bugs in the repair protocol between replicas.
const REPAIR_BUGS: [Bug; 3] = [
    Bug::CommitAssertOnRegressedPeer,
    Bug::RepairEndsOneEarly,
    Bug::RepairFromUndecidedCopy,
];

/// Parses the name of a bug. Returns an error if the bug is unknown or needs a disk.
pub fn parse(name: &str) -> Result<Bug> {
    let bug = Bug::named(name)
        .with_context(|| format!("unknown bug {name}; `synod bugs list` shows the names"))?;
    let component = bug.description().component;
    if DISK_COMPONENTS.contains(&component) && !REPAIR_BUGS.contains(&bug) {
        bail!(
            "{name} needs a disk ({component}), and these replicas have none; use \
             `synod sweep --bug {name}` or `synod crash-points --bug {name}`"
        );
    }
    Ok(bug)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bugs_that_need_a_disk_are_rejected() {
        assert!(parse("accept-below-promise").is_ok());
        assert!(parse("repair-ends-one-early").is_ok());
        let rejected = parse("fsync-retry-trusted").unwrap_err().to_string();
        assert!(rejected.contains("needs a disk"), "{rejected}");
        let unknown = parse("nope").unwrap_err().to_string();
        assert!(unknown.contains("bugs list"), "{unknown}");
        for component in DISK_COMPONENTS {
            assert!(
                Bug::ALL
                    .iter()
                    .any(|bug| bug.description().component == component),
                "{component}"
            );
        }
    }
}
