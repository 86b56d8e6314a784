//! The state machine: string keys and values, with the semantics of the Redis commands.
//!
//! All replicas must compute the same results. A change to a command's behaviour, including its limits,
//! therefore needs a new machine version. Scripts are exempt from version 2 on, because only the leader runs them.

mod clock;
mod command;
mod effects;
mod glob;
mod growth;
mod keyspace;
mod legacy_script;
mod limits;
mod merger;
mod metadata;
mod operation;
mod preparation;
mod queries;
mod response;
mod script;
mod script_cache;
mod snapshot;
pub(crate) mod syntax;
#[cfg(test)]
mod tests;
mod timed;
mod updates;

use std::ops::RangeInclusive;
use std::sync::Arc;

pub use clock::{ClockState, Tick, Timekeeper};
use command::Effect;
pub(crate) use command::FeatureLevel;
pub use command::{Command, Condition, ExpiryCondition, Lifetime, Script};
use effects::Effects;
use keyspace::Keyspace;
use limits::Allowance;
pub use merger::CommandMerger;
pub use operation::Operation;
pub(crate) use operation::has_script;
use operation::{Mode, Parsed};
pub use response::{CommandError, Response};
use script_cache::ScriptCache;
use synod_engine::ids::CommandPosition;
use synod_engine::key_value::{KEY_MAX, KeyValue};
use synod_engine::membership::{ClusterVersion, MachineVersion};
use synod_engine::state_machine::StateMachine;
use synod_host::Call;
pub(crate) use timed::{REPLY_TOO_LONG, TICK_REQUEST, TimedStore, limited_read};

/// The longest key, in bytes.
pub const MAX_KEY_BYTES: usize = KEY_MAX;
/// The longest value, in bytes.
pub const MAX_VALUE_BYTES: usize = 1 << 20;

/// The newest machine version. Version 2 replicates the effects of scripts.
pub(crate) const MACHINE_VERSION: MachineVersion = MachineVersion(2);

/// The replicated state. Its operations are [`Operation`]s, and its results are [`Response`]s.
///
/// Keys expire only while a node sends the ticks of a [`Timekeeper`], as `synod-kv` does.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Store {
    keyspace: Keyspace,
    scripts: ScriptCache,
    /// 0 if there is none.
    quota_bytes: u64,
    /// Whether the machine version is 2.
    has_effects: bool,
}

impl Store {
    /// Returns the keys and values.
    #[must_use]
    pub const fn entries(&self) -> &KeyValue {
        &self.keyspace.entries
    }

    /// Returns the number of keys that have a time to live.
    #[must_use]
    pub fn count_expiring_keys(&self) -> usize {
        self.keyspace.count_expiring()
    }

    /// Returns the size of the state: the bytes of the keys and values, 32 more for each key, and the key
    /// again with 64 more for each time to live.
    #[must_use]
    pub const fn size_bytes(&self) -> u64 {
        self.keyspace.size_bytes()
    }

    /// Returns the [size](Self::size_bytes) from which the store refuses to grow, or 0 if there is none.
    #[must_use]
    pub const fn quota_bytes(&self) -> u64 {
        self.quota_bytes
    }

    /// Returns the state of the clock by which keys expire, or `None` before cluster version 3.
    #[must_use]
    pub fn clock(&self) -> Option<ClockState> {
        self.keyspace.clock()
    }

    /// Decodes an operation. Returns `None` if any command is malformed, or needs a higher version.
    fn decode<'a>(&self, operation: &'a [u8]) -> Option<Parsed<'a>> {
        Parsed::decode(operation).filter(|it| self.has_effects || it.level() <= self.level())
    }

    pub(crate) const fn level(&self) -> FeatureLevel {
        match (&self.keyspace.counters, self.has_effects) {
            (None, _) => FeatureLevel::Initial,
            (Some(_), false) => FeatureLevel::ClusterVersion3,
            (Some(_), true) => FeatureLevel::MachineVersion2,
        }
    }

    /// Adds a script that the leader has compiled to the cache.
    fn cache_script(&mut self, source: &[u8]) {
        if source.len() <= script::MAX_SOURCE_BYTES {
            self.scripts.insert(source, self.keyspace.revision());
        }
    }

    /// Runs a read as of the clock reading that `clock_millis` returns, or else as of the last tick. Returns whether
    /// its responses fit the `reply_limit`.
    fn read_at(
        &self,
        clock_millis: impl FnOnce() -> Option<u64>,
        (operation, reply_limit): (&[u8], Option<usize>),
        result: &mut Vec<u8>,
    ) -> bool {
        let parsed = self.decode(operation);
        let mut commands = parsed.iter().flat_map(|it| &it.commands);
        let now = commands
            .any(Command::reads_clock)
            .then(clock_millis)
            .flatten();
        let allowance = run(parsed, result, |_, command, allowance, result| {
            allowance.reply_limit = reply_limit;
            queries::query(self, now, command, allowance, result)
        });
        !allowance.exceeds_reply_limit
    }

    /// Overlaps the cache misses of an operation's commands, which otherwise dominate its cost.
    fn prefetch(&self, parsed: Option<&Parsed<'_>>) {
        let Some(Parsed { commands, .. }) = parsed.filter(|it| it.commands.len() >= 4) else {
            return;
        };
        let keys = commands.iter().filter_map(|command| match *command {
            Command::Get { key }
            | Command::Set { key, .. }
            | Command::SetWithLifetime { key, .. }
            | Command::Increment { key, .. }
            | Command::Append { key, .. } => Some(key),
            _ => None,
        });
        self.entries().prefetch(keys.take(256));
    }

    /// Whether the state has reached its quota.
    pub(crate) fn is_full(&self) -> bool {
        (1..=self.size_bytes()).contains(&self.quota_bytes)
    }
}

