//! Each scenario lint gives exactly one warning, and the scenario still runs and replays.

use synod_builtin::paxos::Synod;
use synod_core::known_names::names;
use synod_core::run::{RunSpec, run};

use synod_scenario::form::Repro;
use synod_scenario::library::Library;
use synod_scenario::load::{Loaded, parse_all};
use synod_scenario::plan::draw::draw;
use synod_scenario::plan::reproducer::to_toml;

const HEAD: &str = "format = 1\ntitle = 't'\nwhy = 'w'\n";

/// Loads `body` with a short workload and an early heal, unless it sets those keys itself.
fn load(body: &str) -> Loaded {
    let defaults = [
        ("operations", "workload.operations=10"),
        ("heal.at", "heal.at=1s"),
    ];
    let defaults = defaults.iter().filter(|(key, _)| !body.contains(key));
    let sets: Vec<String> = defaults.map(|(_, set)| (*set).to_owned()).collect();
    let found = parse_all("x", &format!("{HEAD}{body}"), &sets, &names());
    found.unwrap_or_else(|error| panic!("{error}")).remove(0)
}

/// One case per line: a scenario body, ` => `, and part of its warning. `;` is a line break.
const RULES: &str = "\
[[step]];partition = 'ring' => `ring` cuts no link in a cluster of 3
nemesis.every = '200ms';[[nemesis.fault]];partition.shape.pick = ['halves', 'ring'] => `ring` cuts no link
cluster.replicas = 1;[[step]];partition = 'halves' => `halves` cuts no link in a cluster of 1
cluster.replicas = '1..5';[[step]];partition.shape.pick = ['halves', 'ring'] => no shape fits a cluster of 1
[[step]];partition.groups = [['c1'], ['c2']] => the partition separates only clients
[[step]];partition = { shape = 'hub', clients = 'half' } => `clients` is ignored by this kind of partition
[[step]];partition = { shape = 'hub', order = ['r1', 'r2', 'r3'], clients = ['c1'] } => `clients` is ignored by this kind of partition
workload.clients = '0..2';[[step]];partition = { shape = 'halves', clients = 'all' } => the workload may have none
[[step]];clog = { from = 'r1', to = 'r1' } => from a replica to itself
[[step]];lose = { from = 'leader', to = 'leader' } => from a replica to itself
[[step]];lose.rate = '0%' => `rate` is zero
[[step]];duplicate.rate = '0%' => `rate` is zero
[[step]];read-failure = { replicas = 1, rate = '0%' } => `rate` is zero
[[step]];delay.by = '0s' => `by` is zero
[[step]];slow-link.by = '0s' => `by` is zero
[[step]];slow-cpu = { replicas = 1, by = '0s' } => `by` is zero
[[step]];clock-jump = { replicas = 1, by = '0s' } => `by` is zero
[[step]];hold = '0s';pause = 'r1' => the fault's `hold` is zero
[[step]];at = '1ms';hold = '1s';bit-rot = 'r1' => `bit-rot` is instantaneous
[[step]];hold = '1s';sleep = '1ms' => `hold` is set on a step without a fault
[[step]];resume = 'r1' => no fault pauses a replica
[[step]];restart = 'r1' => no fault stops a replica
[[step]];kill = 'learners' => the cluster never has learners
[[step]];kill = 'spares' => the cluster never has spares
[[step]];upgrade = 'r1' => every replica already runs the newest software
[[step]];transfer = 'leader' => the leadership is transferred to the leader
[[step]];at = '20ms';sleep = '0s';[[step]];at = '10ms';sleep = '0s' => a step at 10ms follows a step at 20ms
[[step]];at = '2s';kill = 'r1' => the step starts after the heal time
cluster.replicas = 2;[[step]];kill = 'minority' => a cluster of 2 has no minority
[[step]];bit-rot = 'last-holder' => the fault budget protects `last-holder`
[[step]];kill = { replicas = 'r1', deaths = 2 } => during recovery only
[[step]];kill = { replicas = 'r1', when = { sends = 'accept', file = 'log' } } => the trigger does not involve a file
[[step]];bit-rot = { replicas = 1, files = 'wal' } => no file of this engine starts with `wal`
[[step]];delay = { kind = 'acept', by = '1ms' } => did you mean `accept`?
[[step]];lose.kind = ['accept', 'promis'] => did you mean `promise`?
checks.milestones = ['leader-change'] => did you mean `leader-changed`?
engine.scrub = '0s';checks.milestones = ['corruption-found'] => `corruption-found` requires scrubbing
workload.sticky = 9 => `sticky` is 9, but the workload has 4 clients
workload.operations = 100;end.events = 150 => 100 operations do not fit in 150 events
nemesis.every = '900ms' => the nemesis has no faults
nemesis.every = '900ms';[[nemesis.fault]];weight = 0;kill = 1 => the nemesis has no faults
[[condition]];chance = '50%';every = '900ms';[[condition.fault]];weight = 0;kill = 1 => the condition has no faults
workload.repeats = '50%';workload.mix = { get = 1, cas = 1 } => no `put` for this key
workload.boundaries = '50%';workload.mix = { get = 1, append = 1 } => no `put` or `cas` for this key
[[step]];slow-disk = { replicas = 1, files = 'wal-*' } => no file of this engine starts with `wal-*`
[[step]];slow-disk = { replicas = 1, files = 'data/*.log' } => names a directory
[[step]];partition.groups = [['all'], ['r1']] => `r1` is on two sides
[[step]];partition.groups = [['all'], ['voters']] => its sides are the same replicas
[[step]];partition = { from = 'r1', to = 'r1' } => its sides are the same replicas
[[step]];partition = { from = 'leader', to = 'any' } => can be the replica at the other end
[[step]];pause = 'triggered' => no step has a trigger
[[override]];message = { from = 'r1', to = 'r2' } => the override changes nothing
[[override]];message = { from = 'r1', to = 'r2' };lost = true;delay = '1ms' => never arrives
engine.segment = '4608B' => 4608B is replaced by 8KiB
workload.value-size = '64KiB' => 64KiB is replaced by 4KiB
engine.segment = '4KiB';workload.value-size = '1KiB..2KiB' => 2KiB is replaced by 1792B
heal.progress-within = '0s..20s' => 0s is replaced by 1ms
nemesis.every = '900ms';[[nemesis.fault]];weight = 2000000;kill = 1 => 2000000 is replaced by 1000000
[[step]];expect = { caught-up = 'all', for = '500ms' } => `for` is replaced by `within`
workload.read-mix = { leader = 0, stale = 0 } => all weights of `read-mix` are zero
network.beyond-fault-model = true;[[step]];stale-disk = 'r2' => `stale-disk` lasts until the heal
network.beyond-fault-model = true;[[step]];stale-disk = 'r2';[[step]];heal = 'disk' => lasts until the heal
network.beyond-fault-model = true;[[step]];at = '600ms';hold = '500ms';stale-disk = 'r2' => lasts until the heal
network.beyond-fault-model = true;nemesis.every = '600ms';[[nemesis.fault]];hold = '1s';stale-disk = 1 => lasts until the heal
network.loss = 5 => `5` is read as 5%";

