//! Tests of the disk fault model. Where the model allows several outcomes, a test enumerates all
//! random decisions and compares the exact set of outcomes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use synod_adapter::ids::FaultNumber;
use synod_scenario::choices::unsynced::UnsyncedItem;
use synod_scenario::choices::{FaultSite, SeededSource};

use super::*;

mod corruption;
mod crashes;
mod fsync;
mod name_durability;
mod operations;
mod optional_guarantees;
mod page_cache;
mod persistent_memory;

/// Returns `answers` and then zeros as its decisions, and records the range of each draw.
#[derive(Clone, Default)]
struct ScriptedChoices {
    answers: Vec<u64>,
    ranges: Vec<u64>,
}

impl DecisionSource for ScriptedChoices {
    fn draw(&mut self, _: StreamKey, range: u64) -> u64 {
        self.ranges.push(range);
        let answer = self
            .answers
            .get(self.ranges.len() - 1)
            .copied()
            .unwrap_or(0);
        assert!(
            answer < range,
            "the scripted decision {answer} is outside the range 0..{range}"
        );
        answer
    }

    fn fork(&self) -> Box<dyn DecisionSource> {
        Box::new(self.clone())
    }

    fn branch(&self, _: u64) -> Box<dyn DecisionSource> {
        Box::new(self.clone())
    }
}

fn scripted(answers: &[u64]) -> ScriptedChoices {
    ScriptedChoices {
        answers: answers.to_vec(),
        ranges: Vec::new(),
    }
}

/// Calls `run` once for every possible sequence of decisions.
fn for_all_decisions(mut run: impl FnMut(&mut ScriptedChoices)) {
    let mut script = ScriptedChoices::default();
    loop {
        script.ranges.clear();
        run(&mut script);
        let mut answers = std::mem::take(&mut script.answers);
        answers.resize(script.ranges.len(), 0);
        while let Some(last) = answers.pop() {
            if last + 1 < script.ranges[answers.len()] {
                answers.push(last + 1);
                break;
            }
        }
        if answers.is_empty() {
            return;
        }
        script.answers = answers;
    }
}

fn subsets(items: &[UnsyncedItem]) -> impl Iterator<Item = Vec<UnsyncedItem>> {
    (0..1_u32 << items.len()).map(|set| {
        let all = items.iter().enumerate();
        let kept = all.filter(|(at, _)| set >> at & 1 == 1);
        kept.map(|(_, item)| *item).collect()
    })
}

type Image = BTreeMap<String, String>;

/// Renders each sector as one character (`.` for zeros). The suffix `+n` means that the last sector
/// has only n bytes.
fn image(bytes: BTreeMap<FileName, Vec<u8>>) -> Image {
    let text = |content: Vec<u8>| {
        let letter = |sector: &[u8]| {
            let first = sector[0];
            assert!(
                sector.iter().all(|byte| *byte == first || *byte == 0),
                "a torn sector"
            );
            if first == 0 { '.' } else { char::from(first) }
        };
        let mut text: String = content.chunks(SECTOR).map(letter).collect();
        if !content.len().is_multiple_of(SECTOR) {
            text += &format!("+{}", content.len() % SECTOR);
        }
        text
    };
    bytes
        .into_iter()
        .map(|(name, content)| (name.to_string(), text(content)))
        .collect()
}

fn files(files: &[(&str, &str)]) -> Image {
    files
        .iter()
        .map(|(name, text)| ((*name).to_owned(), (*text).to_owned()))
        .collect()
}

fn name(name: &str) -> FileName {
    FileName::new(name).expect("the name is valid")
}

fn sectors(text: &str) -> Arc<[u8]> {
    text.bytes()
        .flat_map(|byte| [if byte == b'.' { 0 } else { byte }; SECTOR])
        .collect()
}

fn write(file: &str, sector: u64, text: &str) -> DiskOp {
    write_bytes(file, sector * SECTOR_BYTES, sectors(text))
}

fn write_bytes(file: &str, offset: u64, data: Arc<[u8]>) -> DiskOp {
    let file = name(file);
    DiskOp::Write { file, offset, data }
}

fn create(file: &str) -> DiskOp {
    DiskOp::Create(name(file))
}

fn remove(file: &str) -> DiskOp {
    DiskOp::Remove(name(file))
}

fn truncate(file: &str, length: u64) -> DiskOp {
    DiskOp::Truncate {
        file: name(file),
        length,
    }
}

fn rename(from: &str, to: &str) -> DiskOp {
    DiskOp::Rename {
        from: name(from),
        to: name(to),
    }
}

fn read(file: &str, offset: u64, length: u32) -> DiskOp {
    DiskOp::Read {
        file: name(file),
        offset,
        length,
    }
}

fn sync(file: &str) -> DiskOp {
    DiskOp::Sync(name(file))
}

