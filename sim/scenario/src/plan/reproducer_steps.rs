//! Writes the steps and faults of a plan in reproducer syntax.

use std::fmt::Write;

use synod_linearizability::history::operation::{Action, Call};

use crate::client_step_form::SlotRange;
use crate::fault::{
    CrashTiming, Fault, LinkFault, MessageFault, MessageFilter, Partition, ReplicaTarget, Side,
    Trigger,
};
use crate::message_kinds::ANY;
use crate::plan::reproducer_values::{join, nodes, quoted, span, text, time, unit, word};
use crate::plan::{Expectation, ExpectedOutcome, HealScope, Step, Verb, When};
use crate::units::{Drift, Offset, Rate};

pub(super) fn script_step(out: &mut String, step: &Step) -> std::fmt::Result {
    writeln!(out, "\n[[step]]")?;
    // In a reproducer, a fault with `at` and `hold` but no `line` is read as a nemesis fault, which
    // does not wait for the previous step. So such a script step always gets a `line`.
    let needs_line = matches!(
        (&step.when, &step.verb),
        (When::At(_), Verb::Inject { hold: Some(_), .. })
    );
    if step.line > 0 || needs_line {
        writeln!(out, "line = {}", step.line)?;
    }
    match step.when {
        When::Next => {}
        When::After(after) => writeln!(out, "after = {}", span(after))?,
        When::At(at) => writeln!(out, "at = {}", time(at))?,
    }
    match &step.verb {
        Verb::Inject {
            number,
            fault,
            hold,
        } => {
            writeln!(out, "number = {}", number.0)?;
            if let Some(hold) = hold {
                writeln!(out, "hold = {}", span(*hold))?;
            }
            writeln!(out, "{}", format_fault(fault))
        }
        Verb::Heal(HealScope::All) => writeln!(out, "heal = \"all\""),
        Verb::Heal(HealScope::Network) => writeln!(out, "heal = \"network\""),
        Verb::Heal(HealScope::Disk) => writeln!(out, "heal = \"disk\""),
        Verb::Restart(who) => writeln!(out, "restart = {}", format_selector(who)),
        Verb::Resume(who) => writeln!(out, "resume = {}", format_selector(who)),
        Verb::Invoke {
            client,
            call: Call { key, action },
            expect,
            background,
        } => {
            write!(
                out,
                "invoke = {{ client = \"{client}\", key = {}",
                text(key)
            )?;
            match action {
                Action::Get => write!(out, ", op = \"get\"")?,
                Action::Delete => write!(out, ", op = \"delete\"")?,
                Action::Put(value) => write!(out, ", op = \"put\", value = {}", text(value))?,
                Action::Append(value) => write!(out, ", op = \"append\", value = {}", text(value))?,
                Action::Cas { expected, new } => {
                    write!(out, ", op = \"cas\", new = {}", text(new))?;
                    if let Some(old) = expected {
                        write!(out, ", old = {}", text(old))?;
                    }
                }
            }
            writeln!(
                out,
                ", expect = [{}], background = {background} }}",
                join(expect.iter().map(format_expected_outcome))
            )
        }
        Verb::Expect {
            what,
            within,
            throughout,
        } => {
            write!(out, "expect = {{ {}", expectation(what))?;
            if let Some(within) = within {
                write!(out, ", within = {}", span(*within))?;
            }
            if let Some(throughout) = throughout {
                write!(out, ", for = {}", span(*throughout))?;
            }
            writeln!(out, " }}")
        }
        Verb::Sleep(length) => writeln!(out, "sleep = {}", span(*length)),
    }
}

