//! A replica that speaks bytes and files: codec, checksums and log layout outside, a [`Replica`]
//! inside.
//!
//! A node lives for one boot: it is made, stepped with [`Input::Boot`], and thrown away when its
//! process ends. It never blocks, and it says nothing to anybody before its files are recovered and
//! its incarnation is durable. What comes from outside and makes no sense is dropped and counted.

use synod_port::files::FileName;

use crate::bugs::Bug;
use crate::codec::frame::{self, Class, Header};
use crate::codec::{message, request};
use crate::command::Value;
use crate::config::Config;
use crate::contract;
use crate::effects::{Effects, To};
use crate::ids::{ClientAddr, Incarnation, NodeId};
use crate::io::{Halt, Input, Output, Sink, Unsupported};
use crate::log::disk::{Disk, Ops};
use crate::log::segment::VALUE_MAX;
use crate::log::store::{self, Store, Told};
use crate::message::Message;
use crate::probe::Probe;
use crate::recovered::Recovered;
use crate::replica::Replica;
use crate::state_machine::StateMachine;
use crate::time::{Mono, Now, earlier};
use halting::Halting;

/// Frames that were dropped, by reason.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Drops {
    /// They came before recovery was over.
    pub early: u64,
    /// They do not decode.
    pub malformed: u64,
    /// They are of another cluster or class, or name a sender that is not at the other end.
    pub misdirected: u64,
    /// Their sender has booted again since.
    pub stale: u64,
    /// No peer that keeps to the protocol says so.
    pub incredible: u64,
}

/// A replica with its files. Cloning it forks it; buffers are shared.
#[derive(Clone, Debug)]
pub struct Node<M: StateMachine, P: Probe> {
    config: Config,
    /// What the replica is made of, until recovery is over.
    parts: Option<(M, P)>,
    replica: Option<Replica<M, P>>,
    /// None before the boot.
    store: Option<Store>,
    halted: bool,
    /// It halts once this is durable.
    halting: Option<Halting>,
    /// What was found damaged at the boot, if votes may be lost with it.
    damage: Option<Halt>,
    entropy: [u8; 32],
    incarnation: Incarnation,
    /// The highest incarnation heard of each node in this boot.
    heard: Vec<Incarnation>,
    ops: Ops,
    drops: Drops,
    /// Empty between steps, as is `buffer`.
    effects: Effects,
    buffer: Vec<u8>,
}

impl<M: StateMachine, P: Probe> Node<M, P> {
    /// A node that has not booted yet; `machine` is the empty state. The configuration is
    /// [valid](Config::validate).
    #[must_use]
    pub fn new(config: Config, machine: M, probe: P) -> Self {
        assert_eq!(
            config.validate(),
            Ok(()),
            "the host checks a configuration before it boots a node with it"
        );
        Self {
            parts: Some((machine, probe)),
            replica: None,
            store: None,
            halted: false,
            halting: None,
            damage: None,
            entropy: [0; 32],
            incarnation: Incarnation(0),
            heard: vec![Incarnation(0); usize::from(config.nodes)],
            ops: Ops::default(),
            drops: Drops::default(),
            effects: Effects::default(),
            buffer: Vec::new(),
            config,
        }
    }

    /// The files of a node that has never run; durable, names and all, before its first boot.
    #[must_use]
    pub fn format(config: &Config) -> Vec<(FileName, Vec<u8>)> {
        store::format(config)
    }

    /// Takes one input and appends what is to be done. After [`Output::Halt`] nothing happens any
    /// more.
    pub fn step(&mut self, now: Now, input: Input<'_>, out: &mut impl Sink) {
        if self.halted {
            return;
        }
        if let Some(halting) = &mut self.halting {
            let halt = halting.step(now.mono, input, &mut Disk::new(&mut self.ops, out));
            return halt.into_iter().for_each(|halt| self.halt(halt, out));
        }
        match input {
            Input::Boot { entropy } if self.store.is_none() => {
                self.entropy = entropy;
                self.store = Some(Store::boot(
                    &self.config,
                    &mut Disk::new(&mut self.ops, out),
                ));
            }
            Input::Boot { .. } => (),
            Input::Message { from, bytes } => self.on_message(now, from, bytes),
            Input::Request { from, bytes } => self.on_request(now, from, bytes),
            Input::Campaign => {
                if let Some(replica) = &mut self.replica {
                    replica.on_campaign(now, &mut self.effects);
                }
            }
            Input::Snapshot => {
                if let Some(replica) = &mut self.replica {
                    replica.on_snapshot(&mut self.effects);
                }
            }
            Input::Deadline => self.on_deadline(now, out),
            Input::Disk { op, result } => {
                let told = self.files(out, |store, disk, probe| {
                    store.on_disk(now, op, result, disk, probe)
                });
                self.on_told(now, told, out);
            }
        }
        self.flush(now, out);
    }

