//! Runs Lua scripts inside the state machine, as machine version 1 does. Logs of release 0.1.2 must replay
//! to the same state, so no behaviour of this module may change, down to the line numbers of `sandbox.lua`.
//!
//! Every replica runs such a script. Each run gets a new interpreter without a garbage collector, and the
//! sandbox admits only functions that are meant to be deterministic and bounded.

mod values;

use std::cell::Cell;
use std::rc::Rc;
use std::sync::LazyLock;

use mlua::chunk::ChunkMode;
use mlua::{Function, HookTriggers, Lua, LuaOptions, LuaString, StdLib, Value, Variadic, VmState};

use super::command::{Command, Script};
use super::limits::{Allowance, check_room};
use super::response::{CommandError, Response};
use super::script_cache::sha1_hex;
use super::syntax::{self, SyntaxError};
use super::{Store, updates};

/// The longest script.
const MAX_SOURCE_BYTES: usize = 64 << 10;
/// The most that a script may allocate. Nothing is freed while it runs.
const MAX_MEMORY_BYTES: usize = 16 << 20;
/// The most bytes of arguments that a script may pass to commands.
const MAX_ARGUMENT_BYTES: usize = 4 << 20;
/// The most work of a script, in bytes. One instruction can copy or compare any string, so it counts as much
/// as the largest allocation so far, and at least [`MIN_INSTRUCTION_WORK`].
const MAX_WORK: u64 = 1 << 32;
/// This gives a script without large values 131,072 instructions.
const MIN_INSTRUCTION_WORK: u64 = 32 << 10;
const INSTRUCTIONS_PER_CHECK: u32 = 16;

const OUT_OF_WORK: &str = "ERR the script exceeded its limit of steps";
const OUT_OF_MEMORY: &str = "ERR the script exceeded its limit of 16 MiB of memory";

/// The work of a script. It is fixed, so that the end of a pipeline does not depend on Lua's internals.
const SCRIPT_WORK: u64 = 64 << 10;
/// The name that release 0.1.2 gave the sandbox. It is part of error texts, which a script can store.
const SANDBOX_NAME: &str = "@engine/server/src/store/script.rs:39";
/// The commands that release 0.1.2 knows in a script.
const COMMANDS: &str = "get set append dbsize decr decrby del delifeq eval evalsha exists expire expireat \
    incr incrby keys mget mset persist pexpire pexpireat psetex pttl scan script setex setnx ttl type unlink";

/// The bytecode of the sandbox.
static SANDBOX: LazyLock<Vec<u8>> = LazyLock::new(|| {
    let lua = Lua::new();
    let chunk = lua
        .load(include_str!("legacy_script/sandbox.lua"))
        .set_name(SANDBOX_NAME)
        .into_function();
    chunk.expect("the sandbox compiles").dump(true)
});

