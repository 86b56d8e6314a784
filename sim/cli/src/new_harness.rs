//! `synod new-harness`: generates a project for testing a user's own engine or state machine.

use std::fs;
use std::path::{Component, Path, PathBuf};

use clap::builder::PossibleValuesParser;
use clap::{Args, ValueEnum};
use synod_adapter::catalog;
use synod_sweep::build;
use synod_sweep::outputs::{NewFiles, is_out_of_space, resolve};

use crate::terminal::{CommandError, print, print_stderr, shell_quote};
use crate::{built_in_servers, exit};

/// Arguments of `new-harness`.
#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Examples:
  synod new-harness my-engine                         create ./my-engine
  synod new-harness my-engine -o ../tests/simulated
  synod new-harness my-engine --lang python           a program for `synod sweep --exec`
  synod new-harness my-server --server-file           a file for `synod sweep --server`
  synod new-harness my-service --state-machine        a state machine on Synod's engine

By default, the project has a small working engine with one injectable bug. Replace the engine in \
src/engine.rs, node.py, main.go or node.mjs with your own.")]
pub struct NewHarnessArgs {
    /// The name of the package and of the engine: lowercase letters, digits and hyphens, starting
    /// with a letter
    name: String,
    /// The language of the engine
    #[arg(long, value_enum, default_value = "rust")]
    lang: Language,
    /// Write an example state machine, a bank, with its simulation test and its server, in place of an engine
    #[arg(long, conflicts_with = "lang")]
    state_machine: bool,
    /// Write a server file for an unmodified Linux program, in place of an engine
    #[arg(long, conflicts_with_all = ["lang", "state_machine"])]
    server_file: bool,
    /// Start the server file from this built-in one
    #[arg(long, requires = "server_file", value_name = "SERVER", value_parser = PossibleValuesParser::new(built_in_servers::names()))]
    from: Option<String>,
    /// The folder to create, which must not exist [default: ./NAME]
    #[arg(short, long, value_name = "DIR")]
    output: Option<PathBuf>,
    /// Depend on this checkout of Synod, or its package synod-sim [default: `synod-sources` beside this
    /// program, or else the git revision, version or checkout that this program was built from]
    #[arg(long, env = "SYNOD_SOURCES", value_name = "DIR")]
    sources: Option<PathBuf>,
}

/// The language of a new project.
#[derive(ValueEnum, Clone, Copy, PartialEq, Eq, Debug)]
enum Language {
    /// A Cargo package that links the simulator
    Rust,
    /// A Python program that speaks the step protocol
    Python,
    /// A Go program that speaks the step protocol
    Go,
    /// A Node.js program that speaks the step protocol
    Javascript,
}

/// A project whose engine runs as a child process.
struct ExternalTemplate {
    /// The path and template of each file except the README.
    files: &'static [(&'static str, &'static str)],
    /// The commands that prepare a sweep, each followed by `&&`.
    build: &'static str,
    /// The argument of `--exec`.
    exec: &'static str,
}

const PYTHON: ExternalTemplate = ExternalTemplate {
    files: &[
        ("node.py", include_str!("../template/python/node.py")),
        (".gitignore", "/target\n"),
    ],
    build: "",
    exec: "'python3 node.py'",
};

const GO: ExternalTemplate = ExternalTemplate {
    files: &[
        ("main.go", include_str!("../template/go/main.go")),
        ("go.mod", include_str!("../template/go/go.mod")),
        (".gitignore", "/node\n/target\n"),
    ],
    build: "go build -o node && ",
    exec: "./node",
};

const JAVASCRIPT: ExternalTemplate = ExternalTemplate {
    files: &[
        ("node.mjs", include_str!("../template/javascript/node.mjs")),
        (".gitignore", "/target\n"),
    ],
    build: "",
    exec: "'node node.mjs'",
};

/// The README of an [`ExternalTemplate`].
const EXTERNAL_GUIDE: &str = include_str!("../template/external-guide.md");

