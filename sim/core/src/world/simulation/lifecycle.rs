//! The life of a process: boot, death, halt, pause.

use std::fmt::Display;

use synod_adapter::ids::{FaultNumber, Node};
use synod_adapter::process::Input;
use synod_adapter::time::Span;
use synod_check::trace::event::Event;
use synod_check::trace::observer::Observer;
use synod_scenario::choices::{FaultAt, Label, Matter, Topic};
use synod_scenario::fault::Keep;

use crate::vigil;
use crate::world::digest::Mark;
use crate::world::disk::{Kept, Lost, PowerReport};
use crate::world::due::Due;
use crate::world::machine::{Death, Doom, State};
use crate::world::tally::{Effect, Milestone};
use crate::world::world::{UnexplainedHalt, World, entropy};

/// A death in recovery comes after fewer disk operations than this, or when recovery ends.
const RECOVERY_OPERATIONS: u64 = 40;

/// Stands for the heal where a fault is named that brought a process back.
pub(in crate::world) const HEALED: FaultNumber = FaultNumber(u16::MAX);
/// Stands for a step of the script.
pub(in crate::world) const RESTARTED: FaultNumber = FaultNumber(u16::MAX - 1);
/// Stands for what strikes a replica at a boundary.
pub(in crate::world) const STRUCK: FaultNumber = FaultNumber(u16::MAX - 3);
/// Stands for what holds messages back in an audit.
pub(in crate::world) const HELD: FaultNumber = FaultNumber(u16::MAX - 2);

impl<O: Observer> World<O> {
    /// Starts a process, unless there is one, or its disk cannot be trusted, or the node is out for
    /// good. Its entropy hangs on the fault by whose end it starts.
    pub(in crate::world) fn boot(&mut self, node: usize, by: FaultNumber) {
        let who = Node(u8::try_from(node).expect("at most 9 replicas"));
        let machine = &mut self.machines[node];
        if machine.banished
            || !matches!(
                machine.state,
                State::Down | State::Halted { damaged: false }
            )
        {
            return;
        }
        machine.clear();
        if let Some(watch) = &mut self.watch {
            watch.booted(who);
        }
        if let Some(holders) = &mut self.holders {
            holders.booted(who);
        }
        machine.boot += 1;
        machine.state = State::Up;
        machine.downed_by.clear();
        machine.clock.boot(self.stage.now);
        let restarted = self.restarted.as_ref().filter(|_| machine.boot > 1);
        let setup = restarted.unwrap_or(&self.setup);
        let vigil = vigil::begins(who.0, self.stage.number);
        machine.process = Some(self.subject.make(setup, who));
        drop(vigil);
        self.applied[node] = 0;
        let boot = u64::from(machine.boot);
        if let Some(Doom::InRecovery { by, left, .. }) = machine.in_recovery() {
            let by = FaultAt::node(*by, u16::from(who.0));
            self.stage.choices.about(Matter::Fault(by));
            let label = Label::fault(Topic::DeathInRecovery, by);
            *left = Some(self.stage.choices.draw(label, RECOVERY_OPERATIONS));
        }
        self.ledger.booted(who);
        self.stage.eventful = true;
        self.reconcile(who);
        self.stage.mark(Mark::Boot, node as u64, boot);
        self.stage.emit(&Event::Boot { node: who, boot });
        let entropy = entropy(
            &mut *self.stage.choices,
            FaultAt::node(by, u16::from(who.0)),
        );
        self.feed(node, Input::Boot { entropy });
    }

    /// The time has come for a process to start, unless another fault keeps it down.
    pub(in crate::world) fn boot_is_due(&mut self, node: usize, by: FaultNumber) {
        let downed_by = &mut self.machines[node].downed_by;
        let was_down_by_it = downed_by.contains(&by);
        downed_by.retain(|other| *other != by);
        if !was_down_by_it || downed_by.is_empty() {
            self.boot(node, by);
        } else {
            self.credit_downtime(node);
        }
    }

    /// Credits the faults that keep a replica down when it would otherwise have restarted.
    pub(in crate::world) fn credit_downtime(&mut self, node: usize) {
        for fault in &self.machines[node].downed_by {
            self.stage.by_fault.credit(*fault);
        }
    }

