//! Tests of the repair status that a host can query.

use super::*;
use crate::io::Halt;

#[test]
fn node_reports_the_corruption_until_the_repair_ends() {
    let mut host = Host::booted(config(1, 3), FullProbe::new(None));
    assert_eq!(host.node.repairs(), None);
    host.disk.corrupt(host.disk.names("log-")[0], 100);
    host.cut_power(FullProbe::new(None));
    host.boot();
    let header = Halt::LogDamaged {
        segment: 1,
        sector: 0,
    };
    assert_eq!(host.node.repairs(), Some(header));
    let above = heartbeat(ballot(1, 0), Slot(0));
    deliver(&mut host, 0, &above);
    host.advance_times(100);
    assert_eq!(host.node.repairs(), None, "the repair has ended");
}
