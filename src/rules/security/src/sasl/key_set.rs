//! JSON Web Key Sets (RFC 7517), and the signatures of RFC 7518 and RFC 8037 that ring can check.

use std::sync::Arc;

use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use ring::signature::{
    self, RsaParameters, RsaPublicKeyComponents, UnparsedPublicKey, VerificationAlgorithm,
};
use serde_json::Value;

use super::BoxFuture;

/// The most keys that are tried for one token, because several have its key id or it names none.
const MAX_TRIED_KEYS: usize = 4;
/// The sizes of an RSA modulus that are accepted: 2048 to 8192 bits.
const MODULUS_BYTES: std::ops::RangeInclusive<usize> = 256..=1024;
/// The first byte of a point that is written with both coordinates.
const UNCOMPRESSED_POINT: u8 = 4;

/// Gives the current keys of an identity provider.
pub trait KeySource: Send + Sync + 'static {
    /// The keys that were loaded last.
    fn keys(&self) -> Arc<KeySet>;
    /// A token named an unknown key: loads the set again unless that happened a moment ago. Any
    /// peer can cause this call, so it must limit its rate and its wait. It may be cancelled.
    fn refresh(&self) -> BoxFuture<'_, ()>;
}

/// Public keys for signatures.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct KeySet {
    keys: Vec<Key>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
struct Key {
    id: Option<String>,
    /// The only algorithm that it may be used with.
    algorithm: Option<String>,
    material: Material,
}

#[derive(Clone, PartialEq, Eq, Debug)]
enum Material {
    Rsa { modulus: Vec<u8>, exponent: Vec<u8> },
    Curve { name: String, point: Vec<u8> },
}

/// A signature algorithm. `none` and those with a shared secret are not among them.
#[derive(Clone, Copy)]
pub(super) struct Algorithm {
    name: &'static str,
    check: Check,
}

#[derive(Clone, Copy)]
enum Check {
    Rsa(&'static RsaParameters),
    Curve(&'static str, &'static dyn VerificationAlgorithm),
}

impl Algorithm {
    pub fn from_name(name: &str) -> Option<Algorithm> {
        let all = [
            ("RS256", Check::Rsa(&signature::RSA_PKCS1_2048_8192_SHA256)),
            ("RS384", Check::Rsa(&signature::RSA_PKCS1_2048_8192_SHA384)),
            ("RS512", Check::Rsa(&signature::RSA_PKCS1_2048_8192_SHA512)),
            ("PS256", Check::Rsa(&signature::RSA_PSS_2048_8192_SHA256)),
            ("PS384", Check::Rsa(&signature::RSA_PSS_2048_8192_SHA384)),
            ("PS512", Check::Rsa(&signature::RSA_PSS_2048_8192_SHA512)),
            (
                "ES256",
                Check::Curve("P-256", &signature::ECDSA_P256_SHA256_FIXED),
            ),
            (
                "ES384",
                Check::Curve("P-384", &signature::ECDSA_P384_SHA384_FIXED),
            ),
            ("EdDSA", Check::Curve("Ed25519", &signature::ED25519)),
        ];
        all.into_iter()
            .find(|(known, _)| *known == name)
            .map(|(name, check)| Algorithm { name, check })
    }
}

impl KeySet {
    /// Parses a key set. Keys of other types and for other uses are skipped, as RFC 7517 asks. The
    /// error continues a sentence about the set.
    pub fn parse(json: &[u8]) -> Result<KeySet, String> {
        let set: Value =
            serde_json::from_slice(json).map_err(|error| format!("is not JSON: {error}"))?;
        let keys = set["keys"]
            .as_array()
            .ok_or("is not a JSON Web Key Set: it has no array `keys`")?;
        Ok(KeySet {
            keys: keys.iter().filter_map(Key::parse).collect(),
        })
    }

    /// Whether no token can be verified with it.
    pub fn is_empty(&self) -> bool {
        self.keys.is_empty()
    }

