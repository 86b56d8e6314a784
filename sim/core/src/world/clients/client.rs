//! The state of one client: its session and its requests.
//!
//! A client retries a request until it is acknowledged or times out. After a timeout the outcome is
//! unknown. A refusal is a definite failure only if exactly one copy of the request ever existed,
//! because any other copy may still reach a leader.
//!
//! Each open request is its own process in the history, and a process is never reused after an
//! unknown outcome. A late or repeated reply does not change the client's behaviour, but it is
//! passed to the checkers.

use std::collections::BTreeMap;

use synod_adapter::ids::{Client, Node};
use synod_adapter::process::Session;
use synod_adapter::reads::ReadMode;
use synod_adapter::time::{Instant, Span};
use synod_check::trace::event::{Outcome, Stamp};
use synod_linearizability::history::operation::{Action, Call, Return, Text};

use super::bursts::BurstShare;
use super::open_requests::OpenRequests;

/// The minimum delay before a retry, except after a redirect.
pub(crate) const BACKOFF: Span = Span::from_millis(5);

/// The origin of a request.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Purpose {
    /// The random workload.
    Workload,
    /// The `invoke` step at this index of the script.
    Script(u32),
    /// A script step that expects a key to have a value.
    Value,
    /// The step at this index of the script, which measures latency.
    Probe(u32),
    /// A write that tests whether the cluster makes progress.
    Progress,
    /// A read of an audit.
    Audit,
    /// A write that marks the end of a feed for a drain.
    Marker(synod_adapter::internal::feed::Feed),
}

/// The reaction of a client to a refusal that proves that the request had no effect.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum OnRefusal {
    /// End the request as failed.
    Fail,
    /// Try another replica, unless the refusal is permanent.
    Retry,
}

/// The parameters of a new request.
#[derive(Clone, Debug)]
pub(crate) struct RequestParameters {
    pub client: Client,
    pub call: Call,
    pub purpose: Purpose,
    /// The timeout of the whole request, across all attempts.
    pub patience: Span,
    pub on_refusal: OnRefusal,
}

impl RequestParameters {
    /// Returns a read of `key` that is retried until `timeout`.
    pub const fn read(client: Client, key: Text, purpose: Purpose, timeout: Span) -> Self {
        Self {
            client,
            call: Call {
                key,
                action: Action::Get,
            },
            purpose,
            patience: timeout,
            on_refusal: OnRefusal::Retry,
        }
    }
}

/// A request of the script or of a check that has ended.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Finished {
    pub client: Client,
    pub purpose: Purpose,
    pub call: Call,
    pub outcome: Outcome,
    /// Whether the request made an attempt. It cannot while its client has no session.
    pub is_sent: bool,
    /// The timeout that had passed at its end, if any.
    pub timeout: Option<PassedTimeout>,
}

/// The timeouts that can end a request.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum PassedTimeout {
    Request,
    Attempt,
}

/// An open request.
#[derive(Clone, Debug)]
pub(crate) struct Request {
    /// Identifies the request's random streams among those of its client.
    pub number: u16,
    pub purpose: Purpose,
    /// The request's process in the history.
    pub process: u32,
    pub call: Call,
    /// The guarantee of a get that any replica may serve.
    pub read_mode: Option<ReadMode>,
    /// The target of every attempt, if the script names one.
    pub only_to: Option<Node>,
    /// The session. Set at the first attempt, as are `sequence` and `since`.
    pub session: Session,
    /// The sequence number within the session.
    pub sequence: u64,
    /// The time and the event number of the invocation.
    pub since: Stamp,
    pub attempts: u32,
    /// Whether the client or the network duplicated an attempt.
    pub copied: bool,
    /// The target of the latest attempt.
    pub asked: Node,
    /// Whether the latest attempt was refused.
    pub refused: bool,
    /// The target of the next attempt, if a refusal redirected the request.
    pub next: Option<Node>,
    /// Whether the latest refusal was a redirect.
    pub followed: bool,
    /// Whether the request waits for earlier reads of its audit to end.
    pub is_queued: bool,
    pub next_try: Instant,
    pub give_up_at: Instant,
    /// Whether the first attempt goes to two replicas at once.
    pub duplicate: bool,
    /// 32 random bits that pick the second of those replicas.
    pub second: u64,
    /// Whether the client gives up right after the first attempt.
    pub abandon: bool,
    /// 32 random bits that decide whether the acknowledgement is audited.
    pub audit: u64,
    pub on_refusal: OnRefusal,
    /// The index of the burst to which the request belongs. Such a request occupies no lane.
    pub burst: Option<usize>,
    /// The first acknowledgement that a replica sent, whether or not it will arrive.
    pub sent: Option<Outcome>,
}

