//! A user's own state machine and workload. Each model-written bug of a bank must be found, shrunk and
//! blamed on the machine, and each bug of an engine on the engine.
//!
//! These tests have a program of their own, because a registered subject becomes the default.
#![expect(clippy::unwrap_used, reason = "a failed step fails the test")]

mod bank;
mod engines;
mod knobs;
mod registers;
mod server_store;
mod transactions;
mod upgrades;

use std::panic::{AssertUnwindSafe, catch_unwind};

use synod_cli::testing::{Tested, passes, suite_passes};
use synod_sim::workload::{Simulated, Workload};
use synod_sweep::settings::Settings;

use self::bank::{Bug, Customers, Modelled, Persistent};

/// The allocator of a harness. With the system's, these tests take longer.
#[global_allocator]
static ALLOCATOR: synod_sim::Allocator = synod_sim::Allocator;

fn settings_for(workload: impl Workload) -> Settings {
    Settings {
        subject: Some(Tested::name(&*Box::leak(Box::new(Simulated::new(
            workload,
        ))))),
        ..Settings::default()
    }
}

fn panic_message(test: impl FnOnce()) -> String {
    let panic = catch_unwind(AssertUnwindSafe(test)).expect_err("some run must fail");
    *panic.downcast().expect("the panic has a formatted message")
}

/// Returns the output of a failing `test!` of the default suite.
fn failure_with(settings: Settings, seeds: u64) -> String {
    let folder = tempfile::tempdir().unwrap();
    panic_message(|| suite_passes(folder.path().to_str().unwrap(), 0..seeds, settings))
}

#[track_caller]
fn assert_blamed(workload: impl Workload, words: &[&str]) {
    let output = failure_with(settings_for(workload), 5);
    let (summary, reproducer) = output.split_once("The shrunk reproducer:").expect(&output);
    for part in [&["`state-machine`", "the state machine"], words].concat() {
        assert!(summary.contains(part), "{part}: {output}");
    }
    let (_, writes) = summary.split_once("; writes: ").expect(&output);
    let is_short = !writes.lines().next().unwrap().contains("earlier");
    assert!(
        is_short || summary.contains("a read of the clock"),
        "{output}"
    );
    assert!(!reproducer.contains("[[step]]"), "{output}");
    assert!(output.contains("your program with `main!`"), "{output}");
}

/// Returns the output of a test of a scenario with these steps, if it fails.
fn run_script(settings: Settings, steps: &str) -> Option<String> {
    let folder = tempfile::tempdir().unwrap();
    let text = format!("format = 1\ntitle = \"A script\"\nwhy = \"A test.\"\n{steps}");
    std::fs::write(folder.path().join("script.toml"), text).unwrap();
    let test = || {
        passes(
            folder.path().to_str().unwrap(),
            "script.toml",
            0..2,
            settings,
        )
    };
    let panic = catch_unwind(AssertUnwindSafe(test)).err()?;
    Some(*panic.downcast().unwrap())
}

synod_sim::test!(
    correct_machine_passes,
    seeds = 0..40,
    workload = Customers::<{ Bug::NONE }>
);
// Seed 58 is inconclusive: the history of one audit exceeds the step budget of a model's search.
synod_sim::test!(
    correct_model_passes,
    seeds = 38..58,
    workload = Modelled::<{ Bug::NONE }>
);
synod_sim::test!(
    correct_commits_pass,
    seeds = 60..80,
    workload = Persistent::<{ Bug::NONE }>
);

#[test]
fn a_field_that_snapshot_and_digest_omit_shows_in_a_later_reply() {
    let words = [
        "a field were missing",
        "`transfer ",
        "returns `receipt 1` instead of `receipt 2`",
    ];
    assert_blamed(Customers::<{ Bug::OMITS_FIELD }>, &words);
}

#[test]
fn a_restore_that_merges_is_blamed() {
    assert_blamed(
        Customers::<{ Bug::MERGES }>,
        &["merges the snapshot", "`close "],
    );
}

