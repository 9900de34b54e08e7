//! Implements the runtime's clock, tasks, randomness and interleaving for one process of a node.
//! Disk, network and object store have folders of their own. Once the process is dead, its port has
//! no effect.

use std::sync::Arc;
use std::task::Poll;

use milena_runtime::{BoxFuture, Clock, Entropy, Interleave, Lane, Runtime, Task, Tasks};
use milena_types::{Instant, Timestamp};

use crate::entropy::{Ratio, Salt, Stream};
use crate::executor::{Delay, nanos, now_ns};
use crate::state::DRIVER;
use crate::trace::mix;
use crate::world::World;
use crate::{own_thread, task};

/// How long a blocking job waits for its turn, in nanoseconds.
const BLOCKING_NS: (u64, u64) = (1_000, 2_000_000);
/// How often a task yields at most before it enters shared state.
const YIELDS_MAX: u64 = 3;
/// How often it is preempted instead, in runs with preemption.
const PREEMPTED: Ratio = Ratio::new(1, 2);

#[derive(Clone)]
pub(crate) struct Port {
    pub(crate) world: World,
    pub(crate) node: usize,
    pub(crate) incarnation: u64,
}

impl Port {
    /// The runtime for production code.
    pub(crate) fn runtime(world: &World, node: usize, incarnation: u64) -> Runtime {
        let port = Arc::new(Port {
            world: world.clone(),
            node,
            incarnation,
        });

        Runtime {
            clock: port.clone(),
            network: port.clone(),
            storage: port.clone(),
            objects: port.clone(),
            tasks: port.clone(),
            entropy: port.clone(),
            interleave: Some(port),
        }
    }
}

impl Clock for Port {
    fn now(&self) -> Instant {
        let mut state = self.world.lock();
        let local = state.nodes[self.node].clocks.monotonic_ns(now_ns());
        state.note(self.node, "clock", &[local], || {
            format!("{:?}", Instant(local))
        });
        Instant(local)
    }

    fn wall(&self) -> Timestamp {
        let mut state = self.world.lock();
        let wall = state.nodes[self.node].clocks.wall_ms(now_ns());
        state.note(self.node, "wall", &[wall as u64], || wall.to_string());
        Timestamp(wall)
    }

    fn sleep_until(&self, at: Instant) -> BoxFuture<'static, ()> {
        let world = self.world.clone();
        let node = self.node;
        world
            .lock()
            .note(node, "sleep", &[at.0], || format!("until {at:?}"));

        Box::pin(async move {
            // the drift may change during the sleep, so check again after each wake-up
            loop {
                let due = world.lock().nodes[node].clocks.world_at(at.0);
                if now_ns() >= due {
                    return;
                }
                Delay::until(due).await;
            }
        })
    }
}

impl Tasks for Port {
    fn spawn(&self, lane: Lane, name: &'static str, future: BoxFuture<'static, ()>) -> Task {
        task::spawn(
            &self.world,
            self.node,
            self.incarnation,
            Some(lane),
            name,
            future,
        )
    }

    fn spawn_for_syncs(&self, name: &'static str, future: BoxFuture<'static, ()>) -> Task {
        let thread = Box::pin(own_thread::run(self.world.clone(), future));
        task::spawn(&self.world, self.node, self.incarnation, None, name, thread)
    }

    fn blocking(&self, job: Box<dyn FnOnce() + Send>) -> BoxFuture<'static, ()> {
        let wait_ns = self
            .world
            .lock()
            .draw_delay_ns(Salt::Interleave, DRIVER, BLOCKING_NS);
        Box::pin(async move {
            Delay::after(wait_ns).await;
            job();
        })
    }

    fn parallelism(&self) -> usize {
        self.world.lock().nodes[self.node].cores
    }
}

impl Entropy for Port {
    fn next_u64(&self) -> u64 {
        self.world
            .lock()
            .draw(Salt::Node, self.node, Stream::next_u64)
    }
}

impl Interleave for Port {
    fn before_entry(&self) -> Option<BoxFuture<'static, ()>> {
        let mut state = self.world.lock();
        let (task, _) = state.running_task;
        if state.hold_of(task).is_some() {
            return Some(Box::pin(yield_now(1)));
        }

        let often = state.options.interleave;
        if !state.draw_chance(Salt::Interleave, DRIVER, often) {
            return None;
        }

        let preempt_ns = nanos(state.options.preempt);
        if preempt_ns > 0 && state.draw_chance(Salt::Interleave, DRIVER, PREEMPTED) {
            let span_ns = state.draw_between(Salt::Interleave, DRIVER, (1, preempt_ns));
            return Some(Box::pin(Delay::after(span_ns)));
        }

        let yields = state.draw_between(Salt::Interleave, DRIVER, (1, YIELDS_MAX));
        Some(Box::pin(yield_now(yields)))
    }

    /// Each turn of a task may be on another thread.
    fn thread(&self) -> usize {
        let state = self.world.lock();
        mix(state.options.seed, state.trace.polls()) as usize
    }
}

/// Lets all other ready tasks run first, `times` times.
pub(crate) async fn yield_now(times: u64) {
    let mut left = times;
    std::future::poll_fn(move |cx| {
        if left == 0 {
            return Poll::Ready(());
        }
        left -= 1;
        cx.waker().wake_by_ref();
        Poll::Pending
    })
    .await;
}
