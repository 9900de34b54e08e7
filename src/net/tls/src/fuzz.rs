//! The way in for a fuzzer: everything that reads a store, without files and connections.

use std::time::Duration;

use milena_config::{Secret, TlsSettings};
use rustls::pki_types::UnixTime;

use crate::keys;
use crate::stores::{Store, pbe};
use crate::x509::certificate::Certificate;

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
