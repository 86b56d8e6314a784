//! Warns about the parts of a valid server file that have no effect, or probably not the intended one.

use std::collections::BTreeSet;

use serde::Deserialize;
use serde::de::IgnoredAny;
use synod_scenario::problem::Problem;
use toml::Spanned;
use toml::de::{DeTable, DeValue};

use super::name_keys;
use crate::server_file::placeholders::{OF_CLUSTER, OF_PEER, OTHERS, fill, names_in};
use crate::server_file::{FaultClass, KeyPaths, ServerFile};

/// Returns the warnings about `file`, whose source is `text`.
pub(crate) fn warnings(file: &ServerFile, text: &str) -> Vec<Problem> {
    let mut warnings = ignored_values(text);
    warnings.extend(unused_disk_faults(file, text));
    warnings.extend(unused_placeholders(file));
    warnings.extend(unfilled_placeholders(text));
    warnings.extend(broken_json(text));
    if let Some([old, _]) = file.upgrade.values().next()
        && !file.survives_restarts()
    {
        let title = "no run has an `upgrade`, because that kills the server";
        let help = "add \"kill\" to `tolerates`";
        warnings.push(Problem::at(old.place(), title, "has no effect", help));
    }
    name_keys(warnings, text)
}

fn unused_placeholders(file: &ServerFile) -> Vec<Problem> {
    let pairs = file.pairs().flat_map(|it| it.1);
    let templates = (file.commands().chain(pairs).chain(&file.peer))
        .chain(file.env.values())
        .chain(file.files.values());
    let texts = templates.map(|it| &**it).chain(file.files.keys());
    let used = BTreeSet::from_iter(texts.flat_map(|it| names_in(it)));
    let options = file.options.iter().filter(|it| !used.contains(it.0));
    let peer = (file.peer.iter()).filter(|_| !used.contains("peers") && !used.contains(OTHERS));
    options
        .map(|(name, values)| (values.place(), format!("{{{name}}}")))
        .chain(peer.map(|it| (it.place(), "{peers} or {others}".to_owned())))
        .map(|(place, name)| {
            let help = "put it into a command, a file or `env`";
            Problem::at(place, format!("nothing uses {name}"), "has no effect", help)
        })
        .collect()
}

fn unfilled_placeholders(text: &str) -> Vec<Problem> {
    let (keys, known) = (
        KeyPaths::of(text),
        [OF_CLUSTER, OF_PEER, &["key", "value"]].concat(),
    );
    let values = ["options", "client.headers"]
        .into_iter()
        .flat_map(|it| keys.below(it));
    let warning = |(place, _): &(std::ops::Range<usize>, String)| {
        let mut names = names_in(&text[place.clone()]).into_iter();
        let name = names.find(|it| known.contains(&it.as_str()))?;
        let title = format!("{{{name}}} is not filled in here");
        Some(Problem::at(
            place.clone(),
            title,
            "stays as it is",
            "write its value",
        ))
    };
    values.filter_map(warning).collect()
}

/// Warns about each body of a request that begins as a JSON object, but is none.
fn broken_json(text: &str) -> Vec<Problem> {
    let keys = KeyPaths::of(text);
    let warning = |(place, _): &(std::ops::Range<usize>, String)| {
        let value = toml::de::ValueDeserializer::parse(&text[place.clone()]).ok()?;
        let body = fill(&String::deserialize(value).ok()?, |_| "0".to_owned());
        body.trim_start()
            .strip_prefix('{')?
            .trim_start()
            .strip_prefix('"')?;
        let mut documents = serde_json::Deserializer::from_str(&body).into_iter::<IgnoredAny>();
        let error = documents.find_map(Result::err)?.to_string();
        Some(Problem::at(
            place.clone(),
            "the body is not valid JSON",
            error,
            "check its quotes and braces",
        ))
    };
    let bodies = keys.below("client").filter(|it| it.1.ends_with(".body"));
    bodies.filter_map(warning).collect()
}

/// Warns about each list in the valid file `text` of which only two values count.
fn ignored_values(text: &str) -> Vec<Problem> {
    let file = DeTable::parse(text)
        .map(Spanned::into_inner)
        .unwrap_or_default();
    let tables = ["first", "join", "upgrade"]
        .into_iter()
        .filter_map(|key| file.get(key)?.get_ref().as_table());
    let pairs = tables
        .flatten()
        .map(|(key, value)| (&**key.get_ref(), value, "write [first, second]"));
    let sizes = "write only the fewest and the most replicas, such as [1, 5]";
    let replicas = file.get("replicas").map(|value| ("replicas", value, sizes));
    let warning = |(key, value, help): (&str, &Spanned<DeValue<'_>>, &str)| {
        let third = value.get_ref().as_array()?.get(2)?;
        let title = format!("`{key}` has more than two values");
        Some(Problem::at(
            third.span(),
            title,
            "the rest is ignored",
            help,
        ))
    };
    replicas
        .into_iter()
        .chain(pairs)
        .filter_map(warning)
        .collect()
}

/// Warns about the disk faults that `file`, whose valid source is `text`, mentions in vain.
fn unused_disk_faults(file: &ServerFile, text: &str) -> Vec<Problem> {
    use FaultClass::{BitRot, Corruption, DiskError, DiskFull, DiskLoss, StaleDisk};
    let table = DeTable::parse(text)
        .map(Spanned::into_inner)
        .unwrap_or_default();
    let tolerates = |classes: &[FaultClass]| classes.iter().any(|it| file.tolerates.contains(it));
    let most = file.replicas.as_ref().map_or(5, |range| range[1]);
    let needs_all = file
        .quorums(most)
        .iter()
        .all(|it| it.len() == usize::from(most));
    [
        (
            needs_all && tolerates(&[BitRot, Corruption, DiskLoss, StaleDisk]),
            "tolerates",
            "the default suite corrupts or loses no disk, because the cluster needs every replica",
            "write a scenario with `nemesis.budget = \"none\"`",
        ),
        (
            !file.disk_fault_assertions.is_empty()
                && !tolerates(&[BitRot, Corruption, DiskError, DiskFull, DiskLoss]),
            "disk-fault-assertions",
            "no disk fault can excuse an assertion",
            "add a disk fault to `tolerates`",
        ),
    ]
    .into_iter()
    .filter(|it| it.0)
    .filter_map(|(_, key, title, help)| {
        Some(Problem::at(
            table.get(key)?.span(),
            title,
            "has no effect",
            help,
        ))
    })
    .collect()
}
