//! A counter with machine versions, whose calls a test can delay or break.

use std::ops::RangeInclusive;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use synod_engine::ids::CommandPosition;
use synod_engine::membership::MachineVersion;
use synod_engine::node::Node;
use synod_engine::persistent::PersistentStateMachine;
use synod_engine::state_machine::StateMachine;
use synod_host::{HostBuilder, HostError, NodeName};
use synod_port::files::Bytes;

use crate::harness::LocalCluster;

/// Like [`Counter`](crate::harness::Counter). Its result continues with the *weight*, to which each write
/// adds the number of raises before it. A write sleeps for 100 ms per byte, and reports progress
/// after each byte other than 0.
#[derive(Clone)]
pub struct Build {
    /// The count, the weight and the number of raises.
    state: [u64; 3],
    versions: RangeInclusive<u16>,
    pub fault: Arc<Mutex<&'static str>>,
    /// Unlike `fault`, a checkpoint does not share this.
    error: std::cell::Cell<Option<&'static str>>,
}

impl Build {
    pub fn of(versions: RangeInclusive<u16>) -> Self {
        let (state, fault, error) = Default::default();
        Self {
            state,
            versions,
            fault,
            error,
        }
    }

    pub fn with(self, fault: &'static str) -> Self {
        *self.fault.lock().unwrap() = fault;
        self
    }

    fn has(&self, fault: &str) -> bool {
        *self.fault.lock().unwrap() == fault
    }

    fn fails(&self, method: &'static str) -> bool {
        self.has(method)
            .then(|| self.error.set(Some(method)))
            .is_some()
    }
}

impl StateMachine for Build {
    fn apply(&mut self, _: CommandPosition, operation: &[u8], result: &mut Vec<u8>) {
        assert_eq!(
            self.error.get(),
            None,
            "a failed machine gets another operation"
        );
        for byte in operation {
            std::thread::sleep(Duration::from_millis(100));
            if *byte != 0 {
                synod_host::internal::report_progress();
            }
        }
        for _ in (0..3000).take_while(|_| self.has("hang")) {
            std::thread::sleep(Duration::from_millis(20));
        }
        if !self.fails("apply") {
            self.state[0] += 1;
            self.state[1] += self.state[2];
        }
        *result = self.state.map(u64::to_le_bytes).concat();
    }

    fn read(&self, _: &[u8], result: &mut Vec<u8>) {
        if !self.fails("read") {
            *result = self.state.map(u64::to_le_bytes).concat();
        }
    }

    fn digest(&self) -> u64 {
        let address = self
            .has("wrong digest")
            .then_some(Arc::as_ptr(&self.fault) as u64);
        address.unwrap_or(self.state.iter().sum())
    }

    fn save(&self, piece: u64, out: &mut Vec<u8>) -> bool {
        *out = self.state[piece as usize].to_le_bytes().to_vec();
        !self.fails("save") && !self.has("wrong snapshot") && piece < 2
    }

    fn load(_: &[u8]) -> Option<Self> {
        None
    }

    fn load_piece(&self, partial: &mut Option<Self>, bytes: &[u8], is_last: bool) -> Option<usize> {
        if !is_last {
            return Some(0);
        }
        let state = bytes.as_chunks().0.first_chunk()?.map(u64::from_le_bytes);
        partial
            .insert(Self {
                state,
                ..self.clone()
            })
            .fails("load");
        Some(bytes.len())
    }

    fn machine_versions(&self) -> RangeInclusive<MachineVersion> {
        MachineVersion(*self.versions.start())..=MachineVersion(*self.versions.end())
    }

    fn raise_machine_version(&mut self, version: MachineVersion) {
        self.state[2] += 1;
        assert_eq!(self.state[2] + 1, u64::from(version.0));
    }

    fn io_error(&self) -> Option<String> {
        self.error
            .get()
            .map(|method| format!("{method} has failed"))
    }
}

/// Every commit is lost, which the trait allows.
impl PersistentStateMachine for Build {
    fn recovered_record(&self) -> Option<Bytes> {
        None
    }

    fn commit(&mut self, _: Self, _: Bytes) {
        self.fails("commit");
    }

    fn is_committing(&self) -> bool {
        false
    }

    fn reset(&mut self) {
        self.state = [0; 3];
    }
}

impl LocalCluster {
    pub fn of_builds(founders: usize, build: impl Fn() -> Build) -> Self {
        let mut local = Self::formatted(founders);
        local.install_everywhere(build);
        local
    }

    pub fn install_everywhere(&mut self, build: impl Fn() -> Build) {
        for node in self.cluster.founder_names() {
            self.install(node, build()).unwrap();
        }
    }

    pub fn install(&mut self, node: NodeName, build: Build) -> Result<(), HostError> {
        self.install_with(node, build, |_| {})
    }

    /// Restarts `node` with `build`.
    pub fn install_with(
        &mut self,
        node: NodeName,
        build: Build,
        change: impl FnOnce(&mut HostBuilder),
    ) -> Result<(), HostError> {
        self.hosts.remove(&node);
        let mut builder = HostBuilder::open(self.dir(node))?;
        (builder.config.segment_bytes, builder.config.batch_bytes) = (1 << 18, 1 << 16);
        change(&mut builder);
        let host =
            builder.start_with(|config, options| Node::persistent(config, options, build, ()))?;
        self.hosts.insert(node, host);
        Ok(())
    }

    /// Waits until `node` halts, and returns the reason.
    pub fn halt_of(&mut self, node: NodeName) -> String {
        self.hosts
            .remove(&node)
            .unwrap()
            .wait()
            .unwrap_err()
            .to_string()
    }

    /// Asks `node` for a snapshot, and returns whether it has finished that within `seconds`.
    pub fn snapshot(&self, node: NodeName, seconds: u64) -> bool {
        let mut settings = synod_host::AdminSettings::of(&self.cluster);
        settings.timeout = Duration::from_secs(seconds);
        let address = self.hosts[&node].handle().listens_on();
        synod_host::Admin::new(settings)
            .unwrap()
            .snapshot(address)
            .is_ok()
    }

    pub fn state(&self) -> [u64; 3] {
        let result = self.client().read([]).wait().unwrap().result;
        result
            .as_chunks()
            .0
            .first_chunk()
            .unwrap()
            .map(u64::from_le_bytes)
    }
}
