//! The built-in workload of transactions, which append to lists and read them, as in Elle's `list-append`.
//!
//! An operation is a [`Transaction`] as text. Its result is a JSON array with the list of each read, or [`ABORTED`].

use std::fmt::{self, Display, Formatter};

use serde_json::{Value, json};
pub use synod_linearizability::isolation::Level;

use super::{DynWorkload, Operation, OperationKind, OperationSource, display_bytes};
use crate::time::Span;

/// The result of a transaction that had no effect.
pub const ABORTED: &[u8] = b"aborted";
/// The most reads and appends of a drawn transaction.
pub const STATEMENTS_MAX: u8 = 10;
/// Scripts append smaller values than this, and drawn transactions the others.
const FIRST_DRAWN_VALUE: u32 = 1000;
/// The starts of an encoded transaction and audit. No JSON text starts with either.
const PREFIXES: [&str; 2] = ["txn ", "audit "];
/// The longest pause of a script, in microseconds.
const PAUSE_MAX: u64 = 3_600_000_000;

/// One statement of a transaction.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Statement {
    /// Reads the list of this key.
    Read(u32),
    /// Appends a value, the second field, to the list of a key.
    Append(u32, u32),
    /// Commits the transaction.
    Commit,
}

/// A list of statements, which ends with a commit.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct Transaction {
    /// Each statement, after the pause that precedes it.
    pub statements: Vec<(Span, Statement)>,
    /// Whether these are the reads of an audit, which must not be stale.
    pub is_audit: bool,
}

/// The settings with which transactions are drawn.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[doc(hidden)]
pub struct TransactionShape {
    /// The number of keys in use at a time.
    pub keys: u16,
    /// The number of transactions after which a new key replaces the oldest.
    pub key_lifetime: u32,
    /// The most reads and appends.
    pub statements: u8,
    /// The longest pause.
    pub pause: Span,
}

impl TransactionShape {
    /// The defaults of a scenario.
    pub const DEFAULT: Self = Self {
        keys: 4,
        key_lifetime: 3,
        statements: 4,
        pause: Span::from_millis(4),
    };
}

impl Transaction {
    /// Creates a transaction of `statements`, the last of which must be a commit.
    #[must_use]
    pub fn new(statements: impl IntoIterator<Item = (Span, Statement)>) -> Self {
        Self {
            statements: statements.into_iter().collect(),
            is_audit: false,
        }
    }

    /// Creates the transaction in which an audit reads `keys`.
    #[must_use]
    pub fn audit(keys: impl IntoIterator<Item = u32>) -> Self {
        let statements = keys.into_iter().map(Statement::Read);
        Self {
            is_audit: true,
            ..Self::new(
                statements
                    .chain([Statement::Commit])
                    .map(|it| (Span(0), it)),
            )
        }
    }

    /// Draws a transaction with the default settings. One of the kind `Write` has at least one append.
    #[must_use]
    pub fn draw(kind: OperationKind, source: &mut OperationSource<'_>) -> Self {
        Self::draw_with(TransactionShape::DEFAULT, kind, source)
    }

    /// As [`Self::draw`], with the settings of a scenario.
    #[doc(hidden)]
    #[must_use]
    pub fn draw_with(
        shape: TransactionShape,
        kind: OperationKind,
        source: &mut OperationSource<'_>,
    ) -> Self {
        let (number, most) = (source.number(), u64::from(shape.statements));
        let length = source.range(most.min(2)..most + 1) as u32;
        let appends = match kind {
            OperationKind::Write => source.range(1..1 << length),
            OperationKind::Read => 0,
        };
        Self::new((0..=length).map(|index| {
            let pause = shape.pause.0 / 1000 * source.pick(&[0, 0, 1, 1, 2, 4]) / 4;
            let key = number / shape.key_lifetime + source.range(0..shape.keys.into()) as u32;
            let value = FIRST_DRAWN_VALUE + number * u32::from(STATEMENTS_MAX) + index;
            let statement = match appends >> index & 1 {
                _ if index == length => Statement::Commit,
                0 => Statement::Read(key),
                _ => Statement::Append(key, value),
            };
            (Span(pause * 1000), statement)
        }))
    }

