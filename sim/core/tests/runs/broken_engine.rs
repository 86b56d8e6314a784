//! An engine with a selectable defect, for testing how a run reports it.

use synod_adapter::internal::test_methods;

use super::*;

/// The primary-copy engine, with a defect that starts at the time `after`.
pub(super) struct Broken {
    after: Span,
    defect: Defect,
}

pub(super) fn broken(after: Span, defect: Defect) -> &'static Broken {
    Box::leak(Box::new(Broken { after, defect }))
}

#[derive(Clone, Copy)]
pub(super) enum Defect {
    /// Panics with this message.
    Panic(&'static str),
    /// Panics in a step, and again when its bug counters are read. If `in_late_boot` is set, only
    /// a process that boots after the start time does so.
    PanicTwice { in_late_boot: bool },
    /// The state after the first panic.
    Poisoned,
    /// Halts and reports corruption.
    HaltOnCorruption,
    /// Halts without reporting corruption.
    Halt,
    /// Sends to a replica that does not exist.
    StraySend,
    /// Replies to a client that does not exist.
    StrayReply,
    /// Keeps its deadline in the past, if it boots after the start time, as it does in an audit.
    Spin,
    /// After such a boot, only answers each input with two messages to each of two peers.
    Echo,
    /// Panics when it is dropped.
    Drop,
    /// Panics only in a copy.
    Fork { is_copy: bool },
    /// Halts only in a copy of the first process of r3.
    HaltInFork,
}

struct BrokenProcess {
    inner: Box<dyn Process>,
    after: Span,
    defect: Defect,
    node: Node,
    begins_late: bool,
}

impl Process for BrokenProcess {
    fn step(&mut self, now: Now, input: Input<'_>, out: &mut Vec<Output>) {
        let is_late = now.wall >= EPOCH + self.after.0;
        self.begins_late |= is_late && matches!(input, Input::Boot { .. });
        if self.begins_late && matches!(self.defect, Defect::Echo) {
            let others = (0..3).map(Node).filter(|to| *to != self.node);
            return out.extend(others.flat_map(|to| [to; 2]).map(|to| Output::Send {
                to,
                bytes: b"echo"[..].into(),
            }));
        }
        self.inner.step(now, input, out);
        if !is_late {
            return;
        }
        match self.defect {
            Defect::Panic(message) => panic!("{message}"),
            Defect::PanicTwice { in_late_boot } if in_late_boot && !self.begins_late => {}
            Defect::PanicTwice { .. } | Defect::Poisoned => {
                self.defect = Defect::Poisoned;
                panic!("in the middle of a step");
            }
            Defect::Fork { is_copy } => assert!(!is_copy, "the copy differs from the original"),
            Defect::HaltOnCorruption => out.push(Output::Halt {
                reason: "a bad sector".to_owned(),
                damaged: true,
            }),
            Defect::Halt => out.push(Output::Halt {
                reason: "enough".to_owned(),
                damaged: false,
            }),
            Defect::StraySend => out.push(Output::Send {
                to: Node(7),
                bytes: b"hello"[..].into(),
            }),
            Defect::StrayReply => out.push(Output::Reply {
                to: Client(199),
                bytes: b"hello"[..].into(),
            }),
            Defect::Spin | Defect::Echo | Defect::Drop | Defect::HaltInFork => {}
        }
    }

    fn deadline(&self) -> Option<u64> {
        match self.defect {
            Defect::Spin if self.begins_late => Some(0),
            Defect::Echo if self.begins_late => None,
            _ => self.inner.deadline(),
        }
    }

    fn fork(&self) -> Option<Box<dyn Process>> {
        let defect = match self.defect {
            Defect::Fork { .. } => Defect::Fork { is_copy: true },
            Defect::HaltInFork if self.node == Node(2) && !self.begins_late => Defect::Halt,
            Defect::HaltInFork => Defect::HaltInFork,
            _ => return None,
        };
        Some(Box::new(Self {
            inner: self.inner.fork()?,
            defect,
            ..*self
        }))
    }

    fn bug(&self) -> (u64, u64) {
        assert!(
            !matches!(self.defect, Defect::Poisoned),
            "the state is inconsistent"
        );
        (0, 0)
    }
}

impl Drop for BrokenProcess {
    fn drop(&mut self) {
        assert!(!matches!(self.defect, Defect::Drop), "panic on drop");
    }
}

impl Subject for Broken {
    test_methods!(PrimaryCopy => format, dialect);
    test_methods! { name = "broken" }

    fn make(&self, setup: &Setup, node: Node) -> Box<dyn Process> {
        Box::new(BrokenProcess {
            inner: PrimaryCopy.make(setup, node),
            after: self.after,
            defect: self.defect,
            node,
            begins_late: false,
        })
    }
}
