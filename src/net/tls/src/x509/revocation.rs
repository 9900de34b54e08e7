//! The revocation lists of a trust store (RFC 5280, section 5).
//!
//! The signature of a list is not checked. Whoever can write the trust store decides what is
//! trusted anyway, and a list can only refuse more. A list also holds after its `nextUpdate`:
//! ignoring it would admit revoked certificates again.

use std::collections::BTreeSet;

use x509_parser::asn1_rs::FromDer;
use x509_parser::num_bigint::BigUint;
use x509_parser::revocation_list::CertificateRevocationList;
use x509_parser::x509::ReasonCode;

use crate::der::{SEQUENCE, Value, dotted};
use crate::x509::names::CanonicalName;

/// The extension with which an entry names another CA than the issuer of its list.
const CERTIFICATE_ISSUER: &str = "2.5.29.29";

/// The certificates that one CA has revoked.
#[derive(Debug)]
pub(crate) struct RevocationList {
    issuer: CanonicalName,
    serial_numbers: BTreeSet<BigUint>,
}

impl RevocationList {
    /// The error continues a sentence that names the store.
    pub(crate) fn parse(der: &[u8]) -> Result<RevocationList, &'static str> {
        const DAMAGED: &str = "has a revocation list that cannot be parsed";

        let Ok(([], list)) = CertificateRevocationList::from_der(der) else {
            return Err(DAMAGED);
        };

        // x509-parser stops without an error at an entry that it cannot read.
        if count_entries(der) != Some(list.iter_revoked_certificates().count()) {
            return Err(DAMAGED);
        }

        let mut serial_numbers = BTreeSet::new();
        for entry in list.iter_revoked_certificates() {
            let mut extensions = entry.iter_extensions();
            if extensions.any(|extension| dotted(&extension.oid) == CERTIFICATE_ISSUER) {
                return Err("has an indirect revocation list, which is not supported");
            }

            if !matches!(entry.reason_code(), Some((_, ReasonCode::RemoveFromCRL))) {
                serial_numbers.insert(entry.serial().clone());
            }
        }

        Ok(RevocationList {
            issuer: CanonicalName::new(list.issuer()),
            serial_numbers,
        })
    }

    pub(crate) fn revokes(&self, issuer: &CanonicalName, serial_number: &BigUint) -> bool {
        self.issuer == *issuer && self.serial_numbers.contains(serial_number)
    }
}

/// The number of entries in an encoded list. They are in the third sequence of its signed part,
/// after the algorithm and the issuer.
fn count_entries(der: &[u8]) -> Option<usize> {
    let [signed] = Value::first(der)?.fields()?;
    let fields = signed.parts()?;
    match fields.iter().filter(|field| field.tag == SEQUENCE).nth(2) {
        Some(entries) => Some(entries.parts()?.len()),
        None => Some(0),
    }
}
