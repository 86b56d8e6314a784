//! Writes the steps and faults of a plan in reproducer syntax.

use std::fmt::Write;

use synod_adapter::workload::OpaqueCall;
use synod_linearizability::history::operation::{Action, Call};

use crate::fault::{CrashTiming, Fault, Partition, ReplicaTarget, Side};
use crate::fault_spec::{FaultSpec, Value};
use crate::key_types::ValueKind;
use crate::plan::reproducer_values::{join, message_kinds, nodes, quoted, span, text, time, word};
use crate::plan::{ExpectedOutcome, Step, Verb, When};

pub(super) fn write_step(out: &mut String, step: &Step) -> std::fmt::Result {
    let hold = match &step.verb {
        Verb::Inject { hold, .. } => *hold,
        Verb::Invoke { route, .. } => route.as_ref().and_then(|route| route.hold),
        _ => None,
    };
    writeln!(out, "\n[[step]]")?;
    // In a reproducer, a fault with `at` and `hold` but no `line` is read as a nemesis fault, which
    // does not wait for the previous step. So such a script step always gets a `line`.
    let needs_line = matches!(step.when, When::At(_)) && hold.is_some();
    if step.line > 0 || needs_line {
        writeln!(out, "line = {}", step.line)?;
    }
    match step.when {
        When::Next => {}
        When::After(after) => writeln!(out, "after = {}", span(after))?,
        When::At(at) => writeln!(out, "at = {}", time(at))?,
    }
    if let Some((number, _)) = step.verb.fault() {
        writeln!(out, "number = {}", number.0)?;
    }
    if let Some(hold) = hold {
        writeln!(out, "hold = {}", span(hold))?;
    }
    match &step.verb {
        Verb::Inject { fault, .. } => writeln!(out, "{}", format_fault(fault)),
        Verb::Heal(scope) => writeln!(out, "heal = {}", word(*scope)),
        Verb::Restart(who) => writeln!(out, "restart = {}", format_selector(who)),
        Verb::Resume(who) => writeln!(out, "resume = {}", format_selector(who)),
        Verb::Invoke {
            client,
            call,
            expect,
            background,
            route,
        } => {
            write!(
                out,
                "invoke = {{ client = \"{client}\", {}",
                format_call(call)
            )?;
            for entry in route.iter().flat_map(|it| format_entries(&it.fault.spec)) {
                write!(out, ", {entry}")?;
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
            write!(out, "expect = {{ {}", what.to_toml())?;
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

/// Formats the keys of an `invoke` that describe its operation.
fn format_call(call: &Call) -> String {
    if let Some(operation) = OpaqueCall::of(call).map(OpaqueCall::operation) {
        let value = text(&operation.bytes.into());
        return format!("op = \"{}\", value = {value}", operation.kind.name());
    }
    let arguments = match &call.action {
        Action::Get | Action::Delete => String::new(),
        Action::Put(value) | Action::Append(value) => format!(", value = {}", text(value)),
        Action::Cas { expected, new } => {
            let old = expected
                .as_ref()
                .map(|old| format!(", old = {}", text(old)));
            format!(", new = {}{}", text(new), old.unwrap_or_default())
        }
    };
    let (key, op) = (text(&call.key), Action::KINDS[call.action.kind()]);
    format!("key = {key}, op = \"{op}\"{arguments}")
}

/// Formats a fault as a TOML key and value.
pub(super) fn format_fault(fault: &Fault) -> String {
    let spec = &fault.spec;
    let mut entries = format_entries(spec);
    entries.extend(fault.when.as_ref().map(|when| when.to_toml()));
    match &spec.values[..] {
        [(_, value)] if spec.kind.keys().is_empty() => {
            format!(
                "{} = {}",
                fault.kind(),
                format_value(spec.kind.key.kind, value)
            )
        }
        _ => format!("{} = {{ {} }}", fault.kind(), entries.join(", ")),
    }
}

/// Formats each key of a fault with its value.
pub(crate) fn format_entries(spec: &FaultSpec) -> Vec<String> {
    let entry = |(name, value): &(&str, Value)| {
        let key = spec.kind.keys().iter().find(|key| key.name == *name);
        let text = format_value(key.unwrap_or(&spec.kind.key).kind, value);
        match value {
            Value::Partition(_) | Value::Timing(_) => text,
            Value::Replicas(_) if *name == "replica" => {
                format!("{name} = {}", text.trim_matches(['[', ']']))
            }
            _ => format!("{name} = {text}"),
        }
    };
    spec.values.iter().map(entry).collect()
}

fn format_value(kind: ValueKind, value: &Value) -> String {
    match (value, kind) {
        (Value::Number(number), ValueKind::Quantity(unit)) if !unit.bare => {
            quoted(&(unit.show)(i64::try_from(*number).unwrap_or(i64::MAX)))
        }
        (Value::Number(number), _) => number.to_string(),
        (Value::Flag(flag), _) => flag.to_string(),
        (Value::Word(word), _) => quoted(word),
        (Value::Text(text), _) => quoted(text),
        (Value::Names(kinds), _) => message_kinds(kinds),
        (Value::Replicas(who), _) => format_selector(who),
        (Value::Partition(partition), _) => format_partition(partition),
        (Value::Timing(boundary), _) => format_crash_boundary(boundary),
    }
}

fn format_partition(partition: &Partition) -> String {
    match partition {
        Partition::Groups { sides, is_one_way } => {
            let shape = if *is_one_way {
                "shape = \"one-way\", "
            } else {
                ""
            };
            format!("{shape}groups = [{}]", join(sides.iter().map(side)))
        }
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
            format!("shape = {}, order = {}{with}", word(*cut), nodes(order))
        }
    }
}

fn side(side: &Side) -> String {
    let mut members: Vec<String> = Vec::new();
    for who in &side.replicas {
        match who {
            ReplicaTarget::Nodes(nodes) => {
                members.extend(nodes.iter().map(|node| format!("\"{node}\"")))
            }
            role => members.push(format_selector(role)),
        }
    }
    members.extend(side.clients.iter().map(|client| format!("\"{client}\"")));
    format!("[{}]", members.join(", "))
}

pub(crate) fn format_selector(who: &ReplicaTarget) -> String {
    match who {
        ReplicaTarget::Triggered => "\"triggered\"".into(),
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
        CrashTiming::Before(trigger) => trigger.to_toml(),
        other => format!("boundary = {}", word(other.clone())),
    }
}

fn format_expected_outcome(expected: &ExpectedOutcome) -> String {
    match expected {
        ExpectedOutcome::Value(Some(value)) => format!("{{ value = {} }}", text(value)),
        other => word(other.clone()),
    }
}
