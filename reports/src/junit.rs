//! Renders a summary as JUnit XML for CI systems. Each scenario is a test case whose name is stable
//! across sweeps, and each vacuity is an additional failing case. So is any other reason of the
//! [verdict](SweepVerdict), so the file has a failure or an error unless the sweep passed.
//!
//! A case has at most one `failure` element, because some CI systems show only the first. Its text
//! lists every failure with a replay command. A scenario with inconclusive runs is an `error`, and
//! a scenario whose failures are all known is `skipped`.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use crate::aliases::{CHECKS, SCENARIOS};
use crate::escape::escape;
use crate::overview::RunSeries;
use crate::summary::{Failure, ScenarioTotals, Summary};
use crate::table::count;
use crate::text::vacuity;
use crate::verdict::{Status, SweepVerdict};

/// The parts of a command that replays a failure from the sweep's working directory.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct ReplayCommand {
    /// The command that starts Synod.
    pub program: String,
    /// The results directory, quoted for a shell.
    pub folder: String,
    /// The shell-quoted argument that selects each scenario. The default is the scenario's name.
    pub scenarios: BTreeMap<String, String>,
    /// The sweep's run options, with a leading space, to append after the seed.
    pub options: String,
}

impl ReplayCommand {
    /// Returns the arguments that select the first run of `failure`.
    pub fn run(&self, failure: &Failure) -> String {
        let own = &failure.scenario;
        let scenario = self
            .scenarios
            .get(own)
            .map_or(SCENARIOS.shown(own), String::as_str);
        format!("{scenario} --seed {}{}", failure.seed, self.options)
    }

    fn replay_command(&self, failure: &Failure) -> String {
        // A reproducer with a value that its server file does not list needs `--set` too.
        let sets_option = self.options.contains("subject.");
        let repro = failure.repro.as_ref().filter(|_| !sets_option);
        let kept = repro.map(|repro| format!("{}/{repro}", self.folder));
        let replay = kept.unwrap_or_else(|| self.run(failure));
        format!("{} replay {replay}", self.program)
    }
}

/// The part of a sweep that a summary covers.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SweepPart<'a> {
    /// The whole sweep.
    Whole,
    /// Shard K of N. Names end with `(shard K/N)`, since CI systems that read the files of all
    /// shards keep only one case of each name.
    Shard(u64, u64),
    /// A merge that lacks these shards, given as `K/N`. Each becomes a case with an error.
    Without(&'a [String]),
}

/// Renders the summary of `part` of a sweep as `junit.xml`. `series` supplies each scenario's own message and
/// seed for a failure that several scenarios share.
pub fn render(
    summary: &Summary,
    verdict: &SweepVerdict,
    series: &RunSeries,
    again: &ReplayCommand,
    part: SweepPart<'_>,
) -> String {
    let (suffix, missing) = match part {
        SweepPart::Whole => (String::new(), &[][..]),
        SweepPart::Shard(index, of) => (format!(" (shard {index}/{of})"), &[][..]),
        SweepPart::Without(missing) => (String::new(), missing),
    };
    let mut cases = String::new();
    let (mut failed, mut errors) = (summary.vacuous.len(), missing.len());
    for (name, totals) in &summary.scenarios {
        let seconds = summary.cpu_seconds_by_scenario.get(name);
        let _ = write!(
            cases,
            r#"    <testcase classname="synod" name="{}{suffix}" time="{:.3}""#,
            escape(name),
            seconds.copied().unwrap_or_default(),
        );
        let outcome = outcome(summary, series, name, totals, again);
        failed += usize::from(matches!(outcome, Some(("failure", _, _))));
        errors += usize::from(matches!(outcome, Some(("error", _, _))));
        match outcome {
            None => cases.push_str("/>\n"),
            Some((element, first, text)) => {
                let _ = writeln!(
                    cases,
                    ">\n      <{element} type=\"{}\" message=\"{}\">{}</{element}>\n    </testcase>",
                    escape(&first.check),
                    escape(&first.message),
                    // Newlines need escaping only in attributes.
                    escape(&text).replace("&#10;", "\n")
                );
            }
        }
    }
    for found in &summary.vacuous {
        let _ = writeln!(
            cases,
            r#"    <testcase classname="synod.vacuity" name="{} {}{}{suffix}" time="0.000">{}</testcase>"#,
            escape(&found.what),
            escape(&found.name),
            escape(
                &found
                    .scenario
                    .as_deref()
                    .map_or_else(String::new, |scenario| format!(" of {scenario}"))
            ),
            child("failure", "vacuous", &vacuity(found))
        );
    }
    for shard in missing {
        let _ = writeln!(
            cases,
            r#"    <testcase classname="synod.merge" name="shard {}" time="0.000">{}</testcase>"#,
            escape(shard),
            child(
                "error",
                "missing-shard",
                "the results of this shard are missing"
            )
        );
    }
    let mut tests = summary.scenarios.len() + summary.vacuous.len() + missing.len();
    for (element, name, message) in verdict_cases(summary, verdict, missing) {
        tests += 1;
        failed += usize::from(element == "failure");
        errors += usize::from(element == "error");
        let _ = writeln!(
            cases,
            r#"    <testcase classname="synod.verdict" name="{name}{suffix}" time="0.000">{}</testcase>"#,
            child(element, name, &message)
        );
    }
    let status = verdict.status().name();
    let totals = format!(
        r#"tests="{tests}" failures="{failed}" errors="{errors}" time="{:.3}""#,
        summary.cpu_seconds_by_scenario.values().sum::<f64>()
    );
    format!(
        "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<testsuites name=\"synod\" {totals}>\n  \
         <testsuite name=\"synod{suffix}\" {totals}>\n    \
         <properties><property name=\"verdict\" value=\"{status}\"/></properties>\n\
         {cases}  </testsuite>\n</testsuites>\n"
    )
}