/// Names that Cargo reserves, and the names of Synod's own packages.
const RESERVED: &[&str] = &[
    "build",
    "deps",
    "examples",
    "incremental",
    "test",
    "synod-adapter",
    "synod-builtin",
    "synod-check",
    "synod-cli",
    "synod-core",
    "synod-engine",
    "synod-external",
    "synod-host",
    "synod-linearizability",
    "synod-native",
    "synod-port",
    "synod-reports",
    "synod-scenario",
    "synod-sim",
    "synod-sweep",
];

/// The path and template of each generated file. `NAME` stands for the package's name, and `SYNOD`
/// for its dependency on `synod-sim`.
const FILES: [(&str, &str); 8] = [
    (
        "Cargo.toml",
        concat!(
            include_str!("../template/manifest.toml"),
            include_str!("../template/profiles.toml")
        ),
    ),
    ("README.md", include_str!("../template/guide.md")),
    (".gitignore", "/target\n"),
    ("clippy.toml", include_str!("../template/bans.toml")),
    ("src/main.rs", include_str!("../template/main.rs")),
    ("src/engine.rs", include_str!("../template/engine.rs")),
    (
        "scenarios/power-loss.toml",
        include_str!("../template/power-loss.toml"),
    ),
    (
        "scenarios/lossy-clients.toml",
        include_str!("../template/lossy-clients.toml"),
    ),
];

/// As [`FILES`], for `--state-machine`. `PACKAGE` stands for the name, and `ENGINE` and `HOST` for the
/// sources of `synod-engine` and `synod-host`.
const STATE_MACHINE_FILES: [(&str, &str); 6] = [
    (
        "Cargo.toml",
        concat!(
            include_str!("../template/state-machine/manifest.toml"),
            include_str!("../template/profiles.toml")
        ),
    ),
    (
        "README.md",
        include_str!("../template/state-machine/guide.md"),
    ),
    (".gitignore", "/data\n/target\n"),
    (
        "src/lib.rs",
        include_str!("../template/state-machine/lib.rs"),
    ),
    (
        "src/main.rs",
        include_str!("../template/state-machine/main.rs"),
    ),
    (
        "examples/simulate.rs",
        include_str!("../template/state-machine/simulate.rs"),
    ),
];

/// Runs `synod new-harness` and returns the exit status.
pub fn run(arguments: &NewHarnessArgs) -> Result<u8, CommandError> {
    let (folder, sweep) = generate(arguments).map_err(|error| match &error {
        GenerateError::Write(_, cause) if is_out_of_space(cause) => CommandError::harness(error),
        _ => CommandError::usage(error),
    })?;
    let shown = folder.display().to_string();
    print_stderr(&format!(
        "Try it with: cd {} && {sweep}",
        shell_quote(&shown)
    ));
    print(&format!("{shown}\n"));
    Ok(exit::PASSED)
}

/// Where a new package gets `synod-sim` from.
#[derive(Clone, PartialEq, Eq, Debug)]
enum Dependency {
    /// The registry, at this program's version.
    Version,
    Git {
        url: String,
        revision: String,
    },
    /// A checkout, relative to the new package.
    Path(PathBuf),
}

impl Dependency {
    /// Chooses the source for a package in `folder`. `built_from` is what `build.rs` detected.
    fn choose(
        sources: Option<&Path>,
        built_from: &str,
        folder: &Path,
    ) -> Result<Self, GenerateError> {
        let words: Vec<&str> = built_from.splitn(3, ' ').collect();
        let sources = match (sources, &words[..]) {
            (Some(sources), _) => sources,
            (None, ["package"]) => return Ok(Self::Version),
            (None, ["git", revision, url]) => {
                let (url, revision) = ((*url).to_owned(), (*revision).to_owned());
                return Ok(Self::Git { url, revision });
            }
            (None, ["git"]) => {
                return Err(GenerateError::UnknownGitUrl);
            }
            (None, _) => Path::new(build::info().package_folder),
        };
        let is_package = |folder: &PathBuf| {
            let manifest = fs::read_to_string(folder.join("Cargo.toml")).unwrap_or_default();
            manifest.contains("name = \"synod-sim\"")
        };
        let package = [sources.to_owned(), sources.join("sim")]
            .into_iter()
            .find(is_package);
        let package = package.ok_or_else(|| GenerateError::NoPackage(sources.to_owned()))?;
        Ok(Self::Path(relative(&resolve(folder), &resolve(&package))))
    }

