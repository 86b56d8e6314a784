//! `replay --export`: writes each replica's log and files, for the engine's own tools.

use std::collections::BTreeMap;
use std::path::Path;
use std::{fs, io};

use synod_adapter::{FileName, server};
use synod_check::trace::event_log::Line;
use synod_check::trace::event_record::TypedTrace;
use synod_core::internal::run::{RunSpec, disk_images};

use crate::terminal::CommandError;

/// Fails unless `folder` is missing or empty.
pub(crate) fn check_folder(folder: &Path) -> Result<(), CommandError> {
    if !folder.exists() || fs::read_dir(folder).is_ok_and(|mut entries| entries.next().is_none()) {
        return Ok(());
    }
    Err(CommandError::usage(format!(
        "--export needs a new or empty folder, which {} is not",
        folder.display()
    )))
}

/// Writes the state at the end of `events`, which are the first events of the run `spec`, and the stacks
/// at its failure.
pub(crate) fn write(
    folder: &Path,
    spec: &RunSpec,
    events: &[Line],
    trace: &TypedTrace,
) -> io::Result<()> {
    disk_images::at_event(
        spec,
        events.last().map_or(0, |it| it.number),
        &mut |node, images| {
            let name = node.to_string();
            let folder = folder.join(&name);
            write_files(&folder.join("data"), &images.visible)?;
            write_files(&folder.join("synced"), &images.durable)?;
            if let Some(lines) = trace.stacks.get(&name) {
                fs::write(folder.join("stacks.txt"), lines.join("\n") + "\n")?;
            }
            let log = events.iter().zip(&trace.events);
            let lines = log
                .filter(|(line, _)| line.about.nodes.contains(&name))
                .filter_map(|(line, event)| {
                    Some(format!("{} {}\n", line.time, event.output.as_ref()?))
                });
            fs::write(folder.join("log.txt"), String::from_iter(lines))
        },
    )
}

fn write_files(folder: &Path, files: &BTreeMap<FileName, Vec<u8>>) -> io::Result<()> {
    let names = Vec::from_iter(files.keys().copied());
    let paths = match server::installed() {
        Some(server) => server.paths_of(&names),
        None => names
            .iter()
            .map(|name| (name.to_string(), Some(*name)))
            .collect(),
    };
    let mut folders = fs::DirBuilder::new();
    // Some servers refuse a data folder that others can read.
    #[cfg(unix)]
    std::os::unix::fs::DirBuilderExt::mode(&mut folders, 0o700);
    folders.recursive(true).create(folder)?;
    paths.iter().try_for_each(|(path, file)| match file {
        Some(name) => match server::installed().and_then(|server| server.link_target(*name)) {
            #[cfg(unix)]
            Some(target) => std::os::unix::fs::symlink(target, folder.join(path)),
            _ => fs::write(folder.join(path), &files[name]),
        },
        None => folders.create(folder.join(path)),
    })
}
