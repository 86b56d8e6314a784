//! Faults, and keys of faults, that can have no effect.

use std::ops::Range;

use toml::Spanned;

use crate::fault::DiskTriggerOp;
use crate::fault_template::FaultTemplate;
use crate::form::{FileForm, Maybe};
use crate::kinds::Trait;
use crate::model::is_unlimited;
use crate::problem::{Problem, Source};
use crate::select::ReplicaSelection;
use crate::trigger::TriggerForm;
use crate::units::Time;
use crate::value::Ranged;
use crate::workload;

/// A fault of a step or of the nemesis, with its span in the source.
pub(super) struct WrittenFault<'a> {
    pub fault: &'a FaultTemplate,
    pub place: Range<usize>,
    hold: &'a Maybe<Ranged<Time>>,
    /// Whether the fault belongs to a condition or a layer.
    pub is_optional: bool,
}

/// Returns all faults of a file.
pub(super) fn written<'a>(file: &'a FileForm) -> Vec<WrittenFault<'a>> {
    let mut all = Vec::new();
    let mut add = |faults: &'a [Spanned<FaultTemplate>], hold, is_optional| {
        all.extend(faults.iter().map(|fault| WrittenFault {
            fault: fault.get_ref(),
            place: fault.span(),
            hold,
            is_optional,
        }));
    };
    add(&file.setup, &None, false);
    for step in file.step.iter().map(Spanned::get_ref) {
        add(&step.faults, &step.hold, false);
        add(step.route.as_slice(), &None, false);
    }
    for entry in file.nemesis.iter().flat_map(|it| &it.get_ref().fault) {
        add(&entry.get_ref().faults, &entry.get_ref().hold, false);
    }
    for entry in file.condition.iter().flat_map(|it| &it.get_ref().fault) {
        add(&entry.get_ref().faults, &entry.get_ref().hold, true);
    }
    for step in file.layer.iter().flat_map(|it| &it.get_ref().step) {
        add(&step.get_ref().faults, &step.get_ref().hold, true);
    }
    all
}

pub(super) fn check(file: &FileForm, source: &Source, warnings: &mut Vec<Problem>) {
    let replicas = file.cluster.sizes();
    let workload = file.workload.as_ref().map(Spanned::get_ref);
    let nemesis = file.nemesis.as_ref().map(Spanned::get_ref);
    let faults = written(file);
    let is_change = |it: &WrittenFault<'_>| it.fault.has(Trait::Membership);
    let has_fixed_members = file.cluster.voters.is_none() && !faults.iter().any(is_change);
    let rolls_back = faults.iter().any(|it| it.fault.name() == "rollback");
    let mut scripted = file.step.iter().flat_map(|step| &step.get_ref().faults);
    let has_script_trigger = scripted.any(|fault| fault.get_ref().trigger().is_some());
    for written in faults {
        let mut lint = FaultLint {
            source,
            smallest_cluster: replicas.min(),
            largest_cluster: replicas.max(),
            fewest_clients: workload.map_or(0, |it| workload::clients(it).min()),
            has_damage_budget: !nemesis.is_some_and(|it| is_unlimited(&it.budget)),
            has_fixed_members,
            has_old_software: file.cluster.version.is_some() || rolls_back,
            is_adaptive: file.adaptive,
            place: written.place,
            warnings,
        };
        let fault = written.fault;
        lint.triggered(fault, has_script_trigger || fault.trigger().is_some());
        lint.targets(fault);
        if has_fixed_members {
            lint.victim_count(fault);
        }
        (fault.kind.lint)(fault, &mut lint);
        lint.trigger(fault.trigger());
        lint.hold(fault, written.hold);
    }
}

/// Checks one fault against the cluster that it is injected into.
pub(crate) struct FaultLint<'a> {
    pub source: &'a Source,
    pub smallest_cluster: i64,
    pub largest_cluster: i64,
    pub fewest_clients: i64,
    has_damage_budget: bool,
    pub has_fixed_members: bool,
    pub has_old_software: bool,
    pub is_adaptive: bool,
    pub place: Range<usize>,
    warnings: &'a mut Vec<Problem>,
}

