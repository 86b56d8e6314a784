//! What clocks keep, as replicas see it that lend each other leases.

use std::sync::Arc;

use synod_adapter::contract::Clocks;
use synod_adapter::process::{Dialect, Input, Now, Output, Process, Setup, Subject};
use synod_builtin::paxos::Synod;
use synod_port::files::FileName;
use synod_scenario::library::Library;
use synod_scenario::plan::Clock;
use synod_sweep::applying::lacking;
use synod_sweep::source::planned;
use toml::Spanned;

use super::*;
use crate::glossary::names;
use crate::ping::Silent;

/// How long a lease is, by the clock of whoever lends it.
const LEASE: u64 = 100_000_000;

const TOO_SOON: &str = "a lease was over too soon";
const TO_COME: &str = "a time that is still to come";

/// Takes leases of all others, and stops when one is over sooner, by its own clock, than clocks may differ.
#[derive(Clone)]
struct Lender {
    keeps: Clocks,
    node: Node,
    replicas: u8,
    boot: u64,
    /// When it asks for leases again.
    next: u64,
    /// What it lent: until when, to whom, and in which boot and when that was asked for.
    lent: Vec<(u64, Node, [u64; 2])>,
}

impl Lender {
    /// A lease is asked for, or is over.
    fn says(now: Now, to: Node, over: bool, [boot, asked]: [u64; 2]) -> Output {
        let words = [now.wall, over.into(), boot, asked];
        let bytes = words.map(u64::to_le_bytes).concat();
        let bytes = Arc::from(bytes);
        Output::Send { to, bytes }
    }

    fn hears(&mut self, now: Now, from: Node, bytes: &[u8]) -> Result<(), &'static str> {
        let word = |at: usize| u64::from_le_bytes(bytes[at..at + 8].try_into().expect("8 bytes"));
        let [wall, over, boot, asked] = [0, 8, 16, 24].map(word);
        if wall > now.wall + 2 * self.keeps.wall.map_or(0, |most| most.0) {
            return Err(TO_COME);
        }
        if over == 0 {
            self.lent.push((now.mono + LEASE, from, [boot, asked]));
            return Ok(());
        }
        let most = u64::from(self.keeps.drift.unwrap_or(0));
        // Clocks count whole nanoseconds.
        let least = LEASE - LEASE / 1_000_000 * 2 * most - 10;
        let early = boot == self.boot && now.mono - asked < least;
        (!early).then_some(()).ok_or(TOO_SOON)
    }
}

impl Process for Lender {
    fn step(&mut self, now: Now, input: Input<'_>, out: &mut Vec<Output>) {
        let heard = match input {
            Input::Boot { entropy } => {
                let [a, b, c, d, e, f, g, h, ..] = entropy;
                self.boot = u64::from_le_bytes([a, b, c, d, e, f, g, h]);
                out.push(Output::Ready);
                Ok(())
            }
            Input::Message { from, bytes } => self.hears(now, from, bytes),
            _ => Ok(()),
        };
        if let Err(reason) = heard {
            out.push(Output::Halt {
                reason: reason.to_owned(),
                damaged: false,
            });
            return;
        }
        let over = self.lent.extract_if(.., |lease| lease.0 <= now.mono);
        out.extend(over.map(|(_, to, asked)| Self::says(now, to, true, asked)));
        if self.next <= now.mono {
            self.next = now.mono + LEASE / 2;
            let (me, asked) = (self.node, [self.boot, now.mono]);
            let others = (0..self.replicas).map(Node).filter(|node| *node != me);
            out.extend(others.map(|to| Self::says(now, to, false, asked)));
        }
    }

    fn deadline(&self) -> Option<u64> {
        let ends = self.lent.iter().map(|lease| lease.0);
        ends.chain([self.next]).min()
    }

    fn fork(&self) -> Option<Box<dyn Process>> {
        Some(Box::new(self.clone()))
    }
}

struct Lenders(Clocks);

impl Subject for Lenders {
    fn name(&self) -> &'static str {
        "lenders"
    }

    fn format(&self, _: &Setup, _: Node) -> Vec<(FileName, Vec<u8>)> {
        Vec::new()
    }

    fn make(&self, setup: &Setup, node: Node) -> Box<dyn Process> {
        Box::new(Lender {
            keeps: self.0,
            node,
            replicas: setup.replicas,
            boot: 0,
            next: 0,
            lent: Vec::new(),
        })
    }

    fn dialect(&self) -> &'static dyn Dialect {
        &Silent
    }

    fn clocks(&self) -> Clocks {
        self.0
    }
}

