//! The messages and the fingerprints of unmet expectations.

use std::fs;
use std::path::Path;

use serde_json::Value;
use synod_reports::fingerprint::{fingerprint, scoped};

use crate::run_binary::{folder, run, write_scenario};

/// One case per line: the steps that follow an election, part of the message, and the fingerprint
/// that release 0.1.2 reported.
const CASES: &str = "\
{ kill = 'all' }, { expect.leader = 'any' } => a leader must be running, but r1 is down => expectation-1543581e
{ expect = { leader = 'others', within = '1s' } } => has not moved to r => expectation-a06efdab
{ kill = 'others' }, { sleep = '3s' }, { expect.leader = 'any' } => no longer acts as leader => expectation-1543581e
{ expect = { no-leader = 'all', for = '1s' } } => recently acted as leader, 0s into the step => expectation-fd664b4c
{ expect.value = { key = 'x', is = '1' } } => it is absent; that is the last answered read => expectation-64c4d35b
{ kill = 'all' }, { expect.value = { key = 'x', is = '1' } } => no read was answered; r1 is down => expectation-c952c09b
{ kill = 'r2' }, { expect.caught-up = 'r2' } => r2 is down; each must be running, and have applied => expectation-39f30e81
{ pause = 'r2' }, { expect.ready = 'r2' } => r2 is paused; each must be running => expectation-a87c67db
{ kill = 'r2' }, { expect.halted = 'all' } => r1 is running, r2 is down, but did not stop itself => expectation-12e9e357
{ kill = 'all' }, { expect.operations = 8 } => the workload has 8 operations => expectation-7d55a5b5
{ expect.voters = ['r1', 'r2'] } => the voters differ => expectation-3caec59e
{ expect.lag = { replica = 'r2', slots = '90..99' } } => that is too few => expectation-756ca996
{ expect.ready = 'learners' } => the cluster has no learners => expectation-51d74e4d
{ invoke = { client = 'c1', op = 'get', key = 'x', expect.value = '7' } } => ok with absent; expected ok with \"7\" => expectation-fd5cc922
{ kill = 'all' }, { invoke = { client = 'c1', op = 'get', key = 'x', expect = 'ok' } } => expected ok, but => expectation-906a8797";

const SWEEP: &str = "sweep --seeds 0..1 --shrink 0 --jobs 1 --out o";

fn failures(here: &Path) -> Vec<Value> {
    let summary = fs::read(here.join("o/summary.json")).expect("the sweep has a summary");
    let summary: Value = serde_json::from_slice(&summary).expect("the summary is JSON");
    summary["failures"].as_array().cloned().unwrap_or_default()
}

#[test]
fn each_message_says_why_and_keeps_its_released_fingerprint() {
    for case in CASES.lines() {
        let [steps, why, released] = Vec::from_iter(case.split(" => "))[..] else {
            panic!("{case}")
        };
        let temp = folder();
        write_scenario(
            temp.path(),
            "s",
            &format!("step = [{{ expect.leader = 'any' }}, {steps}]"),
        );
        let result = run(temp.path(), &format!("{SWEEP} s.toml"));
        assert!(
            result.stdout.contains(why),
            "{case}\n{}{}",
            result.stdout,
            result.stderr
        );
        assert_eq!(
            failures(temp.path())[0]["fingerprint"],
            scoped(released, "s"),
            "{case}"
        );
    }
}

#[test]
fn each_scenario_has_its_own_failure_and_a_released_entry_is_ambiguous() {
    let passed = "the scenario expects `agreement` to fail, but the run passed";
    for (body, released) in [
        (
            "step = [{ expect.halted = 'r1' }]",
            "expectation-e6dfe88a".to_owned(),
        ),
        (
            "checks.fails = 'agreement'",
            fingerprint("expected-failure", passed),
        ),
    ] {
        let temp = folder();
        let here = temp.path();
        write_scenario(here, "s-1", body);
        write_scenario(here, "s-2", body);
        let sweep = |entry: &str| {
            let file = format!("[[known]]\n{entry}\nreason = 'r'\nuntil = '2999-01-01'");
            fs::write(here.join("known.toml"), file).unwrap();
            run(
                here,
                &format!("{SWEEP} s-1.toml s-2.toml --known known.toml"),
            )
        };
        assert_eq!(sweep("fingerprint = 'other-00000000'").status, Some(1));
        let found = failures(here);
        assert_eq!(found.len(), 2, "{found:?}");
        let own = found[0]["fingerprint"].as_str().unwrap();
        let released = format!("fingerprint = {released:?}");

        let both = sweep(&released);
        assert_eq!(both.status, Some(0));
        let replacement = format!("{own:?} for the symptom in s-1");
        assert!(both.stderr.contains(&replacement), "{}", both.stderr);
        for entry in [
            format!("fingerprint = {own:?}\nscenarios = ['s-1']"),
            format!("fingerprint = {own:?}"),
            format!("{released}\nscenarios = ['s-1']"),
        ] {
            let one = sweep(&entry);
            assert!(
                one.stdout.contains("verdict: failed\n    1 run failed"),
                "{}",
                one.stdout
            );
            let is_former = entry.starts_with(&released);
            assert_eq!(
                one.stderr.contains("Replace it"),
                is_former,
                "{}",
                one.stderr
            );
        }
    }
}

#[test]
fn merge_and_triage_find_files_under_a_released_fingerprint() {
    const RELEASED: &str = "expectation-0123abcd";
    let temp = folder();
    let at = |name: &str| temp.path().join(name);
    write_scenario(temp.path(), "s", "step = [{ expect.halted = 'r1' }]");
    run(temp.path(), &format!("{SWEEP} s.toml"));
    let found = failures(temp.path());
    let own = found[0]["fingerprint"].as_str().unwrap();
    fs::rename(at("o/failures").join(own), at("o/failures").join(RELEASED)).unwrap();
    let summary = fs::read_to_string(at("o/summary.json")).unwrap();
    fs::write(at("o/summary.json"), summary.replace(own, RELEASED)).unwrap();
    assert!(run(temp.path(), "triage o").stdout.contains(RELEASED));
    run(temp.path(), "merge o -o m");
    assert!(at("m/failures").join(own).join("repro.toml").is_file());
}
