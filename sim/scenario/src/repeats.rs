//! Unrolls the steps that have `repeat`, `each` or `steps` into plain steps.
//!
//! This runs on the document, before its keys are validated. A plan has only plain steps, so a reproducer and the
//! shrinker need nothing of their own: to drop a step is to reduce a count.

use synod_adapter::ids::{FaultNumber, Node, REPLICAS_MAX};
use toml::Spanned;
use toml::de::{DeArray, DeTable, DeValue};

use crate::deserializer::{deserialize, take};
use crate::fault_template::Toml;
use crate::problem::Problem;
use crate::select::ReplicaSelection;
use crate::units::Count;
use crate::value::Ranged;

/// The key that lists replicas, and the word that stands for the current one.
const EACH: &str = "each";
/// The keys that no unrolled step has.
pub(crate) const KEYS: [&str; 3] = ["repeat", EACH, "steps"];

/// A condition under which a seed has an unrolled step.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Turn {
    /// The cluster has this replica, which `each = "all"` has selected.
    Replica(Node),
    /// The count that is drawn for a `repeat` is above `round`.
    Round {
        /// Tells the script's `repeat` keys apart.
        key: usize,
        /// The value of the key.
        count: Ranged<Count>,
        /// The number of earlier rounds.
        round: i64,
    },
}

/// Returns the size of the smallest cluster that has a step with these `turns`.
pub(crate) fn least_replicas(turns: &[Turn]) -> u8 {
    let size = |turn: &Turn| match turn {
        Turn::Replica(node) => node.0 + 1,
        Turn::Round { .. } => 0,
    };
    turns.iter().map(size).max().unwrap_or(0)
}

/// Plain steps, each with its conditions.
type Unrolled<'i> = Vec<(Toml<'i>, Vec<Turn>)>;

/// Replaces the script of `document` by plain steps. Returns the conditions of each.
pub(crate) fn unroll(document: &mut DeTable<'_>) -> Result<Vec<Vec<Turn>>, Problem> {
    let Some(DeValue::Array(script)) = document.get_mut("step").map(Spanned::get_mut) else {
        return Ok(Vec::new());
    };
    let (steps, turns): (Vec<_>, _) = unroll_list(script, &mut 0)?.into_iter().unzip();
    *script = steps.into_iter().collect();
    Ok(turns)
}

/// `keys` counts the `repeat` keys so far.
fn unroll_list<'i>(steps: &DeArray<'i>, keys: &mut usize) -> Result<Unrolled<'i>, Problem> {
    let mut all = Vec::new();
    for step in steps {
        all.extend(unroll_step(step.clone(), keys)?);
    }
    Ok(all)
}

fn unroll_step<'i>(mut step: Toml<'i>, keys: &mut usize) -> Result<Unrolled<'i>, Problem> {
    let [repeat, each, group] = KEYS.map(|key| take(&mut step, key));
    let Some(place) = [&repeat, &each, &group].into_iter().flatten().next() else {
        return Ok(vec![(step, Vec::new())]);
    };
    let place = place.span();
    let [at, after] = ["at", "after"].map(|key| take(&mut step, key));
    let body = match group {
        Some(group) => unroll_group(&step, &group, keys)?,
        None => vec![(step, Vec::new())],
    };
    let inner = |index: usize, key| body[index].0.get_ref().get(key).map(Spanned::span);
    let is_repeated = repeat.is_some() || each.is_some();
    for key in ["at", "number"].into_iter().filter(|_| is_repeated) {
        if let Some(place) = (0..body.len()).find_map(|index| inner(index, key)) {
            let title = format!("a step that repeats cannot have one `{key}` for all rounds");
            let help = "remove it; `after` sets the delay of each round";
            return Err(Problem::at(place, title, "not allowed here", help));
        }
    }
    if let Some(place) =
        (inner(0, "at").or(inner(0, "after"))).filter(|_| at.is_some() || after.is_some())
    {
        let title = "a group and its first step both have a start time";
        return Err(Problem::at(place, title, "second start time", "remove one"));
    }

    let (count, replicas) = (count_of(repeat.as_ref())?, replicas_of(each.as_ref())?);
    let length = count.max() as usize * replicas.len() * body.len();
    if length > usize::from(FaultNumber::MAX.0) {
        let help = format!("a script has at most {} steps", FaultNumber::MAX.0);
        let title = format!("this repetition has {length} steps");
        return Err(Problem::at(place, title, "too many", help));
    }
    let (has, steps) = (|index, key| inner(index, key).is_some(), 0..body.len());
    let never_waits =
        after.is_none() && (steps.clone()).all(|index| has(index, "hold") && !has(index, "after"));
    if never_waits && length > steps.len() {
        let title = "all rounds of this step would start at once";
        let help = "a script does not wait for `hold`: add `after`, or a group of `steps` with a `sleep` or an `expect`";
        return Err(Problem::at(place, title, "nothing waits", help));
    }
    *keys += 1;
    let mut all = Unrolled::new();
    for round in 0..count.max() {
        for (node, turn) in &replicas {
            let first = all.len();
            all.extend(body.iter().cloned());
            for (step, turns) in &mut all[first..] {
                node.inspect(|node| replace_each(step.get_mut(), *node));
                let (key, count) = (*keys, count.clone());
                turns.extend(turn.clone());
                turns.extend((round >= count.min()).then_some(Turn::Round { key, count, round }));
            }
            let start = match at.clone().filter(|_| first == 0) {
                Some(at) => Some(("at", at)),
                None => after.clone().map(|after| ("after", after)),
            };
            if let (Some((key, time)), DeValue::Table(step)) = (start, all[first].0.get_mut()) {
                step.insert(Spanned::new(time.span(), key.into()), time);
            }
        }
    }
    Ok(all)
}

