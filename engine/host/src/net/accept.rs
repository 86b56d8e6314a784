//! The loop that accepts connections.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::transport::{Incoming, Listener};

/// The pause after a failed `accept`, which usually means that descriptors are exhausted.
const PAUSE: Duration = Duration::from_millis(100);

/// Runs `serve` in a new task for each connection, and never returns.
///
/// Each task gets one of `permits` permits. While none is free, further connections wait in the
/// kernel's queue, so they cannot use up the descriptors that the disk needs.
pub async fn accept_forever<F: Future<Output = ()> + Send + 'static>(
    mut listener: Box<dyn Listener>,
    permits: usize,
    serve: impl Fn(Incoming, OwnedSemaphorePermit) -> F,
) {
    let permits = Arc::new(Semaphore::new(permits));
    while let Ok(permit) = permits.clone().acquire_owned().await {
        match listener.accept().await {
            Ok(incoming) => drop(tokio::spawn(serve(incoming, permit))),
            Err(error) => {
                tracing::warn!(
                    "cannot accept a connection on {}: {error}",
                    listener.address()
                );
                tokio::time::sleep(PAUSE).await;
            }
        }
    }
}
