//! Java's stores and the schemes that encrypt keys. `tests/data/keytool/make` says what each store
//! holds.

use milena_config::{Secret, TlsSettings};
use proptest::prelude::*;
use proptest::sample::Index;
use proptest::test_runner::RngSeed;

use super::{KEYTOOL, LOCALHOST, assert_refused, in_world};
use crate::der::{OCTET_STRING, Value};
use crate::error::StoreError;
use crate::stores::{Store, jks, pbe, pfx};

const PASSWORDS: &str = "keystore.password=changeit; key.password=keys-secret";

fn fixture(name: &str) -> Vec<u8> {
    std::fs::read(format!("{KEYTOOL}/{name}")).unwrap()
}

fn key_store(bytes: &[u8], of_store: Option<&str>, of_key: Option<&str>) -> Result<Store, String> {
    let settings = TlsSettings {
        keystore_location: Some("store".into()),
        keystore_password: of_store.map(Secret::new),
        key_password: of_key.map(Secret::new),
        ..TlsSettings::default()
    };
    Store::of_keys(&settings, bytes).map_err(|error| error.to_string())
}

#[test]
fn stores_of_keytool_serve_under_any_type() {
    in_world(async |world| {
        for name in ["company.jks", "company.jceks", "legacy.p12"] {
            let keys =
                format!("keystore.location={KEYTOOL}/{name}; keystore.type=PKCS12; {PASSWORDS}");
            let trust = format!("truststore.location={KEYTOOL}/trust.jks");
            let acceptor = world
                .acceptor(&format!("{keys}; {trust}; client.auth=required"))
                .await
                .unwrap();

            let client = format!("{keys}; {trust}; truststore.password=changeit");
            assert_eq!(
                world
                    .server_name(&acceptor, &client, "localhost")
                    .await
                    .as_deref(),
                Ok("CN=localhost")
            );
        }
    });
}

#[test]
fn a_jks_key_store_is_a_trust_store_for_its_own_certificate_but_not_for_its_ca() {
    in_world(async |world| {
        let acceptor = world
            .acceptor(&format!(
                "keystore.location={KEYTOOL}/ec.jks; keystore.password=changeit"
            ))
            .await;
        let trust = format!("truststore.location={KEYTOOL}/ec.jks");
        assert_eq!(
            world
                .server_name(&acceptor.unwrap(), &trust, "localhost")
                .await
                .as_deref(),
            Ok("CN=localhost")
        );

        let trusted = Store::of_trust(&world.settings(""), &fixture("company.jceks"))
            .unwrap()
            .certificates;
        let own = key_store(&fixture("company.jceks"), None, Some("keys-secret"))
            .unwrap()
            .certificates;
        assert_eq!((own.len(), trusted.as_slice()), (2, &own[..1]));
    });
}

#[test]
fn a_store_that_cannot_be_read_names_the_cause() {
    let refusal = |bytes: &[u8], of_store, of_key| key_store(bytes, of_store, of_key).map(drop);
    let right = Some("changeit");

    for name in ["company.jks", "company.jceks"] {
        let mut bytes = fixture(name);
        assert_refused(
            refusal(&bytes, Some("wrong"), Some("keys-secret")),
            "decrypted with ssl.keystore.password",
        );
        assert_refused(
            refusal(&bytes, right, Some("wrong")),
            "cannot be decrypted with ssl.key.password",
        );
        assert_refused(refusal(&bytes, right, None), "set ssl.key.password");
        assert_refused(
            refusal(&bytes[..bytes.len() - 1], right, None),
            "is damaged or cut off",
        );
        assert_refused(
            refusal(&[&bytes[..8], &[0, 1, 0, 0]].concat(), right, None),
            "more than 10000 entries",
        );

        // in the first alias
        bytes[18] ^= 1;
        assert_refused(refusal(&bytes, right, Some("keys-secret")), "or is damaged");
    }

    assert_refused(
        refusal(&fixture("secret.jceks"), right, None),
        "has a secret key",
    );
    assert_refused(
        refusal(&fixture("ec.p12")[..500], right, None),
        "is damaged or cut off",
    );

    assert_refused(
        refusal(
            String::from_utf8_lossy(&fixture("ec.jks")).as_bytes(),
            right,
            None,
        ),
        "took it for text",
    );

    assert_refused(refusal(b"\xFF\xFE-\0-\0", None, None), "UTF-16");
}

#[test]
fn keys_are_decrypted_with_every_scheme_of_java() {
    in_world(async |world| {
        let bytes = |name| std::fs::read(world.path(name)).unwrap();
        let plain = key_store(&bytes("server.key"), None, None).unwrap().keys;
        let source = "-provider legacy -provider default -passout pass:hunter2 -out encrypted";

        for scheme in [
            "PBE-MD5-DES",
            "PBE-SHA1-3DES",
            "PBE-SHA1-RC2-40",
            "PBE-SHA1-RC2-128",
            "PBE-SHA1-RC4-40",
            "PBE-SHA1-RC4-128",
            "aes-128-cbc",
            "des-ede3-cbc",
        ] {
            let version = if scheme.starts_with("PBE") {
                "-v1"
            } else {
                "-v2"
            };

            for command in [
                format!("pkcs8 -topk8 -in server.key {version} {scheme}"),
                format!(
                    "pkcs12 -export -in server.pem -keypbe {scheme} -certpbe {scheme} -macalg sha512"
                ),
            ] {
                world.openssl(&format!("{command} {source}"), &[]);
                assert_eq!(
                    key_store(&bytes("encrypted"), None, Some("hunter2"))
                        .unwrap()
                        .keys,
                    plain,
                    "{command}"
                );

                let wrong = key_store(&bytes("encrypted"), None, Some("hunter3"));
                assert_refused(wrong.map(drop), "cannot be decrypted with ssl.key.password");
            }
        }

        world.openssl(
            &format!("pkcs8 -topk8 -in server.key -v1 PBE-SHA1-2DES {source}"),
            &[],
        );
        let unsupported = key_store(&bytes("encrypted"), None, Some("hunter2"));
        assert_refused(
            unsupported.map(drop),
            "the scheme 1.2.840.113549.1.12.1.4, which is not supported",
        );
    });
}

