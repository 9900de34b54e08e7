//! A side's own private key with its certificates, from a key store.

use std::sync::Arc;

use rustls::crypto::ring::sign::any_supported_type;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, UnixTime};
use rustls::sign::{CertifiedKey, SigningKey};

use crate::TlsError;
use crate::certificate::Certificate;
use crate::der::{self, BIT_STRING, EXPLICIT, INTEGER, OCTET_STRING, SEQUENCE};
use crate::stores::Store;

/// The first key of `store` with its certificate, followed by those of its issuers.
pub(crate) fn certified_key(store: &Store, now: UnixTime) -> Result<Arc<CertifiedKey>, TlsError> {
    let key = store.keys.first().ok_or_else(|| store.refuse("has no private key"))?;
    let parsed: Result<Vec<_>, _> = store.certificates.iter().map(|der| Certificate::parse(der)).collect();
    let all = parsed.map_err(|_| store.refuse("has a certificate that cannot be parsed"))?;
    let first = all.first().ok_or_else(|| store.refuse("has no certificate for its private key"))?;
    let matching = all.iter().find_map(|certificate| Some((certificate, signer(key, certificate)?)));
    let Some((leaf, signer)) = matching else {
        return Err(store.refuse(match first.has_supported_key() {
            true => "has a private key that does not belong to its certificate",
            false => {
                "has an unsupported kind of key: use RSA with 2048 to 4096 bits, ECDSA with P-256 or P-384, or Ed25519"
            }
        }));
    };
    leaf.check_validity(now).map_err(|error| store.refuse(&format!("cannot be used: {error}")))?;
    let mut chain = vec![leaf];
    while let Some(issuer) = all.iter().find(|next| {
        chain.last().is_some_and(|last| last.names_issuer(next))
            && chain.iter().all(|one| one.der != next.der)
    }) {
        chain.push(issuer);
    }
    let chain = chain.iter().map(|certificate| CertificateDer::from(certificate.der.to_vec())).collect();
    Ok(Arc::new(CertifiedKey::new(chain, signer)))
}

/// `key`, if it is the private key of `certificate`.
fn signer(key: &PrivateKeyDer<'_>, certificate: &Certificate<'_>) -> Option<Arc<dyn SigningKey>> {
    let completed = || any_supported_type(&with_public_point(key, certificate.public_key())?).ok();
    let signer = any_supported_type(key).ok().or_else(completed)?;
    let belongs = signer.public_key()?.as_ref() == certificate.public_key_info();
    belongs.then_some(signer)
}

/// Java stores an ECDSA key without its public point, which ring needs (RFC 5915). ring checks that both match.
fn with_public_point(key: &PrivateKeyDer<'_>, point: &[u8]) -> Option<PrivateKeyDer<'static>> {
    let sec1 = match key {
        PrivateKeyDer::Pkcs8(key) => der::element(key.secret_pkcs8_der(), 2)?,
        key => key.secret_der(),
    };
    let version = der::value(INTEGER, &[&[1]]);
    let scalar = der::value(OCTET_STRING, &[der::element(sec1, 1)?]);
    let public = der::value(EXPLICIT + 1, &[&der::value(BIT_STRING, &[&[0], point])]);
    Some(PrivateKeyDer::Sec1(der::value(SEQUENCE, &[&version, &scalar, &public]).into()))
}
