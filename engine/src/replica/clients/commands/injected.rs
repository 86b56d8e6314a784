//! Injected bugs in executing commands and replying to clients.

use super::{PendingCommands, RequestKey};
use crate::codec::command::commands;
use crate::replica::prelude::*;
use crate::roles::executor::CommandOutcome;

impl PendingCommands {
    #[inline]
    pub fn bug_fail_on_step_down(&mut self, core: &mut Core<impl Probe>, fx: &mut Effects) {
        let any = !self.waiting.is_empty();
        if core.flip(Bug::DefiniteFailOnStepdown, false, any) {
            let mut waiting: Vec<_> = self.waiting.drain().collect();
            waiting.sort_unstable();
            for (key, (client, ..)) in waiting {
                core.reply_not_leader(client, key.id, fx);
            }
        }
    }

    #[inline]
    pub fn bug_noop_consumes_reply(
        &mut self,
        slot: Slot,
        value: &Value,
        probe: &mut impl Probe,
        fx: &mut Effects,
    ) {
        if value.is_noop()
            && probe.flip(Bug::NoopConsumesReply, false, !self.waiting.is_empty())
            && let Some(key) = self.waiting.keys().copied().min()
            && let Some(client) = self.remove(key)
        {
            let outcome = Outcome::Done {
                place: CommandPosition { slot, index: 0 },
                result: [1].into(),
            };
            fx.reply(client, key.id, outcome);
        }
    }

    #[inline]
    pub fn bug_one_nonce_one_session(
        &mut self,
        key: RequestKey,
        ended: CommandOutcome,
        executor: &mut Executor<impl StreamingStateMachine>,
        probe: &mut impl Probe,
        fx: &mut Effects,
    ) {
        let same_nonce = || {
            let waiting = self.waiting.keys().copied();
            waiting.filter(|other| other.id == key.id).min()
        };
        let any = || same_nonce().is_some();
        if probe.flip_with(Bug::OneNonceOneSession, false, any)
            && let Some(other) = same_nonce()
        {
            self.reply_to_command(other, ended, executor, probe, fx);
        }
    }

    #[inline]
    pub fn bug_hash_order_leaks(
        &mut self,
        slot: Slot,
        value: &Value,
        executor: &mut Executor<impl StreamingStateMachine>,
        core: &mut Core<impl Probe>,
        fx: &mut Effects,
    ) -> bool {
        if !core.flip(Bug::HashOrderLeaks, false, executor.is_salted()) {
            return false;
        }
        let batch: Vec<_> = (0..=u16::MAX).zip(commands(value)).collect();
        for (index, command) in batch.into_iter().rev() {
            self.execute(CommandPosition { slot, index }, command, executor, core, fx);
        }
        true
    }
}
