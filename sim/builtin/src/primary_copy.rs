//! A deliberately unsafe primary-backup store, which the checks are expected to fail.
//!
//! The lowest-numbered replica that appears alive is the primary. It writes to its own disk,
//! replies to the client, and replicates asynchronously. There is no quorum, and nothing prevents
//! two primaries.
//!
//! The code is written in a synchronous style: [`OrderedOutputs`] holds each message back until all
//! earlier disk operations have completed.
//!
//! A message starts with `H` (heartbeat with the sender's view), `C` (copy of a record) or `Q`
//! (query for all records).

use std::collections::BTreeMap;
use std::sync::Arc;

use synod_adapter::Capabilities;
use synod_adapter::ids::{Client, Node};
use synod_adapter::kit::client_codec::{PlainCodec, Request, reply, request};
use synod_adapter::kit::key_value::KeyValue;
use synod_adapter::kit::ordered_outputs::OrderedOutputs;
use synod_adapter::process::{
    ClientCodec, ClientReply, Input, Now, Output, Process, Refusal, Session, Setup, Subject,
};
use synod_linearizability::history::operation::{Call, Return};
use synod_port::files::{Bytes, DiskOk, DiskOp, FileName};

/// The primary-backup store as a system under test.
#[derive(Clone, Copy, Debug)]
pub struct PrimaryCopy;

impl Subject for PrimaryCopy {
    fn name(&self) -> &'static str {
        "primary_copy"
    }

    fn files(&self) -> &'static [&'static str] {
        &["data"]
    }

    fn format(&self, _: &Setup, _: Node) -> Vec<(FileName, Vec<u8>)> {
        vec![(data(), Vec::new())]
    }

    fn make(&self, setup: &Setup, node: Node) -> Box<dyn Process> {
        let knobs = &setup.knobs;
        Box::new(Replica {
            node,
            last_heard: vec![None; usize::from(setup.replicas)],
            heartbeat: knobs.heartbeat.0,
            failure_timeout: knobs.election_timeout.0.0,
            ..Replica::default()
        })
    }

    fn dialect(&self) -> &'static dyn ClientCodec {
        &PlainCodec::WITHOUT_SESSIONS
    }

    fn capabilities(&self) -> Capabilities {
        let mut it = Capabilities::default();
        it.reads_wall_clock = false;
        it
    }

    fn leads(&self, from: Node, bytes: &[u8]) -> Option<(u64, u8)> {
        let (kind, view) = bytes.split_first()?;
        let view = u64::from_le_bytes(view.try_into().ok()?);
        (*kind == b'H' && view > 0).then_some((view, from.0))
    }
}

#[derive(Clone, Default)]
struct Replica {
    node: Node,
    /// The time of the last message from each replica.
    last_heard: Vec<Option<u64>>,
    /// This replica's view number as primary, or 0 while it is a backup.
    view: u64,
    /// The highest view number seen.
    highest_view: u64,
    heartbeat: u64,
    /// How long a peer may be silent before it is presumed dead, in nanoseconds.
    failure_timeout: u64,
    next_heartbeat: u64,
    ready: bool,
    values: KeyValue,
    /// The applied write records, in local order.
    log: Vec<Bytes>,
    /// The results of the applied writes, by client and sequence number.
    done: BTreeMap<(u16, u64), Return>,
    /// The length of the data file in bytes.
    length: u64,
    disk: OrderedOutputs,
}

impl Replica {
    fn primary(&self, now: u64) -> Node {
        let alive = |node: &usize| {
            *node == usize::from(self.node.0)
                || self.last_heard[*node].is_some_and(|at| now - at < self.failure_timeout)
        };
        Node(
            (0..self.last_heard.len())
                .find(alive)
                .and_then(|node| u8::try_from(node).ok())
                .unwrap_or(self.node.0),
        )
    }

    fn broadcast(&mut self, bytes: &Bytes) {
        for node in (0..self.last_heard.len())
            .filter_map(|node| u8::try_from(node).ok())
            .filter(|node| *node != self.node.0)
        {
            self.disk.push(Output::Send {
                to: Node(node),
                bytes: bytes.clone(),
            });
        }
    }

    fn send_heartbeat(&mut self, now: u64) {
        if self.primary(now) != self.node || !self.ready {
            self.view = 0;
        } else if self.view == 0 {
            self.highest_view += 1;
            self.view = self.highest_view;
        }
        self.next_heartbeat = now + self.heartbeat;
        let beat = [&b"H"[..], &self.view.to_le_bytes()].concat();
        self.broadcast(&beat.into());
    }