/// Formats a fault as a TOML key and value.
pub(super) fn format_fault(fault: &Fault) -> String {
    let value = match fault {
        Fault::Before(moment, fault) => return with_key(fault, &format_trigger(moment)),
        Fault::OnFiles(files, fault) => {
            return with_key(fault, &format!("files = {}", quoted(files)));
        }
        Fault::Burst(burst) => format!(
            "{{ operations = {}, concurrency = {}, hot = {} }}",
            burst.operations, burst.concurrency, burst.hot
        ),
        Fault::Partition(partition) => format_partition(partition),
        Fault::Links { from, to, fault } => {
            let more = match fault {
                LinkFault::Clog => String::new(),
                LinkFault::Slow(by) => format!(", by = {}", span(*by)),
            };
            format!(
                "{{ from = {}, to = {}{more} }}",
                format_selector(from),
                format_selector(to)
            )
        }
        Fault::Messages { aim, fault } => {
            let more = match fault {
                MessageFault::Lose(ppm) | MessageFault::Corrupt(ppm) => {
                    format!("rate = {}", unit::<Rate>((*ppm).into()))
                }
                MessageFault::Duplicate { ppm, later } => format!(
                    "rate = {}, later = {}",
                    unit::<Rate>((*ppm).into()),
                    span(*later)
                ),
                MessageFault::Delay(by) => format!("by = {}", span(*by)),
                MessageFault::HoldBack(until) => format!("until = {}", word(*until)),
            };
            format!("{{ {}, {more} }}", format_message_filter(aim))
        }
        Fault::Kill { who, boundary } => with_replicas(who, &format_crash_boundary(boundary)),
        Fault::PowerLoss {
            who,
            keep,
            boundary,
        } => with_replicas(
            who,
            &format!(
                "keep = {}, {}",
                word(*keep),
                format_crash_boundary(boundary)
            ),
        ),
        Fault::Reconfigure(change) => {
            let selectors = change
                .selectors()
                .map(|(key, who)| format!("{key} = {}", format_selector(who)));
            let flags = [("force", change.force), ("shut-down", change.shut_down)];
            let flags = flags
                .into_iter()
                .filter(|(_, is_set)| *is_set)
                .map(|(key, _)| format!("{key} = true"));
            format!("{{ {} }}", join(selectors.chain(flags)))
        }
        Fault::RaiseVersion(version) => version.to_string(),
        Fault::Campaign(who)
        | Fault::Snapshot(who)
        | Fault::Replace(who)
        | Fault::Reformat(who)
        | Fault::Upgrade(who)
        | Fault::Rollback(who)
        | Fault::Transfer(who)
        | Fault::Pause(who)
        | Fault::DiskFull(who)
        | Fault::DiskStall(who)
        | Fault::MisdirectedWrite(who)
        | Fault::Diverge(who)
        | Fault::DiskLoss(who) => {
            format!("{{ replicas = {} }}", format_selector(who))
        }
        Fault::Suspend(who) => with_replicas(who, "suspended = true"),
        Fault::SyncFailure { who, ppm }
        | Fault::WriteFailure { who, ppm }
        | Fault::ReadFailure { who, ppm } => {
            with_replicas(who, &format!("rate = {}", unit::<Rate>((*ppm).into())))
        }
        Fault::SlowDisk { who, by }
        | Fault::SlowCpu { who, by }
        | Fault::LateWrites { who, by } => with_replicas(who, &format!("by = {}", span(*by))),
        Fault::BitRot { who, spots } | Fault::SectorError { who, spots } => {
            let (sectors, files, tail) = (spots.sectors, quoted(&spots.files), spots.tail);
            with_replicas(
                who,
                &format!("sectors = {sectors}, files = {files}, tail = {tail}"),
            )
        }
        Fault::ClockJump { who, by } => {
            with_replicas(who, &format!("by = {}", unit::<Offset>(*by)))
        }
        Fault::ClockDrift { who, ppm } => {
            with_replicas(who, &format!("rate = {}", unit::<Drift>((*ppm).into())))
        }
    };
    format!("{} = {value}", fault.kind())
}

/// Formats a fault with one more `entry` in its table.
fn with_key(fault: &Fault, entry: &str) -> String {
    let text = format_fault(fault);
    let table = text
        .strip_suffix(" }")
        .expect("a fault is written as an inline table");
    format!("{table}, {entry} }}")
}

fn format_message_filter(aim: &MessageFilter) -> String {
    let nth = aim
        .nth
        .map_or_else(String::new, |nth| format!(", nth = {nth}"));
    format!(
        "from = {}, to = {}, kind = {}{nth}",
        format_selector(&aim.from),
        format_selector(&aim.to),
        format_kinds(&aim.kinds)
    )
}

fn format_kinds(kinds: &[String]) -> String {
    match kinds {
        [] => quoted(ANY),
        [only] => quoted(only),
        several => format!("[{}]", join(several.iter().map(|kind| quoted(kind)))),
    }
}

fn with_replicas(who: &ReplicaTarget, more: &str) -> String {
    format!("{{ replicas = {}, {more} }}", format_selector(who))
}

fn format_partition(partition: &Partition) -> String {
    match partition {
        Partition::Groups(sides) => format!("{{ groups = [{}] }}", join(sides.iter().map(side))),
        Partition::Cut {
            cut,
            order,
            clients,
        } => {
            let with = if clients.is_empty() {
                String::new()
            } else {
                let names = clients.iter().map(|client| format!("\"{client}\""));
                format!(", clients = [{}]", join(names))
            };
            format!(
                "{{ shape = {}, order = {}{with} }}",
                word(*cut),
                nodes(order)
            )
        }
    }
}

