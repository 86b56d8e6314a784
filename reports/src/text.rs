//! Renders a summary for a terminal.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::time::Duration;

use crate::Family;
use crate::aliases::{Aliases, CHECKS, COUNTERS, MESSAGES, SCENARIOS, run_name};
use crate::coverage::Coverage;
use crate::fault_entry::FaultEntry;
use crate::fingerprint::SYMPTOM_CAVEAT;
use crate::interval::upper95;
use crate::latency::LatencyPercentiles;
use crate::reach::is_reach_key;
use crate::record::{Deliveries, Verdict};
use crate::summary::{CHECK_ACTIVITY_ONE_IN, Summary, Vacuity};
use crate::table::{bytes, count, duration, grouped, rounded};
use crate::verdict::{Status, SweepVerdict};

/// Renders a sweep's result and failures in a few lines. `title` describes the sweep, such as "the
/// default suite, seeds 0..2000". The warnings of `verdict` are left to the caller.
pub fn render(summary: &Summary, verdict: &SweepVerdict, title: &str) -> String {
    let mut lines = vec![format!(
        "{} of {title}: {}{}",
        count(summary.runs, "run"),
        verdicts(summary),
        if summary.interrupted {
            " (interrupted)"
        } else {
            ""
        }
    )];
    for failure in summary.failures.iter().chain(&summary.undecided) {
        lines.push(format!(
            "  {}{} `{}` in {}, first {} [{}]",
            summary
                .status_of(failure)
                .map_or(String::new(), |it| format!("{}: ", it.name())),
            failure.class,
            CHECKS.shown(&failure.check),
            count(failure.count, "run"),
            run_name(&failure.scenario, failure.seed),
            failure.fingerprint
        ));
        let message = &failure.message;
        let shown = message.lines().take(3);
        lines.extend(shown.map(|text| format!("    {}", text.trim_end())));
        if failure.identity.cause.is_none() && summary.failures.contains(failure) {
            lines.push(format!("    {SYMPTOM_CAVEAT}"));
        }
    }
    lines.extend(
        summary
            .absent_failures()
            .iter()
            .map(|it| format!("  {}", it.describe())),
    );
    for known in &summary.known {
        lines.push(format!("  {}", known.describe()));
    }
    for vacuity in &summary.vacuous {
        lines.push(format!("  vacuous: {}", self::vacuity(vacuity)));
    }
    let notes = unavailable_notes(summary).into_iter();
    let notes = notes.chain(crate::ledger::notes(summary));
    lines.extend(notes.map(|note| format!("  {note}")));
    lines.push(format!(
        "  {} and {} in {} of CPU{}; {} repeated, {} nondeterministic; digest {}",
        count(summary.events, "event"),
        count(summary.client_operations, "client operation"),
        duration(summary.cpu_seconds),
        speed(summary.seeds_per_cpu_minute(), "seeds per CPU minute"),
        count(summary.determinism.checked, "run"),
        summary.determinism.mismatched,
        summary.digest
    ));
    if verdict.status() == Status::Passed && summary.residual_risk < 1.0 {
        lines.push(format!(
            "  failure rate per run: below {} % (95 % confidence)",
            rounded(summary.residual_risk * 100.0)
        ));
    }
    lines.push(format!("  verdict: {}", verdict.status().name()));
    lines.extend(
        verdict
            .reasons()
            .iter()
            .map(|it| format!("    {}", it.message)),
    );
    lines.join("\n") + "\n"
}

/// Returns a line for each missing input, with the checks that need it.
pub(crate) fn unavailable_notes(summary: &Summary) -> Vec<String> {
    let mut by_input: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for (check, input) in &summary.unavailable_checks {
        let checks = by_input.entry(missing_input(input)).or_default();
        checks.push(CHECKS.shown(check));
    }
    let note = |(input, checks): (_, Vec<_>)| {
        format!("not checked without {input}: {}", checks.join(", "))
    };
    by_input.into_iter().map(note).collect()
}

/// Translates a value of [`Summary::unavailable_checks`] into the name of the missing input.
pub(crate) fn missing_input(input: &str) -> &str {
    match input {
        "media" => "a disk reader",
        "facts" => "instrumentation events",
        "facts of ballots" => "ballot events",
        other => other,
    }
}