impl Request {
    pub const fn is_of_check(&self) -> bool {
        matches!(self.purpose, Purpose::Progress | Purpose::Audit)
    }

    /// Creates a request that has not been sent.
    pub fn new(spec: RequestParameters, number: u16, process: u32, now: Instant) -> Self {
        Self {
            number,
            purpose: spec.purpose,
            process,
            call: spec.call,
            read_mode: None,
            only_to: None,
            session: Session(0),
            sequence: 0,
            since: Stamp {
                time: now,
                number: 0,
            },
            attempts: 0,
            copied: false,
            asked: Node(0),
            refused: false,
            next: None,
            followed: false,
            is_queued: false,
            next_try: now,
            give_up_at: now + spec.patience,
            duplicate: false,
            second: 0,
            abandon: false,
            audit: u64::from(u32::MAX),
            on_refusal: spec.on_refusal,
            burst: None,
            sent: None,
        }
    }

    /// Returns the mode of a get that is not linearizable, and so stays out of the history.
    pub fn weak_mode(&self) -> Option<ReadMode> {
        self.read_mode.filter(|it| *it != ReadMode::Linearizable)
    }

    /// Returns whether exactly one copy of the request was sent, so at most one reply can follow.
    pub const fn was_sent_once(&self) -> bool {
        self.attempts == 1 && !self.copied
    }

    /// Returns the record that is kept after the request has ended with `result`.
    fn to_ended(&self, result: Option<&Return>) -> EndedRequest {
        EndedRequest {
            process: self.process,
            call: self.call.clone(),
            since: self.since,
            purpose: self.purpose,
            heard: result.cloned(),
        }
    }
}

/// An ended request that may get another reply: its outcome is unknown, or it is a read that was
/// sent more than once.
#[derive(Clone, Debug)]
pub(crate) struct EndedRequest {
    pub process: u32,
    pub call: Call,
    pub since: Stamp,
    pub purpose: Purpose,
    /// The result in the first reply, if one has arrived.
    pub heard: Option<Return>,
}

/// The state of a client's session.
#[derive(Clone, Debug)]
pub(crate) enum SessionState {
    /// The client has no session and has not asked for one.
    None,
    /// A registration is pending.
    Opening {
        nonce: u64,
        /// The target of the latest registration.
        asked: Node,
        /// The target of the next registration, if a refusal redirected the client.
        next: Option<Node>,
        next_try: Instant,
    },
    Open(Session),
}

/// The state of one client.
#[derive(Clone, Debug)]
pub(crate) struct ClientState {
    pub number: Client,
    pub session: SessionState,
    /// The sequence number of the next request in the session.
    pub sequence: u64,
    /// The number of sessions that the client has asked for.
    pub registrations: u64,
    /// The number of workload requests so far, modulo 2^16.
    begun: u16,
    /// The number of requests for the script and for checks so far, modulo 2^16.
    asked: u16,
    /// Whether the client lost its session and has not opened a new one.
    pub lost: bool,
    pub requests: OpenRequests,
    /// By session and sequence number.
    pub past: BTreeMap<(u64, u64), EndedRequest>,
    /// All operations by sequence number, if the codec resolves replies.
    pub invoked: Vec<Action>,
    /// The client's history processes that have no open operation.
    pub processes: Vec<u32>,
    /// The last value that the client read or wrote, by key index. A compare-and-set expects it.
    pub seen: Vec<Option<Text>>,
    /// The replica that responded last, or to which the client was redirected last.
    pub favourite: Option<Node>,
    /// The replica that last answered a request of a check.
    pub served_check: Option<Node>,
    /// When the client began its latest round of reads of every key.
    pub reads_since: Instant,
    /// How often the client has doubled its attempt timeout, because a write that tests progress was
    /// acknowledged after that timeout.
    pub timeout_doublings: u8,
    /// For each idle lane, the time at which it starts a workload request. A closed loop has one
    /// lane for each request in its pipeline, and an open loop has a single lane.
    pub lanes: Vec<Instant>,
    /// At most one for each kind of [`BurstShare::traffic`].
    pub bursts: Vec<BurstShare>,
    /// The time of the pending timer.
    pub wake: Option<Instant>,
}

