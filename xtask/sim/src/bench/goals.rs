//! The floor and the aim of each figure. The names here must equal those of the measured figures.

use super::workload::{ALL_KINDS, KINDS};

/// The targets for one figure.
pub struct Goal {
    /// The figure's name.
    pub name: &'static str,
    /// The worst acceptable value. Where less is better, it is at or above the aim.
    pub floor: f64,
    /// The best value that seems achievable.
    pub aim: f64,
    pub better: Better,
}

/// The direction in which a figure improves.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Better {
    More,
    Less,
}

/// The figures of the simulator in one thread.
pub const SINGLE_THREAD: [&str; 5] = [
    "kernel alone, five hosts pinging",
    "five replicas, faults, all checkers",
    "idle, five replicas",
    "idle, five replicas, all checkers",
    "copy of a run at 1000 operations",
];

/// The figures of the engine alone.
pub const COMMANDS: [&str; 4] = [
    "three replicas, typed, window 100",
    "three replicas, typed, one by one",
    "three replicas, frames and files in memory, window 100",
    "three replicas, frames and files in memory, one by one",
];

/// The figure of recovery from a long log.
pub const BOOT: &str = "boot, a log of 16-byte values";

/// The figures of whole sweeps of the default suite.
pub const SUITE: [&str; 12] = [
    "seeds of the mix",
    "runs with 300 operations and a fault",
    "operations of a run",
    "messages of a run",
    "faults of a run",
    "leader changes of a run",
    "runs with a leader change",
    "messages of the mix",
    "simulated time of the mix",
    "accounted memory of a run",
    "two workers against one",
    KINDS,
];

const fn more(name: &'static str, floor: f64, aim: f64) -> Goal {
    Goal {
        name,
        floor,
        aim,
        better: Better::More,
    }
}

const fn less(name: &'static str, floor: f64, aim: f64) -> Goal {
    Goal {
        name,
        floor,
        aim,
        better: Better::Less,
    }
}

const GOALS: [Goal; 24] = [
    more(SINGLE_THREAD[0], 6e6, 10e6),
    more(SINGLE_THREAD[1], 0.85e6, 1.5e6),
    more(SINGLE_THREAD[2], 25_000.0, 60_000.0),
    less(SINGLE_THREAD[4], 40.0, 10.0),
    more(COMMANDS[0], 3e6, 5e6),
    more(COMMANDS[1], 0.7e6, 1e6),
    more(COMMANDS[2], 1.2e6, 2e6),
    less(BOOT, 4.0, 2.0),
    more(SUITE[0], 3_600.0, 6_000.0),
    more(SUITE[3], 10_000.0, 10_000.0),
    more(SUITE[6], 50.0, 50.0),
    less(SUITE[9], 4e6, 1e6),
    more(SUITE[10], 1.8, 1.95),
    more(KINDS, ALL_KINDS, ALL_KINDS),
    less("etcd logs", 50.0, 50.0),
    less("key-value logs", 10.0, 10.0),
    less("1 M operations, 5 clients, witnesses", 300.0, 300.0),
    less("1 M operations, 5 clients, zones", 500.0, 500.0),
    less("1 M operations, 5 clients, search", 2_000.0, 2_000.0),
    less("1 M operations, 5 clients, search: memory", 150e6, 150e6),
    less("1 M operations, 5 clients, few values", 2_000.0, 2_000.0),
    less(
        "1 M operations, 5 clients, few values: memory",
        150e6,
        150e6,
    ),
    less("30 k operations, 15 clients", 2_000.0, 2_000.0),
    less("10 k operations, 100 unknown writes", 200.0, 200.0),
];

/// Returns the goal of the figure `name`, if it has one.
pub fn of(name: &str) -> Option<&'static Goal> {
    GOALS.iter().find(|goal| goal.name == name)
}

/// The result of comparing a figure with its goal.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Standing {
    /// The figure reaches the aim.
    Aim,
    /// The figure reaches the floor, but not the aim.
    Met,
    /// The figure does not reach the floor.
    Missed,
}

impl Goal {
    pub fn compare(&self, value: f64) -> Standing {
        let reaches = |mark: f64| match self.better {
            Better::More => value >= mark,
            Better::Less => value <= mark,
        };
        if reaches(self.aim) {
            Standing::Aim
        } else if reaches(self.floor) {
            Standing::Met
        } else {
            Standing::Missed
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn goals_apply_in_both_directions() {
        let compare = |name: &str, value: f64| of(name).unwrap().compare(value);
        assert_eq!(compare("seeds of the mix", 3_599.0), Standing::Missed);
        assert_eq!(compare("seeds of the mix", 3_600.0), Standing::Met);
        assert_eq!(compare("accounted memory of a run", 5e6), Standing::Missed);
        assert_eq!(compare("accounted memory of a run", 0.9e6), Standing::Aim);
        assert!(of("something else").is_none());
    }
}
