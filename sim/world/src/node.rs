//! A node: a machine with power, clocks and disks, and at most one process. If the process is
//! killed, the kernel closes its connections and keeps the page cache. If the power fails, only
//! synced data is left and peers hear nothing.

use std::collections::BTreeMap;
use std::fmt;
use std::future::Future;
use std::sync::{Arc, Mutex, Weak};
use std::task::Waker;
use std::time::Duration;

use milena_runtime::{Lane, Runtime, Task};

use crate::cost::{self, Cost};
use crate::disk::DiskControl;
use crate::entropy::Salt;
use crate::executor::{nanos, now_ns};
use crate::fact::WorldFact;
use crate::port::Port;
use crate::state::DRIVER;
use crate::state::machine::{NodeState, Start};
use crate::state::network::NodeFaults;
use crate::state::slot::Slot;
use crate::state::strike::Effect;
use crate::state::threads::{Cause, Thread};
use crate::task;
use crate::trace::digest;
use crate::world::World;

/// A [`Start`] from an async closure.
pub fn start<F, Fut>(f: F) -> Start
where
    F: Fn(Runtime) -> Fut + Send + Sync + 'static,
    Fut: Future<Output = ()> + Send + 'static,
{
    Arc::new(move |runtime| Box::pin(f(runtime)))
}

fn destroy(tasks: Vec<Arc<Slot>>) {
    tasks.iter().for_each(|slot| slot.destroy());
}

impl World {
    /// The node called `name`, which is also its host name. It is created without a process if it
    /// does not exist.
    pub fn node(&self, name: &str) -> Node {
        let mut state = self.lock();
        let index = match state.nodes.iter().position(|node| &*node.name == name) {
            Some(index) => index,
            None => {
                state.nodes.push(NodeState::new(name));
                state.nodes.len() - 1
            }
        };

        drop(state);
        Node::new(self.clone(), index)
    }

    /// All nodes in the order of their creation.
    pub fn nodes(&self) -> Vec<Node> {
        let count = self.lock().nodes.len();
        (DRIVER + 1..count)
            .map(|index| Node::new(self.clone(), index))
            .collect()
    }

    /// Lets `span` pass at no cost, by pausing all processes meanwhile. Afterwards each timer that
    /// has expired fires once. The time does not count towards the limit of the run. Only the
    /// driver may call this, since a task would be paused too.
    pub async fn skip(&self, span: Duration) {
        self.note("skip", format_args!("{span:?}"));
        self.lock().skipped_ns += nanos(span);

        let mut running = self.nodes();
        running.retain(|node| !node.is_silent());
        running.iter().for_each(Node::pause);
        self.sleep(span).await;
        running.iter().for_each(Node::resume);
    }

    /// Calls `release` when the run has ended. It is for values that hold each other, and would keep
    /// the whole world in memory.
    pub fn at_end(&self, release: impl FnOnce() + Send + 'static) {
        self.lock().at_end.push(Box::new(release));
    }

    /// A reference that can be upgraded until the memory of this world is freed.
    pub fn downgrade(&self) -> Weak<dyn Send + Sync> {
        let weak: Weak<_> = Arc::downgrade(&self.0);
        weak
    }

    /// Ends all processes without any further effect.
    pub(crate) fn end(&self) {
        let mut state = self.lock();
        state.over = true;
        state.halted.drain(..).for_each(Waker::wake);

        // A `Start` may own files and sockets, which lock the world when they are dropped.
        let mut starts = Vec::new();
        let mut tasks = Vec::new();
        for node in &mut state.nodes {
            node.up = false;
            node.parked.drain(..).for_each(Waker::wake);
            node.threads.release_all();
            starts.extend(node.start.take());
            tasks.extend(std::mem::take(&mut node.tasks).into_values());
        }

        let waiting = state.net.end();
        let at_end = std::mem::take(&mut state.at_end);
        let never_run = std::mem::take(&mut state.before_going_on);
        drop(state);
        drop(never_run);
        destroy(tasks);
        drop(starts);
        drop(waiting);
        at_end.into_iter().for_each(|release| release());
    }
}

/// A node of the world. Clones stand for the same node.
#[derive(Clone)]
pub struct Node {
    pub(crate) world: World,
    index: usize,
}

impl fmt::Debug for Node {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Node({})", self.name())
    }
}