    pub(super) fn has(&self, id: &str) -> bool {
        self.keys.iter().any(|key| key.id.as_deref() == Some(id))
    }

    pub(super) fn verify(
        &self,
        id: Option<&str>,
        algorithm: Algorithm,
        signed: &[u8],
        signature: &[u8],
    ) -> bool {
        self.keys
            .iter()
            .filter(|key| id.is_none() || key.id.as_deref() == id)
            .filter(|key| key.fits(algorithm))
            .take(MAX_TRIED_KEYS)
            .any(|key| key.verify(algorithm, signed, signature))
    }
}

impl Key {
    fn parse(key: &Value) -> Option<Key> {
        if let Some(purpose) = key["use"].as_str()
            && purpose != "sig"
        {
            return None;
        }
        if let Some(operations) = key["key_ops"].as_array()
            && !operations.iter().any(|operation| operation == "verify")
        {
            return None;
        }

        let bytes = |name: &str| decode(key[name].as_str()?);
        // Java's BigInteger adds or drops leading zeros, and some providers publish them like that.
        let number = |name: &str| -> Option<Vec<u8>> {
            let digits = bytes(name)?.into_iter().skip_while(|byte| *byte == 0);
            Some(digits.collect())
        };
        let uncompressed = |coordinate_len: usize| {
            let mut point = vec![UNCOMPRESSED_POINT];
            for name in ["x", "y"] {
                let coordinate = number(name)?;
                let padding = coordinate_len.checked_sub(coordinate.len())?;
                point.extend(std::iter::repeat_n(0, padding));
                point.extend(coordinate);
            }
            Some(point)
        };

        let material = match (key["kty"].as_str()?, key["crv"].as_str()) {
            ("RSA", _) => Material::Rsa {
                modulus: number("n").filter(|modulus| MODULUS_BYTES.contains(&modulus.len()))?,
                exponent: number("e")?,
            },
            ("EC", Some(name @ "P-256")) => Material::Curve {
                name: name.to_owned(),
                point: uncompressed(32)?,
            },
            ("EC", Some(name @ "P-384")) => Material::Curve {
                name: name.to_owned(),
                point: uncompressed(48)?,
            },
            ("OKP", Some(name @ "Ed25519")) => Material::Curve {
                name: name.to_owned(),
                point: bytes("x")?,
            },
            _ => return None,
        };

        let text = |name: &str| key[name].as_str().map(str::to_owned);
        Some(Key {
            id: text("kid"),
            algorithm: text("alg"),
            material,
        })
    }

    fn fits(&self, algorithm: Algorithm) -> bool {
        let is_same_type = match (&self.material, algorithm.check) {
            (Material::Rsa { .. }, Check::Rsa(_)) => true,
            (Material::Curve { name, .. }, Check::Curve(curve, _)) => name == curve,
            _ => false,
        };
        let is_permitted = self
            .algorithm
            .as_deref()
            .is_none_or(|only| only == algorithm.name);
        is_same_type && is_permitted
    }

    fn verify(&self, algorithm: Algorithm, signed: &[u8], signature: &[u8]) -> bool {
        match (&self.material, algorithm.check) {
            (Material::Rsa { modulus, exponent }, Check::Rsa(parameters)) => {
                let key = RsaPublicKeyComponents {
                    n: modulus,
                    e: exponent,
                };
                key.verify(parameters, signed, signature).is_ok()
            }
            (Material::Curve { point, .. }, Check::Curve(_, check)) => {
                let key = UnparsedPublicKey::new(check, point);
                key.verify(signed, signature).is_ok()
            }
            _ => false,
        }
    }
}

/// Base64 for URLs. Padding is not allowed there, but some providers send it.
pub(super) fn decode(text: &str) -> Option<Vec<u8>> {
    BASE64_URL_SAFE_NO_PAD
        .decode(text.trim_end_matches('='))
        .ok()
}
