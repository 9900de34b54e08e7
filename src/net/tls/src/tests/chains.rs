//! Chains of company CAs. Unless a test says otherwise, Java 17 gives the same verdicts.

use std::sync::Arc;

use rustls::pki_types::{CertificateDer, UnixTime};
use x509_parser::asn1_rs::FromDer;
use x509_parser::x509::X509Name;

use super::{LOCALHOST, World, assert_refused, in_world};
use crate::configs::all_of_ring;
use crate::der::{self, OBJECT_ID, SEQUENCE};
use crate::stores::Store;
use crate::x509::certificate::Purpose;
use crate::x509::chain::Source;
use crate::x509::names::{self, CanonicalName};
use crate::x509::trust::Trust;

const CA: &str = "basicConstraints=critical,CA:TRUE";
const ACCEPTED: &str = "";

/// The further extensions of a CA below the root, those of a client `/O=Shop/CN=ann` below it, and
/// why it is refused.
#[rustfmt::skip]
const BELOW_ONE_CA: &[(&str, &str, &str)] = &[
    ("certificatePolicies=critical,anyPolicy", "", ACCEPTED),
    ("certificatePolicies=critical,1.2.3", "certificatePolicies=critical,1.2.4", ACCEPTED),
    ("inhibitAnyPolicy=critical,0", "", ACCEPTED),
    ("extendedKeyUsage=anyExtendedKeyUsage", "extendedKeyUsage=clientAuth", ACCEPTED),
    ("extendedKeyUsage=critical,serverAuth", "extendedKeyUsage=anyExtendedKeyUsage", ACCEPTED),
    ("1.2.3=ASN1:NULL", "1.2.3=ASN1:NULL", ACCEPTED),
    ("1.2.3=critical,ASN1:NULL", "", "CN=issuing has the critical extension 1.2.3"),
    ("", "1.2.3=critical,ASN1:NULL", "O=Shop has the critical extension 1.2.3"),
    ("keyUsage=critical,cRLSign", "", "CN=issuing has signed another, but lacks keyCertSign"),
    ("", "keyUsage=keyEncipherment", "lacks digitalSignature"),
    ("", "nsCertType=server", "lacks client in its nsCertType"),
    ("", "nsCertType=client\nkeyUsage=critical,digitalSignature", ACCEPTED),
    ("certificatePolicies=critical,@p\n[p]\npolicyIdentifier=1.2.3\nCPS.1=http://a.example", "", "with qualifiers"),
    ("certificatePolicies=@p\n[p]\npolicyIdentifier=1.2.3\nCPS.1=http://a.example", "", ACCEPTED),

    ("policyConstraints=critical,requireExplicitPolicy:0\ncertificatePolicies=1.2.3", "certificatePolicies=1.2.3", ACCEPTED),
    ("policyConstraints=critical,requireExplicitPolicy:0\ncertificatePolicies=1.2.3", "certificatePolicies=anyPolicy", ACCEPTED),
    ("policyConstraints=critical,requireExplicitPolicy:0\ncertificatePolicies=anyPolicy", "certificatePolicies=1.2.4", ACCEPTED),
    ("policyConstraints=critical,requireExplicitPolicy:0\ncertificatePolicies=1.2.3", "certificatePolicies=1.2.4", "none of the certificatePolicies"),
    ("policyConstraints=requireExplicitPolicy:1\ncertificatePolicies=1.2.3", "", "none of the certificatePolicies"),
    ("policyConstraints=critical,requireExplicitPolicy:2", "", ACCEPTED),
    ("policyConstraints=requireExplicitPolicy:0\ncertificatePolicies=1.2.3\ninhibitAnyPolicy=critical,0", "certificatePolicies=anyPolicy", "none of the certificatePolicies"),
    ("policyConstraints=requireExplicitPolicy:0\ncertificatePolicies=1.2.3\ninhibitAnyPolicy=0", "certificatePolicies=anyPolicy", ACCEPTED),
    ("policyConstraints=requireExplicitPolicy:0\ncertificatePolicies=1.2.3\npolicyMappings=critical,1.2.3:1.2.4", "certificatePolicies=1.2.4", ACCEPTED),
    ("policyConstraints=requireExplicitPolicy:0\ncertificatePolicies=1.2.3\npolicyMappings=critical,1.2.3:1.2.4", "certificatePolicies=1.2.3", "none of the certificatePolicies"),
    ("certificatePolicies=1.2.3\npolicyMappings=1.2.3:anyPolicy", "", "anyPolicy in its policyMappings"),

    ("nameConstraints=critical,permitted;DNS:a.example", "subjectAltName=DNS:B.A.example,IP:10.0.0.1", ACCEPTED),
    ("nameConstraints=critical,permitted;DNS:a.example", "subjectAltName=DNS:a.example,DNS:ba.example", "host name ba.example outside"),
    ("nameConstraints=critical,permitted;DNS:a.example", "", "host name ann outside the nameConstraints of CN=issuing"),
    ("nameConstraints=critical,permitted;DNS:.a.example", "subjectAltName=DNS:*.a.example", ACCEPTED),
    ("nameConstraints=critical,permitted;DNS:.a.example", "subjectAltName=DNS:a.example", "outside"),
    ("nameConstraints=critical,excluded;DNS:b.a.example", "", ACCEPTED),
    ("nameConstraints=excluded;DNS:b.a.example", "subjectAltName=DNS:c.b.a.example", "outside"),
    // earlier updates of Java 17 accept this one
    ("nameConstraints=excluded;DNS:b.a.example", "subjectAltName=DNS:*.a.example", "outside"),
    ("nameConstraints=critical,permitted;IP:10.0.0.0/255.0.0.0", "subjectAltName=IP:10.1.2.3", ACCEPTED),
    ("nameConstraints=critical,permitted;IP:10.0.0.0/255.0.0.0", "subjectAltName=IP:11.1.2.3", "IP address outside"),
    ("nameConstraints=critical,permitted;IP:10.0.0.0/255.0.0.0", "subjectAltName=IP:::1", "IP address outside"),
    ("nameConstraints=critical,permitted;email:a.example", "subjectAltName=email:ann@a.example", ACCEPTED),
    ("nameConstraints=critical,permitted;email:a.example", "subjectAltName=email:ann@b.a.example", "email address"),
    ("nameConstraints=critical,permitted;URI:a.example", "subjectAltName=URI:spiffe://a.example/ann", ACCEPTED),
    ("nameConstraints=critical,permitted;URI:a.example", "subjectAltName=URI:spiffe://a.example@b.example/", "URI with the host b.example"),
    ("nameConstraints=critical,permitted;dirName:d\n[d]\nO=SHOP", "", ACCEPTED),
    ("nameConstraints=critical,permitted;dirName:d\n[d]\nO=Bank", "", "distinguished name outside"),
    ("nameConstraints=critical,excluded;dirName:d\n[d]\nO=Shop", "", "distinguished name outside"),
    ("nameConstraints=critical,permitted;otherName:1.2.3;UTF8:a", "subjectAltName=otherName:1.2.3;UTF8:b", "otherName"),

    // Malformed names get the verdict of RFC 5280, which is in part stricter than Java.
    ("nameConstraints=critical,permitted;URI:.a.example", "subjectAltName=URI:urn:other:b.a.example", "URI without a host name"),
    ("nameConstraints=critical,permitted;URI:.a.example", "subjectAltName=URI:urn:other://b.a.example", "URI without a host name"),
    ("nameConstraints=critical,permitted;URI:.a.example", "subjectAltName=URI:b.a.example", "URI without a host name"),
    ("nameConstraints=critical,permitted;URI:.a.example", "subjectAltName=URI:spiffe://x@y@b.a.example/", "URI without a host name"),
    ("nameConstraints=critical,excluded;URI:.a.example", "subjectAltName=URI:urn:other", "URI without a host name"),
    ("nameConstraints=critical,excluded;URI:.a.example", "subjectAltName=URI:spiffe://b.%61.example/", "URI without a host name"),
    ("nameConstraints=critical,permitted;URI:.a.example", "subjectAltName=URI:https://ann@b.a.example:8/", ACCEPTED),
    ("nameConstraints=critical,permitted;email:a.example", "subjectAltName=URI:urn:other", ACCEPTED),
    ("nameConstraints=critical,excluded;URI:.a.example", "subjectAltName=URI:spiffe://10.0.0.1/", "URI without a host name"),
    ("nameConstraints=critical,excluded;email:a.example", "subjectAltName=email:a.example", "email address"),
    ("nameConstraints=critical,permitted;DNS:a.example", "subjectAltName=DNS:b.example/.a.example", "outside"),
];

