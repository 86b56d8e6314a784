//! The fixed CPU: one core of x86-64-v3 with AES, and without RDRAND, RDSEED, TSX or AVX-512.
//!
//! Programs choose their code by `cpuid`, so this gives them the same code on every host, and keeps them from the
//! instructions that no seed controls. The values follow the Intel SDM, volume 2A.

use std::collections::BTreeSet;
use std::sync::LazyLock;

const NAME: &str = "Synod x86-64-v3 CPU @ 1.00GHz";
const VENDOR: &str = "GenuineIntel";
/// Family 6, model 94, stepping 3.
const SIGNATURE: u32 = 0x0005_06e3;

/// Each feature with its bit and its name in `/proc/cpuinfo`.
type Features = &'static [(u32, &'static str)];

#[rustfmt::skip]
const BASIC_EDX: Features = &[(0, "fpu"), (4, "tsc"), (8, "cx8"), (15, "cmov"), (19, "clflush"), (23, "mmx"), (24, "fxsr"), (25, "sse"), (26, "sse2")];
#[rustfmt::skip]
const BASIC_ECX: Features = &[
    (0, "pni"), (1, "pclmulqdq"), (9, "ssse3"), (12, "fma"), (13, "cx16"), (19, "sse4_1"), (20, "sse4_2"), (22, "movbe"),
    (23, "popcnt"), (25, "aes"), (26, "xsave"), (28, "avx"), (29, "f16c"),
];
const STRUCTURED_EBX: Features = &[(3, "bmi1"), (5, "avx2"), (8, "bmi2"), (19, "adx")];
/// The layout of `xsavec` depends on the host, so the CPU lacks it.
const XSAVE_EAX: Features = &[(0, "xsaveopt")];
const EXTENDED_ECX: Features = &[(0, "lahf_lm"), (5, "abm")];
const EXTENDED_EDX: Features = &[(11, "syscall"), (20, "nx"), (27, "rdtscp"), (29, "lm")];

/// The enabled parts of the vector state: x87, SSE and AVX.
pub(super) const VECTOR_PARTS: u32 = 0b111;

const OS_XSAVE: u32 = 1 << 27;
/// Fast `rep movsb` is only a hint, so the host need not have it.
const ERMS: u32 = 1 << 9;

/// `xsave` stores the host's registers, so programs must reserve room for those of any host.
const XSAVE_BYTES: u32 = 11_008;
/// The number, size and offset of each part of that area.
#[rustfmt::skip]
const XSAVE_PARTS: &[[u32; 3]] = &[
    [2, 256, 576], [3, 64, 960], [4, 64, 1024], [5, 64, 1088], [6, 512, 1152], [7, 1024, 1664], [9, 8, 2688],
    [17, 64, 2752], [18, 8192, 2816], [19, 128, 960],
];
/// The type, level, ways and sets of each cache.
const CACHES: [[u32; 4]; 4] = [
    [1, 1, 8, 64],
    [2, 1, 8, 64],
    [3, 2, 4, 1024],
    [3, 3, 16, 8192],
];

struct HostCpu {
    model: String,
    flags: String,
    /// The flags that the fixed CPU needs, and this one lacks.
    missing: Vec<&'static str>,
}

static HOST: LazyLock<HostCpu> = LazyLock::new(|| {
    let info = std::fs::read_to_string("/proc/cpuinfo").unwrap_or_default();
    let field = |name: &str| {
        info.lines()
            .filter_map(|line| line.split_once(':'))
            .find(|(key, _)| key.trim() == name)
            .map_or("unknown", |(_, value)| value.trim())
    };
    let present = BTreeSet::from_iter(field("flags").split(' '));
    HostCpu {
        model: format!(
            "{} (family {}, model {})",
            field("model name"),
            field("cpu family"),
            field("model")
        ),
        flags: field("flags").to_owned(),
        missing: flags().filter(|flag| !present.contains(flag)).collect(),
    }
});

fn flags() -> impl Iterator<Item = &'static str> {
    [
        BASIC_EDX,
        EXTENDED_EDX,
        BASIC_ECX,
        EXTENDED_ECX,
        STRUCTURED_EBX,
        XSAVE_EAX,
    ]
    .into_iter()
    .flatten()
    .map(|(_, name)| *name)
}

