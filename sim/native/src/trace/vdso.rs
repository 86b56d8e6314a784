//! The pages that the runner adds to a tracee: the shared [`Clock`](crate::kernel::platform::Clock), a
//! vDSO that reads it without a system call, and room for the arguments of injected calls.

use crate::kernel::memory::{PAGE, Record};

/// Far from the places where Linux and language runtimes put their own mappings.
pub(super) const CLOCK_PAGE: u64 = 0x6fff_0000_0000;
pub(super) const VDSO_PAGE: u64 = CLOCK_PAGE + PAGE;
pub(super) const SCRATCH_PAGE: u64 = VDSO_PAGE + PAGE;

/// `syscall; int3`, with which the runner makes a call in the tracee.
pub(super) const INJECTOR_CODE: [u8; 3] = [0x0f, 0x05, 0xcc];
pub(super) const INJECTOR: u64 = VDSO_PAGE + 0x800;
/// The code that swaps the vector registers of two threads.
pub(super) const SWITCH: u64 = VDSO_PAGE + 0x840;

// Offsets in the image.
const DYNAMIC: u64 = 0x100;
const HASH: u64 = 0x180;
const VERSIONS: u64 = 0x1c0;
const SYMBOLS: u64 = 0x200;
const STRINGS: u64 = 0x280;
const CODE: u64 = 0x300;

/// `clock_gettime(edi, rsi)`. Each reading takes 50 ns. Once `readings_left` is used up, the function
/// makes the system call, so that a thread which waits by reading the clock lets others run.
#[rustfmt::skip]
const CLOCK_GETTIME: &[&[u8]] = &[
    &[0x48, 0xb9], &CLOCK_PAGE.to_le_bytes(), //   mov rcx, CLOCK_PAGE
    &[0x83, 0xff, 0x07],                      //   cmp edi, CLOCK_BOOTTIME
    &[0x77, 0x36],                            //   ja call
    &[0x8d, 0x47, 0xfe],                      //   lea eax, [rdi - CLOCK_PROCESS_CPUTIME_ID]
    &[0x83, 0xf8, 0x01],                      //   cmp eax, 1
    &[0x76, 0x2e],                            //   jbe call
    &[0x48, 0xff, 0x49, 0x10],                //   dec [rcx + readings_left]
    &[0x7e, 0x28],                            //   jle call
    &[0x48, 0x83, 0x01, 50],                  //   add [rcx + monotonic], 50
    &[0x48, 0x8b, 0x01],                      //   mov rax, [rcx + monotonic]
    &[0x83, 0xff, 0x05],                      //   cmp edi, CLOCK_REALTIME_COARSE
    &[0x74, 0x04],                            //   je wall
    &[0x85, 0xff],                            //   test edi, edi
    &[0x75, 0x04],                            //   jnz store
    &[0x48, 0x03, 0x41, 0x08],                // wall: add rax, [rcx + wall_offset]
    &[0x31, 0xd2],                            // store: xor edx, edx
    &[0xb9, 0x00, 0xca, 0x9a, 0x3b],          //   mov ecx, 1000000000
    &[0x48, 0xf7, 0xf1],                      //   div rcx
    &[0x48, 0x89, 0x06],                      //   mov [rsi], rax
    &[0x48, 0x89, 0x56, 0x08],                //   mov [rsi + 8], rdx
    &[0x31, 0xc0],                            //   xor eax, eax
    &[0xc3],                                  //   ret
    &[0xb8, 228, 0, 0, 0],                    // call: mov eax, SYS_clock_gettime
    &[0x0f, 0x05],                            //   syscall
    &[0xc3],                                  //   ret
];

/// The address of [`CLOCK_GETTIME`], which is the first function. It keeps `rsi` and `r8`.
const READ_CLOCK: &[u8] = &(VDSO_PAGE + CODE).to_le_bytes();

