//! Converts the engine's instrumentation events to the simulator's.

use synod_adapter::event::Event;
use synod_adapter::fact::{Fact, value_hash};
use synod_adapter::ids::Node;
use synod_adapter::membership::{Configuration, Member};
use synod_engine::fact::Fact as EngineFact;
use synod_engine::membership::{MemberId, Membership};

use super::ballot_pair;

/// Converts `fact` to the simulator's [`Fact`] or [`Event`], and appends it to the matching list.
#[inline(never)]
pub(super) fn convert(fact: EngineFact, facts: &mut Vec<Fact>, events: &mut Vec<Event>) {
    match fact {
        EngineFact::Recovered {
            promised,
            chosen_below,
            torn,
        } => facts.push(Fact::Recovered {
            promised: ballot_pair(promised),
            chosen_below: chosen_below.0,
            torn,
        }),
        EngineFact::Promised(ballot) => facts.push(Fact::Promised(ballot_pair(ballot))),
        EngineFact::Voted {
            slot,
            ballot,
            value,
        } => facts.push(Fact::Voted {
            slot: slot.0,
            ballot: ballot_pair(ballot),
            value: value_hash(&value.0),
        }),
        EngineFact::Campaigned(ballot) => facts.push(Fact::Campaigned(ballot_pair(ballot))),
        EngineFact::Led(ballot) => facts.push(Fact::Led(ballot_pair(ballot))),
        EngineFact::SteppedDown(ballot) => facts.push(Fact::SteppedDown(ballot_pair(ballot))),
        EngineFact::Chosen { slot, value } => facts.push(Fact::Chosen {
            slot: slot.0,
            value: value_hash(&value.0),
        }),
        EngineFact::Applied { slot, value, state } => facts.push(Fact::Applied {
            slot: slot.0,
            value: value_hash(&value.0),
            state,
        }),
        EngineFact::Installed { below, state } => facts.push(Fact::Installed {
            below: below.0,
            state,
        }),
        EngineFact::FellBack => facts.push(Fact::FellBack),
        EngineFact::Resumed => facts.push(Fact::Resumed),
        EngineFact::FoundDamage(file) => facts.push(Fact::FoundDamage(file)),
        EngineFact::Repairs { is_chosen } => facts.push(Fact::Repairs { is_chosen }),
        EngineFact::Repaired { ballot, below } => facts.push(Fact::Repaired {
            ballot: ballot_pair(ballot),
            below: below.0,
        }),
        EngineFact::Executed {
            place,
            session,
            sequence,
        } => facts.push(Fact::Executed {
            slot: place.slot.0,
            index: place.index,
            session: session.0,
            sequence: sequence.0,
        }),
        EngineFact::MembershipAdopted(membership) => events.push(Event::ConfigurationAdopted {
            configuration: configuration(&membership),
            first_slot: membership.first_slot.0,
        }),
        EngineFact::ChangeProposed(membership) => events.push(Event::ConfigurationProposed {
            configuration: configuration(&membership),
            slot: membership.first_slot.0.saturating_sub(1),
        }),
        EngineFact::TransferStarted(to) => events.push(Event::HandoverStarted { to: Node(to.0) }),
        EngineFact::TransferTimedOut => events.push(Event::HandoverTimedOut),
        EngineFact::StateVerified(below) => events.push(Event::StateVerified { below: below.0 }),
        EngineFact::StateDisputed(below) => events.push(Event::StateDisputed { below: below.0 }),
        EngineFact::StopRecovered(slot) => events.push(Event::StopRecovered { slot: slot.0 }),
        EngineFact::StopVoided(slot) => events.push(Event::StopVoided { slot: slot.0 }),
        EngineFact::Removed => events.push(Event::Removed),
        EngineFact::LeaseHeld { ballot, until } => events.push(Event::LeaseHeld {
            ballot: ballot_pair(ballot),
            until: until.0,
        }),
        EngineFact::LeaseEnded => events.push(Event::LeaseEnded),
        EngineFact::LeaseRead => events.push(Event::LeaseRead),
        EngineFact::PromiseWithheld(ballot) => events.push(Event::PromiseWithheld {
            ballot: ballot_pair(ballot),
        }),
        EngineFact::StateResumed(below) => events.push(Event::StateResumed { below: below.0 }),
    }
}

fn configuration(membership: &Membership) -> Configuration {
    let member = |id: &MemberId| Member::new(Node(id.node.0), id.generation.0.into());
    Configuration::new(
        membership.epoch,
        super::versions::of_membership(membership),
        membership.voters.iter().map(member).collect(),
        membership.learners.iter().map(member).collect(),
    )
}
