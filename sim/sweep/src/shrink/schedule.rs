//! Replaces a run of random transactions by a fixed schedule of the few statements that show its anomaly.
//!
//! Each statement gets a time slot that is much longer than its execution, so the order holds on any machine.

use std::collections::{BTreeMap, BTreeSet};

use synod_adapter::ids::{Client, Node};
use synod_adapter::time::{Instant, Span};
use synod_adapter::workload::OperationKind;
use synod_adapter::workload::transactions::{Statement, Transaction};
use synod_check::trace::schedule::{self, SentTransaction};
use synod_scenario::plan::Plan;

use super::search::ShrinkSearch;

const COMMIT: Option<Statement> = Some(Statement::Commit);
const SLOT_MS: u64 = 50;
/// The time after the last slot, in which blocked statements end.
const MARGIN_MS: u64 = 1000;
/// The most transactions beside those of the anomaly that a schedule starts with.
const NEIGHBOURS_MAX: usize = 24;

/// Statements in order, each with the index of its transaction. `None` begins one before its first statement.
type Schedule = Vec<(usize, Option<Statement>)>;

/// The transactions that a schedule takes its statements from.
struct Origin<'a> {
    transactions: Vec<&'a SentTransaction>,
    /// A time by which the cluster serves transactions.
    start_ms: u64,
}

fn keys_of(sent: &SentTransaction) -> impl Iterator<Item = u32> {
    (sent.transaction.statements.iter()).filter_map(|it| match it.1 {
        Statement::Read(key) | Statement::Append(key, _) => Some(key),
        _ => None,
    })
}

/// Returns the number of `item` in the order in which `numbers` has first seen it, from 1.
fn renumber<T: Ord>(numbers: &mut BTreeMap<T, u32>, item: T) -> u32 {
    let next = numbers.len() as u32 + 1;
    *numbers.entry(item).or_insert(next)
}

impl Origin<'_> {
    /// Returns the steps that invoke the transactions of `schedule`, with small keys and values.
    fn script(&self, schedule: &Schedule, has_replicas: bool) -> String {
        let (mut keys, mut values, mut clients) = Default::default();
        let mut scripted: Vec<(usize, u64, u64, Transaction)> = Vec::new();
        for (slot, (index, statement)) in (0..).zip(schedule) {
            let statement = statement.map(|it| match it {
                Statement::Read(key) => Statement::Read(renumber(&mut keys, key)),
                Statement::Append(key, value) => {
                    Statement::Append(renumber(&mut keys, key), renumber(&mut values, value))
                }
                other => other,
            });
            if scripted.iter().all(|it| it.0 != *index) {
                scripted.push((*index, slot, slot, Transaction::default()));
            }
            for (_, _, last, transaction) in scripted.iter_mut().filter(|it| it.0 == *index) {
                let pause = Span::from_millis((slot - std::mem::replace(last, slot)) * SLOT_MS);
                transaction
                    .statements
                    .extend(statement.map(|it| (pause, it)));
            }
        }
        let step = |(index, first, _, transaction): (usize, u64, u64, Transaction)| {
            let sent = self.transactions[index];
            let client = Client(renumber(&mut clients, sent.client) as u16 - 1);
            let route = has_replicas.then(|| format!(", replica = '{}'", sent.replica));
            format!(
                "[[step]]\nat = '{}ms'\ninvoke = {{ client = '{client}', op = '{}', value = '{transaction}', background = true{} }}\n",
                self.start_ms + first * SLOT_MS,
                OperationKind::name(sent.kind),
                route.unwrap_or_default(),
            )
        };
        scripted.into_iter().map(step).collect()
    }
}

/// Returns the statements of the transactions at `indexes`. One that had an error gets a commit.
fn schedule_of(origin: &Origin<'_>, indexes: impl Fn(usize) -> bool) -> Schedule {
    let mut all = schedule::statements(&origin.transactions);
    all.retain(|it| indexes(it.0));
    for index in BTreeSet::from_iter(all.iter().map(|it| it.0)) {
        let last = all.iter().rposition(|it| it.0 == index);
        if let Some(last) = last.filter(|at| all[*at].1 != COMMIT) {
            all.insert(last + 1, (index, COMMIT));
        }
    }
    all
}

