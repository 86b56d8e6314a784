//! The story of an audit that fails is told to its end, fork and all; and what else goes wrong in it
//! hides no lost write.

use synod_adapter::process::ProbeLevel;
use synod_builtin::paxos::Synod;
use synod_check::checkers::jury::Jury;
use synod_check::verdict::court::Court;
use synod_core::glossary::names;
use synod_core::run::{Checks, RunSpec, run_judged};
use synod_core::world::clock::EPOCH;
use synod_reports::record::Verdict;
use synod_scenario::load::parse;
use synod_scenario::plan::draw::draw;
use synod_sim::prelude::*;
use synod_sweep::job::{Report, execute};
use synod_sweep::settings::{Item, Judges, Keep, Settings, Target};
use synod_sweep::shelf;

/// The first run of a scenario, from this seed on, that this check fails.
#[track_caller]
fn first(scenario: &str, from: u64, check: &str, settings: &Settings) -> Report {
    let settings = &Settings {
        scenarios: vec![scenario.to_owned()],
        ..settings.clone()
    };
    let mut source = shelf::open(settings).expect("the library can be read");
    let mut run = |seed, keep| {
        let item = Item {
            number: 0,
            target: Target::Scenario(scenario.to_owned(), seed),
            keep,
        };
        execute(source.as_mut(), settings, &item, &mut |_| ()).expect("there is a plan")
    };
    let found = (from..from + 400).find(|seed| {
        let record = run(*seed, Keep::Line).line.record;
        record.check.as_deref() == Some(check)
    });
    let report = run(found.expect("the bug is found"), Keep::Everything);
    assert_eq!(report.line.record.check.as_deref(), Some(check));
    report
}

/// The text of the lines from where the run forks on.
#[track_caller]
fn fork<'a>(report: &'a Report, why: &str) -> Vec<&'a str> {
    let lines = report.tale.iter().map(|line| line.text.as_str());
    let fork: Vec<&str> = lines
        .skip_while(|line| !line.starts_with("fork of the run"))
        .collect();
    assert!(
        fork.first().is_some_and(|line| line.contains(why)),
        "{fork:?}"
    );
    fork
}

#[test]
fn a_promise_that_kept_nobody_out_is_seen_to_be_broken() {
    let settings = Settings {
        bug: Some("accept-below-promise".to_owned()),
        only: Jury::only(["fencing-audit", "ghost"]),
        ..Settings::default()
    };
    let report = first("safety/weather-3", 0, "fencing-audit", &settings);
    let fork = fork(&report, " promised ");
    let last = fork.last().expect("it goes on");
    let (voter, vote) = last.split_once(" votes in slot ").expect(last);
    let at = |text: &str| -> (u64, u64) {
        let (round, rest) = text.split_once(".r").expect("it is a ballot");
        let node = rest.split(|end: char| !end.is_ascii_digit()).next();
        let number = |text: &str| text.parse().expect("it is a number");
        (number(round), number(node.unwrap_or_default()))
    };
    let (_, ballot) = vote.split_once(" at ").expect(last);
    let voter = |replica: &&String| replica.starts_with(&format!("{voter} "));
    let voter = report.replicas.iter().find(voter).expect("it is there");
    let (_, promised) = voter.split_once("promised ").expect(voter);
    assert!(at(ballot) < at(promised), "{last}; {voter}");
    let page = report.html("x").expect("it was kept");
    assert!(page.contains("fork of the run"));
}

#[test]
fn a_quorum_that_is_left_alone_is_seen_to_fail() {
    let settings = Settings {
        bug: Some("fsync-error-ignored".to_owned()),
        only: Jury::only(["last-quorum-audit"]),
        ..Settings::default()
    };
    let report = first("safety/small-pages", 0, "last-quorum-audit", &settings);
    let fork = fork(&report, "all lost their power");
    let alone = |line: &&&str| !line.contains("nobody but ");
    assert!(
        fork.iter()
            .skip_while(alone)
            .any(|line| line.contains(" canvass-reply ")),
        "one lacks a part of its log, and is asked in vain: {fork:?}"
    );
}

#[test]
fn what_breaks_while_a_quorum_is_left_alone_is_the_bugs_work() {
    let settings = Settings {
        bug: Some("commit-assert-on-regressed-peer".to_owned()),
        only: Jury::only(["last-quorum-audit"]),
        ..Settings::default()
    };
    let record = first("safety/late-votes", 0, "panic", &settings)
        .line
        .record;
    let message = record.message.expect("it fails");
    assert!(message.starts_with("in a fork where "), "{message}");
    assert!(message.contains(" is left: slots"), "{message}");
    assert!(record.bug.is_some_and(|(_, triggered)| triggered > 0));
}

#[test]
fn what_the_leader_before_ended_before_it_left_is_not_lost() {
    let settings = Settings {
        bug: Some("promise-omits-votes-in-flight".to_owned()),
        judges: Some(Judges::Client),
        only: Jury::only(["fencing-audit"]),
        ..Settings::default()
    };
    let report = first("storage/full-disk", 60, "fencing-audit", &settings);
    fork(&report, " saw the leader before leave");
}

