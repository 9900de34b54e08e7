//! The formats of stores, their mistakes, and changes while a server runs.

use std::time::Duration;

use milena_config::{Secret, TlsSettings};
use proptest::prelude::*;
use rustls::pki_types::UnixTime;

use super::{KEYTOOL, LOCALHOST, assert_refused, in_world};
use crate::stores::Store;
use crate::{TlsAcceptor, keys};

const TRUST: &str = "truststore.location=ca.crt";

#[test]
fn stores_of_openssl_are_read_by_their_content() {
    in_world(async |world| {
        let export = "pkcs12 -export -in server.crt -inkey server.key -certfile ca.crt -passout pass:hunter2 -out";
        world.openssl(export, &["new.jks"]);

        world.openssl(
            export,
            &[
                "old.p12",
                "-keypbe",
                "PBE-SHA1-3DES",
                "-certpbe",
                "PBE-SHA1-3DES",
                "-macalg",
                "sha1",
            ],
        );

        for (name, scheme) in [("aes", "-v2 aes-256-cbc"), ("des", "-v1 PBE-SHA1-3DES")] {
            world.openssl(
                &format!(
                    "pkcs8 -topk8 -in server.key {scheme} -passout pass:hunter2 -out {name}.key"
                ),
                &[],
            );
            world.join(name, &["ca.crt", "server.crt", &format!("{name}.key")]);
        }

        for (name, key) in [
            ("new.jks", "keystore"),
            ("old.p12", "keystore"),
            ("aes", "key"),
            ("des", "key"),
        ] {
            let with = async |password| {
                world
                    .acceptor(&format!(
                        "keystore.location={name}; {key}.password={password}"
                    ))
                    .await
            };

            let acceptor = with("hunter2").await.unwrap();
            assert_eq!(
                world
                    .server_name(&acceptor, TRUST, "localhost")
                    .await
                    .as_deref(),
                Ok("CN=server")
            );

            assert_refused(
                with("hunter3").await,
                &format!("cannot be decrypted with ssl.{key}.password"),
            );
            assert_refused(
                with("").await,
                &format!("is encrypted: set ssl.{key}.password"),
            );
        }

        let inline = |name| Some(Secret::new(world.read(name).replace('\n', " ")));
        let settings = TlsSettings {
            keystore_key: inline("server.key"),
            keystore_certificate_chain: inline("server.crt"),
            truststore_certificates: inline("ca.crt"),
            ..TlsSettings::default()
        };
        TlsAcceptor::load_between_nodes(&world.runtime, settings)
            .await
            .unwrap();
    });
}

#[test]
fn stores_of_keytool_are_read() {
    in_world(async |world| {
        let store =
            |name| format!("keystore.location={KEYTOOL}/{name}; keystore.password=changeit");
        let trust =
            format!("truststore.location={KEYTOOL}/trust.p12; truststore.password=changeit");

        for name in ["rsa.p12", "ec.p12"] {
            let acceptor = world.acceptor(&store(name)).await.unwrap();
            assert_eq!(
                world
                    .server_name(&acceptor, &trust, "localhost")
                    .await
                    .as_deref(),
                Ok("CN=localhost")
            );
        }

        assert_refused(
            world.acceptor(&store("trust.p12")).await,
            "has no private key",
        );
    });
}

#[test]
fn mistakes_are_found_before_the_first_connection() {
    in_world(async |world| {
        world.join("mixed", &["ca.key", "server.crt"]);
        world.openssl(
            "req -x509 -newkey rsa:1024 -nodes -subj /CN=a -keyout weak.key -out weak.crt",
            &[],
        );
        world.join("weak", &["weak.key", "weak.crt"]);

        for (settings, reason) in [
            ("missing", "ssl.keystore.location: cannot open"),
            ("extensions", "neither PEM nor PKCS12"),
            ("server.key", "has no certificate"),
            ("mixed", "does not belong to its certificate"),
            ("weak", "RSA with 2048"),
            (
                "server.pem; enabled.protocols=TLSv1.1",
                "must contain TLSv1.2 or TLSv1.3",
            ),
            ("server.pem; enabled.protocols=TLS1.3", "has `TLS1.3`"),
            (
                "server.pem; cipher.suites=TLS_RSA_WITH_AES_128_CBC_SHA",
                "Remove the setting, or add one that the other side has too: TLS_AES_",
            ),
            ("server.pem; principal.mapping.rules=RULE:a", "rule 1"),
        ] {
            assert_refused(
                world
                    .acceptor(&format!("keystore.location={settings}"))
                    .await,
                reason,
            );
        }

        let distrusted =
            world.settings("keystore.location=server.pem; truststore.location=weak.crt");
        let between_nodes = TlsAcceptor::load_between_nodes(&world.runtime, distrusted).await;
        assert_refused(
            between_nodes.map_err(|error| error.to_string()),
            "would not accept each other",
        );
    });
}

#[test]
fn an_expired_certificate_stops_only_the_clients_of_its_listener() {
    in_world(async |world| {
        world.issue("old", "/CN=old", "ca", LOCALHOST);
        world.sign("old", "ca", LOCALHOST, "-days -1");
        let expired = "keystore.location=old.pem; truststore.location=ca.crt";
        let trust = "truststore.location=ca.crt";

        let acceptor = world.acceptor(expired).await.unwrap();
        assert_refused(
            world.server_name(&acceptor, trust, "localhost").await,
            "CN=old expired on",
        );

        let stricter = world.settings(&format!("{expired}; client.auth=required"));
        acceptor.check(stricter).await.unwrap();

        world.issue("renewed", "/CN=old", "ca", LOCALHOST);
        acceptor
            .reconfigure(world.settings("keystore.location=renewed.pem"))
            .await;
        world
            .server_name(&acceptor, trust, "localhost")
            .await
            .unwrap();

        let going_back = acceptor.check(world.settings(expired)).await;
        let between_nodes =
            TlsAcceptor::load_between_nodes(&world.runtime, world.settings(expired)).await;
        for verdict in [going_back, between_nodes.map(drop)] {
            assert_refused(
                verdict.map_err(|error| error.to_string()),
                "CN=old expired on",
            );
        }
    });
}

