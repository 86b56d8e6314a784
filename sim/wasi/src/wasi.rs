//! WASI preview 1 on the simulator's clock, entropy and disk. Any other function of it, such as
//! those for sockets, fails with `ENOSYS`.

mod directory;
mod errno;
mod files;
mod inodes;
mod memory;
mod process;

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::SeedableRng;
use wasmtime::{
    Caller, Extern, Linker, Module, Result, StoreLimits, StoreLimitsBuilder, Val, bail,
};

use self::errno::{Failure, NOSYS};
use self::files::OpenFiles;
use self::inodes::Inodes;
use self::memory::GuestMemory;
use crate::exit::StderrTail;
use crate::go_runtime::Runtime;
use crate::link::{Link, Stop};

const MODULE: &str = "wasi_snapshot_preview1";

/// An empty file on every new disk, which the guest does not see. A disk without it was replaced.
pub const FORMAT_MARKER: &str = ".synod-wasi";

/// The most bytes to which a guest's memory may grow.
const MEMORY_BYTES_MAX: usize = 1 << 30;

/// The host's state during one boot.
pub struct Host {
    pub link: Link,
    pub limits: StoreLimits,
    pub stderr: StderrTail,
    runtime: Runtime,
    fuel_per_step: u64,
    rng: ChaCha8Rng,
    files: OpenFiles,
    inodes: Inodes,
    /// The guest's last line of standard output, while it is incomplete.
    partial_line: Vec<u8>,
}

impl Host {
    pub fn new(link: Link, entropy: [u8; 32], runtime: Runtime, fuel_per_step: u64) -> Self {
        Self {
            link,
            limits: StoreLimitsBuilder::new()
                .memory_size(MEMORY_BYTES_MAX)
                .build(),
            stderr: StderrTail::default(),
            runtime,
            fuel_per_step,
            rng: ChaCha8Rng::from_seed(entropy),
            files: OpenFiles::default(),
            inodes: Inodes::default(),
            partial_line: Vec::new(),
        }
    }
}

/// Returns a linker with every WASI function that `module` imports.
pub fn linker(module: &Module) -> Result<Linker<Host>> {
    let mut linker = Linker::new(module.engine());
    linker.allow_shadowing(true);
    for import in module.imports().filter(|import| import.module() == MODULE) {
        if let Some(signature) = import.ty().func() {
            linker.func_new(MODULE, import.name(), signature.clone(), |_, _, results| {
                results.fill(Val::I32(NOSYS.into()));
                Ok(())
            })?;
        }
    }
    macro_rules! define {
        ($($name:literal => $function:path [$($argument:ident),*];)*) => {$(
            linker.func_wrap(MODULE, $name, |mut caller: Caller<'_, Host>, $($argument),*| {
                call(&mut caller, |host, memory| $function(host, memory, $($argument),*))
            })?;
        )*};
    }
    define! {
        "args_get" => process::args_get[pointers, buffer];
        "args_sizes_get" => process::args_sizes_get[count, size];
        "environ_get" => process::environ_get[pointers, buffer];
        "environ_sizes_get" => process::environ_sizes_get[count, size];
        "clock_res_get" => process::clock_res_get[clock, result];
        "clock_time_get" => process::clock_time_get[clock, precision, result];
        "poll_oneoff" => process::poll_oneoff[subscriptions, events, count, result];
        "random_get" => process::random_get[buffer, length];
        "sched_yield" => process::sched_yield[];
        "fd_close" => files::close[fd];
        "fd_datasync" => files::sync[fd];
        "fd_fdstat_get" => files::fdstat_get[fd, result];
        "fd_fdstat_set_flags" => files::fdstat_set_flags[fd, flags];
        "fd_filestat_get" => files::filestat_get[fd, result];
        "fd_filestat_set_size" => files::set_size[fd, size];
        "fd_pread" => files::pread[fd, vectors, count, offset, result];
        "fd_pwrite" => files::pwrite[fd, vectors, count, offset, result];
        "fd_read" => files::read[fd, vectors, count, result];
        "fd_seek" => files::seek[fd, offset, whence, result];
        "fd_sync" => files::sync[fd];
        "fd_tell" => files::tell[fd, result];
        "fd_write" => files::write[fd, vectors, count, result];
        "fd_prestat_get" => directory::prestat_get[fd, result];
        "fd_prestat_dir_name" => directory::prestat_dir_name[fd, buffer, length];
        "fd_readdir" => directory::readdir[fd, buffer, length, cookie, result];
        "path_create_directory" => directory::create_directory[fd, path, length];
        "path_filestat_get" => directory::filestat_get[fd, lookup, path, length, result];
        "path_open" => directory::open[fd, lookup, path, length, mode, rights, inherited, flags, result];
        "path_rename" => directory::rename[fd, from, from_length, to_fd, to, to_length];
        "path_unlink_file" => directory::unlink[fd, path, length];
    }
    let exit = |status: u32| -> Result<()> { Err(Stop::Exited(status).into()) };
    linker.func_wrap(MODULE, "proc_exit", exit)?;
    Ok(linker)
}

/// Runs a WASI function and returns its `errno`. Refills the fuel if a new step has begun.
fn call(
    caller: &mut Caller<'_, Host>,
    function: impl FnOnce(&mut Host, &mut GuestMemory<'_>) -> Result<(), Failure>,
) -> Result<u32> {
    let Some(memory) = caller.get_export("memory").and_then(Extern::into_memory) else {
        bail!("the export `memory` is not a memory");
    };
    let (bytes, host) = memory.data_and_store_mut(&mut *caller);
    let step = host.link.steps;
    let result = function(host, &mut GuestMemory(bytes));
    if let Some(fuel) = (host.link.steps != step).then_some(host.fuel_per_step) {
        caller.set_fuel(fuel)?;
    }
    match result {
        Ok(()) => Ok(0),
        Err(Failure::Errno(errno)) => Ok(errno.into()),
        Err(Failure::Stop(stop)) => Err(stop.into()),
    }
}
