//! The memory that the process may use and does use, and the defaults that follow from it.

use std::path::Path;

use rustix::process::{Resource, getrlimit};
use synod_host::HostHandle;
use sysinfo::{MemoryRefreshKind, ProcessRefreshKind, ProcessesToUpdate, System};

use crate::store::TimedStore;

/// The sizes that `INFO` and `/metrics` show.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Usage {
    pub keys: u64,
    pub expiring_keys: u64,
    pub state_bytes: u64,
    pub quota_bytes: u64,
    pub resident_bytes: u64,
}

impl Usage {
    pub(crate) async fn of(host: &HostHandle) -> Option<Self> {
        let resident_bytes = resident_bytes().unwrap_or(0);
        let read = move |TimedStore { store, .. }: &TimedStore| Self {
            keys: store.entries().count_keys() as u64,
            expiring_keys: store.count_expiring_keys() as u64,
            state_bytes: store.size_bytes(),
            quota_bytes: store.quota_bytes(),
            resident_bytes,
        };
        host.read_state(read).await
    }
}

/// A node holds the state twice while it fetches a snapshot, or if all values change while it writes one.
/// The other half of the memory is for the log, the buffers and the allocator.
pub(crate) fn default_quota_bytes() -> u64 {
    limit_bytes().map_or(0, |bytes| bytes / 4)
}

/// Warns about a quota that does not protect the node.
pub(crate) fn check_quota(quota_bytes: u64) {
    if let Some(limit) = limit_bytes().filter(|limit| quota_bytes > limit / 2) {
        tracing::warn!(
            "--quota exceeds half of the {limit} bytes that the process may use, so the node may run out of memory"
        );
    }
}

/// A node holds the commands of two intervals between snapshots, and those that arrive during a snapshot.
pub(crate) fn default_snapshot_bytes() -> u64 {
    limit_bytes()
        .map_or(u64::MAX, |bytes| bytes / 32)
        .min(64 << 20)
}

/// Returns the lowest of the machine's memory, the limits of the process's control groups, and its rlimits.
fn limit_bytes() -> Option<u64> {
    let machine = System::new().ok().and_then(|mut system| {
        system.refresh_memory_specifics(MemoryRefreshKind::nothing().with_ram());
        Some(system.total_memory()).filter(|bytes| *bytes > 0)
    });
    let groups = std::fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
    let group = group_limit_bytes(Path::new("/sys/fs/cgroup"), &groups);
    let [data, addresses] = [Resource::Data, Resource::As].map(|it| getrlimit(it).current);
    [machine, group, data, addresses]
        .into_iter()
        .flatten()
        .min()
}

/// Returns the lowest memory limit of the control groups that `/proc/self/cgroup` lists, and of their
/// ancestors. `sysinfo` reads only the root, which misses a limit that systemd sets for a service.
fn group_limit_bytes(root: &Path, groups: &str) -> Option<u64> {
    let limit = |line: &str| {
        let (root, file, group) = match line.split_once(':')?.1.split_once(":/")? {
            ("", group) => (root.to_owned(), "memory.max", group),
            ("memory", group) => (root.join("memory"), "memory.limit_in_bytes", group),
            _ => return None,
        };
        let read = |group| std::fs::read_to_string(root.join(group).join(file)).ok();
        let limits = Path::new(group).ancestors().filter_map(read);
        limits.filter_map(|text| text.trim().parse().ok()).min()
    };
    groups.lines().filter_map(limit).min()
}

fn resident_bytes() -> Option<u64> {
    let (mut system, pid) = (System::new().ok()?, sysinfo::get_current_pid().ok()?);
    let only_memory = ProcessRefreshKind::nothing().without_tasks().with_memory();
    system.refresh_processes_specifics(ProcessesToUpdate::Some(&[pid]), false, only_memory);
    Some(system.process(pid)?.memory())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lowest_limit_of_a_control_group_and_its_ancestors_applies() {
        let root = tempfile::tempdir().unwrap();
        for (file, text) in [
            ("system.slice/memory.max", "2000\n"),
            ("system.slice/synod.service/memory.max", "max\n"),
            ("memory/memory.limit_in_bytes", "3000\n"),
        ] {
            let file = root.path().join(file);
            std::fs::create_dir_all(file.parent().unwrap()).unwrap();
            std::fs::write(file, text).unwrap();
        }
        let limit = |groups| group_limit_bytes(root.path(), groups);
        assert_eq!(limit("0::/system.slice/synod.service\n"), Some(2000));
        assert_eq!(limit("5:cpu:/a\n4:memory:/docker/hidden\n"), Some(3000));
        assert_eq!(limit("0::/user.slice\n"), None);
    }
}