    /// The process dies, if there is one; a power loss also takes what was not synced when there is
    /// none. What survives hangs on the fault that is behind it; the end of `until` brings the
    /// process back, unless another fault keeps it down.
    pub(in crate::world) fn die(
        &mut self,
        node: usize,
        death: Death,
        by: FaultNumber,
        until: Option<FaultNumber>,
    ) {
        let keep = match death {
            Death::Kill => Keep::Any,
            Death::Power(keep) => keep,
        };
        self.dies(node, death, keep.into(), (by, until));
    }

    /// As [`die`](Self::die), and of what was not synced this survives.
    pub(in crate::world) fn die_keeping(
        &mut self,
        node: usize,
        death: Death,
        kept: Kept<'_>,
        by: FaultNumber,
    ) {
        self.dies(node, death, kept, (by, None));
    }

    fn dies(
        &mut self,
        node: usize,
        death: Death,
        kept: Kept<'_>,
        (by, until): (FaultNumber, Option<FaultNumber>),
    ) {
        let who = Node(u8::try_from(node).expect("at most 9 replicas"));
        let (fault, by) = (by, FaultAt::node(by, u16::from(who.0)));
        let ran = self.goes_down(node, until);
        if ran {
            self.stage.by_fault.credit(fault);
        }
        self.stage.eventful = true;
        if ran && matches!(death, Death::Kill) {
            self.delay_writes(who);
        }
        let disk = &mut self.machines[node].disk;
        match death {
            Death::Kill if !ran => {}
            Death::Kill => {
                let report = disk.kill_keeping(kept, &mut *self.stage.choices, by);
                self.stage
                    .mark(Mark::Killed, node as u64, u64::from(report.torn_writes));
                self.stage.emit(&Event::Killed(who));
                // At the heal, those outside the core are taken away; that is no fault.
                if !self.healed {
                    self.stage.took_effect(Effect::Kill, who);
                }
                let torn = report.torn_writes;
                self.took_effects(Effect::TornWrite, torn, who, &torn);
            }
            Death::Power(_) => {
                let report = disk.lose_power(kept, &mut *self.stage.choices, by);
                self.stage.mark(
                    Mark::PowerLost,
                    node as u64,
                    u64::from(report.lost_sectors) << 32 | u64::from(report.kept_sectors),
                );
                self.stage.emit(&Event::PowerLost(who));
                if let Some(holders) = &mut self.holders {
                    holders.power_lost(who);
                }
                // What survived is on the media, synced or not.
                self.tell_names(node);
                for synced in &report.survived {
                    self.tell_synced(who, synced);
                }
                if ran {
                    self.stage.took_effect(Effect::PowerLoss, who);
                } else if report.lost_sectors + report.lost_names + report.returned_names > 0 {
                    self.stage.by_fault.credit(fault);
                }
                self.tell_lost(who, &report);
            }
        }
    }

    /// Under a `late-writes` fault, schedules the writes that the killed process has in flight.
    fn delay_writes(&mut self, who: Node) {
        let machine = &mut self.machines[usize::from(who.0)];
        let Some((fault, longest)) = machine.faults.late_writes else {
            return;
        };
        let by = FaultAt::node(fault, u16::from(who.0));
        for (ticket, file) in machine.disk.detach_writes() {
            self.stage.choices.about(Matter::Fault(by));
            let label = Label::fault(Topic::KillKeep, by);
            let delay = Span(self.stage.choices.draw(label, longest.0.saturating_add(1)));
            self.stage.after(delay, Due::LateWrite(who, ticket));
            let harm = format_args!("a write to {file} lands {delay} after the kill");
            self.stage.harmed(Effect::LateWrites, who, harm);
        }
    }

    /// Tells what a power loss took from a disk.
    pub(in crate::world) fn tell_lost(&mut self, who: Node, report: &PowerReport) {
        let torn = report.torn_writes + report.under_way.torn_writes;
        let names = report.lost_names + report.returned_names;
        self.took_effects(Effect::TornWrite, torn, who, &torn);
        self.took_effects(
            Effect::LostSectors,
            report.lost_sectors,
            who,
            &Lost(&report.sectors),
        );
        self.took_effects(Effect::LostNames, names, who, &Lost(&report.names));
    }

