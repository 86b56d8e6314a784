//! Runs the scripts of a batch on the leader, and replaces their operations with their [`Effects`].
//!
//! The operations run on the store itself, each on the result of those before it, and are then undone.
//! No script can therefore conflict with another command, however contended its keys are.

use std::sync::Arc;
use std::time::{Duration, Instant};

use synod_engine::ids::CommandPosition;

use super::command::{Command, Effect, ExpiryCondition, Script};
use super::effects::Effects;
use super::keyspace::Mark;
use super::limits::{Allowance, check_room};
use super::operation::{Mode, Parsed, has_script};
use super::script::{self, Abort, CompiledScript, Deadline};
use super::script_cache::{ScriptCache, sha1_hex};
use super::{CommandError, Operation, Response, StateMachine, Store, updates};

/// The time and the bytes after which a batch takes no further operation, and a pipeline no further command.
const BATCH_TIME: Duration = Duration::from_millis(20);
const BATCH_BYTES: usize = 1 << 20;
/// The most bytes of the writes and the result of one operation. A batch thus stays below 16 MiB.
const MAX_EFFECT_BYTES: usize = 14 << 20;

/// Implements [`StateMachine::prepare_batch`]. `clock_millis` is a current reading of the store's clock.
pub(super) fn prepare(
    store: &mut Store,
    clock_millis: Option<u64>,
    operations: &[Arc<[u8]>],
    may_grow: bool,
) -> Vec<Option<Arc<[u8]>>> {
    let (digest, start, until) = (
        store.digest(),
        Savepoint::of(store),
        Instant::now() + BATCH_TIME,
    );
    let last_script = operations.iter().rposition(|it| has_script(it));
    let (mut prepared, mut bytes) = (Vec::new(), 0);
    for (index, operation) in operations.iter().enumerate() {
        let replacement = if let Some(parsed) = has_script(operation)
            .then(|| Parsed::decode(operation))
            .flatten()
        {
            Trial::new(store, clock_millis, may_grow).run(&parsed, until)
        } else {
            if Some(index) < last_script {
                store.apply(CommandPosition::default(), operation, &mut Vec::new());
            }
            Some(operation.clone())
        };
        bytes += replacement.as_ref().map_or(0, |it| it.len());
        prepared.push(replacement);
        if bytes >= BATCH_BYTES || Instant::now() >= until {
            break;
        }
    }
    start.restore(store);
    store.keyspace.end_journal();
    assert_eq!(
        store.digest(),
        digest,
        "the preparation of a batch has changed the state"
    );
    prepared
}

/// A state to which the store can return.
struct Savepoint {
    mark: Mark,
    scripts: ScriptCache,
    quota_bytes: u64,
}

impl Savepoint {
    fn of(store: &mut Store) -> Self {
        Self {
            mark: store.keyspace.mark(),
            scripts: store.scripts.clone(),
            quota_bytes: store.quota_bytes,
        }
    }

    fn restore(self, store: &mut Store) {
        store.keyspace.roll_back(self.mark);
        (store.scripts, store.quota_bytes) = (self.scripts, self.quota_bytes);
    }
}

/// The run of one operation.
struct Trial<'a> {
    store: &'a mut Store,
    allowance: Allowance,
    /// The commands that have changed the state.
    writes: Operation,
    may_grow: bool,
}

impl<'a> Trial<'a> {
    fn new(store: &'a mut Store, clock_millis: Option<u64>, may_grow: bool) -> Self {
        let mut allowance = Allowance::default();
        allowance.clock_millis = clock_millis;
        Self {
            store,
            allowance,
            writes: Operation::transaction(),
            may_grow,
        }
    }

    /// Returns the encoded effects, or `None` if they need disk space that the cluster lacks.
    fn run(mut self, Parsed { mode, commands }: &Parsed<'_>, until: Instant) -> Option<Arc<[u8]>> {
        let (digest, mut result) = (self.store.digest(), Vec::new());
        let start = (!self.may_grow).then(|| Savepoint::of(self.store));
        let transaction = (*mode == Mode::Transaction).then_some(commands.len());
        for unit in commands.chunks(transaction.unwrap_or(1)) {
            if !self.run_atomically(unit, &mut result)
                || self.allowance.ends_pipeline(&result)
                || self.writes.as_bytes().len() >= BATCH_BYTES
                || Instant::now() >= until
            {
                break;
            }
        }
        let effects = Effects {
            digest,
            transaction_commands: transaction.unwrap_or(0) as u32,
            result: &result,
            writes: self.writes.as_bytes(),
        };
        if let Some(start) = start.filter(|_| !effects.frees_space()) {
            start.restore(self.store);
            return None;
        }
        Some(effects.encode().into())
    }

