//! What identifies a server before it runs: its file, its programs, and the files that it names.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};

use synod_adapter::internal::{HostFile, HostManifest};
use xxhash_rust::xxh3::{Xxh3, xxh3_64};

use crate::error::RunnerError;
use crate::host::{feed, is_standard_program};
use crate::kernel::fs::host;
use crate::server_file::placeholders::Placeholders;
use crate::trace::cpu;

pub(crate) struct ServerInputs {
    /// Their real paths.
    pub files: BTreeSet<PathBuf>,
    text_hash: String,
    /// The hash of the new version's programs.
    pub binary_hash: String,
    /// The hash of all of them, and of the CPU.
    pub identity: String,
}

/// Returns the real paths of the server's program, of the further `programs`, and of the files among its arguments.
/// A shell or a runtime is a system file.
fn programs(replica: &Placeholders<'_>) -> Result<Vec<PathBuf>, RunnerError> {
    let arguments = replica.program(&replica.file.command)?.arguments;
    let paths = arguments.into_iter().chain(replica.further_programs());
    let own = paths.filter(|it| it.starts_with('/') && !is_standard_program(it.as_ref()));
    let files = own.filter_map(|it| host::find_file(replica.host, &it));
    // A bundle then has them even if no run has read them.
    let real = |path: String| {
        replica
            .host
            .open(&path)
            .map(|_| replica.host.real_path(&path))
    };
    let real = files.map(real).collect::<io::Result<_>>();
    real.map_err(|error| RunnerError::Configuration(error.to_string()))
}

fn hash_files(paths: &[PathBuf]) -> io::Result<String> {
    let mut hasher = Xxh3::new();
    for path in paths {
        feed(&mut hasher, &File::open(path)?)?;
    }
    Ok(format!("{:016x}", hasher.digest()))
}

impl ServerInputs {
    /// Reads the programs of the new and the old version, and the `named` files in the real `folder`.
    pub fn read(
        text: &str,
        (new, old): (&Placeholders<'_>, Option<&Placeholders<'_>>),
        folder: &Path,
        named: BTreeSet<PathBuf>,
    ) -> Result<Self, RunnerError> {
        let (new, old) = (programs(new)?, old.map(programs).transpose()?);
        let (old, binary_hash) = (old.unwrap_or_default(), hash_files(&new)?);
        let mut all = [text, &binary_hash, &hash_files(&old)?, cpu::model()].concat();
        let mut files = BTreeSet::from_iter([new, old].concat());
        for name in named {
            let path = folder.join(&name);
            // The server may not need a file that it cannot read.
            let hash = hash_files(std::slice::from_ref(&path)).ok();
            all += &format!("{name:?}{hash:?}");
            files.insert(path);
        }
        let hash = |text: &str| format!("{:016x}", xxh3_64(text.as_bytes()));
        Ok(Self {
            files,
            // A comment or another line end changes no server.
            text_hash: hash(&format!(
                "{:?}",
                text.replace("\r\n", "\n").parse::<toml::Table>()
            )),
            binary_hash,
            identity: hash(&all),
        })
    }

    /// Returns the manifest of this server's `files`.
    pub fn manifest(
        &self,
        files: BTreeMap<String, HostFile>,
        has_unwatched_code: bool,
    ) -> HostManifest {
        HostManifest {
            server_file: self.text_hash.clone(),
            identity: self.identity.clone(),
            cpu: cpu::model().to_owned(),
            cpu_of_generated_code: has_unwatched_code
                .then(|| cpu::model_of_unwatched_code().to_owned()),
            files,
        }
    }
}
