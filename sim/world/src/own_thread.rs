//! A task with a thread of its own, such as the committer of a log directory. On a real machine its
//! writes and syncs block that thread. Here they keep the task from running, if the disk has prices
//! or the calls of its node block.
//!
//! A poll cannot be suspended halfway, so the task still finishes the poll in which it blocks. A
//! further disk operation in that poll waits until the thread is free.

use std::future::poll_fn;
use std::pin::Pin;
use std::task::ready;

use milena_runtime::BoxFuture;

use crate::executor::{Delay, now_ns};
use crate::world::World;

/// Polls `task` whenever its thread is not blocked.
pub(crate) async fn run(world: World, mut task: BoxFuture<'static, ()>) {
    let mut blocked = Delay::until(0);
    poll_fn(|cx| {
        ready!(Pin::new(&mut blocked).poll(cx));

        world.lock().thread_free_ns = Some(0);
        let polled = task.as_mut().poll(cx);
        let free_ns = world.lock().thread_free_ns.take();

        blocked = Delay::until(free_ns.expect("no other task has run meanwhile"));
        polled
    })
    .await;
}

/// Waits until the thread of the running task is free, if it has one.
pub(crate) async fn until_free(world: &World) {
    // Another operation of the task may have waited too, and blocks the thread again.
    loop {
        let free_ns = world.lock().thread_free_ns.unwrap_or(0);
        if free_ns <= now_ns() {
            return;
        }
        Delay::until(free_ns).await;
    }
}

/// Blocks the thread of the running task, if it has one.
pub(crate) fn block_until(world: &World, end_ns: u64) {
    if let Some(free_ns) = &mut world.lock().thread_free_ns {
        *free_ns = end_ns;
    }
}
