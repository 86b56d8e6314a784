//! A trivial system under test for benchmarking the simulator itself. It is not in the catalog.

use std::sync::Arc;

use synod_adapter::fact::Fact;
use synod_adapter::ids::Node;
use synod_adapter::process::{
    ClientCodec, ClientReply, Input, Now, Output, Process, Session, Setup, Subject,
};
use synod_linearizability::history::operation::Call;
use synod_port::files::{Bytes, FileName};

/// A system under test whose replicas only ping each other.
///
/// Each replica keeps one ping in flight to every peer, and starts again after one heartbeat
/// interval without input.
#[derive(Clone, Copy, Debug)]
pub struct Ping;

#[derive(Clone)]
struct PingProcess {
    node: Node,
    replicas: u8,
    retry_interval: u64,
    deadline: u64,
    count: u64,
}

impl PingProcess {
    fn send(&mut self, kind: u8, to: Node, out: &mut Vec<Output>) {
        self.count += 1;
        let mut bytes = [kind; 32];
        bytes[8..16].copy_from_slice(&self.count.to_le_bytes());
        out.push(Output::Send {
            to,
            bytes: Arc::from(&bytes[..]),
        });
    }
}

impl Process for PingProcess {
    fn step(&mut self, now: Now, input: Input<'_>, out: &mut Vec<Output>) {
        match input {
            Input::Boot { .. } | Input::Deadline => {
                let me = self.node.0;
                for node in (0..self.replicas).filter(|node| *node != me) {
                    self.send(1, Node(node), out);
                }
            }
            Input::Message { from, bytes } => match bytes.first() {
                Some(1) => self.send(2, from, out),
                _ => self.send(1, from, out),
            },
            _ => {}
        }
        self.deadline = now.mono + self.retry_interval;
    }

    fn deadline(&self) -> Option<u64> {
        Some(self.deadline)
    }

    fn fork(&self) -> Option<Box<dyn Process>> {
        Some(Box::new(self.clone()))
    }

    fn facts(&mut self, _: &mut Vec<Fact>) {}
}

impl Subject for Ping {
    fn name(&self) -> &'static str {
        "ping"
    }

    fn format(&self, _: &Setup, _: Node) -> Vec<(FileName, Vec<u8>)> {
        Vec::new()
    }

    fn make(&self, setup: &Setup, node: Node) -> Box<dyn Process> {
        Box::new(PingProcess {
            node,
            replicas: setup.replicas,
            retry_interval: setup.knobs.heartbeat.0,
            deadline: 0,
            count: 0,
        })
    }

    fn dialect(&self) -> &'static dyn ClientCodec {
        &NullCodec
    }

    fn reads_wall_clock(&self) -> bool {
        false
    }

    fn leads(&self, _: Node, _: &[u8]) -> Option<(u64, u8)> {
        None
    }
}

/// A client codec that sends empty requests and decodes no replies.
pub(crate) struct NullCodec;

impl ClientCodec for NullCodec {
    fn register(&self, _: u64) -> Option<Bytes> {
        None
    }

    fn request(&self, _: Session, _: u64, _: u64, _: &Call) -> Bytes {
        Arc::from(&b""[..])
    }

    fn reply(&self, _: &[u8]) -> Option<ClientReply> {
        None
    }
}
