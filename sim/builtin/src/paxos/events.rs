//! Converts the engine's instrumentation events to the simulator's.

use synod_adapter::event::Event;
use synod_adapter::ids::Node;
use synod_adapter::membership::{Configuration, Member};
use synod_engine::event::Event as EngineEvent;
use synod_engine::membership::{MemberId, Membership};

/// Converts an event, or returns `None` if the simulator has no use for it.
pub(super) fn from_engine_event(event: EngineEvent) -> Option<Event> {
    Some(match event {
        EngineEvent::MembershipAdopted(membership) => Event::ConfigurationAdopted {
            configuration: configuration(&membership),
            first_slot: membership.first_slot.0,
        },
        EngineEvent::ChangeProposed(membership) => Event::ConfigurationProposed {
            configuration: configuration(&membership),
            slot: membership.first_slot.0.saturating_sub(1),
        },
        EngineEvent::TransferStarted(to) => Event::HandoverStarted { to: Node(to.0) },
        EngineEvent::TransferTimedOut => Event::HandoverTimedOut,
        EngineEvent::StateVerified(below) => Event::StateVerified { below: below.0 },
        EngineEvent::StateDisputed(below) => Event::StateDisputed { below: below.0 },
        EngineEvent::StopRecovered(slot) => Event::StopRecovered { slot: slot.0 },
        EngineEvent::StopVoided(slot) => Event::StopVoided { slot: slot.0 },
        EngineEvent::Removed => Event::Removed,
        EngineEvent::LeaseHeld { ballot, until } => Event::LeaseHeld {
            ballot: super::ballot_pair(ballot),
            until: until.0,
        },
        EngineEvent::LeaseEnded => Event::LeaseEnded,
        EngineEvent::LeaseRead => Event::LeaseRead,
        EngineEvent::PromiseWithheld(ballot) => Event::PromiseWithheld {
            ballot: super::ballot_pair(ballot),
        },
        EngineEvent::StateResumed(below) => Event::StateResumed { below: below.0 },
        _ => return None,
    })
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
