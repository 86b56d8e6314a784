//! Compiles the program, and runs a fresh instance of it for each boot.

use std::path::Path;

use serde_json::json;
use wasmtime::{
    Cache, CacheConfig, Config, Engine, InstancePre, Module, Result, Store, Trap, bail,
};

use crate::exit::reacts_to_disk_error;
use crate::go_runtime::{self, Runtime};
use crate::link::{DiskError, Init, Link, Stop};
use crate::wasi::{self, Host};

/// Wasmtime deletes every file that it does not recognise from its cache, so it gets its own folder.
const CACHE_SUBFOLDER: &str = "synod-wasi-cache";

/// A compiled program.
pub struct Program {
    linked: InstancePre<Host>,
    runtime: Runtime,
    fuel_per_step: u64,
}

impl Program {
    /// Compiles the module at `path`, or takes it from the cache in the folder `cache`.
    pub fn load(path: &Path, cache: Option<&Path>, fuel_per_step: u64) -> Result<Self> {
        let mut settings = CacheConfig::new();
        if let Some(folder) = cache {
            settings.with_directory(std::path::absolute(folder.join(CACHE_SUBFOLDER))?);
        }
        // Every replica loads the module, which would soon trigger a slow recompression.
        settings.with_optimized_compression_usage_counter_threshold(u64::MAX);
        let mut config = Config::new();
        config
            .cache(Some(Cache::new(settings)?))
            .consume_fuel(true)
            .cranelift_nan_canonicalization(true)
            .relaxed_simd_deterministic(true)
            .wasm_backtrace_max_frames(None);
        let mut bytes = std::fs::read(path)?;
        let runtime = go_runtime::prepare(&mut bytes)?;
        let module = Module::new(&Engine::new(&config)?, bytes)?;
        if module.get_export("_start").is_none() || module.get_export("memory").is_none() {
            bail!("it does not export `_start` and `memory`; build it as a wasip1 command");
        }
        Ok(Self {
            linked: wasi::linker(&module)?.instantiate_pre(&module)?,
            runtime,
            fuel_per_step,
        })
    }

    /// Runs one boot, and returns what has ended it.
    pub fn run(&self, link: &mut Link, init: Init) -> Result<Stop> {
        if link.has_storage() {
            match link.disk(json!({"op": "length", "file": wasi::FORMAT_MARKER})) {
                Err(stop) => return Ok(stop),
                Ok(Err(DiskError::NotFound)) => return Ok(link.halt("the disk was replaced", true)),
                Ok(Err(_)) => return Ok(link.halt("the disk failed", false)),
                Ok(Ok(_)) => {}
            }
        }
        let host = Host::new(
            std::mem::take(link),
            init.entropy,
            self.runtime,
            self.fuel_per_step,
        );
        let mut store = Store::new(self.linked.module().engine(), host);
        store.limiter(|host| &mut host.limits);
        let ended = self.start(&mut store);
        let host = store.into_data();
        *link = host.link;
        let stop = match ended.map_err(|error| error.downcast::<Stop>()) {
            Ok(()) => Stop::Exited(0),
            Err(Ok(stop)) => stop,
            Err(Err(error)) if error.downcast_ref() == Some(&Trap::OutOfFuel) => bail!(
                "the program did not block within its fuel for one step; if it is not stuck, raise --fuel"
            ),
            Err(Err(error)) => return Err(error),
        };
        let Stop::Exited(status) = stop else {
            return Ok(stop);
        };
        let message = host.stderr.exit_message(status);
        match link.idle_since_disk_error {
            Some(idle) if reacts_to_disk_error(status, &message, idle) => {
                Ok(link.halt(&format!("{stop} after a disk error"), false))
            }
            _ if message.is_empty() => Ok(stop),
            _ => bail!("{stop}; its last message was: {message}"),
        }
    }

    fn start(&self, store: &mut Store<Host>) -> Result<()> {
        store.set_fuel(self.fuel_per_step)?;
        let instance = self.linked.instantiate(&mut *store)?;
        let start = instance.get_typed_func::<(), ()>(&mut *store, "_start")?;
        start.call(store, ())
    }
}
