//! `scenario check` and `sweep` agree on what is wrong with a scenario.

use super::no_effect::with_scenario;
use crate::run_binary::assert_rejected;

const CHECK: &str = "scenario check x.toml";
const SWEEP: &str = "sweep x.toml --seeds 0..1 --shrink 0 --jobs 1";

#[test]
fn check_names_what_a_sweep_refuses() {
    for (body, reason) in [
        ("cluster.voters = ['r2', 'r3']", "without gaps"),
        ("[[step]];raise-version = 7", "uses version 7"),
        (
            "subject = 'abd';[[step]];replace = 'r1'",
            "needs membership changes",
        ),
        ("subject = 'abd';engine.reads = 'lease'", "has no leases"),
        ("network.beyond-contract = true", "declares no assumptions"),
    ] {
        assert_rejected(&with_scenario(body, SWEEP), 2, &[reason]);
        let checked = with_scenario(body, CHECK).stderr;
        assert_eq!(checked.matches(reason).count(), 1, "{body}: {checked}");
    }
}

/// One case per line: a scenario body, ` => `, and part of its warning.
const WARNINGS: &str = "\
matrix.cluster.version = [2, 5] => uses version 5
engine.reads = 'lease';engine.lease = '100ms..1s' => 1s is reduced to 600ms
engine.reads = 'lease';engine.lease-after-restart = '3s' => 3s is reduced to 600ms
engine.reads = 'lease';clock.drift = '-5%..0%' => a drift of 5% is reduced to 1%
engine.max-drift = '2%';[[step]];clock-drift = { replicas = 1, rate = '9%' } => 9% is reduced to 2%
engine.reads = 'lease';[[step]];pause = { replicas = 1, suspended = true } => keep running during a suspension
engine.log = 'pmem';[[step]];rollback = 'r1' => has no log on persistent memory
engine.reads = 'lease';cluster.version = 1 => has no leases
workload.read-mix.follower = 1;cluster.version = 1 => has no reads at any replica
engine.log = 'pmem';engine.ring = '128KiB';disk.capacity = '64KiB' => does not fit a disk of 64KiB
[[step]];bit-rot = 2 => from 2 to 1
disk.block = '600B' => 600B is replaced by 1KiB
heal.first-answer-within = '15s' => 15s is reduced to 10s
heal.core = 'all';heal.others = 'deaf' => no replica is outside the core
workload.rate = '20/s';workload.pipeline = 2 => ignores `pipeline`
workload.rate = '20/s';workload.open = false => always an open loop
nemesis.every = '2s..3s';[[nemesis.fault]];kill = 1 => the nemesis injects no fault
[[condition]];chance = '9%';every = '3s';[[condition.fault]];kill = 1 => the condition injects no fault
[[condition]];chance = '0%';every = '1s';[[condition.fault]];kill = 1 => `chance` is zero";

#[test]
fn capped_or_ignored_setting_gets_a_warning() {
    for case in WARNINGS.lines() {
        let (body, warning) = case.split_once(" => ").expect("a case has both parts");
        let checked = with_scenario(body, CHECK);
        assert!(
            checked.stdout.ends_with(", 1 warning\n"),
            "{body}: {}",
            checked.stderr
        );
        for stderr in [checked.stderr, with_scenario(body, SWEEP).stderr] {
            assert!(stderr.contains(warning), "{body}: {stderr}");
        }
    }
}

#[test]
fn setting_that_applies_as_written_gets_no_warning() {
    for body in [
        "clock.drift = '40%';[[step]];pause = { replicas = 1, suspended = true }",
        "engine.reads = 'lease';engine.lease = '600ms';clock.drift = '1%'",
        "engine.reads = 'lease';clock.drift = '9%';network.beyond-contract = true",
        "engine.reads = 'lease';cluster.version = 1;[[step]];upgrade = 'all'",
        "longer = 2;nemesis.every = '3s';[[nemesis.fault]];kill = 1",
        "weight = 1 # \u{a0}\u{2014}",
    ] {
        assert_eq!(with_scenario(body, CHECK).stderr, "", "{body}");
    }
}

#[test]
fn error_names_an_invisible_or_look_alike_character() {
    for (body, name) in [
        ("weight =\u{a0}1", "no-break space (U+00A0)"),
        ("\u{2003}weight = 1", "U+2003"),
        ("weight\u{200b} = 1", "U+200B"),
        ("\u{feff}weight = 1", "U+FEFF"),
        ("disk.sync = \u{201c}1ms\u{201d}", "U+201C"),
        ("disk.sync = '1ms\u{2026}2ms'", "U+2026"),
        ("clock.drift = '\u{2212}1%'", "U+2212"),
        ("[[step]];power\u{2011}loss = 'r1'", "U+2011"),
        ("[[step]];kill = 'l\u{435}ader'", "U+0435"),
        ("[[step]];kill = { replicas = ['r1\u{200b}'] }", "U+200B"),
    ] {
        assert_rejected(&with_scenario(body, CHECK), 2, &[name]);
    }
    let unrelated = with_scenario("wieght = 'caf\u{e9}' # \u{2014}", CHECK);
    assert!(!unrelated.stderr.contains("U+"), "{}", unrelated.stderr);
}
