//! The runtime inside an ordinary tokio application, which survives panics in its tasks.
//!
//! This is a program of its own, because a `Host` in any other test would make every panic abort
//! the process.

use std::time::Duration;

use milena_runtime::Lane;
use milena_runtime::io::{AsyncReadExt, AsyncWriteExt};
use milena_runtime::sync::oneshot;

fn application<T>(main: impl Future<Output = T>) -> T {
    tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .unwrap()
        .block_on(main)
}

#[test]
fn clients_use_the_applications_tasks_time_and_network() {
    application(async {
        let runtime = milena_host::current();
        let mut listener = runtime.network.listen("127.0.0.1", 0).await.unwrap();
        let port = listener.local_addr().port();
        let server = runtime.spawn(Lane::Control, "server", async move {
            let mut connection = listener.accept().await.unwrap();
            connection.write.write_all(b"hello").await.unwrap();
        });
        let mut connection = runtime.network.connect("127.0.0.1", port).await.unwrap();
        let mut read = Vec::new();
        connection.read.read_to_end(&mut read).await.unwrap();
        assert_eq!(read, b"hello");
        assert!(server.join().await);

        let before = runtime.clock.now();
        runtime.sleep(Duration::from_millis(5)).await;
        assert!(runtime.clock.now().since(before) >= Duration::from_millis(5));
        assert_eq!(runtime.blocking(|| 6 * 7).await, 42);
    });
}

#[test]
fn a_panic_ends_only_its_task() {
    application(async {
        let runtime = milena_host::current();
        let (sender, receiver) = oneshot::channel::<()>();
        let broken = runtime.spawn(Lane::Data, "broken", async move {
            let _sender = sender;
            panic!("this panic belongs to the test");
        });
        assert!(!broken.join().await, "the task did not end normally");
        assert!(receiver.await.is_err());

        let job = runtime.clone();
        let broken = runtime.spawn(Lane::Data, "broken", async move {
            job.blocking(|| panic!("this panic belongs to the test"))
                .await;
        });
        assert!(
            !broken.join().await,
            "the panic of the job continues in the task"
        );
    });
}
