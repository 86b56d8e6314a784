//! Keeps a client out of other clients' sessions, whose ids are easy to guess.
//!
//! The reply that opens a session carries a token: an HMAC of the session's id under the cluster
//! secret. Every write must carry it. Any node can verify a token, so the session survives a
//! failover, and the cluster stores nothing.

use std::collections::VecDeque;

use ring::hmac;
use subtle::ConstantTimeEq;
use synod_engine::codec::request::{registered_session, requested_session};
use synod_engine::ids::SessionId;

use crate::cluster::Cluster;
use crate::net::Refusal;
use crate::net::envelope::{Envelope, Token};

/// The number of tokens that a connection remembers, to save their computation.
const CACHED_TOKENS: usize = 32;

/// The check of one connection.
#[derive(Clone)]
pub(crate) struct SessionGuard {
    key: hmac::Key,
    cache: VecDeque<(SessionId, Token)>,
}

impl SessionGuard {
    pub(crate) fn new(cluster: &Cluster) -> Self {
        let key = cluster.secret.key(&format!("sessions of {}", cluster.id));
        Self {
            key,
            cache: VecDeque::new(),
        }
    }

    /// Returns the engine's request in a client's frame.
    pub(crate) fn open<'a>(&mut self, frame: &'a [u8]) -> Result<&'a [u8], Refusal> {
        let Some(Envelope::Engine(token, request)) = Envelope::parse(frame) else {
            return Err(Refusal::Protocol("the frame is not a request".to_owned()));
        };
        let Some(session) = requested_session(request) else {
            return Ok(request);
        };
        let expected = u128::from_ne_bytes(self.token(session));
        let is_owner =
            token.is_some_and(|token| u128::from_ne_bytes(token).ct_eq(&expected).into());
        if is_owner {
            Ok(request)
        } else {
            Err(Refusal::ForeignSession)
        }
    }

    /// Wraps the engine's reply, with the token if it opens a session.
    pub(crate) fn seal<'a>(&mut self, reply: &'a [u8]) -> Envelope<'a> {
        Envelope::Engine(
            registered_session(reply).map(|session| self.token(session)),
            reply,
        )
    }

    fn token(&mut self, session: SessionId) -> Token {
        if let Some((_, token)) = self.cache.iter().find(|(known, _)| *known == session) {
            return *token;
        }
        let tag = hmac::sign(&self.key, &session.0.to_le_bytes());
        let token = *tag
            .as_ref()
            .first_chunk()
            .expect("an HMAC-SHA256 has 32 bytes");
        self.cache.truncate(CACHED_TOKENS - 1);
        self.cache.push_front((session, token));
        token
    }
}

#[cfg(test)]
mod tests {
    use synod_engine::codec::request::{encode_reply, encode_request};
    use synod_engine::ids::{Incarnation, NodeId, Sequence};
    use synod_engine::message::{Outcome, Reply, Request, RequestId};

    use super::*;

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
        let Envelope::Engine(token @ Some(_), _) = SessionGuard::new(&cluster).seal(&reply) else {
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
            SessionGuard::new(cluster).open(&frame[4..]).err()
        };
        assert_eq!(write(&cluster, 7, token), None);
        assert_eq!(write(&cluster, 8, token), Some(Refusal::ForeignSession));
        assert_eq!(write(&cluster, 7, None), Some(Refusal::ForeignSession));
        assert_eq!(
            write(&Cluster::generate(["a:1"]).unwrap(), 7, token),
            Some(Refusal::ForeignSession)
        );
    }
}
