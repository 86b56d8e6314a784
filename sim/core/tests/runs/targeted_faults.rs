//! Tests of targeted faults: each affects exactly the selected messages, and a held-back message is
//! delivered when its trigger fires.

use synod_adapter::ids::Endpoint;
use synod_adapter::process::{Claim, ClientReply};
use synod_check::trace::fault::FaultStage;

use synod_scenario::choices::PPM_CERTAIN;
use synod_scenario::fault::{ProtocolStep, ReleaseEvent, TriggerEvent, UnsyncedSurvival};
use synod_scenario::plan::Distribution;
use synod_scenario::value::Keyword;

use super::*;
use synod_core::world::counters::Effect;

const LATENCY: Span = Span::from_millis(1);

/// A message between replicas, and its deliveries.
#[derive(Clone, Debug)]
struct Message {
    sent: Stamp,
    from: Node,
    to: Node,
    kind: &'static str,
    bytes: Vec<u8>,
    delivered: Vec<Stamp>,
}

impl Message {
    /// Whether the message was delivered once, with the usual latency.
    fn is_unaffected(&self) -> bool {
        matches!(self.delivered[..], [delivered] if delivered.time == self.sent.time + LATENCY)
    }
}

/// Records all messages between replicas, and all events that can release a held-back message.
#[derive(Clone, Default)]
struct MessageLog {
    messages: Vec<Message>,
    triggers: Vec<(Stamp, ReleaseEvent, Node)>,
    /// The latest ballot with which each replica campaigned, and with which it led.
    campaigned: BTreeMap<Node, (u64, u8)>,
    led: BTreeMap<Node, (u64, u8)>,
    latest: Option<((u64, u8), Node)>,
    boots: BTreeMap<Node, u64>,
    deaths: Vec<(Stamp, Node)>,
    acknowledged: Vec<(Stamp, Node)>,
}

impl MessageLog {
    fn sent(&mut self, sent: Stamp, from: Node, to: Node, bytes: &[u8]) {
        let reader = Synod.reader().expect("the engine has a reader");
        let described = reader
            .describe(bytes)
            .expect("a message is intact when sent");
        let own = described.ballot.filter(|ballot| ballot.1 == from.0);
        match (described.kind, own) {
            ("prepare", Some(ballot)) if self.campaigned.get(&from) < Some(&ballot) => {
                self.campaigned.insert(from, ballot);
                self.triggers.push((sent, ReleaseEvent::Campaigned, from));
            }
            ("heartbeat", Some(ballot)) => {
                if self.led.get(&from) < Some(&ballot) {
                    self.led.insert(from, ballot);
                    self.triggers.push((sent, ReleaseEvent::Elected, from));
                }
                let latest = self.latest.get_or_insert((ballot, from));
                if ballot > latest.0 {
                    if latest.1 != from {
                        self.triggers
                            .push((sent, ReleaseEvent::LeaderChanged, from));
                    }
                    *latest = (ballot, from);
                }
            }
            _ => {}
        }
        self.messages.push(Message {
            sent,
            from,
            to,
            kind: described.kind,
            bytes: bytes.to_vec(),
            delivered: Vec::new(),
        });
    }

    fn delivered(&mut self, at: Stamp, from: Node, to: Node, bytes: &[u8]) {
        let same = |message: &&mut Message| (message.from, message.to) == (from, to);
        let mut same: Vec<&mut Message> = self
            .messages
            .iter_mut()
            .filter(|message| same(message) && message.bytes == bytes)
            .collect();
        let fits = |message: &&mut Message| {
            message.delivered.is_empty() && message.sent.time + LATENCY == at.time
        };
        let late = |message: &&mut Message| message.delivered.is_empty();
        let copied = |message: &&mut Message| message.delivered.len() == 1;
        let found = (same.iter().position(fits))
            .or_else(|| same.iter().position(late))
            .or_else(|| same.iter().rposition(copied));
        // A corrupted message matches no sent message.
        if let Some(index) = found {
            same[index].delivered.push(at);
        }
    }

