//! The options of `replay` that show replica states at one point of a run, or compare two runs.

use std::collections::BTreeMap;

use clap::Args;
use synod_check::trace::event_log::{Line, ReplicaState};
use synod_check::trace::packed_log::EventLog;
use synod_check::trace::replica_summary::STATE_FIELDS;
use synod_reports::table::count;

use crate::event_filter::{EventFilter, RunPoint, parse_run_point};
use crate::run_selector::RunSelector;

/// The number of lines shown from each run after they diverge.
const LINES: usize = 10;

/// The `--break`, `--state` and `--diff` options.
#[derive(Args, Clone, Debug, Default)]
pub struct InspectOptions {
    /// Stop the event log at the first line that contains this text, and show the replica states there
    #[arg(long = "break", env = "SYNOD_BREAK", value_name = "TEXT")]
    pub stop: Option<String>,
    /// Show the replica states at this time or after this event; with --from, show only the changes
    #[arg(long, env = "SYNOD_STATE", value_name = "TIME|#EVENT", value_parser = parse_run_point)]
    pub state: Option<RunPoint>,
    /// Show where the event log diverges from that of another seed of the same scenario, or of a
    /// reproducer file
    #[arg(long, env = "SYNOD_DIFF", value_name = "SEED|REPRO")]
    diff: Option<String>,
}

impl InspectOptions {
    /// Returns the event log up to and including the line that `--break` selects.
    ///
    /// # Errors
    /// Fails if no line contains the text.
    pub fn until_break(&self, event_log: &EventLog) -> Result<EventLog, String> {
        let Some(text) = &self.stop else {
            return Ok(event_log.clone());
        };
        match event_log
            .iter()
            .position(|line| line.text.contains(&text[..]))
        {
            Some(at) => Ok(event_log.prefix(at + 1)),
            None => Err(format!("no line of the event log contains `{text}`")),
        }
    }

    /// Returns the event log up to the point that `--break` or `--state` selects.
    pub(crate) fn until_stop(&self, log: &EventLog) -> Result<EventLog, String> {
        let log = self.until_break(log)?;
        Ok(self.state.map(|at| up_to(&log, at)).unwrap_or(log))
    }

    /// Formats the replica states that `--state` or `--break` request, if any.
    pub fn states(&self, event_log: &EventLog, narrow: &EventFilter) -> String {
        let (moment, lines) = match (self.state, &self.stop) {
            (Some(at), _) => {
                let lines = up_to(event_log, at);
                let is_over = lines.len() == event_log.len();
                let moment = if is_over {
                    "the end".to_owned()
                } else {
                    at.to_string()
                };
                (moment, lines)
            }
            (None, Some(_)) => {
                let last = event_log.last().map_or(0, |line| line.number);
                (format!("#{last}"), event_log.clone())
            }
            (None, None) => return String::new(),
        };
        let now = states(&lines);
        let since = narrow
            .from
            .filter(|_| self.state.is_some())
            .map(|from| (from, states(&up_to(event_log, from))));
        match since {
            None => {
                let shown = now
                    .iter()
                    .map(|(node, state)| format!("  {node} {}\n", describe(state)));
                format!("\nReplicas at {moment}:\n{}", shown.collect::<String>())
            }
            Some((from, before)) => {
                let shown = now.iter().map(|(node, state)| {
                    format!("  {node} {}\n", changed(before.get(node), state))
                });
                format!(
                    "\nChanges from {from} to {moment}:\n{}",
                    shown.collect::<String>()
                )
            }
        }
    }

    /// Returns the run that `--diff` names. A seed refers to the scenario of `which`.
    pub fn diff_target(&self, which: &RunSelector) -> Option<RunSelector> {
        let other = self.diff.as_ref()?;
        Some(match other.parse() {
            Ok(seed) => RunSelector {
                seed: Some(seed),
                ..which.clone()
            },
            Err(_) => RunSelector {
                target: other.clone(),
                seed: None,
            },
        })
    }
}

/// Describes where two event logs diverge, each given with its name.
///
/// Lines are compared with `is_same`.
pub fn describe_divergence(
    (first_name, first): (&str, impl Iterator<Item = Line>),
    (second_name, second): (&str, impl Iterator<Item = Line>),
    is_same: impl Fn(&Line, &Line) -> bool,
) -> String {
    let (mut first, mut second, mut same) = (first.peekable(), second.peekable(), 0);
    while let Some((a, b)) = first.peek().zip(second.peek())
        && is_same(a, b)
    {
        first.next();
        second.next();
        same += 1;
    }
    let first = Vec::from_iter(first.take(LINES));
    let second = Vec::from_iter(second.take(LINES));
    if first.is_empty() && second.is_empty() {
        return format!(
            "\nThe event logs are identical ({}).\n",
            count(same, "line")
        );
    }
    let continuation = |name: &str, lines: &[Line]| {
        let mut text = format!("{name}:\n");
        for line in lines {
            text.push_str(&format!("  {line}\n"));
        }
        if lines.is_empty() {
            text.push_str("  (end of the event log)\n");
        }
        text
    };
    let heading = match same {
        0 => "The runs diverge at the first line.".to_owned(),
        same => format!("The runs diverge after {}.", count(same, "equal line")),
    };
    format!(
        "\n{heading}\n{}{}",
        continuation(first_name, &first),
        continuation(second_name, &second)
    )
}

