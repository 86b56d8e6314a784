//! Runs Lua scripts on the leader. Only their effects are replicated, so they need not be deterministic.
//!
//! A thread has one interpreter. `sandbox.lua` keeps a script from leaving anything in it, and from entering a
//! loop in C that the time limit could not end.

mod deadline;
mod json;
mod library;
mod pattern;
mod values;

use std::cell::{Cell, RefCell};
use std::collections::HashMap;
use std::rc::Rc;
use std::time::Duration;

use mlua::chunk::ChunkMode;
use mlua::{Function, HookTriggers, Lua, LuaOptions, StdLib, Table, Value, Variadic, VmState};

pub(super) use self::deadline::Deadline;
use super::command::Command;
use super::response::Response;
use super::syntax;

/// The CPU time for a script, or for all scripts of a transaction. The longest script of machine
/// version 1 takes about 2 s.
pub(super) const TIME_LIMIT: Duration = Duration::from_millis(2500);
/// The CPU time for turning one reply, argument list or JSON text into Lua values. That takes
/// milliseconds, unless the strings collide in Lua's hash function, which skips bytes of long ones.
const CONVERSION_LIMIT: Duration = Duration::from_secs(1);
pub(super) const MAX_SOURCE_BYTES: usize = 64 << 10;
const MAX_MEMORY_BYTES: usize = 64 << 20;
/// An interpreter with more memory, or with more compiled scripts, is replaced before the next script.
const MAX_IDLE_BYTES: usize = 8 << 20;
const MAX_COMPILED: usize = 512;
/// One instruction can copy the largest string, so the clock is read often.
const INSTRUCTIONS_PER_CHECK: u32 = 64;
const STRINGS_PER_CHECK: u32 = 16;

thread_local! {
    static INTERPRETER: RefCell<Option<Rc<Interpreter>>> = const { RefCell::new(None) };
}

/// A limit that ends a script and undoes its writes.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub(super) enum Abort {
    #[error("the script or its transaction exceeded the time limit of 2.5 s")]
    Time,
    #[error("the script exceeded the time limit of 1 s for reading one list of strings")]
    Conversion,
    #[error("the script made a library call that could exceed the time limit of 2.5 s")]
    Work,
    #[error("the script exceeded the limit of 64 MiB of memory, or its stack")]
    Memory,
    #[error("the script's result exceeds 8 MiB, 65,536 values or 16 levels")]
    Result,
    #[error("the writes and the replies of the script or its transaction exceed 14 MiB")]
    Effects,
}

/// Runs a command of a script, and appends its response.
pub(super) type Execute<'a> = dyn FnMut(&Command<'_>, &mut Vec<u8>) -> Result<(), Abort> + 'a;

/// The limits of the running script.
struct Limits {
    deadline: RefCell<Deadline>,
    exceeded: Cell<Option<Abort>>,
}

impl Limits {
    fn check_time(&self) -> mlua::Result<()> {
        match self.deadline.borrow_mut().has_passed() {
            true => Err(self.exceed(Abort::Time)),
            false => Ok(()),
        }
    }

    /// Returns an error that the sandbox lets no script catch.
    fn exceed(&self, abort: Abort) -> mlua::Error {
        self.exceeded.update(|first| first.or(Some(abort)));
        mlua::Error::external(abort)
    }
}

/// Creates the strings of one value that enters Lua, within the time limits.
struct Conversion<'a> {
    lua: &'a Lua,
    limits: &'a Limits,
    strings: u32,
    /// Set after the first [`STRINGS_PER_CHECK`] strings.
    deadline: Option<Deadline>,
}

impl<'a> Conversion<'a> {
    const fn new(lua: &'a Lua, limits: &'a Limits) -> Self {
        Self {
            lua,
            limits,
            strings: 0,
            deadline: None,
        }
    }

    fn string(&mut self, bytes: impl AsRef<[u8]>) -> mlua::Result<Value> {
        self.strings += 1;
        if self.strings.is_multiple_of(STRINGS_PER_CHECK) {
            self.limits.check_time()?;
            let deadline = self
                .deadline
                .get_or_insert_with(|| Deadline::after(CONVERSION_LIMIT));
            if deadline.has_passed() {
                return Err(self.limits.exceed(Abort::Conversion));
            }
        }
        self.lua.create_string(bytes).map(Value::String)
    }
}

struct Interpreter {
    /// The sandbox's function that runs a script, and the global variables of all scripts.
    run: Function,
    environment: Table,
    compiled: RefCell<HashMap<Vec<u8>, Function>>,
    limits: Rc<Limits>,
    lua: Lua,
}

impl Interpreter {
    fn new() -> mlua::Result<Self> {
        let lua = Lua::new_with(
            StdLib::STRING | StdLib::TABLE | StdLib::MATH,
            LuaOptions::new(),
        )?;
        let limits = Rc::new(Limits {
            deadline: Deadline::after(TIME_LIMIT).into(),
            exceeded: None.into(),
        });
        let sandbox = lua
            .load(include_str!("script/sandbox.lua"))
            .set_name("=library");
        let ordered: Table = lua
            .load(include_str!("script/ordered.lua"))
            .set_name("=library")
            .call(())?;
        let (run, environment) = sandbox.call((library::functions(&lua, &limits)?, ordered))?;
        lua.set_memory_limit(MAX_MEMORY_BYTES)?;
        let (triggers, hooked) = (
            HookTriggers::new().every_nth_instruction(INSTRUCTIONS_PER_CHECK),
            limits.clone(),
        );
        lua.set_hook(triggers, move |_, _| {
            hooked.check_time().map(|()| VmState::Continue)
        })?;
        Ok(Self {
            run,
            environment,
            compiled: RefCell::default(),
            limits,
            lua,
        })
    }

