//! Tests of the repair status that a host can query.

use super::*;
use crate::io::Halt;

#[test]
fn node_reports_the_corruption_until_the_repair_ends() {
    let mut host = Host::new(config(1, 3), FullProbe::new(None));
    host.boot();
    assert_eq!(host.node.repairs(), None);
    let mut files = host.disk.image().into_iter().map(|(name, _)| name);
    let log = files.find(|name| name.as_str().starts_with("log-"));
    host.disk
        .corrupt(log.expect("each boot creates a segment"), 100);
    host.cut_power(FullProbe::new(None));
    host.boot();
    let header = Halt::LogDamaged {
        segment: 1,
        sector: 0,
    };
    assert_eq!(host.node.repairs(), Some(header));
    let ballot = Ballot {
        round: 1,
        node: NodeId(0),
    };
    let above = Message::Heartbeat {
        ballot,
        round: 1,
        chosen_below: Slot(0),
        reported_below: Slot(0),
    };
    deliver(&mut host, 0, &above);
    for _ in 0..100 {
        host.advance();
    }
    assert_eq!(host.node.repairs(), None, "the repair has ended");
}
