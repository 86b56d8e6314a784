//! Tests the manual: its commands parse, its examples work, and its links and names resolve.

use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use clap::Parser as _;
use synod_cli::Cli;
use synod_reports::aliases::{CHECKS, COUNTERS};
use synod_reports::record::Verdict;

mod walkthroughs;

const SCENARIO_GUIDE: &str = "sim/docs/guides/writing-a-scenario.md";
const MEMBERSHIP_GUIDE: &str = "sim/docs/guides/membership-and-upgrades.md";
const FAILURE_GUIDE: &str = "sim/docs/guides/reading-a-failure.md";
const TRIAGE_GUIDE: &str = "sim/docs/guides/triage.md";

fn root() -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("..")
}

/// Reads a file by its absolute path, or its path from the workspace root.
fn read(path: impl AsRef<Path>) -> String {
    let path = root().join(path);
    std::fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

/// Returns all files below a folder.
fn files_below(folder: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for entry in std::fs::read_dir(folder).expect("the folder exists") {
        let path = entry.expect("the folder is readable").path();
        if path.is_dir() {
            files.extend(files_below(&path));
        } else {
            files.push(path);
        }
    }
    files.sort();
    files
}

/// Returns every page of the manual.
fn pages() -> Vec<PathBuf> {
    let readmes = ["README.md", "engine/README.md", "engine/explore/README.md"];
    let mut pages = readmes.map(|path| root().join(path)).to_vec();
    for folder in ["sim/docs", "xtask/docs"] {
        pages.extend(files_below(&root().join(folder)));
    }
    pages
}

/// Returns the contents of the fenced code blocks in this language.
fn code_blocks<'a>(page: &'a str, language: &str) -> Vec<&'a str> {
    let blocks = page.split("```").skip(1).step_by(2);
    blocks
        .filter_map(|block| block.strip_prefix(language)?.strip_prefix('\n'))
        .collect()
}

/// Returns the text between each pair of backticks.
fn code_spans(text: &str) -> impl Iterator<Item = &str> {
    text.split('`').skip(1).step_by(2)
}

/// Splits a shell command into words. Handles single quotes, and drops a trailing comment.
fn shell_words(line: &str) -> Vec<String> {
    let mut words = Vec::new();
    let mut word = String::new();
    let mut is_quoted = false;
    for c in line.chars() {
        match c {
            '\'' => is_quoted = !is_quoted,
            '#' if word.is_empty() && !is_quoted => break,
            ' ' if !is_quoted => words.push(std::mem::take(&mut word)),
            c => word.push(c),
        }
    }
    words.push(word);
    words.retain(|word| !word.is_empty());
    words
}

/// Returns the arguments of each `synod` command in the shell and YAML blocks of a page.
fn commands(page: &str) -> Vec<Vec<String>> {
    let blocks = [code_blocks(page, "sh"), code_blocks(page, "yaml")].concat();
    let lines = blocks.iter().flat_map(|block| block.lines());
    lines
        .filter_map(|line| {
            let after_cargo = line
                .split_once("cargo run --release -- ")
                .or(line.split_once("cargo run -- "))
                .or(line.split_once("bin/synod "));
            line.strip_prefix("synod ")
                .or(after_cargo.map(|(_, arguments)| arguments))
        })
        .map(|line| {
            // The one template variable in the manual is a shard number.
            let line = line.replace("${{ matrix.shard }}", "1");
            shell_words(line.split(" | ").next().unwrap_or_default())
        })
        .collect()
}

/// Runs `synod` in a folder.
fn synod(folder: &Path, arguments: &[impl AsRef<std::ffi::OsStr>]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_synod"))
        .args(arguments)
        .arg("--no-progress")
        .current_dir(folder)
        .output()
        .expect("the binary starts")
}

/// Returns a command's standard output, followed by its standard error.
fn printed(output: &Output) -> String {
    String::from_utf8_lossy(&[&output.stdout[..], &output.stderr[..]].concat()).into_owned()
}

/// Returns the anchor that GitHub gives a heading.
fn anchor(heading: &str) -> String {
    let text = heading.trim_start_matches('#').trim().to_lowercase();
    text.replace(' ', "-")
        .replace(|c: char| !c.is_alphanumeric() && c != '-' && c != '_', "")
}

