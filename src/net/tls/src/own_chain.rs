//! The chain that a side shows, judged without knowing the trust stores of its peers.
//!
//! A peer may have a better copy of a CA, so a flaw here does not stop a start. But a chain with a
//! flaw never replaces one that has none.

use milena_config::TlsSettings;
use rustls::pki_types::UnixTime;
use rustls::sign::CertifiedKey;

use crate::TlsError;
use crate::error::InvalidCertificate;
use crate::x509::certificate::{Certificate, Purpose};
use crate::x509::signature::{self, SignatureError};

pub(crate) struct OwnChain<'a> {
    leaf: Certificate<'a>,
    /// The CAs below the root. A peer uses its own copy of the root.
    intermediates: Vec<Certificate<'a>>,
}

impl<'a> OwnChain<'a> {
    pub(crate) fn of(key: &'a CertifiedKey) -> Result<OwnChain<'a>, TlsError> {
        let (leaf, issuers) = key.cert.split_first().expect("a key has a certificate");

        let mut intermediates = Vec::new();
        for der in issuers {
            let issuer = Certificate::parse(der)?;
            if is_issued_by(&issuer, &issuer) {
                break;
            }
            intermediates.push(issuer);
        }

        Ok(OwnChain {
            leaf: Certificate::parse(leaf)?,
            intermediates,
        })
    }

    /// When the first of its certificates expires, or has expired, in seconds since 1970.
    pub(crate) fn expiry(&self) -> i64 {
        let ends = self.intermediates.iter().map(Certificate::not_after);
        ends.fold(self.leaf.not_after(), i64::min)
    }

    /// Fails if the side's own certificate has expired, or is not valid yet.
    pub(crate) fn check_leaf_dates(&self, now: UnixTime) -> Result<(), InvalidCertificate> {
        self.leaf.check_validity(now)
    }

    /// Fails if a peer that has only the root would refuse this chain.
    pub(crate) fn check(&self, now: UnixTime) -> Result<(), InvalidCertificate> {
        self.leaf.check_validity(now)?;

        let mut cas_below = 0;
        for ca in &self.intermediates {
            ca.check_validity(now)?;
            ca.check_issuer(cas_below)?;
            if !ca.is_self_issued() {
                cas_below += 1;
            }
        }
        Ok(())
    }

    /// Fails if peers that accept `old` would refuse this chain. `is_served`: a listener shows it.
    pub(crate) fn check_replaces(
        &self,
        old: &OwnChain<'_>,
        is_served: bool,
        now: UnixTime,
    ) -> Result<(), InvalidCertificate> {
        if old.check(now).is_err() {
            return Ok(());
        }
        self.check(now)?;

        // A client's certificate may lose `clientAuth`, since no server may ever ask for it.
        if is_served && old.leaf.check_purpose(Purpose::Server).is_ok() {
            self.leaf.check_purpose(Purpose::Server)?;
        }

        // Only the leaf's issuer is demanded. A higher CA may be a cross-signed root, which chains
        // drop once that root is widely trusted.
        if self.intermediates.is_empty()
            && let Some(issuer) = old.intermediates.first()
            && is_issued_by(&self.leaf, issuer)
        {
            return Err(issuer.refuse("is missing from the chain in the new key store"));
        }
        Ok(())
    }

    /// Kafka's rule: another name is another principal, and a host name that is gone locks clients
    /// out.
    pub(crate) fn check_same_names(
        &self,
        old: &OwnChain<'_>,
        settings: &TlsSettings,
    ) -> Result<(), InvalidCertificate> {
        let name = old.leaf.subject();
        if !settings.allows_dn_changes && !name.eq_ignore_ascii_case(&self.leaf.subject()) {
            let predicate =
                format!("cannot replace that of {name} without ssl.allow.dn.changes=true");
            return Err(self.leaf.refuse(&predicate));
        }

        if !settings.allows_san_changes {
            let new_names = self.leaf.alternative_names();
            for name in old.leaf.alternative_names() {
                if !new_names.contains(&name) {
                    let predicate = format!(
                        "lacks the earlier name {name}, which needs ssl.allow.san.changes=true"
                    );
                    return Err(self.leaf.refuse(&predicate));
                }
            }
        }
        Ok(())
    }
}

/// Only a wrong signature rules an issuer out. The other side may be able to check one that is
/// unsupported here.
pub(crate) fn is_issued_by(certificate: &Certificate<'_>, issuer: &Certificate<'_>) -> bool {
    certificate.names_issuer(issuer)
        && signature::verify(certificate, issuer) != Err(SignatureError::Wrong)
}
