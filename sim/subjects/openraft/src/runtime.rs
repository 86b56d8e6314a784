//! openraft's runtime in a simulated replica: one thread, the simulator's clock, and random numbers
//! out of the boot's entropy. What openraft spawns runs in a pool that stops when nobody can go on.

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

/// What a replica's tasks have instead of a machine.
pub struct World {
    /// Nanoseconds since the boot.
    now: Cell<u64>,
    /// Who sleeps, by the end of that and in the order of asking.
    sleepers: RefCell<BTreeMap<(u64, u64), Waker>>,
    slept: Cell<u64>,
    dice: RefCell<StdRng>,
    spawner: LocalSpawner,
}

thread_local! {
    /// That of the replica that runs: openraft's functions have no other way to it.
    static HERE: RefCell<Option<Rc<World>>> = const { RefCell::new(None) };
}

fn here() -> Rc<World> {
    HERE.with_borrow(Clone::clone)
        .expect("openraft runs within a replica")
}

impl World {
    pub fn new(entropy: [u8; 32], spawner: LocalSpawner) -> Rc<Self> {
        Rc::new(Self {
            now: Cell::new(0),
            sleepers: RefCell::default(),
            slept: Cell::new(0),
            dice: RefCell::new(StdRng::from_seed(entropy)),
            spawner,
        })
    }

    /// All that openraft does is done in here.
    pub fn within<T>(self: &Rc<Self>, what: impl FnOnce() -> T) -> T {
        HERE.set(Some(Rc::clone(self)));
        let result = what();
        HERE.set(None);
        result
    }

    /// It is so late now.
    pub fn pass(&self, now: u64) {
        self.now.set(now);
        let mut sleepers = self.sleepers.borrow_mut();
        while let Some(due) = sleepers.first_entry().filter(|first| first.key().0 <= now) {
            due.remove().wake();
        }
    }
}

/// The time since an hour before the boot: openraft looks back.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Moment(Duration);

const BEFORE: Duration = Duration::from_secs(3_600);

impl openraft::Instant for Moment {
    fn now() -> Self {
        Self(BEFORE + Duration::from_nanos(here().now.get()))
    }
}

impl Add<Duration> for Moment {
    type Output = Self;
    fn add(self, time: Duration) -> Self {
        Self(self.0 + time)
    }
}

impl AddAssign<Duration> for Moment {
    fn add_assign(&mut self, time: Duration) {
        self.0 += time;
    }
}

impl Sub<Duration> for Moment {
    type Output = Self;
    fn sub(self, time: Duration) -> Self {
        Self(self.0 - time)
    }
}

impl SubAssign<Duration> for Moment {
    fn sub_assign(&mut self, time: Duration) {
        self.0 -= time;
    }
}

impl Sub for Moment {
    type Output = Duration;
    fn sub(self, other: Self) -> Duration {
        self.0.saturating_sub(other.0)
    }
}

/// Ends at a moment.
pub struct Sleep(Moment);

impl Future for Sleep {
    type Output = ();
    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        let (world, until) = (here(), self.0.0.saturating_sub(BEFORE).as_nanos() as u64);
        if until <= world.now.get() {
            return Poll::Ready(());
        }
        world.slept.set(world.slept.get() + 1);
        let place = (until, world.slept.get());
        let waker = context.waker().clone();
        world.sleepers.borrow_mut().insert(place, waker);
        Poll::Pending
    }
}

/// Another future, or the end of its time.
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

/// The boot's dice.
pub struct Dice;

impl RngCore for Dice {
    fn next_u32(&mut self) -> u32 {
        here().dice.borrow_mut().next_u32()
    }
    fn next_u64(&mut self) -> u64 {
        here().dice.borrow_mut().next_u64()
    }
    fn fill_bytes(&mut self, bytes: &mut [u8]) {
        here().dice.borrow_mut().fill_bytes(bytes);
    }
    fn try_fill_bytes(&mut self, bytes: &mut [u8]) -> Result<(), rand::Error> {
        here().dice.borrow_mut().try_fill_bytes(bytes)
    }
}

#[derive(Debug, Default, PartialEq, Eq)]
pub struct Simulated;

impl AsyncRuntime for Simulated {
    type JoinError = oneshot::Canceled;
    type JoinHandle<T: 'static> = oneshot::Receiver<T>;
    type Sleep = Sleep;
    type Instant = Moment;
    type TimeoutError = oneshot::Canceled;
    type Timeout<R, T: Future<Output = R>> = Timeout<T>;
    type ThreadLocalRng = Dice;
    type OneshotSender<T> = TokioOneShotSender<T>;
    type OneshotReceiverError = tokio::sync::oneshot::error::RecvError;
    type OneshotReceiver<T> = tokio::sync::oneshot::Receiver<T>;

    fn spawn<T: Future<Output: 'static> + 'static>(future: T) -> oneshot::Receiver<T::Output> {
        let (over, handle) = oneshot::channel();
        // Nobody has to wait for it.
        let task = async move { drop(over.send(future.await)) };
        let spawned = here().spawner.spawn_local(task);
        spawned.expect("the pool lives as long as its tasks");
        handle
    }

    fn sleep(time: Duration) -> Sleep {
        Self::sleep_until(<Moment as openraft::Instant>::now() + time)
    }

    fn sleep_until(end: Moment) -> Sleep {
        Sleep(end)
    }

    fn timeout<R, F: Future<Output = R>>(time: Duration, future: F) -> Timeout<F> {
        Timeout(Box::pin(future), Self::sleep(time))
    }

    fn timeout_at<R, F: Future<Output = R>>(end: Moment, future: F) -> Timeout<F> {
        Timeout(Box::pin(future), Sleep(end))
    }

    /// A panic ends the run.
    fn is_panic(_: &oneshot::Canceled) -> bool {
        false
    }

    fn thread_rng() -> Dice {
        Dice
    }

    fn oneshot<T>() -> (TokioOneShotSender<T>, tokio::sync::oneshot::Receiver<T>) {
        let (sender, receiver) = tokio::sync::oneshot::channel();
        (TokioOneShotSender(sender), receiver)
    }
}
