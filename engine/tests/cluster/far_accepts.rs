//! An accept far beyond a gap in the log never prevents a majority from electing a leader.

use synod_engine::command::Value;
use synod_engine::effects::Effects;
use synod_engine::ids::{NodeId, Slot};
use synod_engine::key_value::KeyValue;
use synod_engine::message::Message;
use synod_engine::record::Record;
use synod_engine::recovered::Recovered;
use synod_engine::replica::Replica;
use synod_engine::time::Now;

use crate::harness::{ballot, config, lone_follower, proposal};

/// A slot further from the start of a promise page than message validation allows.
const FAR: Slot = Slot(3 << 20);

#[test]
fn lagging_acceptor_and_lagging_candidate_elect_a_leader() {
    let mut cluster = lone_follower();
    let accept = proposal(FAR, Value::noop(), FAR);
    let replies = cluster.inject(0, 1, &accept);
    // Only node 2 can win: the pre-votes of node 1 are lost.
    cluster.drops = |from, _, message| from.0 == 1 && matches!(message, Message::Canvass { .. });
    cluster.start(2);
    assert_eq!(cluster.get("k"), Some(Vec::new()));
    let accepted = |message: &Message| matches!(message, Message::Accepted { .. });
    assert!(!replies.iter().any(accepted), "{replies:?}");
}

/// Release 0.1.0 could write such a log.
#[test]
fn distant_accept_in_the_log_is_reported_in_valid_promise_pages() {
    let fx = &mut Effects::default();
    let mut boot = |node, records| {
        let recovered = Recovered {
            promised: ballot(2, 2),
            records,
            ..Recovered::default()
        };
        let (machine, now) = (KeyValue::new(), Now::default());
        Replica::new(config(node), [0; 32], recovered, machine, (), now, fx)
    };
    let vote = |slot| Record::Vote {
        slot,
        ballot: ballot(1, 0),
        value: Value::noop(),
    };
    let mut acceptor = boot(1, vec![vote(FAR)]);
    let candidate = boot(2, Vec::new());

    let (mut page, mut reported) = (Some(Slot(0)), Vec::new());
    while let Some(from) = page {
        let ballot = ballot(2, 2);
        let prepare = Message::Prepare { ballot, from };
        acceptor.on_message(Now::default(), NodeId(2), prepare, fx);
        let (_, promise) = fx.sends.pop().expect("the promise is durable already");
        assert!(
            candidate.is_valid_message(NodeId(1), &promise),
            "{promise:?}"
        );
        let Message::Promise { votes, next, .. } = promise else {
            panic!("a prepare was answered with {promise:?}");
        };
        reported.extend(votes.iter().map(|vote| vote.slot));
        page = next;
    }
    assert_eq!(reported, [FAR]);
}
