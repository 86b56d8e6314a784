//! Describes the exit of a server by its cause.

use synod_adapter::internal::ExitReport;

use crate::kernel::Kernel;
use crate::kernel::tasks::{Exit, ProcessId};
use crate::server_log::ServerLog;
use crate::{backtrace, blame};

/// Prefers a logged source location to the frames of a signal, because a runtime prints the former for its own
/// signals.
pub(crate) fn of(kernel: &Kernel, process: ProcessId, exit: Exit, log: &ServerLog) -> ExitReport {
    let logged = log.cause();
    let error = match (blame::crash(kernel, process), logged) {
        (_, Some(logged)) if logged.site.is_some() => Some((logged.message, logged.site)),
        (Some(crash), logged) => {
            // A program explains its own `abort`. The lines before a fault are unrelated to it.
            let logged = logged.filter(|it| it.is_error && !crash.is_fault());
            let frames = backtrace::first_frames(&*kernel.fs.tree.host, &crash.stack);
            let site = (!frames.is_empty()).then(|| frames.join(", from "));
            let message = logged.map(|it| it.message);
            let signal = || site.is_some().then(|| crash.signal.to_string());
            message.or_else(signal).map(|message| (message, site))
        }
        (None, logged) => logged
            .filter(|it| it.is_error || matches!(exit, Exit::Status(_)))
            .map(|it| (it.message, None)),
    };
    let ending = format!("the server {exit}");
    ExitReport::new(&ending, error, format!("{ending}: {}", log.former_cause()))
}
