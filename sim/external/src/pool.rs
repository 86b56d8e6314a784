//! Starts the children of an engine, and keeps those that can be reset for another boot.

use std::ops::ControlFlow;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use crate::child::Child;
use crate::child_error::ChildError;
use crate::handshake::Handshake;
use crate::protocol::{Envelope, Notice, ReplicaLine, SIMULATOR, VERSION};

/// The handshake may take this many times as long as a step, because a program may compile first.
const HANDSHAKE_TIMEOUT_STEPS: u32 = 6;

/// The idle children of one command. They never outnumber the replicas that have run at once.
pub(crate) struct Pool {
    pub command: String,
    pub step_timeout: Duration,
    idle: Mutex<Vec<Child>>,
}

impl Pool {
    pub fn new(command: &str, step_timeout: Duration) -> Self {
        Self {
            command: command.to_owned(),
            step_timeout,
            idle: Mutex::default(),
        }
    }

    /// Starts a child and performs the handshake.
    pub fn spawn(&self) -> Result<(Child, Handshake), ChildError> {
        let (mut child, mut handshake) = (Child::spawn(&self.command)?, None);
        let mut hello = Vec::new();
        let body = Notice::Hello { protocol: VERSION };
        Envelope::new(SIMULATOR, "replica", Default::default(), body).write(&mut hello);
        let timeout = self.step_timeout.saturating_mul(HANDSHAKE_TIMEOUT_STEPS);
        child.exchange(&hello, timeout, &mut |line| {
            handshake = Some(Handshake::parse(ReplicaLine::parse(line)?.body.get())?);
            Ok(ControlFlow::Break(()))
        })?;
        Ok((child, handshake.expect("the exchange has read a line")))
    }

    /// Returns a child that waits for `init`.
    pub fn take(&self) -> Result<Child, ChildError> {
        let idle = self.idle().pop();
        idle.map_or_else(|| Ok(self.spawn()?.0), Ok)
    }

    pub fn idle(&self) -> MutexGuard<'_, Vec<Child>> {
        self.idle.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
