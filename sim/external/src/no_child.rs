//! The child process on systems other than Unix, where it cannot be started.

use std::convert::Infallible;
use std::io::ErrorKind;
use std::time::Duration;

use crate::child_error::ChildError;
use crate::protocol::LineHandler;

/// No value exists. The private field hides that, so that the callers compile without warnings.
pub(crate) struct Child(Infallible);

impl Child {
    pub fn spawn(_command: &str) -> Result<Self, ChildError> {
        Err(ChildError::Start(ErrorKind::Unsupported.into()))
    }

    pub fn id(&self) -> u32 {
        match self.0 {}
    }

    pub fn exchange(
        &mut self,
        _input: &[u8],
        _timeout: Duration,
        _on_line: &mut LineHandler<'_>,
    ) -> Result<(), ChildError> {
        match self.0 {}
    }
}
