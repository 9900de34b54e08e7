//! Checks the signature of a CA on a certificate, and names the algorithms and keys that cannot be checked.

use ring::signature::{self as algorithms, UnparsedPublicKey, VerificationAlgorithm};
use x509_parser::public_key::PublicKey;
use x509_parser::signature_algorithm::SignatureAlgorithm;
use x509_parser::x509::{AlgorithmIdentifier, SubjectPublicKeyInfo};

use crate::certificate::Certificate;
use crate::der::dotted;
use crate::names;

const RSA_WITH_SHA1: &str = "1.2.840.113549.1.1.5";
const RSA_WITH_SHA256: &str = "1.2.840.113549.1.1.11";
const RSA_WITH_SHA384: &str = "1.2.840.113549.1.1.12";
const RSA_WITH_SHA512: &str = "1.2.840.113549.1.1.13";
const RSA_PSS: &str = "1.2.840.113549.1.1.10";
const ECDSA_WITH_SHA256: &str = "1.2.840.10045.4.3.2";
const ECDSA_WITH_SHA384: &str = "1.2.840.10045.4.3.3";
const ED25519: &str = "1.3.101.112";

/// What messages call the algorithms that are not supported.
const NAMES: [(&str, &str); 13] = [
    ("1.2.840.10040.4.1", "DSA"),
    ("1.2.840.10040.4.3", "DSA with SHA-1"),
    ("1.2.840.10045.4.1", "ECDSA with SHA-1"),
    ("1.2.840.10045.4.3.1", "ECDSA with SHA-224"),
    ("1.2.840.10045.4.3.4", "ECDSA with SHA-512"),
    ("1.2.840.113549.1.1.4", "RSA with MD5"),
    ("1.2.840.113549.1.1.14", "RSA with SHA-224"),
    ("1.3.101.113", "Ed448"),
    ("1.3.132.0.10", "secp256k1"),
    ("1.3.132.0.33", "P-224"),
    ("1.3.132.0.35", "P-521"),
    ("2.16.840.1.101.3.4.3.2", "DSA with SHA-256"),
    (RSA_PSS, "RSASSA-PSS with other parameters than SHA-256, SHA-384 or SHA-512 and a salt of that size"),
];

/// The kind of a public key.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum KeyKind {
    /// With 2048 to 8192 bits.
    Rsa,
    P256,
    P384,
    Ed25519,
    /// With its name.
    Unsupported(String),
}

impl KeyKind {
    pub(crate) fn of(key: &SubjectPublicKeyInfo<'_>) -> KeyKind {
        let id = dotted(&key.algorithm.algorithm);
        if let Ok(PublicKey::RSA(rsa)) = key.parsed() {
            let bits = 8 * rsa.modulus.iter().skip_while(|byte| **byte == 0).count();
            return match bits {
                2048..=8192 => KeyKind::Rsa,
                _ => KeyKind::Unsupported(format!("RSA with {bits} bits")),
            };
        }
        let curve = key.algorithm.parameters.as_ref().and_then(|curve| curve.as_oid().ok());
        match curve.as_ref().map_or(id, dotted).as_str() {
            "1.2.840.10045.3.1.7" => KeyKind::P256,
            "1.3.132.0.34" => KeyKind::P384,
            ED25519 => KeyKind::Ed25519,
            RSA_PSS => KeyKind::Unsupported("RSASSA-PSS".into()),
            other => KeyKind::Unsupported(name(other)),
        }
    }
}

/// Why a signature does not count.
#[derive(PartialEq, Eq, Debug)]
pub(crate) enum SignatureError {
    /// Another key made it.
    Wrong,
    /// With the name of the algorithm.
    UnsupportedAlgorithm(String),
    /// With the name of the issuer's kind of key.
    UnsupportedKey(String),
}

