//! The periods in which `rdtsc` faults in a tracer, as it does in its tracees.
//!
//! Linux otherwise writes CR4 at each switch between the two, which can double the cost of a traced call in a
//! virtual machine. The setting survives `execve`, and would crash an untraced child as soon as that reads a clock.

use std::cell::Cell;

use super::sys;

thread_local! {
    /// The number of this thread's open scopes.
    static DEPTH: Cell<u32> = const { Cell::new(0) };
}

/// A period in which this thread starts no untraced program. Opening the first one and closing the last one each
/// cost about half a traced call.
pub(crate) struct TracingScope(());

impl TracingScope {
    pub fn open() -> Self {
        DEPTH.set(DEPTH.get() + 1);
        Self(())
    }
}

impl Drop for TracingScope {
    fn drop(&mut self) {
        DEPTH.set(DEPTH.get() - 1);
        if DEPTH.get() == 0 {
            sys::set_rdtsc_faults(false);
        }
    }
}

/// Prepares this thread for a switch to a tracee.
pub(super) fn before_switch() {
    sys::set_rdtsc_faults(DEPTH.get() > 0);
}