/// Runs an `Eval`.
pub(super) fn eval(
    store: &mut Store,
    (script, keys, arguments): (Script<'_>, &[&[u8]], &[&[u8]]),
    allowance: &mut Allowance,
    result: &mut Vec<u8>,
) -> Result<(), CommandError> {
    check_room(result.len())?;
    let source = store.scripts.source_of(script)?.to_vec();
    allowance.spend(SCRIPT_WORK)?;
    if let Some(script) = CompiledScript::new(&source, result) {
        let start = store.keyspace.revision();
        store.scripts.insert(&source, start);
        script.run(keys, arguments, result, |command, result| {
            // The quota stops a script only before its first change, so its first write must be
            // one that cannot grow the state.
            allowance.is_full &= store.keyspace.revision() == start;
            if allowance.is_full && command.may_grow() {
                return Err(CommandError::QuotaReached);
            }
            updates::execute(store, command, allowance, result)
        });
    }
    Ok(())
}

/// Runs a `LoadScript`.
pub(super) fn load(
    store: &mut Store,
    source: &[u8],
    allowance: &mut Allowance,
    result: &mut Vec<u8>,
) -> Result<(), CommandError> {
    allowance.spend(SCRIPT_WORK)?;
    if CompiledScript::new(source, result).is_some() {
        let digest = store.scripts.insert(source, store.keyspace.revision());
        Response::Value(digest.as_bytes()).encode(result);
    }
    Ok(())
}

/// A script in an interpreter of its own.
struct CompiledScript {
    lua: Lua,
    function: Function,
    meter: Rc<WorkMeter>,
}

impl CompiledScript {
    /// Compiles a script. If it is invalid, appends the failure to `result`.
    fn new(source: &[u8], result: &mut Vec<u8>) -> Option<Self> {
        let failure = match source.len() {
            ..=MAX_SOURCE_BYTES => match Self::compile(source) {
                Ok(script) => return Some(script),
                Err(error) => describe(&error),
            },
            _ => "ERR the script exceeds the limit of 64 KiB".to_owned(),
        };
        values::failure(failure.as_bytes(), result);
        None
    }

    fn compile(source: &[u8]) -> mlua::Result<Self> {
        let libraries = StdLib::STRING | StdLib::TABLE | StdLib::MATH;
        // A replica that answered with an error here would diverge from the others.
        let lua = Lua::new_with(libraries, LuaOptions::new()).expect("an interpreter starts");
        lua.gc_stop();
        lua.set_memory_limit(MAX_MEMORY_BYTES)?;
        let meter = Rc::new(WorkMeter::default());
        meter.memory_bytes.set(lua.used_memory());
        let chunk = lua.load(source).set_name("@user_script");
        let function = chunk.set_mode(ChunkMode::Text).into_function()?;
        Ok(Self {
            lua,
            function,
            meter,
        })
    }

    /// Runs the script, and appends its response to `result`. `execute` runs the commands that it calls.
    fn run(
        self,
        keys: &[&[u8]],
        arguments: &[&[u8]],
        result: &mut Vec<u8>,
        execute: impl FnMut(&Command<'_>, &mut Vec<u8>) -> Result<(), CommandError>,
    ) {
        let start = result.len();
        let value = self.call(keys, arguments, execute);
        let outcome = value.and_then(|value| values::encode(&value, result));
        let failure = match outcome {
            _ if self.meter.is_spent() => OUT_OF_WORK.to_owned(),
            Err(error) => describe(&error),
            Ok(()) => return,
        };
        result.truncate(start);
        values::failure(failure.as_bytes(), result);
    }

    fn call(
        &self,
        keys: &[&[u8]],
        arguments: &[&[u8]],
        mut execute: impl FnMut(&Command<'_>, &mut Vec<u8>) -> Result<(), CommandError>,
    ) -> mlua::Result<Value> {
        let (lua, hooked, mut argument_bytes) = (&self.lua, self.meter.clone(), 0);
        let triggers = HookTriggers::new().every_nth_instruction(INSTRUCTIONS_PER_CHECK);
        lua.set_hook(triggers, move |lua, _| {
            let spent = hooked.spend(lua, INSTRUCTIONS_PER_CHECK.into(), 0);
            spent.map(|()| VmState::Continue)
        })?;
        let sandbox = lua
            .load(&SANDBOX[..])
            .set_name(SANDBOX_NAME)
            .set_mode(ChunkMode::Binary);
        let (keys, arguments) = (
            values::strings(lua, keys)?,
            values::strings(lua, arguments)?,
        );
        lua.scope(|scope| {
            let call = scope.create_function_mut(|lua, words: Variadic<Value>| {
                let mut result = Vec::new();
                let outcome = values::words(&words, &mut argument_bytes, MAX_ARGUMENT_BYTES)
                    .map_err(str::to_owned)
                    .and_then(|words| call_command(&words, &mut result, &mut execute));
                let response = match &outcome {
                    Ok(()) => Response::first(&result).unwrap_or(Response::Nil),
                    Err(text) => Response::Failure(text.as_bytes()),
                };
                values::to_lua(lua, response)
            })?;
            let spend = scope.create_function(|lua, (instructions, work): (f64, f64)| {
                self.meter.spend(lua, instructions as u64, work as u64)
            })?;
            let sha1 =
                scope.create_function(|_, text: LuaString| Ok(sha1_hex(&text.as_bytes())))?;
            sandbox.call((&self.function, keys, arguments, call, spend, sha1))
        })
    }
}

/// Runs a command of a script. The error is its text in RESP.
fn call_command(
    words: &[Vec<u8>],
    result: &mut Vec<u8>,
    execute: &mut impl FnMut(&Command<'_>, &mut Vec<u8>) -> Result<(), CommandError>,
) -> Result<(), String> {
    let words: Vec<_> = words.iter().map(Vec::as_slice).collect();
    let (name, arguments) = words.split_first().ok_or("ERR a call needs a command")?;
    if !COMMANDS.split(' ').any(|known| syntax::is(name, known)) {
        return Err(SyntaxError::UnknownCommand(syntax::shown(name)).to_string());
    }
    match syntax::parse(name, arguments).map_err(|error| error.to_string())? {
        Command::Eval { .. }
        | Command::LoadScript { .. }
        | Command::HasScripts { .. }
        | Command::FlushScripts => Err("ERR this command is not allowed in a script".to_owned()),
        command => execute(&command, result).map_err(CommandError::to_reply),
    }
}

/// Returns the text of an error in RESP. It has no traceback, which could show addresses.
fn describe(error: &mlua::Error) -> String {
    match error {
        mlua::Error::SyntaxError { message, .. } => {
            format!("ERR Error compiling script: {message}")
        }
        mlua::Error::MemoryError(_) => OUT_OF_MEMORY.to_owned(),
        mlua::Error::CallbackError { cause, .. } => describe(cause),
        mlua::Error::ExternalError(cause) => format!("ERR {cause}"),
        _ => "ERR the script failed in the interpreter".to_owned(),
    }
}

/// The work that a script has done.
#[derive(Default)]
struct WorkMeter {
    work: Cell<u64>,
    /// The interpreter's memory at the last check.
    memory_bytes: Cell<usize>,
    /// The most by which that has grown between two checks, which bounds the size of any value.
    largest_growth: Cell<u64>,
}

impl WorkMeter {
    fn spend(&self, lua: &Lua, instructions: u64, work: u64) -> mlua::Result<()> {
        let before = self.memory_bytes.replace(lua.used_memory());
        let growth = self.memory_bytes.get().saturating_sub(before) as u64;
        self.largest_growth.update(|largest| largest.max(growth));
        let each = self.largest_growth.get().max(MIN_INSTRUCTION_WORK);
        let work = instructions.saturating_mul(each).saturating_add(work);
        self.work.update(|done| done.saturating_add(work));
        match self.is_spent() {
            true => Err(mlua::Error::runtime(OUT_OF_WORK)),
            false => Ok(()),
        }
    }

    fn is_spent(&self) -> bool {
        self.work.get() > MAX_WORK
    }
}
