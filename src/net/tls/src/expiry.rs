//! When the certificates in the stores of one side expire.

use rustls::pki_types::{CertificateDer, UnixTime};

use crate::x509::certificate::Certificate;

/// When the stores that are in use need new certificates, in seconds since 1970.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct Expiry {
    /// For the own certificate and its chain. `None` without a key store.
    pub keystore: Option<i64>,
    /// For the trusted certificates. `None` if no configured trust store is in use.
    pub truststore: Option<i64>,
}

/// When the next of `certificates` expires. Stores often keep certificates that have expired and
/// were replaced, so these count only if there is no other.
pub(crate) fn next_of(certificates: &[CertificateDer<'_>], now: UnixTime) -> Option<i64> {
    let now = i64::try_from(now.as_secs()).unwrap_or(i64::MAX);

    let mut times = Vec::new();
    for der in certificates {
        if let Ok(certificate) = Certificate::parse(der) {
            times.push(certificate.not_after());
        }
    }

    let next = times.iter().filter(|time| **time >= now).min();
    next.or(times.iter().max()).copied()
}
