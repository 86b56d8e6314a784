//! Keeps a client out of other clients' sessions, whose ids are easy to guess.
//!
//! The reply that opens a session carries a token: an HMAC of the session's id under the cluster
//! secret. Every write must carry it. Any node can verify a token, so the session survives a
//! failover, and the cluster stores nothing.
//!
//! While the secret is rotated, a node takes the tokens of both secrets, and renews those of the one
//! that it does not use. A session that was idle for the whole rotation counts as evicted.

use std::collections::VecDeque;

use ring::hmac;
use subtle::ConstantTimeEq;
use synod_engine::codec::request::{
    decode_request, encode_reply, registered_session, requested_session,
};
use synod_engine::ids::{Incarnation, SessionId};
use synod_engine::message::{Outcome, Reply, Request, RequestId};

use crate::cluster::{Cluster, Secret};
use crate::names::NodeName;
use crate::net::envelope::{Envelope, Notice, Token};
use crate::net::{Outbox, Refusal};

/// The number of tokens that a connection remembers, to save their computation.
const CACHED_TOKENS: usize = 32;

/// The check of one connection.
#[derive(Clone)]
pub(crate) struct SessionGuard {
    node: NodeName,
    key: hmac::Key,
    other_key: Option<hmac::Key>,
    /// The latest valid tokens that the client has shown.
    cache: VecDeque<(SessionId, Token)>,
}

impl SessionGuard {
    pub(crate) fn new(cluster: &Cluster, node: NodeName) -> Self {
        let key = |secret: &Secret| secret.key(&format!("sessions of {}", cluster.id));
        Self {
            node,
            key: key(&cluster.secret),
            other_key: cluster.other_secret().map(key),
            cache: VecDeque::new(),
        }
    }

    /// Returns the engine's request in a client's frame, or `None` if it has answered in `outbox`.
    pub(crate) fn open<'a>(
        &mut self,
        frame: &'a [u8],
        outbox: &Outbox,
    ) -> Result<Option<&'a [u8]>, Refusal> {
        let Some(Envelope::Engine(token, request)) = Envelope::parse(frame) else {
            return Err(Refusal::Protocol("the frame is not a request".to_owned()));
        };
        let Some(session) = requested_session(request) else {
            return Ok(Some(request));
        };
        if self.verify(session, token.ok_or(Refusal::ForeignSession)?, outbox) {
            return Ok(Some(request));
        }
        // The token may be from a dropped secret. After a refusal, its client would never recover.
        let Ok((header, Request::Apply { sequence, .. })) = decode_request(request) else {
            return Err(Refusal::ForeignSession);
        };
        let reply = Reply {
            to: RequestId::Numbered(session, sequence),
            outcome: Outcome::SessionGone,
        };
        let reply = encode_reply(
            &mut Vec::new(),
            header.cluster,
            self.node.0,
            Incarnation(0),
            &reply,
        );
        outbox.push(|out| Envelope::Engine(None, &reply).put(out));
        Ok(None)
    }

    /// Wraps the engine's reply, with the token if it opens a session.
    pub(crate) fn seal<'a>(&self, reply: &'a [u8]) -> Envelope<'a> {
        Envelope::Engine(
            registered_session(reply).map(|session| token(&self.key, session)),
            reply,
        )
    }

    fn verify(&mut self, session: SessionId, shown: Token, outbox: &Outbox) -> bool {
        let matches = |valid: Token| -> bool {
            u128::from_ne_bytes(valid)
                .ct_eq(&u128::from_ne_bytes(shown))
                .into()
        };
        if self
            .cache
            .iter()
            .any(|(known, valid)| *known == session && matches(*valid))
        {
            return true;
        }
        let current = token(&self.key, session);
        if !matches(current) {
            if !self
                .other_key
                .as_ref()
                .is_some_and(|key| matches(token(key, session)))
            {
                return false;
            }
            let renewal = Notice::Token {
                session: session.0,
                token: current,
            };
            outbox.push(|out| Envelope::Notice(renewal).put(out));
        }
        self.cache.truncate(CACHED_TOKENS - 1);
        self.cache.push_front((session, shown));
        true
    }
}

fn token(key: &hmac::Key, session: SessionId) -> Token {
    let tag = hmac::sign(key, &session.0.to_le_bytes());
    *tag.as_ref()
        .first_chunk()
        .expect("an HMAC-SHA256 has 32 bytes")
}

#[cfg(test)]
mod tests {
    use synod_engine::codec::request::encode_request;
    use synod_engine::ids::{NodeId, Sequence};

    use super::*;

    const R1: NodeName = NodeName(NodeId(0));

    #[test]
    fn a_token_opens_its_own_session_at_any_node_and_no_other() {
        let cluster = Cluster::generate(["a:1"]).unwrap();
        let reply = Reply {
            to: RequestId::Nonce(1),
            outcome: Outcome::Registered(SessionId(7)),
        };
        let reply = encode_reply(
            &mut Vec::new(),
            cluster.id.0,
            NodeId(0),
            Incarnation(1),
            &reply,
        );
        let Envelope::Engine(token @ Some(_), _) = SessionGuard::new(&cluster, R1).seal(&reply)
        else {
            panic!("the reply has no token");
        };
        let write = |cluster: &Cluster, session, token| {
            let (sequence, answered_below, operation) = (Sequence(0), Sequence(0), [].into());
            let request = Request::Apply {
                session: SessionId(session),
                sequence,
                answered_below,
                operation,
            };
            let mut frame = Vec::new();
            Envelope::Engine(
                token,
                &encode_request(&mut Vec::new(), cluster.id.0, &request),
            )
            .put(&mut frame);
            let outbox = Outbox::default();
            let opened = SessionGuard::new(cluster, R1).open(&frame[4..], &outbox);
            opened.map(|request| (request.is_some(), !outbox.is_empty()))
        };
        let (passed, renewed, gone) = (Ok((true, false)), Ok((true, true)), Ok((false, true)));
        assert_eq!(write(&cluster, 7, token), passed);
        assert_eq!(write(&cluster, 8, token), gone);
        assert_eq!(write(&cluster, 7, None), Err(Refusal::ForeignSession));
        let mut rotated = cluster.clone();
        rotated.secret = Secret::generate();
        assert_eq!(write(&rotated, 7, token), gone);
        rotated.previous_secret = Some(cluster.secret);
        assert_eq!(write(&rotated, 7, token), renewed);
        assert_eq!(write(&rotated, 8, token), gone);
    }
}
