//! The description of a fault in the event log.

use std::fmt::{self, Display, Formatter};

use synod_adapter::assumptions::Clocks;
use synod_check::trace::event_record::{FaultIdentity, FaultStage};
use synod_scenario::fault::{Fault, Trigger};
use synod_scenario::internal::ObservedTrigger;
use synod_scenario::internal::is_file_pattern;
use synod_scenario::value::name;

use super::ActiveFault;
use crate::world::context::Context;
use crate::world::network::partition::between;
use crate::world::scheduled_event::Port;

impl ActiveFault {
    /// Traces that the fault has reached `stage`, in a cluster whose clocks stay within `clocks`.
    pub(in crate::world) fn trace(&self, ctx: &mut Context<'_>, stage: FaultStage, clocks: Clocks) {
        let cut = self.cuts.iter().flat_map(|(from, to)| [from, to]);
        let ends = self
            .ends
            .iter()
            .flat_map(|(from, to)| from.iter().chain(to));
        let linked = ends.chain(cut);
        let linked = linked.filter_map(|port| ctx.replica_at(*port));
        let targets = self.nodes.iter().copied().chain(linked);
        let identity = FaultIdentity::new(self.fault.kind(), self.number, targets);
        let description = FaultDescription {
            fault: self,
            replicas: ctx.replicas,
            clocks,
        };
        ctx.emit_fault(stage, &identity, format_args!("{description}"));
    }
}

/// The kind, targets and strength of a fault. The text is formatted only if an observer reads it.
struct FaultDescription<'a> {
    fault: &'a ActiveFault,
    replicas: u16,
    clocks: Clocks,
}

impl Display for FaultDescription<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let Self {
            fault: it,
            replicas,
            clocks,
        } = self;
        let list = |ports: &[Port]| list(ports, *replicas);
        let end = |ports: &[Port]| match ports {
            [] => " no replica".to_owned(),
            _ => list(ports),
        };
        let mut text = match &it.ends {
            Some((from, to)) => format!(" from{} to{}", end(from), end(to)),
            None if it.cuts.is_empty() && matches!(it.fault, Fault::Partition(..)) => {
                " of no link".to_owned()
            }
            None if it.cuts.is_empty() => list(&Port::of_replicas(&it.nodes)),
            None => sides(&it.cuts, *replicas),
        };
        if !matches!(it.fault, Fault::Before(..)) {
            text = (it.fault.definition().describe)(&it.fault.spec(), &text, *clocks);
        }
        write!(f, "{}{text}", it.fault.kind())?;
        match it.fault.trigger().map(Trigger::split_nth) {
            Some((trigger, 1)) => write!(f, " (trigger: {})", describe_trigger(&trigger)),
            Some((trigger, nth)) => {
                write!(f, " (trigger: {}, match {nth})", describe_trigger(&trigger))
            }
            None => Ok(()),
        }
    }
}

/// Describes the output that fires `trigger`.
fn describe_trigger(trigger: &Trigger) -> String {
    let files = |prefix: &str| match prefix {
        "" => String::new(),
        pattern if is_file_pattern(pattern) => format!(" of {pattern}"),
        prefix => format!(" of {prefix}*"),
    };
    if let Some(observed) = ObservedTrigger::of(trigger) {
        return match observed {
            ObservedTrigger::Sometimes(name) => format!("the assertion \"{name}\""),
            ObservedTrigger::Logs(pattern) => format!("logging \"{pattern}\""),
            ObservedTrigger::RareDiskOperation => "a rare disk operation".to_owned(),
            ObservedTrigger::RareLogLine => "a rare log line".to_owned(),
            ObservedTrigger::AckAfterDiskError => {
                "the first write-ack after a disk error".to_owned()
            }
        };
    }
    match trigger {
        Trigger::Send(kinds) if kinds.is_empty() => "sending any message".to_owned(),
        Trigger::Send(kinds) => format!("sending {}", kinds.join(" or ")),
        Trigger::Sync(prefix) => format!("between a write and the fsync{}", files(prefix)),
        Trigger::Disk(operation, prefix) => format!("disk {}{}", name(*operation), files(prefix)),
        Trigger::CompletesQuorum => "completes-quorum".to_owned(),
        Trigger::ChangeProposed | Trigger::ChangeApplied => name(trigger.clone()).to_owned(),
        Trigger::FirstAck => "first-ack after a change of leader".to_owned(),
    }
}

fn list(ports: &[Port], replicas: u16) -> String {
    let names = ports
        .iter()
        .map(|port| format!(" {}", port.endpoint(replicas)));
    names.collect()
}

/// Writes the sides of a partition, as in ` r1 | r2 r3`, or the cut links if it has no sides.
fn sides(cuts: &[(Port, Port)], replicas: u16) -> String {
    let is_cut = |from: Port, to: Port| cuts.contains(&(from, to));
    let mut ports: Vec<Port> = cuts.iter().flat_map(|(from, to)| [*from, *to]).collect();
    ports.sort_unstable();
    ports.dedup();
    let mut sides: Vec<Vec<Port>> = Vec::new();
    for port in ports {
        let together = |other: &Port| !is_cut(port, *other) && !is_cut(*other, port);
        match sides.iter_mut().find(|side| side.iter().all(together)) {
            Some(side) => side.push(port),
            None => sides.push(vec![port]),
        }
    }
    let between = between(&sides, u8::try_from(replicas).expect("at most 9 replicas"));
    if between.len() == cuts.len() && between.iter().all(|(from, to)| is_cut(*from, *to)) {
        let sides: Vec<_> = sides.iter().map(|side| list(side, replicas)).collect();
        return sides.join(" |");
    }
    let links = cuts.iter().map(|(from, to)| {
        let [from, to] = [from, to].map(|port| port.endpoint(replicas));
        format!(" {from} to {to}")
    });
    links.collect::<Vec<_>>().join(",")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_partition_has_its_sides_and_other_cuts_their_links() {
        let told = |cuts: &[(u16, u16)]| {
            let cuts = cuts.iter().map(|(from, to)| (Port(*from), Port(*to)));
            sides(&cuts.collect::<Vec<_>>(), 3)
        };
        let both = |pairs: &[(u16, u16)]| -> Vec<_> {
            let ways = pairs.iter().flat_map(|(a, b)| [(*a, *b), (*b, *a)]);
            ways.collect()
        };
        assert_eq!(told(&both(&[(0, 1), (0, 2)])), " r1 | r2 r3");
        let with_clients = both(&[(0, 1), (0, 2), (0, 4), (3, 1), (3, 2)]);
        assert_eq!(told(&with_clients), " r1 c1 | r2 r3 c2");
        assert_eq!(told(&[(0, 1), (0, 2)]), " r1 to r2, r1 to r3");
    }
}