#[test]
fn every_command_in_the_manual_parses() {
    let mut count = 0;
    for path in pages() {
        for command in commands(&read(&path)) {
            let words = std::iter::once("synod").chain(command.iter().map(String::as_str));
            if let Err(error) = Cli::try_parse_from(words) {
                panic!("{}: {command:?}: {error}", path.display());
            }
            count += 1;
        }
    }
    assert!(count > 50, "only {count} commands were found");
}

#[test]
fn every_relative_link_and_anchor_resolves() {
    for path in pages() {
        for link in read(&path).split("](").skip(1) {
            let link = link.split(')').next().unwrap_or_default();
            // From the README, a code host resolves the last one to a page of its own.
            if link.contains("://") || link == "../../releases" {
                continue;
            }
            let (file, fragment) = link.split_once('#').unwrap_or((link, ""));
            let target = match file {
                "" => path.clone(),
                file => path.with_file_name(file),
            };
            assert!(target.exists(), "{}: no file for {link}", path.display());
            if !fragment.is_empty() {
                let matches = |line: &str| line.starts_with('#') && anchor(line) == fragment;
                let has_heading = read(&target).lines().any(matches);
                assert!(has_heading, "{}: no heading for {link}", path.display());
            }
        }
    }
}

#[test]
fn readme_links_to_every_page() {
    let readme = read("README.md");
    for path in pages().iter().skip(1) {
        let path = path.strip_prefix(root()).expect("pages are below the root");
        let link = format!("]({})", path.display()).replace('\\', "/");
        assert!(readme.contains(&link), "{} is not linked", path.display());
    }
}

#[test]
fn reference_pages_list_every_command_check_and_milestone() {
    let page = read("sim/docs/reference/commands.md");
    let cli = <Cli as clap::CommandFactory>::command();
    for command in cli.get_subcommands().filter(|it| !it.is_hide_set()) {
        let name = command.get_name();
        assert!(page.contains(&format!("`{name}")), "{name} is missing");
    }
    let page = read("sim/docs/reference/checks.md");
    for check in synod_core::run::checks().map(|name| CHECKS.shown(name)) {
        assert!(page.contains(&format!("`{check}`")), "{check} is missing");
    }
    let page = read("sim/docs/reference/glossary.md");
    for name in synod_core::known_names::names().milestones {
        let name = COUNTERS.shown(name);
        assert!(page.contains(&format!("`{name}`")), "{name} is missing");
    }
}

/// `synod-scenario` tests the examples of the generated reference page.
#[test]
fn scenario_examples_load_without_warnings_and_pass() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let guide = read(SCENARIO_GUIDE) + &read(MEMBERSHIP_GUIDE);
    let examples = code_blocks(&guide, "toml");
    assert!(examples.len() > 5, "only {} examples", examples.len());
    for example in examples {
        let header = if example.starts_with("format = 1") {
            ""
        } else {
            "format = 1\ntitle = \"Example\"\nwhy = \"It is in the manual.\"\n[workload]\n"
        };
        let file = folder.path().join("example.toml");
        std::fs::write(file, format!("{header}{example}")).expect("the folder is writable");
        for command in [
            "scenario check example.toml",
            "scenario try example.toml --seeds 0..4 --bugs none",
        ] {
            let output = synod(folder.path(), &shell_words(command));
            let text = printed(&output);
            assert!(output.status.success(), "{command}\n{example}\n{text}");
            assert!(!text.contains("warning"), "{command}\n{example}\n{text}");
        }
    }
}

#[test]
fn known_failures_example_is_accepted() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let guide = read(TRIAGE_GUIDE);
    let [example] = code_blocks(&guide, "toml")[..] else {
        panic!("the guide must have exactly one TOML example");
    };
    std::fs::write(folder.path().join("known.toml"), example).expect("the folder is writable");
    let command = "sweep smoke/healthy-3 --seeds 0..1 --known known.toml --out results";
    let output = synod(folder.path(), &shell_words(command));
    assert!(output.status.success(), "{}", printed(&output));
}

