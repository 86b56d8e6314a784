//! The connections on which a node sends to its peers.
//!
//! Each peer has its own outbox and task, so a slow peer delays no other. The engine retransmits,
//! so frames are dropped while a peer is unreachable or its outbox is full.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use tokio::io::AsyncReadExt;
use tokio::task::AbortHandle;
use tracing::Instrument;

use super::address_book::AddressBook;
use crate::cluster::Secret;
use crate::data_dir::Manifest;
use crate::names::{Address, ClusterName, MemberName, NodeName};
use crate::net::handshake::{self, Hello, Role};
use crate::net::{Outbox, Transport, frames};

/// The first pause between two attempts to connect. It doubles after each failure.
const MIN_PAUSE: Duration = Duration::from_millis(10);
/// The longest pause. A restarted peer should hear the leader within an election timeout.
const MAX_PAUSE: Duration = Duration::from_millis(160);
/// The pause after a refusal, which the peer logs.
const REFUSED_PAUSE: Duration = Duration::from_secs(1);

struct Link {
    to: NodeName,
    address: Address,
    outbox: Arc<Outbox>,
    is_connected: Arc<AtomicBool>,
    task: AbortHandle,
}

impl Link {
    fn is_current(&self, book: &AddressBook) -> bool {
        book.routes(self.to).any(|it| *it == self.address)
    }
}

impl Drop for Link {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// The outgoing links of one node.
pub(crate) struct Peers {
    transport: Arc<dyn Transport>,
    manifest: Manifest,
    /// The node's identity, once it has recovered. It sends nothing before that.
    pub me: Option<MemberName>,
    book: AddressBook,
    links: Vec<Link>,
}

impl Peers {
    pub(crate) fn new(transport: Arc<dyn Transport>, manifest: Manifest) -> Self {
        let book = AddressBook::new(manifest.cluster.founder_addresses());
        Self {
            transport,
            manifest,
            me: None,
            book,
            links: Vec::new(),
        }
    }

    /// Returns a second set of links for the same node.
    pub(crate) fn duplicate(&self) -> Self {
        Self {
            me: self.me,
            ..Self::new(self.transport.clone(), self.manifest.clone())
        }
    }

    /// Queues a frame for each of `routes`, which replace the address book.
    pub(crate) fn send_only_to(&mut self, routes: &[(NodeName, Address)], frame: &[u8]) {
        self.edit_book(|book| *book = AddressBook::new(routes.iter().cloned().collect()));
        for (to, _) in routes {
            self.send(*to, frame);
        }
    }

    pub(crate) const fn book(&self) -> &AddressBook {
        &self.book
    }

    /// Changes the address book, and closes the links whose address is no longer current.
    pub(crate) fn edit_book(&mut self, edit: impl FnOnce(&mut AddressBook)) {
        edit(&mut self.book);
        self.links.retain(|link| link.is_current(&self.book));
    }

    /// Notes that frames from `sender` have arrived. A link to its replacement stays open, since the
    /// two may take turns.
    pub(crate) fn on_frames(&mut self, sender: MemberName) {
        self.book.on_frames(sender);
    }

    pub(crate) fn is_connected(&self, to: NodeName) -> bool {
        let mut links = self.links.iter().filter(|link| link.to == to);
        links.any(|link| link.is_current(&self.book) && link.is_connected.load(Relaxed))
    }

    /// Queues a frame. Returns `false` if the frame was dropped.
    pub(crate) fn send(&mut self, to: NodeName, frame: &[u8]) -> bool {
        let mut is_queued = false;
        for address in self.book.routes(to) {
            let is_route = |link: &Link| link.to == to && link.address == *address;
            let index = self.links.iter().position(is_route);
            let index = index.unwrap_or(self.links.len());
            if index == self.links.len() {
                self.links.extend(self.open(to, address.clone()));
            }
            if let Some(link) = self.links.get(index).filter(|it| !it.outbox.is_full()) {
                link.outbox.push(|out| frames::put(out, &[frame]));
                is_queued = true;
            }
        }
        is_queued
    }

    fn open(&self, to: NodeName, address: Address) -> Option<Link> {
        let manifest = &self.manifest;
        let role = Role::Peer {
            member: self.me?,
            address: manifest.address.clone(),
            to,
            settings: ClusterName(manifest.config().peer_cluster()),
        };
        let dialer = Dialer {
            transport: self.transport.clone(),
            hello: Hello::new(manifest.cluster.id, &manifest.node.to_string(), role),
            secret: manifest.cluster.secret.clone(),
            to,
            address: address.clone(),
            outbox: Arc::default(),
            is_connected: Arc::default(),
        };
        let (outbox, is_connected) = (dialer.outbox.clone(), dialer.is_connected.clone());
        let task = tokio::spawn(dialer.run().in_current_span()).abort_handle();
        Some(Link {
            to,
            address,
            outbox,
            is_connected,
            task,
        })
    }
}

struct Dialer {
    transport: Arc<dyn Transport>,
    hello: Hello,
    secret: Secret,
    to: NodeName,
    address: Address,
    outbox: Arc<Outbox>,
    is_connected: Arc<AtomicBool>,
}

impl Dialer {
    /// Connects whenever there is something to send. Logs each problem once.
    async fn run(self) {
        let (to, mut pause, mut logged) = (self.to, MIN_PAUSE, String::new());
        while self.outbox.has_bytes().await {
            let dialed = handshake::dial(
                &*self.transport,
                &self.address,
                &self.hello,
                Some(&self.secret),
            );
            let problem = match dialed.await {
                Ok((stream, welcome)) => {
                    tracing::info!("connected to {} at {}", welcome.member, self.address);
                    logged.clear();
                    self.is_connected.store(true, Relaxed);
                    pause = MIN_PAUSE;
                    let (mut reader, mut writer) = tokio::io::split(stream);
                    // The peer sends nothing, so a read completes only when the connection ends.
                    let error = tokio::select! {
                        written = self.outbox.write_to(&mut writer) => written.err(),
                        _ = reader.read_u8() => None,
                    };
                    self.is_connected.store(false, Relaxed);
                    error.map_or_else(
                        || "the peer closed the connection".to_owned(),
                        |it| it.to_string(),
                    )
                }
                Err(error) => {
                    pause = if error.is_lasting() {
                        REFUSED_PAUSE
                    } else {
                        MAX_PAUSE.min(pause * 2)
                    };
                    error.to_string()
                }
            };
            if problem != logged {
                tracing::warn!("no connection to {to}: {problem}");
                logged = problem;
            }
            self.outbox.clear();
            tokio::time::sleep(pause).await;
        }
    }
}
