//! The inputs of a run, which stay fixed while it executes.

use std::collections::BTreeMap;
use std::sync::Arc;

use regex_lite::Regex;
use synod_adapter::assert::internal::KnobValues;
use synod_adapter::fault_model::FaultModel;
use synod_adapter::ids::Node;
use synod_adapter::internal::{DiskBudget, FileNames, Platform};
use synod_adapter::membership::Deployment;
use synod_adapter::process::{ProbeLevel, Setup, Subject};
use synod_adapter::time::Span;
use synod_adapter::workload::{DynWorkload, Payloads};
use synod_check::trace::event::Event;
use synod_scenario::fault::{Fault, NonCoreFault, Partition, TriggerEvent};
use synod_scenario::kinds::Trait;
use synod_scenario::knob_values;
use synod_scenario::plan::{Plan, Verb};

use super::audit_state::outage;
use super::disk_budget;

/// The lasting fault of a replica outside the core.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum OutsiderFault {
    Planned(NonCoreFault),
    /// It has no links, because the engine does not tolerate a kill.
    Isolated,
}

/// The plan, the system under test and its settings. Cheap to clone.
#[derive(Clone)]
pub(crate) struct RunConfig {
    pub plan: Arc<Plan>,
    /// The plan for last-quorum audits. Computed once, because a run has many audits.
    audit_plan: Arc<Plan>,
    pub subject: &'static dyn Subject,
    /// [`Subject::workload`], which every step needs.
    pub workload: Option<&'static dyn DynWorkload>,
    /// The large values of the workload, unless its machine is inside a child process.
    pub payloads: Option<Payloads>,
    newest_version: u32,
    pub platform: Platform,
    pub file_names: FileNames,
    /// The compiled pattern of each `when.logs` of the plan.
    pub log_patterns: Arc<BTreeMap<String, Regex>>,
    pub setup: Arc<Setup>,
    pub knobs: KnobValues,
    /// Set if the disks are exactly as large as this budget.
    pub disk_budget: Option<DiskBudget>,
    /// Whether the original run has a `late-writes` fault.
    pub has_late_writes: bool,
    /// [`Plan::follows_membership`] of the original run, also in its forks.
    pub follows_membership: bool,
    /// Whether the run asks for new voters, and the engine does not tell which of them it has.
    pub needs_every_voter: bool,
    /// The kind of message that announces a boot, if a fault needs to know who has received one.
    pub boot_announcement: Option<&'static str>,
    /// The settings for every boot after the first, if they differ from `setup`.
    restart_setup: Option<Arc<Setup>>,
}

impl RunConfig {
    pub fn new(plan: Arc<Plan>, subject: &'static dyn Subject, setup: Setup) -> Self {
        let knobs = knob_values(&plan, subject);
        knobs.activate();
        let restores_copies = plan.faults().any(|it| it.has(Trait::OptIn));
        let has_late_writes = plan.faults().any(|it| it.kind() == "late-writes");
        let reader = subject.reader().filter(|_| restores_copies);
        let patterns = plan
            .faults()
            .filter_map(|fault| match fault.awaited_event()? {
                TriggerEvent::Logs(pattern) => {
                    Some((pattern.to_owned(), Regex::new(pattern).ok()?))
                }
                _ => None,
            });
        Self {
            knobs,
            disk_budget: disk_budget::of(&plan, subject, &setup),
            has_late_writes,
            log_patterns: Arc::new(patterns.collect()),
            boot_announcement: reader.and_then(|it| it.boot_announcement()),
            audit_plan: Arc::new(outage::plan(&plan)),
            follows_membership: plan.follows_membership(),
            needs_every_voter: plan.changes_membership()
                && !subject.reconfigures()
                && subject.changes_voters(),
            plan,
            subject,
            workload: subject.workload(),
            payloads: (subject.workload().is_some() && subject.command().is_none())
                .then(Payloads::default),
            newest_version: *subject.versions().end(),
            platform: subject.declared_platform(),
            file_names: FileNames::of(subject),
            restart_setup: setup.after_restart().map(Arc::new),
            setup: Arc::new(setup),
        }
    }

    /// Returns the configuration for a last-quorum audit of this run.
    pub fn for_audit(&self) -> Self {
        // An audit uses no instrumentation events, and the engine's assertions were already
        // evaluated when the data was written.
        let probe = match &self.setup.bug {
            _ if !self.subject.is_probe_independent() => self.setup.probe,
            Some(_) => ProbeLevel::BugsOnly,
            None => ProbeLevel::Nothing,
        };
        let setup = Setup {
            probe,
            ..(*self.setup).clone()
        };
        Self {
            plan: self.audit_plan.clone(),
            boot_announcement: None,
            restart_setup: setup.after_restart().map(Arc::new),
            setup: Arc::new(setup),
            ..self.clone()
        }
    }

    /// Returns this configuration with an empty setup and script.
    pub fn without_script(&self) -> Self {
        let mut config = self.clone();
        let plan = Arc::make_mut(&mut config.plan);
        (plan.setup, plan.script) = Default::default();
        config
    }

    /// Returns the settings for a replica's `boot`th start, counted from 1.
    pub fn setup_for_boot(&self, boot: u32) -> &Setup {
        match &self.restart_setup {
            Some(setup) if boot > 1 => setup,
            _ => &self.setup,
        }
    }

