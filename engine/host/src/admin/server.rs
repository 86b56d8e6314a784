//! A node's side of an operator's connection.

use std::io;
use std::time::Duration;

use synod_engine::client::{Call, CallError};
use synod_engine::ids::Slot;
use synod_engine::read::Freshness;
use tokio::time::timeout;

use super::protocol::{AdminReply, AdminRequest, MAX_FRAME_BYTES};
use crate::backup::{BACKUP_FRAME_BYTES, BackupInfo};
use crate::host::HostHandle;
use crate::net::{Stream, frames};
use crate::node::{Command, StateStream};

/// How long an operator may send no request, or read nothing.
const IDLE: Duration = Duration::from_secs(60);

pub(crate) async fn serve(mut stream: Box<dyn Stream>, host: &HostHandle) -> io::Result<()> {
    loop {
        let request = timeout(IDLE, frames::read(&mut stream, MAX_FRAME_BYTES)).await??;
        let reply = match serde_json::from_slice(&request) {
            Ok(AdminRequest::Backup) => match checkpoint(host).await {
                Ok(state) => return send_backup(stream, host, state).await,
                Err(reason) => AdminReply::Retry(reason.to_string()),
            },
            Ok(request) => {
                let reply = host.ask(|answer| Command::Admin(request, answer)).await;
                reply.ok_or(io::ErrorKind::BrokenPipe)?
            }
            Err(error) => {
                AdminReply::Refused(format!("the node does not know this request: {error}"))
            }
        };
        send(&mut stream, &frames::json(&reply)).await?;
    }
}

#[derive(Debug, thiserror::Error)]
enum CheckpointError {
    #[error(transparent)]
    Barrier(#[from] CallError),
    #[error("the node has not applied all acknowledged writes")]
    Behind,
}

/// Returns a state that has every write which was acknowledged before the call.
async fn checkpoint(host: &HostHandle) -> Result<StateStream, CheckpointError> {
    let (freshness, min_applied) = (Freshness::Linearizable, Slot(0));
    let barrier = host.client().call(Call::ReplicaRead {
        operation: [].into(),
        freshness,
        min_applied,
    });
    let position = barrier.await?.position;
    let state = host.ask(Command::Checkpoint).await.flatten();
    let state = state.filter(|state| state.applied_index >= position);
    state.ok_or(CheckpointError::Behind)
}

async fn send_backup(
    mut stream: Box<dyn Stream>,
    host: &HostHandle,
    mut state: StateStream,
) -> io::Result<()> {
    let info = BackupInfo::new(
        host.cluster(),
        state.applied_index,
        state.digest,
        state.machine_version,
    );
    send(&mut stream, &frames::json(&AdminReply::Backup(info))).await?;
    let (mut bytes, mut has_more) = (Vec::new(), true);
    while has_more {
        while has_more && bytes.len() < BACKUP_FRAME_BYTES / 2 {
            has_more = (state.save)(&mut bytes).inspect_err(|error| {
                tracing::warn!("the state machine cannot save a backup: {error}")
            })?;
        }
        for frame in bytes.chunks(BACKUP_FRAME_BYTES) {
            send(&mut stream, frame).await?;
            // This task shares its thread with the event loop.
            tokio::task::yield_now().await;
        }
        bytes.clear();
    }
    send(&mut stream, &[]).await
}

async fn send(stream: &mut Box<dyn Stream>, frame: &[u8]) -> io::Result<()> {
    timeout(IDLE, frames::write(stream, &[frame])).await?
}
