//! Derives the intervals of a run: leaderships, candidacies, downtimes, pauses and faults.

use std::collections::BTreeMap;

use synod_adapter::fact::{BallotPair, Fact};
use synod_adapter::ids::Node;
use synod_check::shown_ballot;
use synod_check::trace::fault::FaultIdentity;
use synod_check::trace::spacetime::{Row, RowKind};
use synod_reports::page::model::{EventPosition, Span, SpanKind};

/// Returns the spans of a run, ordered by their start. A span that is still open extends to `end`.
/// `fault_of` identifies the fault of a row.
pub(super) fn spans_of<'a>(
    rows: impl Iterator<Item = &'a Row>,
    fault_of: &dyn Fn(&Row) -> Option<FaultIdentity>,
    end: EventPosition,
) -> Vec<Span> {
    let mut spans = Spans::default();
    rows.for_each(|row| spans.on(row, fault_of));
    for (at, _) in spans.open {
        spans.all[at].to = end;
    }
    spans.all
}

#[derive(Default)]
struct Spans {
    all: Vec<Span>,
    /// The spans that have not ended, as an index into `all` and the affected lanes.
    open: Vec<(usize, Vec<u16>)>,
    /// The fault of each open fault span, by its index in `all`.
    faults: BTreeMap<usize, FaultIdentity>,
    /// The ballot of each replica's latest campaign.
    campaigns: BTreeMap<Node, BallotPair>,
}

impl Spans {
    fn on(&mut self, row: &Row, fault_of: &dyn Fn(&Row) -> Option<FaultIdentity>) {
        let at = super::rows::at(row.stamp);
        let lane = |node: &Node| vec![u16::from(node.0)];
        match &row.what {
            RowKind::Leads(node, ballot) => {
                // A previous leader may still consider itself leader, so its span stays open. A
                // candidate with a lower ballot has lost.
                let lost = |(other, own): (&Node, &BallotPair)| (own < ballot).then_some(*other);
                let lost: Vec<Node> = self.campaigns.iter().filter_map(lost).collect();
                for other in lost {
                    self.give_up(at, other);
                }
                self.end(at, &lane(node), &[SpanKind::Leads, SpanKind::Campaigns]);
                let name = shown_ballot(*ballot).unwrap_or_default();
                self.begin(SpanKind::Leads, name, at, lane(node));
            }
            RowKind::Fact(node, Fact::Promised(ballot))
                if self.campaigns.get(node).is_some_and(|own| own < ballot) =>
            {
                self.give_up(at, *node);
            }
            RowKind::Campaigns(node, ballot) => {
                self.campaigns.insert(*node, *ballot);
                self.end(at, &lane(node), &[SpanKind::Leads, SpanKind::Campaigns]);
                let name = shown_ballot(*ballot).unwrap_or_default();
                self.begin(SpanKind::Campaigns, name, at, lane(node));
            }
            RowKind::Fact(node, Fact::SteppedDown(_)) => {
                self.end(at, &lane(node), &[SpanKind::Leads, SpanKind::Campaigns]);
            }
            RowKind::Boot(node, _) => self.end(at, &lane(node), &[SpanKind::Down]),
            RowKind::Exited(node) => self.down("stopped", at, lane(node)),
            RowKind::Killed(node) => self.down("killed", at, lane(node)),
            RowKind::PowerLost(node) => self.down("power lost", at, lane(node)),
            RowKind::Halted(node, _) => self.down("halted", at, lane(node)),
            RowKind::Paused(node) => self.begin(SpanKind::Paused, String::new(), at, lane(node)),
            RowKind::Resumed(node) => self.end(at, &lane(node), &[SpanKind::Paused]),
            RowKind::FaultBegins(text) | RowKind::FaultHappens(text) | RowKind::FaultEnds(text) => {
                let Some(fault) = fault_of(row) else { return };
                if let RowKind::FaultEnds(_) = row.what {
                    return self.end_fault(at, &fault);
                }
                let lanes = fault.replicas().map(|node| node.0.into()).collect();
                // The description is the subject of a sentence, and may end with a clause's comma.
                let name = text.trim_end_matches(',').to_owned();
                self.begin(SpanKind::Fault, name, at, lanes);
                if let RowKind::FaultHappens(_) = row.what {
                    self.open.pop();
                } else {
                    self.faults.insert(self.all.len() - 1, fault);
                }
            }
            _ => {}
        }
    }

