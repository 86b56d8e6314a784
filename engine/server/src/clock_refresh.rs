//! Commits a tick before a write that depends on the time that a key has left.

use std::time::{Duration, Instant};

use synod_host::{Call, CallError, Cause, Client};
use tokio::sync::Mutex;

use crate::store::{Command, Operation, Response, TICK_REQUEST};

/// The longest time that a command of a RESP client waits for its tick, as for any call.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Brings the store's clock up to the time of this call, if `operation` needs that. A native client calls
/// this before it sends the operation.
///
/// A write runs as of the last tick, which may be arbitrarily old. That matters if it has an `Eval`, a
/// `TimeToLive`, or an `Expire` that compares times to live. For any other operation, this returns at once.
/// From machine version 2 on, an operation with an `Eval` does not need the call.
///
/// # Errors
/// If the tick cannot be committed. The error is always [`CallError::Failed`].
pub async fn refresh_clock(client: &Client, operation: &Operation) -> Result<(), CallError> {
    refresh_with(operation, |call| async {
        Ok(client.call(call).await?.result)
    })
    .await
    .map_err(|(CallError::Failed(cause) | CallError::Unknown(cause))| CallError::Failed(cause))
}

pub(crate) async fn refresh_with<F: Future<Output = Result<impl AsRef<[u8]>, CallError>>>(
    operation: &Operation,
    mut send: impl FnMut(Call) -> F,
) -> Result<(), CallError> {
    if !operation.needs_tick() {
        return Ok(());
    }
    // The first tick may lose to an older one that was in flight. A tick that beats the second has seen
    // that one applied, so it was measured during this call, and serves as well.
    for _ in 0..2 {
        let offer = send(Call::Read(TICK_REQUEST.into())).await?;
        let tick = match Response::first(offer.as_ref()) {
            Some(Response::Value(bytes)) => Operation::from_bytes(bytes),
            _ => None,
        };
        let Some(mut tick) = tick else { break };
        if operation.only_removes() {
            // A full disk takes the operation, and with an empty deletion also its tick.
            tick.push(&Command::Delete { keys: Vec::new() });
        }
        let result = send(tick.to_call()).await?;
        if Response::all(result.as_ref()).all(|it| it != Response::Nil) {
            break;
        }
    }
    Ok(())
}

/// Lets concurrent operations share one call of [`refresh_clock`].
#[derive(Default)]
pub(crate) struct SharedClockRefresh {
    /// The start of the last call that succeeded.
    refreshed_at: Mutex<Option<Instant>>,
}

impl SharedClockRefresh {
    pub(crate) async fn run(
        &self,
        client: &Client,
        operation: &Operation,
    ) -> Result<(), CallError> {
        if !operation.needs_tick() {
            return Ok(());
        }
        let arrived = Instant::now();
        let refresh = async {
            let mut refreshed_at = self.refreshed_at.lock().await;
            if *refreshed_at <= Some(arrived) {
                let started = Instant::now();
                refresh_clock(client, operation).await?;
                *refreshed_at = Some(started);
            }
            Ok(())
        };
        let result = tokio::time::timeout(TIMEOUT, refresh).await;
        result.unwrap_or(Err(CallError::Failed(Cause::TimedOut)))
    }
}
