//! openraft's `AsyncRuntime` on the deterministic [`executor`]. The channels are tokio's, which need
//! no runtime.

use std::convert::Infallible;
use std::time::Duration;

use futures::channel::oneshot;
use openraft::AsyncRuntime;
use openraft_rt_tokio::{TokioMpsc, TokioMutex, TokioOneshot, TokioWatch};
use rand::TryRng;

use crate::executor::{self, SimInstant, Sleep, Timeout, with_rng};
use crate::wake_order::ordered;
pub use crate::wake_order::waking_in_order;

impl openraft::Instant for SimInstant {
    fn now() -> Self {
        Self::now()
    }

    fn checked_add(&self, time: Duration) -> Option<Self> {
        self.0.checked_add(time).map(Self)
    }

    fn checked_sub(&self, time: Duration) -> Option<Self> {
        self.0.checked_sub(time).map(Self)
    }
}

/// A handle to the current replica's seeded RNG.
pub struct SeededRng;

impl TryRng for SeededRng {
    type Error = Infallible;

    fn try_next_u32(&mut self) -> Result<u32, Infallible> {
        with_rng(TryRng::try_next_u32)
    }

    fn try_next_u64(&mut self) -> Result<u64, Infallible> {
        with_rng(TryRng::try_next_u64)
    }

    fn try_fill_bytes(&mut self, bytes: &mut [u8]) -> Result<(), Infallible> {
        with_rng(|rng| rng.try_fill_bytes(bytes))
    }
}

#[derive(Debug)]
pub struct Simulated;

impl AsyncRuntime for Simulated {
    type JoinError = oneshot::Canceled;
    type JoinHandle<T: 'static> = oneshot::Receiver<T>;
    type Sleep = Sleep;
    type Instant = SimInstant;
    type TimeoutError = oneshot::Canceled;
    type Timeout<R, T: Future<Output = R>> = Timeout<T>;
    type ThreadLocalRng = SeededRng;
    type Mpsc = TokioMpsc;
    type Watch = TokioWatch;
    type Oneshot = TokioOneshot;
    type Mutex<T: 'static> = TokioMutex<T>;

    fn spawn<T: Future<Output: 'static> + 'static>(future: T) -> oneshot::Receiver<T::Output> {
        executor::spawn(ordered(future))
    }

    fn sleep(time: Duration) -> Sleep {
        Sleep(SimInstant::now() + time)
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

    fn new(_threads: usize) -> Self {
        Self
    }

    fn block_on<F: Future<Output = T>, T>(&mut self, _: F) -> T {
        panic!("a replica cannot block, because time only passes between its steps")
    }
}
