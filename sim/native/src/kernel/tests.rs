//! Drives the kernel without a process: what needs faults or an exact interleaving.

use std::cell::RefCell;
use std::fs::File;
use std::rc::Rc;

use synod_adapter::{DiskError, DiskOk, DiskOp};
use syscalls::Sysno;

use super::arguments::Address;
use super::fs::{DATA, mount};
use super::memory::{MILLISECOND, Record};
use super::platform::{AddressSpace, Image, Platform, Registers, SharedRegion, Trap};
use super::tasks::ThreadId;
use super::*;

/// Memory without a CPU.
struct PlainMemory(RefCell<Vec<u8>>, Image);

impl AddressSpace for PlainMemory {
    fn read(&self, address: u64, buffer: &mut [u8]) -> nix::Result<()> {
        let range = address as usize..(address as usize).saturating_add(buffer.len());
        self.0
            .borrow()
            .get(range)
            .map(|it| buffer.copy_from_slice(it))
            .ok_or(Errno::EFAULT)
    }

    fn write(&self, address: u64, bytes: &[u8]) -> nix::Result<()> {
        let range = address as usize..(address as usize).saturating_add(bytes.len());
        self.0
            .borrow_mut()
            .get_mut(range)
            .map(|it| it.copy_from_slice(bytes))
            .ok_or(Errno::EFAULT)
    }

    fn run(&self, _: ThreadId, _: &mut Registers) -> Result<Trap, RunnerError> {
        Err(RunnerError::Killed)
    }

    fn vector_state(&self, _: ThreadId) -> Result<Vec<u8>, RunnerError> {
        Ok(Vec::new())
    }

    fn set_vector_state(&self, _: ThreadId, _: Option<Vec<u8>>) {}

    fn map(
        &self,
        _: &File,
        _: Option<std::sync::Arc<str>>,
        _: bool,
        _: [u64; 6],
    ) -> Result<nix::Result<u64>, RunnerError> {
        Ok(Err(Errno::ENOMEM))
    }

    fn perform(&self, _: Sysno, _: [u64; 6]) -> Result<nix::Result<u64>, RunnerError> {
        Ok(Ok(0))
    }

    fn regions(&self) -> Result<Vec<platform::Region>, RunnerError> {
        Ok(Vec::new())
    }

    fn shared_regions(&self) -> Result<Vec<SharedRegion>, RunnerError> {
        Ok(Vec::new())
    }

    fn fork(&self) -> Result<Rc<dyn AddressSpace>, RunnerError> {
        Ok(Rc::new(Self(self.0.clone(), Image::default())))
    }

    fn copy(&self, _: &mut platform::CopiedMemory) -> Result<Rc<dyn AddressSpace>, RunnerError> {
        self.fork()
    }

    fn run_instruction(&self, _: ThreadId, _: &mut Registers) -> Result<Option<Trap>, RunnerError> {
        Err(RunnerError::Killed)
    }

    fn patch(&self, _: u64, _: u8) -> nix::Result<u8> {
        Err(Errno::EFAULT)
    }

    fn resident_bytes(&self) -> u64 {
        0
    }

    fn image(&self) -> &Image {
        &self.1
    }
}

impl Platform for Clock {
    fn spawn(
        &self,
        _: &Program,
        _: &elf_file::ElfFile,
        _: Option<&elf_file::ElfFile>,
        _: [u8; 16],
    ) -> Result<(Rc<dyn AddressSpace>, Registers), RunnerError> {
        let memory = PlainMemory(RefCell::new(vec![0; 1 << 16]), Image::default());
        Ok((
            Rc::new(memory),
            Registers {
                rsp: 1 << 16,
                rip: 100,
                ..Registers::default()
            },
        ))
    }

    fn copy(&self, _: &mut platform::CopiedMemory) -> Result<Box<dyn Platform>, RunnerError> {
        Err(RunnerError::Killed)
    }

    fn cpu_info(&self) -> String {
        String::new()
    }

    fn clock(&self) -> &Clock {
        self
    }

    fn memory_file(&self) -> Result<File, RunnerError> {
        Ok(tempfile::tempfile()?)
    }
}

/// The address of the path `f`, of a buffer, and the descriptor of that file.
const PATH: u64 = 8;
const BUFFER: u64 = 4096;
const FILE: u64 = 3;

