//! The event log of a failing audit includes the audit's fork. A stall or panic during an audit
//! does not hide a lost write.

use synod_adapter::internal::test_methods;
use synod_adapter::process::ProbeLevel;
use synod_builtin::paxos::Synod;
use synod_check::checkers::filter::CheckFilter;
use synod_check::verdict::run_checker::RunChecker;
use synod_core::known_names::names;
use synod_core::run::{CheckScope, RunSpec, run_with_checker};
use synod_core::world::clock::EPOCH;
use synod_reports::record::Verdict;
use synod_scenario::load::parse;
use synod_scenario::plan::draw::draw;
use synod_sim::prelude::*;
use synod_sweep::job::{JobReport, execute};
use synod_sweep::scenario_source;
use synod_sweep::settings::{Artifacts, Job, Settings, Target};

/// Returns the full report of the first run, among 400 seeds starting at `from`, that fails
/// `check`.
#[track_caller]
fn first_failure(scenario: &str, from: u64, check: &str, settings: &Settings) -> JobReport {
    let settings = &Settings {
        scenarios: vec![
            settings
                .scenarios
                .first()
                .map_or(scenario, |it| it)
                .to_owned(),
        ],
        ..settings.clone()
    };
    let mut source = scenario_source::open(settings).expect("the scenario library loads");
    let mut run = |seed, keep| {
        let item = Job {
            number: 0,
            target: Target::Scenario(scenario.to_owned(), seed),
            keep,
        };
        execute(source.as_mut(), settings, &item, &|_| ()).expect("the scenario yields a plan")
    };
    let found = (from..from + 400).find(|seed| {
        let record = run(*seed, Artifacts::Line).line.record;
        record.check.as_deref() == Some(check)
    });
    let report = run(
        found.expect("some seed fails the check"),
        Artifacts::Everything,
    );
    assert_eq!(report.line.record.check.as_deref(), Some(check));
    report
}

/// Returns the event log from the start of the fork. Asserts that its first line contains `why`.
#[track_caller]
fn fork(report: &JobReport, why: &str) -> Vec<String> {
    let lines = report.event_log.iter().map(|line| line.text);
    let fork: Vec<String> = lines
        .skip_while(|line| !line.starts_with("fork of the run"))
        .collect();
    assert!(
        fork.first().is_some_and(|line| line.contains(why)),
        "{fork:?}"
    );
    fork
}

#[test]
fn fencing_audit_log_ends_with_the_accept_below_the_promise() {
    let settings = Settings {
        bug: Some("accept-below-promise".to_owned()),
        only: CheckFilter::only(["fencing-audit", "ghost"]),
        ..Settings::default()
    };
    let report = first_failure("safety/weather-3", 0, "fencing-audit", &settings);
    let fork = fork(&report, " promised ");
    let last = fork.last().expect("the fork has events");
    let (acceptor, accept) = last.split_once(" accepts slot ").expect(last);
    let at = |text: &str| -> (u64, u64) {
        let (round, rest) = text.split_once(".r").expect("a ballot has the form 2.r1");
        let node = rest.split(|end: char| !end.is_ascii_digit()).next();
        let number = |text: &str| text.parse().expect("a ballot consists of numbers");
        (number(round), number(node.unwrap_or_default()))
    };
    let (_, ballot) = accept.split_once(" at ballot ").expect(last);
    let acceptor = |replica: &&String| replica.starts_with(&format!("{acceptor} "));
    let acceptor = report
        .replicas
        .iter()
        .find(acceptor)
        .expect("the report has the replica's final state");
    let (_, promised) = acceptor.split_once("promised ").expect(acceptor);
    assert!(at(ballot) < at(promised), "{last}; {acceptor}");
    let page = synod_sweep::report_html(&report, "x").expect("the report has a trace");
    assert!(page.contains("fork of the run"));
}

#[test]
fn last_quorum_audit_log_shows_the_isolated_quorum() {
    let settings = Settings {
        bug: Some("fsync-error-ignored".to_owned()),
        only: CheckFilter::only(["last-quorum-audit"]),
        ..Settings::default()
    };
    let report = first_failure("safety/small-pages", 5, "last-quorum-audit", &settings);
    let fork = fork(&report, "all replicas lost power");
    let before_isolation = |line: &&String| !line.contains("the only running replicas are ");
    assert!(
        fork.iter()
            .skip_while(before_isolation)
            .any(|line| line.contains(" pre-vote-reply(")),
        "the isolated quorum must exchange pre-votes: {fork:?}"
    );
}

#[test]
fn panic_in_a_last_quorum_audit_is_attributed_to_the_bug() {
    let settings = Settings {
        bug: Some("commit-assert-on-regressed-peer".to_owned()),
        only: CheckFilter::only(["last-quorum-audit"]),
        ..Settings::default()
    };
    let record = first_failure("safety/late-votes", 0, "panic", &settings)
        .line
        .record;
    let message = record.message.expect("a failure has a message");
    assert!(message.starts_with("in a fork where "), "{message}");
    assert!(
        message.contains(" running replicas are ")
            && message.contains(": the leader's commit index "),
        "{message}"
    );
    assert!(record.bug.is_some_and(|(_, triggered)| triggered > 0));
}

