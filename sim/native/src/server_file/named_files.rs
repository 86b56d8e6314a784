//! Finds the files and the programs that a server file names.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use synod_adapter::ids::REPLICAS_MAX;
use synod_adapter::membership::Deployment;
use synod_adapter::server::Joining;
use synod_adapter::{Node, Setup};

use super::placeholders::{OLD_VERSION, Placeholders};
use super::{ServerFile, words};
use crate::host::RealHost;
use crate::setup::trial_setup;

/// Stands for the folder in a filled template. It means nothing to a shell.
const FOLDER: &str = "/@folder@";
/// The characters that may end a path in a command, a list of paths or a configuration.
const DELIMITERS: &[char] = &[
    ' ', '\t', '\n', '\'', '"', '`', ':', ';', ',', '&', '|', '<', '>', ')', ']', '}', '*',
];
/// A path has at most this many of them.
const DELIMITERS_MAX: usize = 8;

/// Returns the files that are named through `{folder}`, or as a program beside the server file, relative to
/// `folder`. A named directory stands for the files in it, unless it contains `folder`.
pub(crate) fn named_files(file: &FilledTexts, folder: &Path) -> BTreeSet<PathBuf> {
    let mut files = BTreeSet::new();
    for name in named_paths(file) {
        let path = folder.join(&name);
        if path.is_file() {
            files.insert(name);
        } else if path.canonicalize().is_ok_and(|it| !folder.starts_with(it)) {
            let entries = walkdir::WalkDir::new(&path).into_iter();
            let entries = entries.filter_entry(|it| it.depth() == 0 || !is_generated(it.path()));
            let found = entries.flatten().filter(|it| it.path().is_file());
            files.extend(found.flat_map(|it| it.path().strip_prefix(folder).map(Path::to_owned)));
        }
    }
    files
}

/// Returns whether `path` is hidden, Python's cache or the result folder of a sweep.
fn is_generated(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    name.starts_with('.') || name == "__pycache__" || path.join("run.json").exists()
}

/// The templates of a server file at each replica, in each version, and with each listed option.
#[derive(Default)]
pub(crate) struct FilledTexts {
    /// The first word of each command, with [`FOLDER`] replaced by a dot.
    pub programs: BTreeSet<String>,
    /// `command` and `programs`.
    pub server_commands: BTreeSet<String>,
    /// The words of the commands, the values of `env` and the contents of `files`.
    pub texts: BTreeSet<String>,
}

pub(crate) fn filled_texts(file: &ServerFile) -> FilledTexts {
    let usual = trial_setup(file);
    let mut variants = Vec::from_iter((0..REPLICAS_MAX).map(|it| (usual.clone(), Node(it))));
    let mut vary = |change: &dyn Fn(&mut Setup, &mut Deployment)| {
        let (mut setup, mut deployment) = usual.clone();
        change(&mut setup, &mut deployment);
        variants.push(((setup, deployment), Node(0)));
    };
    vary(&|_, it| it.version = OLD_VERSION);
    vary(&|_, it| {
        let members = it.founders.clone();
        it.joining = Some(Joining { number: 1, members });
    });
    for (name, values) in &file.options {
        for value in values.iter().skip(1) {
            vary(&|it, _| _ = it.knobs.own.insert(name.clone(), value.0.clone()));
        }
    }
    let (mut filled, host) = (FilledTexts::default(), RealHost::new(FOLDER));
    for (installed, node) in &variants {
        let replica = Placeholders::new(file, &host, installed, *node);
        for words in file
            .commands()
            .flat_map(|it| words::split(&replica.fill(it)))
        {
            filled
                .programs
                .extend(words.first().map(|it| it.replacen(FOLDER, ".", 1)));
            filled.texts.extend(words);
        }
        let own = file.programs.iter().chain([&file.command]);
        filled
            .server_commands
            .extend(own.map(|it| replica.fill(it)));
        let others = file.env.values().chain(file.files.values());
        filled.texts.extend(others.map(|it| replica.fill(it)));
    }
    filled
}

/// Returns each path with which `text` may start.
fn paths_at_start(text: &str) -> impl Iterator<Item = &Path> {
    let ends = text.match_indices(DELIMITERS).map(|it| it.0);
    let ends = ends.chain([text.len()]).take(DELIMITERS_MAX);
    ends.map(|end| Path::new(&text[..end]))
}

/// Returns whatever may be an absolute path in `text`, as in `--key=/a`, `-I/a` and `file:///a`.
pub(crate) fn absolute_paths_in(text: &str) -> impl Iterator<Item = &Path> {
    let ends_word = |it: char| DELIMITERS.contains(&it) || "=([{".contains(it);
    let is_start = move |at: &usize| {
        let before = &text[..*at];
        let option = before.strip_suffix(|it: char| it.is_ascii_alphabetic());
        let prefix = option
            .and_then(|it| it.strip_suffix('-'))
            .or(before.strip_suffix("//"));
        prefix
            .unwrap_or(before)
            .chars()
            .next_back()
            .is_none_or(ends_word)
    };
    let starts = text.match_indices('/').map(|it| it.0).filter(is_start);
    starts.flat_map(|start| paths_at_start(&text[start..]))
}

/// Returns whatever may be a path that is relative to the server file.
fn named_paths(filled: &FilledTexts) -> BTreeSet<PathBuf> {
    let beside = filled.programs.iter().filter(|it| it.contains('/'));
    let mut paths = BTreeSet::from_iter(beside.map(|it| it.trim_start_matches("./").into()));
    for rest in filled.texts.iter().flat_map(|it| it.split(FOLDER).skip(1)) {
        match rest.trim_start_matches(['"', '\'']).strip_prefix('/') {
            Some(rest) => paths.extend(paths_at_start(rest).map(Path::to_owned)),
            // After `cd {folder}`, any word may name a file there.
            None => {
                let words = rest.split(DELIMITERS).filter(|it| it.contains('.'));
                paths.extend(words.map(PathBuf::from));
            }
        }
    }
    paths.retain(|it| it.is_relative());
    paths
}