impl World {
    fn certificates(&self, names: &[&str]) -> Vec<CertificateDer<'static>> {
        let text: String = names
            .iter()
            .map(|name| self.read(&format!("{name}.crt")))
            .collect();
        Store::of_trust(&self.settings(""), text.as_bytes())
            .unwrap()
            .certificates
    }

    /// The verdict on a client that sends `chain`, without a connection.
    fn verdict(&self, chain: &[&str], trusted: &[&str]) -> Result<(), String> {
        self.verdict_with(Source::Settings, chain, trusted)
    }

    fn verdict_with(&self, source: Source, chain: &[&str], trusted: &[&str]) -> Result<(), String> {
        let chain = self.certificates(chain);
        let trust = Trust::new(self.certificates(trusted), source, &Arc::new(all_of_ring()));
        let verdict = trust.verify(&chain[0], &chain[1..], Purpose::Client, UnixTime::now());
        verdict.map(drop).map_err(|error| error.to_string())
    }

    /// A root `NAME.crt` with a key that `openssl req -newkey` makes from `key`.
    fn root_with_key(&self, name: &str, key: &str) {
        self.openssl(
            &format!(
                "req -x509 -nodes -subj /CN={name} -keyout {name}.key -out {name}.crt -newkey {key}"
            ),
            &[],
        );
    }
}