    /// Ends the process, if there is one, and keeps it down until this fault ends as well.
    fn goes_down(&mut self, node: usize, until: Option<FaultNumber>) -> bool {
        let runs = self.machines[node].runs();
        if runs {
            self.bury(node);
            self.machines[node].state = State::Down;
        }
        let machine = &mut self.machines[node];
        if machine.state == State::Down {
            machine.downed_by.extend(until);
            let in_step = |doom: &mut Doom| matches!(doom, Doom::InStep(..));
            let struck = machine.dooms.extract_if(.., in_step);
            machine.downed_by.extend(struck.map(|doom| doom.by()));
        }
        runs
    }

    /// The disk is gone, with all that was on it, and so is the process.
    pub(in crate::world) fn lose_disk(&mut self, who: Node, fault: FaultNumber) {
        let node = usize::from(who.0);
        self.goes_down(node, Some(fault));
        if self.machines[node].disk.lose_everything() {
            self.stage.by_fault.credit(fault);
            self.ledger.lost(who, self.stage.now);
            if let Some(holders) = &mut self.holders {
                holders.lost(who);
            }
            self.stage.mark(Mark::DiskLost, node as u64, 0);
            self.stage.emit(&Event::PowerLost(who));
            self.tell_names(node);
            self.stage
                .harmed(Effect::DiskLoss, who, format_args!("all that was on it"));
        }
    }

    /// Looks which damage is still there.
    pub(in crate::world) fn reconcile(&mut self, node: Node) {
        if self.ledger.has_damage(node) {
            self.ledger
                .reconcile(node, &self.machines[usize::from(node.0)].disk.flaws());
        }
    }

    fn took_effects(&mut self, effect: Effect, times: u32, who: Node, harm: &dyn Display) {
        if times > 0 {
            self.stage.harmed(effect, who, format_args!("{harm}"));
            self.stage.tally.effects[effect as usize] += u64::from(times - 1);
        }
    }

    /// The death that was to come in recovery has come.
    pub(in crate::world) fn die_in_recovery(&mut self, node: usize, death: Death) {
        let at = u8::try_from(node).expect("at most 9 replicas");
        let dooms = &mut self.machines[node].dooms;
        let Some(at_hand) = dooms.iter().position(Doom::is_in_recovery) else {
            return;
        };
        let Doom::InRecovery {
            by,
            deaths,
            back_after,
            ..
        } = dooms.swap_remove(at_hand)
        else {
            return;
        };
        self.stage.took_effect(Effect::DiedInRecovery, Node(at));
        self.die(node, death, by, Some(by));
        let next = (deaths > 1).then(|| Doom::InRecovery {
            death,
            by,
            deaths: deaths - 1,
            left: None,
            back_after,
        });
        self.machines[node].dooms.extend(next);
        if let Some(after) = back_after {
            self.stage
                .after(after.max(Span(1)), Due::Boot { node: at, by });
        }
    }

    /// The process has given its disk up, or part of it, for damaged or for another reason: the ledger
    /// knows whether there is one.
    pub(in crate::world) fn distrusts(&mut self, who: Node, reason: &str, damaged: bool) {
        let excused = if damaged {
            self.ledger.copy_lost(who)
        } else {
            self.ledger.excuses_halt(who)
        };
        if !excused {
            self.complains(who, reason, damaged);
        }
    }

    /// The process says of its disk what the ledger does not know.
    pub(in crate::world) fn complains(&mut self, who: Node, reason: &str, damaged: bool) {
        self.unexplained.get_or_insert_with(|| UnexplainedHalt {
            node: who,
            reason: reason.to_owned(),
            damaged,
        });
    }

    /// The process stops by its own will.
    pub(in crate::world) fn halt(&mut self, node: usize, reason: &str, damaged: bool) {
        let who = Node(u8::try_from(node).expect("at most 9 replicas"));
        self.distrusts(who, reason, damaged);
        let comes_back =
            self.machines[node].comes_back && !damaged && self.ledger.excuses_halt(who);
        self.bury(node);
        self.machines[node].state = State::Halted { damaged };
        // What is to strike in a later boot still is.
        let later = |doom: &Doom| !matches!(doom, Doom::InStep(..));
        self.machines[node].dooms.retain(later);
        // What it left under way on the disk goes as at a kill.
        self.machines[node]
            .disk
            .kill(&mut *self.stage.choices, FaultAt::nobody(u16::from(who.0)));
        self.stage.reached(Milestone::Halted);
        if std::mem::replace(&mut self.machines[node].gave_up, true) {
            self.stage.reached(Milestone::StayedHalted);
        }
        self.stage
            .mark(Mark::Halted, node as u64, u64::from(damaged));
        self.stage.emit(&Event::Halted {
            node: who,
            reason,
            damaged,
        });
        if comes_back {
            let (node, by) = (who.0, HEALED);
            self.stage.after(Span(0), Due::Boot { node, by });
        }
    }

