//! Condenses the thread dumps of stalled replicas. Threads with equal stacks share a row.

use std::collections::BTreeMap;

use super::rows::shortened;
use super::section;

const STACKS_PER_REPLICA: usize = 6;
const FRAMES_PER_STACK: usize = 4;
/// The lines that are shown of a dump in an unknown format.
const RAW_LINES: usize = 30;
/// The starts of the frames in which every waiting thread of Go or the JVM ends.
const RUNTIME_FRAMES: [&str; 7] = [
    "runtime.",
    "sync.",
    "internal/",
    "syscall.",
    "java.",
    "jdk.",
    "sun.",
];
/// The states of a thread that waits for another one, and not for work.
const BLOCKED_STATES: [&str; 5] = ["semacquire", "Mutex", "WaitGroup", "chan send", "BLOCKED"];

/// Returns the state and the innermost functions of a goroutine or a Java thread.
fn condense(block: &[String]) -> Option<String> {
    let (state, frames) = if let Some(header) = block.first()?.strip_prefix("goroutine ") {
        let calls = block[1..]
            .iter()
            .filter(|line| !line.starts_with(' ') && !line.starts_with("created by"));
        (
            header.split(['[', ']', ',']).nth(1)?,
            Vec::from_iter(calls.map(String::as_str)),
        )
    } else {
        let state = block
            .get(1)?
            .trim()
            .strip_prefix("java.lang.Thread.State: ")?;
        (
            state,
            block
                .iter()
                .filter_map(|line| line.strip_prefix(" at "))
                .collect(),
        )
    };
    let own = frames
        .into_iter()
        .filter(|frame| !RUNTIME_FRAMES.iter().any(|start| frame.starts_with(start)));
    let names = Vec::from_iter(
        own.filter_map(|frame| frame.rsplit_once('(')?.0.rsplit('/').next())
            .take(FRAMES_PER_STACK),
    );
    (!names.is_empty()).then(|| format!("[{state}] {}", names.join(" < ")))
}

/// Formats the dumps. Blocked stacks come first, and then those that the fewest replicas have.
pub(super) fn sections(dumps: &BTreeMap<String, Vec<String>>) -> String {
    let counted = Vec::from_iter(dumps.values().map(|lines| {
        let mut counts = BTreeMap::<String, usize>::new();
        for stack in lines.split(String::is_empty).filter_map(condense) {
            *counts.entry(stack).or_default() += 1;
        }
        counts
    }));
    let rank = |stack: &str| {
        let is_blocked = BLOCKED_STATES
            .iter()
            .any(|state| stack.split(']').take(1).any(|own| own.contains(state)));
        (
            !is_blocked,
            counted
                .iter()
                .filter(|counts| counts.contains_key(stack))
                .count(),
        )
    };
    let of_replica =
        |((replica, lines), counts): ((&String, &Vec<String>), &BTreeMap<String, usize>)| {
            let mut stacks = Vec::from_iter(counts);
            stacks.sort_by_key(|(stack, _)| rank(stack));
            let rows = match stacks[..] {
                [] => Vec::from_iter(lines.iter().take(RAW_LINES).cloned()),
                _ => Vec::from_iter(
                    stacks
                        .iter()
                        .take(STACKS_PER_REPLICA)
                        .map(|(stack, threads)| format!("{threads} x {stack}")),
                ),
            };
            section(
                &format!("Stacks of the threads of {replica} (--export writes all)"),
                rows.iter().map(|row| shortened(row)),
            )
        };
    dumps.iter().zip(&counted).map(of_replica).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_stacks_are_counted_and_blocked_ones_come_first() {
        let idle = "goroutine 1 [select]:\nmain.idle()\n /a.go:1\n\n";
        let go = "goroutine 2 [semacquire, 1 minutes]:\nsync.(*Mutex).Lock(0x1)\n /m.go:1\nx.io/db.(*Store).Put(0x2)\n /s.go:1\nmain.run()\n\n";
        let java = "\"main\" #1\n   java.lang.Thread.State: RUNNABLE\n at sun.Net.poll(Native Method)\n at a.B.c(B.java:1)";
        let lines = [idle, idle, go, java]
            .concat()
            .lines()
            .map(str::to_owned)
            .collect();
        let text = sections(&[("r1".to_owned(), lines)].into());
        let rows = [
            "  1 x [semacquire] db.(*Store).Put < main.run",
            "  1 x [RUNNABLE] a.B.c",
            "  2 x [select] main.idle",
        ];
        assert_eq!(Vec::from_iter(text.lines().skip(2)), rows);
    }
}