#[test]
fn hash_order_is_blamed() {
    assert_blamed(
        Customers::<{ Bug::HASH_ORDER }>,
        &["`HashMap`", "the result of `accounts`"],
    );
}

#[test]
fn a_clock_of_seconds_is_blamed() {
    assert_blamed(
        Customers::<{ Bug::CLOCK }>,
        &["a read of the clock", "the result of `open "],
    );
}

#[test]
fn a_clone_that_shares_state_is_blamed() {
    assert_blamed(
        Customers::<{ Bug::SHARES }>,
        &["shares state", "[snapshot]"],
    );
}

#[test]
fn a_broken_invariant_is_blamed() {
    assert_blamed(
        Customers::<{ Bug::MINTS }>,
        &["its invariant: accounts hold"],
    );
}

#[test]
fn a_panic_is_blamed_with_its_operation_and_location() {
    let words = [
        "panicked in `apply` of `close ",
        "no such account",
        "bank.rs:",
    ];
    assert_blamed(Customers::<{ Bug::PANICS }>, &words);
}

#[test]
fn a_commit_that_is_not_atomic_is_blamed() {
    assert_blamed(
        Persistent::<{ Bug::TORN_COMMIT }>,
        &["its recovered commit", "[commit]"],
    );
}

#[test]
fn only_a_model_finds_a_consistently_wrong_result() {
    suite_passes(".", 0..5, settings_for(Customers::<{ Bug::OVERPAYS }>));
    let output = failure_with(settings_for(Modelled::<{ Bug::OVERPAYS }>), 10);
    assert!(
        output.contains("`linearizability`") && output.contains("for `close "),
        "{output}"
    );
}

#[test]
fn a_mistyped_operation_fails_the_sweep_of_its_folder() {
    let folder = tempfile::tempdir().unwrap();
    for operation in ["open", "rob"] {
        let text = format!(
            "format = 1\ntitle = \"A script\"\nwhy = \"A test.\"\n[[step]]\n\
             invoke = {{ client = \"c1\", op = \"write\", value = \"{operation} ann\" }}"
        );
        std::fs::write(folder.path().join(format!("{operation}.toml")), text).unwrap();
    }
    let settings = settings_for(Customers::<{ Bug::NONE }>);
    let output = panic_message(|| passes("", folder.path().to_str().unwrap(), 0..1, settings));
    assert!(output.contains("invokes `rob ann`"), "{output}");
}

#[test]
fn a_script_invokes_the_workloads_operations_and_expects_their_descriptions() {
    let script = |operation: &str, expected: &str| {
        let steps = format!(
            "[[step]]\ninvoke = {{ client = \"c1\", op = \"write\", value = \"open ann\" }}\n\
             [[step]]\nkill = \"leader\"\nhold = \"1s\"\n\
             [[step]]\ninvoke = {{ client = \"c1\", {operation}, expect = {{ value = '{expected}' }} }}\n"
        );
        run_script(settings_for(Customers::<{ Bug::NONE }>), &steps)
    };
    let read = "op = \"read\", value = \"accounts\"";
    assert_eq!(script(read, "ann=0"), None);
    for (operation, words) in [
        (read, "ended as ok with \"ann=0\""),
        (read, "c1 invokes `accounts`"),
        (
            "op = \"write\", value = \"rob ann\"",
            "invokes `rob ann`, which is not a write of",
        ),
        ("op = \"get\", key = \"k\"", "uses the key-value store"),
        ("op = \"get\"", "`get` needs a `key`"),
        ("op = \"read\", key = \"k\"", "take only `value`"),
    ] {
        let output = script(operation, "bob=0").expect(operation);
        assert!(output.contains(words), "{words}: {output}");
    }
    let write = "[[step]]\ninvoke = { client = \"c1\", op = \"write\", value = \"open ann\" }";
    let subject = Some("synod".to_owned());
    let output = run_script(
        Settings {
            subject,
            ..Settings::default()
        },
        write,
    )
    .unwrap();
    assert!(output.contains("`synod` has none"), "{output}");
}
