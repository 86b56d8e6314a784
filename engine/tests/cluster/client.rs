//! The client library against whole nodes.

use std::collections::VecDeque;

use synod_engine::client::{Call, ClientAction, ClientCore, ClientFrame, ClientOptions};
use synod_engine::config::Config;
use synod_engine::ids::{NodeId, NodeSet};
use synod_engine::key_value::Operation;
use synod_engine::message::{Reply, Request};
use synod_engine::time::{Mono, Span};

use crate::harness::{Cluster, config};

/// Two pipelined writes find their session evicted. Neither was the oldest when it was sent.
#[test]
fn client_leaves_an_evicted_session() {
    let mut cluster = Cluster::format(|node| Config {
        nodes: 1,
        sessions: 1,
        ..config(node)
    });
    cluster.run(2_000);
    let r1 = NodeId(0);
    let mut client = ClientCore::new(ClientOptions::default(), NodeSet::from_iter([r1]), r1);
    client.on_connected(r1);
    let mut bytes = Vec::new();
    Operation::Append {
        key: b"k",
        suffix: b"x",
    }
    .encode(&mut bytes);
    let (mut now, mut link, mut results, mut sent) = (Mono(0), VecDeque::new(), Vec::new(), 0);
    (0..3).for_each(|tag| client.submit(now, Call::Write(bytes.as_slice().into()), tag));
    while results.len() < 3 {
        while let Some(action) = client.poll(now) {
            match action {
                ClientAction::Send {
                    frame: ClientFrame::Request(it),
                    ..
                } => link.push_back(it),
                ClientAction::Complete(_, result) => results.push(result.map(drop)),
                other => panic!("{other:?}"),
            }
        }
        now = now + Span::from_millis(5);
        if let Some(request) = link.pop_front() {
            let outcome = cluster.send_with_retries(&request).unwrap();
            client.on_reply(
                now,
                r1,
                Reply {
                    to: ClientFrame::Request(request).id(),
                    outcome,
                },
            );
            sent += 1;
            // After the first write, another client registers once, and evicts the session.
            if sent == 2 {
                cluster.send_with_retries(&Request::Register { nonce: 99 });
            }
        }
    }
    assert_eq!(results, [Ok(()); 3], "after {sent} requests");
}
