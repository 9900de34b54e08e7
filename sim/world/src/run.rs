//! One run: a seed, a driver and a limit give a result. Panics, deadlocks and exceeded limits inside are part of
//! the result.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fmt;
use std::future::Future;
use std::panic::{AssertUnwindSafe, PanicHookInfo, catch_unwind};
use std::pin::Pin;
use std::sync::Once;
use std::task::{Context, Poll};
use std::time::Duration;

use crate::disk::DiskStats;
use crate::entropy::{Ratio, Salt, derive};
use crate::executor::{self, Delay, live_timers, nanos, now_ns};
use crate::net::NetStats;
use crate::node::NodeStats;
use crate::trace::{Event, TurnGuard};
use crate::world::{DRIVER, World};
use crate::{hook, task};

/// Options of a run.
#[derive(Clone, Debug)]
pub struct Options {
    /// The root of all randomness.
    pub seed: u64,
    /// The run fails after this much virtual time.
    pub limit: Duration,
    /// The run fails after this many polls, since a task must be in a loop.
    pub polls_max: u64,
    /// Whether to keep the list of events. The hash is the same either way.
    pub record: bool,
    /// Whether `buggify!` sites may fire.
    pub buggify: bool,
    /// How often a task yields before it enters shared state.
    pub interleave: Ratio,
    /// The longest time for which such a task is sometimes preempted instead, so that disks and the network go on.
    pub preempt: Duration,
    /// How many unread bytes a connection holds in each direction.
    pub window_bytes: u32,
}

impl Options {
    /// The defaults: no list of events, `buggify!` on, a yield before every fourth entry.
    pub fn new(seed: u64, limit: Duration) -> Options {
        let interleave = Ratio::new(1, 4);
        let window_bytes = crate::net::WINDOW;
        Options {
            seed,
            limit,
            polls_max: 100_000_000,
            record: false,
            buggify: true,
            interleave,
            preempt: Duration::ZERO,
            window_bytes,
        }
    }

    /// The same with a list of events.
    pub fn recorded(self) -> Options {
        Options { record: true, ..self }
    }
}

/// Why a run failed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Failure {
    /// A task panicked, which ends a process in production.
    Panic {
        /// The node, or `world` for the driver.
        node: String,
        /// The name that the task was spawned under.
        task: &'static str,
        /// The message and the place.
        message: String,
        /// When.
        at: Duration,
    },
    /// No task was ready and no timer was set.
    Deadlock {
        /// When the last event happened.
        since: Duration,
    },
    /// The driver had not ended when the virtual time was up.
    TimeLimit {
        /// The limit.
        limit: Duration,
    },
    /// More polls than allowed, so that a task must be in a loop.
    PollLimit {
        /// When.
        at: Duration,
    },
    /// An oracle found a rule broken.
    Oracle {
        /// The rule.
        oracle: &'static str,
        /// How it was broken.
        message: String,
        /// When.
        at: Duration,
    },
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Failure::Panic { node, task, message, at } => {
                write!(f, "task {task} on {node} panicked at {at:?}: {message}")
            }
            Failure::Deadlock { since } => write!(f, "deadlock: nothing can happen since {since:?}"),
            Failure::TimeLimit { limit } => write!(f, "the run did not end within {limit:?} of virtual time"),
            Failure::PollLimit { at } => write!(f, "too many polls by {at:?}: a task is in a loop"),
            Failure::Oracle { oracle, message, at } => write!(f, "{oracle} broken at {at:?}: {message}"),
        }
    }
}

/// The result of a run. It is the same for every run of a seed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RunResult<T = ()> {
    /// The seed it came from.
    pub seed: u64,
    /// The result of the driver; `None` if the run failed before.
    pub value: Option<T>,
    /// The hash of all events.
    pub hash: u64,
    /// How many events were hashed.
    pub events: u64,
    /// How many times a task was polled.
    pub polls: u64,
    /// How much virtual time passed.
    pub simulated: Duration,
    /// `sometimes!` and `reachable!` marks, with how often each was reached.
    pub marks: BTreeMap<&'static str, u64>,
    /// `buggify!` sites that were reached, with how often each fired.
    pub buggified: BTreeMap<&'static str, u64>,
    /// What happened to all disks.
    pub disk: DiskStats,
    /// What happened in the network.
    pub net: NetStats,
    /// What happened to all nodes.
    pub nodes: NodeStats,
    /// Why it failed, if it did.
    pub failure: Option<Failure>,
    /// All events, if they were recorded.
    pub trace: Vec<Event>,
}

impl<T> RunResult<T> {
    /// The result of the driver.
    ///
    /// # Panics
    /// If the run failed, with the failure.
    pub fn expect(self) -> T {
        match (self.value, self.failure) {
            (Some(value), None) => value,
            (_, Some(failure)) => panic!("seed {}: {failure}", self.seed),
            (None, None) => unreachable!("a run without a value has failed"),
        }
    }
}

