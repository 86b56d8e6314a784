//! The phases of a real run: the start, the faults, the heal and the final reads.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex, mpsc};
use std::time::{Duration, Instant};

use synod_adapter::ids::{Client, Node};
use synod_check::trace::event::Outcome;
use synod_host::{Address, Admin, AdminSettings, ClientSettings, Cluster};
use synod_linearizability::history::operation::{Action, Call};
use synod_scenario::plan::{HealScope, Plan};
use tokio::runtime::{Handle, Runtime};

use crate::clients::Clients;
use crate::faults::Faults;
use crate::machines::{Machine, Server, Upstream, lock};
use crate::operator::Operator;
use crate::proxy::Network;
use crate::script::duration;
use crate::{Result, monitor};

const TICK: Duration = Duration::from_millis(2);
/// The least time for the start and for the recovery after the heal. A real machine may be busy.
const PATIENCE: Duration = Duration::from_secs(30);
/// The writes that each client must complete after the heal, as in the simulator.
const FINAL_WRITES: u32 = 5;

/// The outcome of a real run.
pub struct RealRun {
    /// The history as JSON lines, and the time of each of its events.
    pub history: (String, Vec<Duration>),
    /// The failed checks, apart from linearizability, each with its message.
    pub failures: Vec<(&'static str, String)>,
    pub leader_changes: u64,
    pub injected: BTreeMap<&'static str, u64>,
    pub left_out: BTreeMap<String, u64>,
    pub kills: u64,
    pub total_outages: u64,
}

/// A run in progress. Its thread injects the faults, and `runtime` runs the clients and proxies.
pub struct Run<'a> {
    pub faults: Faults<'a>,
    pub clients: Arc<Clients>,
    pub runtime: Handle,
    started: Instant,
    /// The index of the next fault of the nemesis.
    next_fault: usize,
}

pub fn run(plan: &Plan, server: &Server, folder: &Path, fills_disks: bool) -> Result<RealRun> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    let (stop, stopped) = tokio::sync::oneshot::channel::<()>();
    std::thread::scope(|scope| {
        scope.spawn(|| runtime.block_on(stopped));
        let _stop = stop;
        run_on(&runtime, plan, server, folder, fills_disks)
    })
}

fn run_on(
    runtime: &Runtime,
    plan: &Plan,
    server: &Server,
    folder: &Path,
    fills_disks: bool,
) -> Result<RealRun> {
    let founders = plan.cluster.founders();
    if founders
        .iter()
        .zip(0..)
        .any(|(node, number)| node.0 != number)
    {
        return Err("the initial voters must be r1 to rN, without gaps".into());
    }
    let network = Network::new(plan.network.latency, plan.seed);
    let mut sites = Vec::new();
    for node in (0..plan.cluster.replicas).map(Node) {
        let (listener, upstream) = (
            runtime
                .handle()
                .block_on(tokio::net::TcpListener::bind("127.0.0.1:0"))?,
            Upstream::default(),
        );
        sites.push((
            node,
            Address::from(listener.local_addr()?),
            upstream.clone(),
        ));
        runtime.spawn(network.clone().serve(listener, node, upstream));
    }
    let addresses: Vec<_> = sites
        .iter()
        .map(|(_, address, _)| address.clone())
        .collect();
    let cluster = Cluster::generate(&addresses[..founders.len()])?;
    let mut admin = AdminSettings::of(&cluster);
    (admin.seeds, admin.timeout) = (addresses.clone(), Duration::from_secs(3));

    let (view, mut machines) = (Arc::default(), Vec::new());
    for site in sites {
        monitor::watch(&view, site.0, site.2.clone(), admin.clone())?;
        machines.push(Machine::new(
            site,
            (server, &plan.cluster.knobs, &cluster),
            folder,
            fills_disks,
        )?);
    }
    let (machines, is_over) = (
        Arc::new(Mutex::new(machines)),
        Arc::new(AtomicBool::new(false)),
    );
    let (goals, wanted) = mpsc::channel();
    let operator = Operator {
        admin: Admin::new(admin.clone())?,
        machines: machines.clone(),
        is_over: is_over.clone(),
    };
    let mut faults = Faults {
        plan,
        machines,
        view,
        network,
        admin,
        goals,
        effects: Vec::new(),
        named_leader: None,
        injected: BTreeMap::new(),
        left_out: BTreeMap::new(),
        total_outages: 0,
    };
    start_servers(&mut faults, folder)?;
    let clients = runtime.handle().block_on(Clients::connect(
        plan,
        ClientSettings::new(cluster.id, addresses),
    ))?;
    let operator = std::thread::spawn(move || operator.run(&wanted));
    let mut run = Run {
        faults,
        clients,
        runtime: runtime.handle().clone(),
        started: Instant::now(),
        next_fault: 0,
    };
    let failures = run.phases();
    is_over.store(true, Relaxed);

    let Faults {
        machines,
        view,
        goals,
        injected,
        mut left_out,
        total_outages,
        ..
    } = run.faults;
    drop(goals);
    for missed in operator.join().map_err(|_| "the operator panicked")? {
        *left_out.entry(missed).or_default() += 1;
    }
    let (machines, mut failures) = (std::mem::take(&mut *lock(&machines)), failures?);
    let halts = machines.iter().flat_map(|machine| &machine.halts);
    failures.splice(0..0, halts.map(|halt| ("unexplained-halt", halt.clone())));
    let (kills, leader_changes) = (
        machines.iter().map(|machine| machine.kills).sum(),
        lock(&view).leader_changes,
    );
    Ok(RealRun {
        history: run.clients.history(),
        failures,
        leader_changes,
        injected,
        left_out,
        kills,
        total_outages,
    })
}

