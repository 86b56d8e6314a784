//! The pages of a tracee that hold the vector registers of its threads, and the code that swaps them.
//!
//! The tracee swaps the registers itself, because two more `ptrace` calls would add half to the cost of
//! each stop at which the thread changes.

use std::collections::BTreeMap;

use super::vdso::{SCRATCH_PAGE, SWITCH};
use crate::kernel::memory::PAGE;
use crate::kernel::platform::Registers;
use crate::kernel::tasks::ThreadId;

/// The number of a page from [`FIRST_AREA`] on.
pub(super) type Area = u16;

const FIRST_AREA: u64 = SCRATCH_PAGE + PAGE;
/// Receives registers that no thread needs.
pub(super) const DISCARDED: Area = 0;
/// Four words for the code's own use. Without AMX, `xsave` needs less than 3 KiB of an area.
const SPILL: u64 = FIRST_AREA + PAGE - 32;

pub(super) const fn address(area: Area) -> u64 {
    FIRST_AREA + area as u64 * PAGE
}

/// Returns the code at [`SWITCH`], which changes no flag. [`detour`] prepares its arguments.
#[rustfmt::skip]
pub(super) fn code() -> Vec<u8> {
    let locate = [
        &[0x4e, 0x8d, 0x1c, 0xdd, 0, 0, 0, 0].repeat(3)[..], // 3 times: lea r11, [r11 * 8]
        &[0x4e, 0x8d, 0x9c, 0xd9], &(FIRST_AREA.wrapping_sub(SPILL) as u32).to_le_bytes(), // lea r11, [rcx + r11 * 8 + FIRST_AREA - SPILL]
    ].concat();
    [
        &[0x48, 0xa3][..], &SPILL.to_le_bytes(), // mov [SPILL], rax
        &[0x48, 0xb8], &SPILL.to_le_bytes(),     // mov rax, SPILL
        &[0x48, 0x91],                           // xchg rax, rcx
        &[0x48, 0x89, 0x41, 0x08],               // mov [rcx + 8], rax
        &[0x48, 0x89, 0x51, 0x10],               // mov [rcx + 16], rdx
        &[0x4c, 0x89, 0x59, 0x18],               // mov [rcx + 24], r11
        &[0xb8, 0xff, 0xff, 0xf9, 0xff],         // mov eax, all parts but those of AMX
        &[0xba, 0, 0, 0, 0],                     // mov edx, 0
        &[0x44, 0x0f, 0xb7, 0x19], &locate,      // movzx r11d, word [rcx]
        &[0x49, 0x0f, 0xae, 0x23],               // xsave64 [r11]
        &[0x44, 0x0f, 0xb7, 0x59, 0x02], &locate, // movzx r11d, word [rcx + 2]
        &[0x49, 0x0f, 0xae, 0x2b],               // xrstor64 [r11]
        &[0x44, 0x8b, 0x59, 0x04],               // mov r11d, [rcx + 4]
        &[0x48, 0x8b, 0x41, 0x18],               // mov rax, [rcx + 24]
        &[0x48, 0x8b, 0x51, 0x10],               // mov rdx, [rcx + 16]
        &[0x48, 0x8b, 0x49, 0x08],               // mov rcx, [rcx + 8]
        &[0xff, 0xe1],                           // jmp rcx
    ].concat()
}

/// Returns registers that first store the vector registers in `from` and load those in `to`, and then
/// become `registers`. The arguments have room only after a `syscall`, which copies `rip` and the flags.
pub(super) fn detour(registers: &Registers, (from, to): (Area, Area)) -> Option<Registers> {
    (registers.rcx == registers.rip && registers.r11 >> 32 == 0).then_some(Registers {
        rip: SWITCH,
        rax: registers.r11 << 32 | u64::from(to) << 16 | u64::from(from),
        r11: registers.rax,
        ..*registers
    })
}

/// The place of each thread's vector registers.
///
/// Invariants:
/// - A thread is in at most one of `loaded`, `assigned` and `stored`.
/// - Each area in `1..=highest` is mapped, and is either `free` or `stored` for one thread.
#[derive(Clone, Default)]
pub(super) struct VectorAreas {
    /// The thread whose registers are in the CPU.
    pub loaded: Option<ThreadId>,
    /// The registers that the kernel has set for a thread, and that are not in the process yet.
    pub assigned: BTreeMap<ThreadId, Vec<u8>>,
    stored: BTreeMap<ThreadId, Area>,
    free: Vec<Area>,
    highest: Area,
}

impl VectorAreas {
    /// Gives `thread` an area. Also returns whether its page must be mapped first.
    pub fn allocate(&mut self, thread: ThreadId) -> (Area, bool) {
        let reused = self.free.pop();
        self.highest += Area::from(reused.is_none());
        let area = reused.unwrap_or(self.highest);
        self.stored.insert(thread, area);
        (area, reused.is_none())
    }

    pub fn release(&mut self, thread: ThreadId) -> Option<Area> {
        self.stored
            .remove(&thread)
            .inspect(|area| self.free.push(*area))
    }
}
