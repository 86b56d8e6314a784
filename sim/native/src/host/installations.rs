//! Where a server and its tools are installed on this host.
//!
//! That decides which of the host's temporary files the server sees, which files are the server's own, and
//! which may go into a bundle. All paths here are real ones.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};

use super::python_cache;
use crate::kernel::fs::TEMPORARY_FOLDERS;
use crate::kernel::fs::host::LINKS_MAX;

/// Shells, runtimes and utilities, without version numbers. They run or help a server, and are not part of it.
#[rustfmt::skip]
const STANDARD_PROGRAMS: &[&str] = &[
    "ash", "bash", "busybox", "dash", "ksh", "mksh", "sh", "zsh",
    "bun", "deno", "dotnet", "epmd", "erl", "java", "lua", "node", "nodejs", "perl", "php", "pypy", "python", "ruby",
    "awk", "basename", "cat", "chmod", "cp", "curl", "cut", "date", "dirname", "echo", "env", "expr", "false", "find",
    "flock", "grep", "head", "hostname", "jq", "kill", "ln", "ls", "mkdir", "mv", "nc", "nice", "nohup", "openssl",
    "printf", "readlink", "realpath", "rm", "sed", "seq", "setsid", "sleep", "sort", "stdbuf", "tail", "tee", "test",
    "timeout", "touch", "tr", "true", "wc", "wget", "xargs",
];
/// How far below a hidden folder a copy of an installation is found.
const COPY_DEPTH_MAX: usize = 4;
const SYSTEM_PREFIXES: [&str; 3] = ["/", "/usr", "/usr/local"];
/// The folders of a prefix that hold code and its data, and no configuration.
const CODE_FOLDERS: [&str; 7] = ["bin", "sbin", "lib", "lib32", "lib64", "libexec", "share"];
/// The files outside those that say which libraries to load.
const LIBRARY_SETTINGS: [&str; 4] = ["ld.so.cache", "ld.so.preload", "openssl.cnf", "pyvenv.cfg"];
/// For each runtime, the folders with the packages that a server may consist of.
const PACKAGE_FOLDERS: [(&str, &str); 3] = [
    ("python", "site-packages"),
    ("python", "dist-packages"),
    ("node", "node_modules"),
];

fn name_of(path: &Path) -> &str {
    let name = path.file_name().and_then(|it| it.to_str());
    name.unwrap_or_default()
}

pub(crate) fn is_standard_program(path: &Path) -> bool {
    let unversioned = name_of(path).trim_end_matches(|it: char| it.is_ascii_digit() || it == '.');
    STANDARD_PROGRAMS.contains(&unversioned)
}

/// Returns `path` with its links resolved, except in its last name.
fn with_real_parent(path: &Path) -> Option<PathBuf> {
    Some(path.parent()?.canonicalize().ok()?.join(path.file_name()?))
}

fn is_temporary(path: &Path) -> bool {
    let is_inside = |folder: &&str| path.starts_with(folder) && path != Path::new(folder);
    TEMPORARY_FOLDERS.iter().any(is_inside)
}

/// Returns whether `path` is a program, a library or a Java archive.
fn is_binary(path: &Path) -> bool {
    let mut magic = [0; 4];
    let read = File::open(path).and_then(|it| it.read_exact_at(&mut magic, 0));
    read.is_ok() && magic == elf::abi::ELFMAGIC || path.extension().is_some_and(|it| it == "jar")
}

pub(super) struct Installations {
    /// The folder of the server file.
    folder: PathBuf,
    /// The words of `command` and `programs`, without their folders.
    server_words: BTreeSet<String>,
    /// The files and folders that the server sees although they are temporary.
    shown: BTreeSet<PathBuf>,
    /// The parents of the programs' `bin` folders, and the system's.
    prefixes: BTreeSet<PathBuf>,
    /// The files and folders of the server.
    of_server: BTreeSet<PathBuf>,
    /// The programs on `PATH`, and the files to which links in the code folders lead.
    installed: BTreeSet<PathBuf>,
}

impl Installations {
    pub fn new(folder: &Path) -> Self {
        let mut it = Self {
            folder: folder.to_owned(),
            server_words: BTreeSet::new(),
            shown: BTreeSet::new(),
            prefixes: SYSTEM_PREFIXES.map(PathBuf::from).into(),
            of_server: BTreeSet::new(),
            installed: BTreeSet::new(),
        };
        it.show(folder);
        it
    }

    /// Takes the programs in `command` for the server's own.
    pub fn add_server_command(&mut self, command: &str) {
        let words = command.split(|it: char| !it.is_alphanumeric() && !"._-+".contains(it));
        self.server_words.extend(words.map(str::to_owned));
    }

    /// Shows `path`, and each path through which its links lead. Returns those.
    fn show(&mut self, path: &Path) -> Vec<PathBuf> {
        let target = |link: &PathBuf| Some(link.with_file_name(fs::read_link(link).ok()?));
        let chain = std::iter::successors(Some(path.to_owned()), target);
        let mut steps = Vec::from_iter(chain.take(LINKS_MAX as usize));
        steps.extend(steps.clone().iter().filter_map(|it| with_real_parent(it)));
        let temporary = steps.iter().filter(|it| is_temporary(it));
        self.shown.extend(temporary.cloned());
        steps
    }

