//! Names the first frames of a crashed thread, from the unwind tables and the symbols of its files.

use std::collections::BTreeMap;
use std::os::unix::fs::FileExt;

use elf::ElfBytes;
use elf::abi::{PT_LOAD, STT_FUNC};
use elf::endian::LittleEndian;

use crate::kernel::crashes::StackSample;
use crate::kernel::fs::host::Host;
use crate::trace::functions::Functions;

/// The number of frames that are named. The first may be a helper that many callers share.
const NAMED_MAX: usize = 3;
const UNWOUND_MAX: usize = 32;
/// The starts of the file names of the C and C++ runtimes.
#[rustfmt::skip]
const RUNTIME_FILES: [&str; 7] = ["ld-", "libc.", "libc-", "libc++", "libgcc_s", "libpthread", "libstdc++"];
/// The starts of their functions that lead to a signal, in a program that is linked statically.
const RUNTIME_FUNCTIONS: [&str; 5] = ["__", "abort", "gsignal", "pthread_kill", "raise"];

/// Returns the innermost functions outside the runtime. A function without a symbol has its file and its address.
pub(crate) fn first_frames(host: &dyn Host, stack: &StackSample) -> Vec<String> {
    let (mut frame, mut names, mut files) = (stack.frame, Vec::new(), BTreeMap::new());
    let mut step = |is_first: bool| {
        // A return address can be the first one of the next function.
        let address = frame.instruction.checked_sub(u64::from(!is_first))?;
        let region = stack
            .code
            .iter()
            .find(|it| it.addresses.contains(&address))?;
        let file = files
            .entry(&region.name)
            .or_insert_with(|| read(host, &region.name));
        let file = file.as_deref()?;
        let elf = ElfBytes::<LittleEndian>::minimal_parse(file).ok()?;
        let segments = Vec::from_iter(elf.segments()?);
        let offset = address - region.addresses.start + region.offset;
        let mut loads = segments.iter().filter(|it| it.p_type == PT_LOAD);
        let segment = loads.find(|it| offset.wrapping_sub(it.p_offset) < it.p_filesz)?;
        let linked = segment.p_vaddr.wrapping_add(offset - segment.p_offset);
        let functions = Functions::of(file, &segments);
        let file_name = region.name.rsplit('/').next()?;
        let name = symbol(&elf, linked).unwrap_or_else(|| {
            let start = functions.containing(linked).map_or(linked, |it| it.start);
            format!("{file_name}+{start:#x}")
        });
        if !RUNTIME_FILES.iter().any(|it| file_name.starts_with(it))
            && !RUNTIME_FUNCTIONS.iter().any(|it| name.starts_with(it))
        {
            names.push(name);
        }
        // The frames below `main` are those of every program.
        (names.len() < NAMED_MAX && names.last().is_none_or(|it| it != "main")).then_some(())?;
        frame = functions.caller(linked, frame, &|at| stack.word(at))?;
        Some(())
    };
    _ = (0..UNWOUND_MAX).try_for_each(|depth| step(depth == 0));
    names
}

fn read(host: &dyn Host, path: &str) -> Option<Vec<u8>> {
    let file = host.open(path).ok()?;
    let mut content = vec![0; file.metadata().ok()?.len() as usize];
    file.read_exact_at(&mut content, 0).ok()?;
    Some(content)
}

/// Returns the function at `address`, without the parts of its name that change with each build.
fn symbol(elf: &ElfBytes<'_, LittleEndian>, address: u64) -> Option<String> {
    let tables = [elf.symbol_table(), elf.dynamic_symbol_table()];
    let name = tables
        .into_iter()
        .flatten()
        .flatten()
        .find_map(|(symbols, names)| {
            let mut functions = symbols.iter().filter(|it| it.st_symtype() == STT_FUNC);
            let found = functions.find(|it| address.wrapping_sub(it.st_value) < it.st_size)?;
            names.get(found.st_name as usize).ok()
        })?;
    if let Ok(rust) = rustc_demangle::try_demangle(name) {
        return Some(format!("{rust:#}"));
    }
    // A compiler appends `.cold` or `.part.0` to the pieces of a function.
    let name = name.split('.').next()?;
    let options = cpp_demangle::DemangleOptions::new()
        .no_params()
        .no_return_type();
    let cpp = cpp_demangle::Symbol::new(name)
        .ok()
        .filter(|_| name.starts_with("_Z"));
    let cpp = cpp.and_then(|it| it.demangle_with_options(&options).ok());
    Some(cpp.unwrap_or_else(|| name.to_owned()))
}
