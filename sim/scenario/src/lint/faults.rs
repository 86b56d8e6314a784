//! Faults, and keys of faults, that can have no effect.

use std::ops::Range;

use toml::Spanned;

use crate::constants::DEFAULT_REPLICAS;
use crate::fault::{CrashTiming, DiskTriggerOp, PartitionShape};
use crate::fault_form::{ClientAssignment, PartitionForm, WhenForm};
use crate::form::{FileForm, Maybe};
use crate::model::is_unlimited;
use crate::problem::{Problem, Source};
use crate::select::{ReplicaSelection, SideMember};
use crate::step_form::FaultForm;
use crate::units::{Count, Time, Unit};
use crate::value::{Choice, Ranged, name};
use crate::workload;

/// A fault of a step or of the nemesis, with its span in the source.
pub(super) struct WrittenFault<'a> {
    pub fault: FaultForm,
    pub place: Range<usize>,
    hold: &'a Maybe<Ranged<Time>>,
    /// The trigger, unless the struct of `fault` has a field for it.
    when: Option<&'a WhenForm>,
}

/// Returns all faults of a file.
pub(super) fn written(file: &FileForm) -> Vec<WrittenFault<'_>> {
    let steps = file.step.iter().map(Spanned::get_ref);
    let steps = steps.map(|step| (step.clone().take_faults(), &step.hold, &step.qualifiers));
    let random = file.nemesis.iter().flat_map(|it| &it.get_ref().fault);
    let conditions = file.condition.iter().flat_map(|it| &it.get_ref().fault);
    let random = random.chain(conditions).map(Spanned::get_ref);
    let random = random.map(|entry| (entry.clone().take_faults(), &entry.hold, &entry.qualifiers));
    let each = steps.chain(random).flat_map(|(faults, hold, qualifiers)| {
        let when = qualifiers.as_ref().and_then(|it| it.when.as_ref());
        let faults = faults.into_iter();
        faults.map(move |(_, place, fault)| WrittenFault {
            fault,
            place,
            hold,
            when,
        })
    });
    each.collect()
}

pub(super) fn check(file: &FileForm, source: &Source, warnings: &mut Vec<Problem>) {
    let replicas = file.cluster.replicas.as_ref().map(Spanned::get_ref);
    let workload = file.workload.as_ref().map(Spanned::get_ref);
    let nemesis = file.nemesis.as_ref().map(Spanned::get_ref);
    let faults = written(file);
    let is_change = |it: &WrittenFault<'_>| {
        matches!(it.fault, FaultForm::Reconfigure(_) | FaultForm::Replace(_))
    };
    let has_fixed_members = file.cluster.voters.is_none() && !faults.iter().any(is_change);
    for written in faults {
        let mut lint = FaultLint {
            source,
            smallest_cluster: replicas.map_or(DEFAULT_REPLICAS, Ranged::min),
            largest_cluster: replicas.map_or(DEFAULT_REPLICAS, Ranged::max),
            fewest_clients: workload.map_or(0, |it| workload::clients(it).min()),
            has_damage_budget: !nemesis.is_some_and(|it| is_unlimited(&it.budget)),
            place: written.place,
            warnings,
        };
        lint.targets(&written.fault);
        if has_fixed_members {
            lint.victim_count(&written.fault);
        }
        lint.parameters(&written.fault);
        lint.trigger(written.when);
        lint.hold(&written.fault, written.hold);
    }
}

/// Checks one fault against the cluster that it is injected into.
struct FaultLint<'a> {
    source: &'a Source,
    smallest_cluster: i64,
    largest_cluster: i64,
    fewest_clients: i64,
    has_damage_budget: bool,
    place: Range<usize>,
    warnings: &'a mut Vec<Problem>,
}