    /// Ends the candidacy of `node`.
    fn give_up(&mut self, at: EventPosition, node: Node) {
        self.campaigns.remove(&node);
        self.end(at, &[u16::from(node.0)], &[SpanKind::Campaigns]);
    }

    fn begin(&mut self, sort: SpanKind, name: String, from: EventPosition, lanes: Vec<u16>) {
        self.open.push((self.all.len(), lanes.clone()));
        self.all.push(Span {
            sort,
            name,
            from,
            to: from,
            lanes,
        });
    }

    fn down(&mut self, name: &str, at: EventPosition, lanes: Vec<u16>) {
        let all = [
            SpanKind::Leads,
            SpanKind::Campaigns,
            SpanKind::Paused,
            SpanKind::Down,
        ];
        self.end(at, &lanes, &all);
        self.begin(SpanKind::Down, name.to_owned(), at, lanes);
    }

    fn end(&mut self, at: EventPosition, lanes: &[u16], sorts: &[SpanKind]) {
        let all = &mut self.all;
        self.open.retain(|(span, of)| {
            let ends = of == lanes && sorts.contains(&all[*span].sort);
            if ends {
                all[*span].to = at;
            }
            !ends
        });
    }

    /// Ends the oldest matching fault.
    fn end_fault(&mut self, at: EventPosition, fault: &FaultIdentity) {
        let found = self
            .open
            .iter()
            .position(|(span, _)| self.faults.get(span) == Some(fault));
        if let Some(place) = found {
            let (span, _) = self.open.remove(place);
            self.faults.remove(&span);
            self.all[span].to = at;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_adapter::time::Instant;
    use synod_check::trace::event::Stamp;

    #[test]
    fn spans_end_at_their_closing_event_or_with_the_run() {
        let node = Node(1);
        let whats = [
            RowKind::Campaigns(Node(2), (2, 2)),
            RowKind::Campaigns(node, (3, 1)),
            RowKind::Leads(node, (3, 1)),
            RowKind::FaultBegins("partition r1 r3".into()),
            RowKind::Killed(node),
            RowKind::FaultEnds("partition r1 r3".into()),
            RowKind::Boot(node, 2),
            RowKind::Paused(node),
            RowKind::FaultHappens("bit-rot r2".into()),
        ];
        let rows: Vec<Row> = (0..)
            .zip(whats)
            .map(|(number, what)| Row {
                stamp: Stamp {
                    time: Instant(number),
                    number,
                },
                what,
            })
            .collect();
        let end = EventPosition {
            number: 99,
            time: 99,
        };
        let fault_of = |row: &Row| {
            let (name, replicas): (_, &[u8]) = match row.what {
                RowKind::FaultHappens(_) => ("bit-rot", &[1]),
                _ => ("partition", &[0, 2]),
            };
            let number = synod_adapter::ids::FaultNumber::NONE;
            Some(FaultIdentity::new(
                name,
                number,
                replicas.iter().copied().map(Node),
            ))
        };
        let actual: Vec<_> = spans_of(rows.iter(), &fault_of, end)
            .into_iter()
            .map(|it| (it.sort, it.name, it.from.number, it.to.number, it.lanes))
            .collect();
        let one = |sort, name: &str, from, to, lanes: &[u16]| {
            (sort, name.to_owned(), from, to, lanes.to_vec())
        };
        assert_eq!(
            actual,
            [
                one(SpanKind::Campaigns, "2.r3", 0, 2, &[2]),
                one(SpanKind::Campaigns, "3.r2", 1, 2, &[1]),
                one(SpanKind::Leads, "3.r2", 2, 4, &[1]),
                one(SpanKind::Fault, "partition r1 r3", 3, 5, &[0, 2]),
                one(SpanKind::Down, "killed", 4, 6, &[1]),
                one(SpanKind::Paused, "", 7, 99, &[1]),
                one(SpanKind::Fault, "bit-rot r2", 8, 8, &[1]),
            ]
        );
    }
}
