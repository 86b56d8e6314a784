//! A deterministic `AsyncRuntime` for one replica: a single thread, the simulated clock, and an RNG
//! seeded from the boot's entropy. Spawned tasks run in a local pool until all are blocked.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::ops::{Add, AddAssign, Sub, SubAssign};
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use futures::channel::oneshot;
use futures::executor::LocalSpawner;
use futures::task::LocalSpawnExt;
use openraft::AsyncRuntime;
use openraft::async_runtime::TokioOneShotSender;
use rand::rngs::StdRng;
use rand::{RngCore, SeedableRng};

/// The clock, timers, RNG and executor of one replica.
pub struct Runtime {
    /// Nanoseconds since the boot.
    now: Cell<u64>,
    /// The sleeping tasks, keyed by wake-up time and then by order of registration.
    sleepers: RefCell<BTreeMap<(u64, u64), Waker>>,
    sleep_count: Cell<u64>,
    rng: RefCell<StdRng>,
    spawner: LocalSpawner,
}

thread_local! {
    /// The running replica's runtime. `AsyncRuntime` methods take no `self`, so this is global.
    static CURRENT: RefCell<Option<Rc<Runtime>>> = const { RefCell::new(None) };
}

fn current() -> Rc<Runtime> {
    CURRENT
        .with_borrow(Clone::clone)
        .expect("openraft runs within a replica")
}

impl Runtime {
    pub fn new(entropy: [u8; 32], spawner: LocalSpawner) -> Rc<Self> {
        Rc::new(Self {
            now: Cell::new(0),
            sleepers: RefCell::default(),
            sleep_count: Cell::new(0),
            rng: RefCell::new(StdRng::from_seed(entropy)),
            spawner,
        })
    }

    /// Runs `action` with this runtime as the current one. Every call into openraft needs this.
    pub fn within<T>(self: &Rc<Self>, action: impl FnOnce() -> T) -> T {
        CURRENT.set(Some(Rc::clone(self)));
        let result = action();
        CURRENT.set(None);
        result
    }

    /// Advances the clock to `now`, in nanoseconds since the boot, and wakes the expired sleepers.
    pub fn advance_to(&self, now: u64) {
        self.now.set(now);
        let mut sleepers = self.sleepers.borrow_mut();
        while let Some(due) = sleepers.first_entry().filter(|first| first.key().0 <= now) {
            due.remove().wake();
        }
    }
}

/// An instant, counted from one hour before the boot because openraft subtracts from instants.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct SimInstant(Duration);

const BOOT_OFFSET: Duration = Duration::from_secs(3_600);

impl openraft::Instant for SimInstant {
    fn now() -> Self {
        Self(BOOT_OFFSET + Duration::from_nanos(current().now.get()))
    }
}

impl Add<Duration> for SimInstant {
    type Output = Self;
    fn add(self, time: Duration) -> Self {
        Self(self.0 + time)
    }
}

impl AddAssign<Duration> for SimInstant {
    fn add_assign(&mut self, time: Duration) {
        self.0 += time;
    }
}

impl Sub<Duration> for SimInstant {
    type Output = Self;
    fn sub(self, time: Duration) -> Self {
        Self(self.0 - time)
    }
}

impl SubAssign<Duration> for SimInstant {
    fn sub_assign(&mut self, time: Duration) {
        self.0 -= time;
    }
}

impl Sub for SimInstant {
    type Output = Duration;
    fn sub(self, other: Self) -> Duration {
        self.0.saturating_sub(other.0)
    }
}

/// A future that completes at the given instant.
pub struct Sleep(SimInstant);

impl Future for Sleep {
    type Output = ();
    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        let (runtime, until) = (
            current(),
            self.0.0.saturating_sub(BOOT_OFFSET).as_nanos() as u64,
        );
        if until <= runtime.now.get() {
            return Poll::Ready(());
        }
        runtime.sleep_count.set(runtime.sleep_count.get() + 1);
        let key = (until, runtime.sleep_count.get());
        let waker = context.waker().clone();
        runtime.sleepers.borrow_mut().insert(key, waker);
        Poll::Pending
    }
}

/// A future with a deadline.
pub struct Timeout<F>(Pin<Box<F>>, Sleep);

impl<F: Future> Future for Timeout<F> {
    type Output = Result<F::Output, oneshot::Canceled>;
    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        if let Poll::Ready(result) = self.0.as_mut().poll(context) {
            return Poll::Ready(Ok(result));
        }
        let late = Pin::new(&mut self.1).poll(context);
        late.map(|()| Err(oneshot::Canceled))
    }
}

/// A handle to the current replica's seeded RNG.
pub struct SeededRng;

impl RngCore for SeededRng {
    fn next_u32(&mut self) -> u32 {
        current().rng.borrow_mut().next_u32()
    }
    fn next_u64(&mut self) -> u64 {
        current().rng.borrow_mut().next_u64()
    }
    fn fill_bytes(&mut self, bytes: &mut [u8]) {
        current().rng.borrow_mut().fill_bytes(bytes);
    }
    fn try_fill_bytes(&mut self, bytes: &mut [u8]) -> Result<(), rand::Error> {
        current().rng.borrow_mut().try_fill_bytes(bytes)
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
        let (sender, handle) = oneshot::channel();
        // The join handle may have been dropped.
        let task = async move { drop(sender.send(future.await)) };
        let spawned = current().spawner.spawn_local(task);
        spawned.expect("the pool lives as long as its tasks");
        handle
    }

    fn sleep(time: Duration) -> Sleep {
        Self::sleep_until(<SimInstant as openraft::Instant>::now() + time)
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