/// Returns a kernel with an empty disk, and a process that has no CPU.
pub(crate) fn with_process() -> (Kernel, ProcessId) {
    let mut kernel = Kernel::new(
        Hardware::new(Clock::default()),
        layout::new_tree(std::sync::Arc::new(crate::host::RealHost::new("/"))),
        Network::new(Node(0), 1),
        [0; 32],
    );
    while !mount::mount(&mut kernel.fs, DATA) {
        let request = kernel.fs.disk.outgoing.remove(0);
        kernel.fs.complete(request.id, Ok(DiskOk::Data([].into())));
    }
    let shell = Program {
        path: "/bin/sh".to_owned(),
        ..Program::default()
    };
    let process = kernel.start(&shell, DATA).unwrap();
    (kernel, process)
}

/// A process with two threads, which has created a file on the disk.
#[derive(Clone)]
struct Machine {
    kernel: Kernel,
    memory: Memory,
    threads: Vec<ThreadId>,
}

impl Machine {
    fn new(flags: i32) -> Self {
        let (kernel, process) = with_process();
        let mut machine = Self {
            memory: kernel.memory_of(process),
            kernel,
            threads: vec![process.first_thread()],
        };
        machine.call(0, Sysno::clone, &[libc::CLONE_THREAD as u64]);
        machine.threads = machine.kernel.tasks.threads_of(process);
        machine.memory.write(Address(PATH), b"f").unwrap();
        machine.call(
            0,
            Sysno::open,
            &[PATH, (flags | libc::O_CREAT | libc::O_RDWR) as u64, 0o600],
        );
        machine.succeed();
        assert_eq!(machine.result(0), Some(Ok(FILE)));
        machine
    }

    fn call(&mut self, index: usize, number: Sysno, arguments: &[u64]) -> Option<nix::Result<u64>> {
        let (thread, arguments) = (
            self.threads[index],
            std::array::from_fn(|at| *arguments.get(at).unwrap_or(&0)),
        );
        let call = Call::new(
            number,
            arguments,
            thread,
            self.kernel.tasks[thread].process,
            self.memory.clone(),
        );
        scheduler::execute(&mut self.kernel, call, 0).unwrap();
        self.result(index)
    }

    /// Returns the result of a thread's last call, or `None` while it is blocked.
    fn result(&mut self, index: usize) -> Option<nix::Result<u64>> {
        scheduler::wake(&mut self.kernel).unwrap();
        invariants::check(&self.kernel);
        let thread = &self.kernel.tasks[self.threads[index]];
        let value = thread
            .blocked
            .is_none()
            .then_some(thread.registers.rax as i64)?;
        Some(u64::try_from(value).map_err(|_| Errno::from_raw(-value as i32)))
    }

    fn fill_buffer(&self, words: &[u64]) {
        let record = Record::new().words(words);
        self.memory.write(Address(BUFFER), &record).unwrap();
    }

    /// Completes the newest disk operation without an error, and returns it.
    fn succeed(&mut self) -> DiskOp {
        self.complete(Ok(DiskOk::Done))
    }

    /// Completes the newest disk operation, and returns it.
    fn complete(&mut self, result: Result<DiskOk, DiskError>) -> DiskOp {
        let Some(Effect::Disk(DiskRequest { id, op, .. })) = self.kernel.effects.pop() else {
            panic!("no operation is in flight")
        };
        self.kernel.fs.complete(id, result);
        self.kernel.scheduler.has_news = true;
        scheduler::wake(&mut self.kernel).unwrap();
        op
    }
}

#[test]
fn an_fsync_blocks_only_its_thread_and_reports_its_failure() {
    let mut machine = Machine::new(0);
    assert_eq!(machine.call(0, Sysno::fsync, &[FILE]), None);
    machine.call(1, Sysno::write, &[FILE, BUFFER, 5]);
    machine.succeed();
    assert_eq!([machine.result(0), machine.result(1)], [None, Some(Ok(5))]);
    assert!(matches!(
        machine.complete(Err(DiskError::Io)),
        DiskOp::Sync(_)
    ));
    assert_eq!(machine.result(0), Some(Err(Errno::EIO)));
}

#[test]
fn concurrent_appends_do_not_overlap() {
    let mut machine = Machine::new(libc::O_APPEND);
    machine.call(0, Sysno::write, &[FILE, BUFFER, 5]);
    machine.call(1, Sysno::write, &[FILE, BUFFER, 5]);
    assert!(matches!(machine.succeed(), DiskOp::Write { offset: 0, .. }));
    assert!(matches!(machine.succeed(), DiskOp::Write { offset: 5, .. }));
}

