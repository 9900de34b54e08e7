//! A world that a plain `#[test]` drives step by step.

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use milena_runtime::{Runtime, Task};

use crate::entropy::Ratio;
use crate::executor::{live_timers, nanos, now_ns, stepped};
use crate::net::Side;
use crate::node::Node;
use crate::options::Options;
use crate::world::World;

/// How many unread bytes a connection holds in each direction, unless the test changes that.
const WINDOW_BYTES: u32 = 1 << 20;

/// A world for tests that assert exact times, orders and counts. Its nodes, disks and network are
/// those of a [`run`](crate::run()), but nothing happens between the calls of the test, and chance
/// does not decide what does:
///
/// - tasks run in the order in which they were woken, and take no time;
/// - links and blocking jobs take no time either, and reads and writes move as many bytes as they
///   can;
/// - no task yields before it enters shared state, and no `buggify!` site fires.
///
/// It starts with one node, whose host name is `node`. It must be driven by the thread that created
/// it, and ends with its last clone. A panic in a task fails the test.
///
/// ```
/// use std::time::Duration;
///
/// let world = milena_world::SteppedWorld::new();
/// world.start(world.runtime().sleep(Duration::from_secs(60)));
///
/// world.advance(Duration::from_secs(59));
/// assert_eq!(world.timers(), 1);
/// world.advance(Duration::from_secs(1));
/// assert_eq!(world.timers(), 0);
/// ```
#[derive(Clone)]
pub struct SteppedWorld {
    owner: Arc<Owner>,
    node: Node,
}

/// Tasks refer to their world and the world to its tasks, so somebody has to end it.
struct Owner(World);

impl Drop for Owner {
    fn drop(&mut self) {
        self.0.end();
    }
}

impl Default for SteppedWorld {
    fn default() -> SteppedWorld {
        SteppedWorld::new()
    }
}

impl SteppedWorld {
    /// A world whose node runs a process without tasks.
    pub fn new() -> SteppedWorld {
        stepped::enter();

        let options = Options {
            interleave: Ratio::ZERO,
            window_bytes: WINDOW_BYTES,
            ..Options::new(0, Duration::MAX)
        };
        let world = World::new(options);
        world.lock().is_exact = true;

        let node = world.node("node");
        node.boot_idle();
        SteppedWorld {
            owner: Arc::new(Owner(world)),
            node,
        }
    }

    /// The controls for further nodes, names and links.
    pub fn world(&self) -> &World {
        &self.owner.0
    }

    /// The node that the world starts with.
    pub fn node(&self) -> &Node {
        &self.node
    }

    /// The runtime of that node.
    pub fn runtime(&self) -> Runtime {
        self.node.runtime().expect("the node is up")
    }

    /// Starts a task on the node. It first runs in the next step.
    pub fn start(&self, future: impl Future<Output = ()> + Send + 'static) -> Task {
        self.node.spawn("test", future)
    }

    /// Runs all tasks until none can go on. No time passes.
    #[track_caller]
    pub fn settle(&self) {
        stepped::settle();
        self.check();
    }

    /// Lets `span` pass. Each timer on the way fires at its time.
    #[track_caller]
    pub fn advance(&self, span: Duration) {
        stepped::advance_to(now_ns().saturating_add(nanos(span)));
        self.check();
    }

    /// Lets `span` pass while the node is paused. Its tasks then see all that happened meanwhile at
    /// once.
    #[track_caller]
    pub fn jump(&self, span: Duration) {
        self.node.pause();
        self.advance(span);
        self.node.resume();
        self.settle();
    }

    /// Runs `future` to its end, and then settles. Time passes whenever nothing else can go on.
    ///
    /// # Panics
    /// If it never ends.
    #[track_caller]
    pub fn run<T>(&self, future: impl Future<Output = T>) -> T {
        let value = stepped::block_on(future);
        self.settle();
        value.expect("the future never ends")
    }

    /// While this is set, the node refuses connections.
    pub fn refuse(&self, refuse: bool) {
        self.node
            .set_accept(|faults| faults.refuse = if refuse { Ratio::ONE } else { Ratio::ZERO });
    }

    /// The server's side of each connection that was ever made to `port`, oldest first.
    pub fn sides(&self, port: u16) -> Vec<Side> {
        Side::all(self.world(), port)
    }

    /// How many tasks were spawned so far.
    pub fn spawned(&self) -> u64 {
        self.world().lock().next_task
    }

    /// How many timers are waited for, in all stepped worlds of this thread.
    pub fn timers(&self) -> u64 {
        live_timers()
    }

    #[track_caller]
    fn check(&self) {
        let failure = self.world().lock().failure.clone();
        if let Some(failure) = failure {
            panic!("{failure}");
        }
    }
}