    /// Runs a transaction, or one command of a pipeline. If it exceeds a limit or the quota, it has no
    /// effect, and each command gets the error. Returns whether the operation continues.
    fn run_atomically(&mut self, commands: &[Command<'_>], result: &mut Vec<u8>) -> bool {
        let (start, lengths) = (Savepoint::of(self.store), (self.writes.len(), result.len()));
        let is_plain = matches!(commands, [only] if !matches!(only, Command::Eval { .. }));
        self.allowance.is_full = is_plain && self.store.is_full();
        let largest = (self.store.is_full() && !is_plain).then(|| self.store.keyspace.data_bytes());
        let text;
        let error = match self.run_commands(commands, result) {
            Ok(_) if largest.is_some_and(|it| self.store.keyspace.data_bytes() > it) => {
                Response::Error(CommandError::QuotaReached)
            }
            Ok(continues) => return continues,
            Err(abort) => {
                text = format!("ERR {abort}; it had no effect");
                Response::Failure(text.as_bytes())
            }
        };
        start.restore(self.store);
        self.writes.truncate(lengths.0);
        result.truncate(lengths.1);
        for _ in commands {
            check_room(result.len())
                .map_or_else(Response::Error, |()| error)
                .encode(result);
        }
        true
    }

    fn run_commands(
        &mut self,
        commands: &[Command<'_>],
        result: &mut Vec<u8>,
    ) -> Result<bool, Abort> {
        let mut deadline = Deadline::after(script::TIME_LIMIT);
        for command in commands {
            let start = result.len();
            match *command {
                Command::Eval {
                    script,
                    ref keys,
                    ref arguments,
                } => {
                    if let Some((script, _)) = self.load(script, self.may_grow, deadline, result)? {
                        script.run(
                            &mut deadline,
                            keys,
                            arguments,
                            result,
                            &mut |command, result| self.execute(command, result),
                        )?;
                    }
                }
                Command::LoadScript { source } => {
                    if let Some((_, digest)) =
                        self.load(Script::Source(source), true, deadline, result)?
                    {
                        Response::Value(&digest).encode(result);
                    }
                }
                _ => self.execute(command, result)?,
            }
            self.check_size(result)?;
            if super::is_failed_condition(command, &result[start..]) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Returns a script and its digest, or else appends the error to `result`.
    fn load(
        &mut self,
        script: Script<'_>,
        caches: bool,
        deadline: Deadline,
        result: &mut Vec<u8>,
    ) -> Result<Option<(CompiledScript, Vec<u8>)>, Abort> {
        let found = check_room(result.len()).and_then(|()| self.store.scripts.source_of(script));
        let Ok(source) = found.map_err(|error| Response::Error(error).encode(result)) else {
            return Ok(None);
        };
        let digest = match script {
            Script::Source(_) => sha1_hex(source).into_bytes(),
            Script::Digest(digest) => digest.to_ascii_lowercase(),
        };
        let Some(compiled) = CompiledScript::new(source, deadline, result)? else {
            return Ok(None);
        };
        // Noting a use logs the script's text, so it waits until the script nears its eviction.
        let (scripts, revision) = (&self.store.scripts, self.store.keyspace.revision());
        let is_due = |last_use| last_use < revision && self.may_grow && scripts.is_ageing(last_use);
        if caches && scripts.last_use(&digest).is_none_or(is_due) {
            let source = &source.to_vec();
            self.store.cache_script(source);
            self.writes.push(&Command::LoadScript { source });
        }
        Ok(Some((compiled, digest)))
    }

    /// Runs a command without a script, and records it if it changes the state.
    fn execute(&mut self, command: &Command<'_>, result: &mut Vec<u8>) -> Result<(), Abort> {
        let before = (command.effect() != Effect::Reads).then(|| self.store.digest());
        if let Err(error) = updates::execute(self.store, command, &mut self.allowance, result) {
            Response::Error(error).encode(result);
        }
        match *command {
            _ if before.is_none_or(|it| it == self.store.digest()) => {}
            // The condition has held by the leader's clock, which the replicas lack.
            Command::Expire { key, millis, .. } => {
                self.writes.push(&Command::Expire {
                    key,
                    millis,
                    condition: ExpiryCondition::default(),
                });
            }
            _ => self.writes.push(command),
        }
        self.check_size(&[])
    }

    fn check_size(&self, result: &[u8]) -> Result<(), Abort> {
        (self.writes.as_bytes().len() + result.len() <= MAX_EFFECT_BYTES)
            .then_some(())
            .ok_or(Abort::Effects)
    }
}
