//! Tests that each check counts its comparisons, and that a vacuous check is reported.

use synod_adapter::fact::Fact;
use synod_adapter::process::{
    Acknowledgement, Claim, ClientCodec, ClientReply, MessageInfo, Reader, Session,
};
use synod_builtin::abd::Abd;
use synod_port::files::{Bytes, FileName};
use synod_reports::line::ResultLine;
use synod_reports::summary::{ResourceUsage, VACUITY_RUNS_MIN};
use synod_reports::tally::Tally;

use super::*;

/// The Paxos engine behind a defective or limited adapter.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Adapter {
    /// Emits no instrumentation events.
    NoFacts,
    /// Emits only the claim that a very high slot is chosen.
    FalseCommit,
    /// Emits only the claim that its log is corrupt.
    FalseCorruption,
    /// Encodes compare-and-set requests as garbage.
    GarbledCas,
    /// Cannot decode the engine's files.
    OpaqueFiles,
}

struct AdapterProcess(Box<dyn Process>, Adapter);

impl Process for AdapterProcess {
    test_methods!(self.0 => step, deadline, fork);

    fn facts(&mut self, into: &mut Vec<Fact>) {
        self.0.facts(into);
        if matches!(
            self.1,
            Adapter::NoFacts | Adapter::FalseCommit | Adapter::FalseCorruption
        ) {
            into.clear();
        }
        if self.1 == Adapter::FalseCommit {
            into.push(Fact::Chosen {
                slot: 1 << 40,
                value: 0,
            });
        }
        if self.1 == Adapter::FalseCorruption {
            into.extend(FileName::new("log").map(Fact::FoundDamage));
        }
    }
}

impl Subject for Adapter {
    test_methods!(Synod => format, leads);
    test_methods! { name = "port", tells_facts = FactLevel::All }

    fn make(&self, setup: &Setup, node: Node) -> Box<dyn Process> {
        Box::new(AdapterProcess(Synod.make(setup, node), *self))
    }

    fn dialect(&self) -> &'static dyn ClientCodec {
        match self {
            Self::NoFacts | Self::FalseCommit | Self::FalseCorruption | Self::OpaqueFiles => {
                Synod.dialect()
            }
            Self::GarbledCas => &GarbledCas,
        }
    }

    fn reader(&self) -> Option<&'static dyn Reader> {
        match self {
            Self::OpaqueFiles => Some(&NoMedia),
            _ => Synod.reader(),
        }
    }
}

/// The engine's reader, without the decoding of files.
struct NoMedia;

impl NoMedia {
    fn whole() -> &'static dyn Reader {
        Synod.reader().expect("the engine has a reader")
    }
}

impl Reader for NoMedia {
    fn describe(&self, bytes: &[u8]) -> Option<MessageInfo> {
        Self::whole().describe(bytes)
    }

    fn claim(&self, bytes: &[u8]) -> Claim {
        Self::whole().claim(bytes)
    }

    fn acknowledged(&self, bytes: &[u8]) -> Option<Acknowledgement> {
        Self::whole().acknowledged(bytes)
    }
}

/// The engine's client codec, except that a compare-and-set is encoded as garbage.
struct GarbledCas;

impl ClientCodec for GarbledCas {
    fn register(&self, nonce: u64) -> Option<Bytes> {
        Synod.dialect().register(nonce)
    }

    fn request(&self, session: Session, sequence: u64, answered_below: u64, call: &Call) -> Bytes {
        if matches!(call.action, Action::Cas { .. }) {
            return Bytes::from([0; 8]);
        }
        Synod
            .dialect()
            .request(session, sequence, answered_below, call)
    }

    fn reply(&self, bytes: &[u8]) -> Option<ClientReply> {
        Synod.dialect().reply(bytes)
    }
}

fn record(subject: &'static dyn Subject) -> RunRecord {
    record_of(subject, testing::storm(3))
}

fn record_of(subject: &'static dyn Subject, plan: Plan) -> RunRecord {
    let spec = RunSpec::new(subject, plan);
    let record = run_with_checker(&spec, spec.checker()).record;
    assert_eq!(record.verdict, Verdict::Pass, "{record:?}");
    record
}