    /// When the node wants to be woken, on its own monotonic clock.
    #[must_use]
    pub fn deadline(&self) -> Option<Mono> {
        if self.halted {
            return None;
        }
        if let Some(halting) = &self.halting {
            return Some(halting.until);
        }
        earlier(
            self.files_deadline(),
            self.replica.as_ref().and_then(Replica::deadline),
        )
    }

    fn files_deadline(&self) -> Option<Mono> {
        let store = self.store.as_ref().and_then(Store::deadline);
        earlier(store, self.ops.deadline())
    }

    /// The probe, wherever it is at present.
    #[must_use]
    pub fn probe(&self) -> &P {
        match (&self.replica, &self.parts) {
            (Some(replica), _) => replica.probe(),
            (None, Some((_, probe))) => probe,
            (None, None) => {
                unreachable!("the replica takes the parts in the step in which it is made")
            }
        }
    }

    /// The probe, wherever it is at present.
    pub fn probe_mut(&mut self) -> &mut P {
        probe_mut(&mut self.replica, &mut self.parts)
    }

    /// The replica, once recovery is over.
    #[must_use]
    pub const fn replica(&self) -> Option<&Replica<M, P>> {
        self.replica.as_ref()
    }

    /// What was dropped in this boot.
    #[must_use]
    pub const fn drops(&self) -> Drops {
        self.drops
    }

    /// Why the node repairs itself: what is damaged, as a halt would tell it. None when it does not. As long as it
    /// does it votes for nothing, and the others decide without it.
    #[must_use]
    pub fn repairs(&self) -> Option<Halt> {
        let replica = self.replica.as_ref()?;
        self.damage.filter(|_| replica.has_lost_votes())
    }

    /// Whether the disk is so full that the node takes no new commands. That ends once the node has compacted
    /// its log and holds room for its next snapshot again, or the operator frees space.
    #[must_use]
    pub fn is_low_on_space(&self) -> bool {
        self.replica.as_ref().is_some_and(Replica::is_low_on_space)
    }

    /// The log record or committed command that this version cannot decode, after a halt with
    /// [`Halt::Foreign`].
    #[must_use]
    pub fn unsupported(&self) -> Option<Unsupported> {
        let command = self.replica.as_ref().and_then(Replica::unsupported);
        command.or_else(|| self.store.as_ref()?.unsupported())
    }

    /// The files that the node has a use for; none before recovery is over. Others may be there while
    /// operations are under way, and while a removal that failed is tried again, every 250 ms at least.
    #[must_use]
    pub fn known_files(&self) -> Option<Vec<FileName>> {
        self.store.as_ref()?.known_files()
    }

    /// Roughly the bytes of memory that the node keeps from one step to the next, beside its replica.
    /// The same for a copy.
    #[must_use]
    pub fn accounted_bytes(&self) -> u64 {
        size_of::<Self>() as u64 + self.store.as_ref().map_or(0, Store::accounted_bytes)
    }

    fn on_message(&mut self, now: Now, from: NodeId, bytes: &[u8]) {
        let Some(replica) = &mut self.replica else {
            self.drops.early += 1;
            return;
        };
        let Ok(frame) = frame::parse(bytes) else {
            self.drops.malformed += 1;
            return;
        };
        let unverified = frame.sound || frame.kind == message::CATCH_UP_REPLY;
        if !replica
            .probe_mut()
            .flip(Bug::FrameChecksumUnverified, frame.sound, unverified)
        {
            self.drops.malformed += 1;
            return;
        }
        let Header {
            class,
            cluster,
            sender,
            incarnation,
        } = frame.header;
        if class != Class::Peer
            || cluster != self.config.peer_cluster()
            || sender != from
            || from == self.config.node
            || from.0 >= self.config.nodes
        {
            self.drops.misdirected += 1;
            return;
        }
        let heard = &mut self.heard[usize::from(from.0)];
        if incarnation < *heard {
            self.drops.stale += 1;
            return;
        }
        let message = message::get(&frame).ok();
        let Some(message) = message.filter(|one| bytes.len() <= VALUE_MAX || fits(one)) else {
            contract!(
                replica.probe(),
                PeersMakeSense,
                !frame.sound,
                "an intact message of {from} does not decode, or holds too much"
            );
            self.drops.malformed += 1;
            return;
        };
        *heard = incarnation;
        let credible = replica.is_credible(from, &message);
        contract!(
            replica.probe(),
            PeersKeepToTheProtocol,
            credible,
            "{from} says {message:?}"
        );
        if credible {
            replica.on_message(now, from, message, &mut self.effects);
        } else {
            self.drops.incredible += 1;
        }
    }

