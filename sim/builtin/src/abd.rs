//! The ABD register (Attiya, Bar-Noy and Dolev, JACM 1995) with multiple writers (Lynch and
//! Shvartsman, 1997): linearizable get and put without a log or a leader.
//!
//! It serves as the example of a correct third-party engine, and uses only the public adapter API.
//! `cargo xtask harness-template` also builds this file as a package outside the workspace.
//!
//! An operation has two phases. It queries a majority for their tagged values, and then stores a
//! value at a majority. A put stores its value under a tag above all that it saw. A get writes back
//! the value with the highest tag, so that no later get returns an older value. A replica
//! acknowledges a store once it is durable, and saves its whole state atomically each time.
//!
//! If two replicas coordinated the same put, it would get two tags and could take effect again
//! after later puts. So only the replica that opened a session executes the session's puts, each
//! once, and the session expires when that replica restarts.
//!
//! There is no repair: a replica with a corrupt file halts.

use std::collections::{BTreeMap, BTreeSet};

use synod_adapter::Capabilities;
use synod_adapter::ids::{Client, Node};
use synod_adapter::kit::client_codec::{PlainCodec, Request, reply, request};
use synod_adapter::kit::durable_blob::{self, BlobEvent, DurableBlob};
use synod_adapter::kit::frame::{Packed, pack, strip_checksum, unpack, with_checksum};
use synod_adapter::process::{
    ClientCodec, ClientReply, Input, Now, Output, Process, Refusal, Session, Setup, Subject,
};
use synod_linearizability::history::operation::{Action, Return, Text};
use synod_port::files::{Bytes, DiskError, DiskOk, FileName};

/// The ABD register as a system under test.
#[derive(Clone, Copy, Debug)]
pub struct Abd;

impl Subject for Abd {
    fn name(&self) -> &'static str {
        "abd"
    }

    fn files(&self) -> &'static [&'static str] {
        &durable_blob::FILE_PREFIXES
    }

    fn format(&self, _: &Setup, _: Node) -> Vec<(FileName, Vec<u8>)> {
        vec![DurableBlob::format(b"")]
    }

    fn make(&self, setup: &Setup, node: Node) -> Box<dyn Process> {
        Box::new(Replica {
            node,
            replicas: setup.replicas,
            retransmit_interval: setup.knobs.retransmit.0,
            ..Replica::default()
        })
    }

    fn dialect(&self) -> &'static dyn ClientCodec {
        &PlainCodec {
            sessions: true,
            offers: |action| matches!(action, Action::Get | Action::Put(_)),
        }
    }

    fn capabilities(&self) -> Capabilities {
        let mut it = Capabilities::default();
        it.reads_wall_clock = false;
        it.has_leader = false;
        it
    }
}

/// A tag and its value. The tag is (counter, id of the put), so no two puts share a tag. The
/// default tag marks an absent value.
type TaggedValue = ((u64, u64), Text);

/// A get or put that this replica coordinates.
#[derive(Clone)]
struct Operation {
    client: Client,
    /// The session and the sequence number.
    request: [u64; 2],
    key: Text,
    /// The value of a put, or `None` for a get.
    put: Option<Text>,
    /// In the query phase, the value with the highest tag so far. Afterwards, the value to store.
    best: TaggedValue,
    /// Whether the operation is in its second phase.
    storing: bool,
    /// The replicas that have replied in the current phase.
    answered: BTreeSet<Node>,
}

/// The puts of one session that the client may still retry.
#[derive(Clone, Default)]
struct SessionPuts {
    /// The sequence number below which the client needs no more replies.
    answered_below: u64,
    /// Whether each started put has completed, by sequence number.
    done: BTreeMap<u64, bool>,
}

#[derive(Clone, Default)]
struct Replica {
    node: Node,
    replicas: u8,
    /// The retransmission interval in nanoseconds.
    retransmit_interval: u64,
    retry_at: u64,
    /// The operation and session ids of this boot range from `first` to `name`. The low byte is the
    /// node and the rest starts at a random value, so that ids do not repeat.
    first_id: u64,
    last_id: u64,
    operations: BTreeMap<u64, Operation>,
    puts: BTreeMap<u64, SessionPuts>,
    /// The sequence numbers of refused puts, by session, for sessions not opened in this boot.
    refused_puts: BTreeMap<u64, BTreeSet<u64>>,
    values: BTreeMap<Text, TaggedValue>,
    blob: DurableBlob,
    ready: bool,
    /// The acknowledgements, as (coordinator, operation id), that wait for the save in progress.
    awaiting_current_save: Vec<(Node, u64)>,
    /// The acknowledgements that wait for the next save.
    awaiting_next_save: Vec<(Node, u64)>,
    out: Vec<Output>,
}

// Message tags.
const QUERY: u64 = 1;
const QUERY_REPLY: u64 = 2;
const STORE: u64 = 3;
const STORED: u64 = 4;

const OPERATIONS_MAX: usize = 256;