/// Returns a child of a test case. Its content repeats the message, because GitLab shows only the content.
fn child(element: &str, kind: &str, message: &str) -> String {
    let message = escape(message);
    format!(r#"<{element} type="{kind}" message="{message}">{message}</{element}>"#)
}

/// Returns the child element, the name and the message of a case for each kind of reason that no
/// other case shows, and of one each for the warnings and the unmet requests.
fn verdict_cases(
    summary: &Summary,
    verdict: &SweepVerdict,
    missing: &[String],
) -> Vec<(&'static str, &'static str, String)> {
    let mut cases = Vec::new();
    for reasons in verdict
        .reasons()
        .chunk_by(|one, next| one.kind == next.kind)
    {
        let kind = reasons[0].kind;
        let element = match kind.status() {
            _ if kind.is_itemised() => continue,
            Status::Incomplete | Status::Interrupted if !missing.is_empty() => continue,
            Status::Nondeterministic | Status::Failed | Status::Vacuous => "failure",
            _ => "error",
        };
        let messages = Vec::from_iter(reasons.iter().map(|it| it.message.as_str()));
        cases.push((element, kind.status().name(), messages.join("\n")));
    }
    if !verdict.warnings().is_empty() {
        cases.push(("skipped", "warnings", verdict.warnings().join("\n")));
    }
    let untested = crate::ledger::notes(summary);
    if !untested.is_empty() {
        cases.push(("skipped", "untested", untested.join("\n")));
    }
    cases
}

/// Returns the child element of a scenario's test case, the failure that supplies its attributes,
/// and its text. Returns `None` if the scenario passed.
fn outcome<'a>(
    summary: &'a Summary,
    series: &'a RunSeries,
    scenario: &str,
    totals: &ScenarioTotals,
    again: &ReplayCommand,
) -> Option<(&'static str, &'a Failure, String)> {
    let of = |failures: &'a [Failure]| -> Vec<(&'a Failure, u64)> {
        let with_runs = |failure: &'a Failure| {
            let runs = *totals.failures.get(&failure.fingerprint)?;
            Some((series.first_run_in(scenario, failure), runs))
        };
        failures.iter().filter_map(with_runs).collect()
    };
    let is_known = |(failure, _): &(&Failure, u64)| {
        let scenario = scenario.to_owned();
        Failure {
            scenario,
            ..(*failure).clone()
        }
        .is_known(&summary.known)
    };
    let (known, failures): (Vec<_>, Vec<_>) = of(&summary.failures).into_iter().partition(is_known);
    let undecided = of(&summary.undecided);
    let element = match (failures.is_empty(), undecided.is_empty()) {
        (false, _) => "failure",
        (true, false) => "error",
        (true, true) => "skipped",
    };
    let all = [failures, undecided, known].concat();
    let (first, _) = all.first()?;
    let text: String = all
        .iter()
        .map(|(failure, runs)| {
            format!(
                "\n{} in {} of {}: {}\n{}\n",
                CHECKS.shown(&failure.check),
                runs,
                count(totals.runs, "run"),
                failure.message,
                again.replay_command(failure)
            )
        })
        .collect();
    Some((element, first, text))
}

