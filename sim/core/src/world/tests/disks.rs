//! What disks keep, as a replica sees it that relies on it.

use std::collections::VecDeque;

use synod_adapter::contract::Disks;
use synod_adapter::process::{Dialect, Input, Now, Output, Process, Setup, Subject};
use synod_port::files::{DiskError, DiskOk, DiskOp, FileName, OpId};

use super::*;
use crate::ping::Silent;

/// Bytes that it takes for atomic.
const PAGE: u32 = 4096;

/// Counts in a page that it writes over, and gives each number a file first, of which it syncs nothing but
/// the file. Stops when that is not enough.
#[derive(Clone, Default)]
struct Counter {
    number: u64,
    asked: u64,
    /// What is still to be done.
    next: VecDeque<DiskOp>,
}

impl Counter {
    fn hears(&mut self, result: Result<DiskOk, DiskError>) -> Result<(), &'static str> {
        match result {
            Ok(DiskOk::Data(page)) => {
                let (first, _) = page.split_first_chunk().ok_or("a short page")?;
                self.number = u64::from_le_bytes(*first);
                let whole = page.chunks(8).all(|word| word == first);
                whole.then_some(()).ok_or("a torn page")
            }
            Ok(DiskOk::Names(names)) => {
                let there = names.contains(&file_of(self.number));
                there.then_some(()).ok_or("a lost name")
            }
            // The file was made before a death, and the number was not written.
            Ok(_) | Err(DiskError::Exists) => Ok(()),
            Err(_) => Err("the disk fails"),
        }
    }

    fn counts_on(&mut self) {
        let old = file_of(self.number);
        self.number += 1;
        let new = file_of(self.number);
        let words = PAGE as usize / 8;
        let write = DiskOp::Write {
            file: page(),
            offset: 0,
            data: self.number.to_le_bytes().repeat(words).into(),
        };
        self.next.extend([
            DiskOp::Create(new),
            DiskOp::Sync(new),
            write,
            DiskOp::Sync(page()),
            DiskOp::Remove(old),
        ]);
    }
}

fn page() -> FileName {
    FileName::new("page").expect("a name")
}

fn file_of(number: u64) -> FileName {
    FileName::joined("of-", &number.to_string()).expect("a name")
}

impl Process for Counter {
    fn step(&mut self, _: Now, input: Input<'_>, out: &mut Vec<Output>) {
        let heard = match input {
            Input::Boot { .. } => {
                let (file, offset, length) = (page(), 0, PAGE);
                let read = DiskOp::Read {
                    file,
                    offset,
                    length,
                };
                self.next.extend([read, DiskOp::List]);
                Ok(())
            }
            Input::Disk { result, .. } => self.hears(result),
            _ => return,
        };
        if let Err(reason) = heard {
            out.push(Output::Halt {
                reason: reason.to_owned(),
                damaged: false,
            });
            return;
        }
        if self.next.is_empty() {
            self.counts_on();
        }
        self.asked += 1;
        let op = OpId(self.asked);
        let what = self.next.pop_front();
        out.extend(what.map(|what| Output::Disk { op, what }));
    }

    fn deadline(&self) -> Option<u64> {
        None
    }

    fn fork(&self) -> Option<Box<dyn Process>> {
        Some(Box::new(self.clone()))
    }
}

struct Counters;

impl Subject for Counters {
    fn name(&self) -> &'static str {
        "counters"
    }

    fn format(&self, _: &Setup, _: Node) -> Vec<(FileName, Vec<u8>)> {
        let page = (page(), vec![0; PAGE as usize]);
        vec![page, (file_of(0), Vec::new())]
    }

    fn make(&self, _: &Setup, _: Node) -> Box<dyn Process> {
        Box::new(Counter::default())
    }

    fn dialect(&self) -> &'static dyn Dialect {
        &Silent
    }

    fn disks(&self) -> Disks {
        Disks {
            atomic: PAGE,
            journaled: true,
        }
    }
}

/// A replica that dies every 50 ms, and whose disk fails now and then.
fn counted(seed: u64, beyond: bool) -> World<()> {
    let deaths = (1..20).map(|turn| {
        let (who, boundary) = (one(), Boundary::Now);
        let fault = if turn % 3 == 0 {
            Fault::Kill { who, boundary }
        } else {
            Fault::PowerLoss {
                who,
                keep: Keep::Any,
                boundary,
            }
        };
        (50 * turn, 10, fault)
    });
    let (who, ppm) = (one(), 20_000);
    let syncs = Fault::SyncFailure { who, ppm };
    let writes = Fault::WriteFailure { who: one(), ppm };
    let failures = [(300, 200, syncs), (600, 200, writes)];
    let mut plan = testing::with(&deaths.chain(failures).collect::<Vec<_>>());
    plan.nemesis.sort_by_key(|timed| timed.at);
    plan.cluster.replicas = 1;
    plan.seed = seed;
    plan.network.beyond_contract = beyond;
    let mut world = testing::world_of(&Counters, plan, ());
    world.run_until(Instant(1_000_000_000));
    assert_eq!(world.goes_beyond_contract(), beyond);
    world
}

fn complaint(world: &World<()>) -> Option<&str> {
    let halt = world.unexplained.as_ref();
    halt.map(|halt| halt.reason.as_str())
}

#[test]
fn disks_keep_what_they_are_relied_on_for() {
    let (mut sectors, mut names) = (0, 0);
    for seed in testing::many_seeds() {
        let world = counted(seed, false);
        assert_eq!(complaint(&world), None, "seed {seed}");
        assert_eq!(world.effects(Effect::TornWrite), 0, "none is torn");
        sectors += world.effects(Effect::LostSectors);
        names += world.effects(Effect::LostNames);
    }
    assert!(sectors > 300 && names > 300, "{sectors}, {names}");
}

#[test]
fn beyond_the_contract_disks_keep_nothing_of_it() {
    let worlds = (0..100).map(|seed| counted(seed, true));
    let complaints: Vec<String> = worlds
        .filter_map(|world| complaint(&world).map(str::to_owned))
        .collect();
    assert!(complaints.len() > 90, "{}", complaints.len());
    for kind in ["a torn page", "a lost name"] {
        let seen = complaints.iter().any(|one| one == kind);
        assert!(seen, "{kind} is not among {complaints:?}");
    }
}
