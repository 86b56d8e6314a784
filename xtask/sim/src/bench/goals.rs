//! The floor and the aim of each figure. The names here must equal those of the measured figures.
//!
//! Times depend on the machine and on its load, so only their ratios have goals.

use synod_reports::measurement::Measurement;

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

/// The figures of `synod bench` that are compared with a baseline.
pub const SPEEDS: [(&str, Better); 5] = [
    (SUITE[0], Better::More),
    (SINGLE_THREAD[0], Better::More),
    (SINGLE_THREAD[1], Better::More),
    (SINGLE_THREAD[2], Better::More),
    (SINGLE_THREAD[4], Better::Less),
];

/// The unit of a comparison with a baseline.
pub const SPEEDUP: &str = "times as fast as the baseline";

/// The goal of every comparison with a baseline. Its floor allows for noise.
const SPEEDUP_GOAL: Goal = more(SPEEDUP, 0.95, 2.0);

const GOALS: [Goal; 7] = [
    more(SUITE[3], 10_000.0, 10_000.0),
    more(SUITE[6], 50.0, 50.0),
    less(SUITE[9], 4e6, 1e6),
    more(SUITE[10], 1.8, 1.95),
    more(KINDS, ALL_KINDS, ALL_KINDS),
    less("1 M operations, 5 clients, search: memory", 150e6, 150e6),
    less(
        "1 M operations, 5 clients, few values: memory",
        150e6,
        150e6,
    ),
];

/// Returns the goal of `figure`, if it has one.
pub fn of(figure: &Measurement) -> Option<&'static Goal> {
    if figure.unit == SPEEDUP {
        return Some(&SPEEDUP_GOAL);
    }
    GOALS.iter().find(|goal| goal.name == figure.name)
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
        let compare = |name: &str, unit: &str, value: f64| {
            of(&Measurement::new(name, unit, &[value])).map(|goal| goal.compare(value))
        };
        let memory = "accounted memory of a run";
        assert_eq!(compare(SUITE[0], SPEEDUP, 0.94), Some(Standing::Missed));
        assert_eq!(compare(SUITE[0], SPEEDUP, 0.95), Some(Standing::Met));
        assert_eq!(compare(SUITE[0], "seeds per CPU minute", 1.0), None);
        assert_eq!(compare(memory, "bytes", 5e6), Some(Standing::Missed));
        assert_eq!(compare(memory, "bytes", 0.9e6), Some(Standing::Aim));
    }
}