/// Renders a whole sweep, with a verdict that follows from its runs alone.
#[cfg(test)]
pub(crate) fn summary(summary: &Summary, again: &ReplayCommand) -> String {
    let (verdict, series) = (SweepVerdict::of(summary), RunSeries::default());
    render(summary, &verdict, &series, again, SweepPart::Whole)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use crate::line::tests::line;
    use crate::record::Verdict;
    use crate::summary::ResourceUsage;
    use crate::tally::Tally;
    use crate::text::tests::{assert_contains, vacuity_of};

    #[test]
    fn scenario_is_one_case_that_lists_all_its_failures() {
        let mut tally = Tally::new();
        let bad = |scenario: &str, seed: u64, message: &str| {
            line(scenario, seed).ending_in(Verdict::Safety, "linearizability", message)
        };
        tally.add(&line("safety/stale-read", 0));
        tally.add(&bad("safety/stale-read", 1, "a stale <read>"));
        tally.add(&bad("safety/stale-read", 2, "a \"lost\" write"));
        tally.add(&bad("smoke/other", 3, "a stale <read>"));
        let unsure = line("smoke/unsure", 4).ending_in(
            Verdict::Inconclusive,
            "events",
            "the budget ran out",
        );
        tally.add(&unsure);
        tally.add(&line("smoke/well", 5));
        let cost = ResourceUsage {
            by_scenario: BTreeMap::from([("smoke/well".to_owned(), 0.25)]),
            ..ResourceUsage::default()
        };
        let mut summary = tally.finish(&BTreeMap::new(), cost, false);
        summary.failures[0].repro = Some("failures/x/repro.toml".to_owned());
        let mut known = summary.clone();
        known.known = vec![crate::known::tests::known(
            &known.failures[0].fingerprint,
            &[],
        )];
        known.known[0].runs = 2;
        let again = super::ReplayCommand {
            program: "synod".to_owned(),
            folder: "'my results'".to_owned(),
            scenarios: BTreeMap::from([("smoke/unsure".to_owned(), "my/unsure.toml".to_owned())]),
            options: " --bug b".to_owned(),
        };
        let known = super::summary(&known, &again);
        assert_contains(&known, "<skipped type=\"linearizability\"");
        assert_contains(&known, "failures=\"1\" errors=\"1\"");
        summary.vacuous = vec![vacuity_of("fault", "kill", None, 300)];
        let text = super::summary(&summary, &again);
        let expected = r#"<?xml version="1.0" encoding="UTF-8"?>
<testsuites name="synod" tests="5" failures="3" errors="1" time="0.250">
  <testsuite name="synod" tests="5" failures="3" errors="1" time="0.250">
    <properties><property name="verdict" value="failed"/></properties>
    <testcase classname="synod" name="safety/stale-read" time="0.000">
      <failure type="linearizability" message="a stale &lt;read&gt;">
linearizability in 1 of 3 runs: a stale &lt;read&gt;
synod replay 'my results'/failures/x/repro.toml

linearizability in 1 of 3 runs: a &quot;lost&quot; write
synod replay safety/stale-read --seed 2 --bug b
</failure>
    </testcase>
    <testcase classname="synod" name="smoke/other" time="0.000">
      <failure type="linearizability" message="a stale &lt;read&gt;">
linearizability in 1 of 1 run: a stale &lt;read&gt;
synod replay 'my results'/failures/x/repro.toml
</failure>
    </testcase>
    <testcase classname="synod" name="smoke/unsure" time="0.000">
      <error type="events" message="the budget ran out">
events in 1 of 1 run: the budget ran out
synod replay my/unsure.toml --seed 4 --bug b
</error>
    </testcase>
    <testcase classname="synod" name="smoke/well" time="0.250"/>
    <testcase classname="synod.vacuity" name="fault kill" time="0.000"><failure type="vacuous" message="fault `kill` was planned in 300 runs of all scenarios and never took effect (rate below 0.994 %)">fault `kill` was planned in 300 runs of all scenarios and never took effect (rate below 0.994 %)</failure></testcase>
  </testsuite>
</testsuites>
"#;
        assert_eq!(text, expected);
    }
}