    /// Returns the messages of these kinds sent in `from..to`, in milliseconds.
    fn of(&self, kinds: &[&str], from: u64, to: u64) -> impl Iterator<Item = &Message> {
        let ms = |at| Instant(0) + Span::from_millis(at);
        self.messages.iter().filter(move |message| {
            kinds.contains(&message.kind) && (ms(from)..ms(to)).contains(&message.sent.time)
        })
    }
}

impl Observer for MessageLog {
    fn on(&mut self, stamp: Stamp, event: &Event<'_>) -> ControlFlow<()> {
        match *event {
            Event::Sent {
                from: Endpoint::Node(from),
                to: Endpoint::Node(to),
                bytes,
            } => self.sent(stamp, from, to, bytes),
            Event::Sent {
                from: Endpoint::Node(from),
                to: Endpoint::Client(_),
                bytes,
            } => {
                if let Some(ClientReply::Done { .. }) = Synod.dialect().reply(bytes) {
                    self.acknowledged.push((stamp, from));
                }
            }
            Event::Delivered {
                from: Endpoint::Node(from),
                to: Endpoint::Node(to),
                bytes,
                ..
            } => self.delivered(stamp, from, to, bytes),
            Event::Killed(node) | Event::PowerLost(node) => self.deaths.push((stamp, node)),
            Event::Ready(node) => {
                let boots = self.boots.entry(node).or_default();
                *boots += 1;
                if *boots > 1 {
                    self.triggers.push((stamp, ReleaseEvent::Rejoined, node));
                }
            }
            Event::Fault {
                stage: FaultStage::Ends,
                detail,
                ..
            } if detail.to_string().starts_with("slow-link") => {
                self.triggers.push((stamp, ReleaseEvent::Healed, Node(4)));
            }
            _ => {}
        }
        ControlFlow::Continue(())
    }
}

fn message_fault(
    from: ReplicaTarget,
    to: ReplicaTarget,
    kinds: &[&str],
    nth: Option<u32>,
    fault: Fault,
) -> Fault {
    let kinds = Vec::from_iter(kinds.iter().map(|kind| (*kind).to_owned()));
    let on_links = fault.with("from", from).with("to", to);
    on_links.with("kind", kinds).with("nth", nth)
}

/// Runs the fault phase of a plan with these faults, and returns the world.
fn fault_phase(replicas: u8, seed: u64, faults: &[(u64, u64, Fault)]) -> World<MessageLog> {
    let mut plan = testing::with(faults);
    plan.seed = seed;
    plan.cluster.replicas = replicas;
    plan.clocks.resize(replicas.into(), plan.clocks[0]);
    plan.network.latency = Distribution::Constant(LATENCY);
    plan.heal.at = Instant(5_000_000_000);
    let setup = RunSpec::new(&Synod, plan.clone()).setup();
    let choices = Box::new(SeededSource::new(seed));
    let plan = Arc::new(plan);
    let mut world = World::start(plan.clone(), &Synod, setup, choices, MessageLog::default());
    world.run_until(plan.heal.at);
    world
}

/// Returns each kind of message fault with probability 1, and its counter.
fn all_faults() -> [(Fault, Effect); 5] {
    let later = Span::from_millis(30);
    [
        (Fault::new("lose"), Effect::Lose),
        (
            Fault::new("duplicate")
                .with("rate", PPM_CERTAIN)
                .with("later", later),
            Effect::Duplicate,
        ),
        (Fault::new("corrupt"), Effect::Corrupt),
        (Fault::new("delay").with("by", later), Effect::Delay),
        (Fault::new("hold-back"), Effect::HoldBack),
    ]
}

