//! ECDSA on the curve P-521, which Java has and ring lacks.

use p521::ecdsa::signature::Signer as _;
use p521::ecdsa::signature::hazmat::PrehashVerifier;
use p521::ecdsa::{Signature, SigningKey, VerifyingKey};
use ring::digest;
use rustls::crypto::WebPkiSupportedAlgorithms;
use rustls::pki_types::{
    AlgorithmIdentifier, InvalidSignature, SignatureVerificationAlgorithm, SubjectPublicKeyInfoDer,
    alg_id,
};
use rustls::sign::{self, public_key_to_spki};
use rustls::{SignatureAlgorithm, SignatureScheme};

/// The only scheme of handshakes with this curve.
pub(crate) const SCHEME: SignatureScheme = SignatureScheme::ECDSA_NISTP521_SHA512;

/// What checks the signature of a handshake with [`SCHEME`].
pub(crate) static ALGORITHMS: WebPkiSupportedAlgorithms = WebPkiSupportedAlgorithms {
    all: &[&Ecdsa::Sha512],
    mapping: &[(SCHEME, &[&Ecdsa::Sha512])],
};

/// What else can check `scheme` in TLS 1.2, where a scheme names only the hash and not the curve.
pub(crate) fn in_tls12(
    scheme: SignatureScheme,
) -> &'static [&'static dyn SignatureVerificationAlgorithm] {
    match scheme {
        SignatureScheme::ECDSA_NISTP256_SHA256 => &[&Ecdsa::Sha256],
        SignatureScheme::ECDSA_NISTP384_SHA384 => &[&Ecdsa::Sha384],
        _ => &[],
    }
}

/// Checks signatures with one hash.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Ecdsa {
    Sha256,
    Sha384,
    Sha512,
}

/// An own private key.
#[derive(Clone, Debug)]
pub(crate) struct Key(SigningKey);

impl SignatureVerificationAlgorithm for Ecdsa {
    fn verify_signature(
        &self,
        public_key: &[u8],
        message: &[u8],
        signature: &[u8],
    ) -> Result<(), InvalidSignature> {
        let algorithm = match self {
            Ecdsa::Sha256 => &digest::SHA256,
            Ecdsa::Sha384 => &digest::SHA384,
            Ecdsa::Sha512 => &digest::SHA512,
        };

        // The hash counts as a number, so leading zeroes do not change it.
        let mut hash = [0; digest::SHA512_OUTPUT_LEN];
        hash[digest::SHA512_OUTPUT_LEN - algorithm.output_len()..]
            .copy_from_slice(digest::digest(algorithm, message).as_ref());

        let key = VerifyingKey::from_sec1_bytes(public_key).map_err(|_| InvalidSignature)?;
        let signature = Signature::from_der(signature).map_err(|_| InvalidSignature)?;
        key.verify_prehash(&hash, &signature)
            .map_err(|_| InvalidSignature)
    }

    fn public_key_alg_id(&self) -> AlgorithmIdentifier {
        alg_id::ECDSA_P521
    }

    fn signature_alg_id(&self) -> AlgorithmIdentifier {
        match self {
            Ecdsa::Sha256 => alg_id::ECDSA_SHA256,
            Ecdsa::Sha384 => alg_id::ECDSA_SHA384,
            Ecdsa::Sha512 => alg_id::ECDSA_SHA512,
        }
    }
}

impl Key {
    /// The key with the secret number `scalar`. `None` if that is no key of this curve.
    pub(crate) fn new(scalar: &[u8]) -> Option<Key> {
        SigningKey::from_slice(scalar).ok().map(Key)
    }
}

impl sign::SigningKey for Key {
    fn choose_scheme(&self, offered: &[SignatureScheme]) -> Option<Box<dyn sign::Signer>> {
        if !offered.contains(&SCHEME) {
            return None;
        }
        Some(Box::new(self.clone()))
    }

    fn public_key(&self) -> Option<SubjectPublicKeyInfoDer<'_>> {
        let point = self.0.verifying_key().to_sec1_point(false);
        Some(public_key_to_spki(&alg_id::ECDSA_P521, point))
    }

    fn algorithm(&self) -> SignatureAlgorithm {
        SignatureAlgorithm::ECDSA
    }
}

impl sign::Signer for Key {
    fn sign(&self, message: &[u8]) -> Result<Vec<u8>, rustls::Error> {
        let signature: Signature = self
            .0
            .try_sign(message)
            .map_err(|error| rustls::Error::General(error.to_string()))?;
        Ok(signature.to_der().as_bytes().to_vec())
    }

    fn scheme(&self) -> SignatureScheme {
        SCHEME
    }
}
