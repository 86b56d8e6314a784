//! Where a server and its tools are installed on this host.
//!
//! That decides which of the host's temporary files the server sees, which files are the server's own, and
//! which may go into a bundle. All paths here are real ones.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::Read;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use super::python_cache;
use crate::kernel::fs::host::LINKS_MAX;
use crate::kernel::fs::{RUN, TEMPORARY_FOLDERS};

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
/// The folders that a distribution fills.
#[rustfmt::skip]
const SYSTEM_FOLDERS: [&str; 10] = ["/bin", "/etc", "/lib", "/lib32", "/lib64", "/nix", "/sbin", "/snap", "/usr", "/var"];
/// The usual extensions of private keys, and of the files that hold them.
const KEY_EXTENSIONS: [&str; 6] = ["env", "jks", "key", "keystore", "p12", "pfx"];
const SYSTEM_PREFIXES: [&str; 3] = ["/", "/usr", "/usr/local"];
/// The folders of a prefix that hold code and its data, and no configuration.
const CODE_FOLDERS: [&str; 7] = ["bin", "sbin", "lib", "lib32", "lib64", "libexec", "share"];
/// The ends of the paths, outside those folders, of the files that select or configure libraries.
#[rustfmt::skip]
const LIBRARY_SETTINGS: [&str; 5] = ["gnutls/config", "ld.so.cache", "ld.so.preload", "openssl.cnf", "pyvenv.cfg"];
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

/// Returns whether Python finds packages through a file of this `name`, as it does an editable one.
pub(super) fn is_path_list(name: &str) -> bool {
    name.ends_with(".pth") || name.starts_with("__editable__") && name.ends_with(".py")
}

fn is_of_system(path: &Path) -> bool {
    !is_temporary(path) && SYSTEM_FOLDERS.iter().any(|it| path.starts_with(it))
}

/// Returns the first bytes of the file at `path`, or none if it is unreadable.
fn start_of(path: &Path) -> Vec<u8> {
    let mut start = Vec::new();
    _ = File::open(path).and_then(|it| it.take(1 << 14).read_to_end(&mut start));
    start
}

