//! Tasks, timers, and what a blocked lane stops.

use std::time::Duration;

use milena_runtime::io::{AsyncReadExt, AsyncWriteExt};
use milena_runtime::sync::oneshot;
use milena_runtime::{Lane, Open, TimedOut};
use milena_types::{Instant, Timestamp};

use super::{Seam, on_both};
use crate::common::pair;

/// How long a test waits for something that must not happen.
const BRIEFLY: Duration = Duration::from_millis(50);

#[test]
fn a_waiting_task_can_be_aborted() {
    on_both(|Seam { runtime, .. }| async move {
        for lane in [Lane::Data, Lane::Control] {
            let task = runtime.spawn(lane, "waits forever", std::future::pending());
            task.abort();
            assert!(!task.join().await);
        }
    });
}

#[test]
fn waits_follow_the_clock() {
    on_both(|Seam { runtime, .. }| async move {
        let span = Duration::from_millis(20);
        let began = runtime.clock.now();
        runtime.sleep(span).await;
        assert!(runtime.clock.now().since(began) >= span, "never too early");
        runtime.sleep_until(began).await;

        let never = runtime.sleep_until(Instant(u64::MAX));
        assert_eq!(runtime.timeout(span, never).await, Err(TimedOut));
        assert_eq!(runtime.timeout(Duration::MAX, async { 7 }).await, Ok(7));

        assert!(
            runtime.clock.wall() > Timestamp(1_700_000_000_000),
            "the wall clock counts milliseconds"
        );
    });
}

#[test]
fn a_blocked_data_lane_stops_neither_the_sockets_nor_the_files_of_the_control_lane() {
    on_both(|seam| async move {
        let runtime = &seam.runtime;
        let unblock = seam.block_data_lane().await;
        let (sender, mut has_run) = oneshot::channel();
        runtime.spawn(Lane::Data, "waits", async { sender.send(()).unwrap() });

        let disk = runtime.storage.mount(&seam.directory).await.unwrap();
        let file = disk.open("f", Open::New).await.unwrap();
        file.write_at(0, &["x".into()]).await.unwrap();
        disk.sync(&file).await.unwrap();

        let (mut ours, mut theirs) = pair(runtime).await;
        ours.write.send_file(&*file, 0, 1).await.unwrap();
        assert_eq!(theirs.read.read_u8().await.unwrap(), b'x');

        assert_eq!(runtime.timeout(BRIEFLY, &mut has_run).await, Err(TimedOut));
        unblock();
        has_run.await.unwrap();
    });
}

#[test]
fn a_socket_belongs_to_the_lane_that_opened_it() {
    on_both(|seam| async move {
        let runtime = &seam.runtime;
        let mut own_listener = runtime.network.listen("127.0.0.1", 0).await.unwrap();
        let own_port = own_listener.local_addr().port();

        let (sender, opened) = oneshot::channel();
        let network = runtime.network.clone();
        runtime.spawn(Lane::Data, "opens", async move {
            let listener = network.listen("127.0.0.1", 0).await.unwrap();
            let connection = network.connect("127.0.0.1", own_port).await.unwrap();
            let _ = sender.send((listener, connection));
        });
        let (mut listener, mut connection) = opened.await.unwrap();
        let mut peer = own_listener.accept().await.unwrap();

        let unblock = seam.block_data_lane().await;
        let port = listener.local_addr().port();
        let _client = runtime.network.connect("127.0.0.1", port).await.unwrap();
        peer.write.write_u8(7).await.unwrap();
        assert!(runtime.timeout(BRIEFLY, listener.accept()).await.is_err());
        assert!(
            runtime
                .timeout(BRIEFLY, connection.read.read_u8())
                .await
                .is_err()
        );

        unblock();
        listener.accept().await.unwrap();
        assert_eq!(connection.read.read_u8().await.unwrap(), 7);
    });
}