/// The engine, but after a boot that is not the first it ails of the key `progress`, which an audit
/// reads last.
#[derive(Clone, Copy)]
enum Ailing {
    /// It does not hear a request for it.
    Deaf,
    /// It panics at the second one, which follows when the first had no answer.
    Panics,
    /// It is well, and says that its first replica alone is a quorum, too.
    Boasts,
}

struct AilingProcess {
    inner: Box<dyn Process>,
    ailment: Ailing,
    is_late: bool,
    was_asked: bool,
}

/// Nothing shows a lost put before the history is closed.
struct WithoutPlaces;

impl Dialect for WithoutPlaces {
    fn register(&self, nonce: u64) -> Option<Bytes> {
        Synod.dialect().register(nonce)
    }

    fn request(&self, session: Session, sequence: u64, below: u64, call: &Call) -> Bytes {
        Synod.dialect().request(session, sequence, below, call)
    }

    fn reply(&self, bytes: &[u8]) -> Option<Answer> {
        let mut answer = Synod.dialect().reply(bytes)?;
        if let Answer::Done { place, .. } = &mut answer {
            *place = None;
        }
        Some(answer)
    }
}

impl Subject for Ailing {
    fn name(&self) -> &'static str {
        "ailing"
    }

    fn format(&self, setup: &Setup, node: Node) -> Vec<(FileName, Vec<u8>)> {
        Synod.format(setup, node)
    }

    fn make(&self, setup: &Setup, node: Node) -> Box<dyn Process> {
        Box::new(AilingProcess {
            inner: Synod.make(setup, node),
            ailment: *self,
            is_late: false,
            was_asked: false,
        })
    }

    fn dialect(&self) -> &'static dyn Dialect {
        &WithoutPlaces
    }

    fn quorums(&self, setup: &Setup) -> Vec<Vec<Node>> {
        let boast = matches!(self, Self::Boasts).then(|| vec![Node(0)]);
        boast.into_iter().chain(Synod.quorums(setup)).collect()
    }

    fn reader(&self) -> Option<&'static dyn Reader> {
        Synod.reader()
    }
}

impl Process for AilingProcess {
    fn step(&mut self, now: Now, input: Input<'_>, out: &mut Vec<Output>) {
        let is_last = |bytes: &[u8]| bytes.windows(8).any(|word| word == b"progress");
        match (&input, self.ailment) {
            (Input::Boot { .. }, _) => self.is_late = now.wall > EPOCH + Span::from_millis(1).0,
            (Input::Request { bytes, .. }, Ailing::Deaf | Ailing::Panics)
                if self.is_late && is_last(bytes) =>
            {
                let is_again = std::mem::replace(&mut self.was_asked, true);
                assert!(
                    !is_again || matches!(self.ailment, Ailing::Deaf),
                    "not again"
                );
                return;
            }
            _ => {}
        }
        self.inner.step(now, input, out);
    }

    fn deadline(&self) -> Option<u64> {
        self.inner.deadline()
    }

    fn fork(&self) -> Option<Box<dyn Process>> {
        None
    }
}

/// The subject ends its first audit so, and yet the writes are missed that it answers too early.
#[track_caller]
fn hides_no_lost_write(subject: &'static Ailing, replicas: u8, ailment: Verdict) {
    let text = format!(
        "format = 1\ntitle = \"t\"\nwhy = \"w\"\ncluster.replicas = {replicas}\n\
         disk.sync = \"30ms\"\nworkload.mix.put = 1"
    );
    let scenario = parse("x", &text, &[], &names()).expect("it is a scenario");
    let verdict = |seed, bug: Option<&str>| {
        let spec = RunSpec {
            bug: bug.map(str::to_owned),
            probe: ProbeLevel::BugsOnly,
            checks: Checks::Client,
            jury: Jury::only(["last-quorum-audit"]),
            ..RunSpec::new(draw(&scenario, seed))
        };
        let court = Court::new(replicas, subject.reader(), spec.checks, spec.jury.clone());
        run_judged(&spec, subject, court).record.verdict
    };
    assert_eq!(verdict(0, None), ailment);
    let hasty = Some("accepted-before-fsync");
    assert!((0..10).any(|seed| verdict(seed, hasty) == Verdict::Safety));
}

#[test]
fn a_read_that_an_audit_waits_for_in_vain_hides_no_wrong_answer_to_another() {
    hides_no_lost_write(&Ailing::Deaf, 1, Verdict::Liveness);
}

#[test]
fn a_panic_hides_no_wrong_answer_that_came_before_it() {
    hides_no_lost_write(&Ailing::Panics, 1, Verdict::Panic);
}

#[test]
fn a_quorum_that_stalls_hides_none_that_answers_wrongly() {
    hides_no_lost_write(&Ailing::Boasts, 3, Verdict::Liveness);
}