#[test]
fn each_rule_warns_and_its_scenario_runs_and_replays() {
    for rule in RULES.lines() {
        let (body, expected) = rule.split_once(" => ").expect("a rule has both parts");
        let loaded = load(&body.replace(';', "\n"));
        let [warning] = &loaded.warnings[..] else {
            panic!("{body}: {:#?}", loaded.warnings);
        };
        assert!(warning.to_string().contains(expected), "{body}: {warning}");
        assert!(warning.render(false).starts_with("warning: "), "{body}");

        let plan = draw(&loaded.scenario, 1);
        let record = run(&RunSpec::new(&Synod, plan.clone())).record;
        assert!(!record.verdict.is_failure(), "{body}: {:?}", record.message);

        let repro = Repro {
            seed: 1,
            ..Repro::default()
        };
        let pinned = parse_all("x", &to_toml(&plan, &repro), &[], &names());
        let pinned = pinned.unwrap_or_else(|error| panic!("{body}: {error}"));
        let again = run(&RunSpec::new(&Synod, draw(&pinned[0].scenario, 1))).record;
        assert_eq!(again.digest, record.digest, "{body}");
    }
}

#[test]
fn warning_names_its_file_and_line() {
    let loaded = load("[[step]]\nresume = 'r1'\n");
    let line = loaded.warnings[0].to_string();
    assert!(
        line.starts_with("scenarios/x.toml:5: `resume` is used"),
        "{line}"
    );
}

#[test]
fn effective_faults_and_drawn_values_get_no_warning() {
    for body in [
        "cluster.replicas = '3..5';[[step]];partition.shape.pick = ['halves', 'ring']",
        "[[step]];lose.rate = '0%..5%'",
        "workload.read-mix.leader = 1",
        "network.beyond-fault-model = true;[[step]];hold = '500ms..2s';stale-disk = 'r2'",
        "network.beyond-fault-model = true;[[step]];stale-disk = 'r2';[[step]];after = '1ms';heal = 'all'",
        "network.beyond-fault-model = true;[[step]];hold = '2s';stale-disk = 'r2';[[step]];sleep = '3s'",
        "[[step]];hold = '0s';kill = 'r1';[[step]];restart = 'r1'",
        "[[step]];pause = 'r1';[[step]];resume = 'r1'",
        "repro.seed = 1;[[step]];lose.rate = '0%'",
    ] {
        assert_eq!(load(&body.replace(';', "\n")).warnings, [], "{body}");
    }
}

#[test]
fn built_in_scenarios_have_no_warnings() {
    let library = Library::open(None, &names()).expect("the library is built in");
    for name in library.names() {
        let found = library.load(name, &[]).expect("the library is valid");
        for loaded in found {
            assert_eq!(loaded.warnings, [], "{name}");
        }
    }
}

#[test]
fn default_heal_time_is_checked_like_a_written_one() {
    for (body, expected) in [
        ("[[step]]\nat = '31s'\nkill = 1", "after the heal time"),
        (
            "end.time = '3s'\nheal.progress-within = '2s'",
            "3s is replaced by 4s",
        ),
    ] {
        let text = format!("{HEAD}workload.keys = 1\n{body}");
        let found = parse_all("x", &text, &[], &names()).expect("the file is valid");
        assert!(
            found[0].warnings[0].to_string().contains(expected),
            "{body}"
        );
    }
}