/// Returns the lines up to and including `bound`.
fn up_to(log: &EventLog, bound: RunPoint) -> EventLog {
    log.prefix(log.partition_point(&|line| !bound.is_before(line)))
}

/// Returns the last state of each replica.
fn states(log: &EventLog) -> BTreeMap<String, ReplicaState> {
    let mut last = BTreeMap::new();
    for state in log.iter().filter_map(|line| line.state) {
        last.insert(state.node.clone(), state);
    }
    last
}

fn describe(state: &ReplicaState) -> String {
    let known = STATE_FIELDS
        .iter()
        .zip(&state.aspects)
        .filter(|(_, value)| !value.is_empty());
    let fields = known.map(|(name, value)| format!("{name} {value}"));
    fields.collect::<Vec<_>>().join(", ")
}

fn changed(was: Option<&ReplicaState>, is: &ReplicaState) -> String {
    let none = Default::default();
    let before = was.map_or(&none, |was| &was.aspects);
    let each = STATE_FIELDS.iter().zip(before.iter().zip(&is.aspects));
    let changes = each
        .filter(|(_, (was, is))| was != is)
        .map(|(name, (was, is))| {
            let or_none = |text: &str| {
                if text.is_empty() {
                    "none".to_owned()
                } else {
                    text.to_owned()
                }
            };
            format!("{name} {} -> {}", or_none(was), or_none(is))
        });
    let changes = changes.collect::<Vec<_>>().join(", ");
    if changes.is_empty() {
        "has not changed".to_owned()
    } else {
        changes
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_adapter::time::Instant;
    use synod_check::trace::event_log::LogDepth;
    use synod_check::trace::tags::LineTags;

    fn line(number: u64, text: &str, state: Option<(&str, &str, &str)>) -> Line {
        let state = state.map(|(node, life, chosen)| ReplicaState {
            node: node.to_owned(),
            aspects: [life, "", "", "", "", chosen, ""].map(str::to_owned),
        });
        Line {
            depth: LogDepth::Story,
            time: Instant(number * 1_000_000),
            number,
            about: LineTags::default(),
            state,
            text: text.to_owned(),
        }
    }

    fn event_log() -> EventLog {
        EventLog::from_iter([
            line(1, "r1 is ready", Some(("r1", "up", ""))),
            line(2, "r2 is ready", Some(("r2", "up", ""))),
            line(3, "c1 invokes", None),
            line(4, "r1 commits", Some(("r1", "up", "7"))),
            line(5, "r2 is killed", Some(("r2", "down", ""))),
        ])
    }

    #[test]
    fn break_ends_the_log_at_the_first_match() {
        let look = InspectOptions {
            stop: Some("commits".to_owned()),
            ..InspectOptions::default()
        };
        let event_log = event_log();
        let upto = look.until_break(&event_log).expect("a line matches");
        assert_eq!(upto.len(), 4);
        assert_eq!(
            look.states(&upto, &EventFilter::default()),
            "\nReplicas at #4:\n  r1 status up, last committed 7\n  r2 status up\n"
        );
        let never = InspectOptions {
            stop: Some("rises".to_owned()),
            ..InspectOptions::default()
        };
        assert_eq!(
            never.until_break(&event_log),
            Err("no line of the event log contains `rises`".to_owned())
        );
    }

    #[test]
    fn state_shows_all_fields_or_the_changes_since_from() {
        let look = |state: &str| InspectOptions {
            state: Some(parse_run_point(state).expect("a bound")),
            ..InspectOptions::default()
        };
        let all = look("#2").states(&event_log(), &EventFilter::default());
        assert_eq!(all, "\nReplicas at #2:\n  r1 status up\n  r2 status up\n");
        let since = |from: &str| EventFilter {
            from: Some(parse_run_point(from).expect("a bound")),
            ..EventFilter::default()
        };
        assert_eq!(
            look("4500us").states(&event_log(), &since("#3")),
            "\nChanges from #3 to 0.004500 s:\n  r1 last committed none -> 7\n  r2 has not \
                         changed\n"
        );
        assert_eq!(
            InspectOptions::default().states(&event_log(), &since("#3")),
            ""
        );
    }

    #[test]
    fn logs_diverge_at_the_first_line_that_differs() {
        let (one, mut two) = (event_log(), Vec::from_iter(event_log().iter()));
        let same = describe_divergence(("a", one.iter()), ("b", one.iter()), Line::eq);
        assert_eq!(same, "\nThe event logs are identical (5 lines).\n");
        two.truncate(4);
        two[3].text = "r1 waits".to_owned();
        assert_eq!(
            describe_divergence(("a", one.iter()), ("b", two.into_iter()), Line::eq),
            "\nThe runs diverge after 3 equal lines.\na:\n  0.004000 #4 r1 commits\n  0.005000 #5 \
                         r2 is killed\nb:\n  0.004000 #4 r1 waits\n"
        );
    }
}
