//! Reconfiguration. The crate decides where a configuration ends, by a stop sign in its log; the next one
//! is another engine with a log of its own, and it is the application that starts it.
//!
//! All have the same replicas here, so nobody has to fetch a state. An engine that has stopped keeps running:
//! whoever lags learns from it what came before the stop.

use std::collections::BTreeMap;

use synod_sim::prelude::*;

use crate::log::Log;

/// A configuration is to end when it has decided so many entries.
const ENTRIES: usize = 60;

pub struct Succession {
    start: Start,
    /// From the first configuration on; never empty.
    logs: Vec<Log<false>>,
    /// What is stored of configurations that this boot has not come to yet.
    stored: BTreeMap<u64, Vec<u8>>,
}

impl Succession {
    /// Starts the next configuration, whose log begins at this index.
    fn succeed(&mut self, first: u64) {
        let id = self.logs.len() as u32 + 1;
        let stored = self.stored.remove(&id.into()).unwrap_or_default();
        self.logs.push(Log::of(&self.start, id, first, &stored));
    }

    fn last(&mut self) -> &mut Log<false> {
        self.logs.last_mut().expect("there is a first one")
    }
}

impl ReplicatedLog for Succession {
    const NAME: &'static str = Log::<false>::NAME;
    const KINDS: &'static [&'static str] = Log::<false>::KINDS;
    const LINKS: Links = Log::<false>::LINKS;
    const TICKS: u64 = Log::<false>::TICKS;

    fn start(start: &Start, mut bytes: &[u8], _: &mut Host) -> Self {
        let mut stored = BTreeMap::<u64, Vec<u8>>::new();
        while let Some(part) = frame::unpack::<1, 1>(bytes) {
            let of_one = stored.entry(part.words[0]).or_default();
            of_one.extend(part.texts[0]);
            bytes = part.rest;
        }
        let (start, logs) = (start.clone(), Vec::new());
        let mut all = Self {
            start,
            logs,
            stored,
        };
        all.succeed(0);
        all
    }

    /// Any replica asks for the end, and the engine passes that on.
    fn tick(&mut self, host: &mut Host) {
        self.logs.iter_mut().for_each(|log| log.tick(host));
        let next = Log::<false>::cluster(&self.start, self.logs.len() as u32 + 1);
        let engine = &mut self.last().engine;
        if engine.get_decided_idx() >= ENTRIES {
            // It refuses when it has a stop sign already.
            let _ = engine.reconfigure(next, None);
        }
    }

    fn on_message(&mut self, from: Node, bytes: &[u8]) {
        for log in &mut self.logs {
            log.on_message(from, bytes);
        }
    }

    fn on_connected(&mut self, peer: Node) {
        self.logs.iter_mut().for_each(|log| log.on_connected(peer));
    }

    fn propose(&mut self, command: Vec<u8>) -> Result<(), Refusal> {
        self.last().propose(command)
    }

    fn settle(&mut self, host: &mut Host) {
        self.logs.iter_mut().for_each(|log| log.settle(host));
        while let Some(stop) = self.last().engine.is_reconfigured() {
            host.note(format!("{:?}", stop.next_config));
            self.succeed(host.applied());
            self.last().settle(host);
        }
    }

    fn store(&mut self, whole: bool) -> Option<Vec<u8>> {
        if !self.logs.iter().any(|log| log.disk.is_new()) {
            return None;
        }
        let mut bytes = Vec::new();
        for (id, log) in (1..).zip(&self.logs) {
            if whole {
                log.disk.touch();
            }
            if let Some(part) = log.disk.take(whole) {
                frame::pack(&[id], &[&part], &mut bytes);
            }
        }
        Some(bytes)
    }
}
