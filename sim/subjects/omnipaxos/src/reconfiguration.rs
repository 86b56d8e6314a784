//! Reconfiguration. The crate ends a configuration with a stop sign in its log. The application
//! then starts the next configuration as a new engine with its own log.
//!
//! Every configuration here has the same replicas, so no state transfer is needed. A stopped engine
//! keeps running, so that lagging replicas can learn the entries before its stop sign.

use std::collections::BTreeMap;

use synod_sim::assert::sometimes;
use synod_sim::prelude::*;

use crate::log::Log;
use crate::version::Index;

/// The number of decided entries after which a configuration is asked to end.
const ENTRIES_PER_CONFIGURATION: Index = 60;

/// A sequence of engines, one per configuration, which together form one log.
pub struct ConfigurationChain {
    start: BootInfo,
    /// The engines, starting with the first configuration's. Never empty.
    logs: Vec<Log<false>>,
    /// The stored bytes of the configurations that have not been started since the last boot.
    stored: BTreeMap<u64, Vec<u8>>,
}

impl ConfigurationChain {
    /// Starts the next configuration, whose log begins at index `first`.
    fn start_next(&mut self, first: u64) {
        let id = self.logs.len() as u32 + 1;
        sometimes!(id > 2, "a replica reaches a third configuration");
        let stored = self.stored.remove(&id.into()).unwrap_or_default();
        self.logs.push(Log::of(&self.start, id, first, &stored));
    }

    fn last(&mut self) -> &mut Log<false> {
        self.logs.last_mut().expect("`logs` is never empty")
    }
}

impl ReplicatedLog for ConfigurationChain {
    const NAME: &'static str = Log::<false>::NAME;
    const KINDS: &'static [&'static str] = Log::<false>::KINDS;
    const LINKS: Links = Log::<false>::LINKS;
    const TICKS: u64 = Log::<false>::TICKS;

    fn start(start: &BootInfo, mut bytes: &[u8], _: &mut Host) -> Self {
        let mut stored = BTreeMap::<u64, Vec<u8>>::new();
        while let Some(part) = frame::unpack::<1, 1>(bytes) {
            let config_bytes = stored.entry(part.words[0]).or_default();
            config_bytes.extend(part.texts[0]);
            bytes = part.rest;
        }
        let (start, logs) = (start.clone(), Vec::new());
        let mut all = Self {
            start,
            logs,
            stored,
        };
        all.start_next(0);
        all
    }

    /// Any replica may propose the stop sign. The engine forwards it to the leader.
    fn tick(&mut self, host: &mut Host) {
        self.logs.iter_mut().for_each(|log| log.tick(host));
        let next = Log::<false>::cluster(&self.start, self.logs.len() as u32 + 1);
        let engine = &mut self.last().engine;
        if engine.get_decided_idx() >= ENTRIES_PER_CONFIGURATION {
            // The engine refuses if it already has a stop sign.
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

    fn on_campaign(&mut self, host: &mut Host) {
        self.last().on_campaign(host);
    }

    fn propose(&mut self, command: Vec<u8>) -> Result<(), Refusal> {
        self.last().propose(command)
    }

    fn settle(&mut self, host: &mut Host) {
        self.logs.iter_mut().for_each(|log| log.settle(host));
        while let Some(stop) = self.last().engine.is_reconfigured() {
            host.note(format!("{:?}", stop.next_config));
            self.start_next(host.applied());
            self.last().settle(host);
        }
    }

    fn store(&mut self, whole: bool) -> Option<Vec<u8>> {
        if !self.logs.iter().any(|log| log.disk.is_dirty()) {
            return None;
        }
        let mut bytes = Vec::new();
        for (id, log) in (1..).zip(&self.logs) {
            if whole {
                log.disk.mark_dirty();
            }
            if let Some(part) = log.disk.take(whole) {
                frame::pack(&[id], &[&part], &mut bytes);
            }
        }
        Some(bytes)
    }
}
