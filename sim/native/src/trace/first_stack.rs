//! The stack with which a program starts, as the x86-64 psABI describes it.
//!
//! Linux puts the strings and the random bytes at the same addresses on every host. The keys of the auxiliary
//! vector below them depend on its version, so the runner writes that part again.

use std::collections::BTreeMap;

use super::cpu;
use super::loader::Layout;
use super::vdso::VDSO_PAGE;
use crate::error::RunnerError;
use crate::kernel::memory::{PAGE, Record};
use crate::kernel::platform::{AddressSpace, Program, USER};
use crate::kernel::text;

const AT_MINSIGSTKSZ: u64 = 51;
/// The keys of Linux 6.1, in its order.
#[rustfmt::skip]
const KEYS: [u64; 21] = [
    libc::AT_SYSINFO_EHDR, AT_MINSIGSTKSZ, libc::AT_HWCAP, libc::AT_PAGESZ, libc::AT_CLKTCK, libc::AT_PHDR,
    libc::AT_PHENT, libc::AT_PHNUM, libc::AT_BASE, libc::AT_FLAGS, libc::AT_ENTRY, libc::AT_UID, libc::AT_EUID,
    libc::AT_GID, libc::AT_EGID, libc::AT_SECURE, libc::AT_RANDOM, libc::AT_HWCAP2, libc::AT_EXECFN,
    libc::AT_PLATFORM, libc::AT_NULL,
];
/// The end of the stack in a process without address randomisation.
pub(super) const STACK_END: u64 = 0x7fff_ffff_f000;

/// Replaces the program, the vDSO, the user, the CPU and the random bytes on the new stack at `pointer`, which may move.
/// Returns the auxiliary vector.
pub(super) fn rewrite(
    memory: &dyn AddressSpace,
    pointer: &mut u64,
    (program, layout): (&Program, &Layout),
    random: [u8; 16],
) -> Result<Vec<u8>, RunnerError> {
    let mut bytes = vec![0; (STACK_END - *pointer) as usize];
    memory.read(*pointer, &mut bytes)?;
    let words = Vec::from_iter(bytes.as_chunks().0.iter().copied().map(u64::from_le_bytes));
    // The stack has `argc`, the arguments, a null, the environment, a null, and then the vector.
    let environment = words[0] as usize + 2;
    let variables = words[environment..]
        .iter()
        .take_while(|it| **it != 0)
        .count();
    let (pointers, rest) = words.split_at(environment + variables + 1);
    let pairs = rest.as_chunks().0.iter().map(|&[key, value]| (key, value));
    let given = pairs.take_while(|(key, _)| *key != libc::AT_NULL);
    let given = BTreeMap::from_iter(given.chain(layout.auxiliary));
    // The path goes between the vector and the random bytes.
    let (path, end) = (text::encode(&program.path), given[&libc::AT_RANDOM]);
    let path_start = end - path.len() as u64 - 1;

    let value_of = |key| match key {
        libc::AT_SYSINFO_EHDR => VDSO_PAGE,
        libc::AT_UID..=libc::AT_EGID => USER.into(),
        libc::AT_HWCAP => cpu::cpuid(1, 0)[3].into(),
        libc::AT_HWCAP2 | libc::AT_SECURE => 0,
        libc::AT_EXECFN => path_start,
        AT_MINSIGSTKSZ => PAGE,
        _ => given.get(&key).copied().unwrap_or(0),
    };
    let vector = Record::new().words(KEYS.map(|key| [key, value_of(key)]).as_flattened());
    let table = Record::new().words(pointers).bytes(&vector);
    let start = (path_start - table.len() as u64) & !15;
    let lowest = start.min(*pointer);
    let stack = Record::new()
        .pad_to(start - lowest)
        .bytes(&table)
        .pad_to(path_start - lowest)
        .bytes(&path)
        .pad_to(end - lowest);
    memory.write(lowest, &stack.bytes(&random))?;
    *pointer = start;
    Ok(vector.to_vec())
}
