//! A lock among several stock clients in Sentinel mode, while their nodes are killed again and again.

use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::mpsc::{self, Receiver};
use std::time::{Duration, Instant};

use serde::Deserialize;

use crate::process::{Daemon, retry};
use crate::synod::{Cluster, NODES};
use crate::{Result, kills};

const CONTENDERS: usize = 6;
/// The longest wait for the lock to change hands.
const PATIENCE: Duration = Duration::from_secs(60);

/// A period in which one process could rely on the lock. Times are nanoseconds on this machine's
/// monotonic clock.
#[derive(Clone, Copy, Debug, Deserialize)]
struct Hold {
    start: u64,
    end: u64,
    /// The fencing token, if the process got one before `end`.
    token: Option<u64>,
    ending: Ending,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Ending {
    Released,
    /// The process left the lock to its timeout, or could not confirm the release.
    Abandoned,
    /// The server denied the ownership before the timeout.
    Lost,
}

/// A line of a contender.
#[derive(Deserialize)]
#[serde(untagged)]
enum Report {
    Hold(Hold),
    /// An attempt has got its replies from the node with this port.
    Served(u16),
}

/// The contenders use ioredis if `ioredis` is the folder in which it is installed, and otherwise redis-py.
pub fn run(cluster: &mut Cluster, kills: usize, ioredis: Option<&Path>) -> Result {
    let (mut contenders, mut pauses) = (Contenders::start(cluster, ioredis)?, Vec::new());
    contenders.await_progress()?;
    for kill in 1..=kills {
        let victim = usize::from(contenders.ports[kill % CONTENDERS] - cluster.resp_port(0));
        if cluster.leader()? != victim && kill % 4 != 0 {
            retry(|| cluster.run(&format!("transfer-leader r{}", victim + 1)))?;
        }
        kills::pause(kill);
        cluster.kill(&[victim])?;
        pauses.push(
            contenders
                .await_progress()
                .map_err(|error| format!("after kill {kill}: {error}"))?,
        );
        cluster.start_node(victim)?;
        if kill % 10 == 0 {
            eprintln!("kill {kill} of {kills}");
        }
    }
    let holds = &mut contenders.holds;
    check(holds)?;
    let abandoned = holds
        .iter()
        .filter(|it| it.ending == Ending::Abandoned)
        .count();
    println!(
        "through {kills} kills, {} holds did not overlap and had rising tokens; {abandoned} of them were not released",
        holds.len()
    );
    pauses.sort();
    println!(
        "all clients had resumed after {:.0?} in the median, and after at most {:.0?}",
        pauses[kills / 2],
        pauses[kills - 1]
    );
    Ok(())
}

struct Contenders {
    /// They are dropped first, so that none writes to a closed pipe.
    _processes: Vec<Daemon>,
    /// The lines of each contender by its index. `None` is its end.
    lines: Receiver<(usize, Option<String>)>,
    holds: Vec<Hold>,
    ports: [u16; CONTENDERS],
}

impl Contenders {
    fn start(cluster: &Cluster, ioredis: Option<&Path>) -> Result<Self> {
        let (sender, lines) = mpsc::channel();
        let start = |index: usize| {
            let (program, source) = match ioredis {
                Some(_) => (
                    "node",
                    &[
                        "--input-type=module",
                        "-e",
                        include_str!("../lock/contender.mjs"),
                    ][..],
                ),
                None => ("python3", &["-c", include_str!("../lock/contender.py")][..]),
            };
            let ports =
                (0..NODES).map(|node| cluster.resp_port((index + node) % NODES).to_string());
            let mut command = Command::new(program);
            command
                .current_dir(ioredis.unwrap_or(Path::new(".")))
                .args(source)
                .args(ports);
            let mut contender = Daemon::spawn(command.stdout(Stdio::piped()))?;
            let (output, sender) = (contender.0.stdout.take().ok_or("no pipe")?, sender.clone());
            std::thread::spawn(move || {
                let lines = BufReader::new(output).lines().map(std::io::Result::ok);
                lines
                    .chain([None])
                    .try_for_each(|line| sender.send((index, line)))
            });
            Ok(contender)
        };
        Ok(Self {
            _processes: (0..CONTENDERS).map(start).collect::<Result<_>>()?,
            lines,
            holds: Vec::new(),
            ports: [0; CONTENDERS],
        })
    }

    fn record(&mut self, (index, line): (usize, Option<String>)) -> Result<(usize, Report)> {
        let report = serde_json::from_str(&line.ok_or("a contender has failed")?)?;
        match report {
            Report::Hold(hold) => self.holds.push(hold),
            Report::Served(port) => self.ports[index] = port,
        }
        Ok((index, report))
    }

    /// Waits until the lock has been acquired and released after this call. Returns the time until every
    /// contender was served.
    fn await_progress(&mut self) -> Result<Duration> {
        let start = Instant::now();
        while let Ok(line) = self.lines.try_recv() {
            self.record(line)?;
        }
        // Each contender may still report one attempt and one hold from before.
        let (mut served, mut released, mut resumed) = ([0; CONTENDERS], 0, None);
        loop {
            let line = self
                .lines
                .recv_timeout(PATIENCE)
                .ok()
                .filter(|_| start.elapsed() < PATIENCE);
            match self
                .record(line.ok_or("a client is stuck, or the lock does not change hands")?)?
            {
                (_, Report::Hold(hold)) => {
                    released += usize::from(hold.ending == Ending::Released && hold.token.is_some())
                }
                (index, Report::Served(_)) => served[index] += 1,
            }
            resumed = resumed.or_else(|| served.iter().all(|it| *it > 1).then(|| start.elapsed()));
            if let Some(resumed) = resumed.filter(|_| released > CONTENDERS) {
                return Ok(resumed);
            }
        }
    }
}

fn check(holds: &mut [Hold]) -> Result {
    if let Some(hold) = holds.iter().find(|hold| hold.ending == Ending::Lost) {
        return Err(format!("the server dropped a lock before its timeout: {hold:?}").into());
    }
    holds.sort_by_key(|hold| hold.start);
    if let Some(pair) = holds.windows(2).find(|pair| pair[1].start < pair[0].end) {
        return Err(format!("two processes held the lock at once: {pair:?}").into());
    }
    let tokens: Vec<_> = holds.iter().filter_map(|hold| hold.token).collect();
    match tokens.windows(2).find(|pair| pair[1] <= pair[0]) {
        Some(pair) => Err(format!("fencing token {} followed {}", pair[1], pair[0]).into()),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn overlaps_stale_tokens_and_lost_locks_fail_the_check() {
        let hold = |start, end, token, ending| Hold {
            start,
            end,
            token,
            ending,
        };
        let passes =
            |second| check(&mut [second, hold(10, 20, Some(5), Ending::Abandoned)]).is_ok();
        assert!(passes(hold(20, 30, Some(6), Ending::Released)));
        assert!(passes(hold(20, 30, None, Ending::Abandoned)));
        assert!(!passes(hold(19, 30, Some(6), Ending::Released)));
        assert!(!passes(hold(20, 30, Some(5), Ending::Released)));
        assert!(!passes(hold(20, 30, Some(6), Ending::Lost)));
    }
}
