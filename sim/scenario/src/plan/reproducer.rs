//! Writes a plan as a reproducer: a scenario file in which every value is fixed. Loading and
//! expanding that file gives the same plan again.
//!
//! Reproducers store a [`fingerprint`] of this text. Any change to the keys, their order or their
//! formatting makes existing reproducers appear edited.

use std::fmt::{Display, Write};

use synod_adapter::catalog;
use synod_adapter::settings::EngineSettings;
use synod_reports::aliases::{CHECKS, SCENARIOS};

use crate::choices::crash_point::CrashPoint;
use crate::choices::overrides::{
    DiskOpSelector, DiskOverride, MessageOverride, MessageSelector, Override,
};
use crate::choices::{Branch, Strategy};
use crate::fault::FaultBudget;
use crate::form::{DiskForm, EngineForm, NetworkForm, Repro, WorkloadForm};
use crate::plan::reproducer_steps::{format_fault, write_step};
use crate::plan::reproducer_values::{join, quoted, span, time, unit, word};
use crate::plan::{Plan, TimedFault};
use crate::settings::{checks, clock, cluster, phases};
use crate::units::Size;

/// Returns the reproducer of a plan, with a generated `title` and `why`.
pub fn to_toml(plan: &Plan, repro: &Repro) -> String {
    let title = format!(
        "{} with seed {}",
        SCENARIOS.shown(&plan.scenario),
        plan.seed
    );
    let why = repro.check.as_ref().map_or_else(
        || "The plan generated from this seed, with every value fixed.".to_owned(),
        |check| {
            format!(
                "A run of this plan failed the `{}` check.",
                CHECKS.shown(check)
            )
        },
    );
    to_toml_titled(plan, repro, &title, &why)
}

/// Returns the reproducer of a plan, with the given `title` and `why`.
pub fn to_toml_titled(plan: &Plan, repro: &Repro, title: &str, why: &str) -> String {
    let mut out = String::with_capacity(4096);
    write(&mut out, plan, repro, [title, why]).expect("writing to a string cannot fail");
    out
}

/// Returns a hash of the plan, the engine, the injected bug and the enabled checks.
///
/// A reproducer stores it as `repro.plan`, so that a replay can detect an edited file. It ignores
/// the file's `title`, `why`, comments and line numbers, and the recorded outcome.
pub fn fingerprint(plan: &Plan, repro: &Repro) -> String {
    let bare = Repro {
        check: None,
        digest: None,
        build: None,
        ..repro.clone()
    };
    // Released reproducers store the hash of this exact wording, so never change it.
    let title = format!("{} with seed {}", plan.scenario, plan.seed);
    let why = "The plan that this seed draws, with everything pinned.";
    let text = to_toml_titled(&plan.clone().without_lines(), &bare, &title, why);
    let hash = xxhash_rust::xxh3::xxh3_64(text.as_bytes());
    format!("{hash:016x}")
}

fn write(
    out: &mut String,
    plan: &Plan,
    repro: &Repro,
    [title, why]: [&str; 2],
) -> std::fmt::Result {
    writeln!(out, "format = 1")?;
    writeln!(out, "title = {}\nwhy = {}", quoted(title), quoted(why))?;

    if plan.strategy != Strategy::default() {
        writeln!(out, "strategy = {}", word(plan.strategy))?;
    }

    writeln!(
        out,
        "\n[repro]\nscenario = {}\nseed = {}",
        quoted(&plan.scenario),
        plan.seed
    )?;
    for (key, value) in [
        ("subject", &repro.subject),
        ("bug", &repro.bug),
        ("checks", &repro.checks),
        ("check", &repro.check),
        ("digest", &repro.digest),
        ("build", &repro.build),
    ] {
        if let Some(value) = value {
            writeln!(out, "{key} = {}", quoted(value))?;
        }
    }
    if repro.digest.is_some() {
        writeln!(out, "plan = {}", quoted(&fingerprint(plan, repro)))?;
        let subject = repro.subject.as_deref().and_then(catalog::find);
        if let Some(runner) = subject.and_then(|subject| subject.runner()) {
            for (key, value) in runner.provenance() {
                writeln!(out, "{key} = {}", quoted(value))?;
            }
        } else if let Some(command) = subject.and_then(|subject| subject.command()) {
            writeln!(out, "exec = {}", quoted(command))?;
        }
    }
    if let Some(only) = &repro.only {
        writeln!(
            out,
            "only = [{}]",
            join(only.iter().map(|name| quoted(name)))
        )?;
    }
    if !plan.branches.is_empty() {
        let branches = plan.branches.iter();
        let shown =
            branches.map(|Branch { event, salt }| format!("{{ event = {event}, salt = {salt} }}"));
        writeln!(out, "branches = [{}]", join(shown))?;
    }
    if !plan.crash_points.is_empty() {
        writeln!(
            out,
            "strikes = [{}]",
            join(plan.crash_points.iter().map(format_crash_point))
        )?;
    }
    write_settings(out, plan)?;
    WorkloadForm::write(out, &plan.workload)?;

    if plan.budget != FaultBudget::Survivable {
        writeln!(out, "\n[nemesis]\nbudget = {}", word(plan.budget))?;
    }
    phases::write_heal(out, plan)?;
    checks::write(out, plan)?;
    phases::write_end(out, plan)?;

    for entry in &plan.overrides {
        write_override(out, entry)?;
    }
    for step in &plan.script {
        write_step(out, step)?;
    }
    for TimedFault {
        number,
        at,
        hold,
        fault,
    } in &plan.nemesis
    {
        writeln!(
            out,
            "\n[[step]]\nnumber = {}\nat = {}\nhold = {}\n{}",
            number.0,
            time(*at),
            span(*hold),
            format_fault(fault)
        )?;
    }
    Ok(())
}