    /// Returns the bytes of the operation.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        format!("{}{self}", PREFIXES[usize::from(self.is_audit)]).into_bytes()
    }

    /// Returns the transaction of an operation, or `None` for an operation of another workload.
    #[must_use]
    pub fn decode(operation: &[u8]) -> Option<Self> {
        let text = str::from_utf8(operation).ok()?;
        let is_audit = text.starts_with(PREFIXES[1]);
        let statements = statements_of(text.strip_prefix(PREFIXES[usize::from(is_audit)])?).ok()?;
        Some(Self {
            statements,
            is_audit,
        })
    }

    /// Parses the `value` of an `invoke` step, such as `read 1; wait 2ms; append 1 5`.
    ///
    /// # Errors
    /// Returns the reason why `text` is no transaction of this `kind`.
    pub fn parse(kind: OperationKind, text: &str) -> Result<Self, String> {
        let transaction = Self::new(statements_of(text)?);
        match transaction.appends().map(|it| it.1).max() {
            Some(_) if kind == OperationKind::Read => Err("only a write can append".to_owned()),
            Some(FIRST_DRAWN_VALUE..) => Err(format!(
                "a script's values must be below {FIRST_DRAWN_VALUE}, because the workload appends the others"
            )),
            _ => Ok(transaction),
        }
    }

    /// Returns whether the transaction appends a value that no script can.
    #[doc(hidden)]
    #[must_use]
    pub fn has_drawn_value(&self) -> bool {
        self.appends().any(|it| it.1 >= FIRST_DRAWN_VALUE)
    }

    /// Returns the key and the value of each append.
    pub fn appends(&self) -> impl Iterator<Item = (u32, u32)> {
        self.statements.iter().filter_map(|it| match it.1 {
            Statement::Append(key, value) => Some((key, value)),
            _ => None,
        })
    }

    /// Returns the lists in `result`, or `None` unless it has one for each read.
    #[must_use]
    pub fn lists_in(&self, result: &[u8]) -> Option<Vec<Vec<Value>>> {
        let reads = (self.statements.iter()).filter(|it| matches!(it.1, Statement::Read(_)));
        let lists = serde_json::from_slice::<Vec<_>>(result).ok();
        lists.filter(|it| it.len() == reads.count())
    }

    /// Returns the reads and appends as Maelstrom and Jepsen write them, with the `lists` of the reads.
    #[must_use]
    pub fn to_json(&self, lists: Option<Vec<Vec<Value>>>) -> Value {
        let mut lists = lists.into_iter().flatten();
        Value::from_iter(self.statements.iter().filter_map(|it| match it.1 {
            Statement::Read(key) => Some(json!(["r", key, lists.next()])),
            Statement::Append(key, value) => Some(json!(["append", key, value])),
            Statement::Commit => None,
        }))
    }
}

/// Returns the result of a committed transaction from its `steps` in Maelstrom's form, if they have that form.
#[must_use]
pub fn result_of_steps(steps: &Value) -> Option<Vec<u8>> {
    let mut lists = Vec::new();
    for step in steps.as_array()? {
        match (step[0].as_str()?, &step[2]) {
            ("append", _) => {}
            ("r", Value::Null) => lists.push(json!([])),
            ("r", list @ Value::Array(_)) => lists.push(list.clone()),
            _ => return None,
        }
    }
    Some(Value::Array(lists).to_string().into_bytes())
}

fn statements_of(text: &str) -> Result<Vec<(Span, Statement)>, String> {
    let (mut statements, mut pause) = (Vec::new(), Span(0));
    let text = text.trim_end_matches([';', ' ', '\n']);
    let parts = text.strip_suffix("commit").unwrap_or(text).split(';');
    for part in parts.map(str::trim).filter(|it| !it.is_empty()) {
        let invalid = || {
            format!(
                "`{part}` is not a statement; write `read KEY`, `append KEY VALUE` or `wait 2ms`, with whole numbers"
            )
        };
        let number = |word: &str| word.parse().map_err(|_| invalid());
        let statement = match Vec::from_iter(part.split_whitespace())[..] {
            ["read", key] => Statement::Read(number(key)?),
            ["append", key, value] => Statement::Append(number(key)?, number(value)?),
            ["wait", time] => {
                pause = pause + Span(microseconds(time).ok_or_else(invalid)? * 1000);
                continue;
            }
            _ => return Err(invalid()),
        };
        statements.push((std::mem::replace(&mut pause, Span(0)), statement));
    }
    statements.push((pause, Statement::Commit));
    Ok(statements)
}

