//! redis-py's `Lock` among several processes, while the leader is killed again and again.

use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};
use std::sync::mpsc::{self, Receiver};
use std::time::{Duration, Instant};

use serde::Deserialize;

use crate::process::Daemon;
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

pub fn run(cluster: &mut Cluster, kills: usize) -> Result {
    let (sender, lines) = mpsc::channel();
    let mut contenders = Vec::new();
    for index in 0..CONTENDERS {
        let ports = (0..NODES).map(|node| cluster.resp_port((index + node) % NODES).to_string());
        let mut command = Command::new("python3");
        command
            .args(["-c", include_str!("../lock/contender.py")])
            .args(ports);
        let mut contender = Daemon::spawn(command.stdout(Stdio::piped()))?;
        let (output, sender) = (contender.0.stdout.take().ok_or("no pipe")?, sender.clone());
        std::thread::spawn(move || {
            let lines = BufReader::new(output).lines().map(std::io::Result::ok);
            lines.chain([None]).try_for_each(|line| sender.send(line))
        });
        contenders.push(contender);
    }

    let mut holds = Vec::new();
    await_progress(&lines, &mut holds)?;
    for kill in 1..=kills {
        let leader = cluster.leader()?;
        kills::pause(kill);
        cluster.kill(&[leader])?;
        await_progress(&lines, &mut holds)
            .map_err(|error| format!("after kill {kill}: {error}"))?;
        cluster.start_node(leader)?;
        if kill % 10 == 0 {
            eprintln!("kill {kill} of {kills}");
        }
    }
    check(&mut holds)?;
    let abandoned = holds
        .iter()
        .filter(|it| it.ending == Ending::Abandoned)
        .count();
    println!(
        "through {kills} leader kills, {} holds did not overlap and had rising tokens; {abandoned} of them were not released",
        holds.len()
    );
    Ok(())
}

/// Collects holds until one has been acquired and released after this call. `None` in `lines` is
/// the end of a contender.
fn await_progress(lines: &Receiver<Option<String>>, holds: &mut Vec<Hold>) -> Result {
    let parse = |line: Option<String>| -> Result<Hold> {
        Ok(serde_json::from_str(
            &line.ok_or("a contender has failed")?,
        )?)
    };
    for line in lines.try_iter() {
        holds.push(parse(line)?);
    }
    // Each contender may still report one hold from before.
    let (deadline, mut released) = (Instant::now() + PATIENCE, 0);
    while released <= CONTENDERS {
        let line = lines.recv_timeout(deadline.saturating_duration_since(Instant::now()));
        let hold = parse(line.map_err(|_| "the lock does not change hands")?)?;
        released += usize::from(hold.ending == Ending::Released && hold.token.is_some());
        holds.push(hold);
    }
    Ok(())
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
