//! The handle on the world, with its time, its trace and its random streams. The lock around the
//! state is never held while a future or connection is polled or dropped, because their `Drop`
//! takes it.

use std::fmt::Display;
use std::ops::{Deref, DerefMut};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use crate::cost::Charge;
use crate::entropy::{Ratio, Salt, Stream};
use crate::executor::{Delay, nanos, now_ns};
use crate::fact::Fact;
use crate::failure::Failure;
use crate::options::Options;
use crate::state::strike::Strike;
use crate::state::{DRIVER, State};
use crate::trace::{Data, Event, digest_of};
use crate::volume::faults::DiskStats;

/// The simulated world of a run. Clones stand for the same world.
#[derive(Clone)]
pub struct World(pub(crate) Arc<Mutex<State>>);

impl World {
    pub(crate) fn new(options: Options) -> World {
        World(Arc::new(Mutex::new(State::new(options))))
    }

    pub(crate) fn lock(&self) -> Locked<'_> {
        Locked {
            _charge: Charge::nobody(),
            state: self.0.lock().unwrap_or_else(PoisonError::into_inner),
        }
    }

    /// The root seed of the run.
    pub fn seed(&self) -> u64 {
        self.lock().options.seed
    }

    /// The virtual time since the run began, independent of the nodes' clocks.
    pub fn now(&self) -> Duration {
        Duration::from_nanos(now_ns())
    }

    /// Waits for `span` of virtual time.
    pub async fn sleep(&self, span: Duration) {
        Delay::after(nanos(span)).await;
    }

    /// Waits until virtual time `at`.
    pub async fn sleep_until(&self, at: Duration) {
        Delay::until(nanos(at)).await;
    }

    /// Draws from one of the world's streams. Each draw is part of the trace.
    pub fn random(&self, salt: Salt) -> Random {
        Random {
            world: self.clone(),
            salt,
        }
    }

    /// Fails the run: `oracle` names the broken rule. The run ends, unless
    /// [`crate::run_past_failure`] has started it.
    pub fn fail(&self, oracle: &'static str, message: impl Display) {
        let at = self.now();
        self.lock().fail(Failure::Oracle {
            oracle,
            message: message.to_string(),
            at,
        });
    }

    /// From now on a failure is only in the result, and not in the events or the hash. It is for a
    /// last verdict on what differs from run to run, such as [`crate::cpu_times`].
    pub fn keep_failures_out_of_trace(&self) {
        self.lock().traces_failures = false;
    }

    /// Runs `keep` if the run goes on after its first failure, at the moment when its result is taken.
    pub fn before_going_on(&self, keep: impl FnOnce() + Send + 'static) {
        self.lock().before_going_on.push(Box::new(keep));
    }

    /// Notes an event of the driver in the trace.
    pub fn note(&self, kind: &'static str, detail: impl Display) {
        self.lock()
            .note(DRIVER, kind, &[digest_of(&detail)], || detail.to_string());
    }

    /// Adds an annotation to the list of events, on the node whose task runs. It is not part of the
    /// hash.
    pub fn annotate(&self, kind: &'static str, reported: impl FnOnce() -> (String, Data)) {
        let state = &mut *self.lock();
        if !state.over {
            state
                .trace
                .annotate(now_ns(), &state.nodes[state.turn_of].name, kind, reported);
        }
    }

    /// Whether the run keeps a list of its events.
    pub fn is_recorded(&self) -> bool {
        self.lock().trace.records()
    }

    /// The strikes so far, oldest first, without the first `known` ones.
    pub fn strikes_after(&self, known: usize) -> Vec<Strike> {
        self.lock().strikes.all[known..].to_vec()
    }

    /// Describes the event that was noted or annotated last. `fact` runs only in a recorded run.
    pub fn describe<F: Fact>(&self, fact: impl FnOnce() -> F) {
        if self.is_recorded() {
            let _charge = Charge::nobody();
            let fact = fact();
            self.lock().describe(|| fact);
        }
    }

    /// The events recorded so far.
    pub fn events_so_far(&self) -> Vec<Event> {
        self.lock().trace.so_far()
    }

    /// A number that is unique in this run.
    pub fn serial(&self) -> u64 {
        self.lock().serial()
    }

    /// What happened to all disks.
    pub fn disk_stats(&self) -> DiskStats {
        self.lock().disk_stats()
    }
}

/// The locked state. No task pays for what the world allocates meanwhile.
pub(crate) struct Locked<'a> {
    _charge: Charge,
    state: MutexGuard<'a, State>,
}

impl Deref for Locked<'_> {
    type Target = State;

    fn deref(&self) -> &State {
        &self.state
    }
}

impl DerefMut for Locked<'_> {
    fn deref_mut(&mut self) -> &mut State {
        &mut self.state
    }
}

/// A random stream of the world, for the driver and its workloads.
#[derive(Clone)]
pub struct Random {
    world: World,
    salt: Salt,
}

impl Random {
    fn draw(&self, draw: impl FnOnce(&mut Stream) -> u64) -> u64 {
        self.world.lock().draw(self.salt, DRIVER, draw)
    }

    /// 64 random bits.
    pub fn next_u64(&self) -> u64 {
        self.draw(Stream::next_u64)
    }

    /// A number below `bound`, which must not be zero.
    pub fn below(&self, bound: u64) -> u64 {
        self.draw(|stream| stream.below(bound))
    }

    /// A number from `low` to `high`, both included.
    pub fn between(&self, low: u64, high: u64) -> u64 {
        self.draw(|stream| stream.between(low, high))
    }

    /// True with probability `ratio`.
    pub fn chance(&self, ratio: Ratio) -> bool {
        self.draw(|stream| u64::from(stream.chance(ratio))) == 1
    }

    /// One of `items`, which must not be empty.
    pub fn pick<'a, T>(&self, items: &'a [T]) -> &'a T {
        &items[self.below(items.len() as u64) as usize]
    }

    /// A span from `low` to `high`.
    pub fn span(&self, low: Duration, high: Duration) -> Duration {
        Duration::from_nanos(self.between(nanos(low), nanos(high)))
    }
}