/// Whether the key of `issuer` has signed `certificate`.
pub(crate) fn verify(certificate: &Certificate<'_>, issuer: &Certificate<'_>) -> Result<(), SignatureError> {
    let x509 = &certificate.x509;
    // the algorithm is named twice, and only the name within the certificate is signed
    if x509.signature_algorithm.algorithm != x509.tbs_certificate.signature.algorithm {
        return Err(SignatureError::Wrong);
    }
    let algorithm = choose(&x509.tbs_certificate.signature, issuer.key_kind())?;
    UnparsedPublicKey::new(algorithm, issuer.public_key())
        .verify(x509.tbs_certificate.as_ref(), &x509.signature_value.data)
        .map_err(|_| SignatureError::Wrong)
}

pub(crate) fn is_signed_with_sha1(certificate: &Certificate<'_>) -> bool {
    dotted(&certificate.x509.tbs_certificate.signature.algorithm) == RSA_WITH_SHA1
}

fn choose(
    algorithm: &AlgorithmIdentifier<'_>,
    key: KeyKind,
) -> Result<&'static dyn VerificationAlgorithm, SignatureError> {
    let id = dotted(&algorithm.algorithm);
    let unsupported = || SignatureError::UnsupportedAlgorithm(name(&id));
    if let KeyKind::Unsupported(kind) = key {
        return Err(SignatureError::UnsupportedKey(kind));
    }

    let is_p384 = key == KeyKind::P384;
    let (needed, verifier): (KeyKind, &dyn VerificationAlgorithm) = match id.as_str() {
        RSA_WITH_SHA1 => (KeyKind::Rsa, &algorithms::RSA_PKCS1_2048_8192_SHA1_FOR_LEGACY_USE_ONLY),
        RSA_WITH_SHA256 => (KeyKind::Rsa, &algorithms::RSA_PKCS1_2048_8192_SHA256),
        RSA_WITH_SHA384 => (KeyKind::Rsa, &algorithms::RSA_PKCS1_2048_8192_SHA384),
        RSA_WITH_SHA512 => (KeyKind::Rsa, &algorithms::RSA_PKCS1_2048_8192_SHA512),
        RSA_PSS => (KeyKind::Rsa, choose_pss(algorithm).ok_or_else(unsupported)?),
        ECDSA_WITH_SHA256 if is_p384 => (KeyKind::P384, &algorithms::ECDSA_P384_SHA256_ASN1),
        ECDSA_WITH_SHA384 if is_p384 => (KeyKind::P384, &algorithms::ECDSA_P384_SHA384_ASN1),
        ECDSA_WITH_SHA256 => (KeyKind::P256, &algorithms::ECDSA_P256_SHA256_ASN1),
        ECDSA_WITH_SHA384 => (KeyKind::P256, &algorithms::ECDSA_P256_SHA384_ASN1),
        ED25519 => (KeyKind::Ed25519, &algorithms::ED25519),
        _ => return Err(unsupported()),
    };
    if key == needed { Ok(verifier) } else { Err(SignatureError::Wrong) }
}

fn choose_pss(algorithm: &AlgorithmIdentifier<'_>) -> Option<&'static dyn VerificationAlgorithm> {
    let Ok(SignatureAlgorithm::RSASSA_PSS(parameters)) = SignatureAlgorithm::try_from(algorithm) else {
        return None;
    };
    match (dotted(parameters.hash_algorithm_oid()).as_str(), parameters.salt_length()) {
        ("2.16.840.1.101.3.4.2.1", 32) => Some(&algorithms::RSA_PSS_2048_8192_SHA256),
        ("2.16.840.1.101.3.4.2.2", 48) => Some(&algorithms::RSA_PSS_2048_8192_SHA384),
        ("2.16.840.1.101.3.4.2.3", 64) => Some(&algorithms::RSA_PSS_2048_8192_SHA512),
        _ => None,
    }
}

fn name(id: &str) -> String {
    NAMES
        .iter()
        .find(|(known, _)| *known == id)
        .map_or_else(|| names::shown(id), |(_, name)| (*name).to_owned())
}
