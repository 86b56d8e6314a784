//! A deterministic executor for one replica: a single thread, the simulated clock, and an RNG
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
use rand::SeedableRng;
use rand::rngs::StdRng;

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

/// Spawns a task on the running replica's executor, and returns the receiver of its result.
pub fn spawn<T: Future<Output: 'static> + 'static>(future: T) -> oneshot::Receiver<T::Output> {
    let (sender, handle) = oneshot::channel();
    // The join handle may have been dropped.
    let task = async move { drop(sender.send(future.await)) };
    let spawned = current().spawner.spawn_local(task);
    spawned.expect("the pool lives as long as its tasks");
    handle
}

/// Calls `draw` with the running replica's RNG.
pub fn with_rng<T>(draw: impl FnOnce(&mut StdRng) -> T) -> T {
    draw(&mut current().rng.borrow_mut())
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
pub struct SimInstant(pub Duration);

const BOOT_OFFSET: Duration = Duration::from_secs(3_600);

impl SimInstant {
    pub fn now() -> Self {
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
pub struct Sleep(pub SimInstant);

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
pub struct Timeout<F>(pub Pin<Box<F>>, pub Sleep);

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
