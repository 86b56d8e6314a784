//! Graceful leadership transfer (Raft thesis 3.10).
//!
//! While the target lags, the leader continues to serve. Then it stops taking commands, and commits those
//! that it has taken. It sends its commit index to the target, which catches up to it and campaigns without
//! a pre-vote. The campaign is an
//! ordinary phase 1, so safety does not depend on anything here.

mod preference;

use crate::leadership::TransferOutcome;
use crate::replica::prelude::*;
use crate::replica::reads::lease_holder::LeaseHolder;
use crate::replica::replication::followers::Followers;
use preference::Preference;

/// A leader's transfer in progress, and its choice of when to start one by itself.
#[derive(Clone, Hash, Debug, Default)]
pub(crate) struct Handover {
    transfer: Option<Transfer>,
    pub preference: Preference,
    /// The ballot of the last leader that has asked this replica to take over.
    pub offered_by: Option<Ballot>,
}

/// A period in which the leader is handing over.
#[derive(Clone, Copy, Hash, Debug)]
struct Transfer {
    /// The voter that should take over. `None` if the leader only waits for its last command.
    target: Option<NodeId>,
    /// When the leader gives up.
    until: Mono,
    /// The earliest time for the next [`Control::TakeOver`].
    send_at: Mono,
    /// Whether the leader has taken its last command, and so resigns instead of giving up.
    is_final: bool,
    /// Whether the target is [close](Followers::is_close) to the leader.
    is_target_close: bool,
}

impl Handover {
    /// The voter that should take over.
    pub fn target(&self) -> Option<NodeId> {
        self.transfer.and_then(|transfer| transfer.target)
    }

    /// Makes the leader resign if the transfer times out.
    pub const fn make_final(&mut self) {
        if let Some(transfer) = &mut self.transfer {
            transfer.is_final = true;
        }
    }

    pub const fn is_running(&self) -> bool {
        self.transfer.is_some()
    }

    /// Whether the leader takes no commands.
    #[inline]
    pub fn is_draining(&self) -> bool {
        self.transfer
            .is_some_and(|it| it.is_final || it.is_target_close)
    }

    /// Starts a transfer. The caller must then call [`advance`](Self::advance).
    pub fn start(&mut self, now: Mono, target: Option<NodeId>, core: &mut Core<impl Probe>) {
        if let Some(target) = target {
            core.statistics.0.transfers += 1;
            core.probe.fact(|| Fact::TransferStarted(target));
        }
        self.transfer = Some(Transfer {
            target,
            until: now + core.transfer_timeout(),
            send_at: now,
            is_final: false,
            is_target_close: false,
        });
    }

    /// Tells the target to campaign, once every command that the leader has taken is committed.
    pub fn advance(
        &mut self,
        now: Mono,
        followers: &Followers,
        lease: &mut LeaseHolder,
        core: &mut Core<impl Probe>,
    ) {
        let Some(transfer) = &mut self.transfer else {
            return;
        };
        transfer.is_target_close = transfer.target.is_none_or(|it| followers.is_close(it));
        let chosen_below = core.chosen_below();
        let is_drained = core.proposer.queued() == 0 && core.proposer.next() == Some(chosen_below);
        if let Some(ballot) = core
            .leads()
            .filter(|_| is_drained && (transfer.is_final || transfer.is_target_close))
        {
            match transfer.target {
                None => transfer.until = now,
                Some(target) if now >= transfer.send_at => {
                    transfer.send_at = now + core.config.retransmit;
                    lease.give_up_for_transfer(transfer.until, core);
                    let take_over = Control::TakeOver {
                        ballot,
                        chosen_below,
                    };
                    core.send_control(Destination::One(target), take_over);
                }
                Some(_) => {}
            }
        }
        if transfer.send_at > now {
            core.schedule_upkeep(transfer.send_at);
        }
        if core.flip(Bug::TransferNeverTimesOut, true, false) {
            core.schedule_upkeep(transfer.until);
        }
    }

    /// Gives up the transfer if its time is over. Returns whether the leader must then resign.
    pub fn expire(&mut self, now: Mono, core: &mut Core<impl Probe>) -> bool {
        let Some(transfer) = self.transfer else {
            return false;
        };
        if !core.flip(Bug::TransferNeverTimesOut, now >= transfer.until, false) {
            return false;
        }
        if transfer.target.is_some() {
            core.statistics.0.transfer_timeouts += 1;
            core.probe.fact(|| Fact::TransferTimedOut);
        }
        self.end(TransferOutcome::TimedOut, core);
        transfer.is_final
    }

    /// Ends the transfer, if there is one, because the leader steps down.
    pub fn on_step_down(&mut self, highest: Ballot, core: &mut Core<impl Probe>) {
        if self.target() == Some(highest.node) {
            self.end(TransferOutcome::HandedOver, core);
        } else {
            self.end(TransferOutcome::SteppedDown, core);
        }
    }

    fn end(&mut self, outcome: TransferOutcome, core: &mut Core<impl Probe>) {
        if let Some(target) = self.transfer.take().and_then(|transfer| transfer.target) {
            core.notify(Notification::TransferEnded { target, outcome });
        }
    }

    /// Asserts that only a leader transfers, and that the timer will end the transfer.
    pub fn assert_invariants(&self, core: &Core<impl Probe>) {
        let Some(transfer) = self.transfer else {
            return;
        };
        let state = core.elector.state();
        contract!(
            core.probe,
            OnlyLeaderTransfers,
            core.leads().is_some(),
            "the replica {state}, but its leadership transfer has not ended"
        );
        contract!(
            core.probe,
            TransferHasATimeout,
            core.upkeep_at.is_some_and(|at| at <= transfer.until),
            "a leadership transfer should end at {:?}, but no timer is set for that",
            transfer.until
        );
    }
}