/// Returns the items that a sweep of many such runs reports as vacuous.
fn vacuous(record: RunRecord) -> Vec<String> {
    let mut tally = Tally::new();
    let mut line = ResultLine::new(record);
    for seed in 0..VACUITY_RUNS_MIN {
        line.record.seed = seed;
        tally.add(&line);
    }
    let vacuous = tally
        .finish(&BTreeMap::new(), ResourceUsage::default(), false)
        .vacuous;
    vacuous.into_iter().map(|one| one.name).collect()
}

#[test]
fn checks_of_unused_read_features_are_omitted_and_not_vacuous() {
    let record = record(&Synod);
    for name in ["lease", "read-position", "read-prefix", "read-staleness"] {
        assert!(!record.checks.contains_key(name), "{name}");
    }
    assert!(vacuous(record).is_empty());
}

#[test]
fn every_check_makes_comparisons_in_a_run_with_faults() {
    let mut plan = testing::storm(3);
    let (settings, workload) = (&mut plan.cluster.knobs.reads, &mut plan.workload.reads);
    (settings.lease, settings.max_drift) = (Some(Span::from_millis(100)), Some(10_000));
    let mix = &mut workload.mix;
    (mix.leader, mix.follower, mix.position, mix.stale) = (1, 1, 1, 1);
    workload.staleness = Span::from_millis(50);
    plan.disk.at_budget = true;
    let record = record_of(&Synod, plan);
    let expected = checks().filter(|name| {
        ![
            CONTRACT,
            EXPECTATION,
            OPERATOR,
            MUTUAL_EXCLUSION,
            REPLICA_AUDIT,
            SECOND_FAULT_AUDIT,
            UNEXPLAINED_HALT,
            FENCING_AUDIT,
            ISOLATION,
        ]
        .contains(name)
    });
    // The built-in engine has no log events and no `always`, whose checks come last in the suite.
    let names = Suite::NAMES.iter();
    let of_other_engines: Vec<_> = names.skip_while(|name| **name != "always").collect();
    for name in expected.filter(|name| !of_other_engines.contains(&name)) {
        assert!(record.checks[name] > 0, "{name}: {:?}", record.checks);
    }
    // Promises are sampled rarely, so the fencing audit needs several seeds.
    let mut storms = (1..40).map(|seed| record_of(&Synod, testing::storm(seed)));
    assert!(storms.any(|record| record.checks.contains_key(FENCING_AUDIT)));
    let delivered: u64 = record
        .deliveries
        .values()
        .map(|by_role| {
            by_role
                .by_role()
                .map(|(_, times)| times)
                .iter()
                .sum::<u64>()
        })
        .sum();
    assert!(
        delivered > 0 && delivered < record.messages_delivered,
        "{:?}",
        record.deliveries
    );
    for phase in ["chaos", "recovery", "closing"] {
        let accepts = record.cells[phase].get("accept").map(String::as_str);
        assert!(accepts.is_some_and(|roles| roles.contains('f')), "{phase}");
    }
    assert!(record.states.len() > 20, "{:?}", record.states);
    assert!(vacuous(record).is_empty());
}

#[test]
fn missing_instrumentation_makes_checks_vacuous() {
    let found = vacuous(record(&Adapter::NoFacts));
    for blind in ["agreement", "convergence", "prefix"] {
        assert!(found.iter().any(|name| name == blind), "{found:?}");
    }
}

#[test]
fn a_kind_of_operation_that_is_never_answered_makes_a_sweep_vacuous() {
    let mut plan = testing::storm(3);
    // All requests time out before the heal. A request in flight at the heal must be answered.
    plan.workload.operations = 60;
    plan.workload.patience = Span::from_millis(300);
    let record = record_of(&Adapter::GarbledCas, plan);
    let [put, cas] = ["put", "cas"].map(|kind| record.operations[kind]);
    assert!(put.answered > 0 && cas.sent > 0 && cas.answered == 0);
    assert_eq!(vacuous(record), ["cas"]);
}

#[test]
fn requests_in_flight_at_the_heal_must_complete() {
    let mut plan = testing::plan(3);
    plan.workload.operations = 4_000;
    let record = unchecked(plan, &Adapter::GarbledCas);
    assert_eq!(record.check.as_deref(), Some("progress"));
    let message = record.message.expect("a failure has a message");
    assert!(
        message.contains("2 of 2 clients completed a write"),
        "{message}"
    );
    assert!(message.contains("in flight at the heal"), "{message}");
}