/// Runs `driver` in a new world with `seed`, for at most `limit` of virtual time, on a new thread. Must not be
/// called inside a run.
pub fn run<T, F, Fut>(seed: u64, limit: Duration, driver: F) -> RunResult<T>
where
    T: Send + 'static,
    F: FnOnce(World) -> Fut + Send + 'static,
    Fut: Future<Output = T> + 'static,
{
    run_with(Options::new(seed, limit), driver)
}

/// As [`run`], with all options.
pub fn run_with<T, F, Fut>(options: Options, driver: F) -> RunResult<T>
where
    T: Send + 'static,
    F: FnOnce(World) -> Fut + Send + 'static,
    Fut: Future<Output = T> + 'static,
{
    install_panic_hook();
    let schedule = derive(options.seed, Salt::Schedule.name(), "");
    executor::run(format!("sim-{}", options.seed), schedule, move || async move {
        PANIC.with(|last| *last.borrow_mut() = Some(String::new()));
        let world = World::new(options.clone());
        hook::install(&world);
        let driver = Driver {
            world: world.clone(),
            future: Some(Box::pin(driver(world.clone()))),
            watchdog: Delay::until(nanos(options.limit)),
        };
        let value = driver.await;
        let result = finish(&world, value);
        hook::remove();
        result
    })
}

/// Collects the result, then drops the world while time stands still.
fn finish<T>(world: &World, value: Option<T>) -> RunResult<T> {
    let result = {
        let mut state = world.lock();
        let value = value.filter(|_| state.failure.is_none());
        let (marks, buggified) = state.marks.take();
        RunResult {
            seed: state.options.seed,
            value,
            hash: state.trace.hash(),
            events: state.trace.events(),
            polls: state.trace.polls(),
            simulated: Duration::from_nanos(now_ns()),
            marks,
            buggified,
            disk: state.disk_stats(),
            net: state.net.stats.clone(),
            nodes: state.node_stats(),
            failure: state.failure.clone(),
            trace: state.trace.take_list(),
        }
    };
    world.end();
    result
}

/// The driver's future, which also ends a run that failed.
struct Driver<T> {
    world: World,
    future: Option<Pin<Box<dyn Future<Output = T>>>>,
    watchdog: Delay,
}

impl<T> Future for Driver<T> {
    type Output = Option<T>;

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<T>> {
        let this = self.get_mut();
        {
            let mut state = this.world.lock();
            if state.failure.is_some() {
                return Poll::Ready(None);
            }
            state.driver = Some(cx.waker().clone());
            let name = state.nodes[DRIVER].name.clone();
            state.trace.poll(now_ns(), &name, 0, "director", None);
        }
        let _turn = TurnGuard;
        let Some(future) = this.future.as_mut() else { return Poll::Ready(None) };
        match catch_unwind(AssertUnwindSafe(|| future.as_mut().poll(cx))) {
            Ok(Poll::Ready(value)) => return Poll::Ready(Some(value)),
            Ok(Poll::Pending) => {}
            Err(_) => {
                task::fail_panicked(&this.world, DRIVER, "director");
                return Poll::Ready(None);
            }
        }
        if Pin::new(&mut this.watchdog).poll(cx).is_ready() {
            let failure = this.overdue();
            this.world.lock().fail(failure);
            return Poll::Ready(None);
        }
        if this.world.lock().failure.is_some() { Poll::Ready(None) } else { Poll::Pending }
    }
}

impl<T> Driver<T> {
    fn overdue(&self) -> Failure {
        let state = self.world.lock();
        if live_timers() == 0 {
            Failure::Deadlock { since: Duration::from_nanos(state.last_turn_ns) }
        } else {
            Failure::TimeLimit { limit: state.options.limit }
        }
    }
}

impl<T> Unpin for Driver<T> {}

impl<T> Drop for Driver<T> {
    fn drop(&mut self) {
        // dropping the future may panic, but the result is complete already
        let future = self.future.take();
        let _ = catch_unwind(AssertUnwindSafe(|| drop(future)));
    }
}

thread_local! {
    /// The last panic on this thread; `Some` only on a thread that runs a simulation.
    static PANIC: RefCell<Option<String>> = const { RefCell::new(None) };
}

/// The message and place of the last panic on this thread.
pub(crate) fn last_panic() -> String {
    PANIC.with(|last| last.borrow_mut().as_mut().map(std::mem::take)).unwrap_or_default()
}

/// Hides panics inside runs from the terminal, since they are results. Panics of other threads are printed as
/// before.
fn install_panic_hook() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        let before = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |info| {
            let inside = PANIC.with(|last| match last.try_borrow_mut() {
                Ok(mut last) if last.is_some() => {
                    *last = Some(describe(info));
                    true
                }
                _ => false,
            });
            if !inside {
                before(info);
            }
        }));
    });
}

fn describe(info: &PanicHookInfo<'_>) -> String {
    let message = info.payload_as_str().unwrap_or("(a panic without a message)");
    match info.location() {
        Some(place) => format!("{message} ({}:{})", place.file(), place.line()),
        None => message.to_owned(),
    }
}