    fn of_thread() -> mlua::Result<Rc<Self>> {
        let is_reusable = |it: &Rc<Self>| {
            it.lua.used_memory() <= MAX_IDLE_BYTES && it.compiled.borrow().len() < MAX_COMPILED
        };
        let interpreter = INTERPRETER
            .take()
            .filter(is_reusable)
            .map_or_else(|| Self::new().map(Rc::new), Ok)?;
        INTERPRETER.set(Some(interpreter.clone()));
        Ok(interpreter)
    }

    fn compile(&self, source: &[u8]) -> mlua::Result<Function> {
        self.limits.check_time()?;
        if let Some(function) = self.compiled.borrow().get(source) {
            return Ok(function.clone());
        }
        let chunk = self
            .lua
            .load(source)
            .set_name("@user_script")
            .set_mode(ChunkMode::Text);
        let function = chunk
            .set_environment(self.environment.clone())
            .into_function()?;
        self.compiled
            .borrow_mut()
            .insert(source.to_vec(), function.clone());
        Ok(function)
    }

    /// Discards the interpreter after an error that a script cannot catch, and returns its cause.
    fn abort(&self) -> Abort {
        INTERPRETER.take();
        self.limits.exceeded.get().unwrap_or(Abort::Memory)
    }
}

/// A script that is about to run.
pub(super) struct CompiledScript {
    function: Function,
    interpreter: Rc<Interpreter>,
}

impl CompiledScript {
    /// Compiles a script that must end by `deadline`. If it is invalid, appends the failure to `result`.
    pub(super) fn new(
        source: &[u8],
        deadline: Deadline,
        result: &mut Vec<u8>,
    ) -> Result<Option<Self>, Abort> {
        let interpreter = Interpreter::of_thread().map_err(|_| Abort::Memory)?;
        interpreter.limits.deadline.replace(deadline);
        let failure = match (source.len() <= MAX_SOURCE_BYTES).then(|| interpreter.compile(source))
        {
            Some(Ok(function)) => {
                return Ok(Some(Self {
                    function,
                    interpreter,
                }));
            }
            Some(Err(mlua::Error::SyntaxError { message, .. })) => {
                format!("ERR Error compiling script: {message}")
            }
            Some(Err(_)) => return Err(interpreter.abort()),
            None => "ERR the script exceeds the limit of 64 KiB".to_owned(),
        };
        Response::Failure(&values::line(failure.as_bytes())).encode(result);
        Ok(None)
    }

    /// Runs the script, and appends its response to `result`. Leaves the time that remains in `deadline`.
    pub(super) fn run(
        self,
        deadline: &mut Deadline,
        keys: &[&[u8]],
        arguments: &[&[u8]],
        result: &mut Vec<u8>,
        execute: &mut Execute<'_>,
    ) -> Result<(), Abort> {
        let Interpreter {
            lua, run, limits, ..
        } = &*self.interpreter;
        let mut response = Vec::new();
        let outcome = lua.scope(|scope| {
            let call = scope.create_function_mut(|lua, words: Variadic<Value>| {
                response.clear();
                limits.check_time()?;
                call_command(&words, &mut response, execute).map_err(|it| limits.exceed(it))?;
                let response = Response::first(&response).unwrap_or(Response::Nil);
                values::to_lua(&mut Conversion::new(lua, limits), response)
            })?;
            let [keys, arguments] = [keys, arguments].map(|it| {
                values::list(
                    &mut Conversion::new(lua, limits),
                    it.iter().copied().map(Response::Value),
                )
            });
            let value = run.call((&self.function, keys?, arguments?, call))?;
            values::encode(&value, result).map_err(|it| limits.exceed(it))
        });
        *deadline = *limits.deadline.borrow();
        match (outcome, limits.exceeded.get()) {
            (Ok(()), None) => Ok(()),
            _ => Err(self.interpreter.abort()),
        }
    }
}

fn call_command(
    values: &[Value],
    result: &mut Vec<u8>,
    execute: &mut Execute<'_>,
) -> Result<(), Abort> {
    let words = values::words(values);
    let words: Result<Vec<_>, _> = words
        .as_ref()
        .map(|it| it.iter().map(Vec::as_slice).collect());
    let (time, text);
    match words.as_deref() {
        Err(problem) => Response::Failure(problem.as_bytes()),
        Ok([]) => Response::Failure(b"ERR a call needs a command"),
        Ok([name]) if syntax::is(name, "ping") => Response::Status(b"PONG"),
        Ok([name, word]) if syntax::is(name, "ping") || syntax::is(name, "echo") => {
            Response::Value(word)
        }
        Ok([name]) if syntax::is(name, "time") => {
            time = syntax::time();
            Response::Array(&time)
        }
        Ok([name, arguments @ ..]) => match syntax::parse(name, arguments) {
            Ok(
                Command::Eval { .. }
                | Command::LoadScript { .. }
                | Command::HasScripts { .. }
                | Command::FlushScripts,
            ) => Response::Failure(b"ERR this command is not allowed in a script"),
            Ok(command) => return execute(&command, result),
            Err(error) => {
                text = error.to_string();
                Response::Failure(text.as_bytes())
            }
        },
    }
    .encode(result);
    Ok(())
}