    /// Returns the value of `synod-sim` in `Cargo.toml`.
    fn to_toml(&self) -> String {
        let source = self.source_of("");
        match self {
            Self::Version => toml::Value::from(build::VERSION).to_string(),
            Self::Git { .. } => format!("{{ {source} }}"),
            Self::Path(_) => format!(
                "{{ {source} }}\n# Note: {}",
                portability_hint().join("\n# ")
            ),
        }
    }

    /// Returns the keys of a dependency on the package in `folder` of the repository, or on `synod-sim`
    /// if that is empty.
    fn source_of(&self, folder: &str) -> String {
        let string = |text: &str| toml::Value::from(text).to_string();
        match self {
            Self::Version => format!("version = {}", string(build::VERSION)),
            Self::Git { url, revision } => {
                format!("git = {}, rev = {}", string(url), string(revision))
            }
            Self::Path(sim) => {
                let path = match folder {
                    "" => sim.clone(),
                    _ if sim.ends_with("sim") => sim.with_file_name(folder),
                    _ => sim.join("..").join(folder),
                };
                let path = path.to_string_lossy();
                format!(
                    "path = {}",
                    string(&path.replace(std::path::MAIN_SEPARATOR, "/"))
                )
            }
        }
    }
}

fn portability_hint() -> [String; 2] {
    let revision = if build::info().commit == "unknown" {
        "COMMIT"
    } else {
        build::info().commit
    };
    [
        "synod-sim is a relative path to a local checkout. To build without that checkout, as in CI,".to_owned(),
        format!("change it in Cargo.toml to {{ git = \"URL\", rev = \"{revision}\" }}, with your clone's URL."),
    ]
}

/// Returns the path from the folder `from` to `to`, which must both be resolved. Across Windows
/// drives it returns `to`.
fn relative(from: &Path, to: &Path) -> PathBuf {
    let pairs = from.components().zip(to.components());
    let shared = pairs.take_while(|(one, other)| one == other).count();
    if shared == 0 {
        return to.to_owned();
    }
    let up = from.components().skip(shared).map(|_| Component::ParentDir);
    up.chain(to.components().skip(shared)).collect()
}

#[derive(Debug, thiserror::Error)]
enum GenerateError {
    #[error(
        "`{0}` is not a valid package name: use lowercase letters, digits and hyphens, and start \
         with a letter, as in my-engine"
    )]
    InvalidName(String),
    #[error("the name `{0}` is reserved by Cargo or Synod: choose another name")]
    ReservedName(String),
    #[error("an engine named `{0}` already exists: choose another name")]
    TakenName(String),
    #[error("{0} already exists: choose another folder with -o")]
    FolderExists(PathBuf),
    #[error(
        "cargo did not record the git URL that this program was installed from: clone Synod and \
         name the clone with --sources"
    )]
    UnknownGitUrl,
    #[error(
        "the package synod-sim is not in {0}: name a checkout, or an archive's synod-sources, with --sources"
    )]
    NoPackage(PathBuf),
    #[error("cannot write {0}: {1}")]
    Write(PathBuf, std::io::Error),
}

/// Writes the project. Returns its folder, and the command that sweeps it there.
fn generate(arguments: &NewHarnessArgs) -> Result<(PathBuf, String), GenerateError> {
    let folder = new_folder(arguments)?;
    let mut new = NewFiles::default();
    let sweep = match arguments.lang {
        _ if arguments.server_file => generate_server_file(&mut new, arguments, &folder),
        Language::Rust => generate_package(&mut new, arguments, &folder),
        Language::Python => generate_program(&mut new, &arguments.name, &PYTHON, &folder),
        Language::Go => generate_program(&mut new, &arguments.name, &GO, &folder),
        Language::Javascript => generate_program(&mut new, &arguments.name, &JAVASCRIPT, &folder),
    }?;
    new.keep();
    Ok((folder, sweep))
}

