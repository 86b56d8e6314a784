//! The child process on systems other than Unix, where it cannot be started.

use std::io::ErrorKind;
use std::time::Duration;

use crate::child_error::ChildError;
use crate::protocol::LineHandler;

pub(crate) enum Child {}

impl Child {
    pub fn spawn(_command: &str) -> Result<Self, ChildError> {
        Err(ChildError::Start(ErrorKind::Unsupported.into()))
    }

    pub fn id(&self) -> u32 {
        match *self {}
    }

    pub fn exchange(
        &mut self,
        _input: &[u8],
        _timeout: Duration,
        _on_line: &mut LineHandler<'_>,
    ) -> Result<(), ChildError> {
        match *self {}
    }
}