#[test]
fn versions_and_suites_are_restricted() {
    in_world(async |world| {
        let suite = "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256";
        for (server, client, is_accepted) in [
            (
                "enabled.protocols=TLSv1.3",
                "enabled.protocols=TLSv1.2",
                false,
            ),
            ("enabled.protocols=TLSv1.1,TLSv1.2", "", true),
            (
                "cipher.suites=TLS_AES_128_GCM_SHA256",
                "cipher.suites=TLS_AES_256_GCM_SHA384",
                false,
            ),
            (
                &format!("cipher.suites=TLS_RSA_WITH_AES_128_CBC_SHA,{suite}"),
                "",
                true,
            ),
        ] {
            let acceptor = world
                .acceptor(&format!("keystore.location=server.pem; {server}"))
                .await
                .unwrap();
            let seen = world
                .server_name(&acceptor, &format!("{TRUST}; {client}"), "localhost")
                .await;
            assert_eq!(seen.is_ok(), is_accepted, "{server}: {seen:?}");
        }
    });
}

#[test]
fn a_changed_store_is_used_unless_it_is_bad() {
    in_world(async |world| {
        world.join("store", &["server.pem"]);
        let acceptor = world.acceptor("keystore.location=store").await.unwrap();
        let serves = async |name: &str| {
            world
                .server_name(
                    &acceptor,
                    &format!("truststore.location={name}.crt"),
                    "localhost",
                )
                .await
                .is_ok()
        };
        world.issue("next", "/CN=server", "ca", LOCALHOST);
        world.join("store", &["next.key"]);
        world.runtime.sleep(Duration::from_secs(1)).await;
        assert!(serves("server").await && !serves("next").await);
        world.join("store", &["next.pem"]);
        world.runtime.sleep(Duration::from_secs(1)).await;
        assert!(serves("next").await && !serves("server").await);

        world.issue("renamed", "/CN=renamed", "ca", LOCALHOST);
        world.issue("moved", "/CN=server", "ca", "subjectAltName=DNS:elsewhere");
        for (name, reason) in [
            ("renamed", "ssl.allow.dn.changes"),
            ("moved", "ssl.allow.san.changes"),
        ] {
            let settings = world.settings(&format!("keystore.location={name}.pem"));
            assert_refused(
                acceptor
                    .check(settings.clone())
                    .await
                    .map_err(|error| error.to_string()),
                reason,
            );

            acceptor.reconfigure(settings).await;
            assert!(serves("next").await);
        }
        acceptor
            .reconfigure(world.settings("keystore.location=renamed.pem; allow.dn.changes=true"))
            .await;
        assert!(serves("renamed").await);
    });
}

#[test]
fn a_secret_is_read_again_when_kubernetes_swaps_its_link() {
    use std::os::unix::fs::symlink;

    in_world(async |world| {
        let publish = |name: &str| {
            std::fs::create_dir_all(world.path(&format!("secret/{name}"))).unwrap();
            for kind in ["key", "crt"] {
                world.join(
                    &format!("secret/{name}/tls.{kind}"),
                    &[&format!("{name}.{kind}")],
                );
            }
            symlink(name, world.path("secret/..new")).unwrap();
            std::fs::rename(world.path("secret/..new"), world.path("secret/..data")).unwrap();
        };
        publish("server");
        symlink("..data/tls.key", world.path("secret/tls.key")).unwrap();
        symlink("..data/tls.crt", world.path("secret/tls.crt")).unwrap();

        let acceptor = world.acceptor("keystore.location=secret").await.unwrap();
        let serves = async |name: &str| {
            let trust = format!("truststore.location={name}.crt");
            world
                .server_name(&acceptor, &trust, "localhost")
                .await
                .is_ok()
        };
        assert!(serves("server").await);

        world.issue("next", "/CN=server", "ca", LOCALHOST);
        publish("next");
        world.runtime.sleep(Duration::from_secs(1)).await;
        assert!(serves("next").await && !serves("server").await);
    });
}

proptest! {
    #[test]
    fn arbitrary_bytes_are_no_key_store(bytes in prop::collection::vec(any::<u8>(), 0..60), label in "(ENCRYPTED |EC )?") {
        use base64::Engine;
        let section = |label: &str| {
            format!("-----BEGIN {label}-----{}-----END ", base64::engine::general_purpose::STANDARD.encode(&bytes))
        };
        let pem = section(&format!("{label}PRIVATE KEY")) + &section("CERTIFICATE");
        let settings = TlsSettings {
            keystore_location: Some("store".into()),
            keystore_password: Some(Secret::new("a")),
            ..TlsSettings::default()
        };
        for bytes in [bytes.as_slice(), pem.as_bytes()] {
            let now = UnixTime::since_unix_epoch(Duration::ZERO);
            prop_assert!(Store::of_keys(&settings, bytes).and_then(|store| keys::certified_keys(&store, now)).is_err());
        }
    }
}
