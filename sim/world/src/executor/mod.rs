//! The executor and virtual time, based on madsim 0.2.34. This is the only file that names madsim,
//! so that the executor can be replaced. On the thread of a stepped world, `stepped.rs` takes its
//! place.
//!
//! It works around these properties of madsim:
//! - `sleep` lasts at least 1 ms: [`Delay`] sets the exact deadline;
//! - timers are never cancelled, and each poll adds one: [`Delay`] registers one, whose waker is
//!   emptied on drop;
//! - timers with one deadline fire in an order that depends on all other timers, even on those of
//!   the far future: [`TIMERS`] wakes them in the order in which they were set;
//! - a node keeps a weak pointer to every task until its tasks are counted: they are counted here;
//! - `kill` drops tasks at their next turn, after the crash: `node.rs` drops them immediately;
//! - task ids are process-wide: they are never read;
//! - hash maps of std are seeded only on a thread that has not created one: each run has a new
//!   thread;
//! - tasks left in the queue at the end are never freed: the end waits for them;
//! - it panics when all tasks are blocked forever: [`live_timers`] lets the run detect that before.

pub(crate) mod stepped;

use std::cell::{Cell, RefCell};
use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::future::Future;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Poll, Wake, Waker};
use std::time::Duration;

use madsim::runtime::{Handle, NodeHandle, Runtime};
use madsim::time::{Sleep, TimeHandle};
use milena_runtime::BoxFuture;

use crate::cost::Charge;

/// The stack of a run's thread.
const STACK_BYTES: usize = 8 << 20;

/// madsim's list of tasks is cleaned after this many spawns.
const SWEEP_EVERY: u32 = 1024;

/// The most turns that a run waits at its end for tasks to finish.
const DRAIN_TURNS_MAX: u32 = 1_000_000;

struct Current {
    time: TimeHandle,
    tasks: NodeHandle,
    handle: Handle,
}

thread_local! {
    static CURRENT: RefCell<Option<Current>> = const { RefCell::new(None) };
    static LIVE_TIMERS: Cell<u64> = const { Cell::new(0) };
    /// The timers that have not fired. Unlike a tree, a heap does not allocate for them, which the
    /// tests of costs would count against a node.
    static TIMERS: RefCell<BinaryHeap<Reverse<Timer>>> = const { RefCell::new(BinaryHeap::new()) };
    static TIMERS_SET: Cell<u64> = const { Cell::new(0) };
    static LIVE_TASKS: Cell<u64> = const { Cell::new(0) };
    static SPAWNS: Cell<u32> = const { Cell::new(0) };
}

/// Runs `future` and everything it spawns to its end, on a fresh thread. `seed` decides which ready
/// task runs next.
///
/// # Panics
/// With the panic of `future`, and when called inside a run.
pub(crate) fn run<T, F, Fut>(name: String, seed: u64, make: F) -> T
where
    T: Send + 'static,
    F: FnOnce() -> Fut + Send + 'static,
    Fut: Future<Output = T> + 'static,
{
    let body = move || {
        let runtime = Runtime::with_seed_and_config(seed, madsim::Config::default());
        let value = runtime.block_on(async move {
            let handle = Handle::current();
            let tasks = handle.create_node().name("world").build();
            let current = Current {
                time: TimeHandle::current(),
                tasks,
                handle,
            };
            CURRENT.with(|slot| *slot.borrow_mut() = Some(current));
            let value = make().await;

            // madsim never frees what is in its queue when it stops, so finished tasks get a last
            // turn
            let mut turns = 0;
            while LIVE_TASKS.with(Cell::get) > 0 && turns < DRAIN_TURNS_MAX {
                turns += 1;
                madsim::task::yield_now().await;
            }

            value
        });

        // madsim leaks a runtime if a handle outlives it
        CURRENT.with(|slot| slot.borrow_mut().take());
        drop(TIMERS.take());
        value
    };

    let thread = std::thread::Builder::new()
        .name(name)
        .stack_size(STACK_BYTES)
        .spawn(body)
        .expect("a run starts on a thread of its own, outside any other run");
    match thread.join() {
        Ok(value) => value,
        Err(panic) => std::panic::resume_unwind(panic),
    }
}

fn with_current<T>(f: impl FnOnce(&Current) -> T) -> Option<T> {
    CURRENT.with(|slot| slot.borrow().as_ref().map(f))
}

/// Nanoseconds of virtual time since the run began. After the run it is the time of its end.
pub(crate) fn now_ns() -> u64 {
    with_current(|current| nanos(current.time.elapsed()))
        .or_else(stepped::now_ns)
        .unwrap_or(u64::MAX)
}

/// `span` in nanoseconds, saturating.
pub(crate) fn nanos(span: Duration) -> u64 {
    u64::try_from(span.as_nanos()).unwrap_or(u64::MAX)
}

/// Starts a task. Nothing else than its own end stops it.
pub(crate) fn spawn(future: BoxFuture<'static, ()>) {
    if stepped::now_ns().is_some() {
        return stepped::spawn(future);
    }

    LIVE_TASKS.with(|live| live.set(live.get() + 1));
    let future = async move {
        future.await;
        LIVE_TASKS.with(|live| live.set(live.get() - 1));
    };

    with_current(|current| {
        drop(current.tasks.spawn(future));
        let spawns = SPAWNS.with(|spawns| spawns.replace(spawns.get().wrapping_add(1)));
        if spawns.is_multiple_of(SWEEP_EVERY) {
            // Counting the tasks makes madsim drop its pointers to those that have ended.
            current.handle.metrics().num_tasks();
        }
    })
    .expect("tasks start inside a run only");
}