/// Unrolls the `steps` of a group, of which the keys in `rest` are left.
fn unroll_group<'i>(
    rest: &Toml<'i>,
    steps: &Toml<'i>,
    keys: &mut usize,
) -> Result<Unrolled<'i>, Problem> {
    if let Some(key) = rest.get_ref().as_table().and_then(|it| it.keys().next()) {
        let title = format!("a group of steps cannot have `{}`", key.get_ref());
        let help = "a group has only `steps`, `repeat`, `each`, `at` and `after`: move this key into one of its steps";
        return Err(Problem::at(key.span(), title, "not a key of a group", help));
    }
    match steps.get_ref() {
        DeValue::Array(list) if !list.is_empty() => unroll_list(list, keys),
        _ => {
            let title = "`steps` must be a list of at least one step";
            let help = "write steps = [{ kill = \"r1\" }, { sleep = \"1s\" }]";
            Err(Problem::at(steps.span(), title, "no steps here", help))
        }
    }
}

fn count_of(repeat: Option<&Toml<'_>>) -> Result<Ranged<Count>, Problem> {
    let Some(repeat) = repeat else {
        return Ok(Ranged::between(1, 1));
    };
    let count: Ranged<Count> = deserialize(repeat)?;
    if count.min() < 1 || count.max() > i64::from(FaultNumber::MAX.0) {
        let (title, help) = ("`repeat` is out of range", "a step runs 1 to 60,000 times");
        return Err(Problem::at(repeat.span(), title, "not a count", help));
    }
    Ok(count)
}

/// The replica of a turn, and the condition for that turn.
type ReplicaTurn = (Option<Node>, Option<Turn>);

fn replicas_of(each: Option<&Toml<'_>>) -> Result<Vec<ReplicaTurn>, Problem> {
    let Some(each) = each else {
        return Ok(vec![(None, None)]);
    };
    match deserialize(each)? {
        ReplicaSelection::All => {
            let all = (0..REPLICAS_MAX).map(Node);
            Ok(all.map(|it| (Some(it), Some(Turn::Replica(it)))).collect())
        }
        ReplicaSelection::Nodes(mut nodes) if !nodes.is_empty() => {
            // A selection is sorted, but the turns follow the written order.
            let written = each.get_ref().as_array().map_or(&[][..], |it| &it[..]);
            nodes.sort_by_cached_key(|node| {
                let name = node.to_string();
                (written.iter()).position(|it| it.get_ref().as_str() == Some(&name))
            });
            Ok(nodes.into_iter().map(|it| (Some(it), None)).collect())
        }
        _ => {
            let title = "`each` needs \"all\" or the names of replicas";
            let help = "write each = \"all\" or each = [\"r3\", \"r2\", \"r1\"]";
            Err(Problem::at(each.span(), title, "not a fixed list", help))
        }
    }
}

/// Replaces each string `"each"` in `value` by the name of `node`.
fn replace_each(value: &mut DeValue<'_>, node: Node) {
    let replace = |it: &mut Toml<'_>| replace_each(it.get_mut(), node);
    match value {
        DeValue::String(text) if text == EACH => *text = node.to_string().into(),
        DeValue::Array(items) => items.iter_mut().for_each(replace),
        DeValue::Table(table) => table.iter_mut().map(|it| it.1).for_each(replace),
        _ => {}
    }
}

#[cfg(test)]
mod tests;
