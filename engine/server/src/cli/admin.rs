//! The commands that operate a running cluster.

use std::path::PathBuf;

use serde_json::json;
use synod_host::{Address, AdminError, MemberEdit, NodeName, NodeStatus};

use super::Result;
use super::output::{Output, Reported, table};
use super::target::Target;

type Survey = Vec<(Address, std::result::Result<NodeStatus, AdminError>)>;

/// Prints every member, and every other node that answers. Fails unless there is a leader.
pub(super) fn status(target: &Target, output: Output) -> Result {
    let mut survey = target.admin()?.survey();
    let answers = survey.iter().filter_map(|(_, status)| status.as_ref().ok());
    let Some(best) = answers
        .max_by_key(|it| (it.epoch, it.is_leader(), it.commit_index))
        .cloned()
    else {
        let errors: Vec<_> = survey
            .iter()
            .filter_map(|(_, status)| Some(status.as_ref().err()?.to_string()))
            .collect();
        return Err(format!("no node is reachable:\n  {}", errors.join("\n  ")).into());
    };
    let name_of = |address: &Address| {
        let member = best
            .members
            .iter()
            .find(|it| it.address.as_ref() == Some(address));
        member.map(|it| it.member)
    };
    survey.retain(|(address, status)| status.is_ok() || name_of(address).is_some());
    let member_of = |(address, status): &<Survey as IntoIterator>::Item| {
        status
            .as_ref()
            .map(|it| it.member)
            .ok()
            .or_else(|| name_of(address))
    };
    survey.sort_by_key(member_of);
    survey.dedup_by_key(|entry| member_of(entry));

    let mut rows = vec![
        [
            "MEMBER", "ADDRESS", "STATE", "ROLE", "APPLIED", "SNAPSHOT", "NOTE",
        ]
        .map(String::from)
        .to_vec(),
    ];
    let mut nodes = Vec::new();
    for entry @ (address, status) in &survey {
        let member = member_of(entry);
        let mut row = vec![
            member.map(|it| it.to_string()).unwrap_or_default(),
            address.to_string(),
        ];
        match status {
            Ok(status) => {
                row.extend(describe(status));
                nodes.push(json!({ "member": member, "address": address, "status": status }));
            }
            Err(error) => {
                row.push(error.to_string());
                nodes.push(
                    json!({ "member": member, "address": address, "error": error.to_string() }),
                );
            }
        }
        rows.push(row);
    }
    let leader = best.is_leader().then(|| best.member.node());
    let head = format!(
        "cluster {}, epoch {}, version {}, machine version {}, {}",
        best.cluster,
        best.epoch,
        best.version,
        best.machine_version,
        members(&best)
    );
    let json = json!({
        "cluster": best.cluster, "epoch": best.epoch, "version": best.version,
        "machine_version": best.machine_version, "leader": leader,
        "members": best.members, "nodes": nodes,
    });
    output.print(&format!("{head}\n{}", table(&rows)), &json);
    leader
        .map(drop)
        .ok_or_else(|| Reported("no reachable node is the leader".to_owned()).into())
}

fn describe(status: &NodeStatus) -> [String; 5] {
    let reason = status.not_ready_reason.as_deref();
    let not_ready = reason.map_or_else(|| "not ready".to_owned(), |it| format!("not ready: {it}"));
    let raisable = format!("supports version {}", status.max_version);
    let raisable_machine = format!("supports machine version {}", status.max_machine_version);
    let limit = status
        .space_limited_by
        .map(|it| format!("the disk of {it} limits the state"));
    let notes = [
        (status.repairing, "repairing"),
        (status.low_on_space, "low on space"),
        (status.lacks_reserved_space, "lacks its reserved disk space"),
        (limit.is_some(), limit.as_deref().unwrap_or_default()),
        (status.version < status.max_version, raisable.as_str()),
        (
            status.machine_version < status.max_machine_version,
            raisable_machine.as_str(),
        ),
        (!status.ready, not_ready.as_str()),
    ];
    let notes: Vec<_> = notes
        .into_iter()
        .filter_map(|(applies, note)| (applies && Some(note) != reason).then_some(note))
        .collect();
    let snapshot = status
        .snapshot_index
        .map_or_else(|| "-".to_owned(), |index| index.to_string());
    [
        status.standing.clone(),
        status.role.clone(),
        status.applied_index.to_string(),
        snapshot,
        notes.join(", "),
    ]
}

fn members(status: &NodeStatus) -> String {
    let names = |voter| {
        let members = status.members.iter().filter(|it| it.voter == voter);
        members
            .map(|it| it.member.to_string())
            .collect::<Vec<_>>()
            .join(" ")
    };
    match names(false).as_str() {
        "" => format!("voters {}", names(true)),
        learners => format!("voters {}, learners {learners}", names(true)),
    }
}

#[derive(clap::Subcommand)]
pub(super) enum Member {
    /// Add running nodes that were formatted with `--join-at`, or promote learners
    Add {
        /// The nodes' addresses
        #[arg(required = true, value_name = "HOST:PORT")]
        addresses: Vec<Address>,
        /// Make them learners, which get the log but do not vote
        #[arg(long)]
        learner: bool,
        #[command(flatten)]
        change: Change,
    },
    /// Remove members. A removed node exits once the cluster no longer needs it
    Remove {
        /// The members' names
        #[arg(required = true, value_name = "NAME")]
        nodes: Vec<NodeName>,
        #[command(flatten)]
        change: Change,
    },
    /// Put a running node that was formatted with `--join-at` in the place of a member
    Replace {
        /// The name of the old member
        #[arg(value_name = "NAME")]
        node: NodeName,
        /// The address of the new node [default: that of the old member]
        #[arg(value_name = "HOST:PORT")]
        address: Option<Address>,
        #[command(flatten)]
        change: Change,
    },
}