    fn on_request(&mut self, now: Now, from: ClientAddr, bytes: &[u8]) {
        let Some(replica) = &mut self.replica else {
            self.drops.early += 1;
            return;
        };
        match request::decode_request(bytes) {
            Ok((header, request)) if header.cluster == self.config.cluster => {
                replica.on_request(now, from, request, &mut self.effects)
            }
            Ok(_) => self.drops.misdirected += 1,
            Err(_) => self.drops.malformed += 1,
        }
    }

    fn on_deadline(&mut self, now: Now, out: &mut impl Sink) {
        let due = |deadline: Option<Mono>| deadline.is_some_and(|deadline| deadline <= now.mono);
        if due(self.files_deadline()) {
            self.files(out, |store, disk, probe| {
                store.on_deadline(now, disk, probe);
                None
            });
        }
        if let Some(replica) = self
            .replica
            .as_mut()
            .filter(|replica| due(replica.deadline()))
        {
            replica.on_deadline(now, &mut self.effects);
        }
    }

    /// Turns what the files tell into calls of the replica.
    fn on_told(&mut self, now: Now, told: Option<Told>, out: &mut impl Sink) {
        let fx = &mut self.effects;
        match (told, &mut self.replica) {
            (None, _) => (),
            (Some(Told::Halt(halt)), _) => {
                self.halt(halt, out);
            }
            (Some(Told::Ready(recovered)), _) => self.on_ready(now, recovered, out),
            (Some(Told::Durable(lsn)), Some(replica)) => replica.on_durable(now, lsn, fx),
            (Some(Told::Promised(ballot)), Some(replica)) => {
                replica.on_promise_durable(now, ballot, fx)
            }
            (Some(Told::Saved(below)), Some(replica)) => replica.on_saved(now.mono, below, fx),
            (Some(Told::Damaged(below)), Some(replica)) => replica.on_damage(below, fx),
            (Some(Told::Crowded), Some(replica)) => replica.clean(fx),
            (Some(Told::Begun(of, bytes)), Some(replica)) => replica.on_begun(of, bytes),
            (Some(Told::Reread { snapshot, records }), Some(replica)) => {
                replica.on_reread(now.mono, snapshot, records, fx);
            }
            (Some(Told::Space(level)), Some(replica)) => replica.on_space(now.mono, level, fx),
            (Some(Told::Compact), Some(replica)) => replica.on_compact(fx),
            (Some(Told::MeasureOpenSlots), Some(replica)) => {
                if let Some(store) = &mut self.store {
                    store.on_open_bytes(replica.open_bytes());
                }
            }
            (Some(_), None) => {
                unreachable!(
                    "the files tell of durability only after they told that they are ready"
                )
            }
        }
    }

    fn on_ready(&mut self, now: Now, recovered: Recovered, out: &mut impl Sink) {
        let (machine, probe) = self
            .parts
            .take()
            .expect("the files become ready once in a boot");
        self.incarnation = recovered.incarnation;
        self.damage = recovered.lost;
        out.push(Output::Ready);
        let config = self.config.clone();
        let replica = Replica::unrecovered(config, self.entropy, &recovered, machine, probe, now);
        // It is in its place first: a contract that fails while the log is applied leaves the probe to be asked.
        let replica = self.replica.insert(replica);
        replica.recover(recovered, now.mono, &mut self.effects);
    }

    fn halt(&mut self, halt: Halt, out: &mut impl Sink) {
        self.halted = true;
        out.push(Output::Halt(halt));
    }

    /// Does what the replica wants done, until it wants no more.
    fn flush(&mut self, now: Now, out: &mut impl Sink) {
        // A promise that is durable already is told at once and may want more; it wants no promise
        // then.
        loop {
            if let Some(halt) = self.effects.halt.take() {
                self.effects = Effects::default();
                let mut disk = Disk::new(&mut self.ops, out);
                self.halting = Halting::begin(halt, now.mono, &mut disk);
                if self.halting.is_none() {
                    self.halt(halt, out);
                }
                return;
            }
            if !self.effects.sends.is_empty() || !self.effects.replies.is_empty() {
                self.speak(out);
            }
            if let Some((rewritten, store)) = self.effects.rewritten.take().zip(self.store.as_mut())
            {
                store.rewrites(rewritten);
            }
            if !self.effects.records.is_empty() {
                let mut records = std::mem::take(&mut self.effects.records);
                self.files(out, |store, disk, probe| {
                    store.append(records.drain(..), disk, probe);
                    None
                });
                self.effects.records = records;
            }
            if let Some(snapshot) = self.effects.snapshot.take() {
                self.files(out, |store, disk, probe| {
                    store.save(snapshot, disk, probe);
                    None
                });
            }
            if let Some(part) = self.effects.part.take() {
                self.files(out, |store, disk, _| {
                    store.keep(&part, disk);
                    None
                });
            }
            let told = match self.effects.promise.take() {
                Some(ballot) => {
                    self.files(out, |store, disk, probe| store.promise(ballot, disk, probe))
                }
                None => match self.poll_files(out) {
                    None => return self.holds_together(now.mono),
                    told => told,
                },
            };
            self.on_told(now, told, out);
        }
    }

