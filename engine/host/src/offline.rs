//! Operations on the data directory of a stopped node, and on backups.
//!
//! `machine` is always the empty state. Each function refuses a directory that a node has locked.

mod rescue;

use std::path::Path;

use synod_engine::membership::{ClusterVersion, MachineVersion};
use synod_engine::offline::{Gaps, OfflineError, StoredReplica, restore_cluster};
use synod_engine::streaming::StreamingStateMachine;
use synod_port::files::{DiskError, DiskOp};

pub use self::rescue::{clear_halt, discard_snapshots};
use crate::backup::{self, BackupInfo};
use crate::cluster::{Cluster, replace_toml};
use crate::data_dir::{DataDir, MANIFEST, Manifest};
use crate::disk::{DiskResult, Files};
use crate::error::HostError;
use crate::names::{Address, ClusterName, NodeName};

/// Reads and verifies the files in `dir` as a start would, without changing them.
///
/// # Errors
/// If the directory is in use or unreadable, or a node would halt on it.
pub fn open<M: StreamingStateMachine>(
    dir: &Path,
    machine: M,
) -> Result<StoredReplica<M>, HostError> {
    let files = Files::new(DataDir::lock(dir)?);
    with_files(&files, |perform| StoredReplica::open(perform, machine))
}

/// Reads and verifies a backup.
///
/// # Errors
/// If the file is unreadable or corrupt, or the state machine cannot load it.
pub fn open_backup<M: StreamingStateMachine>(
    file: &Path,
    machine: &M,
) -> Result<(BackupInfo, M), HostError> {
    backup::load(file, machine)
}

/// Creates the data directory `dir` of the only founder of `cluster`, with the state in `source`.
/// Add further members to it afterwards.
///
/// `source` is a backup, or the data directory of a member of a cluster that has lost its quorum for
/// good. The acknowledged writes that never reached that member are then lost.
///
/// Never restore twice with one `cluster`. Both directories would be its only founder, and each
/// would acknowledge writes by itself. This function cannot detect that.
///
/// # Errors
/// If the source is unusable, `dir` has files, or `cluster` has the source's id or several founders.
pub fn restore<M: StreamingStateMachine>(
    source: &Path,
    machine: M,
    dir: &Path,
    cluster: &Cluster,
) -> Result<BackupInfo, HostError> {
    if cluster.founders.len() != 1 {
        return Err(HostError::Settings(
            "a restored cluster needs exactly one founder; add the other members afterwards"
                .to_owned(),
        ));
    }
    let manifest = Manifest::of_founder(cluster, NodeName(synod_engine::ids::NodeId(0)))?;
    let (info, state) = if source.is_dir() {
        replay(source, machine)?
    } else {
        backup::load(source, &machine)?
    };
    if info.cluster == cluster.id {
        return Err(OfflineError::SameCluster.into());
    }
    let files = Files::new(DataDir::create(dir)?);
    let applied = synod_engine::ids::Slot(info.applied_index);
    with_files(&files, |perform| {
        restore_cluster(
            MachineVersion(info.machine_version),
            state,
            applied,
            cluster.id.0,
            cluster.sessions,
            perform,
        )
    })?;
    files.dir().write_manifest(&manifest)?;
    Ok(info)
}

/// Adds a manifest to the data directory of a founder that another host has run, such as one of
/// release 0.1.0. `cluster` must have the id, the session limit and the number of founders of its
/// files. The cluster version stays until an operator [raises](crate::Admin::raise_version) it.
///
/// # Errors
/// If the files are unusable or do not fit `cluster`, or the directory has a manifest.
pub fn adopt<M: StreamingStateMachine>(
    dir: &Path,
    machine: M,
    cluster: &Cluster,
) -> Result<(), HostError> {
    let files = Files::new(DataDir::lock(dir)?);
    let stored = with_files(&files, |perform| StoredReplica::open(perform, machine))?.config();
    let mut manifest = Manifest::of_founder(cluster, NodeName(stored.node))?;
    manifest.version = ClusterVersion::FIRST.0;
    manifest.check_matches(&stored)?;
    files.dir().write_manifest(&manifest)
}

/// Gives the node in `dir` another `address`, or the secrets of `secrets_from` after a
/// [step](crate::RotationStep) of their rotation. Returns the new manifest.
///
/// A node announces its address to the peers that it connects to. To record it in the membership,
/// [add](crate::MemberEdit) the node again at that address.
///
/// # Errors
/// If the directory is in use, peers cannot reach `address`, or `secrets_from` is another cluster.
pub fn reconfigure(
    dir: &Path,
    address: Option<Address>,
    secrets_from: Option<&Cluster>,
) -> Result<Manifest, HostError> {
    let dir = DataDir::lock(dir)?;
    let mut manifest = Manifest::read(&dir)?;
    if let Some(address) = address {
        address.check_reachable().map_err(HostError::settings)?;
        manifest.address = address;
    }
    if let Some(source) = secrets_from {
        let own = &mut manifest.cluster;
        if source.id != own.id {
            return Err(HostError::Settings(format!(
                "the node belongs to cluster {}, and the secrets to {}",
                own.id, source.id
            )));
        }
        source.validate().map_err(HostError::settings)?;
        own.secret = source.secret.clone();
        own.next_secret = source.next_secret.clone();
        own.previous_secret = source.previous_secret.clone();
    }
    replace_toml(&dir, MANIFEST.as_ref(), &manifest)?;
    Ok(manifest)
}

/// Returns the state after the whole log of a member.
fn replay<M: StreamingStateMachine>(dir: &Path, machine: M) -> Result<(BackupInfo, M), HostError> {
    let mut replica = open(dir, machine)?;
    if let Some(damage) = replica.damage() {
        return Err(OfflineError::Source(damage).into());
    }
    replica.replay_to(replica.log_end(), Gaps::Refuse)?;
    if !replica.is_member() {
        return Err(OfflineError::NotAMember(replica.member_id()).into());
    }
    let cluster = ClusterName(replica.config().cluster);
    let info = BackupInfo::new(
        cluster,
        replica.applied_below(),
        replica.machine().digest(),
        replica.membership().machine_version,
    );
    Ok((info, replica.into_machine()))
}

/// Runs an offline operation of the engine. An error that is not the disk's takes precedence.
fn with_files<T>(
    files: &Files,
    operation: impl FnOnce(&mut dyn FnMut(DiskOp) -> DiskResult) -> Result<T, OfflineError>,
) -> Result<T, HostError> {
    let mut fatal = None;
    let result = operation(&mut |op| {
        files.perform(&op).unwrap_or_else(|error| {
            fatal.get_or_insert(error);
            Err(DiskError::Io)
        })
    });
    fatal.map_or_else(|| Ok(result?), Err)
}
