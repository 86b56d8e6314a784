//! Fuzzes the history readers and checkers: any input gives an error or a verdict, never a panic.
//! The tests use the same entry points as the targets in `fuzz/`.
//!
//! For a longer run, set the number of inputs:
//!
//! ```text
//! SYNOD_FUZZ_INPUTS=5000000 cargo test --release --test integration evolving_corpus -- --nocapture
//! ```

use std::fs;
use std::path::Path;

use proptest::prelude::*;
use synod_linearizability::checker::budget::Budget;
use synod_linearizability::checker::check::{Verdict, check};
use synod_linearizability::checker::explanation::{explain, text};
use synod_linearizability::checker::models::check_model;
use synod_linearizability::history::input::{
    BuiltinModel, Format, HistoryReader, ReadOptions, read,
};
use synod_linearizability::history::jsonl;
use synod_reports::page::html::html;
use synod_sweep::page::history::of_history;

use crate::mutation::{mutate, mutation};

/// The tokens that mutations insert.
const PIECES: &[&str] = &[
    "null",
    "nil",
    "[",
    "]",
    "{",
    "}",
    "\"",
    "\\",
    "\\u",
    "#",
    "#_",
    "#:a",
    "#\"",
    "#<",
    "^",
    "/*",
    "\u{1b}[",
    "\r",
    "ö",
    ":",
    ",",
    "-",
    "99999999999999999999",
    "1e400",
    "0.1",
    "\n",
];

const BUDGET: Budget = Budget {
    steps: 20_000,
    bytes: 1 << 18,
};

fn read_and_check(bytes: &[u8]) {
    for data_type in [
        BuiltinModel::Mutex,
        BuiltinModel::Set,
        BuiltinModel::Queue,
        BuiltinModel::MultiRegister,
        BuiltinModel::Counter,
    ] {
        let mut reader = HistoryReader::new(ReadOptions::new(data_type));
        if let Ok(loaded) = reader.read(bytes).and_then(|()| reader.finish())
            && let (_, Some(why)) = check_model(&loaded.history, data_type, BUDGET)
        {
            assert!(!text::explanation(&loaded.history, &why).is_empty());
        }
    }
    for format in [Format::Auto, Format::Synod, Format::Jepsen] {
        for model in [BuiltinModel::Register, BuiltinModel::KeyValue] {
            let Ok(history) = read(bytes, format, model) else {
                continue;
            };
            let report = check(&history, BUDGET);
            if let Verdict::NotLinearizable { key } = report.verdict
                && let Some(why) = explain(&history, key, BUDGET)
            {
                assert!(
                    !text::explanation(&history, &why).is_empty()
                        && html(&of_history("any", "any", &history, Some(&why)))
                            .ends_with("</html>\n")
                );
            }
            let mut written = Vec::new();
            jsonl::write(&history, &mut written).expect("writing to a vector cannot fail");
        }
    }
}

/// Returns the files under `tests/histories` that are smaller than 4 KiB.
fn seeds() -> Vec<Vec<u8>> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/histories");
    let mut files: Vec<_> = ["linearizable", "not-linearizable", "invalid"]
        .iter()
        .flat_map(|verdict| fs::read_dir(folder.join(verdict)).expect("the folder exists"))
        .map(|entry| entry.expect("the path is readable").path())
        .collect();
    files.sort();
    let seeds: Vec<Vec<u8>> = files
        .iter()
        .map(|file| fs::read(file).expect("the path is readable"))
        .filter(|bytes| bytes.len() < 4096)
        .collect();
    assert!(seeds.len() > 30);
    seeds
}

#[test]
#[ignore = "long"]
fn mutated_histories_never_panic() {
    let seeds = seeds();
    let mut runner = proptest::test_runner::TestRunner::new(ProptestConfig {
        failure_persistence: None,
        ..ProptestConfig::with_cases(20_000)
    });
    let inputs = (
        any::<prop::sample::Index>(),
        prop::collection::vec(mutation(PIECES), 0..6),
    );
    let tried = runner.run(&inputs, |(seed, mutations)| {
        let bytes = mutations
            .iter()
            .fold(seeds[seed.index(seeds.len())].clone(), mutate);
        read_and_check(&bytes);
        Ok(())
    });
    if let Err(error) = tried {
        panic!("{error}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig {
        failure_persistence: None,
        ..ProptestConfig::with_cases(10_000)
    })]

    #[test]
    fn arbitrary_bytes_never_panic(bytes in prop::collection::vec(any::<u8>(), 0..200)) {
        read_and_check(&bytes);
    }

    #[test]
    #[ignore = "long"]
    fn arbitrary_edn_tokens_never_panic(
        text in r##"(INFO jepsen - )?[0-3]? ?(:(invoke|ok|fail|info|read|write|cas|nil)|[\[\]{}()"#_\\;,]|[0-9]{1,3}|nil|[ \n]){0,40}"##,
    ) {
        read_and_check(text.as_bytes());
    }
}