#[test]
fn fencing_audit_finds_a_write_lost_in_a_leader_succession() {
    let settings = Settings {
        scenarios: vec!["tests/integration/audits/campaigns.toml".to_owned()],
        bug: Some("promise-omits-votes-in-flight".to_owned()),
        checks: Some(CheckScope::Client),
        only: CheckFilter::only(["fencing-audit"]),
        ..Settings::default()
    };
    let report = first_failure("audits/campaigns", 4, "fencing-audit", &settings);
    fork(&report, " outlived the previous leader");
}

/// The Paxos engine with one defect. `Ignores` and `Panics` apply after a restart, to requests for
/// the key `progress`, which an audit reads last.
#[derive(Clone, Copy)]
enum Defective {
    /// Ignores the request.
    Ignores,
    /// Ignores the first request, and panics on the retry.
    Panics,
    /// Behaves correctly, but also declares that the first replica alone is a quorum.
    FalseQuorum,
}

struct DefectiveProcess {
    inner: Box<dyn Process>,
    defect: Defective,
    has_restarted: bool,
    saw_request: bool,
}

/// Removes log positions from replies, so that only the final history check can find a lost put.
struct WithoutLogPositions;

impl ClientCodec for WithoutLogPositions {
    fn register(&self, nonce: u64) -> Option<Bytes> {
        Synod.dialect().register(nonce)
    }

    fn request(&self, session: Session, sequence: u64, below: u64, call: &Call) -> Bytes {
        Synod.dialect().request(session, sequence, below, call)
    }

    fn reply(&self, bytes: &[u8]) -> Option<ClientReply> {
        let mut answer = Synod.dialect().reply(bytes)?;
        if let ClientReply::Done { place, .. } = &mut answer {
            *place = None;
        }
        Some(answer)
    }
}

impl Subject for Defective {
    test_methods!(Synod => format, reader);
    test_methods! { name = "defective", dialect = &WithoutLogPositions }

    fn make(&self, setup: &Setup, node: Node) -> Box<dyn Process> {
        Box::new(DefectiveProcess {
            inner: Synod.make(setup, node),
            defect: *self,
            has_restarted: false,
            saw_request: false,
        })
    }

    fn quorums(&self, setup: &Setup) -> Vec<Vec<Node>> {
        let false_quorum = matches!(self, Self::FalseQuorum).then(|| vec![Node(0)]);
        false_quorum
            .into_iter()
            .chain(Synod.quorums(setup))
            .collect()
    }
}

impl Process for DefectiveProcess {
    test_methods!(self.inner => deadline);
    test_methods! { fork = None }

    fn step(&mut self, now: Now, input: Input<'_>, out: &mut Vec<Output>) {
        let is_progress_key = |bytes: &[u8]| bytes.windows(8).any(|word| word == b"progress");
        match (&input, self.defect) {
            (Input::Boot { .. }, _) => {
                self.has_restarted = now.wall > EPOCH + Span::from_millis(1).0
            }
            (Input::Request { bytes, .. }, Defective::Ignores | Defective::Panics)
                if self.has_restarted && is_progress_key(bytes) =>
            {
                let is_retry = std::mem::replace(&mut self.saw_request, true);
                assert!(
                    !is_retry || matches!(self.defect, Defective::Ignores),
                    "deliberate panic on a retry"
                );
                return;
            }
            _ => {}
        }
        self.inner.step(now, input, out);
    }
}

/// Asserts that the defect alone gives the verdict `expected`, and that the audit still reports the
/// safety violation when a bug also acknowledges writes before their fsync.
#[track_caller]
fn assert_lost_write_is_reported(subject: &'static Defective, replicas: u8, expected: Verdict) {
    let text = format!(
        "format = 1\ntitle = \"t\"\nwhy = \"w\"\ncluster.replicas = {replicas}\n\
         disk.sync = \"30ms\"\nworkload.mix.put = 1"
    );
    let scenario = parse("x", &text, &[], &names()).expect("the scenario is valid");
    let verdict = |seed, bug: Option<&str>| {
        let spec = RunSpec {
            bug: bug.map(str::to_owned),
            probe: ProbeLevel::BugsOnly,
            checks: CheckScope::Client,
            check_filter: CheckFilter::only(["last-quorum-audit"]),
            ..RunSpec::new(&Synod, draw(&scenario, seed))
        };
        let checker = RunChecker::new(
            replicas,
            subject.reader(),
            spec.checks,
            spec.check_filter.clone(),
        );
        run_with_checker(&spec.with_subject(subject), checker)
            .record
            .verdict
    };
    assert_eq!(verdict(0, None), expected);
    let bug = Some("accepted-before-fsync");
    assert!((0..10).any(|seed| verdict(seed, bug) == Verdict::Safety));
}

#[test]
fn unanswered_audit_read_does_not_hide_a_wrong_read() {
    assert_lost_write_is_reported(&Defective::Ignores, 1, Verdict::Liveness);
}

#[test]
fn panic_does_not_hide_an_earlier_wrong_read() {
    assert_lost_write_is_reported(&Defective::Panics, 1, Verdict::Panic);
}

#[test]
fn stalled_quorum_does_not_hide_a_wrong_read_from_another_quorum() {
    assert_lost_write_is_reported(&Defective::FalseQuorum, 3, Verdict::Liveness);
}
