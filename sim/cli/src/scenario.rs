//! `synod scenario`: creates, validates, lists and shows scenarios. `scenario try` is in
//! [`try_scenario`].

use std::collections::BTreeSet;
use std::io::{IsTerminal, Write};
use std::path::{Path, PathBuf};

use clap::Subcommand;
use synod_adapter::catalog;
use synod_core::known_names::names;
use synod_reports::aliases::SCENARIOS;
use synod_reports::table::count;
use synod_scenario::form::Repro;
use synod_scenario::library::{self, FOLDER, Library, split_cell};
use synod_scenario::load::{Loaded, load_file};
use synod_scenario::model::Scenario;
use synod_scenario::plan::draw::draw;
use synod_scenario::plan::reproducer::to_toml;
use synod_scenario::problem::LoadError;
use synod_scenario::schema;
use synod_sweep::Invocation;
use synod_sweep::outputs::{NewFiles, is_out_of_space, resolve};
use synod_sweep::scenario_source::{inapplicable_warning, select, warnings_of};
use synod_sweep::settings::Settings;

use crate::exit::{PASSED, USAGE};
use crate::options::GlobalOptions;
use crate::run_selector::ambiguous_scenario_message;
use crate::terminal::{self, CommandError, own_command, print_stderr, shell_quote};
use crate::try_scenario::{self, TryArgs};
use crate::units;

/// The subcommands of `synod scenario`.
#[derive(Clone, Debug, Subcommand)]
pub enum ScenarioCommand {
    /// Validate scenarios without running them
    Check {
        /// Scenario files, folders, or names such as safety/mixed-faults-3 [default: the whole library]
        #[arg(value_name = "SCENARIO|DIR")]
        paths: Vec<String>,
        /// Override a scenario key, such as cluster.replicas=5 (repeatable)
        #[arg(long = "set", value_name = "KEY=VALUE", env = "SYNOD_SET")]
        sets: Vec<String>,
    },
    /// Create a commented scenario file to start from
    #[command(after_help = "\
Examples:
  synod scenario new safety/my-idea            create scenarios/safety/my-idea.toml
  synod scenario new my-idea -o /tmp/my-idea.toml
  synod scenario new my-idea -o -              print to standard output

The file refers to schema/scenario-v1.json, which gives editors completion and validation. If no \
parent folder has that schema, it is created next to the file.")]
    New {
        /// The scenario's name, such as safety/my-idea
        name: Option<String>,
        /// The file to create, or `-` for standard output [default: scenarios/NAME.toml if the
        /// folder scenarios exists, and otherwise NAME.toml]
        #[arg(short, long, value_name = "FILE")]
        output: Option<PathBuf>,
    },
    /// Run a scenario, and report which faults have an effect and which injected bugs it catches
    Try(Box<TryArgs>),
    /// List each scenario's name, kind, weight in the default suite and title
    List {
        /// A folder of scenarios [default: ./scenarios, or else the built-in library]
        folder: Option<PathBuf>,
    },
    /// Print the plan for one seed: the scenario with every range and choice resolved
    Show {
        /// A scenario file, or a name such as safety/mixed-faults-3
        scenario: String,
        /// The seed [default: the reproducer's seed, or 0]
        #[arg(long, env = "SYNOD_SEED", value_parser = units::count::<u64>(..))]
        seed: Option<u64>,
        /// Override a scenario key, such as cluster.replicas=5 (repeatable)
        #[arg(long = "set", value_name = "KEY=VALUE", env = "SYNOD_SET")]
        sets: Vec<String>,
    },
    /// Print the JSON Schema of scenario files
    Schema,
}

/// The examples in `synod scenario --help`.
pub const EXAMPLES: &str = "\
Examples:
  synod scenario new safety/my-idea               create a file to start from
  synod scenario check scenarios                  validate every file in a folder
  synod scenario try safety/mixed-faults-3             measure its faults and the bugs it catches
  synod scenario show safety/mixed-faults-3 --seed 7   print the plan for one seed
  synod scenario schema > scenario-v1.json";