impl Node {
    pub(crate) fn new(world: World, index: usize) -> Node {
        assert!(index != DRIVER, "the name \"world\" is reserved");
        Node { world, index }
    }

    /// Its number in the world. Nodes are numbered in the order of their creation.
    pub fn index(&self) -> usize {
        self.index
    }

    /// The world that it is part of.
    pub fn world(&self) -> &World {
        &self.world
    }

    /// Its name, which is also its host name.
    pub fn name(&self) -> String {
        self.world.lock().nodes[self.index].name.to_string()
    }

    /// Notes an event of this node in the trace. `digest` must cover everything in `detail`.
    pub fn note(&self, kind: &'static str, digest: u64, detail: impl FnOnce() -> String) {
        self.world.lock().note(self.index, kind, &[digest], detail);
    }

    /// Whether a process runs on it, paused or not.
    pub fn is_up(&self) -> bool {
        self.world.lock().nodes[self.index].up
    }

    /// Whether it answers nothing, not even with a refusal: its process is paused, or it has no
    /// power.
    pub fn is_silent(&self) -> bool {
        let node = &self.world.lock().nodes[self.index];
        node.paused || !node.powered
    }

    /// How often its machine was turned on.
    pub fn power_cycles(&self) -> u64 {
        self.world.lock().nodes[self.index].machine
    }

    /// How many processes have been started on it.
    pub fn incarnation(&self) -> u64 {
        self.world.lock().nodes[self.index].incarnation
    }

    /// Starts a process with the main task `start`, and turns the machine on if needed.
    ///
    /// # Panics
    /// If a process runs already.
    pub fn boot(&self, start: Start) {
        let incarnation = self.start_process();

        // The former one is dropped once the world is unlocked, as in `World::end`.
        let mut state = self.world.lock();
        let former = state.nodes[self.index].start.replace(start.clone());
        drop(state);
        drop(former);

        let runtime = Port::runtime(&self.world, self.index, incarnation);
        let node = self.clone();
        let main = async move {
            start(runtime).await;
            node.exited(incarnation);
        };
        task::spawn(
            &self.world,
            self.index,
            incarnation,
            Some(Lane::Data),
            "main",
            Box::pin(main),
        );
    }

    /// Starts a process without tasks, turns the machine on if needed, and returns the number of
    /// the process.
    pub(crate) fn start_process(&self) -> u64 {
        let mut state = self.world.lock();
        let now = now_ns();
        assert!(
            !state.nodes[self.index].up,
            "{} runs already",
            state.nodes[self.index].name
        );

        if !state.nodes[self.index].powered {
            let local_ns = state.draw_between(Salt::Clock, self.index, (1, 1 << 50));
            let node = &mut state.nodes[self.index];
            node.powered = true;
            node.machine += 1;
            node.clocks = node.clocks.restarted(now, local_ns);
            state.network_powers_on(self.index);
        }

        let node = &mut state.nodes[self.index];
        node.incarnation += 1;
        node.up = true;
        node.stats.boots += 1;

        let incarnation = node.incarnation;
        state.note(self.index, "boot", &[incarnation], || {
            format!("incarnation {incarnation}")
        });
        state.describe(|| WorldFact::Booted);
        incarnation
    }

    /// Starts the last process again.
    ///
    /// # Panics
    /// If a process runs, or none ever did.
    pub fn restart(&self) {
        let start = self.world.lock().nodes[self.index].start.clone();
        self.boot(start.expect("a node is booted once before it is restarted"));
    }

    /// Starts a process without a main task, which runs until it is killed. Tests and clients add
    /// tasks by [`Node::run`].
    pub fn boot_idle(&self) {
        self.boot(start(|_| std::future::pending()));
    }

    /// SIGKILL: the kernel closes the process's connections and keeps the page cache. Does nothing
    /// if no process runs.
    pub fn kill(&self) {
        let mut state = self.world.lock();
        if !state.nodes[self.index].up {
            return;
        }

        state.note(self.index, "kill", &[], String::new);
        state.describe(|| WorldFact::Killed);
        state.nodes[self.index].stats.kills += 1;
        state.strike(self.index, Effect::Crashed);
        let tasks = state.process_dies(self.index);
        let woken = state.network_process_died(self.index);
        drop(state);
        destroy(tasks);
        woken.into_iter().for_each(Waker::wake);
    }

