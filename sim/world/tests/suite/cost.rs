//! The world counts what tasks spend, and skips time.

use std::alloc::System;
use std::hint::black_box;
use std::time::Duration;

use milena_runtime::{Open, Runtime};
use milena_world::{Counting, Failure, cpu_times, run};

#[global_allocator]
static ALLOCATOR: Counting<System> = Counting::new(System);

const MINUTE: Duration = Duration::from_secs(60);
const MEGABYTE: u64 = 1_000_000;

/// Allocates three megabytes, reads one, and returns that one. The disk keeps two more.
async fn copy(runtime: Runtime) -> Vec<u8> {
    let disk = runtime.storage.mount("d").await.unwrap();
    let file = disk.open("f", Open::New).await.unwrap();
    file.write_at(0, &[vec![1; 2 * MEGABYTE as usize].into()])
        .await
        .unwrap();
    disk.sync(&file).await.unwrap();

    let mut read = vec![0; MEGABYTE as usize];
    file.read_exact_at(0, &mut read).await.unwrap();
    read
}

#[test]
fn memory_belongs_to_the_task_that_allocated_it_until_anybody_frees_it() {
    let result = run(0, MINUTE, |world| async move {
        let node = world.node("a");
        node.count_costs();
        node.boot_idle();
        let kept = node.run(copy).await;

        let costs = node.costs();
        assert_eq!(costs["run"].allocated_bytes / MEGABYTE, 3);
        assert_eq!(costs["run"].read_bytes, MEGABYTE);
        assert_eq!(costs["run"].held_bytes / MEGABYTE, 1);
        assert_eq!((costs["run"].tasks, costs["main"].tasks), (0, 1));

        drop(black_box(kept));
        assert_eq!(node.costs()["run"].held_bytes / MEGABYTE, 0);
    });
    result.expect();
}

#[test]
fn counts_repeat_and_do_not_change_the_run() {
    let simulate = |is_counted: bool| {
        run(0, MINUTE, move |world| async move {
            let node = world.node("a");
            if is_counted {
                node.count_costs();
            }
            node.boot_idle();
            node.run(copy).await;
            node.costs()
        })
    };
    assert_eq!(simulate(true), simulate(true));
    assert_eq!(simulate(true).hash, simulate(false).hash);
}

#[test]
fn measuring_cpu_times_does_not_change_the_run() {
    let simulate = |is_timed: bool| {
        run(0, MINUTE, move |world| async move {
            let node = world.node("a");
            node.count_costs();
            node.boot_idle();
            if !is_timed {
                return drop(node.run(copy).await);
            }

            let (_, times) = cpu_times(node.run(copy)).await;
            assert!(times.contains_key("run"));
        })
    };
    assert_eq!(simulate(true), simulate(false));
}

#[test]
fn skipped_time_costs_one_turn_and_moves_the_limit_of_the_run() {
    let week = MINUTE * 60 * 24 * 7;
    let result = run(0, MINUTE, move |world| async move {
        let node = world.node("a");
        node.count_costs();
        node.boot_idle();
        let runtime = node.runtime().unwrap();
        node.spawn("timer", async move {
            loop {
                runtime.sleep(MINUTE / 2).await;
            }
        });

        world.sleep(MINUTE / 4).await;
        world.skip(week).await;
        world.sleep(MINUTE / 4).await;
        assert_eq!(node.costs()["timer"].turns, 2);
        world.sleep(week).await;
    });
    assert_eq!(result.failure, Some(Failure::TimeLimit { limit: MINUTE }));
    assert_eq!(result.simulated.as_secs(), (week + MINUTE).as_secs());
}