#[test]
fn pkcs12_is_read_with_any_combination_of_passwords() {
    in_world(async |world| {
        for (options, of_store, of_key) in [
            ("-passout pass:", None, None),
            (
                "-passout pass: -keypbe PBE-SHA1-3DES -certpbe PBE-SHA1-3DES",
                None,
                None,
            ),
            ("-passout pass:pässword -nomaciter", Some("pässword"), None),
            (
                "-passout pass:key -nomac -certpbe NONE",
                Some("store"),
                Some("key"),
            ),
            ("-passout pass:store -keypbe NONE", Some("store"), None),
        ] {
            world.openssl(
                &format!("pkcs12 -export -in server.pem -out store {options}"),
                &[],
            );

            let store = key_store(
                &std::fs::read(world.path("store")).unwrap(),
                of_store,
                of_key,
            )
            .unwrap();
            assert_eq!(
                (store.keys.len(), store.certificates.len()),
                (1, 1),
                "{options}"
            );
        }
    });
}

/// `value` as Bouncy Castle writes it: without lengths, and with long strings in pieces.
fn to_ber(value: Value<'_>) -> Vec<u8> {
    let parts: Vec<Vec<u8>> = match value.parts() {
        Some(parts) => parts.into_iter().map(to_ber).collect(),
        None if value.tag == OCTET_STRING && value.content.len() > 100 => value
            .content
            .chunks(100)
            .map(|piece| crate::der::value(OCTET_STRING, &[piece]))
            .collect(),
        None => return value.encoded.to_vec(),
    };
    [vec![value.tag | 0x20, 0x80], parts.concat(), vec![0, 0]].concat()
}

#[test]
fn pkcs12_is_read_in_ber() {
    let der = fixture("legacy.p12");
    let ber = to_ber(Value::first(&der).unwrap());
    let [der, ber] = [der, ber].map(|bytes| key_store(&bytes, Some("changeit"), None).unwrap());
    assert_eq!((der.keys, der.certificates), (ber.keys, ber.certificates));
}

#[test]
fn a_trust_store_may_be_one_certificate_in_der() {
    in_world(async |world| {
        world.openssl("x509 -in ca.crt -outform DER -out ca.cer", &[]);
        assert_eq!(
            world.client_name("server", "ca.cer").await.as_deref(),
            Ok("CN=server")
        );
    });
}

#[test]
fn a_client_with_several_keys_shows_the_one_whose_ca_the_server_trusts() {
    in_world(async |world| {
        world.issue("other", "/CN=other", "other", "basicConstraints=CA:TRUE");
        world.issue("bob", "/CN=bob", "other", LOCALHOST);
        world.join("both.pem", &["bob.pem", "server.pem"]);
        assert_eq!(
            world.client_name("both", "ca.crt").await.as_deref(),
            Ok("CN=server")
        );
        assert_eq!(
            world.client_name("both", "other.crt").await.as_deref(),
            Ok("CN=bob")
        );
    });
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn jks_notices_every_change_and_every_cut(at: Index, change in 1..=255_u8) {
        let mut bytes = fixture("company.jks");
        let at = at.index(bytes.len());
        prop_assert_eq!(jks::entries(&bytes[..at], None), Err(StoreError::Damaged));

        bytes[at] ^= change;
        prop_assert!(jks::entries(&bytes, Some("changeit")).is_err());
        // without the checksum, the change reaches the keys
        for entry in jks::entries(&bytes, None).unwrap_or_default() {
            if let jks::Entry::Key { encrypted, .. } = entry {
                prop_assert!(pbe::decrypt_key(encrypted, "wrong").is_err());
            }
        }
    }

    #[test]
    fn random_bytes_are_no_jks(version in 1..=2_u8, kind in 1..=3_u8, rest in prop::collection::vec(0..4_u8, 0..80)) {
        let bytes = [&[0xFE, 0xED, 0xFE, 0xED, 0, 0, 0, version, 0, 0, 0, 1, 0, 0, 0, kind], rest.as_slice()].concat();
        prop_assert!(jks::entries(&bytes, Some("changeit")).is_err());
    }

    #[test]
    fn pkcs12_that_is_cut_or_random_is_refused(at: Index, rest in prop::collection::vec(any::<u8>(), 0..80)) {
        let bytes = to_ber(Value::first(&fixture("legacy.p12")).unwrap());
        let start = &bytes[..at.index(bytes.len())];
        prop_assert!(pfx::bags(start, None).is_err());
        prop_assert!(pfx::bags(&[&start[..start.len().min(60)], &rest].concat(), Some("changeit")).is_err());
    }
}