#[test]
fn extensions_get_the_verdict_of_java() {
    in_world(async |world| {
        world.issue("issuing", "/CN=issuing", "ca", CA);
        world.issue("ann", "/O=Shop/CN=ann", "issuing", "");

        for (of_ca, of_client, reason) in BELOW_ONE_CA {
            world.sign("issuing", "ca", &format!("{CA}\n{of_ca}"), "-days 2");
            world.sign("ann", "issuing", of_client, "-days 2");

            match world.verdict(&["ann", "issuing"], &["ca"]) {
                Ok(()) => assert_eq!(*reason, ACCEPTED, "{of_ca} / {of_client}"),
                Err(error) => {
                    assert!(
                        *reason != ACCEPTED && error.contains(reason),
                        "{of_ca} / {of_client}: {error}"
                    )
                }
            }
        }
    });
}

#[test]
fn a_client_below_a_company_ca_connects() {
    in_world(async |world| {
        let extensions = "keyUsage=critical,keyCertSign\ncertificatePolicies=critical,anyPolicy\n\
                          inhibitAnyPolicy=critical,0\nextendedKeyUsage=anyExtendedKeyUsage";
        world.issue(
            "issuing",
            "/CN=issuing",
            "ca",
            &format!("{CA}\n{extensions}"),
        );
        world.issue("ann", "/CN=ann", "issuing", "extendedKeyUsage=clientAuth");
        world.join("ann.pem", &["ann.key", "ann.crt", "issuing.crt"]);
        assert_eq!(
            world.client_name("ann", "ca.crt").await.as_deref(),
            Ok("CN=ann")
        );
    });
}

#[test]
fn a_ca_can_forbid_mappings_below_it() {
    in_world(async |world| {
        let policy = format!("{CA}\ncertificatePolicies=1.2.3");
        world.issue("upper", "/CN=upper", "ca", CA);
        world.issue(
            "lower",
            "/CN=lower",
            "upper",
            &format!("{policy}\npolicyMappings=1.2.3:1.2.4"),
        );
        world.issue("ann", "/CN=ann", "lower", "certificatePolicies=1.2.4");

        for (skipped, is_accepted) in [(0, false), (1, true)] {
            let constraints =
                format!("policyConstraints=requireExplicitPolicy:0,inhibitPolicyMapping:{skipped}");
            world.sign(
                "upper",
                "ca",
                &format!("{policy}\n{constraints}"),
                "-days 2",
            );
            assert_eq!(
                world.verdict(&["ann", "lower", "upper"], &["ca"]).is_ok(),
                is_accepted
            );
        }
    });
}

