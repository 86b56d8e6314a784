//! The `rt_sigframe` in which a thread's state waits while its signal handler runs.

use std::ops::Range;

use super::arguments::Address;
use super::call::Outcome;
use super::memory::{Memory, Record};
use super::platform::Registers;
use super::signals::{Action, SignalInfo, UNBLOCKABLE, bit};
use super::tasks::{Thread, ThreadId};

/// The bytes below the stack pointer that a function may use.
const RED_ZONE: u64 = 128;
const DIRECTION_FLAG: u64 = 1 << 10;

/// The `xsave` area up to the end of AVX, which is all that the fixed CPU has.
const AVX_END: usize = 832;
/// The area up to the end of AVX-512, which code built for the host may use. The frame has this size on every host.
const VECTOR_BYTES: usize = 2688;
/// The field that tells which bits of MXCSR the CPU has.
const MXCSR_MASK: Range<usize> = 28..32;
/// The bytes that are reserved, or in which Linux describes the host's CPU.
const HOST_FIELDS: Range<usize> = 416..512;
/// The last x87 instruction and its operand, which only some CPUs always store.
const X87_POINTERS: Range<usize> = 6..24;
/// The lowest byte of the set of the parts that are in use, and its bits up to AVX and for AVX-512.
const PARTS: usize = 512;
const UP_TO_AVX: u8 = 0b111;
const AVX_512: u8 = 0b1110_0000;
const HEADER_END: usize = 576;

// Positions in `ucontext`, in words.
const STACK: usize = 2;
const REGISTERS: usize = 5;
const FAULT_ADDRESS: usize = 27;
const VECTOR_STATE: usize = 28;
const MASK: usize = 37;
const CONTEXT_WORDS: usize = 38;

/// Returns the registers in the order of `sigcontext`.
const fn saved(it: &mut Registers) -> [&mut u64; 18] {
    let Registers {
        r8,
        r9,
        r10,
        r11,
        r12,
        r13,
        r14,
        r15,
        rdi,
        rsi,
        rbp,
        rbx,
        rdx,
        rax,
        rcx,
        rsp,
        rip,
        eflags,
        ..
    } = it;
    [
        r8, r9, r10, r11, r12, r13, r14, r15, rdi, rsi, rbp, rbx, rdx, rax, rcx, rsp, rip, eflags,
    ]
}

/// Removes from an `xsave` area what depends on the host.
fn of_fixed_cpu(mut area: Vec<u8>) -> Vec<u8> {
    area.resize(VECTOR_BYTES, 0);
    area[MXCSR_MASK].copy_from_slice(&0xffff_u32.to_le_bytes());
    area[X87_POINTERS].fill(0);
    area[HOST_FIELDS].fill(0);
    area[PARTS + 1..HEADER_END].fill(0);
    // CPUs differ in when they count a part as unused. Linux fills such a part with its initial values.
    area[PARTS] = area[PARTS] & AVX_512 | UP_TO_AVX;
    if area[PARTS] & AVX_512 == 0 {
        area[AVX_END..].fill(0);
    }
    area
}

/// Saves the state of `thread` on its stack, and makes it call the handler of `action`.
pub(super) fn push(
    memory: &Memory,
    id: ThreadId,
    thread: &mut Thread,
    action: &Action,
    info: &SignalInfo,
) -> Outcome<()> {
    let registers = &mut thread.registers;
    let stack = thread.alternate_stack.describe(registers.rsp);
    let top = match stack {
        [base, 0, size] if action.has(libc::SA_ONSTACK) => base.wrapping_add(size),
        _ => registers.rsp.wrapping_sub(RED_ZONE),
    };
    let vectors = of_fixed_cpu(memory.vector_state(id)?);
    let vectors_at = top.wrapping_sub(vectors.len() as u64) & !63;
    memory.write(Address(vectors_at), &vectors)?;

    let mut context = [0; CONTEXT_WORDS];
    context[STACK..REGISTERS].copy_from_slice(&stack);
    for (word, register) in context[REGISTERS..].iter_mut().zip(saved(registers)) {
        *word = *register;
    }
    context[FAULT_ADDRESS] = info.fields[0];
    context[VECTOR_STATE] = vectors_at;
    context[MASK] = thread.saved_mask.take().unwrap_or(thread.signal_mask);
    let frame = Record::new()
        .words(&[action.restorer])
        .words(&context)
        .bytes(&info.encode());
    let context_at = vectors_at.wrapping_sub(frame.len() as u64) & !15;
    memory.write(Address(context_at.wrapping_sub(8)), &frame)?;

    *registers = Registers {
        rip: action.handler,
        rsp: context_at - 8,
        rdi: info.signal as u64,
        rsi: context_at + size_of_val(&context) as u64,
        rdx: context_at,
        rax: 0,
        eflags: registers.eflags & !DIRECTION_FLAG,
        ..*registers
    };
    let own = if action.has(libc::SA_NODEFER) {
        0
    } else {
        bit(info.signal)
    };
    thread.signal_mask |= (action.mask | own) & !UNBLOCKABLE;
    Ok(())
}

/// Restores the state that [`push`] has saved, with the handler's changes.
pub(super) fn pop(memory: &Memory, id: ThreadId, thread: &mut Thread) -> Outcome<()> {
    let context: [u64; CONTEXT_WORDS] = memory.words(Address(thread.registers.rsp))?;
    for (word, register) in context[REGISTERS..]
        .iter()
        .zip(saved(&mut thread.registers))
    {
        *register = *word;
    }
    thread.signal_mask = context[MASK] & !UNBLOCKABLE;
    let mut vectors = memory.vector_state(id)?;
    let length = vectors.len().min(VECTOR_BYTES);
    memory.read(Address(context[VECTOR_STATE]), &mut vectors[..length])?;
    memory.set_vector_state(id, Some(vectors));
    Ok(())
}
