//! Tests of loading whole files: the resulting scenarios, errors and warnings.

mod added_kinds;
mod aliases;
mod conditions;
mod extending;
mod faults;
mod layers;
mod length;
mod log_medium;
mod matrix;
mod membership;
mod names;
mod overrides;
mod qualifiers;
mod reads;
mod selectors;
mod subject;
mod values;

use crate::test_names::names;
use proptest::prelude::*;

use super::*;
use crate::form::Repro;
use crate::plan::Plan;
use crate::plan::draw::draw;
use crate::plan::reproducer::to_toml;

const HEAD: &str = "format = 1\ntitle = \"t\"\nwhy = \"w\"\n";

fn errors(body: &str) -> String {
    errors_of(&format!("{HEAD}{body}"), &[])
}

fn errors_of(text: &str, sets: &[&str]) -> String {
    let sets: Vec<String> = sets.iter().map(|set| (*set).to_owned()).collect();
    parse("x", text, &sets, &names())
        .expect_err("the scenario is invalid")
        .to_string()
}

/// Loads a scenario and asserts that it has no warnings.
fn load_valid(body: &str) -> Scenario {
    let (mut found, warnings) = load_with_rendered_warnings(body);
    assert_eq!(warnings, "");
    found.swap_remove(0).scenario
}

fn warnings(body: &str) -> String {
    load_with_rendered_warnings(body).1
}

fn load_with_rendered_warnings(body: &str) -> (Vec<Loaded>, String) {
    let found = parse_all("x", &format!("{HEAD}{body}"), &[], &names());
    let found = found.unwrap_or_else(|error| panic!("{error}"));
    let warnings = found.iter().flat_map(|loaded| &loaded.warnings);
    let rendered = warnings.map(|warning| warning.render(false)).collect();
    (found, rendered)
}

/// Returns the plan that the reproducer of `plan` draws.
fn reproduced(plan: &Plan) -> Plan {
    let repro = Repro {
        seed: plan.seed,
        ..Repro::default()
    };
    let pinned = parse("x", &to_toml(plan, &repro), &[], &names());
    draw(&pinned.unwrap_or_else(|error| panic!("{error}")), plan.seed)
}

/// Asserts that loading reports every part: in a warning if the first part starts with
/// `warning: `, and otherwise in an error.
fn assert_reports(body: &str, parts: &[&str]) {
    if parts[0].starts_with("warning: ") {
        assert_contains(&warnings(body), parts);
    } else {
        assert_contains(&errors(body), parts);
    }
}

/// Asserts that `message` contains every part.
fn assert_contains(message: &str, parts: &[&str]) {
    for part in parts {
        assert!(message.contains(part), "`{part}` is missing in:\n{message}");
    }
}