/// The number of timers that are still waited for. If there is none and no task is ready, the run
/// is deadlocked.
pub(crate) fn live_timers() -> u64 {
    LIVE_TIMERS.with(Cell::get)
}

/// The waker of a timer. It is empty once the `Delay` is dropped.
#[derive(Default)]
struct TimerWaker {
    at_ns: u64,
    waker: Mutex<Option<Waker>>,
    /// Whether the timer has fired or was dropped, and so no longer counts as live.
    rung: AtomicBool,
}

impl TimerWaker {
    /// Stops counting the timer as live. Only the first call has an effect.
    fn retire(&self) {
        if !self.rung.swap(true, Ordering::Relaxed) {
            LIVE_TIMERS.with(|live| live.set(live.get().saturating_sub(1)));
        }
    }

    fn take(&self) -> Option<Waker> {
        self.waker
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .take()
    }

    /// Wakes the task that waits. Only the first call has an effect.
    fn ring(&self) {
        self.retire();
        if let Some(waker) = self.take() {
            waker.wake();
        }
    }
}

impl Wake for TimerWaker {
    fn wake(self: Arc<Self>) {
        while let Some(timer) = take_timer_due_at(self.at_ns) {
            timer.ring();
        }

        // The timers of a stepped world are not among them.
        self.ring();
    }
}

/// Removes the first of [`TIMERS`], unless it is later than `at_ns`.
fn take_timer_due_at(at_ns: u64) -> Option<Arc<TimerWaker>> {
    TIMERS.with_borrow_mut(|timers| {
        let Reverse(first) = timers.peek()?;
        if first.waker.at_ns > at_ns {
            return None;
        }
        timers.pop().map(|Reverse(timer)| timer.waker)
    })
}

/// An entry of [`TIMERS`]. They are ordered by their deadline, and then by their number.
struct Timer {
    number: u64,
    waker: Arc<TimerWaker>,
}

impl Ord for Timer {
    fn cmp(&self, other: &Timer) -> std::cmp::Ordering {
        (self.waker.at_ns, self.number).cmp(&(other.waker.at_ns, other.number))
    }
}

impl PartialOrd for Timer {
    fn partial_cmp(&self, other: &Timer) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Timer {
    fn eq(&self, other: &Timer) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for Timer {}

/// Ready at an exact moment of virtual time.
pub(crate) struct Delay {
    at_ns: u64,
    timer_waker: Option<Arc<TimerWaker>>,
}

impl Delay {
    /// Ready once virtual time has reached `at_ns`.
    pub(crate) fn until(at_ns: u64) -> Delay {
        Delay {
            at_ns,
            timer_waker: None,
        }
    }

    /// Ready `span_ns` from now.
    pub(crate) fn after(span_ns: u64) -> Delay {
        Delay::until(now_ns().saturating_add(span_ns))
    }

    fn register(&self, timer_waker: &Arc<TimerWaker>) {
        LIVE_TIMERS.with(|live| live.set(live.get() + 1));
        if stepped::now_ns().is_some() {
            return stepped::set_timer(self.at_ns, Waker::from(timer_waker.clone()));
        }

        with_current(|current| {
            let timer = Timer {
                number: TIMERS_SET.replace(TIMERS_SET.get() + 1),
                waker: timer_waker.clone(),
            };
            TIMERS.with_borrow_mut(|timers| timers.push(Reverse(timer)));

            let left = self.at_ns.saturating_sub(nanos(current.time.elapsed()));
            let at = current.time.now_instant() + Duration::from_nanos(left);
            let mut sleep: Pin<Box<Sleep>> = Box::pin(current.time.sleep_until(at));
            // A new sleep lasts at least 1 ms, but a reset one has the exact deadline.
            sleep.as_mut().reset(at);

            let waker = Waker::from(timer_waker.clone());
            let polled = sleep.as_mut().poll(&mut Context::from_waker(&waker));
            assert!(polled.is_pending(), "a timer in the future is pending");
        });
    }
}

/// The timer of a socket, whose deadline may change from one poll to the next.
#[derive(Default)]
pub(crate) struct Alarm(Option<Delay>);

impl Alarm {
    /// Wakes the task at `at_ns`, if there is such a time.
    pub(crate) fn wake_at(&mut self, at_ns: Option<u64>, cx: &mut Context<'_>) {
        let Some(at_ns) = at_ns else { return };
        self.0.take_if(|delay| delay.at_ns != at_ns);
        let delay = self.0.get_or_insert_with(|| Delay::until(at_ns));
        if Pin::new(delay).poll(cx).is_ready() {
            cx.waker().wake_by_ref();
        }
    }
}

impl Future for Delay {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        if now_ns() >= self.at_ns {
            return Poll::Ready(());
        }

        match &self.timer_waker {
            Some(timer_waker) => {
                *timer_waker
                    .waker
                    .lock()
                    .unwrap_or_else(PoisonError::into_inner) = Some(cx.waker().clone());
            }
            None => {
                // madsim keeps a timer until its deadline, even if nobody waits for it.
                let _charge = Charge::nobody();
                let timer_waker = Arc::new(TimerWaker {
                    at_ns: self.at_ns,
                    waker: Mutex::new(Some(cx.waker().clone())),
                    ..TimerWaker::default()
                });
                self.register(&timer_waker);
                self.timer_waker = Some(timer_waker);
            }
        }

        Poll::Pending
    }
}

impl Drop for Delay {
    fn drop(&mut self) {
        let Some(timer_waker) = self.timer_waker.take() else {
            return;
        };

        timer_waker.take();
        timer_waker.retire();
    }
}
