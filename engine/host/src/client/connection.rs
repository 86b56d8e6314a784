//! The task of one connection from a client to a node.

use std::sync::Arc;

use tokio::sync::mpsc;
use tokio::task::JoinSet;

use super::ClientSettings;
use crate::names::{Address, NodeName};
use crate::net::frames::{Chunk, ChunkReader};
use crate::net::handshake::{self, Hello, Role, Welcome};
use crate::net::{ConnectError, Outbox, Stream};

/// The limit on a reply, and so on the result of an operation.
const MAX_REPLY_BYTES: usize = 1 << 30;

/// News from a task to the driver.
pub(super) enum Event {
    Opened(NodeName, Welcome),
    Frames(NodeName, Chunk),
    /// This is the last event of a connection.
    Closed(NodeName),
    /// The search for a node among the seeds has ended.
    Discovered(Option<Welcome>),
}

/// Connects to `node`, and then moves frames until the connection ends.
pub(super) async fn run(
    settings: ClientSettings,
    node: NodeName,
    address: Address,
    outbox: Arc<Outbox>,
    events: mpsc::Sender<Event>,
) {
    match dial(&settings, &address).await {
        Ok((stream, welcome)) if welcome.member.node() == node => {
            let _ = events.send(Event::Opened(node, welcome)).await;
            let (reader, mut writer) = tokio::io::split(stream);
            let mut reader = ChunkReader::new(reader, MAX_REPLY_BYTES);
            let read = async {
                while let Ok(Some(chunk)) = reader.next().await {
                    let _ = events.send(Event::Frames(node, chunk)).await;
                }
            };
            tokio::select! {
                _ = outbox.write_to(&mut writer) => {}
                () = read => {}
            }
        }
        Ok((_, welcome)) => {
            tracing::debug!("{address} belongs to {}, and not to {node}", welcome.member)
        }
        Err(error) if error.is_lasting() => tracing::warn!("{error}"),
        Err(error) => tracing::debug!("{error}"),
    }
    let _ = events.send(Event::Closed(node)).await;
}

/// Tries all seeds at once, and returns the first that admits the client.
pub(super) async fn discover(
    settings: &ClientSettings,
) -> Result<(Address, Welcome), ConnectError> {
    let mut attempts = JoinSet::new();
    for seed in settings.seeds.iter().cloned() {
        let settings = settings.clone();
        attempts.spawn(async move {
            dial(&settings, &seed)
                .await
                .map(|(_, welcome)| (seed, welcome))
        });
    }
    let mut error = None::<ConnectError>;
    while let Some(Ok(attempt)) = attempts.join_next().await {
        match attempt {
            Ok(found) => return Ok(found),
            Err(next) => error = error.filter(ConnectError::is_lasting).or(Some(next)),
        }
    }
    Err(error.unwrap_or(ConnectError::NoAddress))
}

async fn dial(
    settings: &ClientSettings,
    address: &Address,
) -> Result<(Box<dyn Stream>, Welcome), ConnectError> {
    let hello = Hello::new(settings.cluster, &settings.name, Role::Client);
    handshake::dial(
        &*settings.transport,
        address,
        &hello,
        settings.password.as_ref(),
    )
    .await
}