impl StateMachine for Store {
    fn apply(&mut self, _: CommandPosition, operation: &[u8], result: &mut Vec<u8>) {
        if let Some(effects) = Effects::decode(operation).filter(|_| self.has_effects) {
            return effects.apply(self, result);
        }
        let (parsed, was_full) = (self.decode(operation), self.is_full());
        if let Some(refused) = parsed
            .as_ref()
            .filter(|it| was_full && it.may_fail_halfway())
        {
            let error = Response::Error(CommandError::QuotaReached);
            return refused.commands.iter().for_each(|_| error.encode(result));
        }
        self.prefetch(parsed.as_ref());
        run(parsed, result, |mode, command, allowance, result| {
            allowance.is_full = match mode {
                Mode::Pipeline => self.is_full(),
                Mode::Transaction => was_full,
            };
            updates::execute(self, command, allowance, result)
        });
    }

    fn read(&self, operation: &[u8], result: &mut Vec<u8>) {
        self.read_at(|| None, (operation, None), result);
    }

    /// Until cluster version 3, this is the digest of the entries.
    fn digest(&self) -> u64 {
        let others = self.keyspace.counters.iter().flat_map(|it| {
            [
                it.revision,
                it.ticks,
                it.clock_millis,
                self.quota_bytes,
                self.scripts.digest(),
            ]
        });
        others
            .chain(self.has_effects.then_some(2))
            .fold(self.entries().digest(), |digest, word| {
                (digest.rotate_left(23) ^ word).wrapping_mul(0x9e37_79b9_7f4a_7c15)
            })
    }

    fn save(&self, piece: u64, out: &mut Vec<u8>) -> bool {
        snapshot::save(self, piece, out)
    }

    fn load(bytes: &[u8]) -> Option<Self> {
        let mut loaded = None;
        Self::default().load_piece(&mut loaded, bytes, true)?;
        loaded
    }

    fn load_piece(&self, partial: &mut Option<Self>, bytes: &[u8], is_last: bool) -> Option<usize> {
        snapshot::load_piece(self, partial, bytes, is_last)
    }

    fn raise_version(&mut self, version: ClusterVersion) {
        if version >= ClusterVersion::THIRD {
            self.keyspace.counters.get_or_insert_default();
        }
    }

    fn machine_versions(&self) -> RangeInclusive<MachineVersion> {
        MachineVersion::FIRST..=MACHINE_VERSION
    }

    fn raise_machine_version(&mut self, _: MachineVersion) {
        self.keyspace.counters.get_or_insert_default();
        self.has_effects = true;
    }

    fn needs_preparation(&self, operation: &[u8]) -> bool {
        self.has_effects && has_script(operation)
    }

    fn prepare_batch(
        &mut self,
        operations: &[Arc<[u8]>],
        may_grow: bool,
    ) -> Vec<Option<Arc<[u8]>>> {
        preparation::prepare(self, None, operations, may_grow)
    }

    fn frees_space(&self, operation: &[u8]) -> bool {
        if let Some(effects) = Effects::decode(operation) {
            return effects.frees_space();
        }
        let commands = self
            .decode(operation)
            .into_iter()
            .flat_map(|it| it.commands);
        // An idle tick would only use up the room for deletions.
        let effect = |command: Command<'_>| match command {
            Command::Tick(tick) if !self.clock().is_some_and(|it| it.has_work(tick)) => {
                Effect::Reads
            }
            _ => command.effect(),
        };
        commands.map(effect).max() == Some(Effect::Removes)
    }

    fn saved_bytes(&self) -> Option<u64> {
        growth::saved_bytes(self)
    }

    fn max_growth(&self, operation: &[u8], earlier_bytes: u64) -> u64 {
        growth::max_growth(self, operation, earlier_bytes)
    }
}

/// Returns the level below which a call is malformed.
pub(crate) fn level_of(call: &Call) -> FeatureLevel {
    Parsed::decode(call.operation())
        .map(|it| it.level())
        .unwrap_or_default()
}

/// Whether the `response` to `command` ends its operation.
fn is_failed_condition(command: &Command<'_>, response: &[u8]) -> bool {
    matches!(command, Command::RequireUnchanged { .. })
        && Response::first(response) != Some(Response::Ok)
}

/// Runs the commands of an operation. If the operation is malformed, none runs.
fn run(
    parsed: Option<Parsed<'_>>,
    result: &mut Vec<u8>,
    mut execute: impl FnMut(
        Mode,
        &Command<'_>,
        &mut Allowance,
        &mut Vec<u8>,
    ) -> Result<(), CommandError>,
) -> Allowance {
    let mut allowance = Allowance::default();
    let Some(Parsed { mode, commands }) = parsed else {
        Response::Error(CommandError::Malformed).encode(result);
        return allowance;
    };
    for command in &commands {
        let start = result.len();
        if let Err(error) = execute(mode, command, &mut allowance, result) {
            Response::Error(error).encode(result);
        }
        if is_failed_condition(command, &result[start..])
            || (mode == Mode::Pipeline && allowance.ends_pipeline(result))
        {
            break;
        }
    }
    allowance
}

/// Parses the canonical decimal form of an integer, which is the only one that Redis takes.
pub(crate) fn parse_integer(text: &[u8]) -> Option<i64> {
    let number = std::str::from_utf8(text).ok()?.parse().ok()?;
    matches!(text, [b'0'] | [b'1'..=b'9', ..] | [b'-', b'1'..=b'9', ..]).then_some(number)
}
