//! Keeps `signal.Notify` from starving a Go program.
//!
//! On `wasip1`, the goroutine that waits for signals spins on `sched_yield`. Go's scheduler polls
//! standard input only when no goroutine can run, so ending the step in `sched_yield` would leave
//! the program deaf. WASI has no signals, so that goroutine can return at once instead.

use wasmparser::{KnownCustom, Name, Parser, Payload, Result, TypeRef};

/// The goroutine that waits for signals, and the function in which `signal.Stop` waits for it.
const SIGNAL_WAITS: [&str; 2] = ["os_signal.loop", "os_signal.signalWaitUntilIdle"];

/// An empty function in Go's calling convention, without its `end`.
const RETURN_AT_ONCE: [u8; 10] = [
    0x00, // No locals.
    0x23, 0, 0x41, 8, 0x6a, 0x24, 0, // Pop the return address: add 8 to global 0.
    0x41, 0, // Return 0: the goroutine has not been suspended.
];
const NOP: u8 = 0x01;

/// The runtime of a guest.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Runtime {
    Go,
    Other,
}

/// Identifies the runtime of `module`. If it is Go's, empties the functions that wait for signals.
pub fn prepare(module: &mut [u8]) -> Result<Runtime> {
    let mut runtime = Runtime::Other;
    if !Parser::is_core_wasm(module) {
        return Ok(runtime);
    }
    // Indexed by function. An imported one has an empty range.
    let (mut bodies, mut waits) = (Vec::new(), Vec::new());
    for payload in Parser::new(0).parse_all(module) {
        match payload? {
            Payload::ImportSection(section) => {
                for import in section.into_imports() {
                    bodies.extend(matches!(import?.ty, TypeRef::Func(_)).then_some(0..0));
                }
            }
            Payload::CodeSectionEntry(body) => {
                bodies.push(body.range().start as usize..body.range().end as usize);
            }
            Payload::CustomSection(section) => match section.as_known() {
                KnownCustom::Name(names) => {
                    waits.extend(names.map_while(Result::ok).flat_map(signal_waits))
                }
                KnownCustom::Producers(fields) => {
                    let fields = fields.into_iter().map_while(Result::ok);
                    let mut producers = fields.flat_map(|field| field.values).map_while(Result::ok);
                    if producers.any(|producer| producer.name == "Go cmd/compile") {
                        runtime = Runtime::Go;
                    }
                }
                _ => {}
            },
            _ => {}
        }
    }
    for body in waits.into_iter().filter_map(|index| bodies.get(index)) {
        if runtime == Runtime::Go && body.len() > RETURN_AT_ONCE.len() {
            // The body keeps its length and its `end`, so nothing else in the module moves.
            let code = &mut module[body.start..body.end - 1];
            code.fill(NOP);
            code[..RETURN_AT_ONCE.len()].copy_from_slice(&RETURN_AT_ONCE);
        }
    }
    Ok(runtime)
}

/// Returns the indices of the [`SIGNAL_WAITS`] in a part of the name section.
fn signal_waits(names: Name<'_>) -> Vec<usize> {
    let Name::Function(functions) = names else {
        return Vec::new();
    };
    let functions = functions.into_iter().map_while(Result::ok);
    let waits = functions.filter(|function| SIGNAL_WAITS.contains(&function.name));
    waits.map(|function| function.index as usize).collect()
}
