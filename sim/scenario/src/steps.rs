//! Validates the steps and the nemesis and converts them to the scenario model. Each step has
//! exactly one action and refers only to replicas and clients that exist.

use std::collections::BTreeSet;
use std::ops::Range;

use synod_adapter::ids::{Client, FaultNumber, Node};
use toml::Spanned;

use crate::fault_template::FaultTemplate;
use crate::form::NemesisForm;
use crate::key_types::Table;
use crate::keys::{NEMESIS_FAULT, STEP};
use crate::kinds::Trait;
use crate::model::{Invoke, Nemesis, NemesisFault, Step, Verb, When};
use crate::problem::{Problem, Source};
use crate::repeats::least_replicas;
use crate::select::{ALL, ReplicaSelection, client};
use crate::step_form::{NemesisFaultForm, StepForm};
use crate::value::Ranged;

/// What the keys around a scripted fault say.
pub(crate) struct StepContext<'a> {
    /// The initial voters, for a key of `[cluster]`.
    pub voters: &'a [Node],
    /// Whether the fault's step invokes a `get`.
    pub invokes_get: bool,
}

/// Converts raw steps to the scenario model and collects their errors.
pub struct StepConverter<'a> {
    /// The text of the file.
    pub source: &'a Source,
    /// The size of the smallest cluster that a seed can draw.
    pub replicas: u8,
    /// The size of the largest cluster that a seed can draw.
    pub largest: u8,
    /// The smallest number of workload clients that a seed can draw.
    pub clients: u16,
    /// The most operations that the workload and the steps can invoke together.
    pub operations: i64,
    /// The clients that `invoke` steps use.
    pub invoked: BTreeSet<Client>,
    /// Whether the file is a reproducer, whose values were drawn and may be zero or empty.
    pub pinned: bool,
    /// The highest number that a step may have.
    pub highest: FaultNumber,
    /// Whether corruption may exceed the fault budget.
    pub unlimited: bool,
    /// Whether invalid entries have been removed from the file.
    pub extent: Extent,
    /// The errors found so far.
    pub problems: Vec<Problem>,
}

/// Whether a file is validated in full, or after its invalid entries have been removed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Extent {
    /// The whole file.
    Whole,
    /// Only the valid entries. A missing item is not an error, because it may have been removed.
    Part,
}