impl ClientState {
    pub fn new(number: Client, keys: usize) -> Self {
        Self {
            number,
            session: SessionState::None,
            sequence: 0,
            registrations: 0,
            begun: 0,
            asked: 0,
            lost: false,
            requests: OpenRequests::default(),
            past: BTreeMap::new(),
            invoked: Vec::new(),
            processes: Vec::new(),
            seen: vec![None; keys],
            favourite: None,
            served_check: None,
            reads_since: Instant(0),
            timeout_doublings: 0,
            lanes: Vec::new(),
            bursts: Vec::new(),
            wake: None,
        }
    }

    /// Returns the [`Request::number`] for the next workload request: below `0x8000`, wrapping.
    ///
    /// Each origin has its own range, so that a request of the script does not change the random
    /// streams of the workload.
    pub const fn next_of_workload(&mut self) -> u16 {
        self.begun = self.begun.wrapping_add(1);
        self.begun & 0x7fff
    }

    /// Returns the number for the next request of the script or a check: `0x8000..0xc000`.
    pub const fn next_scripted(&mut self) -> u16 {
        self.asked = self.asked.wrapping_add(1);
        0x8000 | self.asked & 0x3fff
    }

    /// Returns the number for the pending registration: from `0xc000`.
    pub const fn registration(&self) -> u16 {
        0xc000 | (self.registrations & 0x3fff) as u16
    }

    /// Returns the session, if it is open.
    pub const fn open(&self) -> Option<Session> {
        match self.session {
            SessionState::Open(session) => Some(session),
            _ => None,
        }
    }

    /// Returns the time of the client's next action. Lanes count only if `workload_continues`.
    pub fn due(&mut self, workload_continues: bool) -> Option<Instant> {
        let has_session = self.open().is_some();
        let registration = match self.session {
            SessionState::Opening { next_try, .. } => Some(next_try),
            _ => None,
        };
        let bounds = self.requests.bounds();
        let requests = (!self.requests.is_empty()).then(|| {
            if has_session {
                bounds.next_try.min(bounds.give_up_at)
            } else {
                bounds.give_up_at
            }
        });
        let lanes = self.lanes.iter().copied().filter(|_| workload_continues);
        requests.into_iter().chain(registration).chain(lanes).min()
    }

    /// Returns the sequence number below which all requests of the session have ended.
    pub fn ended_below(&mut self) -> u64 {
        match self.requests.bounds().first_sequence {
            u64::MAX => self.sequence,
            first => first,
        }
    }

    /// Returns the index of the open request that was sent with this session and sequence number.
    pub fn find(&mut self, session: Session, sequence: u64) -> Option<usize> {
        if self.open() != Some(session) {
            return None;
        }
        self.requests.position(0, |bounds| {
            bounds.first_sequence <= sequence && sequence <= bounds.last_sequence
        })
    }

    /// Returns the index of an audit's read `call` that has no fixed target and was not sent yet.
    pub fn find_unsent_read(&mut self, call: &Call) -> Option<usize> {
        let mut start = 0;
        loop {
            let index = self.requests.position(start, |bounds| bounds.has_unsent)?;
            let request = &self.requests[index];
            if (request.purpose, request.only_to) == (Purpose::Audit, None) && request.call == *call
            {
                return Some(index);
            }
            start = index + 1;
        }
    }

    /// Keeps the record of `request`, which has ended with `result`, for a later reply.
    pub fn remember_ended(&mut self, request: &Request, result: Option<&Return>) {
        let id = (request.session.0, request.sequence);
        self.past.insert(id, request.to_ended(result));
    }

    /// Updates the last known value of the key at index `key` after a successful operation.
    pub fn remember_value(&mut self, key: usize, action: &Action, result: &Return) {
        let seen = &mut self.seen[key];
        match (action, result) {
            (_, Return::Value(value) | Return::Mismatch(value)) => seen.clone_from(value),
            (Action::Put(new) | Action::Cas { new, .. }, Return::Done) => *seen = Some(new.clone()),
            (Action::Delete, Return::Done) => *seen = None,
            (Action::Get | Action::Append(_), Return::Done) => {}
        }
    }
}