#[test]
fn clock_jump_counts_only_if_the_engine_reads_the_wall_clock() {
    let jump = Fault::on("clock-jump", ReplicaTarget::All).with("by", 7);
    let jumps = |subject: &'static dyn Subject| {
        let record = record_of(subject, testing::with(&[(600, 400, jump.clone())]));
        record.faults.get("clock-jump").copied()
    };
    assert_eq!((jumps(&Synod), jumps(&Adapter::NoFacts)), (None, Some(3)));
}

#[test]
fn campaign_command_counts_only_if_the_engine_supports_it() {
    let ask = Fault::on("campaign", ReplicaTarget::Nodes(vec![Node(2)]));
    let asked = |subject: &'static dyn Subject| {
        let plan = testing::with(&[(600, 0, ask.clone()), (900, 0, ask.clone())]);
        let record = record_of(subject, plan);
        let of = |milestone| record.milestones.get(milestone).copied();
        (record.faults.get("campaign").copied(), of("elected"))
    };
    // The second command has no effect, because the replica already leads.
    assert_eq!(asked(&Synod), (Some(1), Some(2)));
    assert_eq!(asked(&Adapter::NoFacts).0, None);
}

#[test]
fn black_box_checks_ignore_instrumentation() {
    let verdict = |adapter: &'static Adapter, checks, probe| {
        let spec = RunSpec {
            checks,
            probe,
            ..RunSpec::new(adapter, testing::plan(3))
        };
        let record = run_with_checker(&spec, ()).record;
        (record.verdict.name(), record.digest)
    };
    for (adapter, by_facts) in [
        (&Adapter::FalseCommit, "liveness"),
        (&Adapter::FalseCorruption, "safety"),
    ] {
        let all = verdict(adapter, CheckScope::All, ProbeLevel::Facts);
        let instrumented = verdict(adapter, CheckScope::Client, ProbeLevel::Facts);
        let plain = verdict(adapter, CheckScope::Client, ProbeLevel::BugsOnly);
        assert_eq!((all.0, instrumented.0), (by_facts, "pass"));
        assert_eq!(instrumented, plain);
    }
}

#[test]
fn answers_check_applies_only_with_duplication() {
    let quiet = record_of(&Synod, testing::plan(3));
    assert!(!quiet.checks.contains_key("answers"), "{:?}", quiet.checks);
    let mut plan = testing::plan(3);
    plan.network.duplicate = 1;
    assert_eq!(record_of(&Synod, plan).checks["answers"], 0);
}

#[test]
fn checks_between_replicas_do_not_apply_to_a_single_replica() {
    let alone = record_of(&Synod, testing::plan(1));
    for name in ["before-durable", "convergence", "proposals"] {
        assert!(!alone.checks.contains_key(name), "{:?}", alone.checks);
    }
    assert!(alone.checks["durability"] > 0);
}

#[test]
fn black_box_engine_is_not_vacuous() {
    let record = record(&Abd);
    assert!(record.checks["linearizability"] > 0 && !record.checks.contains_key("agreement"));
    assert!(record.deliveries.is_empty() && record.cells.is_empty() && record.states.is_empty());
    assert!(vacuous(record).is_empty());
}

#[test]
fn storage_checks_do_not_apply_if_the_files_cannot_be_decoded() {
    let record = record(&Adapter::OpaqueFiles);
    for name in ["before-durable", "durability", "promises", "proposals"] {
        assert!(!record.checks.contains_key(name), "{name}");
    }
    // The reference model needs only instrumentation events.
    for name in [
        "ghost",
        "agreement",
        "prefix",
        "exactly-once",
        "linearizability",
    ] {
        assert!(record.checks[name] > 0, "{name}");
    }
    assert!(vacuous(record).is_empty());
}

#[test]
fn role_coverage_is_empty_without_instrumentation() {
    let full = record(&Synod);
    assert!(!full.deliveries.is_empty() && !full.cells.is_empty() && !full.states.is_empty());
    let mute = record(&Adapter::NoFacts);
    assert!(mute.deliveries.is_empty() && mute.cells.is_empty() && mute.states.is_empty());
}
