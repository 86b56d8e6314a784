//! An engine with a selectable defect, for testing how a run reports it.

use super::*;

/// Primary-copy, but something happens in the first step of a replica after this long.
pub(super) struct Broken {
    pub after: Span,
    pub what: What,
}

#[derive(Clone, Copy)]
pub(super) enum What {
    Panic(&'static str),
    /// It panics, and does so again when it is asked anything then; in any boot, or in one that begins late.
    Tear {
        in_late_boot: bool,
    },
    Torn,
    Distrust,
    Quit,
    /// Sends to a replica that there is not.
    Stray,
    /// Replies to a client that there is not.
    StrayReply,
    /// Wakes up without end, in a boot that begins then or later: those of audits begin late.
    Spin,
    /// It panics when the run is over and it is dropped.
    Drop,
    /// Its copies panic, and it does not.
    Fork {
        is_copy: bool,
    },
}

struct BrokenProcess {
    inner: Box<dyn Process>,
    after: Span,
    what: What,
    begins_late: bool,
}

impl Process for BrokenProcess {
    fn step(&mut self, now: Now, input: Input<'_>, out: &mut Vec<Output>) {
        let is_late = now.wall >= EPOCH + self.after.0;
        self.begins_late |= is_late && matches!(input, Input::Boot { .. });
        self.inner.step(now, input, out);
        if !is_late {
            return;
        }
        match self.what {
            What::Panic(message) => panic!("{message}"),
            What::Tear { in_late_boot } if in_late_boot && !self.begins_late => {}
            What::Tear { .. } | What::Torn => {
                self.what = What::Torn;
                panic!("in the middle of a step");
            }
            What::Fork { is_copy } => assert!(!is_copy, "a copy is another thing"),
            What::Distrust => out.push(Output::Halt {
                reason: "a bad sector".to_owned(),
                damaged: true,
            }),
            What::Quit => out.push(Output::Halt {
                reason: "enough".to_owned(),
                damaged: false,
            }),
            What::Stray => out.push(Output::Send {
                to: Node(7),
                bytes: b"anybody there?"[..].into(),
            }),
            What::StrayReply => out.push(Output::Reply {
                to: Client(199),
                bytes: b"anybody there?"[..].into(),
            }),
            What::Spin | What::Drop => {}
        }
    }

    fn deadline(&self) -> Option<u64> {
        match self.what {
            What::Spin if self.begins_late => Some(0),
            _ => self.inner.deadline(),
        }
    }

    fn fork(&self) -> Option<Box<dyn Process>> {
        let What::Fork { .. } = self.what else {
            return None;
        };
        Some(Box::new(Self {
            inner: self.inner.fork()?,
            what: What::Fork { is_copy: true },
            ..*self
        }))
    }

    fn facts(&mut self, _: &mut Vec<Fact>) {}

    fn bug(&self) -> (u64, u64) {
        assert!(!matches!(self.what, What::Torn), "half of it is gone");
        (0, 0)
    }
}

impl Drop for BrokenProcess {
    fn drop(&mut self) {
        assert!(!matches!(self.what, What::Drop), "left in a mess");
    }
}

impl Subject for Broken {
    fn name(&self) -> &'static str {
        "broken"
    }

    fn format(&self, setup: &Setup, node: Node) -> Vec<(FileName, Vec<u8>)> {
        PrimaryCopy.format(setup, node)
    }

    fn make(&self, setup: &Setup, node: Node) -> Box<dyn Process> {
        Box::new(BrokenProcess {
            inner: PrimaryCopy.make(setup, node),
            after: self.after,
            what: self.what,
            begins_late: false,
        })
    }

    fn dialect(&self) -> &'static dyn Dialect {
        PrimaryCopy.dialect()
    }
}
