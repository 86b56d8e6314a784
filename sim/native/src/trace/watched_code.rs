//! Steps through code that cannot be decoded in advance, to emulate its [`host_instructions`].
//!
//! That is generated code, and code without function bounds. Its pages are not really executable, so a jump there
//! faults. The runner then executes one instruction at a time until the thread leaves them. A step costs as much as
//! a system call, so a page runs freely after [`STEPS_PER_RANGE`]. Runtimes ask for the CPU's features before that.
//!
//! All of this happens on every host, so that it changes no run.

use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering};

use syscalls::Sysno;

use super::host_instructions;
use super::spin::Step;
use super::tracee::Tracee;
use crate::error::RunnerError;
use crate::kernel::memory::PAGE;
use crate::kernel::platform::{AddressSpace, Registers, Trap};

const STEPS_PER_RANGE: u32 = 1024;
const STEPS_PER_PROCESS: u32 = 4 * STEPS_PER_RANGE;
/// The steps that a fault and two calls of `mprotect` count as.
const STEPS_PER_ENTRY: u32 = 3;
const EXECUTE: u64 = libc::PROT_EXEC as u64;
/// The code of a fault that a page's protection has caused.
const SEGV_ACCERR: i32 = 2;
const INSTRUCTION_BYTES_MAX: u64 = 15;
/// Code of up to this size is searched when it becomes executable. Larger code is watched as a whole.
const SCANNED_BYTES_MAX: u64 = 1 << 20;

static HAS_UNWATCHED: AtomicBool = AtomicBool::new(false);

/// Returns whether a tracee of this process has had such code that was no longer watched.
pub(crate) fn has_unwatched_code() -> bool {
    HAS_UNWATCHED.load(Ordering::Relaxed)
}

#[derive(Clone)]
struct WatchedRange {
    addresses: Range<u64>,
    /// The protection that the program has asked for.
    access: u64,
    steps: u32,
}

/// The watched pages of one process. No two ranges overlap.
#[derive(Clone, Default)]
pub(super) struct WatchedCode {
    ranges: Vec<WatchedRange>,
    steps: u32,
}

impl WatchedCode {
    fn forget(&mut self, gone: &Range<u64>) {
        let parts = |it: &WatchedRange| {
            let Range { start, end } = it.addresses;
            let parts = [start..end.min(gone.start), start.max(gone.end)..end];
            parts.map(|addresses| WatchedRange { addresses, ..*it })
        };
        let parts = self.ranges.iter().flat_map(parts);
        self.ranges = parts.filter(|it| !it.addresses.is_empty()).collect();
    }

    /// Removes the range whose protection has caused `trap`.
    fn take_entered(&mut self, trap: Trap, rip: u64) -> Option<WatchedRange> {
        let Trap::Fault {
            signal: libc::SIGSEGV,
            code: SEGV_ACCERR,
            address,
        } = trap
        else {
            return None;
        };
        // An instruction may start on the page before.
        let is_fetch = address.wrapping_sub(rip) < INSTRUCTION_BYTES_MAX;
        let index = self
            .ranges
            .iter()
            .position(|it| is_fetch && it.addresses.contains(&address))?;
        Some(self.ranges.swap_remove(index))
    }
}

fn protect(tracee: &Tracee, addresses: &Range<u64>, access: u64) -> Result<(), RunnerError> {
    let arguments = [
        addresses.start,
        addresses.end - addresses.start,
        access,
        0,
        0,
        0,
    ];
    // The program may have unmapped a part of the range.
    tracee.inject(Sysno::mprotect, arguments).map(drop)
}

fn watch(tracee: &Tracee, range: WatchedRange) -> Result<(), RunnerError> {
    let watched = &mut *tracee.watched_code.borrow_mut();
    if range.steps >= STEPS_PER_RANGE || watched.steps >= STEPS_PER_PROCESS {
        HAS_UNWATCHED.store(true, Ordering::Relaxed);
        return Ok(());
    }
    watched.forget(&range.addresses);
    protect(tracee, &range.addresses, range.access & !EXECUTE)?;
    watched.ranges.push(range);
    Ok(())
}

/// Watches the executable page that has a possible instruction at `address`.
pub(super) fn watch_page(tracee: &Tracee, address: u64, access: u64) -> Result<(), RunnerError> {
    let start = address & !(PAGE - 1);
    let addresses = start..start + PAGE;
    watch(
        tracee,
        WatchedRange {
            addresses,
            access,
            steps: 0,
        },
    )
}

/// Notes that `addresses` have got the protection `access`, and watches them if their code `may_change`.
pub(super) fn on_protection(
    tracee: &Tracee,
    addresses: Range<u64>,
    access: u64,
    may_change: bool,
) -> Result<(), RunnerError> {
    tracee.watched_code.borrow_mut().forget(&addresses);
    let is_stack = access & libc::PROT_GROWSDOWN as u64 != 0;
    if access & EXECUTE != 0 && !is_stack && (may_change || access & libc::PROT_WRITE as u64 != 0) {
        watch(
            tracee,
            WatchedRange {
                addresses,
                access,
                steps: 0,
            },
        )?;
    }
    Ok(())
}

/// As [`on_protection`], after `mprotect` on memory that may already have code.
pub(super) fn on_mprotect(
    tracee: &Tracee,
    addresses: Range<u64>,
    access: u64,
) -> Result<(), RunnerError> {
    let length = addresses.end - addresses.start;
    let is_final = access == EXECUTE | libc::PROT_READ as u64 && length <= SCANNED_BYTES_MAX;
    on_protection(tracee, addresses.clone(), access, !is_final)?;
    let mut code = vec![0; if is_final { length as usize } else { 0 }];
    if is_final && tracee.read(addresses.start, &mut code).is_ok() {
        for offset in host_instructions::candidates_in(&code) {
            watch_page(tracee, addresses.start + offset, access)?;
        }
    }
    Ok(())
}

/// If `trap` is the entry into watched code, runs the thread until it leaves that code. Returns the trap that
/// remains to be handled.
pub(super) fn step_through_watched(
    tracee: &Tracee,
    trap: Trap,
    registers: &mut Registers,
) -> Result<Option<Trap>, RunnerError> {
    let (mut entered, mut trap) = (Vec::<WatchedRange>::new(), Some(trap));
    loop {
        if let Some(cause) = trap {
            let Some(range) = tracee
                .watched_code
                .borrow_mut()
                .take_entered(cause, registers.rip)
            else {
                break;
            };
            protect(tracee, &range.addresses, range.access)?;
            entered.push(range);
        } else if !entered
            .iter()
            .any(|it| it.addresses.contains(&registers.rip))
        {
            break;
        }
        let steps = if trap.is_some() { STEPS_PER_ENTRY } else { 1 };
        let total = tracee.watched_code.borrow().steps + steps;
        tracee.watched_code.borrow_mut().steps = total;
        entered.iter_mut().for_each(|it| it.steps += steps);
        trap = None;
        if total >= STEPS_PER_PROCESS || entered.iter().all(|it| it.steps >= STEPS_PER_RANGE) {
            break;
        }
        if !tracee.emulate(registers)
            && let Step::Trapped(cause) = tracee.step_from(registers)?
        {
            trap = Some(cause);
        }
    }
    entered
        .into_iter()
        .try_for_each(|range| watch(tracee, range))?;
    Ok(trap)
}
