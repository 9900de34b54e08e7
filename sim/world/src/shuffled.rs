//! Worlds that a plain test function drives, and in which a seed decides the order of tasks and all
//! delays.
//!
//! Time passes and tasks run only within [`block_on`], so the test can look at the state or crash a
//! machine after every step. A [`crate::SteppedWorld`] uses the same executor without chance. No
//! `buggify!` site fires.

use std::cell::RefCell;
use std::future::{Future, poll_fn};
use std::pin::pin;
use std::sync::{Arc, Mutex, Weak};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use crate::entropy::{Salt, Stream};
use crate::executor::{now_ns, stepped};
use crate::failure::Failure;
use crate::options::Options;
use crate::state::{DRIVER, State};
use crate::world::World;

thread_local! {
    /// The shuffled worlds of this thread that have not failed.
    static WORLDS: RefCell<Vec<Weak<Mutex<State>>>> = const { RefCell::new(Vec::new()) };
}

/// Runs `future` to its end, and the tasks of this thread's shuffled worlds while it waits.
///
/// # Panics
/// If a task has panicked, or if everything waits for ever.
#[track_caller]
pub fn block_on<T>(future: impl Future<Output = T>) -> T {
    let value = stepped::block_on(future);

    let mut failure = None;
    WORLDS.with_borrow_mut(|worlds| {
        worlds.retain(|world| {
            let Some(state) = world.upgrade() else {
                return false;
            };
            let Some(found) = World(state).lock().failure.clone() else {
                return true;
            };

            failure = Some(found);
            false
        });
    });
    if let Some(failure) = failure {
        panic!("{failure}");
    }
    value.expect("the future never ends")
}

impl World {
    /// A world without nodes that runs within [`block_on`]. Must not be called inside a run.
    pub fn shuffled(seed: u64) -> World {
        stepped::enter_shuffled(Stream::new(seed, Salt::Schedule, ""));
        let world = World::new(Options::new(seed, Duration::MAX));
        WORLDS.with_borrow_mut(|worlds| worlds.push(Arc::downgrade(&world.0)));
        world
    }

    /// Like [`block_on`], but kills all processes when `future` ends, or after `polls` polls of it
    /// and of the tasks. Then the result is `None`.
    pub fn kill_within<T>(&self, polls: u64, future: impl Future<Output = T>) -> Option<T> {
        let mut state = self.lock();
        let last_poll = state.trace.polls() + polls;
        let polls_max = std::mem::replace(&mut state.options.polls_max, last_poll);
        drop(state);

        let mut future = pin!(future);
        block_on(poll_fn(|cx| {
            let mut value = None;
            if self.takes_turn(cx) {
                value = Some(ready!(future.as_mut().poll(cx)));
            }

            // The limit stopped all tasks where they were. They must die before it is lifted.
            for node in self.nodes() {
                node.kill();
            }

            let mut state = self.lock();
            state.options.polls_max = polls_max;
            state
                .failure
                .take_if(|failure| matches!(failure, Failure::PollLimit { .. }));
            Poll::Ready(value)
        }))
    }

    /// Counts a poll of the test's own future. False if the limit of polls is reached.
    fn takes_turn(&self, cx: &Context<'_>) -> bool {
        let state = &mut *self.lock();
        state.driver = Some(cx.waker().clone());
        state
            .trace
            .poll(now_ns(), &state.nodes[DRIVER].name, 0, "test", None);
        state.failure.is_none() && state.trace.polls() <= state.options.polls_max
    }
}
