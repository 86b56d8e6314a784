//! The operator's client.

mod edit;
pub(crate) mod protocol;
mod server;

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

pub use edit::MemberEdit;
use protocol::{AdminReply, AdminRequest, Change, MAX_FRAME_BYTES};
pub(crate) use server::serve;
use synod_engine::membership::{ClusterVersion, MachineVersion};
use tokio::task::JoinSet;

use crate::backup::{BACKUP_FRAME_BYTES, BackupInfo, BackupWriter};
use crate::cluster::{Cluster, Secret};
use crate::directory::write_new_file;
use crate::error::HostError;
use crate::names::{Address, ClusterName, NodeName};
use crate::net::handshake::{self, Hello, Role};
use crate::net::{ConnectError, Stream, Tcp, Transport, frames};
use crate::status::NodeStatus;

/// The pause between two attempts of a command.
const PAUSE: Duration = Duration::from_millis(25);
/// How long a node may take for one reply, or for the next frame of a backup.
const REPLY_TIMEOUT: Duration = Duration::from_secs(15);

/// The settings of an [`Admin`].
#[derive(Clone)]
#[non_exhaustive]
pub struct AdminSettings {
    /// The cluster's id.
    pub cluster: ClusterName,
    /// The cluster's secret, which authorises the operator.
    pub secret: Secret,
    /// The addresses of one or more nodes. The operator learns the other members from them.
    pub seeds: Vec<Address>,
    /// The transport. Default: TCP without TLS.
    pub transport: Arc<dyn Transport>,
    /// How long a command may wait for a leader and for its own completion. Default 60 s.
    pub timeout: Duration,
}

impl AdminSettings {
    /// Returns the default settings with the founders as seeds.
    #[must_use]
    pub fn of(cluster: &Cluster) -> Self {
        Self {
            cluster: cluster.id,
            secret: cluster.secret.clone(),
            seeds: cluster.founders.clone(),
            transport: Arc::new(Tcp::default()),
            timeout: Duration::from_secs(60),
        }
    }
}

