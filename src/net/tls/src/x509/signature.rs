//! Checks the signature of a CA on a certificate.

use ring::signature::{self as algorithms, UnparsedPublicKey, VerificationAlgorithm};
use rustls::pki_types::SignatureVerificationAlgorithm;
use x509_parser::signature_algorithm::SignatureAlgorithm;
use x509_parser::x509::AlgorithmIdentifier;

use crate::curve_p521::Ecdsa;
use crate::der::dotted;
use crate::x509::algorithms::{
    ECDSA_WITH_SHA256, ECDSA_WITH_SHA384, ECDSA_WITH_SHA512, ED25519, KeyKind, RSA_PSS,
    RSA_WITH_SHA1, RSA_WITH_SHA256, RSA_WITH_SHA384, RSA_WITH_SHA512, name,
};
use crate::x509::certificate::Certificate;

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
pub(crate) fn verify(
    certificate: &Certificate<'_>,
    issuer: &Certificate<'_>,
) -> Result<(), SignatureError> {
    let x509 = &certificate.x509;

    // The algorithm is named twice, and only the name within the certificate is signed.
    if x509.signature_algorithm.algorithm != x509.tbs_certificate.signature.algorithm {
        return Err(SignatureError::Wrong);
    }

    let algorithm = &x509.tbs_certificate.signature;
    let message = x509.tbs_certificate.as_ref();
    let signature = &x509.signature_value.data;
    if issuer.key_kind() == KeyKind::P521 {
        return choose_for_p521(algorithm)?
            .verify_signature(issuer.public_key(), message, signature)
            .map_err(|_| SignatureError::Wrong);
    }

    UnparsedPublicKey::new(choose(algorithm, issuer.key_kind())?, issuer.public_key())
        .verify(message, signature)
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
        RSA_WITH_SHA1 => (
            KeyKind::Rsa,
            &algorithms::RSA_PKCS1_2048_8192_SHA1_FOR_LEGACY_USE_ONLY,
        ),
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
    if key == needed {
        Ok(verifier)
    } else {
        Err(SignatureError::Wrong)
    }
}

fn choose_for_p521(algorithm: &AlgorithmIdentifier<'_>) -> Result<Ecdsa, SignatureError> {
    match dotted(&algorithm.algorithm).as_str() {
        ECDSA_WITH_SHA256 => Ok(Ecdsa::Sha256),
        ECDSA_WITH_SHA384 => Ok(Ecdsa::Sha384),
        ECDSA_WITH_SHA512 => Ok(Ecdsa::Sha512),
        other => Err(SignatureError::UnsupportedAlgorithm(name(other))),
    }
}

fn choose_pss(algorithm: &AlgorithmIdentifier<'_>) -> Option<&'static dyn VerificationAlgorithm> {
    let Ok(SignatureAlgorithm::RSASSA_PSS(parameters)) = SignatureAlgorithm::try_from(algorithm)
    else {
        return None;
    };

    let hash = dotted(parameters.hash_algorithm_oid());
    match (hash.as_str(), parameters.salt_length()) {
        ("2.16.840.1.101.3.4.2.1", 32) => Some(&algorithms::RSA_PSS_2048_8192_SHA256),
        ("2.16.840.1.101.3.4.2.2", 48) => Some(&algorithms::RSA_PSS_2048_8192_SHA384),
        ("2.16.840.1.101.3.4.2.3", 64) => Some(&algorithms::RSA_PSS_2048_8192_SHA512),
        _ => None,
    }
}