static USUAL: Lenders = Lenders(Clocks {
    drift: Some(500),
    wall: Some(Span::from_millis(100)),
});
static EXACT: Lenders = Lenders(Clocks {
    drift: Some(0),
    wall: Some(Span(0)),
});

fn drift(who: Who, ppm: i32) -> Fault {
    Fault::ClockDrift { who, ppm }
}

/// Replicas that are next to each other, with these faults.
fn close(faults: &[(u64, u64, Fault)]) -> Plan {
    let mut plan = testing::with(faults);
    plan.network.latency = Distribution::Constant(Span(1));
    plan
}

fn lent(subject: &'static Lenders, plan: Plan) -> (Option<String>, World<()>) {
    let mut world = testing::world_of(subject, plan, ());
    world.run_until(Instant(2_000_000_000));
    let complaint = world.unexplained.as_ref().map(|halt| halt.reason.clone());
    (complaint, world)
}

#[test]
fn clocks_keep_what_they_are_relied_on_for() {
    for (subject, felt) in [(&USUAL, true), (&EXACT, false)] {
        for seed in testing::many_seeds() {
            let later = seed % 300;
            let ppm = [-400_000, -700, 700, 400_000][seed as usize % 4];
            let by = [-3_000_000_000, 3_000_000_000][seed as usize / 4 % 2];
            let jump = Fault::ClockJump { who: Who::All, by };
            let mut plan = close(&[
                (200 + later, 500, drift(one(), ppm)),
                (300 + later, 300, Fault::Suspend(Who::Nodes(vec![Node(1)]))),
                (900 + later, 0, jump),
                (1000 + later, 400, drift(Who::All, -ppm)),
            ]);
            (plan.clocks[1].drift, plan.clocks[1].offset) = (-ppm, by);
            plan.seed = seed;
            let (complaint, world) = lent(subject, plan);
            assert_eq!(complaint, None, "seed {seed}");
            assert!(world.delivered() > 200);
            for effect in [Effect::ClockDrift, Effect::ClockJump] {
                let times = world.effects(effect);
                assert_eq!(times > 0, felt, "{}, seed {seed}", effect.name());
            }
        }
    }
}

#[test]
fn beyond_the_contract_clocks_keep_nothing_of_it() {
    let jump = |by| Fault::ClockJump { who: one(), by };
    let clock = |drift, offset| Clock { drift, offset };
    for (fault, clock, complaint) in [
        (Some(drift(one(), 5_000)), None, TOO_SOON),
        (Some(Fault::Suspend(one())), None, TOO_SOON),
        (Some(jump(300_000_000)), None, TO_COME),
        (None, Some(clock(5_000, 0)), TOO_SOON),
        (None, Some(clock(0, 300_000_000)), TO_COME),
    ] {
        let faults: Vec<_> = fault.into_iter().map(|fault| (301, 300, fault)).collect();
        let mut plan = close(&faults);
        plan.clocks[0] = clock.unwrap_or_default();
        assert_eq!(lent(&USUAL, plan.clone()).0, None, "{faults:?}");
        plan.network.beyond_contract = true;
        let (seen, world) = lent(&USUAL, plan);
        assert_eq!(seen.as_deref(), Some(complaint), "{faults:?}");
        assert!(world.goes_beyond_contract());
    }
}

#[test]
fn what_a_bound_leaves_nothing_of_is_not_asked_for() {
    let jump = Fault::ClockJump {
        who: one(),
        by: 1000,
    };
    let mut plan = close(&[(100, 100, drift(one(), 1000)), (200, 0, jump)]);
    let all = ["clock-drift", "clock-jump"];
    assert_eq!(planned(&plan, Some(&USUAL), 0), all);
    assert!(planned(&plan, Some(&EXACT), 0).is_empty());
    plan.network.beyond_contract = true;
    assert_eq!(planned(&plan, Some(&EXACT), 0), all);
}

#[test]
fn whoever_relies_on_clocks_alone_can_go_beyond_that() {
    let mut scenario = Library::standard(&names())
        .and_then(|library| library.get("smoke/healthy-3"))
        .unwrap_or_else(|error| panic!("{error}"));
    scenario.network.beyond_contract = Some(Spanned::new(0..0, true));
    assert_eq!(lacking(&USUAL, None, &scenario), None);
    let why = lacking(&Synod, None, &scenario).unwrap_or_default();
    assert!(why.contains("`synod` relies on nothing"), "{why}");
}
