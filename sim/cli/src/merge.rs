//! `synod merge`: combines the result folders of shards into the result of the whole sweep.

use std::path::PathBuf;

use clap::Args;
use synod_reports::junit::SweepPart;
use synod_sweep::Invocation;
use synod_sweep::merge::{Error, ShardSet};
use synod_sweep::outputs::OutputGuard;
use synod_sweep::result_folder::{check_output, overview_file};

use crate::baseline::BaselineOption;
use crate::github_actions::check_step_summary;
use crate::options::{Format, GlobalOptions};
use crate::summary::{print_excuses, print_reproduce_commands, print_verdict};
use crate::sweep_report::SweepReport;
use crate::terminal::{CommandError, print, warn};

/// Arguments of `merge`.
#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Example:
  synod sweep --shard 1/2 --out one; synod sweep --shard 2/2 --out two
  synod merge one two -o both

The result is byte-identical to that of the unsharded sweep, except for times and memory use.

A path that is not a readable result folder, such as lost+found, is skipped with a warning. If a \
shard is missing, the others are still merged and the result is marked as incomplete. The exit \
status is then 1 if they contain a failure, and otherwise 2.")]
pub struct MergeArgs {
    /// The result folders of all shards of one sweep
    #[arg(required = true, value_name = "DIR")]
    shards: Vec<PathBuf>,
    /// The folder for the merged results
    #[arg(long, short, env = "SYNOD_OUT", value_name = "DIR", required = true)]
    out: PathBuf,
    #[command(flatten)]
    baseline: BaselineOption,
    /// The output format
    #[arg(long, env = "SYNOD_FORMAT", value_enum, default_value_t)]
    format: Format,
}

/// Runs `synod merge` and returns the exit status.
pub(crate) fn run(
    invocation: &Invocation,
    arguments: &MergeArgs,
    global: &GlobalOptions,
) -> Result<u8, CommandError> {
    let shards = ShardSet::read(&arguments.shards).map_err(CommandError::usage)?;
    for reason in &shards.skipped {
        warn(&format!("skipped {reason}"));
    }
    let mut guard = OutputGuard::new(
        invocation,
        shards.input_files().chain(arguments.baseline.input_files()),
    );
    let baseline = arguments.baseline.read(shards.info())?;
    let folder = check_output(&mut guard, "--out", &arguments.out)?;
    let step_summary = check_step_summary(&mut guard)?;
    let (info, mut summary) = shards
        .merge_into(folder.clone())
        .map_err(|error| match error {
            Error::Input(message) => CommandError::usage(message),
            Error::Output(message) => CommandError::harness(message),
        })?;
    summary.baseline = baseline.map(|it| it.compare(&summary));
    let title = shards.title();
    let mut report = SweepReport::new(&folder, &info, &summary, shards.verdict(&summary));
    report.title.clone_from(&title);
    report.part = SweepPart::Without(&shards.missing);
    report.step_summary = step_summary;
    Ok(report.publish(|verdict| {
        match arguments.format {
            Format::Human => {
                print_verdict(&summary, verdict, &title, global);
                print_excuses(&summary, &info, &arguments.out, global);
                print(&format!(
                    "  overview: {}\n",
                    overview_file(&arguments.out).display()
                ));
            }
            Format::Json | Format::Jsonl => print(&summary.to_json(verdict)),
        }
        print_reproduce_commands(&summary, &[], &info, &arguments.out);
    }))
}
