//! Makes the order in which tasks wake up deterministic.
//!
//! tokio's `watch` channel spreads its receivers over several wait lists at random, so it wakes them
//! in a random order. Here, the tasks that one action wakes are queued in the order of their creation.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::task::{Context, Wake, Waker};

thread_local! {
    /// The tasks that the running action has woken, by number. `None` between actions.
    static WOKEN: RefCell<Option<BTreeMap<u64, Waker>>> = const { RefCell::new(None) };
    static TASKS_CREATED: Cell<u64> = const { Cell::new(0) };
}

struct DeferredWaker {
    task: u64,
    waker: Waker,
}

impl Wake for DeferredWaker {
    fn wake(self: Arc<Self>) {
        WOKEN.with_borrow_mut(|woken| match woken {
            Some(woken) => drop(woken.insert(self.task, self.waker.clone())),
            None => self.waker.wake_by_ref(),
        });
    }
}

/// Runs `action`, and then wakes the tasks that it has woken, oldest first.
pub fn waking_in_order<T>(action: impl FnOnce() -> T) -> T {
    WOKEN.set(Some(BTreeMap::new()));
    let result = action();
    let woken = WOKEN.take().unwrap_or_default();
    woken.into_values().for_each(Waker::wake);
    result
}

/// Returns `future` as a task that wakes others, and is woken, in order.
pub fn ordered<F: Future>(future: F) -> impl Future<Output = F::Output> {
    let task = TASKS_CREATED.replace(TASKS_CREATED.get() + 1);
    let (mut future, mut deferred) = (Box::pin(future), None);
    std::future::poll_fn(move |context| {
        // A task of a `LocalPool` keeps its waker for life.
        let deferred = deferred.get_or_insert_with(|| {
            let waker = context.waker().clone();
            Waker::from(Arc::new(DeferredWaker { task, waker }))
        });
        waking_in_order(|| future.as_mut().poll(&mut Context::from_waker(deferred)))
    })
}
