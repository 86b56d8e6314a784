//! The commands report faults, steps and milestones that have no effect.

use super::{HEAD, write};
use crate::run_binary::{CommandOutput, folder, run};

/// Runs `command` next to `x.toml`, a short scenario that ends with `body`. `;` in `body` stands
/// for a line break.
pub(super) fn with_scenario(body: &str, command: &str) -> CommandOutput {
    let temp = folder();
    let text = format!("{HEAD}workload.operations = 20;heal.at = '2s';{body}");
    write(&temp, "x.toml", &text.replace(';', "\n"));
    run(temp.path(), command)
}

#[test]
fn every_command_warns_once_and_continues() {
    let body =
        "nemesis.every = '300ms';[[nemesis.fault]];partition.shape.pick = ['halves', 'ring']";
    for command in [
        "scenario check x.toml",
        "scenario show x.toml",
        "scenario try x.toml --seeds 0..2 --bugs none",
        "sweep x.toml --seeds 0..2",
        "replay x.toml --seed 1",
    ] {
        let result = with_scenario(body, command);
        assert_eq!(result.status, Some(0), "{command}: {}", result.stderr);
        for part in ["`ring` cuts no link in a cluster of 3", "x.toml:8"] {
            assert_eq!(
                result.stderr.matches(part).count(),
                1,
                "{command}: {}",
                result.stderr
            );
        }
    }
}

#[test]
fn try_lists_the_faults_of_conditions_without_requiring_an_effect() {
    let condition = "[[condition]];chance = '100%';every = '300ms';[[condition.fault]]";
    let never = "kill = { replicas = 'r1', when.sends = 'fetch-snapshot' }";
    let body = format!("{condition};hold = '50ms';power-loss = 'r2';{condition};{never}");
    let command = "scenario try x.toml --seeds 0..3 --bugs none --format json";
    let tried = with_scenario(&body, command);
    assert_eq!(tried.status, Some(0), "{}", tried.stderr);
    let report: serde_json::Value = serde_json::from_str(&tried.stdout).expect("it is JSON");
    for (key, runs_with_effect) in [("power-loss (conditions)", 3), ("kill (conditions)", 0)] {
        assert_eq!(report["faults"][key]["runs"], 3, "{key}");
        assert_eq!(report["faults"][key]["took_effect"], runs_with_effect);
    }
}

#[test]
fn fault_that_never_fires_is_not_hidden_by_another_of_its_kind() {
    let never = "kill = { replicas = 'r1', when.sends = 'fetch-snapshot' }";
    let script = format!("[[step]];at = '1s';hold = '100ms';kill = 'r2';[[step]];{never}");
    let nemesis = format!(
        "nemesis.every = '100ms';[[nemesis.fault]];hold = '50ms';kill = 'r2';[[nemesis.fault]];{never}"
    );
    for (body, idle) in [
        (script, "kill (step 2, line 11)"),
        (nemesis, "kill (nemesis fault 2)"),
    ] {
        for strategy in ["random", "priorities"] {
            let command =
                format!("scenario try x.toml --seeds 0..3 --bugs none --set strategy={strategy}");
            let tried = with_scenario(&body, &command);
            assert_eq!(tried.status, Some(4), "{}", tried.stdout);
            assert!(
                tried.stderr.contains(&format!("run: {idle};")),
                "{}",
                tried.stderr
            );
        }
        let swept = with_scenario(&body, "sweep x.toml --seeds 0..3");
        assert_eq!(swept.status, Some(0), "{}", swept.stderr);
        assert!(
            swept.stdout.contains(&format!("`{idle}` in 3 runs")),
            "{}",
            swept.stdout
        );
    }
}

#[test]
fn short_sweep_names_an_unreached_milestone() {
    let body = "checks.milestones = ['elected', 'repaired']";
    let swept = with_scenario(body, "sweep x.toml --seeds 0..3");
    assert_eq!(swept.status, Some(0), "{}", swept.stderr);
    assert!(
        swept.stdout.contains("`repaired` in 3 runs"),
        "{}",
        swept.stdout
    );
    assert!(!swept.stdout.contains("elected"), "{}", swept.stdout);
}