#[derive(clap::Args)]
pub(super) struct Change {
    /// Make the change even if the new voters have no quorum. The cluster then stops until they do
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    target: Target,
}

impl Member {
    pub(super) fn run(self, output: Output) -> Result {
        let (Self::Add { change, .. } | Self::Remove { change, .. } | Self::Replace { change, .. }) =
            &self;
        let (mut admin, force) = (change.target.admin()?, change.force);
        let edits = match self {
            Self::Add {
                addresses,
                learner: true,
                ..
            } => addresses.into_iter().map(MemberEdit::AddLearner).collect(),
            Self::Add { addresses, .. } => {
                addresses.into_iter().map(MemberEdit::AddVoter).collect()
            }
            Self::Remove { nodes, .. } => nodes.into_iter().map(MemberEdit::Remove).collect(),
            Self::Replace {
                node,
                address: Some(address),
                ..
            } => vec![MemberEdit::Replace(node, address)],
            Self::Replace {
                node,
                address: None,
                ..
            } => {
                let (_, leader) = admin.leader()?;
                let former = leader.removed_at(node).and_then(|it| it.address.clone());
                let address = address_of(&leader, node).or_else(|error| former.ok_or(error))?;
                vec![MemberEdit::Replace(node, address)]
            }
        };
        let leader = admin.change_members(&edits, force)?;
        let text = format!("epoch {}: {}", leader.epoch, members(&leader));
        output.print(
            &text,
            &json!({ "epoch": leader.epoch, "members": leader.members }),
        );
        Ok(())
    }
}

fn address_of(leader: &NodeStatus, node: NodeName) -> Result<Address> {
    let address = leader
        .member_at(node)
        .and_then(|member| member.address.clone());
    Ok(address.ok_or_else(|| format!("{node} is not a member"))?)
}

#[derive(clap::Args)]
pub(super) struct TransferLeader {
    /// The new leader [default: the best other voter]
    #[arg(value_name = "NAME")]
    node: Option<NodeName>,
    #[command(flatten)]
    target: Target,
}

impl TransferLeader {
    pub(super) fn run(self, output: Output) -> Result {
        let leader = self
            .target
            .admin()?
            .transfer_leadership(self.node)?
            .member
            .node();
        output.print(
            &format!("the leader is {leader}"),
            &json!({ "leader": leader }),
        );
        Ok(())
    }
}

#[derive(clap::Args)]
pub(super) struct Snapshot {
    /// The nodes [default: all reachable members]
    #[arg(value_name = "NAME")]
    nodes: Vec<NodeName>,
    #[command(flatten)]
    target: Target,
}

impl Snapshot {
    pub(super) fn run(mut self, output: Output) -> Result {
        let mut admin = self.target.admin()?;
        let (_, leader) = admin.leader()?;
        if self.nodes.is_empty() {
            let answering = leader
                .members
                .iter()
                .filter(|it| it.reachable == Some(true));
            self.nodes.extend(answering.map(|it| it.member.node()));
        }
        let (mut lines, mut snapshots) = (Vec::new(), Vec::new());
        for node in self.nodes {
            let index = admin
                .snapshot(&address_of(&leader, node)?)?
                .snapshot_index
                .unwrap_or(0);
            lines.push(format!("{node} has a snapshot at applied index {index}"));
            snapshots.push(json!({ "node": node, "snapshot_index": index }));
        }
        output.print(&lines.join("\n"), &json!({ "snapshots": snapshots }));
        Ok(())
    }
}

pub(super) fn raise_version(target: &Target, output: Output) -> Result {
    let mut admin = target.admin()?;
    let leader = admin.raise_version()?;
    let (version, mut machine_version) = (leader.version, leader.machine_version);
    // If no member has a later machine version, the raise is complete. If only some have, it fails.
    let nodes = admin
        .survey()
        .into_iter()
        .filter_map(|(_, status)| status.ok());
    let members = nodes.filter(|node| leader.members.iter().any(|it| it.member == node.member));
    if members
        .chain([leader.clone()])
        .any(|it| it.max_machine_version > machine_version)
    {
        machine_version = admin
            .raise_machine_version(crate::store::MACHINE_VERSION)?
            .machine_version;
    }
    output.print(
        &format!("the cluster version is {version}, and the machine version {machine_version}"),
        &json!({ "version": version, "machine_version": machine_version }),
    );
    Ok(())
}

#[derive(clap::Args)]
pub(super) struct Backup {
    /// The file to create
    file: PathBuf,
    #[command(flatten)]
    target: Target,
}

impl Backup {
    pub(super) fn run(self, output: Output) -> Result {
        let info = self.target.admin()?.back_up(&self.file)?;
        let text = format!(
            "wrote the state at applied index {} to {}; digest {}",
            info.applied_index,
            self.file.display(),
            info.digest
        );
        output.print(&text, &json!(info));
        Ok(())
    }
}
