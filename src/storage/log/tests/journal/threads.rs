//! Writers, the committer and the journal's upkeep as threads that shuttle switches around every
//! access to shared state. Most of these accesses are synchronous, so the simulator cannot do that.

#![allow(
    clippy::disallowed_types,
    reason = "the test's own counts must not switch threads"
)]

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::SeqCst;
use std::task::{Context, Poll};
use std::time::Duration;

use futures_util::future::{AbortHandle, abortable};
use milena_log::{JournalConfig, LogConfig};
use milena_runtime::sync::mpsc;
use milena_runtime::{BoxFuture, Interleave, Lane, Runtime, Task, TaskHandle, Tasks};
use milena_types::LeaderEpoch;
use milena_world::{CrashDisk, block_on};
use shuttle::future::JoinHandle;
use shuttle::rand::{Rng, thread_rng};
use shuttle::scheduler::RandomScheduler;

use super::process::{NOW, Process, record};
use super::{OTHER_DIR, ROOMY, Story};
use crate::support::DIR;

const SEED: u64 = 1;
const SCHEDULES: usize = 100;
/// The records of each writer.
const RECORDS: usize = 30;
/// So small that it fills up.
const JOURNAL: JournalConfig = JournalConfig {
    bytes: 64 << 10,
    ..ROOMY
};
/// A preempted thread misses this many turns, in which another one can commit a whole round.
const PREEMPTED_TURNS: usize = 100;
/// The time that passes in one turn of the main thread.
const TICK: Duration = Duration::from_micros(100);
const TICKS_MAX: usize = 100_000;

#[test]
fn tickets_end_in_order_and_are_durable_however_threads_interleave() {
    let mut config = shuttle::Config::new();
    config.stack_size = 1 << 20;
    config.failure_persistence = shuttle::FailurePersistence::None;

    let journaled = Arc::new(AtomicUsize::new(0));
    let count = journaled.clone();
    let scheduler = RandomScheduler::new_from_seed(SEED, SCHEDULES);
    shuttle::Runner::new(scheduler, config).run(move || {
        let disk = CrashDisk::new(1);
        run_process(&disk);
        disk.power_loss_losing_all();
        if super::header(&disk).run.is_some() {
            count.fetch_add(1, SeqCst);
        }

        let story = Story::on(disk, JOURNAL);
        let expected = Vec::from_iter((0..RECORDS).map(|number| number.to_string()));
        assert_eq!(story.values(DIR), expected);
        assert_eq!(story.values(OTHER_DIR), expected);
        story.disk.kill();
    });

    assert!(
        journaled.load(SeqCst) > SCHEDULES / 2,
        "too few schedules use the journal"
    );
}

/// Lets time pass until all threads of the process have ended.
fn run_process(disk: &CrashDisk) {
    let threads = Arc::new(Threads::default());
    let runtime = Runtime {
        tasks: threads.clone(),
        interleave: Some(threads.clone()),
        ..disk.runtime()
    };
    runtime.spawn(
        Lane::Data,
        "process",
        write_logs(runtime.clone(), disk.clone()),
    );

    for _ in 0..TICKS_MAX {
        if Arc::strong_count(&threads.alive) == 1 {
            return;
        }
        block_on(disk.world.sleep(TICK));
        end_turn();
    }
    panic!("a thread waits for ever");
}

async fn write_logs(runtime: Runtime, disk: CrashDisk) {
    let starting = Process::start_with(runtime.clone(), &disk, JOURNAL, LogConfig::DEFAULT);
    let process = Arc::new(starting.await.unwrap());

    let start_writer = |dir| runtime.spawn(Lane::Data, "writer", write_log(process.clone(), dir));
    for writer in [DIR, OTHER_DIR].map(start_writer) {
        writer.join().await;
    }

    // Closing the journal would sync all segments, and hide a ticket that has ended too early.
    process.upkeep.abort();
}

/// Submits tickets for both routes, with up to three under way.
async fn write_log(process: Arc<Process>, dir: &str) {
    let mut log = process.create(dir).await.unwrap();
    let (sender, mut results) = mpsc::channel(RECORDS);
    let mut ended = Vec::new();

    for number in 0..RECORDS {
        let batches = vec![record("key", &number.to_string())];
        log.append(batches, LeaderEpoch(0), NOW).await.unwrap();
        if thread_rng().gen_ratio(1, 5) {
            log.bypass_journal();
        }

        let sender = sender.clone();
        process.committer.submit(
            log.take_unsynced().unwrap(),
            Box::new(move |result| sender.try_send(result.map(|_| number)).unwrap()),
        );

        let pending_max = thread_rng().gen_range(0..3);
        while ended.len() + pending_max <= number {
            ended.push(results.recv().await.unwrap().unwrap());
        }
    }

    drop(sender);
    while let Some(result) = results.recv().await {
        ended.push(result.unwrap());
    }
    assert_eq!(ended, Vec::from_iter(0..RECORDS));
}

/// Lets shuttle choose the next thread. Its `yield_now` would also wake the caller's task.
fn end_turn() {
    shuttle::thread::sleep(Duration::ZERO);
}

/// Gives each task a thread of shuttle.
#[derive(Default)]
struct Threads {
    /// Each task holds a clone.
    alive: Arc<()>,
    locks_held: AtomicUsize,
}

impl Threads {
    fn switch(&self) {
        // The locks are real, and all threads of shuttle share one real thread.
        if self.locks_held.load(SeqCst) > 0 || std::thread::panicking() {
            return;
        }

        let is_preempted = thread_rng().gen_ratio(1, 50);
        let turns = if is_preempted { PREEMPTED_TURNS } else { 1 };
        for _ in 0..turns {
            end_turn();
        }
    }
}

impl Interleave for Threads {
    fn before_entry(&self) -> Option<BoxFuture<'static, ()>> {
        None
    }

    fn before_lock(&self) {
        self.switch();
        self.locks_held.fetch_add(1, SeqCst);
    }

    fn after_unlock(&self) {
        self.locks_held.fetch_sub(1, SeqCst);
        self.switch();
    }
}

impl Tasks for Threads {
    fn spawn(&self, _: Lane, _: &'static str, future: BoxFuture<'static, ()>) -> Task {
        let alive = self.alive.clone();
        let (future, abort) = abortable(future);
        let handle = shuttle::future::spawn(async move {
            let has_finished = future.await.is_ok();
            drop(alive);
            has_finished
        });
        Task(Box::new(Thread { handle, abort }))
    }

    fn blocking(&self, job: Box<dyn FnOnce() + Send>) -> BoxFuture<'static, ()> {
        Box::pin(async move { job() })
    }
}

struct Thread {
    handle: JoinHandle<bool>,
    abort: AbortHandle,
}

impl TaskHandle for Thread {
    fn abort(&self) {
        self.abort.abort();
    }

    fn poll_done(&mut self, cx: &mut Context<'_>) -> Poll<bool> {
        Pin::new(&mut self.handle).poll(cx).map(Result::unwrap)
    }
}