    /// Adds the installation of the program at `path`. It may refer to itself by its real path.
    pub fn add_program(&mut self, path: &Path) {
        for step in self.show(path) {
            for parent in step.ancestors().skip(1).take(2) {
                self.show(parent);
            }
            let folder = step
                .parent()
                .filter(|it| ["bin", "sbin"].contains(&name_of(it)));
            if let Some(prefix) = folder.and_then(|it| it.parent()?.canonicalize().ok()) {
                if !is_standard_program(path) && self.is_dedicated(&prefix) {
                    self.of_server.insert(prefix.clone());
                }
                self.prefixes.insert(prefix);
            }
            self.installed.insert(step);
        }
    }

    /// Adds an absolute path from the server file.
    pub fn add_named(&mut self, path: &Path) {
        let steps = self.show(path);
        let is_of_system = |it: &Path| {
            ["/usr", "/etc", "/lib", "/lib64", "/bin", "/sbin"]
                .iter()
                .any(|top| it.starts_with(top))
        };
        let is_own =
            path.is_file() || path.is_dir() && !is_of_system(path) && self.is_dedicated(path);
        if is_own && !is_standard_program(path) {
            self.of_server.extend(steps);
        }
    }

    /// Notes that a run has met the link at `path`. A package may keep some of its files in `/etc`.
    pub fn add_link(&mut self, path: &Path) {
        if self.is_in_code_folder(path) {
            self.installed.extend(path.canonicalize());
        }
    }

    /// Shows each copy of a program's prefix in the hidden `folder`. A moved installation may still refer to its old place.
    pub fn show_copies_in(&mut self, folder: &Path) {
        let programs = self.installed.iter().filter_map(|it| {
            let prefix = it
                .parent()?
                .parent()
                .filter(|it| self.prefixes.contains(*it))?;
            it.strip_prefix(prefix)
                .ok()
                .filter(|_| self.is_dedicated(prefix))
        });
        let programs = Vec::from_iter(programs);
        let entries = walkdir::WalkDir::new(folder)
            .max_depth(COPY_DEPTH_MAX)
            .into_iter();
        let folders = entries
            .flatten()
            .filter(|it| it.file_type().is_dir())
            .map(|it| it.into_path());
        self.shown
            .extend(folders.filter(|it| programs.iter().any(|program| it.join(program).is_file())));
    }

    pub fn hides(&self, path: &Path) -> bool {
        let is_related = |shown: &PathBuf| path.starts_with(shown) || shown.starts_with(path);
        is_temporary(path) && !self.shown.iter().any(is_related)
    }

    /// Returns whether the folder `prefix` has one installation, and not also the system's or the user's files.
    fn is_dedicated(&self, prefix: &Path) -> bool {
        let home = std::env::home_dir().unwrap_or_default();
        let others = SYSTEM_PREFIXES
            .iter()
            .chain(&TEMPORARY_FOLDERS)
            .map(Path::new);
        let mut others = others.chain([&*self.folder, &home]);
        // Such as `~/.local` and `~/.cargo`.
        let is_personal = prefix.parent() == Some(&home) && name_of(prefix).starts_with('.');
        !is_personal && !others.any(|it| it.starts_with(prefix))
    }

    fn is_in_code_folder(&self, path: &Path) -> bool {
        path.ancestors().skip(1).any(|folder| {
            CODE_FOLDERS.contains(&name_of(folder))
                && folder.parent().is_some_and(|it| self.prefixes.contains(it))
        })
    }

    /// Returns whether the file at `path` is the server's. `is_beside` says that it was reached through `{folder}`.
    pub fn is_of_server(&self, path: &Path, is_beside: bool) -> bool {
        let names = Vec::from_iter(path.iter().filter_map(|it| it.to_str()));
        let is_package = |(runtime, folder): &(&str, &str)| {
            // The files beside the packages, and those like `_distutils_hack`, are the installer's.
            let is_inside = |it: &[&str]| it[0] == *folder && !it[1].starts_with('_');
            self.server_words.iter().any(|it| it.starts_with(runtime))
                && names.windows(3).any(is_inside)
        };
        let is_program = || path.metadata().is_ok_and(|it| it.mode() & 0o111 != 0);
        // Python writes its cache anew on each host.
        let is_foreign =
            names.contains(&python_cache::FOLDER) || is_standard_program(path) && is_program();
        !is_foreign
            && (is_beside
                || self.server_words.contains(name_of(path)) && is_program()
                || path.ancestors().any(|it| self.of_server.contains(it))
                || PACKAGE_FOLDERS.iter().any(is_package))
    }

    /// Returns whether the file at `path` is part of an installation. Any other may be a secret.
    pub fn is_publishable(&self, path: &Path) -> bool {
        let is_in_prefix = |it: &Path| self.prefixes.contains(it) && self.is_dedicated(it);
        let is_installed = self.installed.contains(path) || path.ancestors().any(is_in_prefix);
        let is_public = || path.metadata().is_ok_and(|it| it.mode() & 0o004 != 0);
        self.is_in_code_folder(path)
            || LIBRARY_SETTINGS.contains(&name_of(path))
            || is_installed && is_public()
            || is_binary(path)
    }
}
