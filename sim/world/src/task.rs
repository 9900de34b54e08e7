//! Tasks of nodes. Each future is wrapped, so that every poll is in the trace, tasks of dead or
//! paused nodes and of blocked threads do not run, and a panic fails the run.

use std::future::Future;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use milena_runtime::{BoxFuture, Lane, Task, TaskHandle};

use crate::cost::{Charge, Payer};
use crate::executor::{self, now_ns};
use crate::fact::WorldFact;
use crate::failure::{Failure, last_panic};
use crate::state::holds::Place;
use crate::state::slot::Slot;
use crate::state::threads::Thread;
use crate::trace::{TurnGuard, WakeSource, last_event};
use crate::world::World;

/// What the executor polls.
struct Polled {
    world: World,
    node: usize,
    incarnation: u64,
    number: u64,
    name: &'static str,
    thread: Thread,
    slot: Arc<Slot>,
    /// Whether events are recorded.
    recorded: bool,
    /// If so, what woke it.
    wake_source: Option<Arc<WakeSource>>,
    /// The last event of its last turn, or the event that started it.
    last: Option<u64>,
}

/// What a task may do when the executor polls it.
enum Turn {
    /// With the payer, if costs are counted.
    Run(Option<Payer>),
    Wait,
    Gone,
}

impl Polled {
    fn turn(&self, cx: &mut Context<'_>) -> Turn {
        let mut state = self.world.lock();
        if !state.alive(self.node, self.incarnation) {
            return Turn::Gone;
        }
        if state.over {
            return Turn::Wait;
        }
        if state.is_halted() {
            state.halted.push(cx.waker().clone());
            state.wake_driver();
            return Turn::Wait;
        }
        if state.nodes[self.node].paused {
            state.nodes[self.node].parked.push(cx.waker().clone());
            return Turn::Wait;
        }
        let threads = &mut state.nodes[self.node].threads;
        if threads.must_wait(self.thread, cx.waker()) {
            return Turn::Wait;
        }
        state.hold_if_wanted(self.node, (self.number, self.name), Place::Wait(self.name));
        if let Some(parked) = state.hold_of(self.number) {
            *parked = Some(cx.waker().clone());
            return Turn::Wait;
        }

        let name = state.nodes[self.node].name.clone();
        let woken_by = self.wake_source.as_ref().and_then(|source| source.take());
        let cause = woken_by.or(self.last);
        state
            .trace
            .poll(now_ns(), &name, self.number, self.name, cause);

        if state.trace.polls() > state.options.polls_max {
            state.fail(Failure::PollLimit {
                at: Duration::from_nanos(now_ns()),
            });
            return Turn::Wait;
        }

        state.last_turn_ns = now_ns();
        state.turn_of = self.node;
        state.running_task = (self.number, self.name);
        state.running_lane = match self.thread {
            Thread::Lane(lane) => lane,
            Thread::Own(_) => Lane::Data,
        };

        let payer = Payer {
            node: self.node,
            incarnation: self.incarnation,
            task: self.name,
        };
        Turn::Run(state.nodes[self.node].is_counted.then_some(payer))
    }

    /// The waker for the future: the executor's, or one in front of it that remembers what woke the
    /// task.
    fn waker(&mut self, inner: &Waker) -> Waker {
        if !self.recorded {
            return inner.clone();
        }

        let source = match self.wake_source.take() {
            Some(source) if source.wraps(inner) => source,
            _ => WakeSource::new(inner),
        };
        self.wake_source = Some(source.clone());
        Waker::from(source)
    }

    fn forget(&self) {
        self.world.lock().nodes[self.node]
            .tasks
            .remove(&self.number);
    }

    fn end(&self, completed: bool) -> Poll<()> {
        self.forget();
        self.slot.finish(completed);
        Poll::Ready(())
    }

    fn end_panicked(&self) -> Poll<()> {
        fail_panicked(&self.world, self.node, self.name);
        self.end(false)
    }