fn microseconds(time: &str) -> Option<u64> {
    let units = [("us", 1), ("ms", 1000), ("s", 1_000_000)].into_iter();
    let mut found = units.filter_map(|(unit, scale)| Some((time.strip_suffix(unit)?, scale)));
    let (digits, scale) = found.next()?;
    (digits.parse::<u64>().ok()?.checked_mul(scale)).filter(|it| *it <= PAUSE_MAX)
}

impl Display for Statement {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::Read(key) => write!(f, "read {key}"),
            Self::Append(key, value) => write!(f, "append {key} {value}"),
            Self::Commit => f.write_str("commit"),
        }
    }
}

impl Display for Transaction {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        for (pause, statement) in &self.statements {
            match pause.0 / 1000 {
                0 => {}
                time if time % 1000 == 0 => write!(f, "wait {}ms; ", time / 1000)?,
                time => write!(f, "wait {time}us; ")?,
            }
            let end = if *statement == Statement::Commit {
                ""
            } else {
                "; "
            };
            write!(f, "{statement}{end}")?;
        }
        Ok(())
    }
}

/// The SQL of a database. `{key}` and `{value}` stand for numbers.
#[derive(Clone, Copy, Debug)]
#[doc(hidden)]
pub struct SqlStatements {
    pub begin: &'static str,
    pub read: &'static str,
    pub append: &'static str,
}

impl SqlStatements {
    /// Returns the SQL of `statement`.
    #[must_use]
    pub fn text(&self, statement: Statement) -> String {
        let (template, key, value) = match statement {
            Statement::Read(key) => (self.read, key, 0),
            Statement::Append(key, value) => (self.append, key, value),
            Statement::Commit => return "COMMIT".to_owned(),
        };
        (template.replace("{key}", &key.to_string())).replace("{value}", &value.to_string())
    }
}

/// The workload of an engine that runs transactions itself.
#[derive(Clone, Copy, Debug)]
#[doc(hidden)]
pub struct TransactionWorkload {
    /// The level that the engine promises.
    pub level: Level,
    /// Set if the engine takes SQL.
    pub sql: Option<SqlStatements>,
}

impl DynWorkload for TransactionWorkload {
    fn next(&self, kind: OperationKind, source: &mut OperationSource<'_>) -> Vec<u8> {
        Transaction::draw(kind, source).encode()
    }

    fn audit_reads(&self) -> Vec<Vec<u8>> {
        vec![Transaction::audit([0]).encode()]
    }

    fn describe(&self, operation: Operation<'_>) -> String {
        display_bytes(operation.bytes)
    }

    fn describe_result(&self, _: Operation<'_>, result: &[u8]) -> String {
        display_bytes(result)
    }

    fn parse(&self, kind: OperationKind, text: &str) -> Result<Vec<u8>, String> {
        Transaction::parse(kind, text).map(|it| it.encode())
    }

    fn transactions(&self) -> Option<Self> {
        Some(*self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::Client;

    #[test]
    fn drawn_transactions_round_trip_and_append_each_value_once() {
        let mut values = std::collections::BTreeSet::new();
        for number in 0..500 {
            let source = &mut OperationSource::new(number.into(), number, Client(0), None);
            let write = Transaction::draw(OperationKind::Write, source);
            assert_eq!(Transaction::decode(&write.encode()).as_ref(), Some(&write));
            assert!(write.appends().count() > 0);
            assert!(write.appends().all(|it| values.insert(it.1)));
            assert!(write.appends().all(|it| it.0.abs_diff(number / 3) < 4));
            let read = Transaction::draw(OperationKind::Read, source);
            assert_eq!(read.appends().count(), 0);
        }
        let audit = Transaction::audit([1, 2]);
        assert_eq!(Transaction::decode(&audit.encode()), Some(audit));
        assert_eq!(Transaction::decode(b"true"), None);
    }

    #[test]
    fn a_script_gets_its_commit_or_an_error() {
        let parse = |text| Transaction::parse(OperationKind::Write, text).map(|it| it.to_string());
        let whole = "read 1; wait 2ms; append 1 5; wait 1500us; commit";
        assert_eq!(
            parse(" read 1;wait 2ms; append  1 5; wait 1500us;").unwrap(),
            whole
        );
        assert_eq!(parse(whole).unwrap(), whole);
        for wrong in [
            "read k1",
            "commit; read 1",
            "wait 2",
            "append 1",
            "append 1 1000",
        ] {
            assert!(parse(wrong).is_err(), "{wrong}");
        }
        assert!(Transaction::parse(OperationKind::Read, "append 1 1").is_err());
    }
}
