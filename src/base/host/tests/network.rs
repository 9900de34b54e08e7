//! Tests of TCP connections on the loopback interface.

use std::io::IoSlice;
use std::pin::Pin;

use bytes::Bytes;
use milena_runtime::io::{AsyncReadExt, AsyncWrite, AsyncWriteExt, ErrorKind};
use milena_runtime::sync::oneshot;
use milena_runtime::{Lane, Open, ReadHalf, Runtime};

use crate::common::{TempDir, host, pair, pattern};

/// Reads to the end, slowly up to `slow_until` bytes, so that the sender's socket fills up.
async fn read_slowly(mut from: Box<dyn ReadHalf>, runtime: Runtime, slow_until: usize) -> Vec<u8> {
    let mut got = Vec::new();
    let mut chunk = vec![0; 100_000];
    loop {
        let read = from.read(&mut chunk).await.unwrap();
        if read == 0 {
            return got;
        }

        got.extend_from_slice(&chunk[..read]);
        if got.len() < slow_until {
            runtime.sleep(std::time::Duration::from_millis(2)).await;
        }
    }
}

fn slow_reader(
    runtime: &Runtime,
    from: Box<dyn ReadHalf>,
    slow_until: usize,
) -> oneshot::Receiver<Vec<u8>> {
    let (sender, receiver) = oneshot::channel();
    let on = runtime.clone();
    runtime.spawn(Lane::Control, "slow reader", async move {
        let _ = sender.send(read_slowly(from, on, slow_until).await);
    });
    receiver
}

#[test]
fn host_names_and_all_interfaces_can_be_listened_on() {
    let host = host();
    let network = host.runtime().network;
    host.block_on(async {
        for (at, from) in [
            ("localhost", "localhost"),
            ("", "127.0.0.1"),
            ("0.0.0.0", "localhost"),
        ] {
            let mut listener = network.listen(at, 0).await.unwrap();
            let port = listener.local_addr().port();
            assert_ne!(port, 0);
            let ours = network.connect(from, port).await.unwrap();
            let theirs = listener.accept().await.unwrap();
            assert!(theirs.peer.is_ipv4() || theirs.peer.ip().to_canonical().is_loopback());
            assert_eq!(
                ours.local, theirs.peer,
                "an IPv4 client has an IPv4 address"
            );
        }
    });
}

#[test]
fn a_port_has_one_listener_and_is_free_after_it_is_dropped() {
    let host = host();
    let network = host.runtime().network;
    host.block_on(async {
        let mut listener = network.listen("127.0.0.1", 0).await.unwrap();
        let port = listener.local_addr().port();
        let error = network.listen("127.0.0.1", port).await.err().unwrap();
        assert_eq!(error.kind(), ErrorKind::AddrInUse);
        assert!(
            error.to_string().contains(&format!("127.0.0.1:{port}")),
            "{error}"
        );

        // the server closes first, so that its port stays in TIME_WAIT
        let mut ours = network.connect("127.0.0.1", port).await.unwrap();
        drop(listener.accept().await.unwrap());
        assert_eq!(ours.read.read(&mut [0; 8]).await.unwrap(), 0);
        drop((ours, listener));
        network.listen("127.0.0.1", port).await.unwrap();
    });
}

#[test]
fn a_refused_connection_error_has_the_address() {
    let host = host();
    let network = host.runtime().network;
    host.block_on(async {
        let port = network
            .listen("127.0.0.1", 0)
            .await
            .unwrap()
            .local_addr()
            .port();
        let error = network.connect("127.0.0.1", port).await.err().unwrap();
        assert_eq!(error.kind(), ErrorKind::ConnectionRefused);
        assert!(
            error.to_string().contains(&format!("127.0.0.1:{port}")),
            "{error}"
        );
    });
}

#[test]
#[cfg(target_os = "linux")]
fn a_socket_never_connects_to_itself() {
    let host = host();
    let runtime = host.runtime();
    host.block_on(async {
        // Linux prefers even numbers for local ports
        let listener = runtime.network.listen("127.0.0.1", 0).await.unwrap();
        let port = listener.local_addr().port() & !1;
        drop(listener);

        for _ in 0..40_000 {
            let connected = runtime.network.connect("127.0.0.1", port).await;
            assert_eq!(
                connected.err().map(|error| error.kind()),
                Some(ErrorKind::ConnectionRefused)
            );
        }
    });
}

#[test]
fn short_vectored_writes_lose_no_data() {
    let host = host();
    let runtime = host.runtime();
    host.block_on(async {
        let (ours, theirs) = pair(&runtime).await;
        let body = pattern(40 << 20);
        let got = slow_reader(&runtime, theirs.read, 4 << 20);
        let mut write = ours.write;
        assert!(write.is_write_vectored());

        let mut at = 0;
        let mut short = 0;
        while at < body.len() {
            let rest = &body[at..];
            let third = rest.len() / 3;
            let slices = [
                IoSlice::new(&rest[..third]),
                IoSlice::new(&[]),
                IoSlice::new(&rest[third..]),
            ];
            let written =
                std::future::poll_fn(|cx| Pin::new(&mut *write).poll_write_vectored(cx, &slices))
                    .await
                    .unwrap();
            assert!(written > 0 && written <= rest.len());
            short += usize::from(written < rest.len());
            at += written;
        }

        assert!(short > 0, "a socket does not take 40 MiB at once");
        write.flush().await.unwrap();
        drop((write, ours.read));
        assert!(got.await.unwrap() == body);
    });
}

#[test]
fn cached_and_uncached_file_ranges_are_sent_correctly_to_a_slow_reader() {
    let dir = TempDir::new();
    let host = host();
    let runtime = host.runtime();
    host.block_on(async {
        let disk = runtime.storage.mount(&dir.at("data")).await.unwrap();
        let file = disk.open("big", Open::New).await.unwrap();
        let body = pattern(12_000_000);
        file.write_at(0, &[Bytes::from(body.clone())])
            .await
            .unwrap();
        disk.sync(&file).await.unwrap();

        #[cfg(target_os = "linux")]
        rustix::fs::fadvise(
            file.fd().unwrap(),
            5_000_000,
            None,
            rustix::fs::Advice::DontNeed,
        )
        .unwrap();

        let (ours, theirs) = pair(&runtime).await;
        let got = slow_reader(&runtime, theirs.read, 4_000_000);
        let mut write = ours.write;
        write.write_all(b"head").await.unwrap();
        write
            .send_file(&*file, 1_000, body.len() - 2_000)
            .await
            .unwrap();
        write.send_file(&*file, 0, 0).await.unwrap();
        write.write_all(b"tail").await.unwrap();

        let short = write
            .send_file(&*file, body.len() as u64 - 10, 20)
            .await
            .unwrap_err();
        assert_eq!(short.kind(), ErrorKind::UnexpectedEof);
        drop((write, ours.read));

        let want = [
            b"head",
            &body[1_000..body.len() - 1_000],
            b"tail",
            &body[body.len() - 10..],
        ]
        .concat();
        assert!(got.await.unwrap() == want);
    });
}
