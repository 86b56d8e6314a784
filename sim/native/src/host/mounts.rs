//! Shows the folder of the server file, and that of each program on `PATH`, at a fixed path.
//!
//! Programs reach their other files through `..`, often by cutting the text of a path. So the fixed path has
//! parents too, which show the real parents. A name that differs between hosts is `_` there:
//!
//! | the server sees | the host has |
//! |---|---|
//! | `/synod/programs/etcd/_/_/_/bin/etcd` | `/opt/etcd-3.4/bin/etcd` |
//! | `/synod/programs/etcd/_/_/_/lib` | `/opt/etcd-3.4/lib` |
//! | `/synod/folder/_/_/_/_/client.py` | `/home/me/project/tests/client.py` |
//! | `/synod/folder/_/_/_/src` | `/home/me/project/src` |

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

use synod_adapter::internal::{EntryKind, Listing, PathState};

use super::real;
use crate::kernel::fs::SYNOD;
use crate::kernel::text::{from_host, to_host};

pub(super) const FOLDER: &str = "/synod/folder";
pub(super) const PROGRAMS: &str = "/synod/programs";
const UNNAMED: &str = "_";
/// The names between a program's mount and the program.
const PROGRAM_CHAIN: [&str; 4] = [UNNAMED, UNNAMED, UNNAMED, "bin"];
/// The fewest parents of the server's folder that are shown.
const PARENTS_MIN: usize = 4;

/// A path on the host.
struct Translation {
    real: PathBuf,
    /// The number of `..` that stay within the mount.
    depth: usize,
    /// The entry of this directory that leads on to the mounted folder.
    next: Option<&'static str>,
}

pub(super) struct Mounts {
    pub real_folder: PathBuf,
    folder_chain: Vec<&'static str>,
    /// The folder in which `PATH` has each program that was asked for.
    programs: BTreeMap<String, Option<PathBuf>>,
}

impl Mounts {
    /// Shows as many parents of `real_folder` as the `text` of its server file needs.
    pub fn new(real_folder: &Path, text: &str) -> Self {
        let is_needed = |count: &usize| text.contains(&vec![".."; *count].join("/"));
        let parents = (PARENTS_MIN + 1..).take_while(is_needed).last();
        Self {
            real_folder: real_folder.to_owned(),
            folder_chain: vec![UNNAMED; parents.unwrap_or(PARENTS_MIN)],
            programs: BTreeMap::new(),
        }
    }

    /// Returns the value of `{folder}`.
    pub fn folder(&self) -> String {
        format!("{FOLDER}/{}", self.folder_chain.join("/"))
    }

    /// Returns the path of the program that the first word of a command means, whether or not it exists.
    pub fn program(&self, word: &str) -> String {
        if word.contains('/') {
            let path = Path::new(&self.folder()).join(word);
            from_host(PathBuf::from_iter(path.components()))
        } else {
            format!("{PROGRAMS}/{word}/{}/{word}", PROGRAM_CHAIN.join("/"))
        }
    }

    fn translate(&mut self, path: &str) -> Option<Translation> {
        let names = Vec::from_iter(path.split('/').skip(1));
        let (folder, chain, names) = match names[..] {
            ["synod", "folder", ..] => (&self.real_folder, &self.folder_chain[..], &names[2..]),
            ["synod", "programs", name, ..] => {
                let find = || {
                    real::find_program(name, "/".as_ref())?
                        .parent()?
                        .canonicalize()
                        .ok()
                };
                let folder = self.programs.entry(name.to_owned()).or_insert_with(find);
                (folder.as_ref()?, &PROGRAM_CHAIN[..], &names[3..])
            }
            ["synod", ..] => return None,
            _ => {
                return Some(Translation {
                    real: Path::new("/").join(to_host(path)),
                    depth: usize::MAX,
                    next: None,
                });
            }
        };
        let shared = names.iter().zip(chain).take_while(|(a, b)| a == b).count();
        let below = |parent: &Path| {
            let names = names[shared..].iter();
            names.fold(parent.to_owned(), |path, name| path.join(to_host(name)))
        };
        let parent = folder.ancestors().nth(chain.len() - shared);
        let mut real = below(parent.unwrap_or("/".as_ref()));
        // The fixed name of a program's folder must not hide the real `bin` beside an `sbin`.
        if chain == PROGRAM_CHAIN && shared == chain.len() && real.symlink_metadata().is_err() {
            real = below(&folder.with_file_name("bin"));
        }
        Some(Translation {
            real,
            depth: names.len().saturating_sub(1),
            next: chain.get(shared).copied().filter(|_| shared == names.len()),
        })
    }

    pub fn real_path(&mut self, path: &str) -> Option<PathBuf> {
        Some(self.translate(path)?.real)
    }

    pub fn status(&mut self, path: &str) -> PathState {
        if [SYNOD, PROGRAMS].contains(&path) {
            return PathState::Directory { entries: None };
        }
        let Some(Translation { real, depth, .. }) = self.translate(path) else {
            return PathState::Absent;
        };
        let mut state = real::status(&real).state;
        match &mut state {
            PathState::Link { target, .. } if target.matches("..").count() > depth => {
                *target = from_host(Path::new("/").join(real.with_file_name(to_host(target))));
            }
            PathState::File { .. } if std::fs::File::open(&real).is_err() => {
                return PathState::Denied;
            }
            _ => {}
        }
        state
    }

    pub fn list(&mut self, directory: &str) -> io::Result<Listing> {
        let Some(Translation { real, next, .. }) = self.translate(directory) else {
            return Ok(Listing::new());
        };
        let mut entries = real::list(&real)?;
        entries.extend(next.map(|name| (name.to_owned(), EntryKind::Directory)));
        Ok(entries)
    }
}
