//! The seccomp filter of a tracee.
//!
//! Linux performs only the calls that manage the process's own memory, except for large or executable mappings, and those that the runner
//! injects. Every other call stops the process, or fails if it has no tracer.

use libc::{BPF_ABS, BPF_JEQ, BPF_JMP, BPF_JSET, BPF_LD, BPF_RET, BPF_W};
use syscalls::Sysno;

use super::placement::LARGE_BYTES;
use crate::kernel::platform::Registers;

/// The size of a `sock_filter`.
pub(super) const INSTRUCTION_BYTES: usize = 8;

// Offsets in `seccomp_data`.
const NUMBER: u32 = 0;
const ARCHITECTURE: u32 = 4;
const ADDRESS: u32 = 8;
const ARGUMENTS: u32 = 16;

/// Marks the opposite of a test, which BPF expresses by swapping the jumps.
const NOT: u32 = 1 << 31;
const BELOW: u32 = NOT | libc::BPF_JGE;
const UNSET: u32 = NOT | BPF_JSET;

const X86_64: u32 = 0xc000_003e;

/// Returns the program. `injected` is the address after the runner's own `syscall` instruction. If it
/// `stops_allocations`, the tracer sees their failures.
pub(super) fn program(injected: u64, stops_allocations: bool) -> Vec<u8> {
    let call = |number: Sysno| (NUMBER, BPF_JEQ, number as u32);
    let third = |value: i32| (ARGUMENTS + 2 * 8, BPF_JEQ, value as u32);
    let is_anonymous = (ARGUMENTS + 3 * 8, BPF_JSET, libc::MAP_ANONYMOUS as u32);
    let has_small_pages = (ARGUMENTS + 3 * 8, UNSET, libc::MAP_HUGETLB as u32);
    let is_data = (ARGUMENTS + 2 * 8, UNSET, libc::PROT_EXEC as u32);
    // A call is allowed if it passes all tests of one rule.
    let rules: &[&[(u32, u32, u32)]] = &[
        &[
            (ADDRESS, BPF_JEQ, injected as u32),
            (ADDRESS + 4, BPF_JEQ, (injected >> 32) as u32),
        ],
        &[call(Sysno::brk)],
        &[call(Sysno::munmap)],
        &[call(Sysno::mprotect), third(libc::PROT_NONE)],
        &[call(Sysno::mprotect), third(libc::PROT_READ)],
        &[call(Sysno::madvise), third(libc::MADV_DONTNEED)],
        &[call(Sysno::madvise), third(libc::MADV_WIPEONFORK)],
        &[call(Sysno::madvise), third(libc::MADV_KEEPONFORK)],
    ];
    let is_small = |index: u32| {
        let at = ARGUMENTS + 8 * index;
        [(at, BELOW, LARGE_BYTES as u32), (at + 4, BPF_JEQ, 0)]
    };
    let allocations: [&[(u32, u32, u32)]; 2] = [
        &[&[call(Sysno::mremap)][..], &is_small(2)].concat(),
        &[
            &[call(Sysno::mmap), is_anonymous, has_small_pages, is_data][..],
            &is_small(1),
        ]
        .concat(),
    ];
    let mut bytes = Vec::new();
    let mut emit = |code: u32, [if_true, if_false]: [usize; 2], operand: u32| {
        bytes.extend([code as u8, 0, if_true as u8, if_false as u8]);
        bytes.extend(operand.to_le_bytes());
    };
    for &rule in rules
        .iter()
        .chain(allocations.iter().filter(|_| !stops_allocations))
    {
        let tests = [rule, &[(ARCHITECTURE, BPF_JEQ, X86_64)]].concat();
        for (index, (offset, test, operand)) in tests.iter().enumerate() {
            emit(BPF_LD | BPF_W | BPF_ABS, [0, 0], *offset);
            let next_rule = 2 * (tests.len() - index) - 1;
            let skips = if test & NOT != 0 {
                [next_rule, 0]
            } else {
                [0, next_rule]
            };
            emit(BPF_JMP | test & !NOT, skips, *operand);
        }
        emit(BPF_RET, [0, 0], libc::SECCOMP_RET_ALLOW);
    }
    emit(BPF_RET, [0, 0], libc::SECCOMP_RET_TRACE);
    bytes
}

/// Returns the call at which a process has stopped, if only its arguments or `stops_allocations` has made it stop.
pub(super) fn allocation(registers: &Registers) -> Option<Sysno> {
    let is_anonymous = registers.r10 & libc::MAP_ANONYMOUS as u64 != 0;
    Sysno::new(registers.orig_rax as usize)
        .filter(|number| *number == Sysno::mremap || *number == Sysno::mmap && is_anonymous)
}