    pub fn replicas(&self) -> impl Iterator<Item = Node> + Clone + use<> {
        (0..self.plan.cluster.replicas).map(Node)
    }

    /// Returns the deployment of a replica whose software has `version`.
    pub fn deployment(&self, version: u32) -> Deployment {
        let mut deployment = Deployment::new(self.plan.cluster.founders(), version);
        deployment.disk_budget_bytes = self.disk_budget.map(|it| it.bytes);
        if self.platform.has_admin_tasks() {
            deployment.first_version = self.initial_version(deployment.founders[0]);
        }
        deployment
    }

    /// Returns whether `node` is a spare that is off until it is added.
    pub fn starts_off(&self, node: Node) -> bool {
        self.platform.has_admin_tasks() && !self.is_founder(node)
    }

    /// Returns whether the plan has `cluster.warm-up`.
    pub fn awaits_service(&self) -> bool {
        let mut setup = self.plan.setup.iter();
        setup.any(|fault| fault.has(Trait::AwaitsService))
    }

    pub fn is_founder(&self, node: Node) -> bool {
        let voters = self.plan.cluster.voters.as_ref();
        voters.is_none_or(|voters| voters.contains(&node))
    }

    pub const fn newest_version(&self) -> u32 {
        self.newest_version
    }

    /// Returns the version of the software with which `node` starts the run.
    pub fn initial_version(&self, node: Node) -> u32 {
        let planned = self.plan.cluster.version.filter(|_| self.is_founder(node));
        planned.unwrap_or_else(|| self.newest_version())
    }

    /// Returns the number of clients that the workload and the script use, and at least 1.
    pub fn planned_clients(&self) -> u16 {
        let highest_in_step = |verb: &Verb| match verb {
            Verb::Invoke { client, .. } => Some(*client),
            Verb::Inject { fault, .. } => match fault.spec.get("partition") {
                Some(Partition::Groups { sides, .. }) => {
                    sides.iter().flat_map(|side| &side.clients).copied().max()
                }
                _ => None,
            },
            _ => None,
        };
        let steps = self.plan.script.iter();
        let highest = steps.filter_map(|step| highest_in_step(&step.verb)).max();
        let scripted = highest.map_or(1, |client| client.0 + 1);
        scripted.max(self.plan.workload.clients)
    }

    /// Returns the event that turns on the checks of the read features, if the run uses any.
    pub fn read_features(&self) -> Option<Event<'static>> {
        let mix = self.plan.workload.reads.mix;
        let leases = self.setup.knobs.reads.lease.is_some();
        let invokes = |mode| {
            self.plan
                .faults()
                .any(|it| it.spec.get::<Option<&str>>("read") == Some(mode))
        };
        let positions = mix.position > 0 || invokes("position");
        let staleness = mix.stale > 0 || invokes("stale");
        (leases || positions || staleness).then_some(Event::ReadFeatures {
            leases,
            positions,
            staleness,
        })
    }

    /// Returns whether the simulator may use the kind of fault `name` for a heal, an audit or a crash point.
    pub fn may_inject(&self, name: &str) -> bool {
        !self.platform.lists_tolerated_faults || self.subject.tolerates(name)
    }

    /// Returns whether a fault can keep a replica out of the cluster after the heal.
    pub fn may_heal_partly(&self) -> bool {
        self.may_inject("kill") || self.may_inject("partition")
    }

    /// Returns the fault that the replicas outside the core keep, if the plan asks for `planned`.
    pub fn outsider_fault(&self, planned: NonCoreFault) -> OutsiderFault {
        match planned {
            NonCoreFault::Gone if !self.may_inject("kill") => OutsiderFault::Isolated,
            _ if !self.may_inject("partition") => OutsiderFault::Planned(NonCoreFault::Gone),
            _ => OutsiderFault::Planned(planned),
        }
    }

    /// Returns the quorums that must serve on their own after all replicas have lost power.
    pub fn quorums_after_outage(&self) -> Vec<Vec<Node>> {
        if self.may_inject("power-loss") {
            self.subject.quorums(&self.setup)
        } else {
            Vec::new()
        }
    }

    pub fn min_election_timeout(&self) -> Span {
        self.plan.cluster.knobs.election_timeout.0
    }

    pub fn max_election_timeout(&self) -> Span {
        self.plan.cluster.knobs.election_timeout.1
    }

    /// Returns the engine's assumptions that faults respect: none under `beyond_contract`.
    pub fn respected_assumptions(&self) -> FaultModel {
        if self.plan.network.beyond_contract {
            FaultModel::default()
        } else {
            self.declared_assumptions()
        }
    }

    /// Returns whether faults may violate an assumption that the engine declares.
    pub fn exceeds_fault_model(&self) -> bool {
        let is_undeclared = |fault: &Fault| fault.exceeds_model_of(self.subject);
        self.plan.network.beyond_contract
            && (self.declared_assumptions() != FaultModel::default()
                || self.plan.faults().any(is_undeclared))
    }

    fn declared_assumptions(&self) -> FaultModel {
        FaultModel::of_run(self.subject, &self.setup.knobs)
    }
}
