//! Carries the settings for which the released scenario and plan have no field.
//!
//! They cross the facade as TOML, in the entry [`LATER_KEYS`] of `own`, such as `"knobs" = { "chance" = "5%" }`.
//! On the way back, that text is loaded first, and the released fields then overwrite their part of the
//! result. A program's edits therefore take effect, and a new setting needs no code here.

use synod_adapter::assert::internal::knobs;
use toml::de::{DeTable, DeValue};

use super::form::*;
use crate::internal::model::Scenario;
use crate::internal::plan::reproducer_values::{join, quoted};
use crate::internal::{View, form, kinds};
use crate::knobs::KnobKey;
use crate::problem::Source;
use crate::steps::Extent;

/// The name of the entry of `own`.
pub const LATER_KEYS: &str = "*";

/// Returns the TOML of the later settings in `document`.
pub(crate) fn later_keys(document: &DeTable<'_>) -> String {
    let mut text = String::new();
    for (name, value) in document {
        let (name, value) = (&**name.get_ref(), value.get_ref());
        let fields = match name {
            "cluster" => ClusterForm::FIELDS,
            "engine" => EngineForm::FIELDS,
            "network" => NetworkForm::FIELDS,
            "disk" => DiskForm::FIELDS,
            "clock" => ClockForm::FIELDS,
            "workload" => WorkloadForm::FIELDS,
            "heal" => HealForm::FIELDS,
            "checks" => ChecksForm::FIELDS,
            "end" => EndForm::FIELDS,
            "format" | "extends" | "title" | "why" | "weight" | "swarm" | "adaptive"
            | "strategy" | "longer" | "subject" | "step" | "override" | "nemesis" | "condition"
            | "layer" | "repro" => continue,
            _ => {
                text += &format!("{}\n", entry(name, value));
                continue;
            }
        };
        for (key, value) in value.as_table().into_iter().flatten() {
            let key = &**key.get_ref();
            // The keys of the setup appear as steps, and `sometimes` among the milestones.
            let is_setup = || {
                kinds::added_keys!("cluster")
                    .iter()
                    .any(|it| name == "cluster" && it.name == key)
            };
            if !(fields.contains(&&*key.replace('-', "_")) || key == "sometimes" || is_setup()) {
                text += &format!("{name}.{}\n", entry(key, value.get_ref()));
            }
        }
    }
    text
}

fn entry(key: &str, value: &DeValue<'_>) -> String {
    format!("{} = {}", quoted(key), inline(value))
}

fn inline(value: &DeValue<'_>) -> String {
    match value {
        DeValue::String(text) => quoted(text),
        DeValue::Integer(number) => number.to_string(),
        DeValue::Float(number) => number.to_string(),
        DeValue::Boolean(flag) => flag.to_string(),
        DeValue::Datetime(time) => time.to_string(),
        DeValue::Array(list) => format!("[{}]", join(list.iter().map(|it| inline(it.get_ref())))),
        DeValue::Table(table) => {
            let entries = table
                .iter()
                .map(|(key, value)| entry(key.get_ref(), value.get_ref()));
            format!("{{ {} }}", join(entries))
        }
    }
}

/// Returns the knob and its values, if `key` and `text` are an entry of `own` such as `knobs.window.r2` and `1, 4`.
pub(super) fn knob_entry(key: &str, text: &str) -> Option<(KnobKey, Vec<u64>)> {
    let key = key.strip_prefix("knobs.")?;
    let (name, replica) = key.split_once('.').unwrap_or((key, ""));
    let knob = knobs().iter().find(|knob| knob.name == name)?;
    let values = text.split(", ").flat_map(str::parse).collect();
    Some(((knob.name, crate::select::node(replica)), values))
}

/// Returns a scenario that has only the settings in `text`.
///
/// # Panics
/// Panics if a program has replaced the entry by text that does not load.
pub(super) fn load(text: &str) -> Scenario {
    let file = DeTable::parse(text).ok().and_then(|mut document| {
        // The first load has warned about the knobs that this leaves out.
        let values = crate::knobs::take_values(document.get_mut(), &mut Vec::new());
        let mut file = form::FileForm::read(document).ok()?;
        file.knobs.values = values;
        Some(file)
    });
    let file =
        file.unwrap_or_else(|| panic!("the entry `{LATER_KEYS}` of `own` is invalid: {text}"));
    let (mut scenario, _) = crate::check::checked("", file, &Source::new("", text), Extent::Part);
    text.clone_into(&mut scenario.later_keys);
    scenario
}
