//! A rolling upgrade under load, with a rollback, and then the raise of the versions if they differ.

use std::path::Path;

use serde_json::Value;

use crate::Result;
use crate::load::Load;
use crate::process::retry;
use crate::resp::Connection;
use crate::synod::{Cluster, NODES, resolve};

/// Upgrades a cluster that an older build has created to the build `new`.
pub fn run(cluster: &mut Cluster, new: &Path) -> Result {
    let (old, new) = (cluster.program.clone(), resolve(new)?);
    let (load, before) = (Load::start(cluster)?, version(cluster)?);
    await_snapshots(cluster)?;
    let has_newest_commands = Connection::open(cluster.resp_port(0))?
        .expect("MSETNX probe value", ":1")
        .is_ok();
    let expect_same_commands = |cluster: &Cluster| {
        if has_newest_commands {
            return Ok(());
        }
        expect_old_commands(cluster)
    };
    for node in 0..NODES {
        restart(cluster, &load, node, &new)?;
        expect_same_commands(cluster)?;
    }
    if shared_versions(cluster, ["max_version", "max_machine_version"])? == before {
        println!("both builds have the cluster and machine versions {before:?}");
        for program in [&old, &new] {
            (0..NODES).try_for_each(|node| restart(cluster, &load, node, program))?;
        }
    } else {
        roll_back_one_node(cluster, &load, &old, &new)?;
        expect_same_commands(cluster)?;
        raise(cluster, before)?;
    }
    let mut connection = Connection::open(cluster.resp_port(0))?;
    connection.expect("SET lasting value PX 3600000", "+OK")?;
    connection.expect("MSETNX early value", ":1")?;
    connection.expect("SET brief value PX 500", "+OK")?;
    retry(|| connection.expect("EXISTS brief", ":0"))?;
    for node in 0..NODES {
        restart(cluster, &load, node, &new)?;
    }
    let mut connection = Connection::open(cluster.resp_port(0))?;
    connection.expect("GET lasting", "value")?;
    connection.expect("PERSIST lasting", ":1")?;
    load.check()?;
    cluster.compare_digests()
}

/// Rolls one node back, checks that it prevents a raise, and upgrades it again.
fn roll_back_one_node(cluster: &mut Cluster, load: &Load, old: &Path, new: &Path) -> Result {
    restart(cluster, load, 0, old)?;
    new.clone_into(&mut cluster.program);
    // The leader decides, and only a new one knows of the higher version.
    lead(cluster, 1)?;
    if cluster.run("raise-version --timeout 5s").is_ok() {
        return Err("raise-version succeeded with an old node".into());
    }
    restart(cluster, load, 0, new)
}

/// Raises the versions of an upgraded cluster, which must still be `before`.
fn raise(cluster: &Cluster, before: [u64; 2]) -> Result {
    if version(cluster)? != before {
        return Err("the version rose before all nodes were upgraded".into());
    }

    cluster.run("raise-version")?;
    let after = retry(|| match version(cluster)? {
        after if after > before => Ok(after),
        _ => Err(format!("the version stays at {before:?}").into()),
    })?;
    println!("raised the cluster and machine versions from {before:?} to {after:?}");
    Ok(())
}

/// Restarts a node with this build, and lets it lead until every node has taken a snapshot.
fn restart(cluster: &mut Cluster, load: &Load, node: usize, program: &Path) -> Result {
    cluster.terminate(node)?;
    load.await_progress()?;
    program.clone_into(&mut cluster.program);
    cluster.start_node(node)?;
    lead(cluster, node)?;
    load.await_progress()?;
    await_snapshots(cluster)?;
    println!("r{} runs {}", node + 1, program.display());
    Ok(())
}

fn lead(cluster: &Cluster, node: usize) -> Result {
    cluster.leader()?;
    retry(|| cluster.run(&format!("transfer-leader r{}", node + 1))).map(drop)
}

fn await_snapshots(cluster: &Cluster) -> Result {
    let least = |name: &str| -> Result<Option<u64>> {
        Ok(cluster
            .statuses()?
            .iter()
            .map(|it| it[name].as_u64())
            .min()
            .flatten())
    };
    let applied = retry(|| least("applied_index"))?;
    retry(|| {
        let is_done = least("snapshot_index")? > applied;
        Ok(is_done.then_some(()).ok_or("a node takes no snapshot")?)
    })
}

/// Returns the cluster version and the machine version, once all nodes have the same.
fn version(cluster: &Cluster) -> Result<[u64; 2]> {
    shared_versions(cluster, ["version", "machine_version"])
}

/// Returns a cluster version and a machine version from these keys of the status, once all nodes have the same.
fn shared_versions(cluster: &Cluster, keys: [&str; 2]) -> Result<[u64; 2]> {
    retry(|| {
        let of = |status: &Value| {
            Some([
                status[keys[0]].as_u64()?,
                status[keys[1]].as_u64().unwrap_or(1),
            ])
        };
        let versions: Vec<_> = cluster.statuses()?.iter().map(of).collect();
        let shared = versions[0].filter(|_| versions.iter().all(|it| *it == versions[0]));
        Ok(shared.ok_or("the nodes differ in their version")?)
    })
}

/// Checks that every node refuses a command of the new version with an error, writes nothing, and keeps serving.
fn expect_old_commands(cluster: &Cluster) -> Result {
    (0..NODES).try_for_each(|node| {
        let mut connection = Connection::open(cluster.resp_port(node))?;
        connection.expect("MSETNX early value", "-ERR")?;
        connection.expect("EXISTS early", ":0")
    })
}