    /// The machine loses power: unsynced data may be lost or torn, and peers hear nothing. Does
    /// nothing without power.
    pub fn power_loss(&self) {
        let mut state = self.world.lock();
        if !state.nodes[self.index].powered {
            return;
        }

        state.note(self.index, "power-loss", &[], String::new);
        state.describe(|| WorldFact::PowerLost);
        state.nodes[self.index].stats.power_losses += 1;
        state.strike(self.index, Effect::Crashed);
        let tasks = state.process_dies(self.index);
        state.nodes[self.index].powered = false;
        state.crash_disks(self.index);

        let woken = state.network_powers_off(self.index);
        drop(state);
        destroy(tasks);
        woken.into_iter().for_each(Waker::wake);
    }

    /// SIGSTOP, or a pause of the virtual machine: tasks do not run, the kernel does.
    pub fn pause(&self) {
        let mut state = self.world.lock();
        let node = &mut state.nodes[self.index];
        if node.up && !node.paused {
            node.paused = true;
            node.stats.pauses += 1;
            state.note(self.index, "pause", &[], String::new);
            state.describe(|| WorldFact::Paused);
        }
    }

    /// SIGCONT. All timers that expired meanwhile fire at once.
    pub fn resume(&self) {
        let mut state = self.world.lock();
        let node = &mut state.nodes[self.index];
        if node.paused {
            node.paused = false;
            let parked = std::mem::take(&mut node.parked);
            state.note(self.index, "resume", &[], String::new);
            state.describe(|| WorldFact::Resumed);
            drop(state);
            parked.into_iter().for_each(Waker::wake);
        }
    }

    /// From now on a call to a disk blocks the thread on which `milena-host` makes it. A task with
    /// its own thread does nothing else while it writes, or syncs a few files. Sending a file from a
    /// stalled disk blocks the lane. Every other call to a stalled disk stops its caller, even one
    /// that only asks for a size.
    pub fn let_calls_block(&self) {
        let mut state = self.world.lock();
        state.nodes[self.index].calls_block = true;
        state.note(self.index, "calls-block", &[], String::new);
    }

    /// Lets its processes see `count` cores from now on. Their tasks still run one at a time.
    pub fn set_cores(&self, count: usize) {
        let mut state = self.world.lock();
        state.nodes[self.index].cores = count.max(1);
        state.note(self.index, "cores", &[count as u64], || count.to_string());
    }

    /// Blocks the threads of `lane` until [`Node::unblock_lane`] or the end of the process. Its
    /// tasks do not run, and the sockets that they have opened receive nothing, whoever has them
    /// now. Does nothing if no process runs.
    pub fn block_lane(&self, lane: Lane) {
        let mut state = self.world.lock();
        let node = &mut state.nodes[self.index];
        if node.up {
            node.threads.block(Thread::Lane(lane), Cause::Fault(lane));
            state.note(self.index, "lane-blocked", &[lane as u64], || {
                format!("{lane:?}")
            });
        }
    }

    /// Ends [`Node::block_lane`].
    pub fn unblock_lane(&self, lane: Lane) {
        let mut state = self.world.lock();
        state.note(self.index, "lane-free", &[lane as u64], || {
            format!("{lane:?}")
        });
        state.nodes[self.index].threads.release(&Cause::Fault(lane));
    }

    /// Counts what its tasks spend from now on. That does not change the run.
    ///
    /// # Panics
    /// Unless [`Counting`](crate::Counting) is the program's global allocator.
    pub fn count_costs(&self) {
        assert!(
            cost::start(),
            "costs need `milena_world::Counting` as the global allocator"
        );
        self.world.lock().nodes[self.index].is_counted = true;
    }

