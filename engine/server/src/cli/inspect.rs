//! `inspect`: verifies a data directory or a backup, and changes neither.

use std::path::{Path, PathBuf};

use serde_json::{Value, json};
use synod_engine::ids::Slot;
use synod_engine::log::RedundancyLoss;
use synod_engine::offline::{Gaps, OfflineError, marks_old_copy};
use synod_engine::state_machine::StateMachine;
use synod_host::{ClusterName, Manifest, MemberName, offline};

use super::Result;
use super::output::{Output, Reported, table};
use crate::store::Store;

#[derive(clap::Args)]
pub(super) struct Arguments {
    /// The data directory of a stopped node, or a backup
    #[arg(required_unless_present = "dir")]
    path: Option<PathBuf>,
    #[arg(long, hide = true, conflicts_with = "path")]
    dir: Option<PathBuf>,
    /// Replay the slots below this one [default: the whole log]
    #[arg(long, value_name = "SLOT")]
    up_to: Option<u64>,
    /// Show the value of this key after the replay (repeatable)
    #[arg(long, value_name = "KEY")]
    get: Vec<String>,
}

impl Arguments {
    pub(super) fn run(self, output: Output) -> Result {
        let path = self
            .path
            .as_ref()
            .or(self.dir.as_ref())
            .ok_or("no path was given")?;
        if !path.is_dir() {
            let (info, store) = offline::open_backup(path, &Store::default())?;
            if self.up_to.is_some() {
                return Err("a backup has no log, so --up-to does not apply".into());
            }
            let facts = json!({ "cluster": info.cluster, "applied_index": info.applied_index });
            return self.report(facts, &store, &[], output);
        }
        let mut replica = offline::open(path, Store::default())?;
        let snapshot_index = replica.applied_below().0;
        let losses = replica.redundancy_losses().iter();
        let (warnings, faults): (Vec<&RedundancyLoss>, Vec<_>) =
            losses.partition(|it| matches!(it, RedundancyLoss::OnlySnapshot(_)));
        let warnings: Vec<_> = warnings.iter().map(ToString::to_string).collect();
        let mut problems: Vec<_> = replica
            .damage()
            .map(|it| it.to_string())
            .into_iter()
            .chain(faults.iter().map(ToString::to_string))
            .collect();
        let manifest = Manifest::load(path).and_then(|it| it.check_matches(&replica.config()));
        problems.extend(manifest.err().map(|error| error.to_string()));
        problems.extend(old_copy_warning(path));
        let committed = replica.committed_below();
        match replica.replay_to(self.up_to.map_or(replica.log_end(), Slot), Gaps::Refuse) {
            Err(error) if self.up_to.is_some() => return Err(error.into()),
            // A replica may have missed an accept that it has not seen committed.
            Err(OfflineError::Gap(slot)) if slot >= committed => {}
            result => problems.extend(result.err().map(|error| error.to_string())),
        }
        let membership = replica.membership();
        let names = |members: &[_]| members.iter().copied().map(MemberName).collect::<Vec<_>>();
        let mut facts = json!({
            "cluster": ClusterName(replica.config().cluster),
            "member": MemberName(replica.member_id()),
            "promised": replica.promised().to_string(),
            "snapshot_index": snapshot_index,
            "commit_index": replica.committed_below().0,
            "log_end": replica.log_end().0,
            "applied_index": replica.applied_below().0,
            "possibly_uncommitted_slots": replica.applied_below().since(committed),
            "epoch": membership.epoch,
            "voters": names(&membership.voters),
            "learners": names(&membership.learners),
        });
        if !warnings.is_empty() {
            facts["warnings"] = json!(warnings);
        }
        self.report(facts, replica.machine(), &problems, output)
    }

    fn report(
        &self,
        mut facts: Value,
        store: &Store,
        problems: &[String],
        output: Output,
    ) -> Result {
        facts["keys"] = store.entries().count_keys().into();
        facts["digest"] = format!("{:016x}", store.digest()).into();
        let fields = facts.as_object().into_iter().flatten();
        let mut rows: Vec<_> = fields
            .map(|(name, value)| vec![name.replace('_', " "), plain(value)])
            .collect();
        for key in &self.get {
            let value = store.entries().get(key.as_bytes());
            facts["values"][key] = json!(value.map(String::from_utf8_lossy));
            let shown = value.map_or_else(
                || "(absent)".to_owned(),
                |it| format!("\"{}\"", it.escape_ascii()),
            );
            rows.push(vec![format!("get {key}"), shown]);
        }
        facts["problems"] = json!(problems);
        rows.push(vec![
            "verdict".to_owned(),
            if problems.is_empty() {
                "intact"
            } else {
                "corrupt"
            }
            .to_owned(),
        ]);
        output.print(&table(&rows), &facts);
        if problems.is_empty() {
            Ok(())
        } else {
            Err(Reported(problems.join("; ")).into())
        }
    }
}

/// Returns a warning if a peer has refused the directory as an old copy.
pub(super) fn old_copy_warning(dir: &Path) -> Option<String> {
    let mut files = std::fs::read_dir(dir).ok()?.flatten();
    files.find(|file| marks_old_copy(&file.file_name().to_string_lossy()))?;
    Some(format!(
        "a peer has refused {} as an old copy, so it may lack acknowledged writes",
        dir.display()
    ))
}

fn plain(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Array(items) => items.iter().map(plain).collect::<Vec<_>>().join(" "),
        other => other.to_string(),
    }
}
