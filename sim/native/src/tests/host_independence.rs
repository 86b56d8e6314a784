//! Checks that a program sees the same CPU, addresses and clocks on every host.

use std::process::Command;

use super::{empty_disk, output_on, results, shell};
use crate::kernel::platform::Program;
use crate::trace::cpu;

const HEADERS: &str = "elf.h fcntl.h signal.h stdio.h string.h sys/auxv.h sys/mman.h sys/syscall.h sys/time.h \
                       sys/wait.h time.h ucontext.h unistd.h";

/// Compiles the C `source`, in which `show` prints a result, and returns its results with each of `seeds`.
fn results_of<const N: usize>(source: &str, seeds: [u64; N]) -> [Vec<String>; N] {
    let folder = tempfile::tempdir().unwrap();
    let [file, binary] = ["main.c", "main"].map(|name| folder.path().join(name));
    let includes = HEADERS
        .split(' ')
        .map(|name| format!("#include <{name}>\n"));
    let show = r#"#define show(value) (printf("> %lx\n", (unsigned long)(value)), fflush(stdout))"#;
    let text = format!(
        "#define _GNU_SOURCE\n{}{show}\n{source}",
        String::from_iter(includes)
    );
    std::fs::write(&file, text).unwrap();
    let mut compiler = Command::new("cc");
    compiler
        .args(["-Wall", "-Werror", "-o"])
        .args([&binary, &file]);
    assert!(compiler.status().unwrap().success());
    let path = binary.display().to_string();
    let program = Program {
        arguments: vec![path.clone()],
        path,
        ..Program::default()
    };
    seeds.map(|seed| results(&output_on(&mut empty_disk(), seed, &program)))
}

#[test]
fn instructions_that_describe_the_host_give_fixed_results() {
    assert!(cpu::is_fixed(), "{:?}", cpu::caveat());
    let source = r#"int main(void) {
        unsigned long value = -1, high;
        asm volatile("xgetbv" : "=a"(value), "=d"(high) : "c"(0));
        show(value);
        asm volatile("rdpid %0" : "=r"(value));
        show(value);
        asm volatile("lsl %k1, %k0" : "+r"(value) : "r"(0x7b));
        show(value);
        value = -1;
        asm volatile("rdseed %w0" : "+r"(value));
        show(value >> 16);
        for (int child = 0; child < 3; child++) {
            if (child < 2 && fork()) { wait(0); continue; }
            asm volatile("rdrand %%r9; mov %%r9, %0" : "=r"(value) : : "r9");
            show(value);
            break;
        }
    }"#;
    let [first, again, other] = results_of(source, [1, 1, 2]);
    assert_eq!(first[..4], ["7", "0", "0", "ffffffffffff"]);
    assert_eq!(first, again);
    let drawn = std::collections::BTreeSet::from_iter(first[4..].iter().chain(&other[4..]));
    assert_eq!(drawn.len(), 6, "{first:?} {other:?}");
}