#[test]
fn a_full_disk_gives_a_short_write_and_then_an_error() {
    let mut machine = Machine::new(0);
    for expected in [Ok(512), Err(Errno::ENOSPC)] {
        machine.call(0, Sysno::write, &[FILE, BUFFER, 2000]);
        machine.complete(Err(DiskError::NoSpace));
        machine.complete(Ok(DiskOk::Length(512)));
        assert_eq!(machine.result(0), Some(expected));
    }
}

#[test]
fn a_failed_fsync_reaches_each_file_that_was_open_once() {
    let mut machine = Machine::new(0);
    let earlier = machine.call(0, Sysno::open, &[PATH]).unwrap().unwrap();
    machine.call(0, Sysno::fsync, &[FILE]);
    machine.complete(Err(DiskError::Io));
    let later = machine.call(0, Sysno::open, &[PATH]).unwrap().unwrap();
    let results = [FILE, later, earlier, earlier].map(|file| {
        machine.call(0, Sysno::fsync, &[file]);
        machine.succeed();
        machine.result(0).unwrap()
    });
    assert_eq!(results, [Ok(0), Ok(0), Err(Errno::EIO), Ok(0)]);
}

#[test]
fn an_aio_request_takes_turns_with_threads_and_reports_a_failed_fsync() {
    let mut machine = Machine::new(libc::O_DIRECT | libc::O_DSYNC);
    // This memory has no mappings, so the ring's zeroed index stands at an unused address.
    let ring = aio::ring::Ring::new(&machine.kernel.hardware, 0, 1).unwrap();
    let process = machine.kernel.tasks[machine.threads[0]].process;
    let (space, address) = (machine.kernel.tasks[process].space, Address(2 * BUFFER));
    machine.kernel.aio.contexts.add(aio::Context {
        space,
        address,
        events: 1,
        ring,
    });
    // A list of one `iocb`, which writes 512 bytes.
    machine.fill_buffer(&[BUFFER + 8, 7, 0, FILE << 32 | 1, BUFFER, 512, 0, 0, 0]);
    let submitted = machine.call(0, Sysno::io_submit, &[address.0, 1, BUFFER]);
    assert_eq!(submitted, Some(Ok(1)));
    machine.kernel.clock().advance(MILLISECOND);
    assert_eq!(
        machine.call(0, Sysno::io_getevents, &[address.0, 1, 1, BUFFER]),
        None
    );
    assert_eq!(
        machine.call(1, Sysno::lseek, &[FILE, 0, libc::SEEK_END as u64]),
        None
    );
    assert!(matches!(machine.succeed(), DiskOp::Write { offset: 0, .. }));
    assert_eq!(
        [machine.result(0), machine.result(1)],
        [None, Some(Ok(512))]
    );
    assert!(matches!(
        machine.complete(Err(DiskError::Io)),
        DiskOp::Sync(_)
    ));
    assert_eq!(machine.result(0), Some(Ok(1)));
    let event = machine.memory.words(Address(BUFFER));
    assert_eq!(event, Ok([7, BUFFER + 8, -libc::EIO as u64]));
}

#[test]
fn sync_waits_until_the_disk_works() {
    let mut machine = Machine::new(0);
    machine.call(0, Sysno::sync, &[]);
    machine.complete(Err(DiskError::Io));
    machine.kernel.clock().advance(10 * MILLISECOND);
    assert_eq!(machine.result(0), None);
    assert_eq!(machine.succeed(), DiskOp::SyncDir);
    assert_eq!(machine.result(0), Some(Ok(0)));
}

#[test]
fn a_clone_continues_a_blocked_call_on_its_own() {
    let mut original = Machine::new(0);
    original.call(0, Sysno::pipe, &[BUFFER]);
    original.call(0, Sysno::read, &[FILE + 1, BUFFER, 3]);
    let mut clone = original.clone();
    clone.call(1, Sysno::write, &[FILE + 2, BUFFER, 5]);
    original.call(1, Sysno::close, &[FILE + 2]);
    assert_eq!(
        [clone.result(0), original.result(0)],
        [Some(Ok(3)), Some(Ok(0))]
    );
}

#[test]
fn only_a_thread_that_does_nothing_but_poll_is_made_to_wait() {
    let mut machine = Machine::new(0);
    for _ in 0..100 {
        assert_eq!(machine.call(0, Sysno::poll, &[]), Some(Ok(0)));
        machine.call(0, Sysno::getpid, &[]);
    }
    assert!((0..100).any(|_| machine.call(0, Sysno::poll, &[]).is_none()));
}