/// `gettimeofday(rdi, rsi)`. The time zone is UTC, and either argument may be null.
#[rustfmt::skip]
const GETTIMEOFDAY: &[&[u8]] = &[
    &[0x31, 0xc0],                   //   xor eax, eax
    &[0x48, 0x85, 0xf6],             //   test rsi, rsi
    &[0x74, 0x03],                   //   jz time
    &[0x48, 0x89, 0x06],             //   mov [rsi], rax
    &[0x48, 0x85, 0xff],             // time: test rdi, rdi
    &[0x74, 0x25],                   //   jz end
    &[0x48, 0x89, 0xfe],             //   mov rsi, rdi
    &[0x31, 0xff],                   //   xor edi, edi
    &[0x48, 0xb8], READ_CLOCK,       //   mov rax, READ_CLOCK
    &[0xff, 0xd0],                   //   call rax
    &[0x48, 0x8b, 0x46, 0x08],       //   mov rax, [rsi + 8]
    &[0x31, 0xd2],                   //   xor edx, edx
    &[0xb9, 0xe8, 0x03, 0x00, 0x00], //   mov ecx, 1000
    &[0x48, 0xf7, 0xf1],             //   div rcx
    &[0x48, 0x89, 0x46, 0x08],       //   mov [rsi + 8], rax
    &[0x31, 0xc0],                   //   xor eax, eax
    &[0xc3],                         // end: ret
];

/// `time(rdi)`. The argument may be null.
#[rustfmt::skip]
const TIME: &[&[u8]] = &[
    &[0x49, 0x89, 0xf8],       //   mov r8, rdi
    &[0x50, 0x50],             //   twice: push rax
    &[0x48, 0x89, 0xe6],       //   mov rsi, rsp
    &[0x31, 0xff],             //   xor edi, edi
    &[0x48, 0xb8], READ_CLOCK, //   mov rax, READ_CLOCK
    &[0xff, 0xd0],             //   call rax
    &[0x58, 0x59],             //   pop rax; pop rcx
    &[0x4d, 0x85, 0xc0],       //   test r8, r8
    &[0x74, 0x03],             //   jz end
    &[0x49, 0x89, 0x00],       //   mov [r8], rax
    &[0xc3],                   // end: ret
];

const FUNCTIONS: [(&str, &[&[u8]]); 3] = [
    ("__vdso_clock_gettime", CLOCK_GETTIME),
    ("__vdso_gettimeofday", GETTIMEOFDAY),
    ("__vdso_time", TIME),
];

/// Returns the header of an ELF file, which this many program headers follow.
pub(super) fn elf_header(kind: u16, entry: u64, segments: u16) -> Record {
    Record::new()
        .bytes(b"\x7fELF\x02\x01\x01")
        .pad_to(16)
        .shorts(&[kind, libc::EM_X86_64])
        .ints(&[1])
        .words(&[entry, 64, 0])
        .ints(&[0])
        .shorts(&[64, 56, segments, 64, 0, 0])
}

/// Returns the vDSO: an ELF shared object with the [`FUNCTIONS`].
pub(super) fn image() -> Record {
    let (dt_hash, dt_strtab, dt_symtab, dt_strsz, dt_syment, dt_verdef) =
        (4, 5, 6, 10, 11, 0x6fff_fffc);
    let global_function = 0x12;
    // Symbol 0 and name 0 are empty.
    let (mut symbols, mut names, mut code) = (Record::new().pad_to(24), vec![0], Vec::new());
    for (name, instructions) in FUNCTIONS {
        let body = instructions.concat();
        symbols = symbols
            .ints(&[names.len() as u32])
            .shorts(&[global_function, 1])
            .words(&[CODE + code.len() as u64, body.len() as u64]);
        names.extend(name.bytes().chain([0]));
        code.extend(body);
    }
    elf_header(libc::ET_DYN, 0, 2)
        .ints(&[libc::PT_LOAD, libc::PF_R | libc::PF_X])
        .words(&[0, 0, 0, PAGE, PAGE, PAGE])
        .ints(&[libc::PT_DYNAMIC, libc::PF_R])
        .words(&[DYNAMIC, DYNAMIC, DYNAMIC, 7 * 16, 7 * 16, 8])
        .pad_to(DYNAMIC)
        .words(&[dt_hash, HASH, dt_strtab, STRINGS, dt_symtab, SYMBOLS])
        .words(&[
            dt_strsz,
            names.len() as u64,
            dt_syment,
            24,
            dt_verdef,
            VERSIONS,
        ])
        // One bucket, and the chain through the four symbols.
        .pad_to(HASH)
        .ints(&[1, 4, 1, 0, 2, 3, 0])
        // Go crashes without a version definition.
        .pad_to(VERSIONS)
        .shorts(&[1, 1])
        .pad_to(SYMBOLS)
        .bytes(&symbols)
        .pad_to(STRINGS)
        .bytes(&names)
        .pad_to(CODE)
        .bytes(&code)
        .pad_to(INJECTOR - VDSO_PAGE)
        .bytes(&INJECTOR_CODE)
        .pad_to(SWITCH - VDSO_PAGE)
        .bytes(&super::vector_areas::code())
}
