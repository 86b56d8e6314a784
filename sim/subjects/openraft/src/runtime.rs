//! openraft's `AsyncRuntime` on the deterministic [`executor`].

use std::time::Duration;

use futures::channel::oneshot;
use openraft::AsyncRuntime;
use openraft::async_runtime::TokioOneShotSender;
use rand::RngCore;

use crate::executor::{self, SimInstant, Sleep, Timeout, with_rng};

/// Runs `action`. openraft 0.9 wakes its tasks in a deterministic order without help.
pub fn waking_in_order(action: impl FnOnce()) {
    action();
}

impl openraft::Instant for SimInstant {
    fn now() -> Self {
        Self::now()
    }
}

/// A handle to the current replica's seeded RNG.
pub struct SeededRng;

impl RngCore for SeededRng {
    fn next_u32(&mut self) -> u32 {
        with_rng(|rng| rng.next_u32())
    }
    fn next_u64(&mut self) -> u64 {
        with_rng(|rng| rng.next_u64())
    }
    fn fill_bytes(&mut self, bytes: &mut [u8]) {
        with_rng(|rng| rng.fill_bytes(bytes));
    }
    fn try_fill_bytes(&mut self, bytes: &mut [u8]) -> Result<(), rand::Error> {
        with_rng(|rng| rng.try_fill_bytes(bytes))
    }
}

#[derive(Debug, Default, PartialEq, Eq)]
pub struct Simulated;

impl AsyncRuntime for Simulated {
    type JoinError = oneshot::Canceled;
    type JoinHandle<T: 'static> = oneshot::Receiver<T>;
    type Sleep = Sleep;
    type Instant = SimInstant;
    type TimeoutError = oneshot::Canceled;
    type Timeout<R, T: Future<Output = R>> = Timeout<T>;
    type ThreadLocalRng = SeededRng;
    type OneshotSender<T> = TokioOneShotSender<T>;
    type OneshotReceiverError = tokio::sync::oneshot::error::RecvError;
    type OneshotReceiver<T> = tokio::sync::oneshot::Receiver<T>;

    fn spawn<T: Future<Output: 'static> + 'static>(future: T) -> oneshot::Receiver<T::Output> {
        executor::spawn(future)
    }

    fn sleep(time: Duration) -> Sleep {
        Self::sleep_until(SimInstant::now() + time)
    }

    fn sleep_until(end: SimInstant) -> Sleep {
        Sleep(end)
    }

    fn timeout<R, F: Future<Output = R>>(time: Duration, future: F) -> Timeout<F> {
        Timeout(Box::pin(future), Self::sleep(time))
    }

    fn timeout_at<R, F: Future<Output = R>>(end: SimInstant, future: F) -> Timeout<F> {
        Timeout(Box::pin(future), Sleep(end))
    }

    /// Always false, because a panic in a task ends the whole run.
    fn is_panic(_: &oneshot::Canceled) -> bool {
        false
    }

    fn thread_rng() -> SeededRng {
        SeededRng
    }

    fn oneshot<T>() -> (TokioOneShotSender<T>, tokio::sync::oneshot::Receiver<T>) {
        let (sender, receiver) = tokio::sync::oneshot::channel();
        (TokioOneShotSender(sender), receiver)
    }
}
