//! Combines a workload with an engine.

use std::any::Any;
use std::ops::RangeInclusive;
use std::panic::{RefUnwindSafe, catch_unwind};

use synod_adapter::internal::Platform;
use synod_adapter::membership::{Deployment, VersionedFeature};
use synod_adapter::workload::transactions::TransactionWorkload;
use synod_adapter::workload::{
    DynMachine, DynWorkload, ModelChecker, Operation, OperationKind, OperationSource, Storage,
};
use synod_adapter::{
    BugInfo, Capabilities, ClientCodec, Clocks, Disks, EngineSettings, FactLevel, FileName, Links,
    LogEventKind, Node, Process, ProtocolFamily, Reader, Setup, Subject, SubjectOption,
};

use super::erased::Erased;
use super::{StreamingStateMachine, Workload};
use crate::paxos::{Synod, versions};

/// The [`Subject`] in which an engine replicates the machine of the workload `W`.
pub struct Simulated<W> {
    workload: W,
    engine: &'static dyn Subject,
}

impl<W: Workload> Simulated<W> {
    /// Runs `workload` on Synod's multi-Paxos engine.
    pub const fn new(workload: W) -> Self {
        Self::on(&Synod, workload)
    }

    /// Runs `workload` on an engine that [runs workloads](Subject::runs_workloads), as every
    /// [`LogSubject`](synod_adapter::LogSubject) does.
    pub const fn on(engine: &'static dyn Subject, workload: W) -> Self {
        Self { workload, engine }
    }

    fn has_upgrade(&self) -> bool {
        let versions = self.workload.machine().machine_versions();
        versions.start() < versions.end() || self.workload.previous_release().is_some()
    }

    fn erase(&self, machine: W::Machine) -> Box<dyn DynMachine> {
        let persistence = self.workload.persistence();
        Box::new(Erased {
            machine,
            persistence,
        })
    }
}

/// A workload and an engine keep no state, so a panic cannot leave either inconsistent.
impl<W> RefUnwindSafe for Simulated<W> {}

impl<W: Workload> DynWorkload for Simulated<W> {
    fn next(&self, kind: OperationKind, source: &mut OperationSource<'_>) -> Vec<u8> {
        match kind {
            OperationKind::Write => self.workload.next_write(source),
            OperationKind::Read => self.workload.next_read(source),
        }
    }

    fn audit_reads(&self) -> Vec<Vec<u8>> {
        self.workload.audit_reads()
    }

    fn describe(&self, operation: Operation<'_>) -> String {
        self.workload.describe(operation)
    }

    fn describe_result(&self, operation: Operation<'_>, result: &[u8]) -> String {
        self.workload.describe_result(operation, result)
    }

    fn parse(&self, kind: OperationKind, text: &str) -> Result<Vec<u8>, String> {
        self.workload.parse(kind, text)
    }

    fn machine(&self) -> Option<Box<dyn DynMachine>> {
        Some(self.erase(self.workload.machine()))
    }

    fn previous_machine(&self) -> Option<Box<dyn DynMachine>> {
        self.workload.previous_release().map(|it| it.0)
    }

    fn soak_writes(&self) -> u32 {
        self.workload.soak_writes()
    }

    fn max_operation_bytes(&self) -> usize {
        self.workload.max_operation_bytes()
    }

    fn open(&self, storage: &Storage) -> Option<Box<dyn DynMachine>> {
        let open = self.workload.persistence()?.open;
        Some(self.erase(open(storage.clone())))
    }

    fn invariant(&self, machine: &dyn DynMachine) -> Result<(), String> {
        let erased = (machine as &dyn Any).downcast_ref::<Erased<W::Machine>>();
        let erased = erased.expect("the machine is of this workload");
        self.workload.invariant(&erased.machine)
    }

    fn model(&self) -> Option<ModelChecker> {
        self.workload.model()
    }

    fn transactions(&self) -> Option<TransactionWorkload> {
        let level = self.workload.isolation()?;
        Some(TransactionWorkload { level, sql: None })
    }
}

impl<W: Workload> Simulated<W> {
    fn upgrades_on_synod(&self) -> bool {
        // The runs report a panic.
        self.engine.name() == Synod.name() && catch_unwind(|| self.has_upgrade()).unwrap_or(false)
    }
}

/// Defines methods of [`Subject`] that return the engine's answer.
macro_rules! from_engine {
    ($($method:ident($($name:ident: $type:ty),*) -> $result:ty;)+) => {$(
        fn $method(&self, $($name: $type),*) -> $result {
            self.engine.$method($($name),*)
        }
    )+};
}

impl<W: Workload> Subject for Simulated<W> {
    fn name(&self) -> &'static str {
        W::NAME
    }

    fn workload(&self) -> Option<&dyn DynWorkload> {
        Some(self)
    }

    fn capabilities(&self) -> Capabilities {
        Capabilities::of(self.engine)
    }

    fn versions(&self) -> RangeInclusive<u32> {
        match self.upgrades_on_synod() {
            true => *Synod.versions().start()..=versions::NEWEST_UPGRADED,
            false => self.engine.versions(),
        }
    }

    fn make_deployed(
        &self,
        setup: &Setup,
        node: Node,
        deployment: &Deployment,
    ) -> Box<dyn Process> {
        let mut deployment = deployment.clone();
        if deployment.version != versions::with_upgrade(deployment.version)
            && self.upgrades_on_synod()
        {
            deployment.version = versions::with_upgrade(deployment.version);
        }
        self.engine.make_deployed(setup, node, &deployment)
    }

    fn declared_platform(&self) -> Platform {
        // What another engine declares holds only for its key-value store.
        match self.engine.runner().is_some_and(|it| it.is_server()) {
            true => self.engine.declared_platform(),
            false => Platform {
                disk_budget: self.engine.declared_platform().disk_budget,
                ..Platform::default()
            },
        }
    }

    from_engine! {
        format(setup: &Setup, node: Node) -> Vec<(FileName, Vec<u8>)>;
        files() -> &'static [&'static str];
        make(setup: &Setup, node: Node) -> Box<dyn Process>;
        bugs() -> Vec<BugInfo>;
        settings() -> &'static [SubjectOption];
        dialect() -> &'static dyn ClientCodec;
        runner() -> Option<Box<dyn synod_adapter::internal::Runner + '_>>;
        command() -> Option<&'static str>;
        links() -> Links;
        disks() -> Disks;
        clocks() -> Clocks;
        clocks_for(settings: &EngineSettings) -> Clocks;
        replicas() -> RangeInclusive<u8>;
        quorums(setup: &Setup) -> Vec<Vec<Node>>;
        patience() -> u32;
        disk_failures_borne() -> u32;
        tolerates(fault: &str) -> bool;
        first_version_with(feature: VersionedFeature) -> u32;
        check_founders(founders: &[Node]) -> Result<(), String>;
        format_founder(setup: &Setup, node: Node, deployment: &Deployment) -> Vec<(FileName, Vec<u8>)>;
        format_new_member(setup: &Setup, node: Node, deployment: &Deployment) -> Vec<(FileName, Vec<u8>)>;
        tells_facts() -> FactLevel;
        log_events() -> &'static [LogEventKind];
        family() -> ProtocolFamily;
        sometimes() -> &[String];
        always() -> &[String];
        reader() -> Option<&'static dyn Reader>;
        shows_media() -> bool;
        leads(from: Node, bytes: &[u8]) -> Option<(u64, u8)>;
        campaigns(from: Node, bytes: &[u8]) -> Option<(u64, u8)>;
    }
}
