//! One run: a seed, a driver and a limit give a result. Panics, deadlocks and exceeded limits
//! inside are part of the result.

use std::collections::BTreeMap;
use std::future::Future;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::Pin;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use crate::entropy::{Salt, derive};
use crate::executor::{self, Delay, live_timers, nanos, now_ns};
use crate::failure::{Failure, capture_panics};
use crate::options::Options;
use crate::state::DRIVER;
use crate::state::machine::NodeStats;
use crate::state::network::NetStats;
use crate::trace::{Event, TurnGuard};
use crate::volume::faults::DiskStats;
use crate::world::World;
use crate::{hook, task};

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
    /// Why it failed, if it did. All other fields tell of the run up to this failure.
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

/// Runs `driver` in a new world with `seed`, for at most `limit` of virtual time, on a new thread.
/// Must not be called inside a run.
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
    let (result, _) = run_past_failure(options, 0, driver);
    result
}

/// As [`run_with`], but a run that an oracle has failed goes on for so many `polls`. That changes
/// nothing in its result. Also returns the first failure of each other rule.
pub fn run_past_failure<T, F, Fut>(
    options: Options,
    polls: u64,
    driver: F,
) -> (RunResult<T>, Vec<Failure>)
where
    T: Send + 'static,
    F: FnOnce(World) -> Fut + Send + 'static,
    Fut: Future<Output = T> + 'static,
{
    let schedule = derive(options.seed, Salt::Schedule.name(), "");
    let thread_name = format!("sim-{}", options.seed);
    executor::run(thread_name, schedule, move || async move {
        capture_panics();
        let world = World::new(options.clone());
        hook::install(&world);

        let mut driver = Driver {
            world: world.clone(),
            future: Some(Box::pin(driver(world.clone()))),
            watchdog: Delay::until(nanos(options.limit)),
        };
        let value = (&mut driver).await;

        let has_work_left = value.is_none();
        let result = take_result(&world, value);
        if has_work_left && go_on(&world, polls) {
            (&mut driver).await;
        }
        let further_failures = world.lock().further_failures.clone();

        drop(driver);
        world.end();
        hook::remove();
        (result, further_failures)
    })
}

/// The result of the run up to now. No events are recorded afterwards.
fn take_result<T>(world: &World, value: Option<T>) -> RunResult<T> {
    let mut state = world.lock();
    let value = if state.failure.is_none() { value } else { None };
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
}

/// Lets the tasks of a failed run go on for so many `polls`. False if that is not possible.
fn go_on(world: &World, polls: u64) -> bool {
    let mut state = world.lock();
    if polls == 0 || state.failures().any(Failure::is_final) {
        return false;
    }

    state.goes_on_until = state.trace.polls().saturating_add(polls);
    state.halted.drain(..).for_each(Waker::wake);
    let keepers = std::mem::take(&mut state.before_going_on);
    drop(state);

    keepers.into_iter().for_each(|keep| keep());
    true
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
            if state.is_halted() {
                return Poll::Ready(None);
            }

            state.driver = Some(cx.waker().clone());
            let name = state.nodes[DRIVER].name.clone();
            state.trace.poll(now_ns(), &name, 0, "director", None);
        }

        let _turn = TurnGuard;
        let Some(future) = this.future.as_mut() else {
            return Poll::Ready(None);
        };

        match catch_unwind(AssertUnwindSafe(|| future.as_mut().poll(cx))) {
            Ok(Poll::Ready(value)) => return Poll::Ready(Some(value)),
            Ok(Poll::Pending) => {}
            Err(_) => {
                task::fail_panicked(&this.world, DRIVER, "director");
                return Poll::Ready(None);
            }
        }

        if this.is_overdue(cx) {
            let failure = this.overdue();
            this.world.lock().fail(failure);
            return Poll::Ready(None);
        }

        if this.world.lock().is_halted() {
            Poll::Ready(None)
        } else {
            Poll::Pending
        }
    }
}

impl<T> Driver<T> {
    fn is_overdue(&mut self, cx: &mut Context<'_>) -> bool {
        if Pin::new(&mut self.watchdog).poll(cx).is_pending() {
            return false;
        }

        let state = self.world.lock();
        let deadline_ns = nanos(state.options.limit).saturating_add(state.skipped_ns);
        drop(state);
        self.watchdog = Delay::until(deadline_ns);
        Pin::new(&mut self.watchdog).poll(cx).is_ready()
    }

    /// Why the run has reached its time limit.
    fn overdue(&self) -> Failure {
        let state = self.world.lock();
        if live_timers() == 0 {
            Failure::Deadlock {
                since: Duration::from_nanos(state.last_turn_ns),
            }
        } else {
            Failure::TimeLimit {
                limit: state.options.limit,
            }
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