    /// Lets the files act on the replica's present state.
    #[inline]
    fn poll_files(&mut self, out: &mut impl Sink) -> Option<Told> {
        let (store, replica) = (self.store.as_mut()?, self.replica.as_mut()?);
        let disk = &mut Disk::new(&mut self.ops, out);
        store.poll(replica.compaction(), disk, replica.probe_mut())
    }

    /// Holds what is true between any two steps: the replica's lemmas, and that whatever waits for the
    /// disk waits for something that is under way there.
    fn holds_together(&self, now: Mono) {
        let Some(store) = &self.store else {
            return;
        };
        store.wakes_in_time(now, self.probe());
        let Some(replica) = &self.replica else {
            return;
        };
        replica.holds_together();
        replica.wakes_in_time(now);
        contract!(
            replica.probe(),
            DamageIsMadeUpFor,
            replica.awaits_snapshot() || replica.has_lost_votes() || !store.needs_snapshot(),
            "a snapshot is damaged, and no other is on its way"
        );
        contract!(
            replica.probe(),
            WhatWaitsIsUnderWay,
            replica.backlog() == 0 || !store.is_idle(),
            "an answer waits for the disk, which has nothing to do"
        );
        contract!(
            replica.probe(),
            ASnapshotThatIsWaitedForIsSaved,
            !replica.is_saving() || store.saves(),
            "a snapshot is to become durable, and nobody writes it"
        );
    }

    fn speak(&mut self, out: &mut impl Sink) {
        let Config {
            cluster,
            node,
            nodes,
            ..
        } = self.config;
        let peer_cluster = self.config.peer_cluster();
        let (buffer, incarnation) = (&mut self.buffer, self.incarnation);
        for (to, message) in self.effects.sends.drain(..) {
            let bytes = message::encode(buffer, peer_cluster, node, incarnation, &message);
            match to {
                To::One(to) => out.push(Output::Send { to, bytes }),
                To::Peers => {
                    for to in (0..nodes).map(NodeId).filter(|to| *to != node) {
                        let bytes = bytes.clone();
                        out.push(Output::Send { to, bytes });
                    }
                }
            }
        }
        for (to, reply) in self.effects.replies.drain(..) {
            out.push(Output::Reply {
                to,
                bytes: request::encode_reply(buffer, cluster, node, incarnation, &reply),
            });
        }
    }

    /// Lets the files do something, with a disk and the probe.
    fn files(
        &mut self,
        out: &mut impl Sink,
        act: impl FnOnce(&mut Store, &mut Disk<'_>, &mut P) -> Option<Told>,
    ) -> Option<Told> {
        let probe = probe_mut(&mut self.replica, &mut self.parts);
        let store = self.store.as_mut()?;
        let told = act(store, &mut Disk::new(&mut self.ops, out), probe);
        if probe.contracts() {
            store.holds_together(probe);
        }
        told
    }
}

fn probe_mut<'a, M: StateMachine, P: Probe>(
    replica: &'a mut Option<Replica<M, P>>,
    parts: &'a mut Option<(M, P)>,
) -> &'a mut P {
    match (replica, parts) {
        (Some(replica), _) => replica.probe_mut(),
        (None, Some((_, probe))) => probe,
        (None, None) => unreachable!("the replica takes the parts in the step in which it is made"),
    }
}

/// Whether the log could hold every value of the message.
fn fits(message: &Message) -> bool {
    let fits = |value: &Value| value.0.len() <= VALUE_MAX;
    match message {
        Message::Accept { value, .. } => fits(value),
        Message::Promise { votes, .. } => votes.iter().all(|vote| fits(&vote.value)),
        Message::CatchUpReply { values, .. } => values.iter().all(fits),
        _ => true,
    }
}

mod halting;
#[cfg(test)]
mod tests;