    /// What was counted since [`Node::count_costs`], by the name of the task.
    pub fn costs(&self) -> BTreeMap<&'static str, Cost> {
        let node = &self.world.lock().nodes[self.index];
        let mut costs = cost::of_node(self.index, node.up.then_some(node.incarnation));
        for slot in node.tasks.values() {
            costs.entry(slot.lock().name).or_default().tasks += 1;
        }
        costs
    }

    /// The process ended by itself.
    fn exited(&self, incarnation: u64) {
        let mut state = self.world.lock();
        if !state.alive(self.index, incarnation) {
            return;
        }

        state.note(self.index, "exit", &[], String::new);
        state.nodes[self.index].stats.exits += 1;
        let tasks = state.process_dies(self.index);
        let woken = state.network_process_died(self.index);
        drop(state);
        destroy(tasks);
        woken.into_iter().for_each(Waker::wake);
    }

    /// The running process's runtime, if there is one. It stops working when the process ends.
    pub fn runtime(&self) -> Option<Runtime> {
        let state = self.world.lock();
        let node = &state.nodes[self.index];
        let up = node.up;
        let incarnation = node.incarnation;
        drop(state);
        up.then(|| Port::runtime(&self.world, self.index, incarnation))
    }

    /// Starts a task in the running process.
    ///
    /// # Panics
    /// If no process runs.
    pub fn spawn(
        &self,
        name: &'static str,
        future: impl Future<Output = ()> + Send + 'static,
    ) -> Task {
        let runtime = self
            .runtime()
            .expect("tasks are started on a node that is up");
        runtime.spawn(Lane::Data, name, future)
    }

    /// Runs `work` as a task of the process and returns its result; `None` if the process dies
    /// before.
    ///
    /// # Panics
    /// If no process runs.
    pub async fn run<T, Fut>(&self, work: impl FnOnce(Runtime) -> Fut) -> Option<T>
    where
        T: Send + 'static,
        Fut: Future<Output = T> + Send + 'static,
    {
        let runtime = self.runtime().expect("work is done on a node that is up");
        let future = work(runtime);
        let result = Arc::new(Mutex::new(None));
        let place = result.clone();
        let task = self.spawn("run", async move {
            let value = future.await;
            *place.lock().expect("no holder of this lock panics") = Some(value);
        });
        task.join().await;
        result.lock().expect("no holder of this lock panics").take()
    }

    /// Sets the drift of both clocks in parts per million; negative is slow.
    ///
    /// # Panics
    /// Beyond [`crate::DRIFT_PPM_MAX`].
    pub fn set_drift(&self, ppm: i64) {
        let mut state = self.world.lock();
        state.nodes[self.index].clocks.set_drift(now_ns(), ppm);
        state.strike(self.index, Effect::Drifted(ppm));
        state.nodes[self.index].stats.clock_faults += 1;
        state.note(self.index, "drift", &[ppm as u64], || format!("{ppm} ppm"));
    }

    /// Moves the wall clock by `by_ms` milliseconds. This also sets a machine's initial offset.
    pub fn jump_wall(&self, by_ms: i64) {
        let mut state = self.world.lock();
        let from_ms = state.nodes[self.index].clocks.wall_ms(now_ns());
        state.strike(self.index, Effect::JumpedFrom(from_ms));
        state.nodes[self.index].clocks.jump_wall(by_ms);
        state.nodes[self.index].stats.clock_faults += 1;
        state.note(self.index, "wall-jump", &[by_ms as u64], || {
            format!("{by_ms} ms")
        });
        state.describe(|| WorldFact::ClockJumped(by_ms));
    }

    /// The sum of all jumps of the wall clock in milliseconds.
    pub fn jumped_ms(&self) -> i64 {
        self.world.lock().nodes[self.index].clocks.jumped_ms()
    }

    /// The disk at path `path`. Each path is a separate device.
    pub fn disk(&self, path: &str) -> DiskControl {
        DiskControl::new(self.world.clone(), self.index, path)
    }

    /// The paths of all its disks.
    pub fn disks(&self) -> Vec<String> {
        self.world.lock().nodes[self.index]
            .volumes
            .keys()
            .cloned()
            .collect()
    }

    /// Sets how many files and sockets a process on it may have open; `None`: any number. As with
    /// prlimit(1), a running process keeps those that it has.
    pub fn limit_descriptors(&self, limit: Option<usize>) {
        let mut state = self.world.lock();
        if std::mem::replace(&mut state.nodes[self.index].descriptor_limit, limit) != limit {
            let number = limit.map_or(u64::MAX, |limit| limit as u64);
            state.note(self.index, "descriptor-limit", &[number], || {
                format!("{limit:?}")
            });
        }
    }

    /// How many files and sockets its process has open.
    pub fn descriptors(&self) -> usize {
        self.world.lock().nodes[self.index].descriptors
    }

    /// Changes how the kernel handles incoming connections.
    pub fn set_accept(&self, change: impl FnOnce(&mut NodeFaults)) {
        let mut state = self.world.lock();
        change(&mut state.nodes[self.index].faults);
        let text = format!("{:?}", state.nodes[self.index].faults);
        state.note(self.index, "accept-set", &[digest(text.as_bytes())], || {
            text
        });
    }
}