#[test]
fn a_chain_is_found_in_any_order_and_past_dead_ends() {
    in_world(async |world| {
        world.issue("root", "/CN=root", "root", "");
        world.issue("upper", "/CN=upper", "root", CA);
        world.issue("lower", "/CN=lower", "upper", CA);
        world.issue("ann", "/CN=ann", "lower", LOCALHOST);
        assert_eq!(
            world.verdict(&["ann", "root", "server", "upper", "lower"], &["root"]),
            Ok(())
        );
        assert_eq!(world.verdict(&["ann"], &["lower"]), Ok(()));
        assert_refused(
            world.verdict(&["ann", "lower"], &["root"]),
            "CN=lower is issued by CN=upper, which does not lead",
        );

        // the same CA once expired, and once below another root
        for (name, issuer, options) in [
            ("expired", "root", "-days -1"),
            ("crossed", "ca", "-days 2"),
        ] {
            world.join(&format!("{name}.csr"), &["upper.csr"]);
            world.join(&format!("{name}.key"), &["upper.key"]);
            world.sign(name, issuer, CA, options);
        }
        assert_eq!(
            world.verdict(&["ann", "expired", "crossed", "upper", "lower"], &["root"]),
            Ok(())
        );
        assert_refused(
            world.verdict(&["ann", "crossed", "expired", "lower"], &["root"]),
            "CN=upper expired on",
        );
    });
}

#[test]
fn the_name_of_an_issuer_may_be_written_in_another_way() {
    in_world(async |world| {
        world.issue("old", "/CN=Company CA", "old", CA);
        world.issue("ann", "/CN=ann", "old", LOCALHOST);
        world.openssl(
            "req -x509 -key old.key -out renewed.crt -subj",
            &["/CN=company  ca"],
        );
        assert_eq!(world.verdict(&["ann"], &["renewed"]), Ok(()));
    });
}

#[test]
fn cas_that_all_sign_each_other_end_the_search() {
    in_world(async |world| {
        world.issue("loop", "/CN=loop", "loop", CA);
        world.issue("ann", "/CN=ann", "loop", LOCALHOST);

        let copies: Vec<String> = (0..10).map(|index| format!("loop-{index}")).collect();
        for copy in &copies {
            world.sign("loop", "loop", CA, "-days 2");
            world.join(&format!("{copy}.crt"), &["loop.crt"]);
        }

        let chain: Vec<&str> = ["ann"]
            .into_iter()
            .chain(copies.iter().map(String::as_str))
            .collect();
        assert_refused(
            world.verdict(&chain, &["ca"]),
            "within 100 checks of signatures",
        );
    });
}

#[test]
fn a_key_on_p_521_signs_handshakes_and_certificates() {
    const P521: &str = "ec -pkeyopt ec_paramgen_curve:P-521";
    in_world(async |world| {
        world.root_with_key("root", P521);
        world.openssl(
            &format!("req -nodes -subj /CN=ann -keyout ann.key -out ann.csr -newkey {P521}"),
            &[],
        );
        world.sign("ann", "root", LOCALHOST, "-sha512");

        let as_client = world.client_name("ann", "root.crt").await;
        assert_eq!(as_client.as_deref(), Ok("CN=ann"));

        let acceptor = world.acceptor("keystore.location=ann.pem").await.unwrap();
        for version in ["TLSv1.2", "TLSv1.3"] {
            let settings = format!("truststore.location=root.crt; enabled.protocols={version}");
            let as_server = world.server_name(&acceptor, &settings, "localhost").await;
            assert_eq!(as_server.as_deref(), Ok("CN=ann"));
        }

        // The CA has the same name as before, and another key.
        world.root_with_key("root", P521);
        assert!(world.verdict(&["ann"], &["root"]).is_err());

        world.join("mixed.pem", &["root.key", "ann.crt"]);
        assert_refused(
            world.acceptor("keystore.location=mixed.pem").await,
            "does not belong to its certificate",
        );
    });
}

