//! Which certificates are trusted, and under which name.

use std::sync::Arc;

use milena_runtime::io::{AsyncReadExt, ErrorKind};
use rustls::pki_types::UnixTime;
use rustls::sign::CertifiedKey;
use rustls::{ClientConfig, ClientConnection};

use super::{LOCALHOST, World, assert_refused, in_world};
use crate::TlsConnector;
use crate::configs::{Parts, Peers, Side, all_of_ring};
use crate::files::Contents;
use crate::handshake::handshake;
use crate::stores::Store;
use crate::x509::certificate::Purpose;
use crate::x509::chain::Source;
use crate::x509::trust::Trust;

const CA: &str = "basicConstraints=critical,CA:TRUE";
const MUTUAL: &str = "keystore.location=server.pem; client.auth=required";

impl World {
    /// The name under which a server that trusts `trusted` accepts `NAME.pem`. Both versions of TLS
    /// must agree.
    pub(super) async fn client_name(&self, name: &str, trusted: &str) -> Result<String, String> {
        let acceptor = self
            .acceptor(&format!("{MUTUAL}; truststore.location={trusted}"))
            .await?;

        let mut results = Vec::new();
        for version in ["TLSv1.2", "TLSv1.3"] {
            let settings = format!(
                "keystore.location={name}.pem; truststore.location=ca.crt; enabled.protocols={version}"
            );
            let [server, _] = self
                .handshake(
                    &acceptor,
                    &TlsConnector::new(self.settings(&settings)),
                    "localhost",
                )
                .await;

            results.push(
                server
                    .map(|server| server.security.tls_identity.unwrap())
                    .map_err(|error| error.to_string()),
            );
        }

        assert_eq!(results[0], results[1]);
        results.remove(0)
    }
}

#[test]
fn leaves_that_java_accepts_are_accepted_if_their_chain_is_sound() {
    in_world(async |world| {
        world.issue("middle", "/CN=middle", "ca", CA);
        world.issue("impostor", "/CN=ca", "impostor", CA);
        world.issue("last", "/CN=last", "ca", &format!("{CA},pathlen:0"));
        world.issue("too-deep", "/CN=too-deep", "last", CA);
        world.issue(
            "fenced",
            "/CN=fenced",
            "ca",
            &format!("{CA}\nnameConstraints=critical,permitted;DNS:a.example"),
        );

        for extensions in ["", CA, LOCALHOST] {
            let through = async |issuers: &[&str]| {
                world.issue(
                    "leaf",
                    "/CN=leaf",
                    &issuers[0].replace(".crt", ""),
                    extensions,
                );
                world.join("leaf.pem", &[&["leaf.key", "leaf.crt"], issuers].concat());
                world.client_name("leaf", "ca.crt").await
            };

            assert_eq!(
                through(&["ca.crt"]).await.as_deref(),
                Ok("CN=leaf"),
                "{extensions}"
            );
            assert_eq!(
                through(&["middle.crt", "ca.crt"]).await.as_deref(),
                Ok("CN=leaf"),
                "{extensions}"
            );
            assert_refused(through(&["impostor.crt"]).await, "CN=leaf");
            assert_refused(through(&["server.crt"]).await, "CN=leaf");
            assert_refused(through(&["too-deep.crt", "last.crt"]).await, "CN=leaf");
            assert_refused(through(&["fenced.crt"]).await, "CN=leaf");
        }
    });
}

#[test]
fn a_trusted_leaf_vouches_only_for_itself() {
    in_world(async |world| {
        world.issue("ann", "/CN=ann", "ann", "subjectKeyIdentifier=hash");
        assert_eq!(
            world.client_name("ann", "ann.crt").await.as_deref(),
            Ok("CN=ann")
        );
        assert_refused(
            world.client_name("ann", "ca.crt").await,
            "self-signed and not in the trust store",
        );

        for extensions in ["", LOCALHOST] {
            world.issue("admin", "/CN=admin", "ann", extensions);
            assert_refused(
                world.client_name("admin", "ann.crt").await,
                "lacks basicConstraints=CA:TRUE",
            );
        }

        world.issue("bob", "/CN=bob", "ca", "");
        world.issue("admin", "/CN=admin", "bob", LOCALHOST);
        assert_refused(
            world.client_name("admin", "bob.crt").await,
            "lacks basicConstraints=CA:TRUE",
        );
    });
}