impl StepConverter<'_> {
    pub(super) fn report(
        &mut self,
        place: Range<usize>,
        title: impl Into<String>,
        label: impl Into<String>,
        help: impl Into<String>,
    ) {
        self.problems.push(Problem::at(place, title, label, help));
    }

    /// Converts the keys of `[cluster]` that prepare a cluster with the initial `voters`.
    pub(crate) fn setup(
        &mut self,
        forms: Vec<Spanned<FaultTemplate>>,
        voters: &[Node],
    ) -> Vec<FaultTemplate> {
        let context = StepContext {
            voters,
            invokes_get: false,
        };
        let check = |fault| self.scripted_fault(fault, &context);
        forms.into_iter().map(check).collect()
    }

    /// Converts the steps that follow `setup`, and omits those that have no valid action.
    pub(crate) fn script(
        &mut self,
        mut forms: Vec<Spanned<StepForm>>,
        setup: &[FaultTemplate],
    ) -> Vec<Step> {
        forms.retain(|form| least_replicas(&form.get_ref().turns) <= self.largest);
        for form in &forms {
            if let Some(invoke) = &form.get_ref().invoke {
                self.invoked.extend(client(&invoke.get_ref().client));
            }
        }
        if forms.len() > usize::from(self.highest.0) {
            self.problems.push(Problem::at(
                forms[usize::from(self.highest.0)].span(),
                format!("the script has {} steps", forms.len()),
                "first step over the limit",
                format!("a script has at most {} steps", self.highest.0),
            ));
            return Vec::new();
        }
        let numbers = self.numbers(&forms, setup);
        let smallest = self.replicas;
        let convert = |(form, number): (Spanned<StepForm>, _)| {
            self.replicas = smallest.max(least_replicas(&form.get_ref().turns));
            self.step(form, number)
        };
        let steps = forms.into_iter().zip(numbers).filter_map(convert).collect();
        self.replicas = smallest;
        steps
    }

    /// Assigns the step numbers. A step without a `number` key gets its position, or the next
    /// unused number after that.
    fn numbers(
        &mut self,
        forms: &[Spanned<StepForm>],
        setup: &[FaultTemplate],
    ) -> Vec<FaultNumber> {
        let mut taken = BTreeSet::new();
        for number in forms
            .iter()
            .filter_map(|form| form.get_ref().number.as_ref())
        {
            let help = match *number.get_ref() {
                high if high > self.highest.0 => {
                    Some("write a number up to 60,000, or up to 30,000 if there is a nemesis")
                }
                used if !taken.insert(used) => Some("two steps have this number: change one"),
                _ => None,
            };
            if let Some(help) = help {
                let place = self.source.key_span(number.span(), "number");
                self.report(place, "invalid step number", "not available", help);
            }
        }
        // A number keys the draws of its step, so this rule cannot change: each fault of the setup takes a
        // position, except a `raise-version` that comes first. After `learners`, the first step has number 2.
        let raises = setup
            .first()
            .is_some_and(|fault| fault.has(Trait::RaisesVersion));
        let written = forms.iter().map(|form| form.get_ref().number.as_ref());
        let written = setup.iter().map(|_| None).chain(written);
        let mut numbers = Vec::new();
        for (written, position) in written.zip(u16::from(!raises)..) {
            let next_free = || (position..).find(|number| taken.insert(*number));
            let number = written.map(|number| *number.get_ref()).or_else(next_free);
            numbers.push(number.map_or(self.highest, FaultNumber));
        }
        numbers.split_off(setup.len())
    }

    fn scripted_fault(
        &mut self,
        fault: Spanned<FaultTemplate>,
        context: &StepContext<'_>,
    ) -> FaultTemplate {
        let (place, fault) = (fault.span(), fault.into_inner());
        self.check_fault(&fault, &place);
        if let Some((title, help)) = (fault.kind.conflict)(&fault, context) {
            self.report(place, title, "conflicts with another key", help);
        }
        fault
    }

    fn step(&mut self, spanned: Spanned<StepForm>, number: FaultNumber) -> Option<Step> {
        let place = spanned.span();
        let form = spanned.into_inner();
        let mut verbs: Vec<(&'static str, Range<usize>, Option<Verb>)> = Vec::new();

        let invokes_get = form
            .invoke
            .as_ref()
            .is_some_and(|it| it.get_ref().op == "get");
        let context = StepContext {
            voters: &[],
            invokes_get,
        };
        for fault in form.faults {
            let (at, fault) = (fault.span(), self.scripted_fault(fault, &context));
            verbs.push((fault.name(), at, Some(Verb::Fault(fault))));
        }
        let route = form.route.map(|route| self.scripted_fault(route, &context));
        if let Some(form) = form.expect {
            let at = form.span();
            let verb = self.expect(form.into_inner(), &at);
            verbs.push(("expect", at, verb.map(Verb::Expect)));
        }
        if let Some(form) = form.invoke {
            let at = form.span();
            let verb = self.invoke(form.into_inner(), &at);
            let verb = verb.map(|invoke| Verb::Invoke(Invoke { route, ..invoke }));
            verbs.push(("invoke", at, verb));
        }
        if let Some(form) = form.heal {
            verbs.push(("heal", form.span(), Some(Verb::Heal(form.into_inner()))));
        }
        for (name, form, verb) in [
            (
                "restart",
                form.restart,
                Verb::Restart as fn(ReplicaSelection) -> Verb,
            ),
            ("resume", form.resume, Verb::Resume),
        ] {
            if let Some(form) = form {
                let at = form.span();
                let select = form.into_inner();
                self.check_specific(&select, &at, name);
                verbs.push((name, at, Some(verb(select))));
            }
        }
        if let Some(form) = form.sleep {
            verbs.push(("sleep", form.span(), Some(Verb::Sleep(form.into_inner()))));
        }
        let (_, at, verb) = self.single_action(verbs, &place, ("step", &STEP))?;
        let line = form.line.unwrap_or_else(|| self.source.line(&at));
        let apart = self.pinned && form.line.is_none() && form.at.is_some() && form.hold.is_some();
        if let (Some(at), Some(_)) = (&form.at, &form.after) {
            self.report(
                self.source.key_span(at.span(), "at"),
                "a step cannot have both `at` and `after`",
                "conflicts with `after`",
                "`at` counts from the start of the run, `after` from the end of the previous step",
            );
        }
        let when = match (form.at, form.after) {
            (Some(at), _) if apart => When::Apart(at.into_inner()),
            (Some(at), _) => When::At(at.into_inner()),
            (None, Some(after)) => When::After(after.into_inner()),
            (None, None) => When::Next,
        };
        Some(Step {
            number,
            when,
            hold: form.hold.map(Spanned::into_inner),
            line,
            verb: verb?,
            turns: form.turns,
        })
    }

    /// Returns the only action of a step or nemesis entry, or reports that it has none or several.
    fn single_action<T>(
        &mut self,
        mut verbs: Vec<(&'static str, Range<usize>, T)>,
        place: &Range<usize>,
        (entry, keys): (&str, &Table),
    ) -> Option<(&'static str, Range<usize>, T)> {
        verbs.sort_by_key(|(_, at, _)| at.start);
        let names: Vec<_> = verbs.iter().map(|(name, ..)| format!("`{name}`")).collect();
        if let [_, (name, at, _), ..] = verbs.as_slice() {
            let (at, name) = (self.source.key_span(at.clone(), name), *name);
            self.report(
                at,
                format!("a {entry} has several actions: {}", names.join(", ")),
                "second action",
                format!("a {entry} has exactly one action: move `{name}` to its own {entry}"),
            );
            return None;
        }
        if verbs.is_empty() {
            let verbs = keys.names(true).join(", ");
            self.report(
                place.clone(),
                format!("a {entry} has no action"),
                "no action",
                format!("add one of: {verbs}"),
            );
        }
        verbs.pop()
    }

    fn check_fault(&mut self, fault: &FaultTemplate, place: &Range<usize>) {
        if let Some(trigger) = fault.trigger() {
            trigger.check(place, self);
        }
        let selects = fault.selections();
        for select in &selects {
            self.check_replicas_exist(select, place);
        }
        let is_role = |select: &ReplicaSelection| {
            matches!(
                select,
                ReplicaSelection::Leader
                    | ReplicaSelection::Others
                    | ReplicaSelection::All
                    | ReplicaSelection::Follower
                    | ReplicaSelection::Minority
                    | ReplicaSelection::Majority
                    | ReplicaSelection::Core
                    | ReplicaSelection::Voters
                    | ReplicaSelection::Learners
                    | ReplicaSelection::Spares
                    | ReplicaSelection::Triggered
            )
        };
        if fault.has(Trait::DestroysData) && !self.unlimited && selects.iter().any(is_role) {
            let help = "the corruptible replicas are drawn before the run: write a number or \
                        names, or write budget = \"none\" in [nemesis]";
            self.report(
                place.clone(),
                "this selection of replicas could exceed the fault budget",
                "not allowed for corruption or disk loss",
                help,
            );
        }
        (fault.kind.check)(fault, place, self);
    }

    pub(super) fn check_client_exists(&mut self, client: Client, place: &Range<usize>) {
        let part = self.extent == Extent::Part;
        if !part && client.0 >= self.clients && !self.invoked.contains(&client) {
            let name = client.to_string();
            let workload = if self.clients == 0 {
                "there is no workload".to_owned()
            } else {
                format!("the workload has c1 to c{}", self.clients)
            };
            let invoked: Vec<String> = self.invoked.iter().map(ToString::to_string).collect();
            let steps = if invoked.is_empty() {
                "there is no `invoke` step".to_owned()
            } else {
                format!("`invoke` steps use {}", invoked.join(", "))
            };
            self.report(
                self.source.find(place.clone(), &name),
                format!("there is no client `{name}`"),
                "unknown client",
                format!("{workload}, and {steps}"),
            );
        }
    }

    /// Checks that the smallest cluster has the named replicas, or the selected number of replicas.
    pub(super) fn check_replicas_exist(&mut self, select: &ReplicaSelection, place: &Range<usize>) {
        let replicas = self.replicas;
        match select {
            ReplicaSelection::Nodes(nodes) => {
                for node in nodes.iter().filter(|node| node.0 >= replicas) {
                    let name = node.to_string();
                    let at = self.source.find(place.clone(), &name);
                    self.report(
                        at,
                        format!("there is no replica `{name}`"),
                        "unknown replica",
                        format!("the smallest cluster of this scenario has r1 to r{replicas}"),
                    );
                }
                if nodes.is_empty() {
                    self.report(
                        place.clone(),
                        "the list of replicas is empty",
                        "empty list",
                        "name at least one replica",
                    );
                }
            }
            ReplicaSelection::Count(count)
                if count.min() < 1 || (count.max() > i64::from(replicas) && count.max() != ALL) =>
            {
                let help = format!(
                    "the smallest cluster of this scenario has {replicas} replicas: write 1 to \
                     {replicas}, or \"1..all\""
                );
                self.report(
                    place.clone(),
                    "the number of replicas is out of range",
                    "too few or too many",
                    help,
                );
            }
            _ => {}
        }
    }

    /// Checks that a selection exists and needs no random draw.
    pub(super) fn check_specific(
        &mut self,
        select: &ReplicaSelection,
        place: &Range<usize>,
        verb: &str,
    ) {
        self.check_replicas_exist(select, place);
        if matches!(
            select,
            ReplicaSelection::Count(_)
                | ReplicaSelection::Pick(_)
                | ReplicaSelection::Minority
                | ReplicaSelection::Majority
        ) {
            let help = "write \"all\", \"leader\", \"others\", \"follower\", \"core\", or names";
            self.report(
                place.clone(),
                format!("`{verb}` needs specific replicas"),
                "a random selection",
                help,
            );
        }
    }

    /// Converts the nemesis, and omits its invalid faults. Returns `None` if the section only sets
    /// `budget` or lacks `every`.
    pub(crate) fn random_faults(&mut self, spanned: Spanned<NemesisForm>) -> Option<Nemesis> {
        let place = spanned.span();
        let form = spanned.into_inner();
        if form.every.is_none() && form.fault.is_empty() && form.budget.is_some() {
            return None;
        }
        let Some(every) = form.every else {
            if self.extent == Extent::Part {
                return None;
            }
            self.report(
                place,
                "`[nemesis]` needs the key `every`",
                "no `every` here",
                "add the interval between faults: every = \"200ms..2s\"",
            );
            return None;
        };
        let faults: Vec<NemesisFault> = form
            .fault
            .into_iter()
            .filter_map(|fault| self.nemesis_fault(fault))
            .collect();
        Some(Nemesis {
            every: every.into_inner(),
            faults,
        })
    }

    pub(super) fn nemesis_fault(
        &mut self,
        spanned: Spanned<NemesisFaultForm>,
    ) -> Option<NemesisFault> {
        let place = spanned.span();
        let form = spanned.into_inner();
        let named = |fault: Spanned<FaultTemplate>| {
            (fault.get_ref().name(), fault.span(), fault.into_inner())
        };
        let verbs = form.faults.into_iter().map(named).collect();
        let (_, at, fault) = self.single_action(verbs, &place, ("fault", &NEMESIS_FAULT))?;

        self.check_fault(&fault, &at);
        let weight = form.weight.map_or(1, Spanned::into_inner);
        let hold = form.hold.map_or_else(
            || Ranged::between(100_000_000, 2_000_000_000),
            Spanned::into_inner,
        );
        Some(NemesisFault {
            weight,
            hold,
            fault,
        })
    }
}