impl FaultLint<'_> {
    fn warn(&mut self, title: impl Into<String>, help: impl Into<String>) {
        self.warn_at(self.place.clone(), title, help);
    }

    fn warn_at(&mut self, place: Range<usize>, title: impl Into<String>, help: impl Into<String>) {
        let warning = Problem::at(place, title, "no effect", help);
        self.warnings.push(warning);
    }

    fn targets(&mut self, fault: &FaultForm) {
        if link_ends(fault).is_some_and(|(from, to)| is_same_replica(from, to)) {
            self.warn(
                "the fault targets a link from a replica to itself",
                "replicas send nothing to themselves: change `from` or `to`, or remove one",
            );
        }
        let mut selects = Vec::new();
        fault.for_each_selection(&mut |select| selects.push(select.clone()));
        if selects.contains(&ReplicaSelection::Minority) && self.smallest_cluster < 3 {
            self.warn(
                format!("a cluster of {} has no minority", self.smallest_cluster),
                "write `replicas = 3` or more in [cluster]",
            );
        }
        if selects.contains(&ReplicaSelection::LastHolder)
            && fault.destroys_data()
            && self.has_damage_budget
        {
            self.warn(
                "the fault budget protects `last-holder`",
                "the last copy of a committed value is never corrupted within the budget: write \
                 budget = \"none\" in [nemesis]",
            );
        }
    }

    fn victim_count(&mut self, fault: &FaultForm) {
        if !fault.destroys_data() || !self.has_damage_budget {
            return;
        }
        let most = (self.largest_cluster - 1) / 2;
        let mut fewest = 0;
        fault.for_each_selection(&mut |select| {
            if let ReplicaSelection::Count(count) = select {
                fewest = fewest.max(count.min());
            }
        });
        if fewest > most {
            self.warnings.push(Problem::at(
                self.place.clone(),
                format!("the fault budget reduces the number of replicas from {fewest} to {most}"),
                "too many",
                "only a minority may lose data: use more replicas, or write budget = \"none\" in [nemesis]",
            ));
        }
    }

    fn parameters(&mut self, fault: &FaultForm) {
        const RATE: &str = "20%";
        const DELAY: &str = "1ms..20ms";
        match fault {
            FaultForm::Partition(form) => {
                self.shapes(&form.0);
                self.parted_clients(&form.0);
                self.trigger(form.0.when.as_ref());
            }
            FaultForm::Kill(form) => {
                self.deaths(&form.0.boundary, &form.0.deaths);
                self.trigger(form.0.when.as_ref());
            }
            FaultForm::PowerLoss(form) => {
                self.deaths(&form.0.boundary, &form.0.deaths);
                self.trigger(form.0.when.as_ref());
            }
            FaultForm::Clog(form) => self.trigger(form.when.as_ref()),
            FaultForm::SlowLink(form) => {
                self.nonzero(&form.by, "by", DELAY);
                self.trigger(form.when.as_ref());
            }
            FaultForm::ClockJump(form) => self.nonzero(&form.by, "by", "-2s..2s"),
            FaultForm::Lose(form) | FaultForm::Corrupt(form) => {
                self.nonzero(&form.rate, "rate", RATE);
            }
            FaultForm::Duplicate(form) => self.nonzero(&form.rate, "rate", RATE),
            FaultForm::SyncFailure(form)
            | FaultForm::WriteFailure(form)
            | FaultForm::ReadFailure(form) => self.nonzero(&form.0.rate, "rate", RATE),
            FaultForm::Delay(form) => self.nonzero(&form.by, "by", DELAY),
            FaultForm::SlowDisk(form) | FaultForm::SlowCpu(form) | FaultForm::LateWrites(form) => {
                self.nonzero(&form.0.by, "by", DELAY);
            }
            _ => {}
        }
    }

    fn hold(&mut self, fault: &FaultForm, hold: &Maybe<Ranged<Time>>) {
        let Some(hold) = hold else { return };
        // With a hold of 0 these restart the replica at once, which is a valid fault.
        let restarts = matches!(
            fault,
            FaultForm::Kill(_)
                | FaultForm::PowerLoss(_)
                | FaultForm::DiskLoss(_)
                | FaultForm::Reformat(_)
        );
        if !restarts && !fault.is_instant() && hold.get_ref().max() == 0 {
            let title = "the fault's `hold` is zero";
            self.warn_at(hold.span(), title, "write hold = \"500ms\"");
        }
    }

    fn nonzero<U: Unit>(&mut self, value: &Ranged<U>, key: &str, example: &str) {
        if value.min() == 0 && value.max() == 0 {
            self.warn(
                format!("the fault's `{key}` is zero"),
                format!("write {key} = \"{example}\""),
            );
        }
    }

    fn deaths(&mut self, boundary: &Choice<CrashTiming>, deaths: &Ranged<Count>) {
        let is_in_recovery = |it: &CrashTiming| matches!(it, CrashTiming::InRecovery { .. });
        if deaths.max() > 1 && !boundary.0.iter().any(is_in_recovery) {
            self.warn(
                "`recovery-crashes` counts crashes during recovery only",
                "add boundary = \"in-recovery\", or remove `recovery-crashes`",
            );
        }
    }

    fn trigger(&mut self, when: Option<&WhenForm>) {
        let Some(when) = when else { return };
        let mut operations = when.disk.iter().flat_map(|disk| &disk.0);
        let names_file =
            when.between.is_some() || operations.any(|it| *it != DiskTriggerOp::SyncDir);
        if when.file.is_some() && !names_file {
            self.warn(
                "`file` is set, but the trigger does not involve a file",
                "remove `file`, or write when = { disk = \"write\", file = \"log\" }",
            );
        }
    }

    fn shapes(&mut self, form: &PartitionForm) {
        let cuts = shapes(form);
        // A pick skips the shapes that do not fit the drawn cluster, so each only has to fit one.
        let size = match cuts {
            [_] => self.smallest_cluster,
            _ => self.largest_cluster,
        };
        for cut in cuts
            .iter()
            .filter(|cut| i64::from(cut.min_replicas()) > size)
        {
            let (shape, least) = (name(*cut), cut.min_replicas());
            self.warn_at(
                self.source.find(self.place.clone(), shape),
                format!("`{shape}` cuts no link in a cluster of {size}"),
                format!(
                    "it needs {least} replicas or more: remove it, or write `replicas = {least}` \
                     in [cluster]"
                ),
            );
        }
        let smallest = self.smallest_cluster;
        if size > smallest
            && cuts.iter().map(|cut| i64::from(cut.min_replicas())).min() > Some(smallest)
        {
            self.warn(
                format!("no shape fits a cluster of {smallest}"),
                "add a shape that fits it, or raise `replicas` in [cluster]",
            );
        }
    }

    fn parted_clients(&mut self, form: &PartitionForm) {
        let members: Vec<&SideMember> = form.groups.iter().flatten().flatten().collect();
        if !members.is_empty() && members.iter().all(|it| matches!(it, SideMember::Client(_))) {
            self.warn(
                "the partition separates only clients",
                "clients send nothing to each other: add replicas to a side",
            );
        }
        let Some(clients) = &form.clients else { return };
        let parts_clients = |cut: &PartitionShape| match clients {
            ClientAssignment::Share(_) => cut.draws_clients(),
            ClientAssignment::Named(_) => cut.assigns_clients(),
        };
        if !shapes(form).iter().any(parts_clients) {
            self.warn(
                "`clients` is ignored by this kind of partition",
                "use `isolate-leader` or `leader-in-minority`, or name the clients in `groups`",
            );
        } else if matches!(clients, ClientAssignment::Share(_)) && self.fewest_clients == 0 {
            self.warn(
                "`clients` is a share of the workload's clients, but the workload may have none",
                "add a [workload] with `clients`, or name the clients of the steps in `groups`",
            );
        }
    }
}

fn shapes(form: &PartitionForm) -> &[PartitionShape] {
    form.shape.as_ref().map_or(&[], |shape| &shape.0)
}

/// Returns the senders and receivers of a link or message fault.
const fn link_ends(fault: &FaultForm) -> Option<(&ReplicaSelection, &ReplicaSelection)> {
    match fault {
        FaultForm::Clog(form) => Some((&form.from, &form.to)),
        FaultForm::SlowLink(form) => Some((&form.from, &form.to)),
        _ => match fault.message_filter() {
            Some(aim) => Some((aim.from, aim.to)),
            None => None,
        },
    }
}

fn is_same_replica(from: &ReplicaSelection, to: &ReplicaSelection) -> bool {
    match (from, to) {
        (ReplicaSelection::Leader, ReplicaSelection::Leader) => true,
        (ReplicaSelection::Nodes(from), ReplicaSelection::Nodes(to)) => {
            from.len() == 1 && from == to
        }
        _ => false,
    }
}
