//! The versions of the applied state, and the data that this build may execute under them.

use std::sync::Arc;

use super::Executor;
use crate::codec::command;
use crate::codec::membership::decode_change;
use crate::codec::reservation;
use crate::command::Value;
use crate::ids::Slot;
use crate::io::Unsupported;
use crate::membership::{ClusterVersion, MachineVersion, Membership};
use crate::reservation::Reservation;
use crate::streaming::StreamingStateMachine;

/// A command of the engine, which is alone in its slot.
pub(crate) enum EngineCommand {
    Change(Membership),
    Reserve(Reservation),
}

impl<M> Executor<M> {
    /// Whether the cluster version replicates the reservation.
    #[inline]
    pub(crate) fn has_reservations(&self) -> bool {
        (self.membership.as_ref()).is_some_and(|it| it.version >= ClusterVersion::FOURTH)
    }

    #[inline]
    pub(crate) const fn reservation(&self) -> Option<Reservation> {
        self.reservation
    }

    pub(crate) const fn set_reservation(&mut self, reservation: Reservation) {
        self.reservation = Some(reservation);
    }

    #[inline]
    pub(crate) fn machine_version(&self) -> MachineVersion {
        (self.membership.as_ref()).map_or(MachineVersion::FIRST, |it| it.machine_version)
    }

    /// Returns why the build of `machine` cannot take over this state. A build that has dropped a
    /// version can still pass through it in a cluster that has served no client.
    pub(crate) fn unsupported_by(
        &self,
        machine: &impl StreamingStateMachine,
    ) -> Option<Unsupported> {
        Unsupported::of_machine_version(self.machine_version(), machine.machine_versions()).filter(
            |it| matches!(it, Unsupported::NewerMachine { .. }) || !self.sessions.is_empty(),
        )
    }
}

impl<M: StreamingStateMachine> Executor<M> {
    /// Returns why this build can execute no operation under the current machine version.
    #[inline]
    pub(crate) fn unsupported_version(&self) -> Option<Unsupported> {
        Unsupported::of_machine_version(self.machine_version(), self.machine.machine_versions())
    }

    /// Checks that this build can apply `value` next. Returns the command in it, if that is the engine's.
    #[inline]
    pub(crate) fn admit(
        &self,
        slot: Slot,
        value: &Value,
        max_version: ClusterVersion,
    ) -> Result<Option<EngineCommand>, Unsupported> {
        if let Some(next) = reservation::decode(value).filter(|_| self.has_reservations()) {
            return Ok(Some(EngineCommand::Reserve(next)));
        }
        let Some(next) = decode_change(value).filter(|it| it.version <= max_version) else {
            command::validate(value).map_err(|cause| Unsupported::Command { slot, cause })?;
            let unsupported = self.unsupported_version().filter(|_| !value.is_noop());
            return unsupported.map_or(Ok(None), Err);
        };
        let (found, newest) = (next.machine_version, *self.machine.machine_versions().end());
        if found > newest && next.era() == self.era().next() {
            return Err(Unsupported::NewerMachine { found, newest });
        }
        Ok(Some(EngineCommand::Change(next)))
    }

    /// Applies a change of the membership or a raise of a version.
    pub(crate) fn set_membership(&mut self, membership: Arc<Membership>) {
        let version = (self.membership.as_ref()).map_or(ClusterVersion::FIRST, |it| it.version);
        if membership.version > version {
            self.machine.raise_version(membership.version);
        }
        if membership.machine_version > self.machine_version() {
            self.machine
                .raise_machine_version(membership.machine_version);
        }
        self.injected.previous_membership = self.membership.replace(membership);
    }
}
