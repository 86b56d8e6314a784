//! Where a sweep gets its plans from and what runs them, as far as the sweep needs to know.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use synod_adapter::contract::Links;
use synod_adapter::declared::Contract;
use synod_adapter::ids::FaultNumber;
use synod_adapter::kit::cell;
use synod_adapter::process::Subject;
use synod_adapter::time::Span;
use synod_check::checkers::jury::{EXPECTATION, Jury};
use synod_core::glossary::library_subject;
use synod_core::run::{Checks, RunOutcome, RunSpec};
use synod_core::world::bookmark::is_shown;
use synod_core::world::tally::{Effect, Milestone};
use synod_reports::summary::Demand;
use synod_scenario::choices::{CERTAIN, Strategy};
use synod_scenario::fault::{Fault, Moment, Who};
use synod_scenario::plan::{Distribution, EntryDraw, Network, Plan, Step, Verb};

use crate::settings::{Judges, Target};

/// What a reproducer says about itself, beside its plan.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Origin {
    /// The subject.
    pub subject: String,
    /// The planted bug.
    pub bug: Option<String>,
    /// The checks that judged, if it was not all of them.
    #[serde(default, skip_serializing_if = "Jury::is_everybody")]
    pub only: Jury,
    /// Who judged.
    #[serde(default)]
    pub judges: Judges,
    /// The check that failed.
    pub check: Option<String>,
    /// The digest that the run had.
    pub digest: String,
    /// The build that had it.
    pub build: String,
    /// The plan is not the one that had it.
    #[serde(default)]
    pub edited: bool,
}

/// A plan, and what its file says about how to run it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Planned {
    /// The plan.
    pub plan: Plan,
    /// The engine that the scenario is for; none: the default.
    pub subject: Option<String>,
    /// The bug that a reproducer was found with.
    pub bug: Option<String>,
    /// The checks that judged when a reproducer was found.
    pub only: Jury,
    /// Who judged then.
    pub judges: Option<Judges>,
    /// What a reproducer showed; none for a plan that was drawn.
    pub origin: Option<Origin>,
}

/// Makes plans and runs them. Errors are for people: which file, what is wrong, what to do.
pub trait Source {
    /// The scenario's name of this run, as results show it.
    ///
    /// # Errors
    /// When there is no such scenario, or it cannot be read.
    fn scenario(&mut self, target: &Target) -> Result<String, String>;

    /// The plan of this run.
    ///
    /// # Errors
    /// As [`Self::scenario`], or when no plan can be drawn.
    fn plan(&mut self, target: &Target) -> Result<Planned, String>;

    /// The plan as a reproducer's TOML.
    fn pin(&self, plan: &Plan, origin: &Origin) -> String;

    /// Runs a plan.
    fn run(&mut self, spec: &RunSpec) -> RunOutcome {
        synod_core::run::run(spec)
    }

    /// As [`run`](Self::run), and stores in `effects` how often each fault of the plan took effect.
    /// A source that has [`entry_draws`](Self::entry_draws) must override this.
    fn run_counting(
        &mut self,
        spec: &RunSpec,
        _effects: &mut BTreeMap<FaultNumber, u64>,
    ) -> RunOutcome {
        self.run(spec)
    }

    /// The steps and nemesis faults whose effects are counted separately when `subject` runs
    /// `target`. By default effects are counted per kind of fault only.
    fn entry_draws(&mut self, _target: &Target, _subject: &str) -> Vec<EntryDraw> {
        Vec::new()
    }
}

/// The scenarios of a sweep.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Selection {
    /// Their names, in order. For the mix: those that it draws from.
    pub names: Vec<String>,
    /// Reproducers, which run once each, with their seeds.
    pub once: Vec<(String, u64)>,
    /// What each asks of all its runs together.
    pub demands: BTreeMap<String, Demand>,
    /// The hash of each, overrides included.
    pub hashes: BTreeMap<String, String>,
}

impl Selection {
    /// The names of all, reproducers behind the others.
    #[must_use]
    pub fn all(&self) -> Vec<&str> {
        let once = self.once.iter().map(|(name, _)| name);
        self.names.iter().chain(once).map(String::as_str).collect()
    }

