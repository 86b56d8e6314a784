//! Where the tests of the host and the server run: on the emulated kernel or the real one, and on which ports.

use std::net::{TcpStream, UdpSocket};
use std::process::Command;
use std::time::{Duration, Instant};

/// Ends the test here if it has passed under `synod run`.
///
/// A test stays on the real kernel if it is about that kernel, or if it has a closed-loop load: computing
/// takes no simulated time, so such a load makes a timeout very expensive.
macro_rules! simulate {
    () => {
        if crate::platform::has_passed_in_simulation() {
            return;
        }
    };
}

/// Runs the current test under the `synod` that `SIMULATE_WITH` names, if that is set.
pub fn has_passed_in_simulation() -> bool {
    let Some(synod) = std::env::var_os("SIMULATE_WITH") else {
        return false;
    };
    let seed = std::env::var("SIMULATE_SEED").unwrap_or_else(|_| "0".to_owned());
    let mut command = Command::new(synod);
    command
        .env_clear()
        .env("PATH", std::env::var_os("PATH").unwrap_or_default())
        .args(["run", "--seed", &seed, "--for", "10m", "--"])
        .arg(std::env::current_exe().unwrap())
        .args([
            "--include-ignored",
            "--exact",
            std::thread::current().name().unwrap(),
        ]);
    let output = command
        .output()
        .expect("SIMULATE_WITH is the absolute path of `synod`");
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert!(
        output.status.success() && text.contains("ok. 1 passed"),
        "{text}\nReplay with: {command:?}"
    );
    true
}

/// Returns the first of `count` TCP ports in `range` that no other test gets while this process runs.
///
/// A UDP socket of the same number is the lock. A trial listener would reserve nothing, and a child that
/// another thread is starting could keep it open.
pub fn reserve_ports(range: std::ops::Range<u16>, count: u16) -> u16 {
    let reserve = |first: &u16| {
        UdpSocket::bind(("127.0.0.1", *first))
            .map(std::mem::forget)
            .is_ok()
            && (*first..first + count).all(|port| TcpStream::connect(("127.0.0.1", port)).is_err())
    };
    range
        .step_by(count.into())
        .find(reserve)
        .expect("a free port")
}

/// Waits until the condition `holds`, for at most a minute of real or simulated time.
pub fn eventually(what: &str, mut holds: impl FnMut() -> bool) {
    let started = Instant::now();
    while !holds() {
        assert!(
            started.elapsed() < Duration::from_secs(60),
            "never happened: {what}"
        );
        std::thread::sleep(Duration::from_millis(20));
    }
}
