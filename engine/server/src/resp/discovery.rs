//! Answers the commands with which a client asks a Redis Sentinel for its server.
//!
//! Every node serves every command, so each names itself, unless it is cut off from the leader. A client
//! that lists all nodes as its sentinels therefore ends at one that works.

use std::collections::VecDeque;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use redis_protocol::resp2::types::BorrowedFrame::BulkString;
use synod_host::Address;

use super::reply::Replies;
use crate::store::syntax::{SyntaxError, arity, shown};

/// How long a node without a leader still names itself. An election is no reason to leave it.
const LEADERLESS: Duration = Duration::from_secs(2);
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
    leader_known_at: Mutex<Option<Instant>>,
    askers: Mutex<VecDeque<String>>,
}

impl Discovery {
    pub(crate) fn new(name: String, address: Address) -> Self {
        Self {
            name,
            address,
            leader_known_at: Mutex::default(),
            askers: Mutex::default(),
        }
    }

    pub(crate) fn on_leader_known(&self) {
        *lock(&self.leader_known_at) = Some(Instant::now());
    }

    /// Whether the host of `remote` has asked for this node's address. Such a client may then check
    /// that `INFO` calls the node a master.
    pub(super) fn has_directed(&self, remote: &str) -> bool {
        lock(&self.askers).iter().any(|it| it == split(remote).0)
    }

    pub(super) fn answer(&self, question: &Question, remote: &str, replies: &mut Replies) {
        let is_up = lock(&self.leader_known_at).is_some_and(|at| at.elapsed() < LEADERLESS);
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

/// Returns the host, without the brackets of an IPv6 address, and the port.
fn split(address: &str) -> (&str, &str) {
    let (host, port) = address.rsplit_once(':').unwrap_or((address, ""));
    (host.trim_matches(['[', ']']), port)
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