#[test]
fn fault_on_the_nth_message_affects_only_that_message() {
    for (fault, effect) in all_faults() {
        let aim = message_fault(
            ReplicaTarget::All,
            ReplicaTarget::Leader,
            &["accepted"],
            Some(3),
            fault,
        );
        let world = fault_phase(3, 1, &[(600, 400, aim.clone())]);
        let log = world.observer();
        let selected = log
            .of(&["accepted"], 600, 1000)
            .nth(2)
            .expect("three accepts are sent");
        let hit = log.of(&["accepted", "accept", "heartbeat"], 0, 2000);
        let hit = hit.filter(|message| !message.is_unaffected());
        let hit: Vec<_> = hit.map(|message| message.sent.number).collect();
        assert_eq!(hit, [selected.sent.number], "{aim:?}");
        assert_eq!(world.effects(effect), 1, "{aim:?}");
    }
}

#[test]
fn fault_affects_exactly_the_matching_messages() {
    let kinds = ["heartbeat", "accept"];
    for (fault, effect) in all_faults() {
        let aim = message_fault(
            ReplicaTarget::Leader,
            ReplicaTarget::All,
            &kinds,
            None,
            fault,
        );
        let world = fault_phase(3, 1, &[(600, 50, aim.clone())]);
        let log = world.observer();
        let selected = log.of(&kinds, 600, 650);
        let selected: Vec<_> = selected.map(|message| message.sent.number).collect();
        let hit = log.messages.iter().filter(|message| {
            message.sent.time < Instant(2_000_000_000) && !message.is_unaffected()
        });
        let hit: Vec<_> = hit.map(|message| message.sent.number).collect();
        assert!(selected.len() > 1, "{aim:?}");
        assert_eq!(hit, selected, "{aim:?}");
        assert_eq!(world.effects(effect), selected.len() as u64, "{aim:?}");
    }
}

#[test]
fn held_back_message_is_delivered_when_its_trigger_fires() {
    const KINDS: [&str; 2] = ["promise", "accepted"];
    let (second, end) = (Node(1), 4500);
    let kill = |who| Fault::on("kill", who);
    for (name, until) in ReleaseEvent::WORDS {
        let mut waited = 0;
        for seed in 0..4 {
            let from = ReplicaTarget::Nodes(vec![second]);
            let aim = message_fault(
                from.clone(),
                ReplicaTarget::All,
                &KINDS,
                None,
                Fault::new("hold-back").with("until", *until),
            );
            let mut faults = vec![(300, end - 300, aim), (900, 200, kill(from))];
            for at in [1500, 2100, 2700, 3300, 3900] {
                faults.push((at, 300, kill(ReplicaTarget::Leader)));
            }
            if *until == ReleaseEvent::Healed {
                let slow = Fault::new("slow-link")
                    .with("from", ReplicaTarget::Nodes(vec![Node(4)]))
                    .with("to", ReplicaTarget::Nodes(vec![Node(3)]))
                    .with("by", LATENCY);
                faults.extend([800, 1700, 2600].map(|at| (at, 500, slow.clone())));
            }
            let world = fault_phase(5, seed, &faults);
            let log = world.observer();
            let mut last = BTreeMap::new();
            for message in log.of(&KINDS, 300, end).filter(|one| one.from == second) {
                let [delivered] = message.delivered[..] else {
                    continue;
                };
                let releases = |trigger: ReleaseEvent, node: Node| match trigger {
                    ReleaseEvent::Rejoined => node == message.from,
                    ReleaseEvent::Campaigned | ReleaseEvent::Elected => node == message.to,
                    ReleaseEvent::LeaderChanged | ReleaseEvent::Healed | ReleaseEvent::End => true,
                };
                let mut after = log.triggers.iter().filter(|(stamp, trigger, node)| {
                    trigger == until
                        && stamp.number > message.sent.number
                        && releases(*trigger, *node)
                });
                let end = Instant(0) + Span::from_millis(end);
                let next = after.next().map_or(end, |(stamp, ..)| stamp.time.min(end));
                let due = message.sent.time + LATENCY;
                assert_eq!(delivered.time, next.max(due), "until {name}: {message:?}");
                if next > due {
                    waited += u64::from(next < end || *until == ReleaseEvent::End);
                    let before = last.insert(delivered.time, delivered.number);
                    assert!(
                        before < Some(delivered.number),
                        "released out of send order: {message:?}"
                    );
                }
            }
            assert!(world.effects(Effect::HoldBack) > 0);
        }
        assert!(waited > 0, "no message waited until {name}");
    }
}

