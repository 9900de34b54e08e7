//! Connections.

use std::sync::Arc;

use milena_runtime::io::{AsyncReadExt, AsyncWriteExt, ErrorKind};
use milena_runtime::sync::{Notify, oneshot};
use milena_runtime::{Connection, ConnectionSecurity, Lane, Listener};

use super::{Seam, on_both};
use crate::common::pair;

#[test]
fn both_sides_know_each_others_address() {
    on_both(|Seam { runtime, .. }| async move {
        let (mut ours, mut theirs) = pair(&runtime).await;
        assert_eq!(ours.local, theirs.peer);
        assert_eq!(ours.peer, theirs.local);
        assert_eq!(ours.security, ConnectionSecurity::PLAINTEXT);
        ours.write.write_all(b"ping").await.unwrap();

        let mut bytes = [0; 4];
        theirs.read.read_exact(&mut bytes).await.unwrap();
        theirs.write.write_all(b"pong").await.unwrap();
        ours.read.read_exact(&mut bytes).await.unwrap();
        assert_eq!(&bytes, b"pong");
    });
}

#[test]
fn an_abort_resets_the_connection_while_the_other_half_exists() {
    on_both(|Seam { runtime, .. }| async move {
        let (ours, mut theirs) = pair(&runtime).await;
        let Connection {
            mut read,
            mut write,
            ..
        } = ours;
        let began = Arc::new(Notify::new());
        let (sender, ended) = oneshot::channel();
        let begins = began.clone();
        runtime.spawn(Lane::Data, "reader of an aborted connection", async move {
            begins.notify_one();
            let _ = sender.send(read.read(&mut [0; 8]).await);
        });
        began.notified().await;
        write.abort();
        assert_eq!(
            theirs.read.read(&mut [0; 8]).await.unwrap_err().kind(),
            ErrorKind::ConnectionReset
        );

        // the local reader does not wait forever, and writes fail
        assert!(!matches!(ended.await.unwrap(), Ok(1..)));
        assert!(write.write_all(b"x").await.is_err());
        write.abort();
    });
}

#[test]
fn dropping_both_halves_closes_normally_and_shutdown_closes_one_direction() {
    on_both(|Seam { runtime, .. }| async move {
        let (mut ours, mut theirs) = pair(&runtime).await;
        ours.write.write_all(b"last").await.unwrap();
        ours.write.shutdown().await.unwrap();
        let mut all = Vec::new();
        theirs.read.read_to_end(&mut all).await.unwrap();
        assert_eq!(all, b"last");
        theirs.write.write_all(b"still").await.unwrap();
        drop(theirs);
        all.clear();
        ours.read.read_to_end(&mut all).await.unwrap();
        assert_eq!(all, b"still");
    });
}

#[test]
fn waiting_for_a_connection_can_be_cancelled() {
    on_both(|Seam { runtime, .. }| async move {
        let mut listener: Box<dyn Listener> = runtime.network.listen("127.0.0.1", 0).await.unwrap();
        let brief = std::time::Duration::from_millis(5);
        assert!(runtime.timeout(brief, listener.accept()).await.is_err());
        let ours = runtime
            .network
            .connect("127.0.0.1", listener.local_addr().port())
            .await
            .unwrap();
        assert_eq!(
            listener.accept().await.unwrap().peer,
            ours.local,
            "a later accept works"
        );
    });
}