/// Renders the detailed totals of a sweep.
pub fn totals(summary: &Summary) -> String {
    let mut lines = vec![
        format!(
            "  {} messages delivered{}; {} audits; {} simulated",
            grouped(summary.messages_delivered),
            speed(summary.messages_per_cpu_second(), "per CPU second"),
            grouped(summary.audits),
            duration(summary.virtual_seconds),
        ),
        format!(
            "  {} of wall time; peak memory {} per process, {} per run",
            duration(summary.wall_seconds),
            summary
                .peak_rss_bytes
                .map_or_else(|| "unknown".to_owned(), bytes),
            bytes(summary.accounted_bytes_max),
        ),
    ];
    if !summary.operations.is_empty() {
        lines.push(format!("  answered: {}", answered(summary)));
    }
    if !summary.faults.is_empty() {
        lines.push(format!("  faults: {}", counts(&summary.faults, COUNTERS)));
    }
    let mut milestones = summary.milestones.clone();
    milestones.retain(|key, _| Family::of(key) != Family::LoggedError && !is_reach_key(key));
    if !milestones.is_empty() {
        lines.push(format!(
            "  milestones (runs): {}",
            counts(&milestones, COUNTERS)
        ));
    }
    if summary.first_answers.count > 0 {
        lines.push(format!(
            "  latency after the heal: first writes {}; later writes {}",
            waits(&summary.first_answers),
            waits(&summary.later_answers)
        ));
    }
    if !summary.checks.is_empty() {
        let times: BTreeMap<_, _> = summary
            .checks
            .iter()
            .map(|(name, checked)| (name.clone(), checked.times))
            .collect();
        lines.push(format!(
            "  comparisons per check: {}",
            counts(&times, CHECKS)
        ));
    }
    let undelivered = undelivered(&summary.deliveries);
    if !undelivered.is_empty() {
        lines.push(format!(
            "  never delivered (to a replica in this role): {}",
            undelivered.join(", ")
        ));
    }
    lines.join("\n") + "\n"
}

/// Formats an optional rate as a clause, such as `, 2,998 seeds per CPU minute`.
fn speed(rate: Option<f64>, unit: &str) -> String {
    rate.map(|rate| format!(", {} {unit}", rounded(rate)))
        .unwrap_or_default()
}

/// Formats the number of runs with each verdict, such as `1,998 pass, 2 safety`.
pub fn verdicts(summary: &Summary) -> String {
    let expected: u64 = summary
        .scenarios
        .values()
        .filter_map(|it| it.expected)
        .sum();
    let seen: Vec<String> = Verdict::ALL
        .into_iter()
        .map(|verdict| (verdict, summary.verdicts.of(verdict)))
        .filter(|(_, runs)| *runs > 0)
        .map(|(verdict, runs)| match verdict {
            Verdict::Pass if expected > 0 => format!(
                "{} pass ({} failed as expected)",
                grouped(runs),
                grouped(expected.min(runs))
            ),
            _ => format!("{} {}", grouped(runs), verdict.name()),
        })
        .collect();
    if seen.is_empty() {
        "nothing ran".to_owned()
    } else {
        seen.join(", ")
    }
}

/// Describes a sweep's coverage in a few lines. At most `most` uncovered pairs of faults are named.
pub fn coverage(coverage: &Coverage, most: usize) -> Vec<String> {
    let mut lines = Vec::new();
    let apart: Vec<String> = coverage
        .uncovered_fault_pairs()
        .map(|(one, other)| format!("{} + {}", COUNTERS.shown(one), COUNTERS.shown(other)))
        .collect();
    if coverage.pairs() > 0 {
        let shown = apart.len().min(most);
        let mut named = apart[..shown].join(", ");
        if shown < apart.len() {
            let _ = write!(named, " and {} more", grouped((apart.len() - shown) as u64));
        }
        lines.push(format!(
            "{} of {} pairs of faults and settings met in a run{}{named}",
            grouped((coverage.pairs() - apart.len()) as u64),
            grouped(coverage.pairs() as u64),
            if apart.is_empty() {
                ""
            } else {
                "; never together: "
            },
        ));
    }
    lines.extend(undelivered_notes(coverage));
    let states = &coverage.states;
    if states.runs > 0 {
        lines.push(format!(
            "{} abstract states ({} per 1,000 runs); {} seen in one run only, {} in two; an \
             estimated {} or more exist (Chao1)",
            grouped(states.distinct),
            grouped(states.per_thousand_runs),
            grouped(states.singletons),
            grouped(states.doubletons),
            grouped(states.chao1),
        ));
    }
    lines
}

/// Returns a line for each phase in which some role never received some type of message.
pub(crate) fn undelivered_notes(coverage: &Coverage) -> Vec<String> {
    let mut lines = Vec::new();
    for (phase, kinds) in &coverage.cells {
        let undelivered = undelivered(kinds);
        if !undelivered.is_empty() {
            lines.push(format!(
                "never delivered in {} (to a replica in this role): {}",
                phase_name(phase),
                undelivered.join(", ")
            ));
        }
    }
    lines
}