/// Runs a subcommand of `synod scenario` and returns the exit status.
pub(crate) fn run(
    invocation: &Invocation,
    command: ScenarioCommand,
    global: &GlobalOptions,
) -> Result<u8, CommandError> {
    Ok(match command {
        ScenarioCommand::Try(arguments) => try_scenario::run(invocation, &arguments, global)?,
        ScenarioCommand::Check { paths, sets } => check(&paths, &sets),
        ScenarioCommand::New { name, output } => new(name.as_deref(), output.as_deref()),
        ScenarioCommand::List { folder } => list(folder.as_deref()),
        ScenarioCommand::Show {
            scenario,
            seed,
            sets,
        } => show(&scenario, seed, &sets),
        ScenarioCommand::Schema => print(&schema::text(&names())),
    })
}

/// Prints `text` to standard output and returns [`PASSED`].
fn print(text: &str) -> u8 {
    terminal::print(text);
    PASSED
}

/// Prints `text` to standard error and returns [`USAGE`].
fn print_error(text: &str) -> u8 {
    print_stderr(text);
    USAGE
}

/// Prints the problems that `render` draws, in colour on a terminal, and returns [`USAGE`].
fn print_problems(render: impl Fn(bool) -> String) -> u8 {
    if !has_colour() {
        return print_error(&render(false));
    }
    // The renderer has escaped the text of the file.
    let _ = writeln!(std::io::stderr().lock(), "{}", render(true));
    USAGE
}

fn has_colour() -> bool {
    std::io::stderr().is_terminal()
        && std::env::var_os("NO_COLOR").is_none_or(|value| value.is_empty())
}

fn print_load_error(error: &LoadError) -> u8 {
    print_problems(|colour| error.render(colour))
}

/// Prints each distinct warning with its source line, and returns how many there are.
fn print_warnings<'a>(found: impl IntoIterator<Item = &'a Loaded>) -> usize {
    let mut seen = BTreeSet::new();
    let settings = Settings::default();
    for warning in found.into_iter().flat_map(|it| warnings_of(&settings, it)) {
        let text = warning.render(false);
        // The cells of a matrix repeat the warnings of their file.
        if !seen.contains(&text) {
            print_problems(|colour| warning.render(colour) + "\n");
            seen.insert(text);
        }
    }
    seen.len()
}

fn check(paths: &[String], sets: &[String]) -> u8 {
    let results: Vec<Result<Vec<Loaded>, LoadError>> = match paths {
        [] => match Library::standard(&names()) {
            Ok(library) => load_all(&library, sets),
            Err(error) => return print_load_error(&error),
        },
        _ => paths
            .iter()
            .flat_map(|path| check_one(path, sets))
            .collect(),
    };
    let warnings = print_warnings(results.iter().flatten().flatten());
    let mut wrong = 0;
    for error in results.iter().filter_map(|result| result.as_ref().err()) {
        print_load_error(error);
        wrong += 1;
    }
    if wrong > 0 {
        let checked = count(results.len() as u64, "file");
        return print_error(&format!("{checked} checked, {wrong} invalid"));
    }
    let valid: usize = results.iter().flatten().map(Vec::len).sum();
    let valid = count(valid as u64, "valid scenario");
    match warnings as u64 {
        0 => print(&format!("{valid}\n")),
        some => print(&format!("{valid}, {}\n", count(some, "warning"))),
    }
}

fn load_all(library: &Library, sets: &[String]) -> Vec<Result<Vec<Loaded>, LoadError>> {
    library
        .names()
        .into_iter()
        .map(|name| library.load(name, sets))
        .collect()
}

/// Loads a scenario, or each file of a folder separately, so that one error does not hide others.
fn check_one(path: &str, sets: &[String]) -> Vec<Result<Vec<Loaded>, LoadError>> {
    let folder = Path::new(path);
    if folder.is_dir() {
        return match Library::open(Some(folder), &names()) {
            Ok(library) => load_all(&library, sets),
            Err(error) => vec![Err(error)],
        };
    }
    let mut found = library::resolve(path, sets, &names());
    if let Ok([first, ..]) = found.as_deref_mut() {
        let settings = Settings {
            scenarios: vec![path.to_owned()],
            set: sets.to_vec(),
            ..Settings::default()
        };
        // This is no error, because a sweep may select another engine with `--subject` or `--exec`.
        if let Err(reason) = select(&settings) {
            let warning = inapplicable_warning(first, reason.to_string());
            first.warnings.push(warning);
        }
    }
    vec![found]
}

