//! Nodes, clocks and probes of the simulated world, and the ways in which a run can fail.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use milena_probe::{buggify, expensive, reachable, sometimes};
use milena_runtime::{Lane, Runtime};
use milena_types::Timestamp;
use milena_world::{
    FACT, Failure, Options, Ratio, RunResult, Salt, World, double_run, run, run_past_failure,
    run_with, start,
};

use crate::idle_node;

const LIMIT: Duration = Duration::from_secs(1000);
const SECOND: Duration = Duration::from_secs(1);

/// A run in which a task breaks `first` and `second` in turn, once a second and for ever. The driver
/// breaks `last` after a hundred seconds.
fn failing_run(polls_after_failure: u64) -> (RunResult, Vec<Failure>) {
    let options = Options::new(1, LIMIT).recorded();
    run_past_failure(options, polls_after_failure, |world| async move {
        let node = world.node("a");
        node.boot_idle();
        let judge = world.clone();
        node.spawn("breaker", async move {
            for rule in ["first", "second"].into_iter().cycle() {
                judge.sleep(SECOND).await;
                judge.fail(rule, "broken");
            }
        });

        world.sleep(SECOND * 100).await;
        world.fail("last", "broken");
    })
}

fn further_rules((_, further): &(RunResult, Vec<Failure>)) -> Vec<&'static str> {
    further.iter().map(Failure::rule).collect()
}

#[test]
fn a_failed_run_goes_on_for_a_bounded_time_and_names_each_rule_once() {
    assert_eq!(further_rules(&failing_run(0)), [""; 0]);
    assert_eq!(further_rules(&failing_run(10)), ["second"]);
    assert_eq!(further_rules(&failing_run(1_000)), ["second", "last"]);
}

#[test]
fn going_on_changes_nothing_else_in_the_result() {
    let (result, _) = failing_run(1_000);
    assert_eq!(result.failure.as_ref().map(Failure::rule), Some("first"));
    assert_eq!(result, failing_run(0).0);
}

#[test]
fn a_panic_ends_a_run_that_goes_on() {
    let result = run_past_failure(Options::new(1, LIMIT), 1_000, |world| async move {
        world.fail("first", "broken");
        world.sleep(SECOND).await;

        let node = world.node("a");
        node.boot_idle();
        node.spawn("panics", async { panic!("no more") });
        world.sleep(SECOND).await;
        world.fail("last", "broken");
    });
    assert_eq!(further_rules(&result), ["panic"]);
}

#[test]
fn a_panic_in_any_task_fails_the_run_and_not_the_process() {
    let result = run(1, LIMIT, |world| async move {
        let node = world.node("broker-1");
        node.boot(start(|runtime: Runtime| async move {
            let again = runtime.clone();
            runtime.spawn(Lane::Data, "appender", async move {
                again.sleep(SECOND).await;
                milena_probe::always!(1 > 2, "the log end offset went back");
            });
            std::future::pending().await
        }));

        world.sleep(SECOND * 60).await;
    });
    assert_eq!(result.value, None);

    let Some(Failure::Panic {
        node,
        task,
        message,
        at,
    }) = result.failure
    else {
        panic!("{result:?}")
    };

    assert_eq!((&*node, task), ("broker-1", "appender"));
    assert!(
        message.contains("invariant broken: 1 > 2: the log end offset went back"),
        "{message}"
    );
    assert!(message.contains("world.rs:"), "{message}");
    assert!(at >= SECOND && at < SECOND * 2, "the run ends at once");
}

#[test]
fn every_kind_of_failure_is_a_result() {
    let failure = |result: milena_world::RunResult<()>| result.failure.unwrap();
    let panicked = failure(run(1, LIMIT, |_| async { panic!("director") }));
    assert!(matches!(panicked, Failure::Panic { node, task: "director", .. } if node == "world"));
    let stuck = failure(run(1, LIMIT, |world| async move {
        world.sleep(SECOND).await;
        std::future::pending().await
    }));
    assert!(matches!(stuck, Failure::Deadlock { .. }), "{stuck}");

    let late = failure(run(1, LIMIT, |world| async move {
        world.sleep(LIMIT * 2).await
    }));
    assert_eq!(late, Failure::TimeLimit { limit: LIMIT });

    let options = Options {
        polls_max: 1000,
        ..Options::new(1, LIMIT)
    };

    let spinning = failure(run_with(options, |world| async move {
        let node = idle_node(&world, "n");

        node.spawn(
            "spin",
            std::future::poll_fn(|cx| {
                cx.waker().wake_by_ref();
                std::task::Poll::Pending
            }),
        );

        world.sleep(LIMIT / 2).await;
    }));
    assert!(matches!(spinning, Failure::PollLimit { .. }), "{spinning}");

    let wrong = failure(run(1, LIMIT, |world| async move {
        world.fail("L8", "offset 7 is lost")
    }));
    assert!(matches!(&wrong, Failure::Oracle { oracle: "L8", .. }));
    assert!(wrong.to_string().contains("L8 broken"), "{wrong}");
}