/// Translates a key of [`Coverage::cells`] into the name of the phase.
fn phase_name(phase: &str) -> &str {
    match phase {
        "chaos" => "the fault phase",
        "recovery" => "the recovery phase",
        "closing" => "the closing phase",
        other => other,
    }
}

/// Lists the message types that some role never received, such as `resign (leader)`. A type that no
/// replica received has no parentheses.
pub fn undelivered(deliveries: &BTreeMap<String, Deliveries>) -> Vec<String> {
    let kinds = deliveries.iter().filter_map(|(kind, by_role)| {
        let (kind, by_role) = (MESSAGES.shown(kind), by_role.by_role());
        let missing: Vec<_> = by_role
            .iter()
            .filter(|(_, times)| *times == 0)
            .map(|(role, _)| *role)
            .collect();
        match missing.len() {
            0 => None,
            all if all == by_role.len() => Some(kind.to_owned()),
            _ => Some(format!("{kind} ({})", missing.join(", "))),
        }
    });
    kinds.collect()
}

/// Formats latency percentiles, such as `p50 0.0610 s, p99 2.01 s, max 3.70 s`.
pub fn waits(waits: &LatencyPercentiles) -> String {
    let shown = |micros: u64| duration(Duration::from_micros(micros).as_secs_f64());
    format!(
        "p50 {}, p99 {}, max {}",
        shown(waits.p50),
        shown(waits.p99),
        shown(waits.max)
    )
}

/// Describes a vacuity in one sentence.
pub fn vacuity(vacuity: &Vacuity) -> String {
    let place = vacuity.scenario.as_deref().map_or_else(
        || "of all scenarios".to_owned(),
        |scenario| format!("of {}", SCENARIOS.shown(scenario)),
    );
    let rate = rounded(upper95(0, vacuity.runs) * 100.0);
    match vacuity.what.as_str() {
        "fault" if FaultEntry::is_key(&vacuity.name) => format!(
            "`{}` had no effect in any of {} {place} (rate below {rate} %)",
            vacuity.name,
            count(vacuity.runs, "run")
        ),
        "fault" => format!(
            "fault `{}` was planned in {} {place} and never took effect (rate below {rate} %)",
            COUNTERS.shown(&vacuity.name),
            count(vacuity.runs, "run")
        ),
        "check" => format!(
            "check `{}` was enabled in {} {place} but had input in at most 1 in {CHECK_ACTIVITY_ONE_IN}",
            CHECKS.shown(&vacuity.name),
            count(vacuity.runs, "run")
        ),
        "operation" => format!(
            "operation `{}` was invoked in {} {place} and always failed or timed out",
            vacuity.name,
            count(vacuity.runs, "run")
        ),
        what => format!(
            "{what} `{}` was reached in none of {} {place} (rate below {rate} %)",
            COUNTERS.shown(&vacuity.name),
            count(vacuity.runs, "run")
        ),
    }
}

/// Formats the answered and invoked operations of each kind, such as `cas 90 of 100, put 5 of 5`.
fn answered(summary: &Summary) -> String {
    let kinds: Vec<String> = summary
        .operations
        .iter()
        .map(|(kind, some)| {
            let [answered, sent] = [some.answered, some.sent].map(grouped);
            format!("{kind} {answered} of {sent}")
        })
        .collect();
    kinds.join(", ")
}