/// Returns whether the file at `path`, which begins with `start`, is evidently not for others.
fn is_private(path: &Path, start: &[u8]) -> bool {
    let is_key = |line: &[u8]| {
        line.starts_with(b"-----BEGIN") && line.trim_ascii().ends_with(b"PRIVATE KEY-----")
    };
    let extension = name_of(path).rsplit_once('.').unwrap_or_default().1;
    !path.metadata().is_ok_and(|it| it.mode() & 0o004 != 0)
        || KEY_EXTENSIONS.contains(&extension)
        || start.split(|byte| *byte == b'\n').any(is_key)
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
    /// Those that only standard programs are known to be in, such as a JDK.
    runtime_prefixes: BTreeSet<PathBuf>,
    /// The files and folders that are the server's although they may be among the system's.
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
            runtime_prefixes: BTreeSet::new(),
            of_server: BTreeSet::new(),
            installed: BTreeSet::new(),
        };
        it.show(folder);
        it
    }

    /// Takes the programs in `command` for the server's own, with the interpreters of those that are scripts.
    pub fn add_server_command(&mut self, command: &str) {
        let words_of = |text: &str| {
            let words = text.split(|it: char| !it.is_alphanumeric() && !"._-+".contains(it));
            Vec::from_iter(words.map(str::to_owned))
        };
        let words = words_of(command);
        for program in self
            .installed
            .iter()
            .filter(|it| words.iter().any(|word| word == name_of(it)))
        {
            let start = String::from_utf8_lossy(&start_of(program)).into_owned();
            let line = start.strip_prefix("#!").and_then(|it| it.lines().next());
            self.server_words
                .extend(line.into_iter().flat_map(words_of));
        }
        self.server_words.extend(words);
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
            self.add_prefix(&step, is_standard_program(path));
            self.installed.insert(step);
        }
    }

    fn add_prefix(&mut self, program: &Path, is_standard: bool) {
        let folder = program
            .parent()
            .filter(|it| ["bin", "sbin"].contains(&name_of(it)));
        if let Some(prefix) = folder.and_then(|it| it.parent()?.canonicalize().ok()) {
            if is_standard {
                self.runtime_prefixes.insert(prefix.clone());
            } else if self.is_dedicated(&prefix) {
                self.of_server.insert(prefix.clone());
            }
            self.prefixes.insert(prefix);
        }
    }

    /// Notes that a run has opened the executable file at `path`. A script may start a runtime that is not on `PATH`.
    pub fn add_executable(&mut self, path: &Path) {
        if is_standard_program(path) {
            self.add_prefix(path, true);
        }
    }

    /// Adds an absolute path from the server file.
    pub fn add_named(&mut self, path: &Path) {
        let steps = self.show(path);
        let is_own =
            path.is_file() || path.is_dir() && !is_of_system(path) && self.is_dedicated(path);
        if is_own && !is_standard_program(path) {
            self.of_server.extend(steps);
        }
    }

    /// Notes that a run has met the link at `path`. A package may keep some of its files in `/etc`.
    pub fn add_link(&mut self, path: &Path) {
        // A distribution links some of its own folders into `/run`.
        if path.canonicalize().is_ok_and(|it| !it.starts_with(RUN)) {
            self.show(path);
        }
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

    /// The code folders beside the server file are those of a checkout, and no installation.
    fn is_in_code_folder(&self, path: &Path) -> bool {
        let is_installation = |it: &Path| {
            self.prefixes.contains(it)
                && (it != self.folder || SYSTEM_PREFIXES.iter().any(|top| it == Path::new(top)))
        };
        let mut folders = path.ancestors().skip(1);
        folders.any(|it| {
            CODE_FOLDERS.contains(&name_of(it)) && it.parent().is_some_and(is_installation)
        })
    }

    /// Returns whether the file at `path` is the server's. `is_beside` says that it was reached through `{folder}`.
    pub fn is_of_server(&self, path: &Path, is_beside: bool) -> bool {
        let names = Vec::from_iter(path.iter().filter_map(|it| it.to_str()));
        let is_package = |(runtime, folder): &(&str, &str)| {
            // The installer's own files start with `_`, as in `_distutils_hack`.
            let is_inside = |it: &[&str]| it[0] == *folder && !it[1].starts_with('_');
            self.server_words.iter().any(|it| it.starts_with(runtime))
                && names.windows(2).any(is_inside)
        };
        let is_program = || path.metadata().is_ok_and(|it| it.mode() & 0o111 != 0);
        // Python's installers write these anew on each host.
        let name = name_of(path);
        let is_generated =
            names.contains(&python_cache::FOLDER) || name == "pyvenv.cfg" || is_path_list(name);
        if is_generated || is_standard_program(path) && is_program() {
            return false;
        }
        let is_local_library = path.parent() == Some("/usr/local/lib".as_ref())
            && !name_of(path).starts_with("libpython");
        let is_of_runtime = |it: &Path| self.runtime_prefixes.contains(it) && self.is_dedicated(it);
        is_beside
            || is_local_library
            || self.server_words.contains(name_of(path)) && is_program()
            || path.ancestors().any(|it| self.of_server.contains(it))
            || PACKAGE_FOLDERS.iter().any(is_package)
            || !is_of_system(path) && !path.ancestors().any(is_of_runtime)
    }

    /// Returns whether the file at `path` is part of an installation. Any other may be a secret.
    pub fn is_publishable(&self, path: &Path) -> bool {
        let is_in_prefix = |it: &Path| self.prefixes.contains(it) && self.is_dedicated(it);
        let is_installed = self.is_in_code_folder(path)
            || LIBRARY_SETTINGS.iter().any(|it| path.ends_with(it))
            || self.installed.contains(path)
            || path.ancestors().any(is_in_prefix);
        let start = start_of(path);
        let is_binary = start.starts_with(&elf::abi::ELFMAGIC) || name_of(path).ends_with(".jar");
        is_binary || is_installed && !is_private(path, &start)
    }
}
