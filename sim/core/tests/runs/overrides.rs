//! Tests of overrides, which fix the outcome of one named message or disk operation.

use std::sync::Mutex;

use super::recording_choices::{Log, RecordingChoices};
use synod_adapter::ids::Endpoint;

use synod_linearizability::checker::budget::Budget;
use synod_linearizability::checker::check as linearizability;
use synod_linearizability::history::input::{BuiltinModel, Format, read};
use synod_scenario::choices::overrides::{
    DiskOpKind, DiskOpSelector, DiskOverride, MessageOverride, MessageSelector, Override,
};
use synod_scenario::choices::{DecisionSource, DecisionTarget, PPM_CERTAIN, Topic};
use synod_scenario::plan::{Distribution, Network};

use super::*;
use synod_core::world::counters::Effect;

/// Records the name of every message, by link and in send order.
#[derive(Clone, Default)]
struct Names {
    sent: BTreeMap<(Endpoint, Endpoint), Vec<MessageSelector>>,
    counted: BTreeMap<(Endpoint, Endpoint, &'static str, Option<u64>), u32>,
}

impl Observer for Names {
    fn on(&mut self, _: Stamp, event: &Event<'_>) -> ControlFlow<()> {
        let Event::Sent { from, to, bytes } = event else {
            return ControlFlow::Continue(());
        };
        let reader = Synod.reader().expect("the engine has a reader");
        let sent = self.sent.entry((*from, *to)).or_default();
        let by_number = message(
            *from,
            *to,
            u32::try_from(sent.len() + 1).expect("the count fits in 32 bits"),
        );
        let described = reader.describe(bytes);
        sent.push(described.map_or(by_number.clone(), |described| {
            let key = (*from, *to, described.kind, described.slot);
            let nth = self.counted.entry(key).or_default();
            *nth += 1;
            MessageSelector {
                // Messages without a slot are named by their number on the link.
                kind: described.slot.map(|_| described.kind.to_owned()),
                slot: described.slot,
                nth: described.slot.map_or(by_number.nth, |_| *nth),
                ..by_number
            }
        }));
        ControlFlow::Continue(())
    }
}

/// Runs the fault phase of `plan`, and returns the world.
fn fault_phase<O: Observer>(
    plan: &Plan,
    choices: Box<dyn DecisionSource>,
    observer: O,
) -> World<O> {
    let spec = RunSpec {
        probe: ProbeLevel::Nothing,
        ..RunSpec::new(&Synod, plan.clone())
    };
    let plan = Arc::new(plan.clone());
    let mut world = World::start(plan.clone(), &Synod, spec.setup(), choices, observer);
    world.run_until(plan.heal.at);
    world
}

fn digest(plan: &Plan) -> (u64, Vec<String>) {
    let world = fault_phase(plan, Box::new(SeededSource::new(plan.seed)), ());
    (world.digest(), world.unmatched())
}

/// Returns the random decisions and the messages of the fault phase.
fn decided(plan: &Plan) -> (Log, Names) {
    let log = Arc::new(Mutex::new(Log::new()));
    let choices = RecordingChoices::new(plan.seed, |label| label, log.clone());
    let world = fault_phase(plan, Box::new(choices), Names::default());
    let log = std::mem::take(&mut *log.lock().expect("the lock is not poisoned"));
    (log, world.observer().clone())
}

/// Scales a random word to `0..range`.
fn below(word: u64, range: u64) -> u64 {
    u64::try_from((u128::from(word) * u128::from(range)) >> 64)
        .expect("the result is less than `range`")
}

/// Converts the logged background network faults into one override per message.
fn as_overrides(network: &Network, log: &Log, names: &Names) -> Vec<Override> {
    let Distribution::Uniform(low, high) = network.latency else {
        panic!("latency is drawn from a range");
    };
    let end = |party| match party {
        0..16 => Endpoint::Node(Node(u8::try_from(party).expect("the id is below 16"))),
        _ => Endpoint::Client(Client(party - 16)),
    };
    let happens = |word, ppm: u32| {
        let word = below(word, u64::from(PPM_CERTAIN) << 32);
        (word >> 32 < u64::from(ppm)).then_some(word & 0xffff_ffff)
    };
    let mut passages: BTreeMap<(u16, u16, u32), MessageOverride> = BTreeMap::new();
    for ((matter, topic), words) in log {
        let DecisionTarget::Message(from, to, number) = *matter else {
            continue;
        };
        let [word] = words[..] else {
            panic!("{topic:?} was drawn twice for one message");
        };
        let passage = passages.entry((from, to, number)).or_default();
        match topic {
            Topic::Latency => passage.delay = Some(low + Span(below(word, high.0 - low.0 + 1))),
            Topic::Loss => {
                let lost = below(word, PPM_CERTAIN.into()) < network.loss.into();
                passage.lost = lost.then_some(true);
            }
            Topic::Duplicate => {
                let later = happens(word, network.duplicate);
                passage.copy_after =
                    later.map(|word| Span((word * network.duplicate_later.0) >> 32));
            }
            Topic::Corrupt => {
                let how = happens(word, network.corrupt);
                passage.damage = how.map(|word| u32::try_from(word).expect("the word has 32 bits"));
            }
            _ => panic!("{topic:?} is not drawn in this plan"),
        }
    }
    let named = |((from, to, number), passage): ((u16, u16, u32), MessageOverride)| {
        let name = &names.sent[&(end(from), end(to))][number as usize];
        Override::Message(name.clone(), passage)
    };
    passages.into_iter().map(named).collect()
}

#[test]
fn overrides_reproduce_the_background_network_faults() {
    for seed in 0..3 {
        let faulty = testing::storm(seed);
        let (log, names) = decided(&faulty);
        let overrides = as_overrides(&faulty.network, &log, &names);
        let by_slot =
            |one: &&Override| matches!(one, Override::Message(name, _) if name.slot.is_some());
        assert!(overrides.len() > 1000 && overrides.iter().filter(by_slot).count() > 100);
        let mut overridden = faulty.clone();
        overridden.network = Network {
            latency: Distribution::Constant(Span::from_secs(1)),
            loss: 0,
            duplicate: 0,
            corrupt: 0,
            beyond_contract: false,
            ..faulty.network
        };
        overridden.overrides = overrides;
        assert_eq!(digest(&overridden), digest(&faulty), "seed {seed}");
        // Changing one override changes the run.
        for lost in [Some(true), Some(false)] {
            let mut other = overridden.clone();
            // Skip the early messages, some of which a partition drops anyway.
            let half = other.overrides.len() / 2;
            let flipped = other.overrides[half..]
                .iter_mut()
                .find_map(|one| match one {
                    Override::Message(_, passage)
                        if passage.lost != lost && passage.damage.is_none() =>
                    {
                        Some(passage)
                    }
                    _ => None,
                });
            flipped.expect("some override has another outcome").lost = lost;
            let differs = lost == Some(true);
            assert_eq!(
                digest(&other).0 != digest(&faulty).0,
                differs,
                "seed {seed}"
            );
        }
    }
}

/// Names the `nth` message on a link.
const fn message(from: Endpoint, to: Endpoint, nth: u32) -> MessageSelector {
    MessageSelector {
        from,
        to,
        kind: None,
        slot: None,
        nth,
    }
}

fn of_accept(from: u8, to: u8, slot: u64, passage: MessageOverride) -> Override {
    let (from, to) = (Endpoint::Node(Node(from)), Endpoint::Node(Node(to)));
    let name = MessageSelector {
        kind: Some("accept".to_owned()),
        slot: Some(slot),
        ..message(from, to, 1)
    };
    Override::Message(name, passage)
}

fn of_disk(node: u8, operation: DiskOpKind, nth: u32, treatment: DiskOverride) -> Override {
    let name = DiskOpSelector {
        node: Node(node),
        operation,
        nth,
    };
    Override::Disk(name, treatment)
}

fn of_sync(node: u8, nth: u32, treatment: DiskOverride) -> Override {
    of_disk(node, DiskOpKind::Sync, nth, treatment)
}

fn run_with(overrides: Vec<Override>) -> RunRecord {
    let mut plan = testing::plan(3);
    plan.overrides = overrides;
    run(&RunSpec::new(&Synod, plan)).record
}

#[test]
fn override_fails_or_slows_the_named_fsync() {
    let plain = run_with(Vec::new());
    let fails = DiskOverride {
        fails: Some(true),
        takes: None,
    };
    let failed = run_with(vec![of_sync(1, 9, fails)]);
    assert_eq!(failed.verdict, Verdict::Pass, "{failed:?}");
    assert_eq!(
        (failed.faults["override"], failed.faults["sync-failure"]),
        (1, 1)
    );
    let slow = DiskOverride {
        fails: None,
        takes: Some(Span::from_millis(40)),
    };
    let slow = run_with(vec![of_sync(1, 9, slow)]);
    assert_eq!(slow.verdict, Verdict::Pass, "{slow:?}");
    assert!(!slow.faults.contains_key("sync-failure") && slow.faults["override"] == 1);
    let digests = [&plain, &failed, &slow].map(|record| record.digest.clone());
    assert_eq!(BTreeSet::from(digests).len(), 3);
}

#[test]
fn unmatched_override_makes_the_run_inconclusive() {
    let lost = MessageOverride {
        lost: Some(true),
        ..MessageOverride::default()
    };
    // A replica never sends to itself.
    let record = run_with(vec![
        of_accept(0, 0, 5, lost),
        of_sync(0, 1, DiskOverride::default()),
    ]);
    assert_eq!(
        (record.verdict, record.check.as_deref()),
        (Verdict::Inconclusive, Some("unmatched"))
    );
    assert_eq!(record.unmatched, ["the 1st accept of slot 5 from r1 to r1"]);
    assert_eq!(record.faults["override"], 1);
}

#[test]
fn override_makes_an_fsync_succeed_despite_a_fault() {
    let mut plan = testing::with(&[(
        200,
        2000,
        Fault::on("sync-failure", ReplicaTarget::Nodes(vec![Node(1)])).with("rate", PPM_CERTAIN),
    )]);
    let failed = run(&RunSpec::new(&Synod, plan.clone())).record;
    let works = DiskOverride {
        fails: Some(false),
        takes: None,
    };
    let all = [DiskOpKind::Sync, DiskOpKind::SyncNames];
    plan.overrides = all
        .into_iter()
        .flat_map(|operation| (1..500).map(move |nth| (operation, nth)))
        .map(|(operation, nth)| of_disk(1, operation, nth, works))
        .collect();
    let record = run(&RunSpec::new(&Synod, plan)).record;
    assert!(failed.faults["sync-failure"] > 0);
    assert!(
        !record.faults.contains_key("sync-failure"),
        "{:?}",
        record.faults
    );
}

#[test]
fn audit_covers_an_acknowledgement_that_was_sent_but_lost() {
    let lost = MessageOverride {
        lost: Some(true),
        ..MessageOverride::default()
    };
    let reply = |(from, to, nth)| {
        let (from, to) = (Endpoint::Node(Node(from)), Endpoint::Client(Client(to)));
        Override::Message(message(from, to, nth), lost)
    };
    // The primary acknowledges a write before its backups have it.
    let of = |seed| {
        let mut plan = testing::plan(3);
        plan.seed = seed;
        plan.workload.patience = Span::from_millis(50);
        let replies = (0..3).flat_map(|from| (0..2).map(move |to| (from, to)));
        plan.overrides = replies
            .flat_map(|(from, to)| (1..1000).map(move |nth| reply((from, to, nth))))
            .collect();
        let spec = RunSpec {
            checks: CheckScope::Client,
            record: Recording::EventLog,
            ..RunSpec::new(&PrimaryCopy, plan)
        };
        run(&spec)
    };
    let outcome = (0..20)
        .map(of)
        .find(|outcome| outcome.record.verdict == Verdict::Safety)
        .expect("one of twenty runs has an audit at such a moment");
    let check = outcome.record.check.as_deref();
    assert_eq!(check, Some(LAST_QUORUM_AUDIT), "{:?}", outcome.record);
    let fork = outcome
        .event_log
        .iter()
        .find(|line| line.text.starts_with("fork of the run"))
        .expect("the event log includes the fork");
    let history = outcome.history.expect("the run was recorded");
    let lines = history.lines().map(|line| {
        let line: serde_json::Value = serde_json::from_str(line).expect("a line of JSON");
        (
            line["type"] == "ok",
            line["time"].as_u64().expect("a number"),
        )
    });
    let (completions, others): (Vec<_>, Vec<_>) = lines.partition(|(is_ok, _)| *is_ok);
    assert!(others.iter().any(|(_, at)| *at < fork.number));
    assert!(
        completions.iter().all(|(_, at)| *at >= fork.number),
        "{history}"
    );
    // The recorded history must show the same violation to a standalone checker.
    let history =
        read(history.as_bytes(), Format::Synod, BuiltinModel::KeyValue).expect("a history");
    let seen = linearizability::check(&history, Budget::default()).verdict;
    let is_refuted = matches!(seen, linearizability::Verdict::NotLinearizable { .. });
    assert!(is_refuted, "{seen:?}");
}

#[test]
fn overrides_do_not_apply_in_an_audit() {
    let mut plan = testing::plan(3);
    plan.overrides = vec![of_sync(0, 1_000_000, DiskOverride::default())];
    let world = fault_phase(&plan, Box::new(SeededSource::new(plan.seed)), ());
    assert_eq!(world.unmatched(), ["the 1000000th sync of r1"]);
    let all: Vec<Node> = (0..3).map(Node).collect();
    assert_eq!(world.after_power_loss(&all, ()).unmatched(), [""; 0]);
}

#[test]
fn override_takes_precedence_over_slowness_faults() {
    let all = [
        Fault::on("slow-disk", ReplicaTarget::All).with("by", Span::from_millis(2)),
        Fault::new("slow-link")
            .with("from", ReplicaTarget::All)
            .with("to", ReplicaTarget::All)
            .with("by", Span::from_millis(2)),
    ];
    let mut plan = testing::with(&all.map(|fault| (0, 1000, fault)));
    plan.heal.at = Instant(1_000_000_000);
    plan.workload.operations = 0;
    let effects = |plan: &Plan| {
        let world = fault_phase(plan, Box::new(SeededSource::new(plan.seed)), ());
        [Effect::SlowDisk, Effect::SlowLink, Effect::Override].map(|it| world.effects(it))
    };
    let [disk, link, none] = effects(&plan);
    assert!(disk > 0 && link > 0 && none == 0);
    let takes = DiskOverride {
        takes: Some(Span::from_micros(50)),
        fails: None,
    };
    let passage = MessageOverride {
        delay: Some(Span::from_millis(1)),
        ..MessageOverride::default()
    };
    let kinds = [
        DiskOpKind::Read,
        DiskOpKind::Write,
        DiskOpKind::Sync,
        DiskOpKind::SyncNames,
    ];
    for node in 0..3 {
        for nth in 1..200 {
            let operations = kinds.map(|operation| of_disk(node, operation, nth, takes));
            plan.overrides.extend(operations);
            let peers =
                (0..3).map(|to| message(Endpoint::Node(Node(node)), Endpoint::Node(Node(to)), nth));
            plan.overrides
                .extend(peers.map(|name| Override::Message(name, passage)));
        }
    }
    let [fewer, link, overrides] = effects(&plan);
    assert!(
        fewer < disk && link == 0 && overrides > 0,
        "{fewer} {link} {overrides}"
    );
}