/// Java accepts all of these, but SHA-1 not below its own CAs.
#[test]
fn a_signature_is_checked_or_its_algorithm_is_named() {
    in_world(async |world| {
        for (name, key) in [
            ("rsa", "rsa:2048"),
            ("short", "rsa:1024"),
            ("p384", "ec -pkeyopt ec_paramgen_curve:P-384"),
            ("p521", "ec -pkeyopt ec_paramgen_curve:P-521"),
            ("ed25519", "ed25519"),
        ] {
            world.root_with_key(name, key);
        }
        world.issue("ann", "/CN=ann", "ca", LOCALHOST);

        for (root, options, reason) in [
            ("rsa", "-sha512", ACCEPTED),
            (
                "rsa",
                "-sha384 -sigopt rsa_padding_mode:pss -sigopt rsa_pss_saltlen:digest",
                ACCEPTED,
            ),
            ("p384", "-sha256", ACCEPTED),
            ("ed25519", "", ACCEPTED),
            (
                "rsa",
                "-sigopt rsa_padding_mode:pss -sigopt rsa_pss_saltlen:20",
                "RSASSA-PSS with other parameters",
            ),
            ("ca", "-sha512", "unsupported algorithm: ECDSA with SHA-512"),
            ("p521", "-sha256", ACCEPTED),
            ("p521", "-sha384", ACCEPTED),
            ("p521", "-sha512", ACCEPTED),
            ("short", "", "not supported: RSA with 1024 bits"),
            ("rsa", "-sha1", ACCEPTED),
        ] {
            world.sign("ann", root, LOCALHOST, options);
            match reason {
                ACCEPTED => {
                    assert_eq!(world.verdict(&["ann"], &[root]), Ok(()), "{root} {options}")
                }
                _ => assert_refused(world.verdict(&["ann"], &[root]), reason),
            }
        }

        assert_eq!(
            world.client_name("ann", "rsa.crt").await.as_deref(),
            Ok("CN=ann")
        );
        assert_refused(
            world.verdict_with(Source::System, &["ann"], &["rsa"]),
            "is signed with SHA-1",
        );
        world.sign("ann", "rsa", LOCALHOST, "-md5");
        assert_refused(world.client_name("ann", "rsa.crt").await, "RSA with MD5");
        assert_refused(
            world.verdict(&["short"], &["short"]),
            "unsupported kind of key: RSA with 1024 bits",
        );
    });
}

/// Java accepts all of these.
#[test]
fn below_the_cas_of_the_system_a_ca_keeps_its_extended_key_usage() {
    in_world(async |world| {
        world.issue("issuing", "/CN=issuing", "ca", CA);
        world.issue("ann", "/CN=ann", "issuing", "extendedKeyUsage=clientAuth");
        let verdict = |usage: &str| {
            world.sign(
                "issuing",
                "ca",
                &format!("{CA}\nextendedKeyUsage={usage}"),
                "-days 2",
            );
            world.verdict_with(Source::System, &["ann", "issuing"], &["ca"])
        };

        assert_eq!(verdict("clientAuth"), Ok(()));
        assert_eq!(verdict("anyExtendedKeyUsage"), Ok(()));
        assert_refused(verdict("emailProtection"), "CN=issuing lacks clientAuth");
    });
}

#[test]
fn each_link_must_be_a_ca_that_the_one_above_has_signed() {
    in_world(async |world| {
        world.issue("issuing", "/CN=issuing", "ca", CA);
        world.issue("ann", "/CN=ann", "issuing", LOCALHOST);
        // without extensions, it has version 1
        for extensions in ["", "basicConstraints=CA:FALSE", "keyUsage=keyCertSign"] {
            world.sign("issuing", "ca", extensions, "-days 2");
            assert_refused(
                world.verdict(&["ann", "issuing"], &["ca"]),
                "CN=issuing has signed another, but lacks",
            );
        }

        world.issue("impostor", "/CN=ca", "impostor", CA);
        world.sign("issuing", "impostor", CA, "-days 2");
        assert_refused(
            world.verdict(&["ann", "issuing", "impostor", "ca"], &["ca"]),
            "CN=issuing is not signed by the key that CN=ca has",
        );

        // the name of its issuer does not make a leaf a root of version 1
        world.issue("namesake", "/CN=ca", "ca", "");
        world.sign("ann", "namesake", LOCALHOST, "-days 2");
        assert_refused(
            world.verdict(&["ann", "namesake"], &["ca"]),
            "lacks basicConstraints=CA:TRUE",
        );
    });
}

