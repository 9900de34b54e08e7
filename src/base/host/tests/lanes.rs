//! Tests of the host's lanes, jobs and entropy.

use std::collections::BTreeSet;
use std::sync::mpsc;
use std::time::Duration;

use milena_host::{Host, HostOptions};
use milena_runtime::Lane;
use milena_runtime::sync::oneshot;

use crate::common::host;

fn thread_name() -> String {
    std::thread::current().name().unwrap_or_default().to_owned()
}

#[test]
fn each_lane_runs_its_tasks_on_its_own_threads() {
    let host = host();
    let runtime = host.runtime();
    host.block_on(async {
        for (lane, thread) in [
            (Lane::Data, "milena-data"),
            (Lane::Control, "milena-control"),
        ] {
            let (sender, receiver) = oneshot::channel();
            let inner = runtime.clone();
            let task = runtime.spawn(lane, "reports its thread", async move {
                inner.sleep(Duration::from_millis(1)).await;
                let _ = sender.send(thread_name());
            });
            assert_eq!(receiver.await.unwrap(), thread);
            assert!(task.join().await);
        }
    });
}

#[test]
fn the_control_lane_runs_while_every_data_thread_is_blocked() {
    let host = Host::new(HostOptions {
        data_threads: Some(1),
    })
    .unwrap();
    let runtime = host.runtime();
    let (release, stuck) = mpsc::channel::<()>();
    let (began, beginning) = mpsc::channel::<()>();
    let stuck_task = runtime.spawn(Lane::Data, "stuck", async move {
        began.send(()).unwrap();
        stuck.recv().unwrap();
    });
    beginning.recv().unwrap();

    let inner = runtime.clone();
    runtime.spawn(Lane::Control, "unblocks it", async move {
        inner.sleep(Duration::from_millis(1)).await;
        assert_eq!(
            inner.blocking(thread_name).await,
            "milena-control-job",
            "it has its own blocking threads"
        );
        release.send(()).unwrap();
    });

    assert!(host.block_on(stuck_task.join()));
}

#[test]
fn blocking_jobs_run_off_the_lanes_and_return_their_result() {
    let host = host();
    let runtime = host.runtime();
    host.block_on(async {
        let here = std::thread::current().id();
        let (there, sum) = runtime
            .blocking(|| (std::thread::current().id(), (1..=10).sum::<u32>()))
            .await;
        assert_ne!(here, there);
        assert_eq!(sum, 55);
    });
}

#[test]
fn entropy_does_not_repeat() {
    let runtime = host().runtime();
    let drawn: BTreeSet<u64> = (0..1000).map(|_| runtime.entropy.next_u64()).collect();
    assert_eq!(drawn.len(), 1000);
}

#[test]
fn the_usage_has_what_the_system_tells() {
    let usage = host().usage_reader().read();
    assert!(usage.cpu_time.is_some());
    assert!(usage.open_descriptors >= Some(3));
    assert_eq!(usage.threads.is_none(), crate::common::is_portable());
}