fn list(folder: Option<&Path>) -> u8 {
    let library = match folder.map_or_else(
        || Library::standard(&names()),
        |folder| Library::open(Some(folder), &names()),
    ) {
        Ok(library) => library,
        Err(error) => return print_load_error(&error),
    };
    let (good, wrong): (Vec<_>, Vec<_>) =
        load_all(&library, &[]).into_iter().partition(Result::is_ok);
    let good = good.into_iter().flatten().flatten();
    let mut good: Vec<Scenario> = good.map(|loaded| loaded.scenario).collect();
    for scenario in &mut good {
        scenario.name = SCENARIOS.shown(&scenario.name).to_owned();
    }
    good.sort_by(|one, other| split_cell(&one.name).0.cmp(split_cell(&other.name).0));
    let width = good.iter().map(|scenario| scenario.name.len()).max();
    let width = width.unwrap_or(0);
    let line = |scenario: &Scenario| {
        let (name, kind) = (&scenario.name, scenario.kind());
        let (weight, title) = (scenario.weight, &scenario.title);
        format!("{name:width$}  {kind:8}  {weight:3}  {title}\n")
    };
    // Scripts get one line per scenario and nothing else.
    let mut text = if std::io::stdout().is_terminal() {
        format!("{:width$}  kind   weight  title\n", "name")
    } else {
        String::new()
    };
    text.extend(good.iter().map(line));
    let errors = wrong.iter().filter_map(|wrong| wrong.as_ref().err());
    let status = errors.map(print_load_error).max().unwrap_or(PASSED);
    print(&text).max(status)
}

fn show(scenario: &str, seed: Option<u64>, sets: &[String]) -> u8 {
    match library::resolve(scenario, sets, &names()).as_deref() {
        Err(error) => print_load_error(error),
        Ok([loaded]) => {
            print_warnings([loaded]);
            let scenario = &mut loaded.scenario.clone();
            let name = scenario.subject.as_deref();
            if let Some(subject) = catalog::find(name.unwrap_or(catalog::default_subject())) {
                synod_sweep::applicability::fit(scenario, subject);
            }
            let repro = scenario.repro.clone().unwrap_or_else(|| Repro {
                subject: scenario.subject.clone(),
                ..Repro::default()
            });
            let plan = draw(scenario, seed.unwrap_or(repro.seed));
            print(&to_toml(&plan, &repro))
        }
        Ok(found) => {
            let names: Vec<&str> = found
                .iter()
                .map(|loaded| loaded.scenario.name.as_str())
                .collect();
            print_error(&format!(
                "error: {}",
                ambiguous_scenario_message(scenario, &names)
            ))
        }
    }
}

const SCAFFOLD: &str = include_str!("scaffold.toml");

/// The path of the JSON Schema within a folder of scenarios. The scaffold refers to it.
const SCHEMA: &str = "schema/scenario-v1.json";

fn new(name: Option<&str>, output: Option<&Path>) -> u8 {
    let name = name.map(|name| name.strip_suffix(".toml").unwrap_or(name));
    let name = name.map(|name| name.strip_prefix("scenarios/").unwrap_or(name));
    let title = name
        .and_then(|name| name.rsplit('/').next())
        .unwrap_or_default();
    let title = title.replace('-', " ");
    let Some(name) = name.filter(|_| !title.trim().is_empty()) else {
        return print_error(
            "error: a scenario needs a NAME, as in `synod scenario new safety/my-idea`",
        );
    };
    if !name.split('/').all(is_plain) {
        return print_error(&format!(
            "error: {name:?} is not a valid scenario name: use letters, digits and hyphens, with \
             an optional folder, such as safety/my-idea; use -o FILE to choose the path"
        ));
    }
    let text = SCAFFOLD.replace("\"TITLE\"", &toml::Value::String(title).to_string());
    let path = match output {
        Some(path) if path.as_os_str() == "-" => return print(&text),
        Some(path) => path.to_owned(),
        None => {
            let folder = Path::new(FOLDER);
            let folder = if folder.is_dir() {
                folder
            } else {
                Path::new("")
            };
            folder.join(format!("{name}.toml"))
        }
    };
    match create(&path, &text) {
        Ok(made) => {
            let path = path.display().to_string();
            for line in made {
                print_stderr(&line);
            }
            print_stderr(&format!(
                "Try it with: {} scenario try {}",
                own_command(),
                shell_quote(&path)
            ));
            print(&format!("{path}\n"))
        }
        Err(error) => error.report(),
    }
}

/// Returns whether `part` is a safe component of a name: it needs no shell quoting, and cannot
/// leave the folder as `..` would.
fn is_plain(part: &str) -> bool {
    part.starts_with(|first: char| first.is_ascii_alphanumeric())
        && part
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte))
}