impl Replica {
    fn next_id(&mut self) -> u64 {
        self.last_id += 1 << 8;
        self.last_id
    }

    fn reply(&mut self, to: Client, answer: &ClientReply) {
        self.out.push(reply(to, answer));
    }

    fn done(&mut self, to: Client, [session, sequence]: [u64; 2], result: Return) {
        let answer = ClientReply::done(Session(session), sequence, result);
        self.reply(to, &answer);
    }

    fn refuse(&mut self, to: Client, [session, sequence]: [u64; 2], refusal: Refusal) {
        let answer = ClientReply::refused(Session(session), sequence, refusal);
        self.reply(to, &answer);
    }

    fn on_request(&mut self, now: u64, from: Client, bytes: &[u8]) {
        let busy = !self.ready || self.operations.len() >= OPERATIONS_MAX;
        let (session, sequence, floor, call) = match request(bytes) {
            None => return,
            Some(Request::Open(nonce)) if busy => {
                return self.refuse(from, [0, nonce], Refusal::Retry(None));
            }
            Some(Request::Open(nonce)) => {
                let session = Session(self.next_id());
                return self.reply(from, &ClientReply::Registered { nonce, session });
            }
            Some(Request::Call(session, sequence, floor, call)) => {
                (session.0, sequence, floor, call)
            }
        };
        let request = [session, sequence];
        match call.action {
            _ if busy => self.refuse(from, request, Refusal::Retry(None)),
            Action::Put(_) if !(self.first_id..=self.last_id).contains(&session) => {
                self.refuse_foreign_put(from, request, floor);
            }
            Action::Put(value) => {
                let puts = self.puts.entry(session).or_default();
                puts.answered_below = puts.answered_below.max(floor);
                puts.done = puts.done.split_off(&puts.answered_below);
                match puts.done.get(&sequence) {
                    Some(true) => self.done(from, request, Return::Done),
                    None if sequence >= puts.answered_below => {
                        puts.done.insert(sequence, false);
                        self.begin(now, from, request, call.key, Some(value));
                    }
                    Some(false) | None => {}
                }
            }
            _ => self.begin(now, from, request, call.key, None),
        }
    }

    fn begin(&mut self, now: u64, client: Client, request: [u64; 2], key: Text, put: Option<Text>) {
        if self.operations.is_empty() {
            self.retry_at = now + self.retransmit_interval;
        }
        let (id, best) = (self.next_id(), TaggedValue::default());
        self.operations.insert(
            id,
            Operation {
                client,
                request,
                key,
                put,
                best,
                storing: false,
                answered: BTreeSet::new(),
            },
        );
        self.send_phase(id);
    }

    /// Refuses a put whose session was not opened in this boot.
    ///
    /// The first attempt is redirected to the replica that opened the session. A second attempt
    /// means that the client could not reach that replica, so the session is reported as expired.
    fn refuse_foreign_put(&mut self, from: Client, [session, sequence]: [u64; 2], floor: u64) {
        let [home, ..] = session.to_le_bytes();
        let refused = self.refused_puts.entry(session).or_default();
        *refused = refused.split_off(&floor);
        let is_retry = !refused.insert(sequence);
        let refusal = if is_retry || home == self.node.0 {
            Refusal::SessionGone
        } else {
            Refusal::Retry(Some(Node(home)))
        };
        self.refuse(from, [session, sequence], refusal);
    }

    /// Sends the current phase's message to each replica that has not replied, including this one.
    fn send_phase(&mut self, id: u64) {
        let Some(Operation {
            key,
            best: ((number, put), value),
            storing,
            answered,
            ..
        }) = self.operations.get(&id)
        else {
            return;
        };
        let bytes = frame(
            &[if *storing { STORE } else { QUERY }, id, *number, *put],
            &[key, value],
        );
        let silent: Vec<Node> = (0..self.replicas)
            .map(Node)
            .filter(|node| !answered.contains(node))
            .collect();
        silent.into_iter().for_each(|to| self.send(to, &bytes));
    }

    fn send(&mut self, to: Node, bytes: &Bytes) {
        if to == self.node {
            self.on_message(to, bytes);
        } else {
            self.out.push(Output::Send {
                to,
                bytes: bytes.clone(),
            });
        }
    }

    fn on_message(&mut self, from: Node, bytes: &[u8]) {
        let Some(Packed {
            words: [kind, id, number, put],
            texts: [key, value],
            ..
        }) = strip_checksum(bytes).and_then(unpack)
        else {
            return;
        };
        let found: TaggedValue = ((number, put), value.into());
        match kind {
            QUERY if self.ready => {
                let ((number, put), value) = self.values.get(key).cloned().unwrap_or_default();
                self.send(
                    from,
                    &frame(&[QUERY_REPLY, id, number, put], &[key, &value]),
                );
            }
            STORE if self.ready => {
                let newer = self
                    .values
                    .get(key)
                    .map_or(TaggedValue::default().0, |known| known.0)
                    < found.0;
                if newer {
                    self.values.insert(key.into(), found);
                } else if self.awaiting_next_save.is_empty() && self.blob.is_idle() {
                    return self.send(from, &stored(id));
                }
                // Even a value that is already in memory may not be durable yet.
                self.awaiting_next_save.push((from, id));
            }
            QUERY_REPLY | STORED => self.on_answer(from, id, kind == STORED, found),
            _ => {}
        }
    }

