//! Fuzzes the JSON history reader, the checker and the HTML report: no input may cause a panic.
//!
//! Run `cargo +nightly fuzz run history_synod` in `sim/`.

#![no_main]

use libfuzzer_sys::fuzz_target;
use synod_linearizability::checker::budget::Budget;
use synod_linearizability::checker::check::{Verdict, check};
use synod_linearizability::checker::explanation::explain;
use synod_linearizability::history::input::{BuiltinModel, Format, read};
use synod_reports::page::html::html;
use synod_sweep::page::history::of_history;

fuzz_target!(|bytes: &[u8]| {
    let budget = Budget {
        steps: 50_000,
        bytes: 1 << 18,
    };
    for model in [BuiltinModel::Register, BuiltinModel::KeyValue] {
        let Ok(history) = read(bytes, Format::Synod, model) else {
            continue;
        };
        if let Verdict::NotLinearizable { key } = check(&history, budget).verdict
            && let Some(why) = explain(&history, key, budget)
        {
            std::hint::black_box(html(&of_history(
                "a history",
                "not-linearizable",
                &history,
                Some(&why),
            )));
        }
    }
});