#[test]
fn unknown_action_is_underlined_with_a_suggestion() {
    let message = errors("\n[[step]]\n# a comment\ncrsh = { replicas = \"r1\" }\n");
    let expected = "error: unknown key `crsh`
 --> scenarios/x.toml:7:1
  |
7 | crsh = { replicas = \"r1\" }
  | ^^^^ not a key of `[[step]]`
  |
  = help: did you mean `kill`? actions: audit, bit-rot, burst, campaign, clock-drift, clock-jump,";
    assert!(message.starts_with(expected), "{message}");
}

#[test]
fn unknown_keys_are_reported_at_any_depth() {
    assert_contains(
        &errors("[cluster]\nreplica = 3\n"),
        &[
            "unknown key `replica`",
            "x.toml:5:1",
            "not a key of `[cluster]`",
            "did you mean `replicas`?",
            "heartbeat",
        ],
    );
    assert_contains(
        &errors("[clustr]\nreplicas = 3\n"),
        &[
            "unknown key `clustr`",
            "x.toml:4:2",
            "did you mean `cluster`?",
        ],
    );
    assert_contains(
        &errors("[network]\nlatency = { shape = \"exponential\", men = \"1ms\", max = \"2ms\" }\n"),
        &["unknown key `men`", "did you mean `mean`?"],
    );
    assert_contains(
        &errors("[[step]]\npower-loss = { replicas = 1, kep = \"any\" }\n"),
        &["unknown key `kep`", "x.toml:5:30", "did you mean `keep`?"],
    );
    assert_contains(
        &errors("[nemesis]\nevery = \"1s\"\n[[nemesis.fault]]\nwieght = 1\nkill = 1\n"),
        &[
            "unknown key `wieght`",
            "did you mean `weight`?",
            "not a key of `[[nemesis.fault]]`",
        ],
    );
    assert_contains(
        &errors("[[step]]\npower_loss = \"all\"\n"),
        &["did you mean `power-loss`?"],
    );
    assert_contains(
        &errors("[engine]\nwindow = { pck = [1] }\n"),
        &["unknown key `pck`", "did you mean `pick`?"],
    );
}

#[test]
fn several_unknown_keys_are_reported_together() {
    let message = errors("[cluster]\nreplica = 3\n[disk]\nsnc = \"1ms\"\n");
    assert_contains(&message, &["`replica`", "`snc`", "did you mean `sync`?"]);
}

#[test]
fn format_title_and_why_are_required() {
    assert_contains(
        &errors_of("format = 1\nwhy = \"w\"\n", &[]),
        &[
            "the key `title` is missing",
            "scenarios/x.toml",
            "A one-line summary",
        ],
    );
    assert_contains(
        &errors_of("format = 1\ntitle = \"t\"\n", &[]),
        &["the key `why` is missing"],
    );
    assert_contains(
        &errors_of("title = \"t\"\nwhy = \"w\"\n", &[]),
        &["the key `format` is missing"],
    );
    assert_contains(
        &errors_of("format = 2\ntitle = \"t\"\nwhy = \"w\"\n", &[]),
        &["2 is out of bounds", "1:10", "this build reads format = 1"],
    );
    assert_contains(
        &errors_of("format = 1\ntitle = \"\"\nwhy = \" \"\n", &[]),
        &["`title` is empty", "`why` is empty"],
    );
    assert_contains(&errors_of("", &[]), &["the key `title` is missing"]);
}

#[test]
fn toml_syntax_error_has_a_span() {
    assert_contains(&errors("[cluster\nreplicas = 3\n"), &["x.toml:4:"]);
    assert_contains(
        &errors("[cluster]\nreplicas = 3\nreplicas = 5\n"),
        &["duplicate key", "x.toml:6:1", "remove one"],
    );
}

#[test]
fn wrong_units_and_types_are_underlined() {
    assert_contains(
        &errors("[network]\nloss = \"5ms\"\n"),
        &[
            "wrong unit in `5ms`",
            "x.toml:5:8",
            "`ms` is not a unit of a probability",
            "units: %, ppm",
        ],
    );
    assert_contains(
        &errors("[network]\nlatency = \"5\"\n"),
        &["a time needs a unit", "\"150ms\""],
    );
    assert_contains(
        &errors("[network]\nlatency = 5\n"),
        &["a time needs a unit"],
    );
    assert_contains(
        &errors("[network]\nloss = 0.05\n"),
        &[
            "the fraction `0.05` is not valid here",
            "x.toml:5:8",
            "a probability such as \"5%\"",
        ],
    );
    assert_contains(
        &errors("[cluster]\nreplicas = \"3ms\"\n"),
        &["unexpected `ms`"],
    );
    assert_contains(
        &errors("[engine]\nsegment = \"4KB\"\n"),
        &["`KB` is not a unit of a size", "KiB"],
    );
    assert_contains(
        &errors("cluster = 3\n"),
        &[
            "`cluster` must be a section",
            "x.toml:4:11",
            "write [cluster]",
        ],
    );
    assert_contains(
        &errors("step = \"kill\"\n"),
        &["`step` must be a list of tables", "write [[step]]"],
    );
    assert_contains(
        &errors("[workload]\nthink = { shape = \"normal\", mean = \"1ms\" }\n"),
        &[
            "`normal` is not a valid value for `shape`",
            "\"constant\", \"uniform\", \"exponential\"",
        ],
    );
    assert_contains(
        &errors("[workload]\nthink = { shape = \"exponential\", mean = \"1ms\" }\n"),
        &["takes `mean` and `max`"],
    );
}

#[test]
fn empty_ranges_and_picks_are_errors() {
    assert_contains(
        &errors("[engine]\nwindow = \"8..4\"\n"),
        &["the range `8..4` is empty", "\"4..8\"", "x.toml:5:10"],
    );
    assert_contains(
        &errors("[engine]\nwindow = { pick = [] }\n"),
        &["`pick` has no options"],
    );
    assert_contains(
        &errors("[network]\nlatency = { pick = [] }\n"),
        &["`pick` has no options"],
    );
    assert_contains(
        &errors("[[step]]\npartition = { shape = { pick = [] } }\n"),
        &["`pick` has no options"],
    );
    assert_contains(
        &errors("[cluster]\nelection-timeout = \"300ms..150ms\"\n"),
        &["is empty"],
    );
}

#[test]
fn invalid_cluster_size_or_core_is_an_error() {
    assert_contains(
        &errors("[workload]\n[cluster]\nreplicas = 0\n"),
        &["0 is out of bounds", "1 to 9 replicas"],
    );
    assert_contains(
        &errors("[workload]\n[cluster]\nreplicas = \"3..11\"\n"),
        &["3 to 11 is out of bounds", "x.toml:6:12"],
    );
    assert_contains(
        &errors("[workload]\n[heal]\ncore = 4\n"),
        &["a core of 4 is larger than a cluster of 3", "too large"],
    );
    assert_contains(
        &errors("[workload]\n[heal]\ncore = [\"r1\", \"r2\", \"r4\"]\n"),
        &["there is no replica `r4`", "x.toml:6:21"],
    );
    assert_contains(
        &errors("[workload]\n[cluster]\nreplicas = 5\n[heal]\ncore = 2\n"),
        &[
            "a core of 2 is not a majority of a cluster of 5",
            "too small",
        ],
    );
    assert_contains(
        &errors("[workload]\n[heal]\ncore = \"most\"\n"),
        &["`most` is not a valid `core`", "majority"],
    );
}

#[test]
fn heartbeat_must_fit_the_election_timeout() {
    let message = errors(
        "[workload]\n[cluster]\nelection-timeout = \"100ms..200ms\"\nheartbeat = \"60ms\"\n",
    );
    assert_contains(
        &message,
        &[
            "a heartbeat of 60ms is too long for an election timeout of 100ms",
            "x.toml:7:13",
            "at most \"50ms\"",
        ],
    );
    assert_contains(
        &errors("[workload]\n[cluster]\nheartbeat = \"20ms..80ms\"\n"),
        &["a heartbeat of 80ms is too long for an election timeout of 150ms"],
    );
    assert_contains(
        &errors("[workload]\n[cluster]\nelection-timeout = \"1ms..2ms\"\n"),
        &["1ms to 2ms is out of bounds", "at least 4ms"],
    );
}

#[test]
fn unknown_replicas_and_clients_are_errors() {
    assert_contains(
        &errors("[workload]\n[[step]]\nkill = \"r4\"\n"),
        &["there is no replica `r4`", "x.toml:6:8", "r1 to r3"],
    );
    assert_contains(
        &errors("[workload]\n[[step]]\nkill = { replicas = [\"r1\", \"r5\"] }\n"),
        &["there is no replica `r5`", "x.toml:6:28"],
    );
    assert_contains(
        &errors("[workload]\n[[step]]\nkill = \"leadr\"\n"),
        &[
            "`leadr` is not a selection of replicas",
            "did you mean `leader`?",
        ],
    );
    assert_contains(
        &errors("[workload]\n[[step]]\nkill = 4\n"),
        &["the number of replicas is out of range"],
    );
    assert_contains(
        &errors("[workload]\n[[step]]\nrestart = 1\n"),
        &["`restart` needs specific replicas"],
    );
    let message = errors(
        "[workload]\nclients = 2\n[[step]]\npartition = { groups = [[\"leader\", \"c1\"], \
         [\"others\", \"c7\"]] }\n",
    );
    assert_contains(
        &message,
        &["there is no client `c7`", "x.toml:7:54", "c1 to c2"],
    );
    assert_contains(
        &errors("[[step]]\ninvoke = { client = \"joe\", op = \"get\", key = \"x\" }\n"),
        &[
            "`joe` is not the name of a client",
            "x.toml:5:21",
            "c1 to c64",
        ],
    );
    assert_contains(
        &errors("[[step]]\npartition = { groups = [[\"leader\"], [\"leader\"]] }\n"),
        &["appears twice in a partition"],
    );
    assert_contains(
        &errors("[[step]]\npartition = { groups = [[\"leader\"]] }\n"),
        &["at least two non-empty sides"],
    );
}

#[test]
fn step_needs_exactly_one_action() {
    let message = errors("[workload]\n[[step]]\nkill = \"r1\"\npause = \"r2\"\n");
    assert_contains(
        &message,
        &[
            "a step has several actions: `kill`, `pause`",
            "x.toml:7:1",
            "second action",
        ],
    );
    assert_contains(
        &errors("[workload]\n[[step]]\nafter = \"1s\"\n"),
        &[
            "a step has no action",
            "x.toml:5:",
            "add one of: audit, bit-rot",
        ],
    );
    assert_contains(
        &errors("[workload]\n[nemesis]\nevery = \"1s\"\n[[nemesis.fault]]\nkill = 1\npause = 1\n"),
        &["a fault has several actions"],
    );
    assert_contains(
        &errors("[workload]\n[[step]]\nat = \"1s\"\nafter = \"1s\"\nkill = \"r1\"\n"),
        &["both `at` and `after`"],
    );
    assert_contains(
        &warnings("[workload]\n[[step]]\nhold = \"1s\"\nsleep = \"1s\"\n"),
        &["`hold` is set on a step without a fault"],
    );
    assert_contains(
        &errors("[workload]\n[[step]]\nexpect = { within = \"1s\" }\n"),
        &["exactly one condition"],
    );
    assert_contains(
        &errors(
            "[workload]\n[[step]]\nexpect = { leader = \"any\", within = \"1s\", for = \"1s\" }\n",
        ),
        &["both `within` and `for`"],
    );
    assert_contains(
        &warnings("[workload]\n[[step]]\nexpect = { caught-up = \"all\", for = \"1s\" }\n"),
        &["`for` is replaced by `within`", "write `within`"],
    );
}

#[test]
fn invoke_needs_the_arguments_of_its_operation() {
    assert_contains(
        &errors("[[step]]\ninvoke = { client = \"c1\", op = \"put\", key = \"x\" }\n"),
        &["wrong arguments for `put`"],
    );
    assert_contains(
        &errors("[[step]]\ninvoke = { client = \"c1\", op = \"gt\", key = \"x\" }\n"),
        &[
            "`gt` is not a valid value for `op`",
            "did you mean `get`?",
            "x.toml:5:32",
        ],
    );
    assert_contains(
        &errors("[[step]]\ninvoke = { client = \"c1\", op = \"get\" }\n"),
        &["`get` needs a `key`"],
    );
    assert_contains(
        &errors(
            "[[step]]\ninvoke = { client = \"c1\", op = \"get\", key = \"x\", expect = \"fine\" \
             }\n",
        ),
        &["\"timeout\""],
    );
}

#[test]
fn heal_end_and_nemesis_times_must_be_consistent() {
    assert_contains(
        &errors("[workload]\n[heal]\nat = \"10s\"\n[end]\ntime = \"5s\"\n"),
        &["the run ends before", "x.toml:8:8"],
    );
    assert_contains(
        &warnings("[workload]\n[heal]\nat = \"10s\"\n[[step]]\nat = \"11s\"\nkill = \"r1\"\n"),
        &["the step starts after the heal time"],
    );
    assert_contains(
        &errors(
            "[workload]\n[heal]\nat = \"100000s\"\n[nemesis]\nevery = \
             \"1ms\"\n[[nemesis.fault]]\nkill = 1\n",
        ),
        &["too many faults"],
    );
    assert_contains(
        &errors("[workload]\n[nemesis]\nevery = \"1us\"\n[[nemesis.fault]]\nkill = 1\n"),
        &["1us is out of bounds", "at least 1ms apart"],
    );
    assert_contains(
        &warnings("[workload]\n[nemesis]\nevery = \"1s\"\nfault = []\n"),
        &["the nemesis has no faults"],
    );
    assert_contains(
        &errors("[workload]\n[nemesis]\n[[nemesis.fault]]\nkill = 1\n"),
        &["`[nemesis]` needs the key `every`"],
    );
}

#[test]
fn without_a_budget_any_replica_may_get_detectable_corruption() {
    let file = |steps: &str| format!("[workload]\n[nemesis]\nbudget = \"none\"\n{steps}");
    let leader = "[[step]]\nbit-rot = \"leader\"\n";
    assert!(load_valid(&file(leader)).nemesis.is_none());
    assert_contains(
        &errors(&file("[[step]]\nmisdirected-write = 1\n")),
        &["`misdirected-write` requires a fault budget"],
    );
}

#[test]
fn bit_rot_stays_within_the_budget() {
    assert_contains(
        &errors("[workload]\n[[step]]\nbit-rot = \"leader\"\n"),
        &["could exceed the fault budget"],
    );
    assert_contains(
        &errors("[workload]\n[heal]\ncore = \"all\"\n[[step]]\nbit-rot = 1\n"),
        &["corruption exceeds the fault budget"],
    );
    assert_contains(
        &errors("[workload]\n[[step]]\nbit-rot = [\"r1\", \"r2\"]\n"),
        &["corruption exceeds the fault budget", "can lose 1"],
    );
    assert_contains(
        &errors("[workload]\n[heal]\ncore = [\"r1\", \"r2\"]\n[[step]]\nbit-rot = \"r1\"\n"),
        &["`r1` is in the core"],
    );
}

#[test]
fn inconsistent_workload_checks_and_repro_are_errors() {
    assert_contains(
        &errors("[[step]]\nkill = \"r1\"\n"),
        &["no client operations"],
    );
    assert_contains(
        &errors("[workload]\nmix = { get = 0 }\n"),
        &["`mix` has no operations"],
    );
    assert_contains(
        &errors("[workload]\n[checks]\nat-least = \"50%\"\n"),
        &["`at-least` requires `fails`"],
    );
    assert_contains(
        &errors(
            "[workload]\n[repro]\nseed = 1\n\
             branches = [{ event = 9, salt = 1 }, { event = 8, salt = 1 }]\n",
        ),
        &["`branches` is out of order", "x.toml:7:12", "by `event`"],
    );
    assert_contains(
        &errors("[workload]\n[repro]\nseed = 1\nbranches = [{ event = 9 }]\n"),
        &["x.toml:7:13", "salt"],
    );
    for (replica, parts) in [
        (0, ["0 is out of bounds", "x.toml:7:35", "1 for r1"]),
        (4, ["there is no replica `r4`", "x.toml:7:11", "r1 to r3"]),
    ] {
        let crash_point = format!("{{ event = 9, replica = {replica}, after = 0, by = \"kill\" }}");
        assert_contains(
            &errors(&format!(
                "[workload]\n[repro]\nseed = 1\nstrikes = [{crash_point}]\n"
            )),
            &parts,
        );
    }
    assert_contains(
        &errors("[workload]\n[clock]\ndrift = [\"1ppm\"]\n"),
        &["the list has 1 values"],
    );
    assert_contains(
        &errors("[workload]\nrate = \"5/s\"\nthink = \"1s\"\n"),
        &["both `rate` and `think`"],
    );
}

#[test]
fn set_arguments_change_the_document() {
    let sets = [
        "cluster.replicas=5",
        "network.loss=1%",
        "workload.keys = 2..3",
        "engine.window={ pick = [7] }",
        "checks.milestones=[\"leader-changed\"]",
    ]
    .map(str::to_owned);
    let plan = draw(
        &parse(
            "x",
            &format!("{HEAD}[workload]\n[cluster]\nreplicas = 3\n"),
            &sets,
            &names(),
        )
        .unwrap(),
        1,
    );
    assert_eq!(
        (
            plan.cluster.replicas,
            plan.network.loss,
            plan.cluster.knobs.window
        ),
        (5, 10_000, 7)
    );
    assert!((2..=3).contains(&plan.workload.keys));
    assert_eq!(plan.checks.milestones, ["leader-changed"]);
    let sets = ["nemesis.fault.0.weight=9".to_owned()];
    let scenario = parse(
        "x",
        &format!("{HEAD}[workload]\n[nemesis]\nevery = \"1s\"\n[[nemesis.fault]]\nkill = 1\n"),
        &sets,
        &names(),
    )
    .unwrap();
    assert_eq!(scenario.nemesis.unwrap().faults[0].weight, 9);
}

#[test]
fn errors_in_set_arguments_point_at_the_argument() {
    let text = format!("{HEAD}[workload]\n");
    assert_contains(
        &errors_of(&text, &["cluster.replica=5"]),
        &[
            "unknown key `replica`",
            "--> --set:1:1",
            "cluster.replica=5",
            "did you mean `replicas`?",
        ],
    );
    assert_contains(
        &errors_of(&text, &["network.loss=1ms"]),
        &["wrong unit in `1ms`", "--> --set:1:14"],
    );
    assert_contains(
        &errors_of(&text, &["engine.window=1", "network.loss=1ms"]),
        &["--> --set:1:14"],
    );
    assert_contains(
        &errors_of(&text, &["network.loss"]),
        &["the `--set` argument has no value", "--set KEY=VALUE"],
    );
    assert_contains(&errors_of(&text, &["=1"]), &["has an invalid key"]);
    assert_contains(
        &errors_of(&text, &["title.x=1"]),
        &["cannot set `x`", "not a table"],
    );
    assert_contains(&errors_of(&text, &["step.3.kill=r1"]), &["--set"]);
    assert_contains(
        &errors_of(&text, &["cluster.replicas=12"]),
        &["12 is out of bounds", "--set:1:18"],
    );
}

#[test]
fn unreadable_file_is_an_error() {
    assert_contains(
        &load_file(Path::new("/no/such.toml"), &[], &names())
            .unwrap_err()
            .to_string(),
        &["cannot read the scenario", "/no/such.toml"],
    );
    assert_contains(
        &load_file(Path::new("/"), &[], &names())
            .unwrap_err()
            .to_string(),
        &["this is a folder"],
    );
}

#[test]
fn names_come_from_paths() {
    for (path, name) in [
        ("scenarios/safety/x.toml", "safety/x"),
        ("scenarios/x.toml", "x"),
        ("x.toml", "x"),
        ("/a/b/c.toml", "b/c"),
    ] {
        assert_eq!(name_of(Path::new(path)), name);
    }
}

#[test]
fn scripted_scenario_loads_with_line_numbers() {
    let scripted = load_valid(
        "[cluster]\nreplicas = 3\nelection-timeout = \"150ms..300ms\"\n[network]\nlatency = \
         \"1ms\"\n[[step]]\nexpect = { leader = \"any\", within = \"2s\" }\n[[step]]\ninvoke = { \
         client = \"c1\", op = \"put\", key = \"x\", value = \"1\", expect = \"ok\" \
         }\n[[step]]\npartition = { groups = [[\"leader\", \"c1\"], [\"others\", \"c2\"]] \
         }\n[[step]]\ninvoke = { client = \"c2\", op = \"get\", key = \"x\", expect = \
         [\"timeout\", \"refused\"] }\n[[step]]\nafter = \"10ms\"\npower-loss = { replicas = \
         \"others\", keep = \"any\" }\n[[step]]\nafter = \"50ms\"\nrestart = \
         \"others\"\n[[step]]\nheal = \"all\"\n[[step]]\nexpect = { value = { key = \"x\", is = \
         \"1\" }, within = \"5s\" }\n[checks]\nmilestones = [\"leader-changed\"]\n[end]\ntime = \
         \"15s\"\n",
    );
    let plan = draw(&scripted, 0);
    assert_eq!(
        (plan.script.len(), plan.nemesis.len(), plan.workload.clients),
        (8, 0, 0)
    );
    assert_eq!(plan.script[2].line, 14);
}

proptest! {
    #[test]
    fn arbitrary_text_never_panics(text in "\\PC{0,80}(\n\\PC{0,40}){0,4}") {
        let _ = parse("x", &text, &[], &names()).map_err(|error| error.to_string());
    }

    /// A mutated built-in file either fails to load or can be drawn.
    #[test]
    fn mutated_file_never_panics(
        file in 0..crate::embedded::files().len(),
        at in 0..4_000usize,
        length in 0..12usize,
        with in "[-a-z0-9\"{}\\[\\]=.,%\n ]{0,6}",
    ) {
        let (name, text) = crate::embedded::files()[file];
        let at = at % text.len();
        let end = (at + length).min(text.len());
        if let (Some(before), Some(after)) = (text.get(..at), text.get(end..)) {
            match parse(name, &format!("{before}{with}{after}"), &[], &names()) {
                Ok(scenario) => drop(draw(&scenario, 7)),
                Err(error) => prop_assert!(error.to_string().starts_with("error: ")),
            }
        }
    }

    #[test]
    fn arbitrary_set_argument_never_panics(set in "[a-z.0-9-]{0,20}=?[-a-z0-9\"{}\\[\\]=.,%\n é]{0,12}") {
        let _ = parse(
            "x",
            &format!("{HEAD}[workload]\n"),
            &[set],
            &names(),
        ).map_err(|error| error.to_string());
    }
}
