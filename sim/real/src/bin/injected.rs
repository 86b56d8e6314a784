//! `synod-kv` with the injected bug that `SYNOD_BUG` names, if any. The real server has no such code.

use std::process::ExitCode;

use synod_engine::bugs::Bug;
use synod_engine::probe::BugInjector;

fn main() -> ExitCode {
    let name = std::env::var("SYNOD_BUG").ok();
    let bug = name.as_deref().and_then(Bug::named);
    if let (Some(name), None) = (name, bug) {
        eprintln!("error: there is no bug named `{name}`");
        return ExitCode::FAILURE;
    }
    synod_kv::main_with_probe(BugInjector::new(bug))
}