#[test]
fn refusals_name_their_cause() {
    in_world(async |world| {
        world.issue("web", "/CN=web", "ca", "extendedKeyUsage=serverAuth");
        assert_refused(world.client_name("web", "ca.crt").await, "lacks clientAuth");
        world.sign("web", "ca", LOCALHOST, "-days 2 -sha1");
        assert_refused(world.client_name("web", "ca.crt").await, "SHA-1");
        world.issue("other", "/CN=other", "other", CA);
        assert_refused(
            world.client_name("server", "other.crt").await,
            "issued by CN=ca, which does not lead",
        );

        let certificates = |name| {
            Store::of_trust(&world.settings(""), world.read(name).as_bytes())
                .unwrap()
                .certificates
        };
        let trust = Trust::new(
            certificates("ca.crt"),
            Source::Settings,
            &Arc::new(all_of_ring()),
        );
        let at = |seconds| {
            let time = UnixTime::since_unix_epoch(std::time::Duration::from_secs(seconds));
            trust
                .verify(&certificates("server.crt")[0], &[], Purpose::Client, time)
                .map(drop)
                .map_err(|error| error.to_string())
        };
        assert_refused(at(0), "is not valid before");
        assert_refused(at(1 << 33), "expired on");
    });
}

#[test]
fn a_client_needs_the_private_key_of_its_certificate() {
    in_world(async |world| {
        world.issue("ann", "/CN=ann", "ca", "");
        let acceptor = world
            .acceptor(&format!("{MUTUAL}; truststore.location=ca.crt"))
            .await
            .unwrap();

        for version in ["TLSv1.2", "TLSv1.3"] {
            let settings = world.settings(&format!("enabled.protocols={version}"));
            let parts = |name| {
                let bytes = |name| Some(world.read(name).into_bytes());
                let contents = Contents {
                    keystore: bytes(name),
                    truststore: bytes("ca.crt"),
                };

                Parts::new(
                    &settings,
                    &contents,
                    Peers::Trusted,
                    world.runtime.clock.clone(),
                )
                .unwrap()
            };
            let mut mixed = parts("ann.pem");
            let other = parts("server.pem").keys.remove(0);
            mixed.keys[0] = Arc::new(CertifiedKey::new(
                mixed.keys[0].cert.clone(),
                other.key.clone(),
            ));

            let config = Arc::new(ClientConfig::build(&settings, mixed).unwrap());
            let tls = ClientConnection::new(config, "localhost".try_into().unwrap()).unwrap();
            let (server, client) = world.sockets().await;
            let runtime = world.runtime.clone();
            let _client = world.spawn(async move { handshake(&runtime, tls.into(), client).await });

            assert_refused(
                acceptor
                    .accept(server)
                    .await
                    .map(drop)
                    .map_err(|error| error.to_string()),
                "BadSignature",
            );
        }
    });
}

#[test]
fn a_client_without_a_certificate_is_refused_only_where_one_is_required() {
    in_world(async |world| {
        let connector = TlsConnector::new(world.settings("truststore.location=ca.crt"));
        let with = async |auth| {
            let settings = format!(
                "keystore.location=server.pem; truststore.location=ca.crt; client.auth={auth}"
            );
            world
                .handshake(
                    &world.acceptor(&settings).await.unwrap(),
                    &connector,
                    "localhost",
                )
                .await
        };
        let [server, _] = with("requested").await;
        assert_eq!(server.unwrap().security.tls_identity, None);

        let [server, client] = with("required").await;
        assert_refused(
            server.map(drop).map_err(|error| error.to_string()),
            "showed no certificate",
        );
        assert_eq!(
            client.unwrap().read.read_u8().await.unwrap_err().kind(),
            ErrorKind::PermissionDenied
        );

        let acceptor = world
            .acceptor(&format!("{MUTUAL}; truststore.location=ca.crt"))
            .await
            .unwrap();
        let old = "truststore.location=ca.crt; enabled.protocols=TLSv1.2";
        assert_refused(
            world.server_name(&acceptor, old, "localhost").await,
            "(BadCertificate)",
        );
        assert_refused(
            world.acceptor(MUTUAL).await,
            "needs ssl.truststore.location",
        );

        let requested = "keystore.location=server.pem; client.auth=requested";
        let acceptor = world.acceptor(requested).await.unwrap();
        let anonymous = world.server_name(&acceptor, "truststore.location=ca.crt", "localhost");
        anonymous.await.unwrap();
    });
}