/// Creates the scenario file, and a schema if it needs one. Returns a note for each extra file.
fn create(path: &Path, text: &str) -> Result<Vec<String>, CommandError> {
    let folder = path.parent().unwrap_or(Path::new(""));
    let failed = |error: std::io::Error| {
        let message = format!("cannot create {}: {error}", path.display());
        match is_out_of_space(&error) {
            true => CommandError::harness(message),
            false => CommandError::usage(message),
        }
    };
    let mut new = NewFiles::default();
    let (address, made) = schema_for(&mut new, folder).map_err(failed)?;
    let text = text.replace(&format!("../{SCHEMA}"), &address);
    new.file(path, text).map_err(failed)?;
    new.keep();
    load_file(path, &[], &names()).map_err(CommandError::usage)?;
    Ok(made)
}

/// Finds the schema in `folder` or above, or else writes it to `folder`. Returns its path relative
/// to `folder`, and a note if it was written.
fn schema_for(new: &mut NewFiles, folder: &Path) -> std::io::Result<(String, Vec<String>)> {
    let whole = resolve(folder);
    let above = whole
        .ancestors()
        .take(SCHEMA_SEARCH_DEPTH)
        .position(|above| above.join(SCHEMA).is_file());
    if let Some(above) = above {
        let up = if above == 0 {
            "./".to_owned()
        } else {
            "../".repeat(above)
        };
        return Ok((format!("{up}{SCHEMA}"), Vec::new()));
    }
    let path = folder.join(SCHEMA);
    new.file(&path, schema::text(&names()))?;
    let made = format!(
        "wrote {}, the JSON Schema for completion and validation in editors",
        path.display()
    );
    Ok((format!("./{SCHEMA}"), vec![made]))
}

/// The number of folders searched for a schema, starting with the new file's own.
const SCHEMA_SEARCH_DEPTH: usize = 4;

#[cfg(test)]
mod tests {
    use super::*;
    use synod_scenario::load::parse;

    #[test]
    fn scaffold_is_a_valid_scenario() {
        let text = SCAFFOLD.replace("\"TITLE\"", "\"x\"");
        assert!(
            parse("new", &text, &[], &names()).is_ok(),
            "{}",
            parse("new", &text, &[], &names()).unwrap_err()
        );
    }

    #[test]
    fn invalid_input_is_a_usage_error() {
        assert_eq!(check(&["/no/such/file.toml".into()], &[]), USAGE);
        assert_eq!(show("no-such-scenario", Some(1), &[]), USAGE);
        assert_eq!(list(Some(Path::new("/no/such/folder"))), USAGE);
        assert_eq!(new(Some("/"), None), USAGE);
        assert_eq!(new(None, None), USAGE);
        for name in [
            "../x", "a/../x", "/x", "a b", ".x", "a/", "a//b", "-x", "x.y",
        ] {
            assert_eq!(new(Some(name), Some(Path::new("-"))), USAGE, "{name}");
        }
        for name in ["x", "safety/my-idea", "a/b/c_2", "scenarios/x.toml"] {
            assert_eq!(new(Some(name), Some(Path::new("-"))), PASSED, "{name}");
        }
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("x.toml");
        std::fs::write(&file, [0xff, 0xfe]).unwrap();
        assert_eq!(check(&[file.display().to_string()], &[]), USAGE);
        assert_eq!(check(&[folder.path().display().to_string()], &[]), USAGE);
    }

    #[test]
    fn new_links_the_schema_and_never_overwrites() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("x.toml");
        assert_eq!(
            (new(Some("a/b"), Some(&file)), new(Some("a/b"), Some(&file))),
            (PASSED, USAGE)
        );
        let text = std::fs::read_to_string(&file).expect("the file exists");
        assert!(
            text.starts_with("#:schema ./schema/scenario-v1.json\n"),
            "{text}"
        );
        assert!(folder.path().join(SCHEMA).is_file());
        let below = folder.path().join("safety/y.toml");
        assert_eq!(new(Some("y"), Some(&below)), PASSED);
        let text = std::fs::read_to_string(&below).expect("the file exists");
        assert!(
            text.starts_with("#:schema ../schema/scenario-v1.json\n"),
            "{text}"
        );
        assert_eq!(
            check(
                &[file.display().to_string()],
                &["cluster.replicas=3".into()]
            ),
            PASSED
        );
    }
}
