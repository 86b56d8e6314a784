//! Bursts: extra operations of the workload, each of which starts as soon as another has ended.

use synod_adapter::ids::FaultNumber;
use synod_scenario::fault::Burst;

use super::Clients;
use super::client::Request;
use crate::world::context::Context;
use crate::world::counters::Effect;
use crate::world::network::Network;

const PRELOAD_CONCURRENCY: u32 = 16;

/// One client's part of the bursts in progress.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct BurstShare {
    /// The operations that have not started.
    remaining: u32,
    /// The most operations that may be open at a time.
    concurrency: u32,
    hot: bool,
}

impl Clients {
    /// Spreads `burst` over the workload's clients. The operations that an earlier burst has not
    /// started at one of them are dropped, so a cluster that is down collects no backlog.
    pub fn start_burst(
        &mut self,
        ctx: &mut Context<'_>,
        network: &mut Network,
        fault: FaultNumber,
        burst: Burst,
    ) {
        if !self.working {
            return;
        }
        ctx.fault_counts.credit(fault);
        let mut workers = self.workers();
        workers.truncate(burst.concurrency as usize);
        let count = u32::try_from(workers.len()).expect("client numbers are u16");
        for (position, client) in (0..).zip(workers) {
            let share = |total: u32| (total + position) / count;
            self.each[usize::from(client.0)].burst = BurstShare {
                remaining: share(burst.operations),
                concurrency: share(burst.concurrency),
                hot: burst.hot,
            };
            self.work(ctx, network, client.0);
        }
    }

    /// Starts a burst that writes each key once.
    pub fn preload(&mut self, ctx: &mut Context<'_>, network: &mut Network, fault: FaultNumber) {
        if !self.working {
            return;
        }
        *ctx.counters.named.entry("preload").or_default() += 1;
        self.keys_to_preload = 0..self.workload.keys.into();
        let burst = Burst {
            operations: self.workload.keys.into(),
            concurrency: PRELOAD_CONCURRENCY,
            hot: false,
        };
        self.start_burst(ctx, network, fault, burst);
    }

    /// Starts as many of the extra operations of `client` as may be open.
    pub(super) fn continue_burst(&mut self, ctx: &mut Context<'_>, client: u16) {
        let index = usize::from(client);
        while self.working && self.each[index].burst.remaining > 0 {
            let state = &self.each[index];
            let open = state.requests.iter().filter(|it| it.is_extra).count();
            if open >= state.burst.concurrency as usize {
                return;
            }
            let Some(request) = self.draw_request(ctx, client, state.burst.hot) else {
                return;
            };
            ctx.counters.effects[Effect::Burst as usize] += 1;
            let state = &mut self.each[index];
            state.burst.remaining -= 1;
            state.requests.push(Request {
                is_extra: true,
                ..request
            });
        }
    }
}
