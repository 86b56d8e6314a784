//! The commands that change a cluster file, or the `host.toml` of a stopped node.

use std::path::PathBuf;

use serde_json::json;
use synod_host::{Address, Cluster, RotationStep, offline};

use super::Result;
use super::output::Output;
use super::target::load_cluster;

#[derive(clap::Args)]
pub(super) struct RotateSecret {
    /// The step. Every node must have it before the next one
    #[arg(value_enum)]
    step: Step,
    /// The cluster file to change
    #[arg(long, env = "SYNOD_KV_CLUSTER", value_name = "FILE")]
    cluster: PathBuf,
}

#[derive(Clone, Copy, clap::ValueEnum)]
enum Step {
    /// First: draw a new secret, which nodes accept but do not use yet
    Add,
    /// Second: use the new secret, and still accept the old one
    Switch,
    /// Third: forget the old secret
    Drop,
}

impl RotateSecret {
    pub(super) fn run(self, output: Output) -> Result {
        let (step, state) = match self.step {
            Step::Add => (RotationStep::Add, "accepts a new secret"),
            Step::Switch => (RotationStep::Switch, "uses the new secret"),
            Step::Drop => (RotationStep::Drop, "has only one secret"),
        };
        let cluster = Cluster::rotate_secret(&self.cluster, step)?;
        let text = format!(
            "{} {state}; now stop each node in turn, run `configure --secrets-from` with this file, and start it",
            self.cluster.display()
        );
        output.print(&text, &json!({ "cluster": cluster.id }));
        Ok(())
    }
}

#[derive(clap::Args)]
#[command(group = clap::ArgGroup::new("changes").required(true).multiple(true))]
pub(super) struct Configure {
    /// The data directory of a stopped node
    #[arg(long, env = "SYNOD_KV_DIR")]
    dir: PathBuf,
    /// The node's new address. After its start, record the address with `member add`
    #[arg(long, group = "changes", value_name = "HOST:PORT")]
    address: Option<Address>,
    /// Take the secrets of this cluster file, after `rotate-secret`
    #[arg(long, group = "changes", value_name = "PATH")]
    secrets_from: Option<PathBuf>,
}

impl Configure {
    pub(super) fn run(self, output: Output) -> Result {
        let source = self.secrets_from.as_deref().map(load_cluster).transpose()?;
        let source = source.as_ref().map(|(cluster, _)| cluster);
        let manifest = offline::reconfigure(&self.dir, self.address, source)?;
        let (node, address) = (manifest.node, manifest.address);
        output.print(
            &format!("configured {node} at {address}"),
            &json!({ "node": node, "address": address }),
        );
        Ok(())
    }
}