const CAPACITY: u64 = 1 << 20;
const NO_FAULT: FaultSite = FaultSite::no_fault(0);
const IO: DeviceOutcome = DeviceOutcome::Fail(DiskError::Io);
const JOURNALED: Disks = Disks {
    journaled: true,
    ..Disks::ANY
};

fn disk(files: &[(&str, &str)]) -> Disk {
    let files: Vec<_> = files
        .iter()
        .map(|(file, text)| (name(file), sectors(text).to_vec()))
        .collect();
    Disk::formatted(&files, CAPACITY)
}

impl Disk {
    fn end(&mut self, ticket: Ticket, fate: DeviceOutcome) -> Completion {
        self.complete(ticket, fate, &mut ScriptedChoices::default(), NO_FAULT)
    }

    /// Completes an fsync or a fence, and returns the changes that became durable.
    fn finish_sync(&mut self, ticket: Ticket) -> DurableChanges {
        let synced = self.end(ticket, DeviceOutcome::Ok).synced;
        synced.expect("the sync succeeded")
    }

    fn lose_power_keeping<'a>(&mut self, kept: impl Into<Survivors<'a>>) -> PowerReport {
        self.lose_power(kept, &mut ScriptedChoices::default(), NO_FAULT)
    }

    fn content(&self, file: &str) -> Vec<u8> {
        self.peek(name(file)).expect("the file exists")
    }

    fn run(&mut self, op: DiskOp) -> Result<DiskOk, DiskError> {
        let ticket = self.submit(op);
        self.end(ticket, DeviceOutcome::Ok).result
    }

    fn all(&mut self, ops: impl IntoIterator<Item = DiskOp>) {
        for op in ops {
            assert_eq!(self.run(op.clone()), Ok(DiskOk::Done), "{op:?}");
        }
    }

    fn visible(&self) -> Image {
        image(self.visible_image())
    }

    /// Returns the state after a power loss that keeps no unsynced change.
    fn durable(&self) -> Image {
        let mut disk = self.clone();
        disk.lose_power_keeping(UnsyncedSurvival::Nothing);
        assert_eq!(disk.visible(), image(self.durable_image()));
        disk.visible()
    }

    /// Returns every state that a power loss can leave.
    fn after_power_loss(&self) -> BTreeSet<Image> {
        let mut outcomes = BTreeSet::new();
        for_all_decisions(|script| {
            let mut disk = self.clone();
            disk.lose_power(UnsyncedSurvival::Any, script, NO_FAULT);
            assert_eq!(
                disk.visible(),
                image(disk.durable_image()),
                "after a power loss, the visible state must equal the durable state"
            );
            outcomes.insert(disk.visible());
        });
        let lose_power = |disk: &mut Self, kept: &[UnsyncedItem], script: &mut ScriptedChoices| {
            disk.lose_power(Survivors::Those(kept), script, NO_FAULT);
        };
        assert_eq!(
            self.after_each_subset(&self.unsynced_changes(), lose_power),
            outcomes,
            "listed survivors must give the same states as random survivors"
        );
        outcomes
    }

    /// Returns every content of `file` that a power loss can leave.
    fn power_loss_contents(&self, file: &str) -> Vec<String> {
        Self::contents(self.after_power_loss(), file)
    }

    /// Returns the states that `crash` leaves for each subset of `items` as the survivors.
    fn after_each_subset(
        &self,
        items: &[UnsyncedItem],
        crash: impl Fn(&mut Self, &[UnsyncedItem], &mut ScriptedChoices),
    ) -> BTreeSet<Image> {
        let mut outcomes = BTreeSet::new();
        for kept in subsets(items) {
            for_all_decisions(|script| {
                let mut disk = self.clone();
                crash(&mut disk, &kept, script);
                outcomes.insert(disk.visible());
            });
        }
        outcomes
    }

    /// Returns every visible state that a kill can leave.
    fn after_kill(&self) -> BTreeSet<Image> {
        let mut outcomes = BTreeSet::new();
        for_all_decisions(|script| {
            let mut disk = self.clone();
            disk.kill(script, NO_FAULT);
            outcomes.insert(disk.visible());
        });
        let kill = |disk: &mut Self, kept: &[UnsyncedItem], script: &mut ScriptedChoices| {
            disk.kill_keeping(Survivors::Those(kept), script, NO_FAULT);
        };
        assert_eq!(
            self.after_each_subset(&self.in_flight_changes(), kill),
            outcomes,
            "listed survivors must give the same states as random survivors"
        );
        outcomes
    }

    fn contents(outcomes: BTreeSet<Image>, file: &str) -> Vec<String> {
        let mut contents: Vec<_> = outcomes
            .into_iter()
            .map(|mut image| image.remove(file).unwrap_or_else(|| "none".into()))
            .collect();
        contents.sort();
        contents.dedup();
        contents
    }
}