#[test]
fn message_held_by_two_faults_waits_for_both() {
    let (from, fault) = (ReplicaTarget::Nodes(vec![Node(1)]), Fault::new("hold-back"));
    let aim = message_fault(from, ReplicaTarget::All, &["accepted"], None, fault);
    for [first, second] in [[200, 400], [400, 200]] {
        let world = fault_phase(
            3,
            1,
            &[(600, first, aim.clone()), (600, second, aim.clone())],
        );
        let sent = world.observer().of(&["accepted"], 601, 790);
        let delivered = sent
            .filter(|one| one.from == Node(1))
            .flat_map(|one| &one.delivered);
        let times: BTreeSet<_> = delivered.map(|stamp| stamp.time).collect();
        assert_eq!(times, [Instant(0) + Span::from_secs(1)].into());
    }
}

/// Returns a partition that isolates `r2` in a cluster of three.
fn second_alone() -> Fault {
    let sides = [&[1][..], &[0, 2]].map(|nodes| Side {
        replicas: vec![ReplicaTarget::Nodes(
            nodes.iter().copied().map(Node).collect(),
        )],
        clients: Vec::new(),
    });
    Fault::new("partition").with(
        "partition",
        Partition::Groups {
            sides: sides.into(),
            is_one_way: false,
        },
    )
}

#[test]
fn delayed_message_is_delivered_across_a_later_partition() {
    let second = || ReplicaTarget::Nodes(vec![Node(1)]);
    let cut = second_alone();
    for (fault, wait) in [
        (Fault::new("hold-back"), 400),
        (Fault::new("delay").with("by", Span::from_millis(200)), 200),
    ] {
        let aim = message_fault(second(), ReplicaTarget::All, &["accepted"], None, fault);
        let world = fault_phase(3, 1, &[(600, 400, aim), (700, 800, cut.clone())]);
        let log = world.observer();
        let of_second = |from, to| {
            let votes = log.of(&["accepted"], from, to);
            votes.filter(|vote| vote.from == Node(1))
        };
        let latest = |vote: &Message| vote.sent.time + LATENCY + Span::from_millis(wait);
        assert!(of_second(600, 700).count() > 0);
        for vote in of_second(600, 700) {
            let delivered = vote
                .delivered
                .first()
                .expect("the message was sent before the partition")
                .time;
            assert!(
                delivered > Instant(700_000_000) && delivered <= latest(vote),
                "{vote:?}"
            );
        }
        assert!(of_second(700, 1500).all(|vote| vote.delivered.is_empty()));
    }
}