/// The reason why an operator's command did not complete.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum AdminError {
    /// A node cannot be reached, or refused the operator.
    #[error(transparent)]
    Connect(#[from] ConnectError),
    /// The command is invalid or unsafe.
    #[error("{0}")]
    Refused(String),
    /// The command did not complete in time, for this reason. It may still take effect, and it is
    /// safe to repeat.
    #[error("timed out, because {0}; the command may still take effect, and is safe to repeat")]
    TimedOut(String),
    /// A local file cannot be written.
    #[error(transparent)]
    File(#[from] HostError),
}

/// The result of one attempt of a command: its value, or the reason to try again.
type Attempt<T> = Result<Result<T, RetryReason>, AdminError>;

#[derive(Debug, thiserror::Error)]
enum RetryReason {
    #[error(transparent)]
    Connect(ConnectError),
    /// The reason in the node's reply.
    #[error("{0}")]
    Asked(String),
    #[error("the node has not finished")]
    Unfinished,
    #[error("the cluster has no leader")]
    NoLeader,
}

/// Runs an operator's commands against a cluster. All methods block, and panic in an async task.
pub struct Admin {
    /// The seeds grow by the addresses that the nodes report.
    settings: AdminSettings,
    runtime: tokio::runtime::Runtime,
}

impl Admin {
    /// Creates a client. It connects for each command.
    ///
    /// # Errors
    /// If the operating system refuses a poller.
    pub fn new(settings: AdminSettings) -> Result<Self, AdminError> {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build();
        Ok(Self {
            settings,
            runtime: runtime.map_err(ConnectError::Runtime)?,
        })
    }

    /// Returns the status of the node at `address`.
    ///
    /// # Errors
    /// If the node cannot be reached.
    pub fn status_of(&self, address: &Address) -> Result<NodeStatus, AdminError> {
        self.status_after(address, AdminRequest::Status)
    }

    /// Returns the status of each seed and of each member that they know.
    pub fn survey(&mut self) -> Vec<(Address, Result<NodeStatus, AdminError>)> {
        self.survey_until(|_| false)
    }

    /// Waits for a leader, and returns its address and its status.
    ///
    /// # Errors
    /// If no node can be reached, or none leads within the timeout.
    pub fn leader(&mut self) -> Result<(Address, NodeStatus), AdminError> {
        self.at_leader(|_, address, status| Ok(Ok((address.clone(), status.clone()))))
    }

    /// Makes all `edits` in one membership change, and returns the leader's status once a quorum of
    /// the new voters holds the state. New members must be running. With `force`, the leader does
    /// not check that the new voters have a quorum.
    ///
    /// Edits that change nothing start a new epoch too, which cancels any change that has timed out.
    ///
    /// # Errors
    /// If an edit is invalid, the change would lose the quorum, or another change came first.
    pub fn change_members(
        &mut self,
        edits: &[MemberEdit],
        force: bool,
    ) -> Result<NodeStatus, AdminError> {
        // A member that has moved may be the only way to the cluster.
        for edit in edits {
            if let MemberEdit::AddVoter(address) | MemberEdit::AddLearner(address) = edit
                && self
                    .status_of(address)
                    .is_ok_and(|it| it.member_at(it.member.node()).is_some())
            {
                self.settings.seeds.push(address.clone());
            }
        }
        let (_, leader) = self.leader()?;
        let mut change = Change::keeping(&leader, force);
        for edit in edits {
            change.edit(&leader, edit, |address| {
                let status = self.status_of(address)?;
                require_version(&status, leader.version).map(|()| status.member)
            })?;
        }

        self.settings
            .seeds
            .extend(change.addresses.values().cloned());
        self.complete(&AdminRequest::Reconfigure(change))
    }

    /// Raises the cluster version to the latest, which ends a rolling upgrade. After that, no member
    /// can be rolled back.
    ///
    /// # Errors
    /// If a member is down or runs an older build.
    pub fn raise_version(&mut self) -> Result<NodeStatus, AdminError> {
        // A leader with an older build reports its own latest version as complete.
        let leader = self.complete(&AdminRequest::RaiseVersion)?;
        require_version(&leader, ClusterVersion::LATEST.0).map(|()| leader)
    }

    /// Raises the machine version to `version`, which ends a rolling upgrade of the application. After
    /// that, no member can be rolled back to a build without it. A version is never lowered.
    ///
    /// # Errors
    /// If a member is down or runs a build without `version`.
    pub fn raise_machine_version(
        &mut self,
        version: MachineVersion,
    ) -> Result<NodeStatus, AdminError> {
        // A leader without machine versions would answer only that it does not know the request.
        let (_, leader) = self.leader()?;
        if leader.max_machine_version < version.0 {
            return Err(AdminError::Refused(format!(
                "{} runs a build without machine version {version}; upgrade it first",
                leader.member
            )));
        }
        self.complete(&AdminRequest::RaiseMachineVersion(version.0))
    }

    /// Moves the leadership to `target`, or to the best other voter. Returns the new leader's status.
    ///
    /// # Errors
    /// If the target cannot take over.
    pub fn transfer_leadership(
        &mut self,
        target: Option<NodeName>,
    ) -> Result<NodeStatus, AdminError> {
        let first = self.leader()?.1.member;
        self.at_leader(|admin, address, leader| {
            if target.map_or(leader.member != first, |target| {
                leader.member.node() == target
            }) {
                return Ok(Ok(leader.clone()));
            }
            admin.attempt(address, &AdminRequest::Transfer(target), |_| None)
        })
    }

    /// Asks the node at `address` to start an election. It does not wait for the result.
    ///
    /// # Errors
    /// If the node cannot be reached.
    pub fn campaign(&self, address: &Address) -> Result<NodeStatus, AdminError> {
        self.status_after(address, AdminRequest::Campaign)
    }

    /// Makes the node at `address` take a snapshot, and returns its status once that is durable.
    ///
    /// # Errors
    /// If the node cannot be reached, or does not finish within the timeout.
    pub fn snapshot(&mut self, address: &Address) -> Result<NodeStatus, AdminError> {
        let applied = self.status_of(address)?.applied_index;
        let saved = |reply: AdminReply| match reply {
            AdminReply::Status(it) if it.snapshot_index.unwrap_or(0) >= applied => Some(*it),
            _ => None,
        };
        // A busy node ignores a request. But a needless one displaces the second newest snapshot, which
        // `discard_snapshots` falls back to.
        let mut has_asked = false;
        self.repeat(|admin| {
            if has_asked && let Ok(status) = admin.attempt(address, &AdminRequest::Status, saved)? {
                return Ok(Ok(status));
            }
            has_asked = true;
            admin.attempt(address, &AdminRequest::Snapshot, saved)
        })
    }

    /// Writes the state to the new file `path`. The backup has every write that was acknowledged
    /// before the call. The state machine gets one empty read.
    ///
    /// # Errors
    /// If the file exists or cannot be written, or the transfer fails. No file is left behind.
    pub fn back_up(&mut self, path: &Path) -> Result<BackupInfo, AdminError> {
        write_new_file(path, |file| {
            let (mut stream, info, address) = self.at_leader(|admin, address, _| {
                let exchange = request(&admin.settings, address, &AdminRequest::Backup);
                Ok(match admin.runtime.block_on(exchange) {
                    Ok((stream, AdminReply::Backup(info))) => Ok((stream, info, address.clone())),
                    Ok((_, reply)) => Err(reason_to_retry(reply)?),
                    Err(error) => Err(RetryReason::Connect(error)),
                })
            })?;
            let mut writer =
                BackupWriter::new(file, &info).map_err(HostError::file("write", path))?;
            loop {
                let frame = within_timeout(&address, frames::read(&mut stream, BACKUP_FRAME_BYTES));
                let frame = self.runtime.block_on(frame)?;
                if frame.is_empty() {
                    writer.finish().map_err(HostError::file("write", path))?;
                    return Ok(info);
                }
                writer
                    .append(&frame)
                    .map_err(HostError::file("write", path))?;
            }
        })
    }

    /// Repeats a request at the leader until it is done.
    fn complete(&mut self, request: &AdminRequest) -> Result<NodeStatus, AdminError> {
        self.at_leader(|admin, address, _| {
            admin.attempt(address, request, |reply| {
                matches!(reply, AdminReply::Done).then_some(())
            })
        })?;
        Ok(self.leader()?.1)
    }

    /// Sends a request, and converts the reply with `accept` unless it is a refusal.
    fn attempt<T>(
        &self,
        address: &Address,
        sent: &AdminRequest,
        accept: impl FnOnce(AdminReply) -> Option<T>,
    ) -> Attempt<T> {
        let exchange = request(&self.settings, address, sent);
        Ok(match self.runtime.block_on(exchange) {
            Ok((_, reply @ (AdminReply::Retry(_) | AdminReply::Refused(_)))) => {
                Err(reason_to_retry(reply)?)
            }
            Ok((_, reply)) => accept(reply).ok_or(RetryReason::Unfinished),
            Err(error) => Err(RetryReason::Connect(error)),
        })
    }

    fn at_leader<T>(
        &mut self,
        mut attempt: impl FnMut(&Self, &Address, &NodeStatus) -> Attempt<T>,
    ) -> Result<T, AdminError> {
        let mut has_reached = false;
        self.repeat(|admin| {
            let mut error = None;
            for (address, status) in admin.survey_until(NodeStatus::is_leader) {
                match status {
                    Ok(status) if status.is_leader() => {
                        has_reached = true;
                        return attempt(admin, &address, &status);
                    }
                    Ok(_) => has_reached = true,
                    Err(next) => error = error.filter(is_refusal).or(Some(next)),
                }
            }
            match error {
                Some(error) if !has_reached => Err(error),
                None if !has_reached => Err(ConnectError::NoAddress.into()),
                _ => Ok(Err(RetryReason::NoLeader)),
            }
        })
    }

    fn repeat<T>(
        &mut self,
        mut attempt: impl FnMut(&mut Self) -> Attempt<T>,
    ) -> Result<T, AdminError> {
        let started = Instant::now();
        loop {
            match attempt(self)? {
                Ok(value) => return Ok(value),
                Err(reason) if started.elapsed() >= self.settings.timeout => {
                    return Err(AdminError::TimedOut(reason.to_string()));
                }
                Err(_) => std::thread::sleep(PAUSE),
            }
        }
    }

    /// Asks all known nodes at once, and stops early at a status that `is_enough`.
    fn survey_until(
        &mut self,
        is_enough: fn(&NodeStatus) -> bool,
    ) -> Vec<(Address, Result<NodeStatus, AdminError>)> {
        let settings = &mut self.settings;
        self.runtime.block_on(async {
            let (mut asked, mut tasks, mut results) = (Vec::new(), JoinSet::new(), Vec::new());
            loop {
                for address in &settings.seeds {
                    if !asked.contains(address) {
                        asked.push(address.clone());
                        let (status, address) = (
                            status(settings.clone(), address.clone(), AdminRequest::Status),
                            address.clone(),
                        );
                        tasks.spawn(async move { (address, status.await) });
                    }
                }
                let Some(Ok((address, result))) = tasks.join_next().await else {
                    return results;
                };
                let members = result.iter().flat_map(|status| &status.members);
                let learned = members
                    .filter_map(|it| it.address.clone())
                    .filter(|it| !asked.contains(it));
                settings.seeds.extend(learned.collect::<Vec<_>>());
                let is_done = result.as_ref().is_ok_and(is_enough);
                results.push((address, result));
                if is_done {
                    return results;
                }
            }
        })
    }

    /// Sends a request that the node answers with its status.
    fn status_after(&self, node: &Address, sent: AdminRequest) -> Result<NodeStatus, AdminError> {
        let reply = status(self.settings.clone(), node.clone(), sent);
        self.runtime.block_on(reply)
    }
}

/// Refuses a node whose build lacks the cluster version `version`.
fn require_version(node: &NodeStatus, version: u16) -> Result<(), AdminError> {
    if node.max_version >= version {
        return Ok(());
    }
    Err(AdminError::Refused(format!(
        "{} runs a build that is too old for cluster version {version}; upgrade it first",
        node.member
    )))
}

fn is_refusal(error: &AdminError) -> bool {
    matches!(error, AdminError::Connect(error) if error.is_lasting())
}

fn reason_to_retry(reply: AdminReply) -> Result<RetryReason, AdminError> {
    match reply {
        AdminReply::Retry(reason) => Ok(RetryReason::Asked(reason)),
        AdminReply::Refused(reason) => Err(AdminError::Refused(reason)),
        other => Err(AdminError::Refused(format!("unexpected reply: {other:?}"))),
    }
}

/// Sends a request that a node answers with its status.
async fn status(
    settings: AdminSettings,
    address: Address,
    sent: AdminRequest,
) -> Result<NodeStatus, AdminError> {
    match request(&settings, &address, &sent).await?.1 {
        AdminReply::Status(status) => Ok(*status),
        reply => Err(AdminError::Refused(reason_to_retry(reply)?.to_string())),
    }
}

async fn request(
    settings: &AdminSettings,
    address: &Address,
    request: &AdminRequest,
) -> Result<(Box<dyn Stream>, AdminReply), ConnectError> {
    let hello = Hello::new(settings.cluster, "operator", Role::Admin);
    let (mut stream, _) = handshake::dial(
        &*settings.transport,
        address,
        &hello,
        Some(&settings.secret),
    )
    .await?;
    let exchange = async {
        frames::write(&mut stream, &[&frames::json(request)]).await?;
        frames::read_json(&mut stream, MAX_FRAME_BYTES).await
    };
    let reply = within_timeout(address, exchange).await?;
    Ok((stream, reply))
}

async fn within_timeout<T>(
    address: &Address,
    exchange: impl Future<Output = io::Result<T>>,
) -> Result<T, ConnectError> {
    let result = tokio::time::timeout(REPLY_TIMEOUT, exchange).await;
    let result = result.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()));
    result.map_err(|cause| ConnectError::Unreachable {
        address: address.clone(),
        cause,
    })
}
