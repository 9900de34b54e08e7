//! Tests with real sockets and files. `openssl` makes the certificates; `tests/data/keytool` has
//! Java's stores.

#![allow(
    clippy::disallowed_methods,
    reason = "the tests write their own stores"
)]

mod certificates;
mod chains;
mod formats;
mod stores;
mod streams;

use std::process::Command;

use milena_config::TlsSettings;
use milena_host::{Host, HostOptions};
use milena_runtime::io::{AsyncReadExt, AsyncWriteExt};
use milena_runtime::sync::oneshot;
use milena_runtime::{Connection, Lane, Runtime};

use crate::{HandshakeError, TlsAcceptor, TlsConnector};

const KEYTOOL: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../tests/data/keytool");
const NEW_KEY: &str = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes";
const LOCALHOST: &str = "subjectAltName=DNS:localhost";

/// A directory with the CA `ca` and the certificate `server`, which it has signed for `localhost`.
struct World {
    runtime: Runtime,
    directory: String,
}

fn in_world(test: impl AsyncFnOnce(&World)) {
    // This comes first: once there is a host, a panic aborts all tests.
    assert!(
        Command::new("openssl").arg("version").output().is_ok(),
        "missing program: openssl (Debian: apt-get install openssl)"
    );

    let host = Host::new(HostOptions::default()).unwrap();
    let runtime = host.runtime();
    let directory = format!(
        "{}/milena-tls-{:x}",
        std::env::temp_dir().display(),
        runtime.entropy.next_u64()
    );
    std::fs::create_dir_all(&directory).unwrap();

    let world = World { runtime, directory };
    world.issue("ca", "/CN=ca", "ca", "basicConstraints=critical,CA:TRUE");
    world.issue("server", "/CN=server", "ca", LOCALHOST);
    host.block_on(test(&world));
    std::fs::remove_dir_all(&world.directory).unwrap();
}

impl World {
    fn path(&self, name: &str) -> String {
        if name.starts_with('/') {
            name.to_owned()
        } else {
            format!("{}/{name}", self.directory)
        }
    }

    fn read(&self, name: &str) -> String {
        std::fs::read_to_string(self.path(name)).unwrap()
    }

    fn join(&self, name: &str, parts: &[&str]) {
        std::fs::write(
            self.path(name),
            parts.iter().map(|part| self.read(part)).collect::<String>(),
        )
        .unwrap();
    }

    fn openssl(&self, words: &str, more: &[&str]) {
        let mut command = Command::new("openssl");
        let output = command
            .args(words.split_whitespace())
            .args(more)
            .current_dir(&self.directory)
            .output()
            .unwrap();
        assert!(
            output.status.success(),
            "{words}: {}",
            String::from_utf8_lossy(&output.stderr)
        );
    }

    /// Writes `NAME.key`, `NAME.crt`, and both as `NAME.pem`. Without extensions the version is 1.
    fn issue(&self, name: &str, subject: &str, issuer: &str, extensions: &str) {
        self.openssl(
            &format!(
                "req -utf8 -multivalue-rdn {NEW_KEY} -keyout {name}.key -out {name}.csr -subj"
            ),
            &[subject],
        );
        self.sign(name, issuer, extensions, "-days 2");
    }

    fn sign(&self, name: &str, issuer: &str, extensions: &str, options: &str) {
        std::fs::write(self.path("extensions"), extensions).unwrap();
        let extensions = if extensions.is_empty() {
            ""
        } else {
            "-extfile extensions"
        };
        let signer = if issuer == name {
            format!("-signkey {name}.key")
        } else {
            format!("-CA {issuer}.crt -CAkey {issuer}.key -CAcreateserial")
        };
        self.openssl(
            &format!("x509 -req -in {name}.csr {signer} {extensions} {options} -out {name}.crt"),
            &[],
        );
        self.join(
            &format!("{name}.pem"),
            &[&format!("{name}.key"), &format!("{name}.crt")],
        );
    }

    /// `text` has pairs such as `keystore.location=server.pem`, separated by semicolons.
    fn settings(&self, text: &str) -> TlsSettings {
        let pair = |(key, value): (&str, &str)| {
            let value = if key.ends_with("location") {
                self.path(value)
            } else {
                value.to_owned()
            };
            (format!("ssl.{}", key.trim()), value)
        };

        let pairs = text
            .split(';')
            .filter_map(|pair| pair.split_once('='))
            .map(pair);
        TlsSettings::from_properties(&pairs.collect()).unwrap()
    }

    async fn acceptor(&self, settings: &str) -> Result<TlsAcceptor, String> {
        TlsAcceptor::load(&self.runtime, self.settings(settings))
            .await
            .map_err(|error| error.to_string())
    }

    async fn sockets(&self) -> (Connection, Connection) {
        let mut listener = self.runtime.network.listen("127.0.0.1", 0).await.unwrap();
        let client = self
            .runtime
            .network
            .connect("127.0.0.1", listener.local_addr().port())
            .await
            .unwrap();
        (listener.accept().await.unwrap(), client)
    }

    fn spawn<T: Send + 'static>(
        &self,
        work: impl Future<Output = T> + Send + 'static,
    ) -> oneshot::Receiver<T> {
        let (sender, receiver) = oneshot::channel();
        self.runtime.spawn(
            Lane::Data,
            "test",
            async move { drop(sender.send(work.await)) },
        );
        receiver
    }

    /// The results of the server and of the client.
    async fn handshake(
        &self,
        acceptor: &TlsAcceptor,
        connector: &TlsConnector,
        host: &str,
    ) -> [Result<Connection, HandshakeError>; 2] {
        let (server, client) = self.sockets().await;
        let acceptor = acceptor.clone();
        let accepted = self.spawn(async move { acceptor.accept(server).await });
        let connected = connector.connect(&self.runtime, client, host).await;
        [accepted.await.unwrap(), connected]
    }

    /// The name that a client with `settings` sees in the certificate of `acceptor`, or why it
    /// fails.
    async fn server_name(
        &self,
        acceptor: &TlsAcceptor,
        settings: &str,
        host: &str,
    ) -> Result<String, String> {
        let [server, client] = self
            .handshake(acceptor, &TlsConnector::new(self.settings(settings)), host)
            .await;
        let mut client = client.map_err(|error| error.to_string())?;
        let mut server = server.unwrap();
        server.write.write_u8(7).await.unwrap();
        server.write.flush().await.unwrap();
        assert_eq!(client.read.read_u8().await.unwrap(), 7);
        Ok(client.security.tls_identity.unwrap())
    }
}

#[track_caller]
fn assert_refused<T: std::fmt::Debug>(result: Result<T, String>, reason: &str) {
    let error = result.expect_err(reason);
    assert!(error.contains(reason), "expected `{reason}` in: {error}");
}