    /// The names of these, to be run with seeds that are not theirs.
    ///
    /// # Errors
    /// When one is a reproducer, which has a seed of its own.
    pub fn of_any_seed(self) -> Result<Vec<String>, String> {
        match self.once.first() {
            None => Ok(self.names),
            Some((name, seed)) => Err(format!(
                "{name} is a reproducer and runs with seed {seed} alone: name scenarios here, and \
                 run it with `synod replay` or `synod sweep`"
            )),
        }
    }
}

/// The failure that a scenario is there for: a check or a class. None when the check is named and
/// does not judge, or not all that the script expects, since then it need not come.
#[must_use]
pub fn expected<'a>(plan: &'a Plan, jury: &Jury, judging: Checks) -> Option<&'a str> {
    let expected = plan.checks.expect_failure.as_deref()?;
    let is_check = synod_core::run::checks().any(|check| check == expected);
    let is_hidden =
        |step: &Step| matches!(&step.verb, Verb::Expect { what, .. } if !what.is_client_visible());
    let in_part =
        expected == EXPECTATION && judging == Checks::Client && plan.script.iter().any(is_hidden);
    (!is_check || synod_core::run::judges(expected, judging, jury) && !in_part).then_some(expected)
}

/// What a plan's checks ask of all runs of its scenario together, when this is the subject.
#[must_use]
pub fn demand(plan: &Plan, subject: Option<&dyn Subject>, jury: &Jury, judging: Checks) -> Demand {
    let checks = &plan.checks;
    let can = |name: &String| {
        Milestone::named(name).is_none_or(|milestone| {
            // Where clients alone judge, nobody hears of facts.
            let heard = judging == Checks::All || !milestone.is_seen_in_facts();
            heard && subject.is_none_or(|subject| milestone.can_show(subject))
        })
    };
    let milestones = checks
        .milestones
        .iter()
        .filter(|name| can(name))
        .cloned()
        .collect();
    Demand {
        milestones,
        expect_failure: expected(plan, jury, judging).map(str::to_owned),
        at_least_ppm: checks.at_least_ppm,
    }
}

/// Kinds of faults that can change nothing in this subject in any of these plans.
#[must_use]
pub fn out_of_reach(plans: &[Plan], subject: &dyn Subject) -> Vec<String> {
    let mut felt = BTreeMap::new();
    for plan in plans {
        let can = can_strike(Some(subject), plan.network.beyond_contract);
        for fault in random(plan).chain(scripted(plan)) {
            *felt.entry(fault.kind()).or_insert(false) |= can(fault);
        }
    }
    let unfelt = felt.into_iter().filter(|(_, felt)| !felt);
    unfelt.map(|(kind, _)| kind.to_owned()).collect()
}

fn random(plan: &Plan) -> impl Iterator<Item = &Fault> {
    plan.nemesis.iter().map(|timed| &timed.fault)
}

fn scripted(plan: &Plan) -> impl Iterator<Item = &Fault> {
    plan.script.iter().filter_map(|step| match &step.verb {
        Verb::Inject { fault, .. } => Some(fault),
        _ => None,
    })
}

/// What is planned in a run and must take effect in some of many: the fault kinds of the plan that
/// can hit this subject, and what the weather must have done to so many messages; sorted, each
/// once.
#[must_use]
pub fn planned(plan: &Plan, subject: Option<&dyn Subject>, messages: u64) -> Vec<String> {
    let mut kinds: Vec<&str> = fault_kinds(plan, subject)
        .chain(weather(
            &plan.network,
            plan.cluster.knobs.heartbeat,
            messages,
        ))
        .collect();
    kinds.sort_unstable();
    kinds.dedup();
    kinds.into_iter().map(str::to_owned).collect()
}

fn fault_kinds(plan: &Plan, subject: Option<&dyn Subject>) -> impl Iterator<Item = &'static str> {
    let can = can_strike(subject, plan.network.beyond_contract);
    let times = subject.is_none_or(|subject| sees_what_it_waits_for(plan, subject));
    random(plan)
        .chain(scripted(plan).filter(move |_| times))
        .filter(move |fault| can(fault))
        .map(Fault::kind)
}

