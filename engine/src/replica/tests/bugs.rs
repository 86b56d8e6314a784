//! Tests that injected bugs which simulations rarely or never trigger behave as described.

use super::*;
use crate::codec::command::BatchBuilder;
use crate::ids::{Incarnation, Origin, Sequence, SessionId};

/// A higher ballot in the same round as `BALLOT`.
const RIVAL: Ballot = ballot(1, 2);

const fn origin(node: u8, client: u64) -> Origin {
    Origin {
        node: NodeId(node),
        incarnation: Incarnation(0),
        client: ClientAddr(client),
    }
}

#[test]
fn heartbeat_at_a_lower_ballot_of_the_same_round_is_rejected() {
    let refused = |bug| {
        let (mut replica, mut fx) = replica(bug);
        replica.core.probe = FullProbe::without_assertions(bug);
        promise(&mut replica.core, RIVAL);
        let lower = Ballot::ZERO.next_for(NodeId(1));
        replica.on_heartbeat(NOW, NodeId(1), lower, 1, (Slot(0), Slot(0)), &mut fx);
        matches!(
            fx.sends[..],
            [(Destination::One(NodeId(1)), Message::Reject { .. })]
        )
    };
    assert!(refused(None));
    assert!(!refused(Some(Bug::HeartbeatComparesRoundOnly)));
}

#[test]
fn lagging_candidate_gets_a_promise() {
    let promised = |bug| {
        let (mut replica, mut fx) = replica(bug);
        replica.core.learner.resume(Slot(3), &mut ());
        replica.on_prepare(NOW, NodeId(2), RIVAL, Slot(2), &mut fx);
        fx.promise
    };
    assert_eq!(promised(None), Some(RIVAL));
    assert_eq!(promised(Some(Bug::ConstrainedElectionRefused)), None);
}

#[test]
fn refused_pre_vote_raises_the_next_ballot() {
    let seen = |bug| {
        let (mut replica, mut fx) = replica(bug);
        replica.on_pre_vote_reply(NOW, NodeId(2), BALLOT, false, (RIVAL, Slot(0)), &mut fx);
        replica.ballots.highest()
    };
    assert_eq!(seen(None), RIVAL);
    assert_eq!(seen(Some(Bug::RefusalTeachesNoBallot)), Ballot::ZERO);
}

#[test]
fn retry_of_a_request_from_an_earlier_ballot_is_proposed() {
    let proposed = |bug| {
        let (mut replica, mut fx) = leader(bug, Slot(0));
        let (session, sequence) = (SessionId(1), Sequence(0));
        let id = RequestId::Numbered(session, sequence);
        let client = ClientAddr(1);
        replica
            .commands
            .insert(RequestKey::of(id, client), client, Ballot::ZERO);
        let request = write_request(session, sequence.0, &[]);
        replica.on_request(CLOCKS, ClientAddr(1), request, &mut fx);
        !fx.sends.is_empty()
    };
    assert!(proposed(None));
    assert!(!proposed(Some(Bug::RetryThoughtUnderWay)));
}

#[test]
fn half_of_the_replicas_are_not_a_quorum() {
    let chosen = |bug| {
        let config = Config::new(ClusterId(1), NodeId(0), 4);
        let (recovered, fx) = (Recovered::default(), &mut Effects::default());
        let (machine, probe) = (KeyValue::default(), FullProbe::new(bug));
        let mut replica = Replica::new(config, [7; 32], recovered, machine, probe, CLOCKS, fx);
        let core = &mut replica.core;
        let (learner, quorum) = (&mut core.learner, core.members.quorum());
        learner.lead(BALLOT, &mut core.probe);
        let mut vote = |id| learner.on_ack(NodeId(id), BALLOT, Slot(0), quorum, &mut core.probe);
        vote(0) || vote(1)
    };
    assert!(!chosen(None));
    assert!(chosen(Some(Bug::HalfIsAQuorum)));
}

#[test]
fn session_is_not_given_to_another_client_with_the_same_nonce() {
    let answered = |bug, node| {
        let (mut replica, mut fx) = leader(bug, Slot(0));
        let nonce = 5;
        replica.on_request(CLOCKS, ClientAddr(1), Request::Register { nonce }, &mut fx);
        let mut batch = BatchBuilder::new();
        batch.push_register(nonce, origin(node, 1));
        replica.apply(NOW, Slot(0), &batch.finish(), &mut fx);
        fx.replies.len()
    };
    assert_eq!(answered(None, 0), 1, "the client's own registration");
    assert_eq!(answered(None, 1), 0);
    assert_eq!(answered(Some(Bug::OneNonceOneSession), 1), 1);
}

#[test]
fn unused_session_is_not_evicted_during_its_grace_period() {
    // Client 2 registers, and `later` milliseconds afterwards `client` does.
    let refused = |bug, is_used, client, later: u64| {
        let (mut replica, mut fx) = leader(bug, Slot(0));
        replica.executor = Executor::new(KeyValue::default(), 1, 0);
        let mut batch = BatchBuilder::new();
        batch.push_register(5, origin(0, 1));
        replica.apply(NOW, Slot(0), &batch.finish(), &mut fx);
        if is_used {
            let session = SessionId::at(CommandPosition::default());
            batch.push_apply(session, Sequence(0), Sequence(0), &[]);
            replica.apply(NOW, Slot(1), &batch.finish(), &mut fx);
        }
        let mut ask = |client, at| {
            fx.replies.clear();
            let mono = NOW + Span::from_millis(at);
            let (now, register) = (Now { mono, ..CLOCKS }, Request::Register { nonce: 5 });
            replica.on_request(now, ClientAddr(client), register, &mut fx);
            fx.replies
                .iter()
                .any(|(_, reply)| reply.outcome == Outcome::Busy)
        };
        ask(2, 300);
        ask(client, 300 + later)
    };
    assert!(refused(None, false, 3, 299));
    assert!(!refused(None, false, 3, 300), "the grace period is over");
    assert!(!refused(None, false, 1, 0), "the client retries its own");
    assert!(!refused(None, true, 2, 0), "the session was used");
    assert!(
        refused(None, true, 3, 0),
        "the new session of client 2 would be evicted"
    );
    assert!(!refused(Some(Bug::UnusedSessionEvicted), false, 3, 0));
}

#[test]
fn session_with_a_pending_command_is_not_idle() {
    let refused = |is_busy| {
        let (mut replica, mut fx) = leader(None, Slot(0));
        replica.executor = Executor::new(KeyValue::default(), 2, 0);
        let session = SessionId::at(CommandPosition::default());
        let mut batch = BatchBuilder::new();
        for (slot, client) in [(0, 1), (2, 2)] {
            batch.push_register(5, origin(0, client));
            replica.apply(NOW, Slot(slot), &batch.finish(), &mut fx);
            if slot == 0 {
                batch.push_apply(session, Sequence(0), Sequence(0), &[]);
                replica.apply(NOW, Slot(1), &batch.finish(), &mut fx);
            }
        }
        if is_busy {
            let request = write_request(session, 1, &[]);
            replica.on_request(CLOCKS, ClientAddr(1), request, &mut fx);
        }
        fx.replies.clear();
        let register = Request::Register { nonce: 5 };
        replica.on_request(CLOCKS, ClientAddr(3), register, &mut fx);
        !fx.replies.is_empty()
    };
    assert!(!refused(false));
    assert!(refused(true), "the unused session would be evicted instead");
}