#[test]
fn host_names_are_checked_as_in_java() {
    in_world(async |world| {
        for (extensions, host, is_accepted) in [
            ("", "kafka", true),
            ("", "other", false),
            ("subjectAltName=IP:10.0.0.1", "kafka", true),
            ("subjectAltName=IP:10.0.0.1", "10.0.0.1", true),
            ("subjectAltName=IP:10.0.0.1", "10.0.0.2", false),
            ("subjectAltName=DNS:*.a.example", "b.a.example", true),
            ("subjectAltName=DNS:*.a.example", "kafka", false),
        ] {
            world.issue("named", "/CN=kafka", "ca", extensions);
            let acceptor = world.acceptor("keystore.location=named.pem").await.unwrap();
            let seen = world
                .server_name(&acceptor, "truststore.location=ca.crt", host)
                .await;
            assert_eq!(seen.is_ok(), is_accepted, "{extensions} {host}: {seen:?}");

            let unchecked = "truststore.location=ca.crt; endpoint.identification.algorithm=";
            assert_eq!(
                world
                    .server_name(&acceptor, unchecked, host)
                    .await
                    .as_deref(),
                Ok("CN=kafka")
            );
        }
    });
}

#[test]
fn the_common_name_does_not_escape_name_constraints() {
    in_world(async |world| {
        world.issue(
            "fenced",
            "/CN=fenced",
            "ca",
            &format!("{CA}\nnameConstraints=critical,permitted;DNS:a.example"),
        );

        for (extensions, host, is_accepted) in [
            ("subjectKeyIdentifier=hash", "kafka", false),
            ("subjectAltName=DNS:b.a.example", "b.a.example", true),
        ] {
            world.issue("named", "/CN=kafka", "fenced", extensions);
            world.join("chain", &["named.pem", "fenced.crt"]);

            for (store, trusted) in [("chain", "ca.crt"), ("named.pem", "fenced.crt")] {
                let acceptor = world
                    .acceptor(&format!("keystore.location={store}"))
                    .await
                    .unwrap();
                let seen = world
                    .server_name(&acceptor, &format!("truststore.location={trusted}"), host)
                    .await;
                assert_eq!(
                    seen.is_ok(),
                    is_accepted,
                    "{extensions} {trusted}: {seen:?}"
                );
            }
        }
    });
}

#[test]
fn pinned_and_unchecked_connectors_need_no_trust_store() {
    in_world(async |world| {
        let acceptor = world
            .acceptor("keystore.location=server.pem")
            .await
            .unwrap();

        for (connector, is_accepted) in [
            (
                TlsConnector::pinned(world.settings("keystore.location=server.pem")),
                true,
            ),
            (
                TlsConnector::pinned(world.settings("keystore.location=ca.pem")),
                false,
            ),
            (TlsConnector::trusting_any(world.settings("")), true),
            (TlsConnector::default(), false),
        ] {
            let [_, client] = world.handshake(&acceptor, &connector, "localhost").await;
            assert_eq!(client.is_ok(), is_accepted);
        }
    });
}

/// `tests/proofs/security/test_tls.py` compares these with Apache Kafka.
#[test]
fn distinguished_names_are_written_as_in_java() {
    in_world(async |world| {
        for (subject, expected) in [
            (
                "/C=DE/ST=By/L=M/O=A, Inc./OU=x=y/CN=Jörg",
                r"CN=Jörg,OU=x\=y,O=A\, Inc.,L=M,ST=By,C=DE",
            ),
            (
                "/DC=org/CN=a+UID=bb/emailAddress=a@b",
                "1.2.840.113549.1.9.1=#1603614062,CN=a+UID=bb,DC=org",
            ),
            ("/CN= #a b;\"<> ", r#"CN=\ \#a b\;\"\<\>\ "#),
        ] {
            world.issue("named", subject, "ca", "");
            assert_eq!(
                world.client_name("named", "ca.crt").await.as_deref(),
                Ok(expected)
            );
        }
    });
}