/// Records that it is dropped, and tries to spawn a task.
struct DropRecorder(Arc<Mutex<Vec<&'static str>>>, Runtime);

impl Drop for DropRecorder {
    fn drop(&mut self) {
        self.0.lock().unwrap().push("dropped");
        let seen = self.0.clone();
        self.1.spawn(Lane::Data, "ghost", async move {
            seen.lock().unwrap().push("ghost ran")
        });
    }
}

#[test]
fn a_kill_drops_tasks_immediately() {
    run(1, LIMIT, |world| async move {
        let node = world.node("n");
        let seen = Arc::new(Mutex::new(Vec::new()));
        let again = seen.clone();
        node.boot(start(move |runtime: Runtime| {
            let last = DropRecorder(again.clone(), runtime.clone());
            async move {
                runtime.sleep(SECOND * 5).await;
                last.0.lock().unwrap().push("woke");
            }
        }));

        world.sleep(SECOND).await;
        let dead = node.runtime().unwrap();
        node.kill();
        assert_eq!(*seen.lock().unwrap(), ["dropped"], "before kill returns");
        assert!(!dead.spawn(Lane::Data, "late", async {}).join().await);
        node.restart();
        assert_eq!(node.incarnation(), 2);
        world.sleep(SECOND * 6).await;
        assert_eq!(*seen.lock().unwrap(), ["dropped", "woke", "dropped"]);
        assert!(!node.is_up(), "a process ends with its main task");
    })
    .expect();
}

#[test]
fn a_paused_process_does_nothing_until_it_is_resumed() {
    run(1, LIMIT, |world| async move {
        let node = idle_node(&world, "n");
        let ticks = Arc::new(Mutex::new(0));
        let again = ticks.clone();
        let runtime = node.runtime().unwrap();
        node.spawn("tick", async move {
            loop {
                runtime.sleep(SECOND).await;
                *again.lock().unwrap() += 1;
            }
        });
        world.sleep(SECOND * 3 + SECOND / 2).await;
        node.pause();
        world.sleep(SECOND * 10).await;
        assert_eq!(*ticks.lock().unwrap(), 3);
        node.resume();
        world.sleep(SECOND / 10).await;
        assert_eq!(*ticks.lock().unwrap(), 4);
    })
    .expect();
}

#[test]
fn a_blocking_job_returns_its_result() {
    let job = async |world| {
        idle_node(&world, "n")
            .runtime()
            .unwrap()
            .blocking(|| 6 * 7)
            .await
    };
    assert_eq!(run(1, LIMIT, job).expect(), 42);
}

#[test]
fn clocks_of_nodes_drift_and_jump_independently() {
    run(9, LIMIT, |world| async move {
        let slow = idle_node(&world, "slow");
        let fast = idle_node(&world, "fast");

        let one = slow.runtime().unwrap();
        let two = fast.runtime().unwrap();
        assert_ne!(
            one.clock.now(),
            two.clock.now(),
            "monotonic clocks of nodes are unrelated"
        );
        slow.set_drift(-100_000);
        fast.set_drift(100_000);

        let before_one = one.clock.now();
        let before_two = two.clock.now();
        let wall = one.clock.wall();
        world.sleep(SECOND * 100).await;

        let near = |span: Duration, seconds| span.abs_diff(SECOND * seconds) < SECOND / 100;
        assert!(near(one.clock.now().since(before_one), 90));
        assert!(near(two.clock.now().since(before_two), 110));
        let start = world.now();
        fast.run(|runtime| async move { runtime.sleep(SECOND * 11).await })
            .await;
        assert!(near(world.now() - start, 10));
        slow.jump_wall(-1_000_000);
        assert!(one.clock.wall() < Timestamp(wall.get() - 800_000));

        let at = one.clock.now();
        slow.power_loss();
        slow.restart();
        assert_ne!(
            slow.runtime().unwrap().clock.now().since(at),
            Duration::ZERO
        );
        assert!(
            slow.runtime().unwrap().clock.wall() < wall,
            "the hardware clock keeps its offset"
        );
    })
    .expect();
}

#[test]
fn marks_are_counted_and_the_seed_selects_sites() {
    let mut armed = 0;
    for seed in 0..200 {
        let result = run(seed, LIMIT, |_| async move {
            let mut checked = 0;
            for round in 0..400 {
                sometimes!("even", round % 2 == 0);
                if buggify!("site") {
                    reachable!("fired");
                }

                expensive!({
                    checked += 1;
                    true
                });
            }

            checked
        });
        assert_eq!(result.marks["even"], 200);

        let fired = result.buggified["site"];
        assert_eq!(result.marks.get("fired").copied().unwrap_or(0), fired);
        assert!(fired == 0 || (50..150).contains(&fired), "{fired}");
        armed += u64::from(fired > 0);
        assert!((3..50).contains(&result.expect()));
    }

    assert!((25..80).contains(&armed), "a quarter of seeds: {armed}");
    let quiet = run_with(
        Options {
            buggify: false,
            ..Options::new(1, LIMIT)
        },
        |_| async { buggify!("site") },
    );
    assert!(!quiet.expect());
}

/// Two tasks that read and write in two steps: updates are lost only if entries into shared state
/// may yield.
async fn race(world: World) -> u64 {
    let node = idle_node(&world, "n");

    let runtime = node.runtime().unwrap();
    let value = runtime.shared(0_u64);
    let add = |name| {
        let value = value.clone();
        node.spawn(name, async move {
            for _ in 0..10 {
                let seen = value.with(|value| *value).await;
                value.with(|value| *value = seen + 1).await;
            }
        })
    };
    let tasks = [add("one"), add("two")];
    for task in tasks {
        task.join().await;
    }

    value.with_now(|value| *value)
}

#[test]
fn shared_state_is_interleaved_by_the_seed() {
    let sums: BTreeSet<u64> = (0..10)
        .map(|seed| run(seed, LIMIT, race).expect())
        .collect();
    assert!(sums.len() > 3 && sums.first() < Some(&20), "{sums:?}");

    let plain = run_with(
        Options {
            interleave: Ratio::ZERO,
            ..Options::new(1, LIMIT)
        },
        race,
    );
    assert_eq!(plain.expect(), 20);
}

#[test]
fn seeds_differ_and_recording_changes_nothing() {
    let plain = run(7, LIMIT, race);
    assert_ne!(plain.hash, run(8, LIMIT, race).hash);

    let record = || run_with(Options::new(7, LIMIT).recorded(), race);
    let recorded = record();
    assert_eq!((plain.hash, plain.polls), (recorded.hash, recorded.polls));
    let events = recorded.trace.iter().filter(|event| event.kind != FACT);
    assert_eq!(events.count() as u64, plain.events);
    assert_eq!(recorded.trace.last().unwrap().hash, recorded.hash);
    assert_eq!(recorded.trace, record().trace);
}

#[test]
fn an_additional_draw_in_one_stream_does_not_change_others() {
    let draws = |extra: u64| {
        run(5, LIMIT, move |world| async move {
            (0..extra).for_each(|_| assert!(world.random(Salt::Workload).below(2) < 2));
            let node = idle_node(&world, "n");
            let own = node.runtime().unwrap().entropy.next_u64();
            (
                world.random(Salt::Faults).next_u64(),
                world.random(Salt::Config).below(1000),
                own,
            )
        })
    };
    let without = draws(0);
    let with = draws(3);
    assert_ne!(without.hash, with.hash, "draws are part of the trace");
    assert_eq!(without.expect(), with.expect());
}

#[test]
fn failing_runs_of_one_seed_are_equal() {
    let result = double_run(3, LIMIT, |world: World| async move {
        let node = idle_node(&world, "n");
        node.spawn("bad", async { panic!("always the same") });
        world.sleep(SECOND).await;
    });
    assert!(matches!(
        result.unwrap().failure,
        Some(Failure::Panic { .. })
    ));
}

#[test]
fn what_a_start_owns_may_outlive_its_process() {
    // The listener stays with the `Start`, and locks the world when that is dropped.
    let keeps_its_listener = || {
        let kept = Arc::new(Mutex::new(None));
        start(move |runtime: Runtime| {
            let kept = kept.clone();
            async move {
                let listener = runtime.network.listen("", 1).await.unwrap();
                *kept.lock().unwrap() = Some(listener);
                std::future::pending().await
            }
        })
    };

    let result = run(1, LIMIT, move |world| async move {
        // The second boot drops the first `Start`, and the end of the run drops the second.
        let node = world.node("n");
        for _ in 0..2 {
            node.boot(keeps_its_listener());
            world.sleep(SECOND).await;
            assert_eq!(node.descriptors(), 1);
            node.kill();
        }
        node.incarnation()
    });
    assert_eq!(result.expect(), 2);
}

#[test]
fn a_held_task_stands_before_its_next_entry_while_another_goes_on() {
    let options = Options {
        interleave: Ratio::new(0, 1),
        ..Options::new(1, LIMIT)
    };
    let result = run_with(options, |world| async move {
        let node = idle_node(&world, "n");
        let runtime = node.runtime().unwrap();
        let acts = runtime.shared(Vec::new());

        for number in [1, 2] {
            let acts = acts.clone();
            let world = world.clone();
            runtime.spawn(Lane::Data, "checks and acts", async move {
                reachable!("begun");
                world.sleep(SECOND * number).await;
                reachable!("checked");
                acts.with(|acts| acts.push(number)).await;
            });
        }

        let hold = node.hold_at_mark(|mark| mark == "checked").await;
        world.sleep(SECOND * 5).await;
        drop(hold);
        world.sleep(SECOND).await;
        acts.with_now(|acts| acts.clone())
    });
    assert_eq!(result.expect(), [2, 1]);
}
