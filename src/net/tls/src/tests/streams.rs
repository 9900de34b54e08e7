//! Data on an encrypted connection.

use milena_runtime::io::{AsyncReadExt, AsyncWriteExt, ErrorKind};
use milena_runtime::{Connection, Open};

use super::{World, in_world};
use crate::{HandshakeError, TlsConnector};

/// More than the buffers of both sockets hold.
const LARGE: usize = 12 << 20;

impl World {
    async fn encrypted(&self) -> [Connection; 2] {
        let acceptor = self.acceptor("keystore.location=server.pem").await.unwrap();
        let connector = TlsConnector::new(self.settings("truststore.location=ca.crt"));
        self.handshake(&acceptor, &connector, "localhost")
            .await
            .map(Result::unwrap)
    }
}

fn pattern(len: usize) -> Vec<u8> {
    let mut bytes = (0..251).collect::<Vec<u8>>().repeat(len / 251 + 1);
    bytes.truncate(len);
    bytes
}

#[test]
fn both_sides_send_at_once_with_full_sockets() {
    in_world(async |world| {
        let mut received = Vec::new();
        let mut readers = Vec::new();
        for Connection {
            read, mut write, ..
        } in world.encrypted().await
        {
            world.spawn(async move {
                write.write_all(&pattern(LARGE)).await.unwrap();
                write.shutdown().await.unwrap();
            });
            readers.push(read);
        }

        // the second side's writer is stuck for as long as the first side is read
        for mut read in readers {
            received.clear();
            read.read_to_end(&mut received).await.unwrap();
            assert!(received == pattern(LARGE));
        }
    });
}

#[test]
fn ranges_of_files_and_small_writes_keep_their_order() {
    in_world(async |world| {
        let content = pattern(1 << 20);
        std::fs::write(world.path("log"), &content).unwrap();
        let disk = world
            .runtime
            .storage
            .attach(&world.directory, false)
            .await
            .unwrap();

        let file = disk.open("log", Open::Read).await.unwrap();
        let [mut server, mut client] = world.encrypted().await;
        let ranges = [(5, 1), (0, 1 << 20), (70_001, 300_000), (9, 16_385)];
        let sent = world.spawn(async move {
            for (offset, len) in ranges {
                server.write.write_all(b"head").await.unwrap();
                server
                    .write
                    .send_file(&*file, offset as u64, len)
                    .await
                    .unwrap();
            }

            server.write.flush().await.unwrap();
            server
                .write
                .send_file(&*file, 1 << 20, 1)
                .await
                .unwrap_err()
                .kind()
        });

        let mut received = Vec::new();
        client.read.read_to_end(&mut received).await.unwrap();
        assert!(
            received
                == ranges
                    .map(|(offset, len)| [b"head", &content[offset..][..len]].concat())
                    .concat()
        );
        assert_eq!(sent.await.unwrap(), ErrorKind::UnexpectedEof);
    });
}

#[test]
fn a_plaintext_client_gets_an_alert() {
    in_world(async |world| {
        let acceptor = world
            .acceptor("keystore.location=server.pem")
            .await
            .unwrap();
        let (server, mut client) = world.sockets().await;
        client
            .write
            .write_all(&[0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 1, 255, 255])
            .await
            .unwrap();
        assert!(matches!(
            acceptor.accept(server).await,
            Err(HandshakeError::NotTls)
        ));
        const ALERT: u8 = 21;

        assert_eq!(client.read.read_u8().await.unwrap(), ALERT);
    });
}