#[test]
fn names_that_give_the_same_principal_are_the_same_for_name_constraints() {
    const SET: u8 = 0x31;
    const UTF8_STRING: u8 = 0x0C;
    let read = |id: &[u8]| {
        let attribute = der::value(
            SEQUENCE,
            &[
                &der::value(OBJECT_ID, &[id]),
                &der::value(UTF8_STRING, &[b"Bank"]),
            ],
        );
        let encoded = der::value(SEQUENCE, &[&der::value(SET, &[&attribute])]);
        let (_, name) = X509Name::from_der(&encoded).unwrap();
        assert_eq!(names::rfc2253(&name), "O=Bank");
        CanonicalName::new(&name)
    };

    // 2.5.4.10, and the same with a leading zero in its last number
    assert_eq!(read(&[0x55, 4, 10]), read(&[0x55, 4, 0x80, 10]));
}

/// Java ignores the constraints of a CA in the trust store.
#[test]
fn a_trusted_ca_keeps_its_name_constraints() {
    in_world(async |world| {
        world.issue(
            "root",
            "/CN=root",
            "root",
            &format!("{CA}\nnameConstraints=critical,permitted;DNS:a.example"),
        );
        world.issue("ann", "/CN=ann", "root", "extendedKeyUsage=clientAuth");
        assert_eq!(world.verdict(&["ann"], &["root"]), Ok(()));
        world.sign("ann", "root", LOCALHOST, "-days 2");
        assert_refused(
            world.verdict(&["ann"], &["root"]),
            "localhost outside the nameConstraints of CN=root",
        );
    });
}

#[test]
fn no_changed_byte_leaves_a_chain_valid() {
    in_world(async |world| {
        let extensions = "nameConstraints=permitted;DNS:localhost\ncertificatePolicies=1.2.3";
        world.issue(
            "issuing",
            "/CN=issuing",
            "ca",
            &format!("{CA}\n{extensions}"),
        );
        world.issue("ann", "/CN=ann", "issuing", LOCALHOST);
        let [ann, issuing] = world.certificates(&["ann", "issuing"]).try_into().unwrap();
        let trust = Trust::new(
            world.certificates(&["ca"]),
            Source::Settings,
            &Arc::new(all_of_ring()),
        );
        let is_valid = |issuing: Vec<u8>| {
            trust
                .verify(&ann, &[issuing.into()], Purpose::Client, UnixTime::now())
                .is_ok()
        };

        assert!(is_valid(issuing.to_vec()));
        let signed = der::Value::first(&issuing).unwrap().parts().unwrap()[0]
            .encoded
            .len();
        // the outer sequence starts with four bytes
        for index in 4..4 + signed {
            let mut changed = issuing.to_vec();
            changed[index] ^= 1;
            assert!(!is_valid(changed), "{index}");
        }
    });
}

#[test]
fn an_empty_subject_needs_a_critical_alternative_name() {
    in_world(async |world| {
        for extensions in [
            "",
            "basicConstraints=CA:FALSE",
            "subjectAltName=DNS:a.example",
        ] {
            world.issue("nameless", "/", "ca", extensions);
            for trusted in ["ca", "nameless"] {
                assert_refused(
                    world.verdict(&["nameless"], &[trusted]),
                    "critical subjectAltName",
                );
            }
        }

        let named = format!("{CA}\nsubjectAltName=critical,DNS:a.example");
        world.issue("named", "/", "ca", &named);
        assert_eq!(world.verdict(&["named"], &["ca"]), Ok(()));

        world.issue("ann", "/CN=ann", "named", "");
        assert_refused(world.verdict(&["ann", "named"], &["ca"]), "names no issuer");
    });
}

