//! The way in for a fuzzer: everything that reads a store or checks a chain, without files and
//! connections.

use std::sync::Arc;
use std::time::Duration;

use milena_config::{Secret, TlsSettings};
use rustls::pki_types::{CertificateDer, UnixTime};

use crate::configs::all_of_ring;
use crate::keys;
use crate::stores::{Store, pbe};
use crate::x509::certificate::{Certificate, Purpose};
use crate::x509::chain::Source;
use crate::x509::revocation::RevocationList;
use crate::x509::trust::Trust;

/// The start of 2030.
const NOW: Duration = Duration::from_secs(1_893_456_000);

/// Reads `bytes` as a key store, as a trust store and as one encrypted key, and drops the results.
/// No input may cause a panic.
pub fn open_untrusted(bytes: &[u8], password: Option<&str>) {
    let settings = TlsSettings {
        keystore_location: Some("keys".to_owned()),
        keystore_password: password.map(Secret::new),
        truststore_location: Some("trust".to_owned()),
        truststore_password: password.map(Secret::new),
        ..TlsSettings::default()
    };

    if let Ok(store) = Store::of_keys(&settings, bytes) {
        _ = keys::certified_keys(&store, UnixTime::since_unix_epoch(NOW));
    }

    if let Ok(store) = Store::of_trust(&settings, bytes) {
        _ = store.revocations();
        for der in &store.certificates {
            let Ok(certificate) = Certificate::parse(der) else {
                continue;
            };
            _ = certificate.subject();
            _ = certificate.alternative_names();
            _ = certificate.check_extensions();
            _ = certificate.check_anchor();
        }
    }

    _ = pbe::decrypt_key(bytes, password.unwrap_or_default());
}

/// Whether a client that sends `leaf` and `others` is trusted below `root`. Those of `others` that
/// are revocation lists are applied. No input may cause a panic.
pub fn verify_untrusted(leaf: &[u8], others: &[Vec<u8>], root: &[u8]) -> bool {
    let mut sent = Vec::new();
    let mut revocations = Vec::new();
    for der in others {
        match RevocationList::parse(der) {
            Ok(list) => revocations.push(list),
            Err(_) => sent.push(CertificateDer::from(&der[..])),
        }
    }

    let roots = vec![root.to_vec().into()];
    let trust = Trust::new(roots, Source::Settings, &Arc::new(all_of_ring())).revoking(revocations);
    let now = UnixTime::since_unix_epoch(NOW);
    trust
        .verify(&leaf.into(), &sent, Purpose::Client, now)
        .is_ok()
}
