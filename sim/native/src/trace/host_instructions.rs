//! The instructions whose results describe the host: where a file has them, and what they do on the fixed CPU.
//!
//! When a file is mapped as code, the runner replaces the first opcode byte of each such instruction, so that it
//! faults. A byte pattern only nominates a place. It counts if decoding from the start of its function ends there,
//! because the same bytes occur inside other instructions and in tables.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::sync::{Arc, Mutex, PoisonError};

use elf::ElfBytes;
use elf::abi::{PF_X, PT_LOAD};
use elf::endian::LittleEndian;
use iced_x86::{Code, Decoder, DecoderOptions, Instruction, Register};
use xxhash_rust::xxh3::xxh3_64;

use super::cpu;
use super::functions::Functions;
use crate::kernel::platform::Registers;

/// The first opcode byte of all these instructions.
const ESCAPE: u8 = 0x0f;
/// Replaces [`ESCAPE`]. It is `push es`, which is invalid in 64-bit mode.
pub(super) const INVALID: u8 = 0x06;
/// The bytes that follow [`ESCAPE`] in the instructions of [`Effect::of`].
const OPCODES: [u8; 4] = [0x01, 0x03, 0xa2, 0xc7];
/// The length of the longest of them, without redundant prefixes.
pub(super) const LENGTH_MAX: usize = 10;

const CARRY_FLAG: u64 = 1;
const ZERO_FLAG: u64 = 1 << 6;
const STATUS_FLAGS: u64 = 0x8d5;
/// The number of files whose sites are kept.
const CACHED_MAX: usize = 1024;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Effect {
    Cpuid,
    /// Reads the set of enabled vector registers.
    Xgetbv,
    /// The fixed CPU does not announce these instructions, but a program built for its host may use them.
    Random,
    /// Reads the core's number.
    Rdpid,
    /// Linux keeps the core's number in the limit of a segment.
    SegmentLimit,
    /// Only AMD has the instruction.
    Undefined,
}

impl Effect {
    const fn of(instruction: &Instruction) -> Option<Self> {
        Some(match instruction.code() {
            Code::Cpuid => Self::Cpuid,
            Code::Xgetbv => Self::Xgetbv,
            Code::Rdrand_r16 | Code::Rdrand_r32 | Code::Rdrand_r64 => Self::Random,
            Code::Rdseed_r16 | Code::Rdseed_r32 | Code::Rdseed_r64 => Self::Random,
            Code::Rdpid_r64 => Self::Rdpid,
            Code::Lsl_r16_rm16 | Code::Lsl_r32_r32m16 | Code::Lsl_r64_r64m16 => Self::SegmentLimit,
            Code::Rdpru => Self::Undefined,
            _ => return None,
        })
    }
}

/// Offsets of the [`ESCAPE`] of such instructions.
#[derive(Default)]
pub(super) struct Sites {
    pub certain: Vec<u64>,
    /// The [candidates](candidates_in) outside all known functions, which may be data.
    pub possible: Vec<u64>,
}

/// Returns each offset at which `code` has the bytes of such an instruction, apart from `lsl`. Its bytes are too common.
pub(super) fn candidates_in(code: &[u8]) -> impl Iterator<Item = u64> {
    let places = OPCODES.into_iter().flat_map(|opcode| {
        let finder = memchr::memmem::Finder::new(&[ESCAPE, opcode]).into_owned();
        Vec::from_iter(finder.find_iter(code))
    });
    places
        .filter(|at| is_candidate(&code[*at..]))
        .map(|at| at as u64)
}

fn is_candidate(code: &[u8]) -> bool {
    let instruction = Decoder::new(64, code, DecoderOptions::NONE).decode();
    Effect::of(&instruction).is_some_and(|it| it != Effect::SegmentLimit)
}

/// Returns the sites in `file`. A file that is not ELF has none.
pub(super) fn sites_in(file: &File) -> io::Result<Arc<Sites>> {
    type Version = ([u64; 3], [i64; 2]);
    static CACHE: Mutex<BTreeMap<Version, Arc<Sites>>> = Mutex::new(BTreeMap::new());
    let it = file.metadata()?;
    let version = (
        [it.dev(), it.ino(), it.len()],
        [it.ctime(), it.ctime_nsec()],
    );
    let mut cache = CACHE.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(sites) = cache.get(&version) {
        return Ok(sites.clone());
    }
    let mut content = vec![0; it.len() as usize];
    file.read_exact_at(&mut content, 0)?;
    if cache.len() >= CACHED_MAX {
        cache.clear();
    }
    Ok(cache
        .entry(version)
        .or_insert(find_sites(&content).into())
        .clone())
}