#[test]
fn history_example_is_not_linearizable() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let guide = read("sim/docs/guides/checking-histories.md");
    let history = code_blocks(&guide, "jsonl")[0];
    std::fs::write(folder.path().join("history.jsonl"), history).expect("the folder is writable");
    let output = synod(folder.path(), &commands(&guide)[0]);
    assert_eq!(output.status.code(), Some(1), "{}", printed(&output));
}

#[test]
fn published_failures_name_existing_scenarios_checks_and_bugs() {
    let page = read("sim/docs/bugs-of-others.md");
    let verdicts = Verdict::ALL.map(Verdict::name);
    let checks: Vec<&str> = synod_core::run::checks().chain(verdicts).collect();
    let bugs = synod_sweep::injectable_bugs::bugs("synod");
    let (mut scenario_count, mut bug_count) = (0, 0);
    let rows = page.lines().filter(|line| line.starts_with("| "));
    for name in rows.flat_map(code_spans) {
        if name.contains('/') {
            let scenario = root().join(format!("scenarios/{name}.toml"));
            assert!(scenario.is_file(), "there is no scenario {name}");
            scenario_count += 1;
        } else if bugs.iter().any(|bug| bug.name == name) {
            bug_count += 1;
        } else {
            let is_known = checks.contains(&CHECKS.stored(name)) || name == "fsync";
            assert!(is_known, "{name} is neither a check nor an injected bug");
        }
    }
    assert!(scenario_count > 20, "only {scenario_count} scenarios");
    assert!(bug_count > 20, "only {bug_count} bugs");
}

/// Returns whether a bug's `source` cites the Markdown link `text](url`: by repository and number
/// if the text is an issue number, and otherwise by the text.
fn cites(source: &str, link: &str) -> bool {
    let Some((text, url)) = link.split_once("](") else {
        return false;
    };
    let Some(number) = text.strip_prefix('#') else {
        return source.contains(text);
    };
    let repository = url.split('/').nth(4).expect("the link is to GitHub");
    source.to_lowercase().split(';').any(|citation| {
        let mut numbers = citation.split('#').skip(1);
        let is_it = |rest: &str| rest.split(|c: char| !c.is_ascii_digit()).next() == Some(number);
        citation.contains(&repository.to_lowercase()) && numbers.any(is_it)
    })
}

/// `UPDATE_GENERATED=1` rewrites the last column.
#[test]
#[expect(clippy::disallowed_methods, reason = "this is not part of a run")]
fn published_failures_list_the_bugs_that_cite_them() {
    const PAGE: &str = "sim/docs/bugs-of-others.md";
    let bugs = synod_sweep::injectable_bugs::bugs("synod");
    let regenerate = |line: &str| match line.split('|').collect::<Vec<_>>()[..] {
        ["", system, cause, coverage, _, ""] if system.contains("](") => {
            let is_cited = |source| system.split('[').any(|link| cites(source, link));
            let citing = bugs.iter().filter(|bug| is_cited(&bug.source));
            let names = Vec::from_iter(citing.map(|bug| format!(" `{}`", bug.name)));
            let is_claimed = names.is_empty() || names.iter().any(|it| coverage.contains(it));
            assert!(is_claimed, "the coverage of{system}names none of {names:?}");
            format!("|{system}|{cause}|{coverage}|{} |\n", names.join(","))
        }
        _ => format!("{line}\n"),
    };
    let expected: String = read(PAGE).lines().map(regenerate).collect();
    if std::env::var_os("UPDATE_GENERATED").is_some() {
        std::fs::write(root().join(PAGE), &expected).expect("the page is writable");
    }
    assert!(
        read(PAGE) == expected,
        "run this test with UPDATE_GENERATED=1"
    );
}

#[test]
fn engine_readme_example_is_the_doctest_of_the_host() {
    let source = read("engine/host/src/lib.rs");
    let doctest = source.split("//! ```\n").nth(1).expect("a doctest");
    let visible: Vec<&str> = doctest
        .lines()
        .map(|line| line.strip_prefix("//! ").unwrap_or_default())
        .filter(|line| !line.starts_with("# "))
        .collect();
    let page = read("engine/README.md");
    let example: Vec<&str> = code_blocks(&page, "rust")[0].lines().collect();
    assert_eq!(example, visible);
}