/// Whether the steps of the script wait for what this subject shows. Where they do not, each is over
/// at once or takes all its time, and its faults come when they need not find anything to do.
pub(super) fn sees_what_it_waits_for(plan: &Plan, subject: &dyn Subject) -> bool {
    plan.script.iter().all(|step| is_shown(&step.verb, subject))
}

/// Whether a fault can change anything for this subject, or for any.
pub(super) fn can_strike(
    subject: Option<&dyn Subject>,
    beyond_contract: bool,
) -> impl Fn(&Fault) -> bool {
    let finds = finds_its_aim(subject);
    let timeless = subject.is_some_and(|subject| !subject.reads_wall_clock());
    let kept = subject.filter(|_| !beyond_contract);
    let kept = kept.map_or_else(Contract::default, Contract::of);
    let files = subject.map(Subject::files);
    move |fault| {
        let undone = match fault {
            // It shows when the file is synced again, and none of a cell's is.
            Fault::MisdirectedWrite(_) => files == Some(&cell::FILES),
            Fault::ClockJump { .. } => timeless || kept.clocks.wall == Some(Span(0)),
            Fault::ClockDrift { .. } => kept.clocks.drift == Some(0),
            _ => false,
        };
        // Of copies the first alone counts.
        let unseen = kept.links > Links::Datagrams && fault.kind() == Effect::Duplicate.name();
        let spared = files.is_some_and(|own| are_anothers(fault.files(), own));
        finds(fault) && !(undone || unseen || spared)
    }
}

/// Whether names that begin so are those of the library's engine, and none of a subject's own.
fn are_anothers(aim: &str, own: &[&str]) -> bool {
    let hits = |files: &[&str]| {
        let mut files = files.iter();
        files.any(|file| file.starts_with(aim) || aim.starts_with(file))
    };
    !aim.is_empty() && library_subject().is_some_and(|it| hits(it.files())) && !hits(own)
}

/// Whether what a fault aims at can be made out in this subject, or in any. Messages that nobody can
/// read are of no kind, and say nothing of votes; nor do media.
pub fn finds_its_aim(subject: Option<&dyn Subject>) -> impl Fn(&Fault) -> bool {
    let kinds = subject.map(|subject| subject.reader().map_or(&[][..], |reader| reader.kinds()));
    let has_none_of = move |named: &[String]| {
        let known = |kind: &String| kinds.is_none_or(|kinds| kinds.contains(&kind.as_str()));
        !named.is_empty() && !named.iter().any(known)
    };
    let closed = subject.is_some_and(|subject| !subject.shows_media());
    let leads = subject.is_none_or(Subject::campaigns_when_asked);
    let saves = subject.is_none_or(Subject::snapshots_when_asked);
    let follows = subject.is_none_or(Subject::has_leader);
    move |fault| {
        let read = |who: &Who| who.is_by_votes() || who.is_by_media();
        let unheard = match fault {
            Fault::Campaign(_) => !leads,
            Fault::Snapshot(_) => !saves,
            _ => false,
        };
        let never = match fault.moment() {
            Some(Moment::CompletesQuorum) => closed,
            Some(Moment::FirstAck) => !follows,
            _ => false,
        };
        !(has_none_of(fault.kinds()) || closed && fault.means(read) || unheard || never)
    }
}

/// Takes all faults of this kind out of the plan, or this rate of the weather: names as
/// [`planned`] gives them. All others are decided as they were, and come when they came: of a step stays
/// what it waits for. How messages overtake each other is no rate, and stays. Everything stays
/// unless each choice is made by itself: other strategies would go on in another way without it.
pub fn leave_out(plan: &mut Plan, kind: &str) {
    if plan.strategy != Strategy::Random {
        return;
    }
    plan.nemesis.retain(|timed| timed.fault.kind() != kind);
    for step in &mut plan.script {
        if matches!(&step.verb, Verb::Inject { fault, .. } if fault.kind() == kind) {
            step.verb = Verb::Sleep(Span(0));
        }
    }
    let network = &mut plan.network;
    match Effect::named(kind) {
        Some(Effect::NetworkQueue) => network.bandwidth = 0,
        Some(Effect::NetworkLoss) => network.loss = 0,
        Some(Effect::NetworkDuplicate) => network.duplicate = 0,
        Some(Effect::NetworkCorrupt) => network.corrupt = 0,
        _ => {}
    }
}

