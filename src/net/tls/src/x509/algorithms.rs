//! The kinds of public keys, and the identifiers and names of signature algorithms.

use x509_parser::public_key::PublicKey;
use x509_parser::x509::SubjectPublicKeyInfo;

use crate::der::dotted;
use crate::x509::names;

pub(crate) const RSA_WITH_SHA1: &str = "1.2.840.113549.1.1.5";
pub(crate) const RSA_WITH_SHA256: &str = "1.2.840.113549.1.1.11";
pub(crate) const RSA_WITH_SHA384: &str = "1.2.840.113549.1.1.12";
pub(crate) const RSA_WITH_SHA512: &str = "1.2.840.113549.1.1.13";
pub(crate) const RSA_PSS: &str = "1.2.840.113549.1.1.10";
pub(crate) const ECDSA_WITH_SHA256: &str = "1.2.840.10045.4.3.2";
pub(crate) const ECDSA_WITH_SHA384: &str = "1.2.840.10045.4.3.3";
pub(crate) const ECDSA_WITH_SHA512: &str = "1.2.840.10045.4.3.4";
pub(crate) const ED25519: &str = "1.3.101.112";

/// What messages call the algorithms that are not supported.
const NAMES: [(&str, &str); 12] = [
    ("1.2.840.10040.4.1", "DSA"),
    ("1.2.840.10040.4.3", "DSA with SHA-1"),
    ("1.2.840.10045.4.1", "ECDSA with SHA-1"),
    ("1.2.840.10045.4.3.1", "ECDSA with SHA-224"),
    (ECDSA_WITH_SHA512, "ECDSA with SHA-512"),
    ("1.2.840.113549.1.1.4", "RSA with MD5"),
    ("1.2.840.113549.1.1.14", "RSA with SHA-224"),
    ("1.3.101.113", "Ed448"),
    ("1.3.132.0.10", "secp256k1"),
    ("1.3.132.0.33", "P-224"),
    ("2.16.840.1.101.3.4.3.2", "DSA with SHA-256"),
    (
        RSA_PSS,
        "RSASSA-PSS with other parameters than SHA-256, SHA-384 or SHA-512 and a salt of that size",
    ),
];

/// The kind of a public key.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum KeyKind {
    /// With 2048 to 8192 bits.
    Rsa,
    P256,
    P384,
    P521,
    Ed25519,
    /// With its name.
    Unsupported(String),
}

impl KeyKind {
    pub(crate) fn of(key: &SubjectPublicKeyInfo<'_>) -> KeyKind {
        if let Ok(PublicKey::RSA(rsa)) = key.parsed() {
            let bits = 8 * rsa.modulus.iter().skip_while(|byte| **byte == 0).count();
            return match bits {
                2048..=8192 => KeyKind::Rsa,
                _ => KeyKind::Unsupported(format!("RSA with {bits} bits")),
            };
        }

        // An elliptic curve is named in the parameters. Other kinds have only their algorithm.
        let parameters = key.algorithm.parameters.as_ref();
        let id = match parameters.and_then(|parameters| parameters.as_oid().ok()) {
            Some(curve) => dotted(&curve),
            None => dotted(&key.algorithm.algorithm),
        };
        match id.as_str() {
            "1.2.840.10045.3.1.7" => KeyKind::P256,
            "1.3.132.0.34" => KeyKind::P384,
            "1.3.132.0.35" => KeyKind::P521,
            ED25519 => KeyKind::Ed25519,
            RSA_PSS => KeyKind::Unsupported("RSASSA-PSS".into()),
            other => KeyKind::Unsupported(name(other)),
        }
    }
}

/// What messages call the algorithm `id`.
pub(crate) fn name(id: &str) -> String {
    match NAMES.iter().find(|(known, _)| *known == id) {
        Some((_, name)) => (*name).to_owned(),
        None => names::shown(id),
    }
}