/// Checks the name, and returns the folder to create.
fn new_folder(arguments: &NewHarnessArgs) -> Result<PathBuf, GenerateError> {
    let name = &*arguments.name;
    let is_plain = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
    if !name.starts_with(|first: char| first.is_ascii_lowercase()) || !name.bytes().all(is_plain) {
        return Err(GenerateError::InvalidName(name.to_owned()));
    }
    if RESERVED.contains(&name) {
        return Err(GenerateError::ReservedName(name.to_owned()));
    }
    if catalog::find(name).is_some() {
        return Err(GenerateError::TakenName(name.to_owned()));
    }
    let folder = arguments
        .output
        .clone()
        .unwrap_or_else(|| PathBuf::from(name));
    if folder.exists() {
        return Err(GenerateError::FolderExists(folder));
    }
    Ok(folder)
}

/// Writes a server file with its schema, and returns the command that sweeps it.
fn generate_server_file(
    new: &mut NewFiles,
    arguments: &NewHarnessArgs,
    folder: &Path,
) -> Result<String, GenerateError> {
    let file = folder.join("server.toml");
    let name = &arguments.name;
    match &arguments.from {
        Some(server) => built_in_servers::copy(new, server, name, folder)
            .map_err(|error| GenerateError::Write(folder.to_owned(), error))?,
        None => write(
            new,
            &file,
            &include_str!("../template/server.toml").replace("NAME", name),
        )?,
    }
    if let Ok(schema) = crate::server_file::SCHEMA {
        write(new, &folder.join("server-v1.json"), schema)?;
    }
    if arguments.from.is_none() {
        print_stderr(&format!(
            "Put your server's command and requests into {}.",
            file.display()
        ));
    }
    let known = if folder.join("known.toml").exists() {
        " --known known.toml"
    } else {
        ""
    };
    Ok(format!(
        "synod sweep --server server.toml --seeds 0..20{known}"
    ))
}

/// Writes a project for `--exec`, and returns the command that sweeps it.
fn generate_program(
    new: &mut NewFiles,
    name: &str,
    template: &ExternalTemplate,
    folder: &Path,
) -> Result<String, GenerateError> {
    let ExternalTemplate { files, build, exec } = template;
    for (file, text) in *files {
        write(new, &folder.join(file), &text.replace("NAME", name))?;
    }
    let guide = EXTERNAL_GUIDE
        .replace("NAME", name)
        .replace("SOURCE", files[0].0);
    write(
        new,
        &folder.join("README.md"),
        &guide.replace("BUILD", build).replace("COMMAND", exec),
    )?;
    Ok(format!("{build}synod sweep --exec {exec} --seeds 0..100"))
}

/// Returns the sources that the archive of a release has beside this program.
fn sources_of_archive() -> Option<PathBuf> {
    let program = std::env::current_exe().ok()?.canonicalize().ok()?;
    Some(program.with_file_name("synod-sources")).filter(|it| it.is_dir())
}

/// Writes a Cargo package, and returns the command that sweeps it.
fn generate_package(
    new: &mut NewFiles,
    arguments: &NewHarnessArgs,
    folder: &Path,
) -> Result<String, GenerateError> {
    let (name, sources) = (
        &arguments.name,
        arguments.sources.clone().or_else(sources_of_archive),
    );
    let dependency = Dependency::choose(sources.as_deref(), build::info().built_from, folder)?;
    let synod = dependency.to_toml();
    let [engine, host] = ["engine", "engine/host"].map(|it| dependency.source_of(it));
    let (files, placeholder, command) = match arguments.state_machine {
        true => (&STATE_MACHINE_FILES[..], "PACKAGE", "cargo test"),
        false => (&FILES[..], "NAME", "cargo run --release -- sweep"),
    };
    for (file, text) in files {
        let text = text.replace(placeholder, name).replace("SYNOD", &synod);
        let text = text.replace("{ ENGINE ", &format!("{{ {engine} "));
        write(
            new,
            &folder.join(file),
            &text.replace("{ HOST,", &format!("{{ {host},")),
        )?;
    }
    if matches!(dependency, Dependency::Path(_)) {
        print_stderr(&format!("note: {}", portability_hint().join("\n      ")));
    }
    Ok(command.to_owned())
}

