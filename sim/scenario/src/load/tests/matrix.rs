//! Tests of the `[matrix]` section.

use crate::test_names::names;

use super::{HEAD, assert_contains, errors};
use crate::load::parse_all;
use crate::model::Scenario;
use crate::plan::draw::draw;

fn cells(body: &str, sets: &[&str]) -> Vec<Scenario> {
    let sets: Vec<String> = sets.iter().map(|set| (*set).to_owned()).collect();
    let text = format!("{HEAD}[workload]\n{body}");
    let found = parse_all("x", &text, &sets, &names()).unwrap_or_else(|error| panic!("{error}"));
    found.into_iter().map(|loaded| loaded.scenario).collect()
}

const TWO: &str = "[matrix]\ncluster.replicas = [3, 5]\n\"disk.sync\" = [\"1ms\", { shape = \
                   \"exponential\", mean = \"2ms\", max = \"9ms\" }]\n";

fn named(cells: &[Scenario]) -> Vec<&str> {
    cells.iter().map(|cell| cell.name.as_str()).collect()
}

#[test]
fn each_combination_becomes_a_scenario() {
    let found = cells(TWO, &[]);
    let expected = [
        "x@cluster.replicas=3,disk.sync=1ms",
        "x@cluster.replicas=3,disk.sync=no2",
        "x@cluster.replicas=5,disk.sync=1ms",
        "x@cluster.replicas=5,disk.sync=no2",
    ];
    assert_eq!(named(&found), expected);
    let plans: Vec<_> = found.iter().map(|cell| draw(cell, 1)).collect();
    let replicas = plans.iter().map(|plan| plan.cluster.replicas);
    assert_eq!(replicas.collect::<Vec<_>>(), [3, 3, 5, 5]);
    assert_eq!(plans[0].disk.sync, plans[2].disk.sync);
    assert_ne!(plans[0].disk.sync, plans[1].disk.sync);
}

#[test]
fn set_argument_applies_to_every_cell() {
    let found = cells(TWO, &["cluster.replicas=7"]);
    assert_eq!(named(&found), ["x@disk.sync=1ms", "x@disk.sync=no2"]);
    assert!(found.iter().all(|cell| cell.replicas().min() == 7));
}

#[test]
fn cell_name_has_no_path_separator() {
    let found = cells("[matrix]\nworkload.rate = [\"40/s\", \"100 /s\"]\n", &[]);
    assert_eq!(
        named(&found),
        ["x@workload.rate=40-s", "x@workload.rate=100-s"]
    );
}

#[test]
fn invalid_matrix_is_reported() {
    assert_contains(
        &errors("[workload]\n[matrix]\ncluster.replicas = [3, 50]\n"),
        &["50", "a cluster has 1 to 9 replicas"],
    );
    assert_contains(
        &errors("[workload]\n[matrix]\ncluster.replica = [3]\n"),
        &["unknown key `replica`", "did you mean `replicas`?"],
    );
    assert_contains(
        &errors("[workload]\n[matrix]\ncluster.replicas = 3\n"),
        &["not a list of values", "`cluster.replicas = [3, 5]`"],
    );
    assert_contains(
        &errors("[workload]\n[matrix]\ncluster.replicas = [3, 1]\n[[step]]\nkill = \"r2\"\n"),
        &[
            "there is no replica `r2`",
            "the matrix cell cluster.replicas=1 is invalid",
        ],
    );
    assert_contains(
        &errors("[workload]\n[matrix]\nengine.batch = [2, \"2\"]\n"),
        &["`2` is listed twice"],
    );
    assert_contains(
        &errors("[workload]\n[matrix]\ntitle = [\"a\", \"b\"]\n"),
        &["a matrix cannot vary `title`"],
    );
    assert_contains(
        &errors("matrix = 3\n[workload]\n"),
        &["not a list of values"],
    );
    let many: Vec<String> = (0..17).map(|value| value.to_string()).collect();
    let many = many.join(", ");
    let body = format!("[workload]\n[matrix]\nengine.window = [{many}]\nengine.batch = [{many}]\n");
    assert_contains(&errors(&body), &["more than 256 combinations"]);
}
