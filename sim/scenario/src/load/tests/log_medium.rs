//! The keys that select the medium of the log.

use std::collections::BTreeSet;

use super::*;

#[test]
fn ring_is_rounded_up_and_survives_in_a_reproducer() {
    let body = "[workload]\n[engine]\nlog = { pick = [\"files\", \"pmem\"] }\nring = \"5KiB\"\n";
    let (mut found, warnings) = load_with_rendered_warnings(body);
    assert_contains(&warnings, &["5KiB is replaced by 8KiB"]);
    let scenario = found.remove(0).scenario;
    let rings = (0..16).map(|seed| {
        let plan = draw(&scenario, seed);
        assert_eq!(reproduced(&plan).cluster, plan.cluster);
        plan.cluster.knobs.ring
    });
    assert_eq!(rings.collect::<BTreeSet<_>>(), [None, Some(8192)].into());
}
