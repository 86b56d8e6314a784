//! Answers the commands with which a client asks a Redis Sentinel for its server.
//!
//! Every node serves every command, so each names itself, unless it is cut off from the leader. A client
//! that lists all nodes as its sentinels therefore ends at one that works. Some clients ask only once, and
//! then wait for an event. The leader therefore publishes its own address when it loses a member.

use std::collections::{BTreeMap, VecDeque};
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use redis_protocol::resp2::types::BorrowedFrame::BulkString;
use synod_host::{Address, HostHandle, NodeName, NodeStatus};
use tokio::sync::watch;

use super::reply::Replies;
use crate::store::syntax::{SyntaxError, arity, shown};

/// How long a node without a leader still names itself. An election is no reason to leave it.
const LEADERLESS: Duration = Duration::from_secs(2);
/// How long the leader misses a member before it calls clients away from it.
const UNREACHABLE: Duration = Duration::from_secs(1);
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// The channel on which Sentinel publishes a new address.
pub(super) const SWITCH_CHANNEL: &[u8] = b"+switch-master";
/// How many hosts that have asked for the address are remembered.
const MAX_ASKERS: usize = 1024;

/// A subcommand of `SENTINEL`, with the name of the service.
#[derive(Debug)]
pub(super) enum Question {
    Masters,
    Master(Vec<u8>),
    Address(Vec<u8>),
    /// The replicas or the other sentinels.
    Others(Vec<u8>),
}

impl Question {
    pub(super) fn parse(action: &[u8], arguments: &[&[u8]]) -> Result<Self, SyntaxError> {
        let of_name = match &action.to_ascii_lowercase()[..] {
            b"masters" | b"primaries" => None,
            b"master" | b"primary" => Some(Self::Master as fn(_) -> _),
            b"get-master-addr-by-name" | b"get-primary-addr-by-name" => Some(Self::Address as _),
            b"sentinels" | b"replicas" | b"slaves" => Some(Self::Others as _),
            _ => return Err(SyntaxError::UnknownSubcommand(shown(action))),
        };
        match (of_name, arguments) {
            (None, []) => Ok(Self::Masters),
            (Some(question), [name]) => Ok(question(name.to_vec())),
            _ => Err(arity(&[b"sentinel|", action].concat())),
        }
    }
}

/// What a node tells clients about itself.
pub(crate) struct Discovery {
    name: String,
    address: Address,
    is_up: AtomicBool,
    /// Changes whenever the node publishes its address.
    pub(super) switches: watch::Sender<()>,
    askers: Mutex<VecDeque<String>>,
}

impl Discovery {
    pub(crate) fn new(name: String, address: Address) -> Self {
        Self {
            name,
            address,
            is_up: AtomicBool::new(false),
            switches: watch::Sender::default(),
            askers: Mutex::default(),
        }
    }

    /// Follows the node's status, as long as its event loop runs. Only an observation counts, so a
    /// long step of the node is no time without a leader.
    pub(crate) async fn observe(&self, host: HostHandle) {
        let (mut leaderless_since, mut losses) = (None, MemberLosses::default());
        loop {
            let (status, now) = (host.status().await, Instant::now());
            if status.as_ref().is_some_and(|it| it.leader.is_some()) {
                leaderless_since = None;
                self.is_up.store(true, Relaxed);
            } else if now - *leaderless_since.get_or_insert(now) >= LEADERLESS {
                self.is_up.store(false, Relaxed);
            }
            if status.is_some_and(|it| losses.has_new_loss(&it, now)) {
                self.switches.send_replace(());
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Appends the event that calls a subscriber to this node. The old address is not known here, so
    /// the new one stands in for it.
    pub(super) fn publish_address(&self, replies: &mut Replies) {
        let (host, port) = split(self.address.as_str());
        let event = format!("{} {host} {port} {host} {port}", self.name);
        replies.published(SWITCH_CHANNEL, event.as_bytes());
    }

    /// Whether the host of `remote` has asked for this node's address. Such a client may then check
    /// that `INFO` calls the node a master.
    pub(super) fn has_directed(&self, remote: &str) -> bool {
        lock(&self.askers).iter().any(|it| it == split(remote).0)
    }

    pub(super) fn answer(&self, question: &Question, remote: &str, replies: &mut Replies) {
        let is_up = self.is_up.load(Relaxed);
        match question {
            Question::Address(name) if *name == self.name.as_bytes() && is_up => {
                let mut askers = lock(&self.askers);
                askers.retain(|it| it != split(remote).0);
                askers.push_front(split(remote).0.to_owned());
                askers.truncate(MAX_ASKERS);
                replies.array(2);
                <[_; 2]>::from(split(self.address.as_str()))
                    .iter()
                    .for_each(|it| replies.bulk(it.as_bytes()));
            }
            Question::Address(_) => replies.null_array(),
            Question::Master(name) | Question::Others(name) if *name != self.name.as_bytes() => {
                replies.error("ERR No such master with that name");
            }
            Question::Others(_) => replies.array(0),
            Question::Master(_) => self.describe(is_up, replies),
            Question::Masters => {
                replies.array(1);
                self.describe(is_up, replies);
            }
        }
    }

    fn describe(&self, is_up: bool, replies: &mut Replies) {
        let (host, port) = split(self.address.as_str());
        let fields = [
            ("name", &*self.name),
            ("ip", host),
            ("port", port),
            (
                "flags",
                if is_up {
                    "master"
                } else {
                    "s_down,o_down,master"
                },
            ),
            ("role-reported", "master"),
            ("num-slaves", "0"),
            ("num-other-sentinels", "0"),
            ("quorum", "1"),
        ];
        replies.map(&fields.map(|(name, value)| (name, BulkString(value.as_bytes()))));
    }
}

/// Finds the members that have become unreachable, or have been removed.
#[derive(Default)]
struct MemberLosses {
    /// The nodes that clients may use, each with the time since which this leader has missed it.
    usable: BTreeMap<NodeName, Option<Instant>>,
}

impl MemberLosses {
    fn has_new_loss(&mut self, status: &NodeStatus, now: Instant) -> bool {
        self.usable.values_mut().for_each(|missed_since| {
            *missed_since = status.is_leader().then(|| missed_since.unwrap_or(now));
        });
        let present = status
            .members
            .iter()
            .filter(|it| it.reachable != Some(false));
        self.usable
            .extend(present.map(|it| (it.member.node(), None)));
        let before = self.usable.len();
        self.usable
            .retain(|_, since| since.is_none_or(|it| now - it < UNREACHABLE));
        self.usable.len() < before
    }
}

/// Returns the host, without the brackets of an IPv6 address, and the port.
fn split(address: &str) -> (&str, &str) {
    let (host, port) = address.rsplit_once(':').unwrap_or((address, ""));
    (host.trim_matches(['[', ']']), port)
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