/// The weather that this run had a fair chance to show: one message or more was to be expected to
/// be hit. A sweep is vacuous from 200 such runs on without a single hit, which has a probability
/// below e^-200, or e^-100 where every second message was a copy or never arrived.
///
/// That messages overtake each other is no rate of its own. Where a delay is often as long as a
/// tenth of the time between heartbeats, each message has a chance of some percent to be overtaken,
/// so none in a thousand is as good as never.
fn weather(
    network: &Network,
    heartbeat: Span,
    messages: u64,
) -> impl Iterator<Item = &'static str> {
    let rates = [
        (Effect::NetworkLoss, network.loss),
        (Effect::NetworkDuplicate, network.duplicate),
        (Effect::NetworkCorrupt, network.corrupt),
    ];
    let hit = rates
        .into_iter()
        .filter(move |(_, ppm)| u64::from(*ppm).saturating_mul(messages) >= u64::from(CERTAIN));
    let spreads = matches!(
        network.latency,
        Distribution::Exponential {
            mean,
            max,
        } if mean.0 >= heartbeat.0 / 10 && max.0 >= 4 * mean.0,
    );
    let overtaken = (spreads && messages >= 1000).then_some(Effect::Reorder);
    hit.map(|(effect, _)| effect)
        .chain(overtaken)
        .map(Effect::name)
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_adapter::ids::Node;
    use synod_builtin::abd::Abd;
    use synod_builtin::paxos::Synod;
    use synod_core::ping::Ping;
    use synod_scenario::fault::{Aim, Boundary, MessageFault, Spots, Who};
    use synod_scenario::plan::Expectation;
    use synod_scenario::plan::samples;
    use synod_scenario::plan::{Step, When};

    #[test]
    fn where_clients_judge_alone_no_fact_is_waited_for() {
        let mut plan = samples::plan(3);
        plan.checks.milestones = vec!["elected".to_owned(), "repaired".to_owned()];
        let asked = |judging| demand(&plan, Some(&Synod), &Jury::default(), judging).milestones;
        assert_eq!(asked(Checks::All), ["elected", "repaired"]);
        assert_eq!(asked(Checks::Client), ["elected"]);
    }

    #[test]
    fn weather_is_judged_where_it_had_a_fair_chance() {
        let mut plan = samples::with(&[
            (100, 100, Fault::Pause(Who::All)),
            (300, 100, Fault::Pause(Who::All)),
        ]);
        assert_eq!(planned(&plan, None, 1_000_000), ["pause"]);
        (plan.network.loss, plan.network.duplicate) = (1000, 10);
        assert_eq!(planned(&plan, None, 999), ["pause"]);
        assert_eq!(planned(&plan, None, 1000), ["network.loss", "pause"]);
        assert_eq!(
            planned(&plan, None, 100_000),
            ["network.duplicate", "network.loss", "pause"]
        );
    }

    #[test]
    fn what_is_left_out_is_not_planned() {
        let kill = Fault::Kill {
            who: Who::All,
            boundary: Boundary::Now,
        };
        let mut plan =
            samples::with(&[(100, 100, Fault::Pause(Who::All)), (300, 100, kill.clone())]);
        plan.script.push(Step {
            when: When::After(Span(7)),
            verb: Verb::Inject {
                number: FaultNumber(1),
                fault: kill,
                hold: None,
            },
            line: 0,
        });
        plan.network.loss = 1000;
        let of = |plan: &Plan| planned(plan, None, 1_000_000);
        assert_eq!(of(&plan), ["kill", "network.loss", "pause"]);
        leave_out(&mut plan, "kill");
        assert_eq!(of(&plan), ["network.loss", "pause"]);
        assert_eq!(
            plan.script[0].when,
            When::After(Span(7)),
            "others wait for it"
        );
        leave_out(&mut plan, "network.loss");
        assert_eq!(of(&plan), ["pause"]);
    }

    #[test]
    fn what_cannot_hit_a_subject_is_not_asked_of_it() {
        let voters = Who::Acknowledgers((0..3).map(Node).collect());
        let jump = Fault::ClockJump {
            who: Who::All,
            by: 1,
        };
        let plan = samples::with(&[(100, 100, Fault::Pause(voters)), (300, 0, jump)]);
        let of = |subject| planned(&plan, subject, 0);
        assert_eq!(of(None), ["clock-jump", "pause"]);
        assert_eq!(of(Some(&Synod)), ["pause"]);
        assert!(of(Some(&Abd)).is_empty(), "nobody reads its messages");
        let lost = |kind: &str| {
            let aim = Aim {
                from: Who::All,
                to: Who::All,
                kinds: vec![kind.to_owned()],
                nth: None,
            };
            let fault = MessageFault::Lose(1_000_000);
            let plan = samples::with(&[(100, 100, Fault::Messages { aim, fault })]);
            planned(&plan, Some(&Synod), 0)
        };
        assert_eq!(lost("accept"), ["lose"]);
        assert!(lost("another's").is_empty(), "it has no such message");
    }

    #[test]
    fn nobody_is_asked_for_damage_to_the_files_of_another_engine_or_for_sessions_that_it_has_not() {
        let rot = |files: &str| Fault::BitRot {
            who: Who::All,
            spots: Spots::anywhere(1).of(files),
        };
        let kill = |files: &str| Fault::Kill {
            who: Who::All,
            boundary: Boundary::Before(Moment::Sync(files.to_owned())),
        };
        for (fault, asked) in [
            (rot(""), [true, true]),
            (rot("log-"), [true, false]),
            (rot("cell"), [true, true]),
            (kill("promise"), [true, false]),
            (Fault::MisdirectedWrite(Who::All), [true, false]),
        ] {
            let plan = samples::with(&[(100, 100, fault)]);
            let is_asked = |subject| !planned(&plan, Some(subject), 0).is_empty();
            assert_eq!([&Synod as &dyn Subject, &Abd].map(is_asked), asked);
        }
        let can = |subject| Milestone::SessionReopened.can_show(subject);
        assert_eq!([&Abd as &dyn Subject, &Ping].map(can), [true, false]);
    }

    #[test]
    fn scripted_faults_are_asked_for_where_steps_wait_for_what_is_shown() {
        let step = |verb| Step {
            when: When::Next,
            verb,
            line: 0,
        };
        let mut plan = samples::with(&[(100, 100, Fault::DiskStall(Who::All))]);
        let waits = |what| Verb::Expect {
            what,
            within: Some(Span::from_secs(1)),
            throughout: None,
        };
        let pause = Verb::Inject {
            number: FaultNumber(9),
            fault: Fault::Pause(Who::All),
            hold: Some(Span::from_millis(50)),
        };
        for (what, shown) in [
            (Expectation::Leader(Who::All), false),
            (Expectation::CaughtUp(Who::All), false),
            (Expectation::Operations(5), true),
        ] {
            plan.script = vec![step(waits(what)), step(pause.clone())];
            let both = ["disk-stall", "pause"];
            assert_eq!(planned(&plan, Some(&Synod), 0), both);
            let of = planned(&plan, Some(&Abd), 0);
            assert_eq!(of, if shown { &both[..] } else { &both[..1] });
        }
    }

    #[test]
    fn reordering_is_judged_where_delays_spread() {
        let mut plan = samples::plan(3);
        let exponential = |mean| Distribution::Exponential {
            mean: Span::from_millis(mean),
            max: Span::from_millis(40),
        };
        for (latency, judged) in [
            (exponential(1), false),
            (exponential(3), true),
            (exponential(20), false),
        ] {
            plan.network.latency = latency;
            assert_eq!(
                planned(&plan, None, 1000).contains(&"reorder".to_owned()),
                judged,
                "{latency:?}"
            );
            assert!(planned(&plan, None, 999).is_empty());
        }
    }
}