#[test]
fn acknowledgers_laggards_and_leader_partition_the_cluster() {
    let fifth = Node(4);
    let all: Vec<Node> = (0..5).map(Node).collect();
    let mut seen = 0;
    for seed in 0..6 {
        let deaths = |who: ReplicaTarget| {
            let lags = message_fault(
                ReplicaTarget::All,
                ReplicaTarget::Nodes(vec![fifth]),
                &["accept", "catch-up-reply"],
                None,
                Fault::new("lose"),
            );
            let kill = Fault::on("kill", who);
            let world = fault_phase(5, seed, &[(300, 2000, lags), (1500, 300, kill)]);
            let led = world.observer().latest.map(|(_, node)| node);
            let deaths = world.observer().deaths.iter().map(|(_, node)| *node);
            (led, deaths.collect::<Vec<_>>())
        };
        let (_, acknowledgers) = deaths(ReplicaTarget::Acknowledgers(all.clone()));
        let (_, laggards) = deaths(ReplicaTarget::Laggards(all.clone()));
        let (leader, no_deaths) = deaths(ReplicaTarget::Nodes(Vec::new()));
        let leader = leader.expect("a leader is elected");
        assert_eq!(no_deaths, []);
        if leader == fifth {
            continue;
        }
        seen += 1;
        assert!(acknowledgers.len() >= 2, "{acknowledgers:?}");
        assert!(laggards.contains(&fifth), "{laggards:?}");
        let mut parts = [acknowledgers, laggards, vec![leader]].concat();
        parts.sort_unstable();
        assert_eq!(parts, all, "each replica is in exactly one group");
    }
    assert!(seen > 0);
}

#[test]
fn process_is_killed_just_before_the_selected_send() {
    let second = Node(1);
    for kinds in [&["accepted"][..], &["promise", "heartbeat-reply"], &[]] {
        let quiet = fault_phase(3, 2, &[]);
        let selected = |message: &&Message| {
            let selected = kinds.is_empty() || kinds.contains(&message.kind);
            message.from == second && selected && message.sent.time > Instant(600_000_000)
        };
        let before = |log: &MessageLog, end: u64| -> Vec<_> {
            let sent = log.messages.iter().take_while(|one| one.sent.number < end);
            sent.map(|one| (one.sent.time, one.from, one.to, one.kind))
                .collect()
        };
        let last = quiet.observer().messages.iter().find(selected);
        let last = last.expect("the fault-free run sends the message").sent;
        let kinds = kinds.iter().map(|kind| (*kind).to_owned()).collect();
        let fault = Fault::on("kill", ReplicaTarget::Nodes(vec![second])).with(
            "boundary",
            CrashTiming::Before(TriggerEvent::Send(kinds).into()),
        );
        let world = fault_phase(3, 2, &[(600, 400, fault)]);
        let log = world.observer();
        let [(death, victim)] = log.deaths[..] else {
            panic!("{:?}", log.deaths);
        };
        assert_eq!((death.time, victim), (last.time, second));
        assert_eq!(
            before(log, death.number),
            before(quiet.observer(), last.number)
        );
        assert_eq!(world.effects(Effect::DiedAtMoment), 1);
    }
}

#[test]
fn a_process_dies_between_a_write_and_its_sync() {
    for (file, dies) in [("log", true), ("", true), ("nothing", false)] {
        let fault = Fault::on("power-loss", ReplicaTarget::Nodes(vec![Node(1)]))
            .with("keep", UnsyncedSurvival::Nothing)
            .with(
                "boundary",
                CrashTiming::Before(TriggerEvent::Sync(file.to_owned()).into()),
            );
        let world = fault_phase(3, 2, &[(600, 400, fault)]);
        let occurred = [Effect::DiedAtMoment, Effect::PowerLoss, Effect::LostSectors];
        let occurred = occurred.map(|effect| world.effects(effect) > 0);
        assert_eq!(occurred, [dies; 3], "{file:?}");
    }
}

