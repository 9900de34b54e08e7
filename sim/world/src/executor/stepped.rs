//! The executor of [`SteppedWorld`](crate::SteppedWorld): tasks run in the order in which they were
//! woken, and time moves only to the next timer or as far as the test says.
//!
//! madsim cannot do this: it picks the next task at random, and each poll takes 50 to 100 ns of its
//! time. All stepped worlds of a thread share this queue and this time.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, VecDeque};
use std::future::Future;
use std::pin::pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Wake, Waker};

use milena_runtime::BoxFuture;

use crate::entropy::Stream;

/// [`block_on`] gives up after the clock has moved this often.
const CLOCK_MOVES_MAX: u32 = 1_000_000;

thread_local! {
    /// `None` on a thread without a stepped world.
    static NOW_NS: Cell<Option<u64>> = const { Cell::new(None) };
    static READY: RefCell<VecDeque<Arc<Job>>> = const { RefCell::new(VecDeque::new()) };
    /// If set, it picks the next of the ready tasks.
    static ORDER: RefCell<Option<Stream>> = const { RefCell::new(None) };
    static TIMERS: RefCell<BTreeMap<u64, Vec<Waker>>> = const { RefCell::new(BTreeMap::new()) };
}

/// Makes this the executor of the current thread.
pub(crate) fn enter() {
    NOW_NS.set(NOW_NS.get().or(Some(0)));
    ORDER.set(None);
}

/// Like [`enter`], but `order` picks the next of the ready tasks.
pub(crate) fn enter_shuffled(order: Stream) {
    enter();
    ORDER.set(Some(order));
}

/// Runs tasks until none is ready.
pub(crate) fn settle() {
    while let Some(job) = next_job() {
        job.run();
    }
}

/// Moves the time to `end_ns`. It stops at each timer on the way, and runs the tasks that are ready
/// then.
pub(crate) fn advance_to(end_ns: u64) {
    settle();
    while fire_next_timers(end_ns) {
        settle();
    }
    NOW_NS.set(Some(end_ns));
}

/// Runs `future` among the tasks, and moves to the next timer whenever nothing is ready. `None` if
/// it never ends.
pub(crate) fn block_on<T>(future: impl Future<Output = T>) -> Option<T> {
    let mut future = pin!(future);

    // The future may borrow from the caller, so an empty job holds its place in the queue.
    let placeholder = Arc::new(Job::default());
    let waker = Waker::from(placeholder.clone());
    waker.wake_by_ref();

    for _ in 0..CLOCK_MOVES_MAX {
        while let Some(job) = next_job() {
            if !Arc::ptr_eq(&job, &placeholder) {
                job.run();
                continue;
            }

            let mut cx = Context::from_waker(&waker);
            if let Poll::Ready(value) = future.as_mut().poll(&mut cx) {
                return Some(value);
            }
        }

        if !fire_next_timers(u64::MAX) {
            break;
        }
    }
    None
}

pub(super) fn now_ns() -> Option<u64> {
    NOW_NS.get()
}

pub(super) fn spawn(future: BoxFuture<'static, ()>) {
    let job = Arc::new(Job {
        future: Mutex::new(Some(future)),
        is_ready: AtomicBool::new(false),
    });
    job.wake();
}

pub(super) fn set_timer(at_ns: u64, waker: Waker) {
    TIMERS.with_borrow_mut(|timers| timers.entry(at_ns).or_default().push(waker));
}

/// Moves the time to the earliest timers and wakes their tasks. False if there is none up to
/// `end_ns`.
fn fire_next_timers(end_ns: u64) -> bool {
    let due = TIMERS.with_borrow_mut(|timers| {
        let first = timers.first_entry()?;
        (*first.key() <= end_ns).then(|| first.remove_entry())
    });
    let Some((at_ns, wakers)) = due else {
        return false;
    };

    NOW_NS.set(Some(at_ns));
    wakers.into_iter().for_each(Waker::wake);
    true
}

fn next_job() -> Option<Arc<Job>> {
    let job = READY.with_borrow_mut(|ready| {
        let index = ORDER.with_borrow_mut(|order| match order {
            Some(order) if ready.len() > 1 => order.below(ready.len() as u64),
            _ => 0,
        });
        ready.remove(index as usize)
    })?;
    job.is_ready.store(false, Ordering::Relaxed);
    Some(job)
}

/// A task, and its waker.
#[derive(Default)]
struct Job {
    future: Mutex<Option<BoxFuture<'static, ()>>>,
    is_ready: AtomicBool,
}

impl Job {
    fn run(self: Arc<Self>) {
        let waker = Waker::from(self.clone());
        let mut cx = Context::from_waker(&waker);
        let mut slot = self
            .future
            .lock()
            .expect("the world catches the panics of its tasks");

        if let Some(future) = slot.as_mut()
            && future.as_mut().poll(&mut cx).is_ready()
        {
            *slot = None;
        }
    }
}

impl Wake for Job {
    fn wake(self: Arc<Self>) {
        if !self.is_ready.swap(true, Ordering::Relaxed) {
            READY.with_borrow_mut(|ready| ready.push_back(self));
        }
    }
}