fn find_sites(file: &[u8]) -> Sites {
    let elf = ElfBytes::<LittleEndian>::minimal_parse(file).ok();
    let segments = Vec::from_iter(elf.and_then(|it| it.segments()).into_iter().flatten());
    let functions = Functions::of(file, &segments);
    let mut sites = Sites::default();
    for segment in segments
        .iter()
        .filter(|it| it.p_type == PT_LOAD && it.p_flags & PF_X != 0)
    {
        let code = functions.bytes_from(segment.p_vaddr).unwrap_or_default();
        for pattern in OPCODES.map(|opcode| [ESCAPE, opcode]) {
            for at in memchr::memmem::find_iter(code, &pattern) {
                let offset = segment.p_offset + at as u64;
                match is_site(&functions, segment.p_vaddr.wrapping_add(at as u64)) {
                    Some(true) => sites.certain.push(offset),
                    None if is_candidate(&code[at..]) => sites.possible.push(offset),
                    _ => {}
                }
            }
        }
    }
    sites
}

/// Returns whether `address` has the first opcode byte of such an instruction, or `None` if that is unknown.
fn is_site(functions: &Functions<'_>, address: u64) -> Option<bool> {
    let start = functions.containing(address)?.start;
    let mut decoder = Decoder::with_ip(
        64,
        functions.bytes_from(start)?,
        start,
        DecoderOptions::NONE,
    );
    let found = decoder
        .iter()
        .find(|it| it.is_invalid() || it.next_ip() > address)?;
    let prefixes = &functions.bytes_from(found.ip())?[..address.checked_sub(found.ip())? as usize];
    (!found.is_invalid()).then(|| Effect::of(&found).is_some() && !prefixes.contains(&ESCAPE))
}

/// Performs the instruction at the start of `code` if it is one of these, whether or not it was replaced.
/// `random` is the state of the generator.
pub(super) fn emulate(
    mut code: [u8; LENGTH_MAX],
    registers: &mut Registers,
    random: &mut u64,
) -> bool {
    // Only prefixes precede the opcode, so any other instruction stays what it is.
    if let Some(opcode) = code.iter_mut().find(|it| [ESCAPE, INVALID].contains(it)) {
        *opcode = ESCAPE;
    }
    let instruction = Decoder::new(64, &code, DecoderOptions::NONE).decode();
    let target = instruction.op0_register();
    match Effect::of(&instruction) {
        None | Some(Effect::Undefined) => return false,
        Some(Effect::Cpuid) => {
            [registers.rax, registers.rbx, registers.rcx, registers.rdx] =
                cpu::cpuid(registers.rax as u32, registers.rcx as u32).map(u64::from);
        }
        Some(Effect::Xgetbv) => (registers.rax, registers.rdx) = (cpu::VECTOR_PARTS.into(), 0),
        Some(Effect::Random) => {
            *random = xxh3_64(&random.to_le_bytes());
            assign(registers, target, *random);
            registers.eflags = registers.eflags & !STATUS_FLAGS | CARRY_FLAG;
        }
        Some(Effect::Rdpid) => assign(registers, target, 0),
        Some(Effect::SegmentLimit) => {
            assign(registers, target, 0);
            registers.eflags |= ZERO_FLAG;
        }
    }
    registers.rip += instruction.len() as u64;
    true
}

/// Writes a general register of 16, 32 or 64 bits, as the CPU does.
fn assign(registers: &mut Registers, target: Register, value: u64) {
    let Registers {
        rax,
        rcx,
        rdx,
        rbx,
        rsp,
        rbp,
        rsi,
        rdi,
        r8,
        r9,
        r10,
        r11,
        r12,
        r13,
        r14,
        r15,
        ..
    } = registers;
    let all = [
        rax, rcx, rdx, rbx, rsp, rbp, rsi, rdi, r8, r9, r10, r11, r12, r13, r14, r15,
    ];
    // The decoder numbers 16 registers of each width in this order.
    let index = target as usize - Register::AX as usize;
    *all[index % 16] = match index / 16 {
        0 => *all[index % 16] & !0xffff | value & 0xffff,
        1 => value & 0xffff_ffff,
        _ => value,
    };
}
