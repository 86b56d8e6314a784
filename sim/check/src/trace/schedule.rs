//! The order in which the statements of a run's transactions were sent.

use synod_adapter::ids::{Client, Node};
use synod_adapter::time::Instant;
use synod_adapter::workload::OperationKind;
use synod_adapter::workload::transactions::{SqlStatements, Statement, Transaction};

/// A transaction that a client has sent.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SentTransaction {
    /// The statements.
    pub transaction: Transaction,
    /// Whether it was sent as a write or as a read.
    pub kind: OperationKind,
    /// Its client.
    pub client: Client,
    /// The replica of its last attempt.
    pub replica: Node,
    /// The event number of its invocation.
    pub event: u64,
    /// When the transaction began and each statement was sent, with the rank among those of the run. An error ends the list.
    pub times: Vec<(Instant, u64)>,
}

/// Returns the statements of `transactions` that were sent, in order, each with the index of its transaction.
/// `None` begins a transaction.
pub fn statements(transactions: &[&SentTransaction]) -> Vec<(usize, Option<Statement>)> {
    let mut all = Vec::new();
    for (index, it) in transactions.iter().enumerate() {
        let statements = it.transaction.statements.iter().map(|it| Some(it.1));
        let timed = it.times.iter().zip([None].into_iter().chain(statements));
        all.extend(timed.map(|(time, statement)| (*time, index, statement)));
    }
    all.sort_by_key(|it| it.0);
    all.into_iter().map(|it| (it.1, it.2)).collect()
}

/// Returns the statements of `transactions` as lines of `sql`, each with its session in a comment.
pub fn to_sql(transactions: &[&SentTransaction], sql: SqlStatements) -> Vec<String> {
    let has_replicas = transactions.iter().any(|it| it.replica != Node(0));
    let line = |(index, statement): (usize, Option<Statement>)| {
        let text = statement.map_or_else(|| sql.begin.to_owned(), |it| sql.text(it));
        let (text, sent) = (text.trim().trim_end_matches(';'), transactions[index]);
        match has_replicas {
            true => format!("{text}; -- {} at {}", sent.client, sent.replica),
            false => format!("{text}; -- {}", sent.client),
        }
    };
    statements(transactions).into_iter().map(line).collect()
}