#[test]
fn generated_code_and_code_without_bounds_see_the_fixed_cpu() {
    let source = r#"extern unsigned long unlisted(void);
    asm(".text; unlisted: xor %ecx, %ecx; xgetbv; rdrand %rdx; add %rdx, %rax; ret");
    // The same code.
    const char code[] = "\x31\xc9\x0f\x01\xd0\x48\x0f\xc7\xf2\x48\x01\xd0\xc3";
    unsigned long run(char *at) { return ((unsigned long (*)(void))at)(); }
    int main(void) {
        show(unlisted());
        char *open = mmap(0, 8192, PROT_READ | PROT_WRITE | PROT_EXEC, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
        // pushf; popf; nop; ret
        run(memcpy(open, "\x9c\x9d\x90\xc3", 4));
        show(run(memcpy(open + 4090, code, sizeof code)));
        char *sealed = mmap(0, 8192, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
        memcpy(sealed + 4090, code, sizeof code);
        mprotect(sealed, 8192, PROT_READ | PROT_EXEC);
        show(run(sealed + 4090));
        // A long loop ends the stepping: mov $1000000, %eax; 1: dec %eax; jnz 1b; ret.
        show(run(memcpy(open, "\xb8\x40\x42\x0f\x00\xff\xc8\x75\xfc\xc3", 10)));
    }"#;
    let [first, again, other] = results_of(source, [1, 1, 2]);
    assert_eq!((&first, &*first[3]), (&again, "0"));
    assert!((0..3).all(|it| first[it] != other[it]), "{first:?}");
}

#[test]
fn the_same_bytes_in_an_operand_or_a_table_stay() {
    let source = r#"extern unsigned table;
    asm(".text; table: .long 0xa20f");
    int main(void) {
        unsigned value;
        asm volatile("mov $0xa20f, %0" : "=r"(value));
        show(value);
        show(table);
    }"#;
    assert_eq!(results_of(source, [0]), [["a20f", "a20f"]]);
}

#[test]
fn the_first_stack_and_a_signal_frame_are_those_of_the_fixed_machine() {
    let source = r#"void on_signal(int signal, siginfo_t *info, void *context) {
        struct _libc_fpstate *state = ((ucontext_t *)context)->uc_mcontext.fpregs;
        show(state->mxcr_mask);
        show(((unsigned long *)state)[58]);
        show(((unsigned long *)state)[64]);
    }
    int main(int count, char **arguments, char **environment) {
        while (*environment++) {}
        int keys = 0;
        for (Elf64_auxv_t *it = (Elf64_auxv_t *)environment; it->a_type; it++) keys++;
        show(keys);
        show(strcmp((char *)getauxval(AT_PLATFORM), "x86_64"));
        sigaction(SIGUSR1, &(struct sigaction){.sa_sigaction = on_signal, .sa_flags = SA_SIGINFO}, 0);
        raise(SIGUSR1);
    }"#;
    assert_eq!(results_of(source, [0]), [["14", "0", "ffff", "0", "7"]]);
}

#[test]
fn large_mappings_are_adjacent_and_need_no_memory() {
    let source = r#"char *map(unsigned long bytes) {
        return mmap(0, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    }
    int main(void) {
        // One of the two is misaligned for a huge page, wherever the first one is.
        char *first = map((4 << 20) + 4096), *second = map(4 << 20), *odd = map((4 << 20) + 4096), *third = map(4 << 20);
        show(first - second);
        show(odd - third);
        *third = 7;
        char *moved = mremap(third, 4 << 20, 8 << 20, MREMAP_MAYMOVE);
        show(third - moved);
        show(*moved);
        // Some file systems align a large mapping of a file, unless its address is fixed.
        int file = open("/proc/self/exe", O_RDONLY);
        for (int count = 0; count < 2; count++) {
            // The gap has space for the file, but not for its alignment.
            char *gap = map((5 << 20) + 4096);
            map(5 << 20);
            munmap(gap, (5 << 20) + 4096);
            show((char *)mmap(0, (5 << 20) + 4096, PROT_READ, MAP_PRIVATE, file, 0) - gap);
        }
        show(map(1ul << 40) != MAP_FAILED);
        show(map(1ul << 47) != MAP_FAILED);
        for (long bytes = 4096; bytes <= 4 << 20; bytes <<= 10)
            show(mmap(0, bytes, PROT_READ, MAP_PRIVATE | MAP_ANONYMOUS | MAP_HUGETLB | MAP_NORESERVE, -1, 0) != MAP_FAILED);
    }"#;
    assert_eq!(
        results_of(source, [0]),
        [[
            "400000", "400000", "800000", "7", "0", "0", "1", "0", "0", "0"
        ]]
    );
}

#[test]
fn the_time_of_day_takes_no_system_call() {
    let source = r#"int main(void) {
        struct timespec start, end;
        struct timeval day, by_call;
        struct timezone zone = {1, 1};
        time_t stored;
        usleep(123000);
        clock_gettime(CLOCK_MONOTONIC, &start);
        int result = gettimeofday(&day, &zone);
        time_t seconds = time(&stored), again = time(0);
        clock_gettime(CLOCK_MONOTONIC, &end);
        syscall(SYS_gettimeofday, &by_call, 0);
        show(end.tv_nsec - start.tv_nsec);
        show(result | zone.tz_minuteswest | zone.tz_dsttime);
        show(day.tv_sec == by_call.tv_sec && by_call.tv_usec - day.tv_usec <= 1ul);
        show(seconds == day.tv_sec && stored == seconds && again == seconds);
    }"#;
    // Each of the four readings takes 50 ns.
    assert_eq!(results_of(source, [0]), [["c8", "0", "1", "1"]]);
}

#[test]
fn an_untraced_child_starts_after_a_traced_one() {
    let mut untraced = Command::new("sh");
    untraced.args(["-c", ":"]);
    assert_eq!(
        output_on(&mut empty_disk(), 0, &shell("echo traced")),
        "traced\n"
    );
    assert!(untraced.status().unwrap().success());
}