    /// Keeps what the planted bug did, and forgets the process.
    pub(in crate::world) fn bury(&mut self, node: usize) {
        let machine = &mut self.machines[node];
        if let Some(process) = &machine.process {
            let bug = process.bug();
            self.bug = (self.bug.0 + bug.0, self.bug.1 + bug.1);
        }
        machine.clear();
        self.end_sessions_of(node);
    }

    /// Stops scheduling the process.
    pub(in crate::world) fn pause(&mut self, node: usize, fault: FaultNumber) {
        let machine = &mut self.machines[node];
        if !machine.runs() {
            return;
        }
        machine.paused_by.push(fault);
        if machine.state == State::Paused {
            return;
        }
        machine.state = State::Paused;
        let busy = !machine.inbox.is_empty();
        machine.paused_with = busy.then(|| machine.clock.now(self.stage.now));
        self.stage.mark(Mark::Paused, node as u64, 0);
        self.stage.emit(&Event::Paused(Node(
            u8::try_from(node).expect("at most 9 replicas"),
        )));
    }

    /// Stops scheduling the process, and its clocks.
    pub(in crate::world) fn suspend(&mut self, node: usize, fault: FaultNumber) {
        self.pause(node, fault);
        let machine = &mut self.machines[node];
        if machine.state == State::Paused {
            machine.clock.stop(self.stage.now);
        }
    }

    /// Schedules the process again: it finds its inputs waiting, and perhaps it had sampled its
    /// clocks for the first of them.
    pub(in crate::world) fn resume(&mut self, node: usize) {
        if self.machines[node].state != State::Paused {
            return;
        }
        self.schedule_commands(Node(u8::try_from(node).expect("at most 9 replicas")));
        let machine = &mut self.machines[node];
        machine.state = State::Up;
        machine.clock.go_on(self.stage.now);
        let first = machine.paused_by.first().copied();
        machine.paused_by.clear();
        let by = FaultAt::node(first.unwrap_or(FaultNumber::NONE), node as u16);
        let before = machine.paused_with.take();
        self.stage.choices.about(Matter::Fault(by));
        if self
            .stage
            .choices
            .draw(Label::fault(Topic::StaleSample, by), 2)
            == 0
        {
            machine.stale = before;
        }
        let inbox = std::mem::take(&mut machine.inbox);
        let boot = machine.boot;
        self.stage.mark(Mark::Resumed, node as u64, 0);
        self.stage.emit(&Event::Resumed(Node(
            u8::try_from(node).expect("at most 9 replicas"),
        )));
        let deadline_first = self
            .stage
            .choices
            .draw(Label::fault(Topic::DeadlineFirst, by), 2)
            == 0;
        // What it was at when it was paused ends first.
        let machine = &mut self.machines[node];
        if machine.step_time > Span(0) || machine.busy.is_some() {
            machine.inbox = inbox;
            self.next_in_line(node);
            self.rearm(node);
            return;
        }
        if deadline_first {
            self.deadline_has_passed(node);
        }
        for waiting in inbox {
            if self.machines[node].state != State::Up || self.machines[node].boot != boot {
                return;
            }
            self.take(node, waiting);
            self.machines[node].stale = None;
        }
        self.machines[node].stale = None;
        self.deadline_has_passed(node);
        self.rearm(node);
    }

    /// Tells the process of its deadline, if it has passed by the clock that its next step reads.
    pub(in crate::world) fn deadline_has_passed(&mut self, node: usize) {
        let machine = &self.machines[node];
        let now = machine
            .stale
            .or(machine.sampled)
            .unwrap_or_else(|| machine.clock.now(self.stage.now))
            .mono;
        if machine
            .process
            .as_ref()
            .and_then(|process| process.deadline())
            .is_some_and(|deadline| deadline <= now)
        {
            self.stage.mark(Mark::Deadline, node as u64, 0);
            self.feed(node, Input::Deadline);
        }
    }
}