#[test]
fn a_revocation_list_in_the_trust_store_is_applied() {
    in_world(async |world| {
        world.issue("issuing", "/CN=issuing", "ca", CA);
        for name in ["ann", "bob"] {
            world.issue(name, &format!("/CN={name}"), "issuing", "");
            let store = format!("{name}.pem");
            world.join(&store, &[&store, "issuing.crt"]);
        }
        let revoke = |name: &str, issuer: &str| {
            std::fs::write(world.path("index"), "").unwrap();
            std::fs::write(world.path("config"), "[own]\ndatabase=index").unwrap();
            let ca = format!(
                "ca -config config -name own -md sha256 -cert {issuer}.crt -keyfile {issuer}.key"
            );
            world.openssl(&format!("{ca} -revoke {name}.crt"), &[]);
            world.openssl(&format!("{ca} -gencrl -crldays 1 -out list"), &[]);
        };

        revoke("ann", "issuing");
        for trusted in ["ca.crt", "ann.crt"] {
            world.join("trust", &["ca.crt", trusted, "list"]);
            assert_refused(world.client_name("ann", "trust").await, "CN=ann is revoked");
            assert_eq!(world.client_name("bob", "trust").await.unwrap(), "CN=bob");
        }

        revoke("issuing", "ca");
        for trusted in ["ca.crt", "issuing.crt"] {
            world.join("trust", &[trusted, "list"]);
            assert_refused(
                world.client_name("bob", "trust").await,
                "CN=issuing is revoked",
            );
        }

        // The same serial number means another certificate in the list of another CA.
        revoke("ann", "ca");
        world.join("trust", &["ca.crt", "list"]);
        assert_eq!(world.client_name("ann", "trust").await.unwrap(), "CN=ann");

        let damaged = "-----BEGIN X509 CRL-----\nAQID\n-----END X509 CRL-----";
        std::fs::write(world.path("list"), damaged).unwrap();
        world.join("trust", &["ca.crt", "list"]);
        assert_refused(
            world.client_name("bob", "trust").await,
            "list that cannot be parsed",
        );
    });
}

#[test]
fn a_renewal_that_clients_would_refuse_changes_nothing() {
    in_world(async |world| {
        world.issue("issuing", "/CN=issuing", "ca", CA);
        for (name, extensions, days) in [
            ("expired", CA, "-days -1"),
            ("no-ca", "basicConstraints=CA:FALSE", "-days 2"),
            ("valid", CA, "-days 2"),
        ] {
            world.sign("issuing", "ca", extensions, days);
            world.join(name, &["issuing.crt"]);
        }
        world.issue("node", "/CN=node", "issuing", LOCALHOST);
        let of_client = format!("{LOCALHOST}\nextendedKeyUsage=clientAuth");
        world.issue("client", "/CN=node", "issuing", &of_client);

        world.join("first", &["node.pem", "valid"]);
        let acceptor = world.acceptor("keystore.location=first").await.unwrap();
        let renew = async |parts: &[&str]| {
            world.join("next", parts);
            let verdict = acceptor
                .check(world.settings("keystore.location=next"))
                .await;
            verdict.map_err(|error| error.to_string())
        };

        assert_eq!(renew(&["node.pem", "expired", "valid"]).await, Ok(()));
        assert_refused(renew(&["node.pem"]).await, "CN=issuing is missing");
        assert_refused(renew(&["node.pem", "no-ca"]).await, "CA:TRUE");
        assert_refused(renew(&["client.pem", "valid"]).await, "lacks serverAuth");
        assert_refused(renew(&["node.pem", "expired"]).await, "CN=issuing expired");

        acceptor
            .reconfigure(world.settings("keystore.location=next"))
            .await;
        let served = world.server_name(&acceptor, "truststore.location=ca.crt", "localhost");
        assert_eq!(served.await.unwrap(), "CN=node");

        // A start accepts that store, and reports it as expired.
        let started = world.acceptor("keystore.location=next").await.unwrap();
        let expiry = started.expiry().await.keystore.unwrap();
        assert!(expiry.unsigned_abs() < UnixTime::now().as_secs());
    });
}
