//! The programs that the tests run, each as a copy of the test program.

use std::fs::{self, File};
use std::hash::{BuildHasher, RandomState};
use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::os::unix::fs::OpenOptionsExt;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::{Mutex, mpsc};
use std::thread;
use std::time::{Duration, Instant};

use nix::sys::signal::{SigSet, Signal, raise};
use nix::sys::time::TimeSpec;
use nix::sys::timerfd::{ClockId, Expiration, TimerFd, TimerFlags, TimerSetTimeFlags};
use synod_mapping::{Mapping, Persistence};
use xxhash_rust::xxh3::xxh3_64;

use super::call_sequences;

#[test]
#[ignore = "other tests run it as a child process"]
fn main() {
    let program = std::env::var("PROGRAM").unwrap();
    match program.split_once(' ').unwrap_or((&program, "")) {
        ("files", seed) => call_sequences::files(seed.parse().unwrap()),
        ("sockets", seed) => call_sequences::sockets(seed.parse().unwrap()),
        ("blocking", _) => blocking(),
        ("cpu", _) => println!(
            "> avx2: {}, rdrand: {}, rdseed: {}",
            is_x86_feature_detected!("avx2"),
            is_x86_feature_detected!("rdrand"),
            is_x86_feature_detected!("rdseed")
        ),
        ("spin", _) => spin(),
        ("count", _) => count(),
        ("race", _) => race(),
        ("durability", _) => durability(),
        ("port", port) => {
            let address = format!("127.0.0.1:{port}");
            let connects = TcpStream::connect(&address).is_ok();
            println!(
                "> connects: {connects}, binds: {}",
                TcpListener::bind(&address).is_ok()
            );
        }
        other => panic!("unknown program {other:?}"),
    }
}

fn blocking() {
    let (listener, moment) = (
        TcpListener::bind("0.0.0.0:0").unwrap(),
        Duration::from_millis(20),
    );
    let mut sender =
        TcpStream::connect(("127.0.0.1", listener.local_addr().unwrap().port())).unwrap();
    sender.set_read_timeout(Some(moment)).unwrap();
    println!("> read times out: {:?}", sender.read(&mut [0]));
    let writer = thread::spawn(move || sender.write(&b"more than any buffer".repeat(500_000)));
    let mut received = Vec::new();
    listener
        .accept()
        .unwrap()
        .0
        .read_to_end(&mut received)
        .unwrap();
    println!(
        "> sent {:?}, received {}",
        writer.join().unwrap(),
        xxh3_64(&received)
    );

    let [holder, waiter] = [(); 2].map(|()| File::create("lock").unwrap());
    holder.lock().unwrap();
    let (locked, is_locked) = mpsc::channel();
    thread::spawn(move || locked.send(waiter.lock()));
    println!("> while held: {:?}", is_locked.recv_timeout(moment));
    drop(holder);
    println!("> after the close: {:?}", is_locked.recv());

    let (timer, start) = (
        TimerFd::new(ClockId::CLOCK_MONOTONIC, TimerFlags::empty()).unwrap(),
        Instant::now(),
    );
    timer
        .set(
            Expiration::Interval(TimeSpec::from(moment)),
            TimerSetTimeFlags::empty(),
        )
        .unwrap();
    println!(
        "> timer: {:?} {}",
        [timer.wait(), timer.wait()],
        start.elapsed() >= 2 * moment
    );

    let signals = SigSet::from(Signal::SIGUSR1);
    signals.thread_block().unwrap();
    raise(Signal::SIGUSR1).unwrap();
    println!("> signal: {:?}", signals.wait());
}

fn spin() {
    static IS_RELEASED: AtomicBool = AtomicBool::new(false);
    thread::spawn(|| {
        thread::sleep(Duration::from_millis(10));
        IS_RELEASED.store(true, Ordering::SeqCst);
    });
    while !IS_RELEASED.load(Ordering::SeqCst) {
        std::hint::spin_loop();
    }
    println!("> released");
}

/// Computes for a few tenths of a second, in loops whose general registers repeat.
fn count() {
    static COUNTER: AtomicU32 = AtomicU32::new(40_000_000);
    let start = Instant::now();
    while COUNTER.fetch_sub(1, Ordering::SeqCst) != 1 {}
    let mut sum = 0.0_f64;
    while std::hint::black_box(sum) < 1e8 {
        sum += 1.0;
    }
    // A preemption would have taken a millisecond.
    println!("> {}", start.elapsed().as_millis());
}

fn race() {
    let order = Mutex::new(String::new());
    thread::scope(|scope| {
        for name in ['a', 'b', 'c'] {
            let order = &order;
            scope.spawn(move || {
                for _ in 0..30 {
                    nix::unistd::getppid();
                    order.lock().unwrap().push(name);
                }
            });
        }
    });
    println!("> {}", order.lock().unwrap());
    println!("> {} {:p}", RandomState::new().hash_one(0), Box::new(0));
    let start = Instant::now();
    thread::sleep(Duration::from_secs(3600));
    println!("> slept for {} s", start.elapsed().as_secs());
}

fn durability() {
    let sync = |path: &str| File::open(path).unwrap().sync_all().unwrap();
    let long = format!("first/{}.wal", "0".repeat(60));
    for (folder, path, text) in [
        ("first", &*long, "synced"),
        ("first", "first/mapped", "1111"),
        ("other", "other/name-not-synced", "synced"),
    ] {
        fs::create_dir_all(folder).unwrap();
        fs::write(path, text).unwrap();
        sync(path);
    }
    fs::write("first/data-not-synced", "lost").unwrap();
    let mut options = File::options();
    let mapped = options.read(true).write(true).open("first/mapped").unwrap();
    options
        .create(true)
        .custom_flags(libc::O_SYNC)
        .open("first/o-sync")
        .unwrap()
        .write_all(b"synced")
        .unwrap();
    sync("first");
    fs::rename("first", "renamed").unwrap();
    sync(".");

    let mut mapping = Mapping::new(&mapped, Persistence::Msync).unwrap();
    mapping
        .store(0, b"2222")
        .and_then(|()| mapping.flush(0, 4))
        .and_then(|()| mapping.fence())
        .unwrap();
    mapping.store(0, b"3333").unwrap();
}