/// Returns `schedule` without each transaction, and then without each read, append or early start.
fn shorter(schedule: &Schedule) -> Vec<Schedule> {
    let without = |is_gone: &dyn Fn(usize) -> bool| {
        let kept = (0..schedule.len()).filter(|at| !is_gone(*at));
        Schedule::from_iter(kept.map(|at| schedule[at]))
    };
    let indexes = BTreeSet::from_iter(schedule.iter().map(|it| it.0));
    let statements = (0..schedule.len()).rev();
    let statements = statements.filter(|at| schedule[*at].1 != COMMIT);
    (indexes.into_iter().rev())
        .map(|index| without(&|at| schedule[at].0 == index))
        .chain(statements.map(|gone| without(&|at| at == gone)))
        .collect()
}

impl ShrinkSearch<'_> {
    /// Tries the transactions of the anomaly as a schedule without faults: alone, with one neighbour, and with many.
    /// Returns whether one has failed.
    pub(super) fn fix_schedule(&mut self) -> bool {
        let workload = self.case.spec.subject.workload();
        if workload.and_then(|it| it.transactions()).is_none() || self.best.workload.operations == 0
        {
            return false;
        }
        let trial = self.case.trial(&self.best);
        let all = trial.transactions.iter().map(|it| &**it);
        let mut transactions = Vec::from_iter(
            all.clone()
                .filter(|it| trial.cited_events.contains(&it.event)),
        );
        let cited = transactions.len();
        let Some(end) = transactions
            .iter()
            .filter_map(|it| it.times.last())
            .max()
            .copied()
        else {
            return false;
        };
        let keys = BTreeSet::from_iter(transactions.iter().flat_map(|it| keys_of(it)));
        let mut neighbours = Vec::from_iter(all.clone().filter(|it| {
            !trial.cited_events.contains(&it.event)
                && it.times.first() < Some(&end)
                && keys_of(it).any(|key| keys.contains(&key))
        }));
        neighbours.sort_by_key(|it| std::cmp::Reverse(it.times.first().copied()));
        transactions.extend(neighbours.into_iter().take(NEIGHBOURS_MAX));
        let first_commit = all.filter(|it| it.times.len() > it.transaction.statements.len());
        let first_commit = first_commit
            .filter_map(|it| it.times.last())
            .min()
            .unwrap_or(&end);
        let origin = &Origin {
            start_ms: (first_commit.0.0 / 1_000_000 + 1).next_multiple_of(100),
            transactions,
        };
        let count = origin.transactions.len();
        let mut candidates = vec![schedule_of(origin, |it| it < cited)];
        candidates
            .extend((cited..count).map(|one| schedule_of(origin, |it| it < cited || it == one)));
        candidates.push(schedule_of(origin, |_| true));
        let base = self.best.clone();
        loop {
            let (schedules, plans): (Vec<_>, Vec<_>) = (candidates.into_iter())
                .filter_map(|it| self.plan_of(&base, origin, &it).map(|plan| (it, plan)))
                .unzip();
            let Some(hit) = self.take(plans) else {
                return self.best != base;
            };
            candidates = shorter(&schedules[hit]);
        }
    }

    /// Returns `base` with `schedule` in place of its workload and its faults.
    fn plan_of(&self, base: &Plan, origin: &Origin<'_>, schedule: &Schedule) -> Option<Plan> {
        let length_ms = schedule.len() as u64 * SLOT_MS + MARGIN_MS;
        let mut plan = Plan {
            script: Vec::new(),
            nemesis: Vec::new(),
            overrides: Vec::new(),
            branches: Vec::new(),
            crash_points: Vec::new(),
            ..base.clone()
        };
        plan.heal.at = Instant(0) + Span::from_millis(origin.start_ms + length_ms);
        let workload = &mut plan.workload;
        (workload.clients, workload.operations, workload.sticky) = (1, 0, 0);
        workload.idle.clear();
        workload.attempt_timeout = (workload.attempt_timeout).max(Span::from_millis(length_ms));
        workload.patience = workload.patience.max(workload.attempt_timeout);
        let has_replicas = origin.transactions.iter().any(|it| it.replica != Node(0));
        let writer = &self.case.repro_writer;
        let settings = writer.minimal_file(&plan).text();
        writer.read(&format!(
            "{settings}\n{}",
            origin.script(schedule, has_replicas)
        ))
    }
}