fn start_servers(faults: &mut Faults<'_>, folder: &Path) -> Result {
    let started = Instant::now();
    while lock(&faults.view).statuses.len() < usize::from(faults.plan.cluster.replicas) {
        faults.tick()?;
        if let Some(machine) = lock(&faults.machines)
            .iter()
            .find(|machine| machine.has_exited)
        {
            let reason = machine
                .halts
                .first()
                .map_or("it exited with status 0", String::as_str);
            return Err(format!("a server did not start: {reason}").into());
        }
        if started.elapsed() > PATIENCE {
            return Err(format!(
                "the servers did not start; their logs are in {}",
                folder.display()
            )
            .into());
        }
        std::thread::sleep(TICK);
    }
    Ok(())
}

impl Run<'_> {
    /// Returns the time since the start of the workload.
    pub fn now(&self) -> Duration {
        self.started.elapsed()
    }

    /// Keeps the faults going until `is_done`, and returns `false` if `end` came first.
    pub fn wait_until(
        &mut self,
        end: Duration,
        mut is_done: impl FnMut(&mut Self) -> bool,
    ) -> Result<bool> {
        loop {
            self.faults.tick()?;
            let nemesis = &self.faults.plan.nemesis;
            while let Some(timed) = nemesis
                .get(self.next_fault)
                .filter(|it| Duration::from_nanos(it.at.0) <= self.now())
            {
                self.next_fault += 1;
                if let Some(obstacle) = self
                    .faults
                    .inject(&timed.fault, Some(duration(timed.hold)))?
                {
                    self.faults
                        .leave_out(format!("nemesis, `{}`: {obstacle}", timed.fault.kind()));
                }
            }
            if is_done(self) {
                return Ok(true);
            }
            if self.now() >= end {
                return Ok(false);
            }
            std::thread::sleep(TICK);
        }
    }

    /// Runs a task of the clients, and keeps the faults going until it ends.
    pub fn finish<T: Send + 'static>(
        &mut self,
        task: impl Future<Output = T> + Send + 'static,
    ) -> Result<T> {
        let task = self.runtime.spawn(task);
        self.wait_until(Duration::MAX, |_| task.is_finished())?;
        Ok(self.runtime.block_on(task)?)
    }

    fn phases(&mut self) -> Result<Vec<(&'static str, String)>> {
        let plan = self.faults.plan;
        let workload = self.runtime.spawn(self.clients.clone().run_workload());
        let mut failures: Vec<_> = self
            .run_script()?
            .map(|message| ("expectation", message))
            .into_iter()
            .collect();
        // A run in which nothing is left to happen need not wait for the heal.
        let is_idle = |run: &mut Self| {
            plan.nemesis.is_empty() && !plan.changes_membership() && run.faults.effects.is_empty()
        };
        self.wait_until(Duration::from_nanos(plan.heal.at.0), |run| {
            workload.is_finished() && is_idle(run)
        })?;

        self.next_fault = plan.nemesis.len();
        self.clients.stop_workload();
        self.faults.heal(HealScope::All);
        let limit = duration(plan.heal.progress_within).max(PATIENCE);
        if !self.finish(recover(self.clients.clone(), plan.workload.clients, limit))? {
            failures.push((
                "progress",
                format!("the cluster did not serve all clients within {limit:?} of the heal"),
            ));
        }
        Ok(failures)
    }
}

/// Makes each client write, and then reads every key. Returns whether that took less than `limit`.
async fn recover(clients: Arc<Clients>, writers: u16, limit: Duration) -> bool {
    let work = async {
        let keys = &clients.keys.names;
        let mut values = (0..).map(|number: u32| format!("final.{number}").into_bytes().into());
        for client in (0..writers).map(Client) {
            for key in keys.last().into_iter().cycle().take(FINAL_WRITES as usize) {
                for value in &mut values {
                    let write = Call {
                        key: key.clone(),
                        action: Action::Put(value),
                    };
                    if let Outcome::Ok { .. } = clients.perform(client, write, false).await {
                        break;
                    }
                }
            }
        }
        for key in keys.iter() {
            let read = Call {
                key: key.clone(),
                action: Action::Get,
            };
            while clients
                .perform(clients.observer(), read.clone(), false)
                .await
                == Outcome::Fail
            {}
        }
    };
    tokio::time::timeout(limit, work).await.is_ok()
}
