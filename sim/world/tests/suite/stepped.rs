//! Tests of the world that a test drives step by step.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use milena_runtime::io::{AsyncReadExt, AsyncWriteExt};
use milena_world::SteppedWorld;

const SECOND: Duration = Duration::from_secs(1);

/// The times at which a task that sleeps for a second, again and again, wakes up while `pass` lets
/// time pass.
fn wake_ups(pass: fn(&SteppedWorld, Duration)) -> Vec<Duration> {
    let world = SteppedWorld::new();
    let runtime = world.runtime();
    let begin = runtime.clock.now();
    let times = Arc::new(Mutex::new(Vec::new()));

    let noted = times.clone();
    world.start(async move {
        loop {
            runtime.sleep(SECOND).await;
            noted.lock().unwrap().push(runtime.clock.now().since(begin));
        }
    });
    world.settle();

    pass(&world, 3 * SECOND);
    times.lock().unwrap().clone()
}

#[test]
fn an_advance_stops_at_each_timer_and_a_jump_does_not() {
    assert_eq!(
        wake_ups(SteppedWorld::advance),
        [SECOND, 2 * SECOND, 3 * SECOND]
    );
    assert_eq!(wake_ups(SteppedWorld::jump), [3 * SECOND]);
}

#[test]
fn tasks_run_in_the_order_of_their_start() {
    let world = SteppedWorld::new();
    let order = world.runtime().shared(Vec::new());
    for number in 0..20 {
        let order = order.clone();
        world.start(async move { order.with(|order| order.push(number)).await });
    }
    assert_eq!(order.with_now(|order| order.len()), 0);

    world.settle();
    assert_eq!(order.with_now(|order| order.clone()), Vec::from_iter(0..20));
}

#[test]
fn bytes_arrive_at_once_and_together() {
    let world = SteppedWorld::new();
    let runtime = world.runtime();
    let begin = runtime.clock.now();
    let mut listener = world.run(runtime.network.listen("node", 1)).unwrap();
    let _client = world.run(runtime.network.connect("node", 1)).unwrap();
    let mut server = world.run(listener.accept()).unwrap();
    let side = world.sides(1).remove(0);

    side.push(b"one");
    side.push(b"two");
    let mut buffer = [0; 10];
    assert_eq!(world.run(server.read.read(&mut buffer)).unwrap(), 6);

    side.window(4);
    assert_eq!(world.run(server.write.write(b"answer")).unwrap(), 4);
    assert_eq!(side.take(10), b"answ");
    assert_eq!(
        (side.reads(), side.writes(), runtime.clock.now()),
        (1, 1, begin)
    );

    assert!(!side.is_closed_by_server());
    drop(server);
    assert!(side.is_closed_by_server());
}

#[test]
#[should_panic(expected = "task test on node panicked")]
fn a_panic_in_a_task_fails_the_test() {
    let world = SteppedWorld::new();
    world.start(async { panic!("broken") });
    world.settle();
}

#[test]
#[should_panic(expected = "the future never ends")]
fn a_future_that_never_ends_fails_the_test() {
    SteppedWorld::new().run(std::future::pending::<()>());
}