impl FaultLint<'_> {
    pub fn warn(&mut self, title: impl Into<String>, help: impl Into<String>) {
        self.warn_at(self.place.clone(), title, help);
    }

    /// As [`warn`](Self::warn), for a fault that does have an effect.
    pub fn warn_about(&mut self, label: &str, title: String, help: &str) {
        self.warnings
            .push(Problem::at(self.place.clone(), title, label, help));
    }

    pub fn warn_at(
        &mut self,
        place: Range<usize>,
        title: impl Into<String>,
        help: impl Into<String>,
    ) {
        let warning = Problem::at(place, title, "no effect", help);
        self.warnings.push(warning);
    }

    fn targets(&mut self, fault: &FaultTemplate) {
        let ends = fault.selection("from").zip(fault.selection("to"));
        if ends.is_some_and(|(from, to)| is_same_replica(from, to)) {
            self.warn(
                "the fault targets a link from a replica to itself",
                "replicas send nothing to themselves: change `from` or `to`, or remove one",
            );
        }
        let selects = fault.selections();
        if selects.contains(&ReplicaSelection::Minority) && self.smallest_cluster < 3 {
            self.warn(
                format!("a cluster of {} has no minority", self.smallest_cluster),
                "write `replicas = 3` or more in [cluster]",
            );
        }
        if selects.contains(&ReplicaSelection::LastHolder)
            && fault.kind.has(Trait::DestroysData)
            && self.has_damage_budget
        {
            self.warn(
                "the fault budget protects `last-holder`",
                "the last copy of a committed value is never corrupted within the budget: write \
                 budget = \"none\" in [nemesis]",
            );
        }
    }

    fn triggered(&mut self, fault: &FaultTemplate, can_fire: bool) {
        if !can_fire && fault.selections().contains(&ReplicaSelection::Triggered) {
            self.warn(
                "`triggered` selects no replica, because no step has a trigger",
                "add `when` to this fault or to an earlier step",
            );
        }
    }

    fn victim_count(&mut self, fault: &FaultTemplate) {
        if !fault.kind.has(Trait::DestroysData) || !self.has_damage_budget {
            return;
        }
        let most = (self.largest_cluster - 1) / 2;
        let mut fewest = 0;
        for select in fault.selections() {
            if let ReplicaSelection::Count(count) = select {
                fewest = fewest.max(count.min());
            }
        }
        if fewest > most {
            self.warnings.push(Problem::at(
                self.place.clone(),
                format!("the fault budget reduces the number of replicas from {fewest} to {most}"),
                "too many",
                "only a minority may lose data: use more replicas, or write budget = \"none\" in [nemesis]",
            ));
        }
    }

    fn hold(&mut self, fault: &FaultTemplate, hold: &Maybe<Ranged<Time>>) {
        let Some(hold) = hold else { return };
        let restarts = fault.has(Trait::Restarts);
        if !restarts && !fault.is_instant() && hold.get_ref().max() == 0 {
            let title = "the fault's `hold` is zero";
            self.warn_at(hold.span(), title, "write hold = \"500ms\"");
        }
    }

    pub fn nonzero(&mut self, fault: &FaultTemplate, key: &str, example: &str) {
        let value = fault.range(key);
        if value.min() == 0 && value.max() == 0 {
            self.warn(
                format!("the fault's `{key}` is zero"),
                format!("write {key} = \"{example}\""),
            );
        }
    }

    fn trigger(&mut self, when: Option<&TriggerForm>) {
        let Some(when) = when else { return };
        let mut operations = when.disk.iter().flat_map(|disk| &disk.0);
        let names_file =
            when.between.is_some() || operations.any(|it| *it != DiskTriggerOp::SyncDir);
        if when.file.as_ref().is_some_and(|file| !file.is_empty()) && !names_file {
            self.warn(
                "`file` is set, but the trigger does not involve a file",
                "remove `file`, or write when = { disk = \"write\", file = \"log\" }",
            );
        }
    }
}

pub(crate) fn is_same_replica(from: &ReplicaSelection, to: &ReplicaSelection) -> bool {
    match (from, to) {
        (ReplicaSelection::Leader, ReplicaSelection::Leader) => true,
        (ReplicaSelection::Nodes(from), ReplicaSelection::Nodes(to)) => {
            from.len() == 1 && from == to
        }
        _ => false,
    }
}