#[expect(
    clippy::disallowed_methods,
    reason = "the variables configure the test, not a simulation"
)]
fn env_number(name: &str) -> Option<u64> {
    std::env::var(name).ok()?.parse().ok()
}

/// A mutated input that still parses joins the corpus, so mutations accumulate.
#[test]
fn evolving_corpus_never_panics() {
    use rand_chacha::ChaCha8Rng;
    use rand_chacha::rand_core::{Rng, SeedableRng};

    const TOKENS: &str = "null nil [ ] { } ( ) \" \\ \\u # #_ ## #{ : , - ; 0 7 1e400 0.1 \
                          99999999999999999999 \n \r\n \t :ok :fail :info :invoke :read :write \
                          :cas :append :delete :get :put :key :value :process :nemesis :time \
                          :index :slot :error :mismatch :saw \"time\": \"slot\": \"index\": \
                          \"saw\": \"mismatch\":true, \"type\":\"info\", \"process\": \"key\": \
                          [null,1] 18446744073709551615 281474976710655 65535";
    let inputs = env_number("SYNOD_FUZZ_INPUTS").unwrap_or(5_000);
    let mut rng = ChaCha8Rng::seed_from_u64(env_number("SYNOD_FUZZ_SEED").unwrap_or(0));
    let mut below = |count: usize| {
        usize::try_from(rng.next_u64() % count.max(1) as u64).expect("the bound is a usize")
    };
    let tokens: Vec<&str> = TOKENS
        .split(' ')
        .filter(|token| !token.is_empty())
        .collect();
    let mut pool = seeds();
    let kept = pool.len();
    let mut histories = 0u64;
    for _ in 0..inputs {
        let mut bytes = pool[below(pool.len())].clone();
        for _ in 0..1 + below(4) {
            let (from, to) = (below(bytes.len() + 1), below(bytes.len() + 1));
            let (from, to) = (from.min(to), from.max(to));
            let mut lines: Vec<Vec<u8>> = bytes
                .split_inclusive(|byte| *byte == b'\n')
                .map(<[u8]>::to_vec)
                .collect();
            let (one, other) = (below(lines.len()), below(lines.len()));
            match below(9) {
                0 => _ = bytes.splice(from..from, tokens[below(tokens.len())].bytes()),
                1 => _ = bytes.splice(from..to.min(from + 8), tokens[below(tokens.len())].bytes()),
                2 if from < bytes.len() => {
                    bytes[from] = u8::try_from(below(256)).expect("the bound is 256")
                }
                3 => _ = bytes.drain(from..to.min(from + 1 + below(16))),
                4 if !lines.is_empty() => {
                    lines.swap(one, other);
                    bytes = lines.concat();
                }
                5 if !lines.is_empty() => {
                    lines.insert(other, lines[one].clone());
                    bytes = lines.concat();
                }
                6 if !lines.is_empty() => {
                    lines.remove(one);
                    bytes = lines.concat();
                }
                7 => bytes.extend_from_slice(&pool[below(kept)]),
                // Change one digit, and so a value, a time or a process.
                _ => {
                    let digits: Vec<usize> = (0..bytes.len())
                        .filter(|at| bytes[*at].is_ascii_digit())
                        .collect();
                    if !digits.is_empty() {
                        bytes[digits[below(digits.len())]] =
                            b'0' + u8::try_from(below(10)).expect("a digit");
                    }
                }
            }
        }
        bytes.truncate(8192);
        read_and_check(&bytes);
        if [BuiltinModel::Register, BuiltinModel::KeyValue]
            .iter()
            .any(|model| read(&bytes[..], Format::Auto, *model).is_ok())
        {
            histories += 1;
            let at = kept + below(1000);
            if at < pool.len() {
                pool[at] = bytes
            } else {
                pool.push(bytes)
            }
        }
    }
    eprintln!("{inputs} inputs, {histories} of them valid histories");
    assert!(histories > 0);
}
