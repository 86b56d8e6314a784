//! The options with which a command reaches a running cluster.

use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use synod_host::net::{Tcp, Tls};
use synod_host::{Address, Admin, AdminSettings, Cluster, Manifest};

use super::Result;

/// The name of the cluster file in the folder of `dev`.
pub(super) const CLUSTER_FILE: &str = "cluster.toml";

#[derive(clap::Args)]
pub(super) struct Target {
    /// The cluster file, a node's data directory, or the folder of `dev`. Its secret authorises
    /// the command
    #[arg(
        long,
        visible_alias = "dir",
        env = "SYNOD_KV_CLUSTER",
        value_name = "PATH"
    )]
    cluster: PathBuf,
    /// The address of a node, for when all founders have left (repeatable)
    #[arg(long, value_name = "HOST:PORT")]
    seed: Vec<Address>,
    /// Use TLS, and trust the authorities in this PEM file
    #[arg(long, env = "SYNOD_KV_TLS_CA", value_name = "FILE")]
    tls_ca: Option<PathBuf>,
    /// How long to wait for a leader and for the command to complete
    #[arg(long, default_value = "60s", value_parser = humantime::parse_duration, value_name = "TIME")]
    timeout: Duration,
}

impl Target {
    pub(super) fn settings(&self) -> Result<AdminSettings> {
        let (cluster, own) = load_cluster(&self.cluster)?;
        let mut settings = AdminSettings::of(&cluster);
        settings
            .seeds
            .extend(own.into_iter().chain(self.seed.iter().cloned()));
        settings.transport = Arc::new(Tcp::new(
            self.tls_ca.as_deref().map(Tls::for_client).transpose()?,
        ));
        settings.timeout = self.timeout;
        Ok(settings)
    }

    pub(super) fn admin(&self) -> Result<Admin> {
        Ok(Admin::new(self.settings()?)?)
    }
}

/// Warns if every user may read the file `path`, which holds a secret.
pub(super) fn warn_if_public(path: &Path) {
    if path
        .metadata()
        .is_ok_and(|it| it.is_file() && it.mode() & 0o004 != 0)
    {
        tracing::warn!(
            "{0} holds a secret, but is world-readable; run `chmod o-r {0}`",
            path.display()
        );
    }
}

/// Reads a cluster from its file or from a folder. A data directory also gives its node's address.
pub(super) fn load_cluster(path: &Path) -> Result<(Cluster, Option<Address>)> {
    if !path.is_dir() {
        warn_if_public(path);
        return Ok((Cluster::load(path)?, None));
    }
    if path
        .join(CLUSTER_FILE)
        .try_exists()
        .map_err(|error| format!("cannot read {}: {error}", path.display()))?
    {
        return Ok((Cluster::load(&path.join(CLUSTER_FILE))?, None));
    }
    let manifest = Manifest::load(path)?;
    Ok((manifest.cluster, Some(manifest.address)))
}