    /// Applies a record unless it is a duplicate. If `persist` is true, a successful write is also
    /// appended to the data file.
    fn apply(&mut self, record: &Bytes, persist: bool) -> Option<Return> {
        let (client, number, call) = parse(record)?;
        if let Some(result) = self.done.get(&(client, number)) {
            return Some(result.clone());
        }
        let result = self.values.apply(&call);
        if result != Return::Done {
            return Some(result);
        }
        if persist {
            let framed: Bytes = [&u32::try_from(record.len()).ok()?.to_le_bytes()[..], record]
                .concat()
                .into();
            let offset = self.length;
            self.length += framed.len() as u64;
            self.disk.disk(DiskOp::Write {
                file: data(),
                offset,
                data: framed,
            });
            self.disk.disk(DiskOp::Sync(data()));
        }
        self.log.push(record.clone());
        self.done.insert((client, number), Return::Done);
        Some(Return::Done)
    }

    fn on_request(&mut self, now: u64, from: Client, bytes: &[u8]) {
        let record: Bytes = [&from.0.to_le_bytes()[..], bytes].concat().into();
        let Some((_, number, _)) = parse(&record) else {
            return;
        };
        let primary = self.primary(now);
        let known = self.log.len();
        let (session, sequence) = (Session(0), number);
        let answer = if !self.ready || primary != self.node {
            ClientReply::refused(session, sequence, Refusal::Retry(Some(primary)))
        } else {
            let Some(result) = self.apply(&record, true) else {
                return;
            };
            ClientReply::done(session, sequence, result)
        };
        self.disk.push(reply(from, &answer));
        if self.log.len() > known {
            let copy = [&b"C"[..], &record].concat();
            self.broadcast(&copy.into());
        }
    }

    fn on_message(&mut self, now: u64, from: Node, bytes: &[u8]) {
        self.last_heard[usize::from(from.0)] = Some(now);
        match bytes.split_first() {
            Some((b'H', view)) => {
                self.highest_view = self
                    .highest_view
                    .max(view.try_into().map_or(0, u64::from_le_bytes).min(1 << 40))
            }
            Some((b'C', record)) if self.ready => {
                self.apply(&record.into(), true);
            }
            Some((b'Q', _)) => {
                for record in &self.log {
                    self.disk.push(Output::Send {
                        to: from,
                        bytes: [&b"C"[..], record].concat().into(),
                    });
                }
            }
            _ => {}
        }
    }

    /// Drives recovery: reads the file's length, replays the file, and queries all peers.
    fn on_disk(&mut self, result: DiskOk) {
        match result {
            DiskOk::Length(length) => self.disk.disk(DiskOp::Read {
                file: data(),
                offset: 0,
                length: u32::try_from(length).unwrap_or(u32::MAX),
            }),
            DiskOk::Data(bytes) if !self.ready => {
                let mut rest = &bytes[..];
                while let Some((record, after)) =
                    rest.split_first_chunk().and_then(|(length, after)| {
                        after.split_at_checked(u32::from_le_bytes(*length) as usize)
                    })
                {
                    self.apply(&record.into(), false);
                    self.length += 4 + record.len() as u64;
                    rest = after;
                }
                self.ready = true;
                self.disk.push(Output::Ready);
                self.broadcast(&Arc::from(&b"Q"[..]));
            }
            DiskOk::Done | DiskOk::Names(_) | DiskOk::Data(_) => {}
        }
    }
}

impl Process for Replica {
    fn step(&mut self, now: Now, input: Input<'_>, out: &mut Vec<Output>) {
        match input {
            Input::Boot { .. } => {
                self.disk.disk(DiskOp::Length(data()));
                self.send_heartbeat(now.mono);
            }
            Input::Message { from, bytes } => self.on_message(now.mono, from, bytes),
            Input::Request { from, bytes } => self.on_request(now.mono, from, bytes),
            Input::Deadline if now.mono >= self.next_heartbeat => self.send_heartbeat(now.mono),
            Input::Disk { result, .. } => {
                if let Some(result) = self.disk.on_disk(result) {
                    self.on_disk(result);
                }
            }
            _ => {}
        }
        self.disk.pump(out);
    }

    fn deadline(&self) -> Option<u64> {
        Some(self.next_heartbeat)
    }

    fn fork(&self) -> Option<Box<dyn Process>> {
        Some(Box::new(self.clone()))
    }
}

fn data() -> FileName {
    FileName::new("data").expect("the name is valid")
}

/// Decodes a record, which is a client number followed by the client's request. Returns the client,
/// the sequence number and the operation.
fn parse(record: &[u8]) -> Option<(u16, u64, Call)> {
    let (client, rest) = record.split_first_chunk()?;
    match request(rest)? {
        Request::Call(_, sequence, _, call) => Some((u16::from_le_bytes(*client), sequence, call)),
        Request::Open(_) => None,
    }
}
