//! Values that are none: all of a file's are told at once, each in its place, and in our own words.

use std::collections::BTreeSet;

use toml::Value;

use super::*;
use crate::embedded;

/// What serde and the TOML crate call things.
const THEIRS: [&str; 12] = [
    "invalid type",
    "invalid value",
    "invalid length",
    "missing field",
    "unknown field",
    "unknown variant",
    ", expected",
    "struct ",
    "non-zero",
    "u8",
    "u32",
    "i64",
];

#[test]
fn all_that_is_wrong_is_told_at_once() {
    let body = "longer = 2.5
weight = -1
cluster = 5
[network]
loss = \"3ms\"
latency = \"2%\"
[clock]
offset = [\"1ms\", \"2\", \"3ms\"]
[workload]
operations = \"many\"
rate = \"5/s\"
think = \"1s\"
[nemesis]
every = \"1us\"
[[nemesis.fault]]
kill = { replicas = 1, boundary = \"sometime\" }
[[step]]
partition = { groups = [[\"r1\", \"x\"], [\"leader\", \"?\"]] }
[[step]]
kill = { pick = [\"r1\"] }
[[step]]
lose = { kind = [\"acept\", \"promise\"], nth = 0 }
[[step]]
restart = 1
[heal]
core = \"most\"
[checks]
milestones = [\"leader-chnged\", 5]
[end]
time = \"10ms\"
";
    let message = errors(body);
    let places = [
        ("x.toml:4:10", "without a fraction"),
        ("x.toml:5:10", "0 to 1,000"),
        ("x.toml:6:11", "write [cluster]"),
        ("x.toml:8:8", "units: %, ppm"),
        ("x.toml:9:11", "units: s, ms"),
        ("x.toml:11:18", "needs a unit"),
        ("x.toml:13:14", "`many` is not a number"),
        ("x.toml:14:8", "both `rate` and `think`"),
        ("x.toml:17:9", "at least 1ms apart"),
        ("x.toml:19:35", "is no value of `boundary`"),
        ("x.toml:21:32", "`x` is on no side"),
        ("x.toml:21:49", "`?` is on no side"),
        ("x.toml:23:10", "unknown key `pick`"),
        ("x.toml:25:18", "did you mean `accept`?"),
        ("x.toml:25:45", "`nth` counts from 1"),
        ("x.toml:27:11", "`restart` needs to know whom"),
        ("x.toml:29:8", "`most` is not a core"),
        ("x.toml:31:15", "did you mean `leader-changed`?"),
        ("x.toml:31:32", "the number `5` does not belong here"),
    ];
    for (place, part) in places {
        says(&message, &[place, part]);
    }
    // No more than that: nothing is said of what a wrong value would have made of the rest.
    let count = message.matches("error: ").count() + message.matches("warning: ").count();
    assert_eq!(count, places.len() + 1, "{message}");
    says(&message, &["the key `replicas` is missing"]);
}

/// Puts something in the stead of a value, and gives the whole document.
type Put<'a> = &'a dyn Fn(Value) -> Value;

/// Each place of a document, by the keys that lead there.
fn each_place(of: &Value, path: &str, found: &mut dyn FnMut(&str, Put<'_>)) {
    match of {
        Value::Table(table) => {
            for (key, inner) in table {
                each_place(inner, &format!("{path}.{key}"), &mut |path, put| {
                    found(path, &|other| {
                        let mut table = table.clone();
                        table.insert(key.clone(), put(other));
                        Value::Table(table)
                    });
                });
            }
        }
        Value::Array(list) => {
            for (at, inner) in list.iter().enumerate() {
                each_place(inner, path, &mut |path, put| {
                    found(path, &|other| {
                        let mut list = list.clone();
                        list[at] = put(other);
                        Value::Array(list)
                    });
                });
            }
        }
        _ => {}
    }
    found(path, &|other| other);
}

/// Every value of the library, replaced by everything that it is not: one for each way of keys that
/// leads to any.
#[test]
fn no_value_is_refused_in_the_words_of_others() {
    let wrongs = "v = ['', '5', '5ms', 'no', 5, -1, 0, 0.5, true, [], [5], {}, 99999999999, 2024-01-01, \
                  { pick = 1 }, { pick = [[]] }, '9..1']";
    let mut wrongs: toml::Table = wrongs.parse().expect("it is TOML");
    let wrongs = wrongs.remove("v").expect("it is there");
    let names = names();
    let (mut tried, mut refused) = (BTreeSet::new(), 0);
    for (name, text) in embedded::files() {
        let whole = Value::Table(text.parse().expect("the library is TOML"));
        each_place(&whole, "", &mut |path, put| {
            if !tried.insert(path.to_owned()) {
                return;
            }
            for wrong in wrongs.as_array().expect("it is a list") {
                let Value::Table(changed) = put(wrong.clone()) else {
                    continue;
                };
                let text = toml::to_string(&changed).expect("a document");
                let Err(error) = parse(name, &text, &[], &names) else {
                    continue;
                };
                refused += 1;
                for problem in error.problems() {
                    let wrong = &problem.wrong;
                    // Names of checks are ours, whatever they are.
                    let help = wrong.help.split("known: ").next().unwrap_or_default();
                    let said = format!("{} {} {help}", wrong.title, wrong.label);
                    for theirs in THEIRS {
                        assert!(!said.contains(theirs), "{name}: {said}\n{text}");
                    }
                    assert!(!wrong.help.is_empty(), "{said}\n{text}");
                }
            }
        });
    }
    assert!(refused > 1_000, "{refused}");
}

#[test]
fn what_can_never_do_anything_is_a_warning() {
    let step = |fault: &str| format!("[workload]\n[[step]]\n{fault}\n");
    for (fault, part) in [
        (
            "lose = { from = \"r1\", to = \"r1\" }",
            "a link from a replica to itself",
        ),
        (
            "delay = { from = \"leader\", to = \"leader\", by = \"1s\" }",
            "to itself",
        ),
        ("clog = { from = [\"r2\"], to = \"r2\" }", "to itself"),
        ("duplicate = { rate = \"0%\" }", "whose `rate` is zero"),
        (
            "sync-failure = { replicas = 1, rate = \"0%\" }",
            "whose `rate` is zero",
        ),
        ("slow-link = { by = \"0s\" }", "whose `by` is zero"),
        (
            "slow-disk = { replicas = 1, by = \"0ms\" }",
            "whose `by` is zero",
        ),
        (
            "bit-rot = { replicas = 1, files = \"lgo\" }",
            "its files begin with log-",
        ),
        (
            "kill = { replicas = 1, when = { between = [\"write\", \"sync\"], file = \"data\" } }",
            "no file of this engine begins with `data`",
        ),
        ("hold = \"0s\"\npause = 1", "ends when it begins"),
        (
            "partition = { groups = [[\"c1\"], [\"c2\"]] }",
            "a partition among clients",
        ),
        ("resume = \"all\"", "a `resume` where nothing pauses"),
    ] {
        says(&warnings(&step(fault)), &[part, "x.toml:6:"]);
    }
    for fault in [
        "lose = { from = \"r1\", to = [\"r1\", \"r2\"] }",
        "bit-rot = { replicas = 1, files = \"log\" }",
        "bit-rot = { replicas = 1, files = \"log-00000001\" }",
        "hold = \"0s\"\nkill = 1",
        "pause = \"r1\"\n[[step]]\nresume = \"r1\"",
    ] {
        good(&step(fault));
    }
    let strikes = "[workload]\n[repro]\nseed = 1\nstrikes = [{ event = 9, replica = 1, after = 0, \
                   by = \"kill\", keep = [";
    good(&format!("{strikes}\"log-00000002#7+\"] }}]\n"));
    says(
        &errors(&format!("{strikes}\"nonsense#1\"] }}]\n")),
        &[
            "no file of this engine begins with `nonsense`",
            "log-, promise-",
        ],
    );
    says(
        &errors(&format!("{strikes}\"log-00000002\"] }}]\n")),
        &["names nothing unsynced", "FILE#7"],
    );
}

#[test]
fn what_can_never_matter_is_reported() {
    for (lines, part) in [
        ("[engine]\nscrub = \"1ns\"", "read without a rest"),
        (
            "[checks]\nmilestones = [\"damage-found\"]\n[engine]\nscrub = \"0s\"",
            "warning: the milestone `damage-found` with scrub = 0",
        ),
        (
            "[[step]]\nrestart = \"all\"",
            "warning: a `restart` where nothing is ever down",
        ),
        (
            "[[step]]\nat = \"5s\"\npause = 1\n[[step]]\nat = \"2s..3s\"\nkill = 1",
            "warning: a step at 3s behind one at 5s",
        ),
    ] {
        reports(&format!("[workload]\n{lines}\n"), &[part]);
    }
    says(
        &warnings("[workload]\nclients = 2\nsticky = 3\n"),
        &["3 sticky clients in a workload of 2", "write at most 2"],
    );
    says(
        &errors("[workload]\nclients = 2\nidle = [\"c1\", \"c2\"]\n"),
        &["nobody asks anything"],
    );
    good("[workload]\nclients = 2\nsticky = 2\nidle = [\"c2\"]\n");
    good("[workload]\n[[step]]\nat = \"2s..5s\"\npause = 1\n[[step]]\nat = \"3s\"\nkill = 1\n");
}

#[test]
fn what_is_asked_can_be_done_in_time() {
    let of = |operations: &str, end: &str| {
        format!("[workload]\noperations = {operations}\nrate = \"1000000/s\"\n{end}")
    };
    says(
        &warnings(&of("10_000_000", "")),
        &[
            "10000000 operations do not fit in 5000000 events",
            "x.toml:5:14",
            "at most 2500000",
        ],
    );
    good(&of("10_000_000", "[end]\nevents = 20_000_000\n"));
    good(&of("2_500_000", ""));
}

#[test]
fn what_takes_no_time_is_reported() {
    for (line, help) in [
        ("[end]\ntime = \"0s\"", "warning: 0s is replaced by 1ms"),
        (
            "[heal]\nprogress-within = \"0s..10s\"",
            "warning: 0s is replaced by 1ms",
        ),
        (
            "[heal]\nfirst-answer-within = \"0s\"",
            "1ms or more for its first answer",
        ),
    ] {
        reports(&format!("[workload]\n{line}\n"), &[help, "x.toml:6:"]);
    }
}

#[test]
fn segments_are_whole_blocks() {
    says(
        &warnings("[workload]\n[engine]\nsegment = \"5000B\"\n"),
        &["a segment is a multiple of 4KiB", "\"8KiB\""],
    );
    says(
        &warnings("[workload]\n[engine]\nsegment-after-restart = \"4KiB..9KiB\"\n"),
        &["a segment is a multiple of 4KiB", "\"12KiB\""],
    );
    says(
        &errors("[workload]\n[engine]\nsegment = \"1KiB\"\n"),
        &["1KiB is out of bounds"],
    );
}

#[test]
fn values_are_as_large_as_is_said_or_capped() {
    let of =
        |size: &str| format!("[engine]\nsegment = \"4KiB\"\n[workload]\nvalue-size = \"{size}\"\n");
    for (size, bytes) in [("0B", 0), ("1024B", 1024), ("1500B", 1500), ("1792B", 1792)] {
        assert_eq!(draw(&good(&of(size)), 1).workload.value_size, bytes);
    }
    says(
        &warnings(&of("1000B..2KiB")),
        &["2KiB is replaced by 1792B", "x.toml:7:14", "half a segment"],
    );
    good("[workload]\nvalue-size = \"4KiB\"\n");
    says(
        &warnings("[workload]\nvalue-size = \"5KiB\"\n"),
        &["5KiB is replaced by 4KiB", "x.toml:5:14", "at most 4KiB"],
    );
}