    fn on_answer(&mut self, from: Node, id: u64, stored: bool, found: TaggedValue) {
        let Some(operation) = self
            .operations
            .get_mut(&id)
            .filter(|operation| operation.storing == stored)
        else {
            return;
        };
        operation.answered.insert(from);
        if !stored && found.0 > operation.best.0 {
            operation.best = found;
        }
        if operation.answered.len() <= usize::from(self.replicas / 2) {
            return;
        }
        if !stored {
            operation.storing = true;
            operation.answered.clear();
            if let Some(value) = &operation.put {
                operation.best = ((operation.best.0.0 + 1, id), value.clone());
            }
            return self.send_phase(id);
        }
        let Operation {
            client,
            request: [session, sequence],
            put,
            best: (tag, value),
            ..
        } = self
            .operations
            .remove(&id)
            .expect("the operation was looked up above");
        if let Some(done) = self
            .puts
            .get_mut(&session)
            .and_then(|puts| puts.done.get_mut(&sequence))
        {
            *done = true;
        }
        let result = if put.is_some() {
            Return::Done
        } else {
            Return::Value((tag != TaggedValue::default().0).then_some(value))
        };
        self.done(client, [session, sequence], result);
    }

    /// Handles a disk completion, and sends the acknowledgements that waited for a finished save.
    fn on_disk(&mut self, result: Result<DiskOk, DiskError>) {
        match self.blob.on_disk(result) {
            BlobEvent::Nothing => {}
            BlobEvent::Read(bytes) => {
                self.values = decode_values(&bytes).expect("the saved state passed its checksum")
            }
            BlobEvent::Saved => {
                for (to, id) in std::mem::take(&mut self.awaiting_current_save) {
                    self.send(to, &stored(id));
                }
                if !std::mem::replace(&mut self.ready, true) {
                    self.out.push(Output::Ready);
                }
            }
            BlobEvent::Halt(halt) => self.out.push(halt),
        }
    }

    fn save(&mut self) {
        if self.ready && self.blob.is_idle() && !self.awaiting_next_save.is_empty() {
            self.awaiting_current_save = std::mem::take(&mut self.awaiting_next_save);
            self.blob.save(&encode_values(&self.values));
        }
    }
}

impl Process for Replica {
    fn step(&mut self, now: Now, input: Input<'_>, out: &mut Vec<Output>) {
        match input {
            Input::Boot {
                entropy: [a, b, c, d, e, f, g, ..],
            } => {
                self.first_id = u64::from_le_bytes([self.node.0, a, b, c, d, e, f, g >> 1]);
                self.last_id = self.first_id;
                self.blob.boot();
            }
            Input::Message { from, bytes } => self.on_message(from, bytes),
            Input::Request { from, bytes } => self.on_request(now.mono, from, bytes),
            Input::Disk { result, .. } => self.on_disk(result),
            Input::Deadline if now.mono >= self.retry_at => {
                self.retry_at = now.mono + self.retransmit_interval;
                let ids: Vec<u64> = self.operations.keys().copied().collect();
                ids.into_iter().for_each(|id| self.send_phase(id));
            }
            _ => {}
        }
        self.save();
        out.append(&mut self.out);
        self.blob.pump(out);
    }

    fn deadline(&self) -> Option<u64> {
        (!self.operations.is_empty()).then_some(self.retry_at)
    }

    fn fork(&self) -> Option<Box<dyn Process>> {
        Some(Box::new(self.clone()))
    }
}

fn stored(id: u64) -> Bytes {
    frame(&[STORED, id, 0, 0], &[b"", b""])
}

fn frame(words: &[u64], texts: &[&[u8]]) -> Bytes {
    let mut bytes = Vec::new();
    pack(words, texts, &mut bytes);
    with_checksum(bytes).into()
}

fn encode_values(values: &BTreeMap<Text, TaggedValue>) -> Vec<u8> {
    let mut bytes = Vec::new();
    values.iter().for_each(|(key, ((number, put), value))| {
        pack(&[*number, *put], &[key, value], &mut bytes)
    });
    bytes
}

fn decode_values(mut rest: &[u8]) -> Option<BTreeMap<Text, TaggedValue>> {
    let mut values = BTreeMap::new();
    while !rest.is_empty() {
        let Packed {
            words: [number, put],
            texts: [key, value],
            rest: after,
        } = unpack(rest)?;
        values.insert(key.into(), ((number, put), value.into()));
        rest = after;
    }
    Some(values)
}