fn bits(features: Features) -> u32 {
    features.iter().map(|(bit, _)| 1 << bit).sum()
}

/// Returns whether programs see the fixed CPU, and not that of the host.
pub(crate) fn is_fixed() -> bool {
    HOST.missing.is_empty()
}

/// Returns whether Linux can make every `cpuid` fault, and not only those that the runner finds in files.
pub(super) fn has_cpuid_faults() -> bool {
    HOST.flags.split(' ').any(|flag| flag == "cpuid_fault")
}

/// Returns the name of the CPU that programs see.
pub(crate) fn model() -> &'static str {
    if is_fixed() { NAME } else { &HOST.model }
}

/// Returns the name of the CPU that code sees which the runner neither decodes nor steps through.
pub(crate) fn model_of_unwatched_code() -> &'static str {
    if has_cpuid_faults() {
        model()
    } else {
        &HOST.model
    }
}

/// Says that programs see the host's CPU, if they do.
pub(crate) fn caveat() -> Option<String> {
    let missing = HOST.missing.join("`, `");
    (!is_fixed()).then(|| {
        format!(
            "this CPU lacks `{missing}`, so programs see it in place of Synod's fixed CPU; one that uses RDRAND does not \
             repeat, and a failure may replay only on this model"
        )
    })
}

pub(super) fn info() -> String {
    let flags = if is_fixed() {
        &Vec::from_iter(flags()).join(" ")
    } else {
        &HOST.flags
    };
    format!(
        "processor\t: 0\nvendor_id\t: {VENDOR}\ncpu family\t: 6\nmodel\t\t: 94\nmodel name\t: {}\nstepping\t: 3\n\
         cpu MHz\t\t: 1000.000\ncache size\t: 8192 KB\nphysical id\t: 0\nsiblings\t: 1\ncore id\t\t: 0\ncpu cores\t: 1\n\
         flags\t\t: {flags}\nbogomips\t: 2000.00\n",
        model()
    )
}

/// Returns `eax`, `ebx`, `ecx` and `edx` after `cpuid`.
pub(super) fn cpuid(leaf: u32, subleaf: u32) -> [u32; 4] {
    let word = |text: &str, index: u32| {
        u32::from_le_bytes(std::array::from_fn(|at| {
            *text.as_bytes().get(4 * index as usize + at).unwrap_or(&0)
        }))
    };
    match (leaf, subleaf) {
        (0, _) => [0xd, word(VENDOR, 0), word(VENDOR, 2), word(VENDOR, 1)],
        // One logical processor, with cache lines of 64 bytes.
        (1, _) => [
            SIGNATURE,
            0x0001_0800,
            bits(BASIC_ECX) | OS_XSAVE,
            bits(BASIC_EDX),
        ],
        // Leaf 4 describes the caches.
        (2, _) => [0xff01, 0, 0, 0],
        (4, 0..4) => {
            let [kind, level, ways, sets] = CACHES[subleaf as usize];
            [
                kind | level << 5 | 1 << 8,
                (ways - 1) << 22 | 63,
                sets - 1,
                0,
            ]
        }
        (7, 0) => [0, bits(STRUCTURED_EBX) | ERMS, 0, 0],
        // One thread, in one core.
        (0xb, 0 | 1) => [0, 1, (subleaf + 1) << 8 | subleaf, 0],
        (0xd, 0) => [VECTOR_PARTS, XSAVE_BYTES, XSAVE_BYTES, 0],
        (0xd, 1) => [bits(XSAVE_EAX), XSAVE_BYTES, 0, 0],
        (0xd, _) => XSAVE_PARTS
            .iter()
            .find(|part| part[0] == subleaf)
            .map_or([0; 4], |&[_, size, offset]| [size, offset, 0, 0]),
        (0x8000_0000, _) => [0x8000_0008, 0, 0, 0],
        (0x8000_0001, _) => [0, 0, bits(EXTENDED_ECX), bits(EXTENDED_EDX)],
        (0x8000_0002..=0x8000_0004, _) => {
            [0, 1, 2, 3].map(|index| word(NAME, 4 * (leaf - 0x8000_0002) + index))
        }
        // The second-level cache again, and the widths of addresses.
        (0x8000_0006, _) => [0, 0, 0x0100_4040, 0],
        (0x8000_0008, _) => [0x3027, 0, 0, 0],
        _ => [0; 4],
    }
}
