//! `cargo xtask browser`: tests the HTML report in a headless browser.
//!
//! It opens the reports of a short failing run, a very long one, a stalled run, a passing run, and
//! a history that contains markup. Input is sent as real mouse and keyboard events. Screenshots are
//! written to the output directory.

use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Instant;

use synod_reports::page::html::{BYTES_MAX, html};
use synod_reports::page::model::Page;

mod chromium;
mod devtools;
mod failure_view;
mod interactions;

use devtools::Tab;
use interactions::{Opened, failing_run, markup_is_inert, passing_run};

/// The seeds that are searched for a failing run.
const SEEDS: std::ops::Range<u32> = 0..200;

/// The arguments of `cargo xtask browser`.
#[derive(clap::Args)]
pub struct Arguments {
    /// Directory for the reports and screenshots
    #[arg(long, value_name = "DIR", default_value = OUT)]
    out: PathBuf,
}

/// The text that precedes a report's JSON data.
const DATA: &str = "application/json\">";

/// The default output directory.
const OUT: &str = "target/browser";

/// Generates the reports and tests each of them.
///
/// # Errors
/// If a check fails or no browser is installed.
pub fn run(arguments: &Arguments) -> Result<(), String> {
    click_through(&chromium::program()?, &arguments.out)
}

fn click_through(program: &Path, folder: &Path) -> Result<(), String> {
    let failed = |error: std::io::Error| format!("{}: {error}", folder.display());
    fs::create_dir_all(folder).map_err(failed)?;
    let out = folder.canonicalize().map_err(failed)?;
    let short = timed("a run of 3 replicas and 2 seconds", || {
        let page = out.join("short.html");
        trace_first_failure("commit-over-hole", "linearizability", &page)?;
        add_failure_curve(&page).map(|()| page)
    })?;
    let stalled = out.join("stalled.html");
    trace_first_failure("no-accept-retransmit", "progress", &stalled)?;
    let long = timed("a run of 7 replicas and 10 minutes", || {
        let page = out.join("long.html");
        let options = ["xtask/sim/src/browser/long.toml", "--seed", "0"];
        trace(&options, &page, 1).map(|()| page)
    })?;
    let healthy = out.join("passing.html");
    trace(&["smoke/healthy-3", "--seed", "0"], &healthy, 0)?;
    let markup = markup_report(&out)?;

    let profile = out.join("profile");
    let mut tab = Tab::open(program, &profile)?;
    let mut open = |page: &PathBuf, clicks: &dyn Fn(&mut Opened<'_>) -> Result<(), String>| {
        let name = page.file_stem().unwrap_or_default().to_string_lossy();
        let bytes = fs::metadata(page).map_or(0, |it| it.len());
        if bytes >= u64::try_from(BYTES_MAX).unwrap_or(u64::MAX) {
            return Err(format!(
                "{name}: {bytes} bytes exceed the limit of {BYTES_MAX}"
            ));
        }
        let what = format!("{name}, {bytes} bytes");
        timed(&what, || {
            let mut opened = Opened::new(&mut tab, page, &out)?;
            let clicked = clicks(&mut opened);
            let clean = opened.tab.take_problems();
            clicked?;
            clean.map_err(|problems| format!("the browser reported problems: {problems}"))?;
            println!("   {} checks", opened.checks);
            Ok(())
        })
        .map_err(|error| format!("{name}: {error}"))
    };
    open(&short, &|page| failing_run(page, 3, true))?;
    open(&long, &|page| failing_run(page, 7, false))?;
    open(&stalled, &failure_view::stall)?;
    open(&healthy, &passing_run)?;
    open(&markup, &markup_is_inert)?;
    drop(tab);
    let _ = fs::remove_dir_all(profile);
    println!("screenshots are in {}", folder.display());
    Ok(())
}

/// Writes the report of the first seed of `short.toml` on which `check` detects `bug`.
fn trace_first_failure(bug: &str, check: &str, page: &Path) -> Result<(), String> {
    for seed in SEEDS {
        let seed = seed.to_string();
        let options = [
            "xtask/sim/src/browser/short.toml",
            "--seed",
            &seed,
            "--bug",
            bug,
            "--only",
            check,
        ];
        if trace_status(&options, page) == 1 {
            return Ok(());
        }
    }
    Err(format!("no seed in {SEEDS:?} of short.toml detects {bug}"))
}

/// Adds a made-up failure probability curve, ending at the violation, to a report.
fn add_failure_curve(file: &Path) -> Result<(), String> {
    let text = fs::read_to_string(file).map_err(|error| error.to_string())?;
    let (_, data) = text.split_once(DATA).ok_or("the report has no data")?;
    let (data, _) = data
        .split_once("</script>")
        .ok_or("the report's data is truncated")?;
    let mut page: Page = serde_json::from_str(data).map_err(|error| error.to_string())?;
    let at = page.violation.unwrap_or_default().number;
    page.bake_in = vec![(0, 0.02), (at / 2, 0.05), (at * 3 / 4, 0.7), (at, 1.0)];
    fs::write(file, html(&page)).map_err(|error| error.to_string())
}

/// Writes the report of a history whose keys and values contain markup and control characters.
fn markup_report(out: &Path) -> Result<PathBuf, String> {
    let (history, page) = (out.join("markup.jsonl"), out.join("markup.html"));
    fs::write(&history, interactions::markup_history()).map_err(|error| error.to_string())?;
    let arguments = ["check-history", "--model", "kv"].map(OsString::from);
    let files = [
        history.into_os_string(),
        OsString::from("--picture"),
        page.clone().into_os_string(),
    ];
    let program = [OsString::from("synod")];
    match synod_cli::main(program.into_iter().chain(arguments).chain(files)) {
        1 => Ok(page),
        status => Err(format!("check-history exited with {status}, expected 1")),
    }
}

/// Writes the report of a run, and checks that `synod trace` exits with `status`.
fn trace(options: &[&str], page: &Path, status: u8) -> Result<(), String> {
    let ended = trace_status(options, page);
    if ended == status {
        Ok(())
    } else {
        Err(format!(
            "`synod trace {}` exited with {ended}, expected {status}",
            options.join(" ")
        ))
    }
}

fn trace_status(options: &[&str], page: &Path) -> u8 {
    let arguments = [
        "synod",
        "trace",
        "--in-process",
        "--quiet",
        "--as",
        "html",
        "--out",
    ];
    let arguments = arguments.map(OsString::from).into_iter();
    let page = page.to_owned().into_os_string();
    let options = options.iter().map(OsString::from);
    synod_cli::main(arguments.chain([page]).chain(options))
}

fn timed<T>(what: &str, action: impl FnOnce() -> Result<T, String>) -> Result<T, String> {
    let began = Instant::now();
    let done = action()?;
    println!("{what}: ok in {:.1} s", began.elapsed().as_secs_f64());
    Ok(done)
}
