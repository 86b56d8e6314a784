//! The commands that create cluster files and data directories.

use std::path::PathBuf;

use serde_json::json;
use synod_host::net::Tls;
use synod_host::{Address, Cluster, Flush, Host, LogStorage, NodeName, RingSize, offline};

use super::Result;
use super::output::Output;
use super::restore_mark::restore_once;
use super::target::load_cluster;
use crate::store::Store;

#[derive(clap::Args)]
pub(super) struct Init {
    /// The file to create. It holds the cluster's secret
    #[arg(long, env = "SYNOD_KV_CLUSTER", value_name = "FILE")]
    cluster: PathBuf,
    /// The addresses of r1, r2 and so on, for peers, native clients and operators
    #[arg(required = true, value_name = "HOST:PORT")]
    founders: Vec<Address>,
}

impl Init {
    pub(super) fn run(self, output: Output) -> Result {
        let cluster = Cluster::generate(&self.founders)?;
        cluster.save(&self.cluster)?;
        let mut text = format!("wrote cluster {} to {}", cluster.id, self.cluster.display());
        let mut founders = Vec::new();
        for (node, address) in cluster.founder_names().zip(&cluster.founders) {
            let names = Tls::names_of(cluster.id, node);
            text += &format!(
                "\n{node}  {address}  certificate names: {}",
                names.join(" ")
            );
            founders.push(json!({ "node": node, "address": address, "certificate_names": names }));
        }
        output.print(
            &text,
            &json!({ "cluster": cluster.id, "founders": founders }),
        );
        Ok(())
    }
}

#[derive(clap::Args)]
pub(super) struct Format {
    /// The data directory to create. It must be missing or empty
    #[arg(long, env = "SYNOD_KV_DIR")]
    dir: PathBuf,
    /// The cluster file from `init`
    #[arg(long, env = "SYNOD_KV_CLUSTER", value_name = "PATH")]
    cluster: PathBuf,
    /// The node's name, from r1 to r63
    #[arg(long, value_name = "NAME")]
    node: NodeName,
    /// Format a new member with this address, for `member add` or `member replace`. Without this,
    /// the node is a founder, which must never be formatted a second time
    #[arg(long, value_name = "HOST:PORT")]
    join_at: Option<Address>,
    /// Where to keep the log. Snapshots are always in files
    #[arg(long, value_enum, default_value_t = Log::Files)]
    log: Log,
    /// With `--log pmem`: the size of the ring, a multiple of 4096 [default: 268435456]
    #[arg(long, value_name = "BYTES", value_parser = parse_ring_size)]
    ring_bytes: Option<RingSize>,
    /// With `--log pmem`: use msync instead of cache-line flushes. This works on any file system,
    /// but is slower than `--log files`
    #[arg(long)]
    msync: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
enum Log {
    /// Segment files
    Files,
    /// A ring in persistent memory. The directory must be on a DAX file system, unless `--msync` is given
    Pmem,
}

const DEFAULT_RING_BYTES: u64 = 256 << 20;

fn parse_ring_size(text: &str) -> Result<RingSize> {
    let bytes = text.parse().map_err(|_| "write a number of bytes")?;
    Ok(RingSize::from_bytes(bytes)?)
}

impl Format {
    fn log_storage(&self) -> Result<LogStorage> {
        let flush = if self.msync {
            Flush::Msync
        } else {
            Flush::CacheLines
        };
        match (self.log, self.ring_bytes) {
            (Log::Pmem, Some(size)) => Ok(LogStorage::Ring(size, flush)),
            (Log::Pmem, None) => Ok(LogStorage::Ring(
                RingSize::from_bytes(DEFAULT_RING_BYTES)?,
                flush,
            )),
            (Log::Files, None) if !self.msync => Ok(LogStorage::Files),
            (Log::Files, _) => Err("--ring-bytes and --msync need --log pmem".into()),
        }
    }

    pub(super) fn run(self, output: Output) -> Result {
        let ((cluster, _), node) = (load_cluster(&self.cluster)?, self.node);
        let log = self.log_storage()?;
        let kind = match self.join_at {
            Some(address) => Host::format_new_member_with(&self.dir, &cluster, node, address, log)
                .map(|()| "new member"),
            None => Host::format_with(&self.dir, &cluster, node, log).map(|()| "founder"),
        }?;
        let text = format!(
            "formatted {} as the {kind} {node} of cluster {}",
            self.dir.display(),
            cluster.id
        );
        output.print(
            &text,
            &json!({ "cluster": cluster.id, "node": node, "kind": kind }),
        );
        Ok(())
    }
}

#[derive(clap::Args)]
pub(super) struct Restore {
    /// A backup, or the data directory of a stopped member. With the latter, acknowledged writes
    /// that never reached that member are lost
    #[arg(value_name = "SOURCE")]
    source: PathBuf,
    /// The data directory to create. It must be missing or empty
    #[arg(long, env = "SYNOD_KV_DIR")]
    dir: PathBuf,
    /// A new cluster file from `init`, with one founder. It serves only one restore. Add the other
    /// members afterwards
    #[arg(long, env = "SYNOD_KV_CLUSTER", value_name = "FILE")]
    cluster: PathBuf,
}

impl Restore {
    pub(super) fn run(self, output: Output) -> Result {
        let (cluster, _) = load_cluster(&self.cluster)?;
        if let Some(warning) = super::inspect::old_copy_warning(&self.source) {
            tracing::warn!("{warning}; prefer another member's directory");
        }
        let source = restore_once(&self.cluster, || {
            Ok(offline::restore(
                &self.source,
                Store::default(),
                &self.dir,
                &cluster,
            )?)
        })?;
        let text = format!(
            "restored cluster {} at applied index {} into {}, as r1 of cluster {}",
            source.cluster,
            source.applied_index,
            self.dir.display(),
            cluster.id
        );
        output.print(&text, &json!({ "cluster": cluster.id, "source": source }));
        Ok(())
    }
}
