//! A side's own private keys with their certificates, from a key store.

use std::sync::Arc;

use rustls::SignatureScheme;
use rustls::client::ResolvesClientCert;
use rustls::crypto::ring::sign::any_supported_type;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, UnixTime};
use rustls::sign::{CertifiedKey, SigningKey};

use crate::der::{self, BIT_STRING, EXPLICIT, INTEGER, OCTET_STRING, SEQUENCE};
use crate::own_chain::{OwnChain, is_issued_by};
use crate::stores::Store;
use crate::x509::algorithms::KeyKind;
use crate::x509::certificate::Certificate;
use crate::{TlsError, curve_p521};

/// The keys of `store` that can be used now, in its order: a store that has grown over the years
/// may also hold keys that have expired. There is at least one, which is outside its dates only if
/// all are.
pub(crate) fn certified_keys(
    store: &Store,
    now: UnixTime,
) -> Result<Vec<Arc<CertifiedKey>>, TlsError> {
    let mut certificates = Vec::new();
    for der in &store.certificates {
        let Ok(certificate) = Certificate::parse(der) else {
            return Err(store.refuse("has a certificate that cannot be parsed"));
        };
        certificates.push(certificate);
    }

    let mut usable = Vec::new();
    let mut outdated = None;
    let mut problems = Vec::new();
    for key in &store.keys {
        match certified_key(key, &certificates, now) {
            Ok(key) => {
                let dates = OwnChain::of(&key)?.check_leaf_dates(now);
                if let Err(error) = dates {
                    problems.push(store.refuse(&format!("cannot be used: {error}")));
                    outdated = outdated.or(Some(key));
                } else {
                    usable.push(Arc::new(key));
                }
            }
            Err(predicate) => problems.push(store.refuse(&predicate)),
        }
    }

    if usable.is_empty() {
        if let Some(key) = outdated {
            return Ok(vec![Arc::new(key)]);
        }

        let first = problems.into_iter().next();
        return Err(first.unwrap_or_else(|| store.refuse("has no private key")));
    }
    for problem in problems {
        tracing::warn!("one of several keys is not used: {problem}");
    }
    Ok(usable)
}

/// Whether `store` has keys and supported certificates, of which none belong together.
pub(crate) fn is_mismatched(store: &Store) -> bool {
    let lacks_key = |der: &CertificateDer<'_>| {
        Certificate::parse(der).is_ok_and(|certificate| {
            certificate.has_supported_key()
                && store
                    .keys
                    .iter()
                    .all(|key| signer(key, &certificate).is_none())
        })
    };
    !store.keys.is_empty()
        && !store.certificates.is_empty()
        && store.certificates.iter().all(lacks_key)
}

/// The keys of a client. It shows the first whose CA the server names, or else its first.
#[derive(Debug)]
pub(crate) struct ClientKeys(pub(crate) Vec<Arc<CertifiedKey>>);

impl ResolvesClientCert for ClientKeys {
    fn resolve(
        &self,
        wanted_issuers: &[&[u8]],
        _: &[SignatureScheme],
    ) -> Option<Arc<CertifiedKey>> {
        let is_wanted = |der: &CertificateDer<'_>| {
            Certificate::parse(der)
                .is_ok_and(|link| wanted_issuers.contains(&link.x509.issuer().as_raw()))
        };
        let preferred = self.0.iter().find(|key| key.cert.iter().any(is_wanted));
        preferred.or(self.0.first()).cloned()
    }

    fn has_certs(&self) -> bool {
        !self.0.is_empty()
    }
}

/// `key` with its certificate, followed by those of its issuers. The error continues a sentence
/// about the store.
fn certified_key(
    key: &PrivateKeyDer<'_>,
    all: &[Certificate<'_>],
    now: UnixTime,
) -> Result<CertifiedKey, String> {
    if all.is_empty() {
        return Err("has no certificate for its private key".to_owned());
    }

    let matching = all
        .iter()
        .find_map(|certificate| Some((certificate, signer(key, certificate)?)));
    let Some((leaf, signer)) = matching else {
        let is_supported =
            any_supported_type(key).is_ok() || all.iter().all(Certificate::has_supported_key);
        let predicate = if is_supported {
            "has a private key that does not belong to its certificate"
        } else {
            "has an unsupported kind of key: use RSA with 2048 to 4096 bits, \
             ECDSA with P-256, P-384 or P-521, or Ed25519"
        };
        return Err(predicate.to_owned());
    };

    let mut chain = vec![leaf];
    while let Some(issuer) = next_issuer(&chain, all, now) {
        chain.push(issuer);
    }
    let chain = chain
        .iter()
        .map(|certificate| CertificateDer::from(certificate.der.to_vec()))
        .collect();
    Ok(CertifiedKey::new(chain, signer))
}

/// The certificate that continues `chain`. A store may hold several of one name, from before and
/// after a renewal.
fn next_issuer<'a>(
    chain: &[&Certificate<'_>],
    all: &'a [Certificate<'a>],
    now: UnixTime,
) -> Option<&'a Certificate<'a>> {
    let last = chain.last()?;
    let is_candidate = |issuer: &Certificate<'_>| {
        let is_in_chain = chain.iter().any(|link| link.der == issuer.der);
        !is_in_chain && is_issued_by(last, issuer)
    };

    // Prefer the first one that is valid now.
    all.iter()
        .filter(|issuer| is_candidate(issuer))
        .min_by_key(|issuer| issuer.check_validity(now).is_err())
}

/// `key`, if it is the private key of `certificate`.
fn signer(key: &PrivateKeyDer<'_>, certificate: &Certificate<'_>) -> Option<Arc<dyn SigningKey>> {
    let signer: Arc<dyn SigningKey> = match any_supported_type(key) {
        Ok(signer) => signer,
        Err(_) if certificate.key_kind() == KeyKind::P521 => {
            Arc::new(curve_p521::Key::new(scalar(key)?)?)
        }
        Err(_) => {
            let completed = with_public_point(key, certificate.public_key())?;
            any_supported_type(&completed).ok()?
        }
    };
    let belongs = signer.public_key()?.as_ref() == certificate.public_key_info();
    belongs.then_some(signer)
}

/// The secret number of an ECDSA key.
fn scalar<'k>(key: &'k PrivateKeyDer<'_>) -> Option<&'k [u8]> {
    // These are the positions of the field `privateKey` in the two structures.
    const PKCS8_PRIVATE_KEY: usize = 2;
    const SEC1_PRIVATE_KEY: usize = 1;

    let sec1 = match key {
        PrivateKeyDer::Pkcs8(key) => der::element(key.secret_pkcs8_der(), PKCS8_PRIVATE_KEY)?,
        key => key.secret_der(),
    };
    der::element(sec1, SEC1_PRIVATE_KEY)
}

/// Java stores an ECDSA key without its public point, which ring needs (RFC 5915). ring checks that
/// both match.
fn with_public_point(key: &PrivateKeyDer<'_>, point: &[u8]) -> Option<PrivateKeyDer<'static>> {
    let version = der::value(INTEGER, &[&[1]]);
    let scalar = der::value(OCTET_STRING, &[scalar(key)?]);
    let point = der::value(BIT_STRING, &[&[0], point]);
    let public = der::value(EXPLICIT + 1, &[&point]);
    let completed = der::value(SEQUENCE, &[&version, &scalar, &public]);
    Some(PrivateKeyDer::Sec1(completed.into()))
}
