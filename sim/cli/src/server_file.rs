//! `--server`: tests an unmodified Linux server, on the one platform that has the runner.

use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::built_in_servers::requirements_note;
use crate::terminal::CommandError;

/// The error on a platform without the runner.
#[derive(Debug, thiserror::Error)]
#[error(
    "server files need Linux on x86-64, but this is {} on {}; use a virtual machine, or --exec",
    std::env::consts::OS,
    std::env::consts::ARCH
)]
pub(crate) struct UnsupportedPlatform;

/// The JSON Schema of a server file.
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
pub(crate) const SCHEMA: Result<&str, UnsupportedPlatform> = Ok(synod_native::SCHEMA);

#[cfg(not(all(target_os = "linux", target_arch = "x86_64")))]
pub(crate) const SCHEMA: Result<&str, UnsupportedPlatform> = Err(UnsupportedPlatform);

/// Makes the server in `file` the default engine, after a trial start if it `needs_trial`.
/// `argument` is the value of `--server`.
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
pub(crate) fn install(
    argument: &str,
    file: &Path,
    spin_limit: Duration,
    bundle: Option<PathBuf>,
    needs_trial: bool,
) -> Result<(), CommandError> {
    let unusable = |error| unusable(file, error);
    let bundle = bundle.map(open_bundle).transpose()?;
    let server = synod_native::Server::load_with(file, spin_limit, bundle).map_err(unusable)?;
    if needs_trial {
        server
            .warnings()
            .iter()
            .for_each(|it| crate::terminal::warn(it));
        synod_native::cpu_caveat().inspect(|caveat| crate::terminal::note(caveat));
        server.check_start().map_err(unusable)?;
    }
    synod_native::install_selected(server, argument).map_err(CommandError::usage)
}

#[cfg(not(all(target_os = "linux", target_arch = "x86_64")))]
pub(crate) fn install(
    _: &str,
    _: &Path,
    _: Duration,
    _: Option<PathBuf>,
    _: bool,
) -> Result<(), CommandError> {
    Err(CommandError::usage(UnsupportedPlatform))
}

/// Reads the manifest in `folder`, and finds its bundle.
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
fn open_bundle(folder: PathBuf) -> Result<synod_native::Bundle, CommandError> {
    use synod_sweep::host_files::{MANIFEST_FILE, StoredManifest, find_bundle};

    let shown = folder.display();
    let stored = StoredManifest::read(&folder)?;
    let stored = stored.ok_or_else(|| format!("--from-bundle: {shown} has no {MANIFEST_FILE}; it must be a result folder, or the folder of a failure"))?;
    let contents = find_bundle(&folder).ok_or_else(|| {
        format!("--from-bundle: {shown} has no bundle; sweep with --bundle, and keep the whole result folder")
    })?;
    Ok(synod_native::Bundle {
        manifest: stored.manifest,
        folder,
        contents,
    })
}

/// Has the runs of servers explain themselves while they are slow, and at an interrupt.
pub(crate) fn watch_runs(is_quiet: bool) {
    #[cfg(all(target_os = "linux", target_arch = "x86_64"))]
    let own_runs = synod_native::running;
    #[cfg(not(all(target_os = "linux", target_arch = "x86_64")))]
    let own_runs = Vec::new;
    crate::slow_runs::watch(own_runs, is_quiet);
}

/// Reports that the server or its client cannot run, with the requirements that its file states.
pub(crate) fn unusable(file: &Path, error: impl ToString) -> CommandError {
    let note = requirements_note(file).unwrap_or_default();
    CommandError::usage(error.to_string().trim_end().to_owned() + &note)
}

/// Returns the exit `status` of a command, unless the runner has given up one of its runs.
pub(crate) fn final_status(invocation: &synod_sweep::Invocation, status: u8) -> u8 {
    let error = invocation
        .runner()
        .filter(|it| it.is_server())
        .and_then(|it| it.take_error());
    error.map_or(status, |error| CommandError::harness(error).report())
}
