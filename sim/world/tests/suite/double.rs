//! Runs each seed twice: runs without outside state are equal, and each way for such state to get
//! in is detected. Those that madsim prevents are tested as well, so that a change is
//! noticed.
//!
//! | state | how it gets in | double run |
//! | --- | --- | --- |
//! | a real clock | a system call or the vDSO without libc: `rustix`, `quanta`, inline assembly | detects it |
//! | a map's order, keyed by a counter of the process | any library with its own hasher | detects it |
//! | a map's order, keyed by the kernel | `getrandom` as a system call without libc | detects it |
//! | `tokio::sync::watch` with several receivers | tokio's own thread-local randomness | detects it |
//! | the identity of a thread | each run has a new thread: anything that remembers threads | detects it |
//! | std's `Instant`, `SystemTime`, `HashMap` | libc's `clock_gettime` and `getrandom`, which madsim overrides |
//! prevented |
//!
//! A double run cannot detect what madsim prevents. Clippy's lists and the walls between crates
//! keep it out of nodes.

use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use milena_runtime::Lane;
use milena_world::{Salt, World, double_run};

use crate::idle_node;

const LIMIT: Duration = Duration::from_secs(600);

/// Whether two runs of `plant` differ.
fn is_detected<F, Fut>(plant: F) -> bool
where
    F: Fn(World) -> Fut + Clone + Send + 'static,
    Fut: Future<Output = ()> + 'static,
{
    match double_run(42, LIMIT, plant) {
        Ok(result) => {
            assert_eq!(result.failure, None);
            false
        }
        Err(divergence) => {
            assert!(
                divergence.difference.is_some(),
                "the first different event is found: {divergence}"
            );
            true
        }
    }
}

/// Spawns one task for each of `order`, so that the order is part of the trace.
async fn act_on(world: &World, order: Vec<u64>) {
    let node = idle_node(world, "n");
    for number in order {
        world.note("act", number);
    }

    node.run(|runtime| async move { runtime.sleep(Duration::from_millis(1)).await })
        .await;
}

#[test]
#[cfg(target_os = "linux")]
fn a_planted_real_clock_is_detected() {
    // std's Instant and SystemTime use libc, which madsim overrides; rustix calls the kernel
    // directly
    assert!(is_detected(|world| async move {
        let now = rustix::time::clock_gettime(rustix::time::ClockId::Monotonic);
        act_on(&world, vec![now.tv_nsec as u64]).await;
    }));
}

/// Many libraries take the key of their hasher from such a counter.
#[test]
fn a_counter_of_the_process_is_detected() {
    static KEYS: AtomicU64 = AtomicU64::new(1);

    assert!(is_detected(|world| async move {
        act_on(&world, vec![KEYS.fetch_add(1, Ordering::Relaxed)]).await;
    }));
}

#[test]
#[cfg(target_os = "linux")]
fn a_key_from_the_kernel_is_detected() {
    assert!(is_detected(|world| async move {
        let mut key = [0; 8];
        rustix::rand::getrandom(&mut key[..], rustix::rand::GetRandomFlags::empty()).unwrap();
        act_on(&world, vec![u64::from_le_bytes(key)]).await;
    }));
}

#[test]
fn a_planted_thread_id_is_detected() {
    assert!(is_detected(|world| async move {
        let id = format!("{:?}", std::thread::current().id());
        let number = id
            .bytes()
            .filter(u8::is_ascii_digit)
            .fold(0, |sum, digit| sum * 10 + u64::from(digit - b'0'));
        act_on(&world, vec![number]).await;
    }));
}

#[test]
fn a_planted_watch_with_four_receivers_is_detected() {
    assert!(is_detected(|world| async move {
        let node = idle_node(&world, "n");
        let (sender, _) = tokio::sync::watch::channel(0);
        for _ in 0..4 {
            let mut receiver = sender.subscribe();
            node.spawn(
                "watch",
                async move { while receiver.changed().await.is_ok() {} },
            );
        }
        for value in 0..40 {
            world.sleep(Duration::from_millis(3)).await;
            sender.send_replace(value);
        }
        world.sleep(Duration::from_millis(3)).await;
    }));
}

#[test]
fn state_that_madsim_controls_is_equal() {
    assert!(!is_detected(|world| async move {
        let map: HashMap<u64, ()> = (0..50).map(|number| (number, ())).collect();
        let start = std::time::Instant::now();
        act_on(&world, map.into_keys().collect()).await;
        let wall = std::time::SystemTime::UNIX_EPOCH
            .elapsed()
            .unwrap()
            .as_nanos() as u64;
        act_on(&world, vec![start.elapsed().as_nanos() as u64, wall]).await;
    }));
}

#[test]
fn signals_channels_and_locks_of_the_runtime_are_equal() {
    assert!(!is_detected(|world| async move {
        let node = idle_node(&world, "n");
        let runtime = node.runtime().unwrap();
        let signal = Arc::new(milena_runtime::Signal::new());
        let order = runtime.shared(Vec::new());
        let value = Arc::new(Mutex::new(0));
        for waiter in 0..4_u64 {
            let (signal, order, value) = (signal.clone(), order.clone(), value.clone());
            runtime.spawn(Lane::Data, "waiter", async move {
                let mut seen = 0;
                loop {
                    signal.until(|| *value.lock().unwrap() > seen).await;
                    seen = *value.lock().unwrap();
                    order.with(|order| order.push(waiter)).await;
                }
            });
        }
        for next in 1..30 {
            world.sleep(Duration::from_millis(3)).await;
            *value.lock().unwrap() = next;
            signal.raise();
        }
        world.sleep(Duration::from_millis(3)).await;
        let order = order.with_now(|order| order.clone());
        assert!(order.len() > 80, "{}", order.len());
        act_on(&world, order).await;
        world.random(Salt::Workload).next_u64();
    }));
}