fn side(side: &Side) -> String {
    let mut members: Vec<String> = Vec::new();
    for who in &side.replicas {
        match who {
            ReplicaTarget::All => members.push("\"all\"".into()),
            ReplicaTarget::Leader => members.push("\"leader\"".into()),
            ReplicaTarget::Others => members.push("\"others\"".into()),
            ReplicaTarget::Follower => members.push("\"follower\"".into()),
            ReplicaTarget::Acknowledgers(_) => members.push("\"acknowledgers\"".into()),
            ReplicaTarget::Laggards(_) => members.push("\"laggards\"".into()),
            ReplicaTarget::LastHolder => members.push("\"last-holder\"".into()),
            ReplicaTarget::Voters | ReplicaTarget::Learners | ReplicaTarget::Spares => {
                members.push(format_selector(who))
            }
            ReplicaTarget::Nodes(nodes) => {
                members.extend(nodes.iter().map(|node| format!("\"{node}\"")))
            }
        }
    }
    members.extend(side.clients.iter().map(|client| format!("\"{client}\"")));
    format!("[{}]", members.join(", "))
}

fn format_selector(who: &ReplicaTarget) -> String {
    match who {
        ReplicaTarget::All => "\"all\"".into(),
        ReplicaTarget::Leader => "\"leader\"".into(),
        ReplicaTarget::Others => "\"others\"".into(),
        ReplicaTarget::Follower => "\"follower\"".into(),
        ReplicaTarget::Acknowledgers(_) => "\"acknowledgers\"".into(),
        ReplicaTarget::Laggards(_) => "\"laggards\"".into(),
        ReplicaTarget::LastHolder => "\"last-holder\"".into(),
        ReplicaTarget::Voters => "\"voters\"".into(),
        ReplicaTarget::Learners => "\"learners\"".into(),
        ReplicaTarget::Spares => "\"spares\"".into(),
        ReplicaTarget::Nodes(list) => nodes(list),
    }
}

/// Formats the keys that specify the point at which a process crashes.
fn format_crash_boundary(boundary: &CrashTiming) -> String {
    match boundary {
        CrashTiming::InRecovery { deaths } => {
            let boundary = word(CrashTiming::IN_RECOVERY);
            format!("boundary = {boundary}, deaths = {deaths}")
        }
        CrashTiming::Before(moment) => format_trigger(moment),
        other => format!("boundary = {}", word(other.clone())),
    }
}

fn format_trigger(moment: &Trigger) -> String {
    match moment {
        Trigger::Send(kinds) => format!("when = {{ sends = {} }}", format_kinds(kinds)),
        Trigger::Sync(file) => {
            let file = quoted(file);
            format!("when = {{ between = [\"write\", \"sync\"], file = {file} }}")
        }
        Trigger::Disk(work, file) if file.is_empty() => {
            format!("when = {{ disk = {} }}", word(*work))
        }
        Trigger::Disk(work, file) => {
            let file = quoted(file);
            format!("when = {{ disk = {}, file = {file} }}", word(*work))
        }
        Trigger::CompletesQuorum
        | Trigger::FirstAck
        | Trigger::ChangeProposed
        | Trigger::ChangeApplied => {
            format!("when = {{ moment = {} }}", word(moment.clone()))
        }
    }
}

fn format_expected_outcome(expected: &ExpectedOutcome) -> String {
    match expected {
        ExpectedOutcome::Ok => "\"ok\"".into(),
        ExpectedOutcome::Value(None) => "\"absent\"".into(),
        ExpectedOutcome::Value(Some(value)) => format!("{{ value = {} }}", text(value)),
        ExpectedOutcome::Timeout => "\"timeout\"".into(),
        ExpectedOutcome::Refused => "\"refused\"".into(),
        ExpectedOutcome::Mismatch => "\"mismatch\"".into(),
    }
}

fn expectation(what: &Expectation) -> String {
    match what {
        Expectation::Leader(who) => format!("leader = {}", format_selector(who)),
        Expectation::NoLeader(who) => format!("no-leader = {}", format_selector(who)),
        Expectation::CaughtUp(who) => format!("caught-up = {}", format_selector(who)),
        Expectation::Halted(who) => format!("halted = {}", format_selector(who)),
        Expectation::Ready(who) => format!("ready = {}", format_selector(who)),
        Expectation::Configuration(expected) => {
            let parts = [
                ("voters", expected.voters.as_ref().map(format_selector)),
                ("learners", expected.learners.as_ref().map(format_selector)),
                ("version", expected.version.map(|it| it.to_string())),
            ];
            join(
                parts
                    .into_iter()
                    .filter_map(|(key, value)| Some(format!("{key} = {}", value?))),
            )
        }
        Expectation::Operations(count) => format!("operations = {count}"),
        Expectation::Lag { node, slots } => {
            let slots = quoted(&SlotRange::format_range(*slots));
            format!("lag = {{ replica = \"{node}\", slots = {slots} }}")
        }
        Expectation::Value { key, is } => {
            let is = is
                .as_ref()
                .map_or_else(String::new, |is| format!(", is = {}", text(is)));
            format!("value = {{ key = {}{is} }}", text(key))
        }
    }
}
