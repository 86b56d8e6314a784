//! Measures the steps per CPU second of a trivial compiled replica, which answers every message.
//!
//! `cargo run --release --package synod-external --example round_trips`

use std::io::{BufRead, Write};
use std::time::Duration;

use synod_adapter::process::ProbeLevel;
use synod_adapter::{EngineSettings, Input, Node, Now, Output, Setup, Subject};
use synod_external::Engine;

const STEPS: u32 = 300_000;

const HELLO: &str = r#"{"dest":"synod","body":{"type":"hello_ok","protocol":1,"name":"echo","storage":"files"}}
"#;
const STEP: &str = r#"{"dest":"r1","body":{"type":"ping"}}
{"dest":"synod","body":{"type":"done","deadline":null}}
"#;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    if std::env::args().len() > 1 {
        for (number, line) in std::io::stdin().lock().lines().enumerate() {
            line?;
            let answer = if number == 0 { HELLO } else { STEP };
            std::io::stdout().write_all(answer.as_bytes())?;
        }
        return Ok(());
    }
    let command = format!("'{}' replica", std::env::current_exe()?.display());
    let engine = Engine::start(&command, Duration::from_secs(10))?;
    let setup = Setup {
        cluster: 0,
        replicas: 1,
        knobs: EngineSettings::default(),
        bug: None,
        probe: ProbeLevel::Nothing,
    };
    let (mut replica, mut out) = (engine.make(&setup, Node(0)), Vec::new());
    replica.step(Now::default(), Input::Boot { entropy: [0; 32] }, &mut out);
    for _ in 0..STEPS {
        let Some(Output::Send { to: from, bytes }) = out.pop() else {
            return Err("the replica sent nothing".into());
        };
        let bytes = &bytes;
        replica.step(Now::default(), Input::Message { from, bytes }, &mut out);
    }
    drop(replica);
    let rate = f64::from(STEPS) / cpu_seconds()?;
    println!("{rate:.0} steps per CPU second, of both processes together");
    Ok(())
}

/// Returns the CPU time of this process and of its finished children.
#[cfg(unix)]
fn cpu_seconds() -> nix::Result<f64> {
    use nix::sys::resource::{UsageWho, getrusage};
    use nix::sys::time::TimeValLike;

    let usages = [
        getrusage(UsageWho::RUSAGE_SELF)?,
        getrusage(UsageWho::RUSAGE_CHILDREN)?,
    ];
    let micros = usages.map(|it| (it.user_time() + it.system_time()).num_microseconds());
    Ok(Duration::from_micros((micros[0] + micros[1]).unsigned_abs()).as_secs_f64())
}

#[cfg(not(unix))]
fn cpu_seconds() -> std::io::Result<f64> {
    Err(std::io::ErrorKind::Unsupported.into())
}