fn format_crash_point(crash_point: &CrashPoint) -> String {
    let CrashPoint {
        event,
        replica,
        after,
        by,
        keep,
    } = crash_point;
    let by = quoted(by.name());
    let keep = join(keep.iter().map(|part| quoted(&part.to_string())));
    format!(
        "{{ event = {event}, replica = {replica}, after = {after}, by = {by}, keep = [{keep}] }}"
    )
}

fn write_settings(out: &mut String, plan: &Plan) -> std::fmt::Result {
    let knobs = &plan.cluster.knobs;
    cluster::write(out, plan)?;
    EngineForm::write(out, knobs)?;
    crate::knobs::write(out, &plan.knobs)?;
    if !knobs.own.is_empty() {
        writeln!(out, "\n[subject]")?;
    }
    for (name, value) in &knobs.own {
        writeln!(out, "{name} = {}", quoted(value))?;
    }

    NetworkForm::write(out, &plan.network)?;
    DiskForm::write(out, &plan.disk)?;
    if knobs.block != EngineSettings::default().block {
        writeln!(out, "block = {}", unit::<Size>(knobs.block.into()))?;
    }

    clock::write(out, plan)
}

fn write_override(out: &mut String, entry: &Override) -> std::fmt::Result {
    writeln!(out, "\n[[override]]")?;
    match entry {
        Override::Message(name, passage) => {
            let MessageSelector {
                from,
                to,
                kind,
                slot,
                nth,
            } = name;
            write!(out, "message = {{ from = \"{from}\", to = \"{to}\"")?;
            if let Some(kind) = kind {
                write!(out, ", kind = {}", quoted(kind))?;
            }
            if let Some(slot) = slot {
                write!(out, ", slot = {slot}")?;
            }
            writeln!(out, ", nth = {nth} }}")?;
            let MessageOverride {
                intact,
                lost,
                delay,
                copy_after,
                damage,
            } = *passage;
            write_optional(out, "intact", intact.then_some(true))?;
            write_optional(out, "lost", lost)?;
            write_optional(out, "delay", delay.map(span))?;
            write_optional(out, "copy-after", copy_after.map(span))?;
            write_optional(out, "damage", damage)
        }
        Override::Disk(name, treatment) => {
            let DiskOpSelector {
                node,
                operation,
                nth,
            } = name;
            writeln!(
                out,
                "disk = {{ replica = \"{node}\", op = {}, nth = {nth} }}",
                word(*operation)
            )?;
            let DiskOverride { takes, fails } = *treatment;
            write_optional(out, "takes", takes.map(span))?;
            write_optional(out, "fails", fails)
        }
    }
}

/// Writes `name = value`, or nothing if the value is `None`.
pub(crate) fn write_optional(
    out: &mut String,
    name: &str,
    value: Option<impl Display>,
) -> std::fmt::Result {
    value.map_or(Ok(()), |value| writeln!(out, "{name} = {value}"))
}