#[test]
fn link_fault_starts_just_before_the_selected_send() {
    let second = Node(1);
    let ms = |at| Instant(0) + Span::from_millis(at);
    let clog = Fault::new("clog")
        .with("from", ReplicaTarget::Nodes(vec![second]))
        .with("to", ReplicaTarget::All);
    for (fault, effect) in [(second_alone(), Effect::Partition), (clog, Effect::Clog)] {
        let before = |kind: &str| {
            let moment = TriggerEvent::Send(vec![kind.to_owned()]);
            let fault = fault.clone().before(moment);
            fault_phase(3, 2, &[(600, 400, fault)])
        };
        let quiet = fault_phase(3, 2, &[]);
        let mut votes = quiet.observer().of(&["accepted"], 600, 1000);
        let vote = votes.find(|vote| vote.from == second);
        let vote = vote
            .expect("the fault-free run sends the message")
            .sent
            .time;
        assert!(
            vote > ms(600) + LATENCY,
            "the accept must come well after the fault is armed"
        );

        let world = before("accepted");
        let sent = world.observer().messages.iter();
        let sent = sent.filter(|one| one.from == second && one.sent.time < ms(4000));
        let sent: Vec<_> = sent.collect();
        assert!(sent.iter().any(|one| one.sent.time == vote));
        for message in sent {
            let arrives = message.sent.time + LATENCY;
            if arrives < vote || message.sent.time > ms(1000) {
                assert!(
                    message.is_unaffected(),
                    "{effect:?} outside its interval: {message:?}"
                );
            } else if arrives > vote && message.sent.time < ms(1000) {
                assert!(!message.is_unaffected(), "no {effect:?}: {message:?}");
            }
        }
        assert!(world.effects(effect) > 0);
        assert_eq!(
            before("snapshot-part").effects(effect),
            0,
            "the trigger never fires"
        );
    }
}

/// Returns a fault that kills each replica that reaches this trigger.
fn kill_at(moment: TriggerEvent) -> Fault {
    Fault::on("kill", ReplicaTarget::All).with("boundary", CrashTiming::Before(moment.into()))
}

#[test]
fn replica_is_killed_before_the_accept_that_completes_a_quorum() {
    let reader = Synod.reader().expect("the engine has a reader");
    for seed in 0..3 {
        let quiet = fault_phase(5, seed, &[]);
        let mut voters: BTreeMap<_, BTreeSet<u8>> = BTreeMap::new();
        let mut completes = |message: &&Message| {
            let Claim::Votes(ballot, slots) = reader.claim(&message.bytes) else {
                return false;
            };
            let completed = slots.iter().filter(|slot| {
                let voters = voters.entry((**slot, ballot)).or_default();
                let before = voters.len();
                voters.extend([message.from.0, ballot.1]);
                before < 3 && voters.len() >= 3
            });
            completed.count() > 0 && message.sent.time > Instant(600_000_000)
        };
        let vote = quiet.observer().messages.iter().find(&mut completes);
        let vote = vote.expect("a value is chosen");
        let world = fault_phase(
            5,
            seed,
            &[(
                600,
                400,
                kill_at(TriggerEvent::Protocol(ProtocolStep::CompletesQuorum)),
            )],
        );
        let (death, victim) = world.observer().deaths[0];
        assert_eq!((death.time, victim), (vote.sent.time, vote.from));
    }
}

#[test]
fn a_new_leader_dies_before_its_first_acknowledgement() {
    let kill = Fault::on("kill", ReplicaTarget::Leader);
    let kill = (600, 4000, kill);
    for seed in 0..3 {
        let quiet = fault_phase(3, seed, std::slice::from_ref(&kill));
        let log = quiet.observer();
        let old = log.deaths[0].0;
        let is_change = |(at, trigger, _): &&(Stamp, ReleaseEvent, Node)| {
            *trigger == ReleaseEvent::LeaderChanged && at.number > old.number
        };
        let change = log.triggers.iter().find(is_change);
        let (change, _, leader) = *change.expect("a new leader is elected");
        let mut later = log.acknowledged.iter();
        let first = later.find(|(at, node)| at.number > change.number && *node == leader);
        let first = first.expect("the new leader serves clients").0;
        let at_first_ack = (
            610,
            3900,
            kill_at(TriggerEvent::Protocol(ProtocolStep::FirstAck)),
        );
        let world = fault_phase(3, seed, &[kill.clone(), at_first_ack]);
        let (death, victim) = world.observer().deaths[1];
        assert_eq!((death.time, victim), (first.time, leader));
    }
}