fn counts(counts: &BTreeMap<String, u64>, aliases: Aliases) -> String {
    let one =
        |(name, times): (&String, &u64)| format!("{} {}", aliases.shown(name), grouped(*times));
    Vec::from_iter(counts.iter().map(one)).join(", ")
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::line::tests::line;
    use crate::summary::ResourceUsage;
    use crate::tally::Tally;

    /// Returns the summary of three runs with one failure, for the renderers' tests.
    pub fn example() -> Summary {
        let mut tally = Tally::new();
        tally.add(&line("safety/stale-read", 0));
        let bad = line("safety/stale-read", 1).ending_in(
            Verdict::Safety,
            "linearizability",
            "key \"x\": read <2> & found 1",
        );
        tally.add(&bad);
        tally.add(&line("smoke/one", 2));
        let cost = ResourceUsage {
            cpu_seconds: 0.5,
            wall_seconds: 0.25,
            peak_rss_bytes: Some(12_345_678),
            by_scenario: BTreeMap::new(),
        };
        let mut summary = tally.finish(&BTreeMap::new(), cost, false);
        summary.failures[0].repro = Some("failures/x/repro.toml".to_owned());
        summary
    }

    pub(crate) fn vacuity_of(what: &str, name: &str, scenario: Option<&str>, runs: u64) -> Vacuity {
        Vacuity {
            what: what.to_owned(),
            name: name.to_owned(),
            scenario: scenario.map(str::to_owned),
            runs,
        }
    }

    #[track_caller]
    pub fn assert_contains(text: &str, part: &str) {
        assert!(text.contains(part), "{part:?} is not in:\n{text}");
    }

    pub fn rendered(summary: &Summary, title: &str) -> String {
        render(summary, &SweepVerdict::of(summary), title)
    }

    #[test]
    fn summary_shows_failures_and_totals() {
        let mut summary = example();
        let expected = format!(
            "3 runs of the default suite, seeds 0..3: 2 pass, 1 safety
  safety `linearizability` in 1 run, first safety/stale-read seed 1 [{}]
    key \"x\": read <2> & found 1
    only a symptom is known, so this fingerprint may cover several bugs
  300 events and 30 client operations in 0.500 s of CPU, 360 seeds per CPU minute; 0 runs \
             repeated, 0 nondeterministic; digest {}
  verdict: failed
    1 run failed
",
            summary.failures[0].fingerprint, summary.digest
        );
        assert_eq!(
            rendered(&summary, "the default suite, seeds 0..3"),
            expected
        );
        let expected = "  150 messages delivered, 300 per CPU second; 6 audits; 4.50 s simulated
  0.250 s of wall time; peak memory 12.3 MB per process, 1.00 kB per run
  answered: put 27 of 30
  faults: kill 6
  milestones (runs): leader-changed 3
  latency after the heal: first writes p50 0.00150 s, p99 0.00200 s, max 0.00200 s; \
             later writes p50 0.000400 s, p99 0.000400 s, max 0.000400 s
  comparisons per check: agreement 15
  never delivered (to a replica in this role): prepare (leader)
";
        assert_eq!(totals(&summary), expected);
        let risk = "failure rate per run";
        assert!(!rendered(&summary, "x").contains(risk), "a run failed");
        summary.failures.clear();
        (summary.verdicts.pass, summary.verdicts.safety) = (3, 0);
        assert!(rendered(&summary, "x").contains(risk));
        (summary.verdicts.pass, summary.verdicts.excused) = (0, 3);
        summary.residual_risk = 1.0;
        assert!(!rendered(&summary, "x").contains(risk), "no run passed");
    }

    #[test]
    fn checks_without_input_are_listed() {
        let mut summary = example();
        let unavailable_checks = [("ghost", "media"), ("agreement", "facts")];
        summary.unavailable_checks = unavailable_checks
            .map(|(check, lacks)| (check.to_owned(), lacks.to_owned()))
            .into();
        let text = rendered(&summary, "x");
        let line = "\n  not checked without a disk reader: reference-model\n  not checked without \
                    instrumentation events: agreement\n";
        assert_contains(&text, line);
    }

    #[test]
    fn coverage_lists_gaps() {
        let mut coverage = example().coverage;
        for (one, other) in [("clog", "kill"), ("clog", "pause"), ("kill", "pause")] {
            let met = coverage.fault_pairs.entry(one.to_owned()).or_default();
            met.insert(other.to_owned(), u64::from(other == "kill"));
        }
        coverage
            .fault_pairs
            .insert("pause".to_owned(), BTreeMap::new());
        assert_eq!(
            super::coverage(&coverage, 1),
            [
                "1 of 3 pairs of faults and settings met in a run; never together: clog + pause \
                 and 1 more",
                "never delivered in the fault phase (to a replica in this role): prepare (leader)",
                "4 abstract states (1,333 per 1,000 runs); 3 seen in one run only, 0 in two; an \
                 estimated 7 or more exist (Chao1)",
            ]
        );
        assert!(super::coverage(&Coverage::default(), 1).is_empty());
    }

    #[test]
    fn empty_sweep_reports_that_nothing_ran() {
        let nothing = Tally::new().finish(&BTreeMap::new(), ResourceUsage::default(), false);
        assert!(
            rendered(&nothing, "the default suite")
                .starts_with("0 runs of the default suite: nothing ran\n")
        );
    }

    #[test]
    fn vacuity_includes_a_bound_on_the_rate() {
        let fault = vacuity_of("fault", "bit-rot", Some("a"), 200);
        assert_eq!(
            vacuity(&fault),
            "fault `bit-rot` was planned in 200 runs of a and never took effect (rate below 1.49 %)"
        );
        let milestone = vacuity_of("milestone", "led", None, 200);
        assert_eq!(
            vacuity(&milestone),
            "milestone `led` was reached in none of 200 runs of all scenarios (rate below \
             1.49 %)"
        );
    }
}