fn write(new: &mut NewFiles, path: &Path, text: &str) -> Result<(), GenerateError> {
    new.file(path, text)
        .map_err(|error| GenerateError::Write(path.to_owned(), error))
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_core::known_names::names;
    use synod_scenario::load::load_file;

    fn arguments(name: &str, output: PathBuf) -> NewHarnessArgs {
        NewHarnessArgs {
            name: name.to_owned(),
            lang: Language::Rust,
            state_machine: false,
            server_file: false,
            from: None,
            output: Some(output),
            sources: Some(concat!(env!("CARGO_MANIFEST_DIR"), "/..").into()),
        }
    }

    #[test]
    fn package_has_valid_scenarios_and_an_adapter_under_150_lines() {
        let temp = tempfile::tempdir().expect("a temporary folder can be created");
        let folder = temp.path().join("made");
        let made = generate(&arguments("mine", folder.clone()));
        assert_eq!(made.expect("the package is generated").0, folder);
        for file in ["power-loss", "lossy-clients"] {
            let path = folder.join(format!("scenarios/{file}.toml"));
            let scenario = load_file(&path, &[], &names());
            assert!(scenario.is_ok(), "{scenario:?}");
        }
        let manifest = fs::read_to_string(folder.join("Cargo.toml")).expect("the file exists");
        assert!(manifest.contains("name = \"mine\"") && manifest.contains("# Note: "));
        let manifest: toml::Table = manifest.parse().expect("the manifest is valid TOML");
        let path = Path::new(
            manifest["dependencies"]["synod-sim"]["path"]
                .as_str()
                .expect("the path is a string"),
        );
        assert!(
            path.is_relative() && folder.join(path).join("build.rs").is_file(),
            "{path:?}"
        );
        let engine = fs::read_to_string(folder.join("src/engine.rs")).expect("the file exists");
        let is_code = |line: &&str| !line.trim().is_empty() && !line.trim().starts_with("//");
        let lines = engine.lines().filter(is_code).count();
        assert!(lines < 150, "{lines}");
        let again = generate(&arguments("mine", folder)).expect_err("the folder exists");
        assert!(matches!(again, GenerateError::FolderExists(_)), "{again}");
    }

    #[test]
    fn state_machine_package_finds_its_dependencies_and_has_a_test_under_50_lines() {
        let temp = tempfile::tempdir().unwrap();
        let arguments = NewHarnessArgs {
            state_machine: true,
            ..arguments("mine", temp.path().join("made"))
        };
        let (folder, _) = generate(&arguments).unwrap();
        let read = |file: &Path| fs::read_to_string(folder.join(file)).unwrap();
        let manifest: toml::Table = read("Cargo.toml".as_ref()).parse().unwrap();
        for (table, name) in [
            ("dependencies", "synod-engine"),
            ("dependencies", "synod-host"),
            ("dev-dependencies", "synod-sim"),
        ] {
            let path = Path::new(manifest[table][name]["path"].as_str().unwrap());
            assert!(read(&path.join("Cargo.toml")).contains(&format!("name = \"{name}\"")));
        }
        let test = read("examples/simulate.rs".as_ref());
        assert!(test.contains("const NAME: &str = \"mine\"") && test.lines().count() < 50);
    }

    #[test]
    fn program_has_its_name_and_a_readme_with_its_command() {
        for (lang, source) in [
            (Language::Python, "node.py"),
            (Language::Go, "main.go"),
            (Language::Javascript, "node.mjs"),
        ] {
            let temp = tempfile::tempdir().expect("a temporary folder can be created");
            let arguments = NewHarnessArgs {
                lang,
                ..arguments("mine", temp.path().join("made"))
            };
            let (folder, sweep) = generate(&arguments).expect("the project is generated");
            let read = |file| fs::read_to_string(folder.join(file)).expect("the file exists");
            assert!(read(source).contains("\"mine\""), "{source}");
            assert!(read("README.md").contains(&sweep), "{sweep}");
        }
    }

    /// Cargo reads profiles only from the root of a workspace, so the template needs its own copy.
    #[test]
    fn template_profiles_match_the_workspace() {
        let profiles = |manifest: &str| {
            let manifest = manifest.replace("SYNOD", "\"0\"");
            let manifest: toml::Table = manifest.parse().expect("the manifest is valid TOML");
            manifest["profile"].clone()
        };
        let root = concat!(env!("CARGO_MANIFEST_DIR"), "/../../Cargo.toml");
        let workspace = profiles(&fs::read_to_string(root).expect("the file is readable"));
        let template = profiles(include_str!("../template/profiles.toml"));
        for name in ["dev", "release"] {
            let table =
                |value: &toml::Value| value.as_table().expect("the value is a table").clone();
            let (mut expected, mut actual) = (table(&workspace[name]), table(&template[name]));
            let [mut expected_packages, mut actual_packages] = [&mut expected, &mut actual]
                .map(|profile| table(&profile.remove("package").expect("overrides exist")));
            // A harness does not depend on these crates, and Cargo warns about an unused override.
            expected_packages.remove("synod-explore");
            expected_packages.remove("mlua-sys");
            // A harness keeps Cargo's debug assertions, which are on for the user's engine crates.
            expected.remove("debug-assertions");
            // A user edits the engine often, so a harness keeps incremental compilation.
            expected.remove("incremental");
            // LTO would add minutes to each edit of the user's engine.
            expected.remove("lto");
            expected_packages.retain(|_, it| table(it).keys().any(|key| key != "debug-assertions"));
            // The template's top level is for the user's crate, and `*` resets it for dependencies.
            let dependencies = table(&actual_packages.remove("*").expect("`*` exists"));
            assert_eq!(actual_packages, expected_packages, "profile.{name}.package");
            actual.extend(dependencies);
            for (key, value) in &expected {
                assert_eq!(actual.get(key), Some(value), "profile.{name}.{key}");
            }
        }
    }

    #[test]
    fn invalid_names_and_missing_sources_are_rejected() {
        for name in ["", "My", "a b", "../x", "9x", "synod", "deps"] {
            let temp = tempfile::tempdir().expect("a temporary folder can be created");
            let refused = generate(&arguments(name, temp.path().join("made")));
            assert!(
                refused.is_err() && !temp.path().join("made").exists(),
                "{name}"
            );
        }
        let missing = NewHarnessArgs {
            sources: Some(PathBuf::from("/nowhere")),
            ..arguments("mine", PathBuf::from("made"))
        };
        assert!(generate(&missing).is_err_and(|error| error.to_string().contains("--sources")));
    }

    #[test]
    fn dependency_matches_how_synod_was_installed() {
        let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
        let chosen = |sources, built_from| {
            let chosen = Dependency::choose(sources, built_from, &root.join("a/b"));
            chosen.map(|it| it.to_toml()).map_err(|it| it.to_string())
        };
        assert_eq!(chosen(None, "package"), Ok(format!("{:?}", build::VERSION)));
        assert_eq!(
            chosen(None, "git 12ab https://example.org/synod").as_deref(),
            Ok(r#"{ git = "https://example.org/synod", rev = "12ab" }"#)
        );
        assert!(chosen(None, "git").is_err_and(|error| error.contains("--sources")));
        for toml in [chosen(None, "checkout"), chosen(Some(&root), "package")] {
            let toml = toml.expect("the checkout is found");
            assert!(toml.starts_with("{ path = \"../../sim\" }\n# "), "{toml}");
        }
    }
}
