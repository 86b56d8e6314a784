//! The size of the page, its escaping and its statements. `xtask/browser` tests it in a browser.

use super::*;
use crate::line::ResultLine;
use crate::line::tests::line;
use crate::record::Verdict;
use crate::summary::ResourceUsage;
use crate::tally::Tally;

fn page_of(
    lines: impl Iterator<Item = ResultLine>,
    edit: impl FnOnce(&mut Overview<'_>),
) -> String {
    let (mut tally, mut series) = (Tally::new(), RunSeries::default());
    for line in lines {
        tally.add(&line);
        series.add(&line.record);
    }
    let summary = tally.finish(&BTreeMap::new(), ResourceUsage::default(), false);
    let mut overview = Overview::new(&summary, &series, "<b>title</b>");
    edit(&mut overview);
    overview.html()
}

#[test]
fn runs_full_of_markup_give_a_small_page_without_any() {
    assert_small_and_escaped(10);
}

#[test]
#[ignore = "long"]
fn a_hundred_thousand_runs_full_of_markup_give_a_small_page_without_any() {
    assert_small_and_escaped(100);
}

fn assert_small_and_escaped(thousands: u64) {
    let lines = (0..thousands * 1000).map(|seed| {
        let mut line = line("plain", seed);
        if seed % 50 < 2 {
            let letters = String::from_iter(
                (seed / 50)
                    .to_string()
                    .bytes()
                    .map(|it| char::from(it + 49)),
            );
            let evil = |name: &str| format!("{name}<b>\"'&").repeat(40);
            let record = &mut line.record;
            record.scenario = evil(&letters[..1]);
            record.fail(
                [Verdict::Safety, Verdict::Excused][seed as usize % 2],
                &evil(&letters),
                &evil(&letters),
            );
            record
                .faults
                .insert(evil(&letters[..letters.len().min(2)]), 1);
            record
                .milestones
                .insert(format!("sometimes:{}", evil(&letters[..1])), 1);
        }
        line
    });
    let page = page_of(lines, |overview| {
        let evil = "[[step]]\n<b>\"".to_owned();
        let files = FailureFiles {
            inner_check: None,
            assertion: None,
            needs: Some("It needs <b>".to_owned()),
            same_cause_as: None,
            replay: evil.clone(),
            shrunk: Some(evil.clone()),
            links: vec![("report", evil)],
        };
        overview
            .files
            .insert(overview.summary.failures[0].fingerprint.clone(), files);
    });
    assert!(page.len() < BYTES_MAX, "{} bytes", page.len());
    assert!(!page.contains("<b>") && !page.contains("\"'"));
    assert!(
        page.contains(&format!("{thousands},000 runs of &lt;b&gt;title"))
            && page.contains(" more are in ")
    );
}

#[test]
fn each_check_and_assertion_has_its_state() {
    let lines = (0..3).map(|seed| {
        let mut line = line("a", seed);
        let record = &mut line.record;
        record.checks = [("agreement", 2), ("lease", 0)]
            .map(|(name, times)| (name.to_owned(), times))
            .into();
        let assertions = [
            ("sometimes:rare", seed),
            ("sometimes:never", 0),
            ("always:true", 1),
            ("always:broken", 1),
        ];
        record.milestones = assertions
            .map(|(name, times)| (name.to_owned(), times))
            .into();
        if seed == 2 {
            record.fail(
                Verdict::Safety,
                "always",
                "r1 violated the assertion \"broken\": \"why\"",
            );
        }
        line
    });
    let page = page_of(lines, |overview| {
        overview.checks.insert(
            "votes".to_owned(),
            Availability::Unavailable("it is off".into()),
        );
        overview
            .checks
            .insert("terms".to_owned(), Availability::Counted);
    });
    for (name, state) in [
        ("agreement", "held"),
        ("always", "failed"),
        ("lease", "never-exercised"),
        ("terms", "never-exercised"),
        ("votes", "unavailable"),
        ("sometimes: rare", "held"),
        ("sometimes: never", "never-exercised"),
        ("always: true", "held"),
        ("always: broken", "failed"),
    ] {
        let row = format!("<tr><td><code>{name}</code></td><td><span class=\"tag ");
        assert_eq!(page.matches(&row).count(), 1, "{name}");
        assert!(page.contains(&(row + state)), "{name} is not {state}");
    }
    let (shown, folded) = page
        .split_once("<details><summary>1 check did not apply")
        .unwrap();
    assert!(shown.contains("<code>terms<") && folded.contains("<code>votes<"));
}

#[test]
fn more_seeds_help_only_while_coverage_grows() {
    for (runs, states, answer) in [
        (1000, 900, "Yes."),
        (1000, 400, "Little,"),
        (50, 5, "There are too few"),
    ] {
        let lines = (0..runs).map(|seed| {
            let mut line = line("a", seed);
            line.record.states = vec![seed as u32 % states];
            line
        });
        assert!(
            page_of(lines, |_| ()).contains(&format!("\"more-seeds\">{answer}")),
            "{answer}"
        );
    }
    assert!(page_of(std::iter::empty(), |_| ()).contains(">vacuous<"));
}