    /// Drops `future`. A panic in its `Drop` counts while the node lives.
    fn drop_future(&self, future: BoxFuture<'static, ()>, completed: bool) -> Poll<()> {
        match catch_unwind(AssertUnwindSafe(|| drop(future))) {
            Err(_) if self.world.lock().alive(self.node, self.incarnation) => self.end_panicked(),
            _ => self.end(completed),
        }
    }
}

impl Future for Polled {
    type Output = ();

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        let this = self.get_mut();
        let waker = this.waker(cx.waker());
        let cx = &mut Context::from_waker(&waker);
        let payer = match this.turn(cx) {
            Turn::Run(payer) => payer,
            Turn::Wait => return Poll::Pending,
            Turn::Gone => {
                this.slot.destroy();
                return this.end(false);
            }
        };

        let mut slot = this.slot.lock();
        let aborted = slot.aborted;
        let Some(mut future) = slot.future.take() else {
            drop(slot);
            return this.end(false);
        };

        let has_waker = matches!(&slot.turn, Some(turn) if turn.will_wake(cx.waker()));
        if !has_waker {
            slot.turn = Some(cx.waker().clone());
        }
        drop(slot);

        if aborted {
            return this.drop_future(future, false);
        }

        let _turn = TurnGuard;
        let charge = payer.map(Charge::turn_of);
        let polled = catch_unwind(AssertUnwindSafe(|| future.as_mut().poll(cx)));
        drop(charge);
        this.last = last_event();

        match polled {
            Ok(Poll::Ready(())) => this.drop_future(future, true),
            Ok(Poll::Pending) => {
                // The task may have been aborted during its own turn, or have killed its process.
                let mut slot = this.slot.lock();
                if slot.aborted {
                    drop(slot);
                    return this.drop_future(future, false);
                }

                slot.future = Some(future);
                Poll::Pending
            }
            Err(_) => {
                let ended = this.end_panicked();
                let _ = catch_unwind(AssertUnwindSafe(|| drop(future)));
                ended
            }
        }
    }
}

/// Records the panic that was just caught in task `task` of `node` as the run's failure.
pub(crate) fn fail_panicked(world: &World, node: usize, task: &'static str) {
    let message = last_panic();
    let mut state = world.lock();
    let node = state.nodes[node].name.to_string();
    state.fail(Failure::Panic {
        node,
        task,
        message,
        at: Duration::from_nanos(now_ns()),
    });
}

/// Starts `future` as a task of process `incarnation` of `node`. It never runs if that process is
/// dead. Without a `lane` it has a thread of its own.
pub(crate) fn spawn(
    world: &World,
    node: usize,
    incarnation: u64,
    lane: Option<Lane>,
    name: &'static str,
    future: BoxFuture<'static, ()>,
) -> Task {
    let _charge = Charge::nobody();
    let slot = Arc::new(Slot::new(name, future));
    let mut state = world.lock();
    if !state.alive(node, incarnation) || state.over {
        drop(state);
        slot.destroy();
        return Task(Box::new(Handle(slot)));
    }

    state.next_task += 1;
    let number = state.next_task;
    state.note(node, "spawn", &[number], || format!("task {number} {name}"));
    state.describe(|| WorldFact::Spawned {
        task: number,
        name: name.to_owned(),
    });
    state.nodes[node].tasks.insert(number, slot.clone());
    let recorded = state.trace.records();
    drop(state);

    executor::spawn(Box::pin(Polled {
        world: world.clone(),
        node,
        incarnation,
        number,
        name,
        thread: lane.map_or(Thread::Own(number), Thread::Lane),
        slot: slot.clone(),
        recorded,
        wake_source: None,
        last: last_event(),
    }));

    Task(Box::new(Handle(slot)))
}

struct Handle(Arc<Slot>);

impl TaskHandle for Handle {
    fn abort(&self) {
        let mut slot = self.0.lock();
        slot.aborted = true;
        if let Some(turn) = slot.turn.take() {
            drop(slot);
            turn.wake();
        }
    }

    fn poll_done(&mut self, cx: &mut Context<'_>) -> Poll<bool> {
        let mut slot = self.0.lock();
        match slot.done {
            Some(completed) => Poll::Ready(completed),
            None => {
                slot.joiner = Some(cx.waker().clone());
                Poll::Pending
            }
        }
    }
}