#[test]
fn direct_io_must_be_aligned() {
    let mut machine = Machine::new(libc::O_DIRECT);
    for [buffer, length, offset] in [[BUFFER + 1, 512, 0], [BUFFER, 511, 0], [BUFFER, 512, 1]] {
        assert_eq!(
            machine.call(0, Sysno::pwrite64, &[FILE, buffer, length, offset]),
            Some(Err(Errno::EINVAL))
        );
    }
    assert_eq!(
        machine.call(0, Sysno::pwrite64, &[FILE, BUFFER, 512, 512]),
        None
    );
}

#[test]
fn a_handler_interrupts_a_wait_or_restarts_it() {
    for (flags, result, address) in [
        (0, Err(Errno::EINTR), 100),
        (libc::SA_RESTART, Ok(Sysno::futex as u64), 98),
    ] {
        let (mut machine, signal, handler) = (Machine::new(0), libc::SIGUSR1 as u64, 777);
        machine.fill_buffer(&[handler, flags as u64]);
        machine.call(0, Sysno::rt_sigaction, &[signal, BUFFER]);
        assert_eq!(
            machine.call(0, Sysno::futex, &[BUFFER, libc::FUTEX_WAIT as u64, handler]),
            None
        );
        machine.call(1, Sysno::tkill, &[machine.threads[0].0.into(), signal]);
        let registers = &mut machine.kernel.tasks[machine.threads[0]].registers;
        assert_eq!(
            (registers.rip, registers.rdi, registers.rsp % 16),
            (handler, signal, 8)
        );
        registers.rsp += 8;
        assert_eq!(machine.call(0, Sysno::rt_sigreturn, &[]), Some(result));
        assert_eq!(
            machine.kernel.tasks[machine.threads[0]].registers.rip,
            address
        );
    }
}

#[test]
fn no_arguments_make_the_kernel_panic() {
    let values = [
        0,
        0,
        1,
        1,
        2,
        2,
        3,
        4,
        5,
        6,
        7,
        PATH,
        64,
        BUFFER,
        BUFFER,
        BUFFER + 8,
        1 << 31,
        1 << 63,
        u64::MAX,
        libc::AT_FDCWD as u64,
    ];
    let numbers = Vec::from_iter(Sysno::iter());
    let (mut dice, mut finished) = (ChaCha8Rng::from_seed([0; 32]), 0);
    let mut pick = |count: usize| dice.next_u32() as usize % count;
    for _ in 0..3000 {
        let mut machine = Machine::new(0);
        machine.call(0, Sysno::socketpair, &[1, 1, 0, BUFFER]);
        machine.call(0, Sysno::socket, &[2, 1]);
        machine.call(0, Sysno::epoll_create1, &[]);
        machine.fill_buffer(&[(); 8].map(|()| values[pick(values.len())]));
        let (kernel, thread) = (&mut machine.kernel, machine.threads[0]);
        let mut has_stopped = false;
        for _ in 0..30 {
            let Some(caller) = kernel
                .tasks
                .threads
                .get(&thread)
                .filter(|it| it.blocked.is_none())
            else {
                break;
            };
            let arguments = [(); 6].map(|()| values[pick(values.len())]);
            let call = Call::new(
                numbers[pick(numbers.len())],
                arguments,
                thread,
                caller.process,
                machine.memory.clone(),
            );
            let result = scheduler::execute(kernel, call, 0).and_then(|()| scheduler::wake(kernel));
            finished += usize::from(result.is_ok());
            has_stopped |= result.is_err();
        }
        // An error of the runner ends a run, and so does not release the file of its call.
        if !has_stopped {
            invariants::check(kernel);
        }
    }
    assert!(finished > 10_000, "{finished}");
}

#[test]
fn only_an_absolute_sleep_follows_a_jump_of_the_wall_clock() {
    const SECOND: u64 = memory::SECOND;
    let mut machine = Machine::new(0);
    machine.kernel.set_time(0, 100 * SECOND);
    let clock = libc::CLOCK_REALTIME as u64;
    for (thread, flags, seconds) in [(0, libc::TIMER_ABSTIME as u64, 110), (1, 0, 10)] {
        machine.fill_buffer(&[seconds, 0]);
        machine.call(thread, Sysno::clock_nanosleep, &[clock, flags, BUFFER]);
    }
    let is_over = |mut machine: Machine, monotonic: u64, wall: u64| {
        machine.kernel.set_time(monotonic * SECOND, wall * SECOND);
        let result = [0, 1].map(|thread| machine.result(thread).is_some());
        (machine, result)
    };
    let (machine, result) = is_over(machine, 11, 109);
    assert_eq!(result, [false, true]);
    assert_eq!(is_over(machine, 11, 110).1, [true, true]);
}
