//! Which threads a stalled disk blocks.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use milena_runtime::{BoxFuture, Lane, Open, select};
use milena_types::Timestamp;
use milena_world::run;

const SECOND: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, PartialEq)]
enum Call {
    WriteOnLane,
    WriteOnOwnThread,
    SendFile,
}

#[test]
fn a_stalled_disk_blocks_the_thread_that_makes_the_call_in_the_host() {
    assert_eq!(who_runs(Call::WriteOnLane), ["caller", "data", "control"]);
    assert_eq!(who_runs(Call::WriteOnOwnThread), ["data", "control"]);
    assert_eq!(who_runs(Call::SendFile), ["control"]);
}

#[test]
fn a_stalled_disk_does_not_even_answer_questions() {
    let result = run(0, SECOND * 60, |world| async move {
        let node = world.node("a");
        node.let_calls_block();
        node.boot_idle();
        let runtime = node.runtime().unwrap();
        let disk = runtime.storage.mount("d").await.unwrap();
        let file = disk.open("f", Open::New).await.unwrap();

        let calls: [BoxFuture<bool>; 6] = [
            Box::pin(async { runtime.storage.peek("d").await.is_ok() }),
            Box::pin(async { disk.space().await.is_ok() }),
            Box::pin(async { disk.file_system().await.is_none() }),
            Box::pin(async { file.len().await.is_ok() }),
            Box::pin(async { file.modified().await.is_ok() }),
            Box::pin(async { file.set_modified(Timestamp(0)).await.is_ok() }),
        ];
        for (index, mut call) in calls.into_iter().enumerate() {
            node.disk("d").stall();
            assert!(runtime.timeout(SECOND, &mut call).await.is_err(), "{index}");
            node.disk("d").unstall();
            assert!(call.await, "{index}");
        }
    });
    result.expect();
}

/// Who goes on while `call` waits for a stalled disk: the calling task, and each lane.
fn who_runs(call: Call) -> Vec<&'static str> {
    let result = run(0, SECOND * 60, move |world| async move {
        let node = world.node("a");
        node.let_calls_block();
        node.boot_idle();
        let runtime = node.runtime().unwrap();
        node.disk("d").write_durable("f", b"x");
        let disk = runtime.storage.mount("d").await.unwrap();
        let file = disk.open("f", Open::Write).await.unwrap();
        let _listener = runtime.network.listen("a", 1).await.unwrap();
        let mut connection = runtime.network.connect("a", 1).await.unwrap();

        let caller_has_run = Arc::new(AtomicBool::new(false));
        let has_run = caller_has_run.clone();
        let timer = runtime.sleep(SECOND);
        let caller = Box::pin(async move {
            let pieces = ["y".into()];
            let mut calling: BoxFuture<_> = match call {
                Call::SendFile => Box::pin(connection.write.send_file(&*file, 0, 1)),
                _ => file.write_at(0, &pieces),
            };
            select! {
                () = timer => has_run.store(true, Ordering::Relaxed),
                _ = &mut calling => panic!("the disk is stalled"),
            }
            calling.await.unwrap();
        });

        node.disk("d").stall();
        let caller = match call {
            Call::WriteOnOwnThread => runtime.tasks.spawn_for_syncs("caller", caller),
            _ => runtime.spawn(Lane::Data, "caller", caller),
        };
        world.sleep(SECOND * 2).await;

        let mut running = Vec::new();
        if caller_has_run.load(Ordering::Relaxed) {
            running.push("caller");
        }
        for (name, lane) in [("data", Lane::Data), ("control", Lane::Control)] {
            let task = runtime.spawn(lane, name, async {});
            if runtime.timeout(SECOND, task.join()).await.is_ok() {
                running.push(name);
            }
        }

        node.disk("d").unstall();
        assert!(caller.join().await);
        running
    });
    result.expect()
}
