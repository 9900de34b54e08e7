//! Follows a leaf to a trusted CA, for the two kinds of leaves that Java accepts and webpki does not: X.509 version
//! 1, which `openssl x509 -req` wrote until OpenSSL 3.2, and a certificate that is marked as a CA. A chain with
//! restrictions that are not checked here is refused.

use rustls::pki_types::{SignatureVerificationAlgorithm, UnixTime};

use crate::TlsError;
use crate::certificate::{Certificate, Purpose};

/// The most CAs between a leaf and the trusted one.
const DEPTH_MAX: usize = 5;

/// What a chain is made from and checked with.
pub(crate) struct Search<'a> {
    pub(crate) anchors: &'a [Certificate<'a>],
    pub(crate) intermediates: &'a [Certificate<'a>],
    pub(crate) algorithms: &'a [&'static dyn SignatureVerificationAlgorithm],
    pub(crate) purpose: Purpose,
    pub(crate) now: UnixTime,
}

impl<'a> Search<'a> {
    /// Whether `leaf` leads to one of the anchors.
    pub(crate) fn is_trusted(&self, leaf: &'a Certificate<'a>) -> Result<bool, TlsError> {
        let mut last = leaf;
        for below in 0..=DEPTH_MAX {
            last.check_validity(self.now)?;
            last.check_purpose(self.purpose)?;
            check_unrestricted(last, leaf)?;
            let signs = |issuer: &&Certificate<'_>| last.is_signed_by(issuer, self.algorithms);
            if let Some(anchor) = self.anchors.iter().find(signs) {
                return check_unrestricted(anchor, leaf).map(|()| true);
            }
            match self.intermediates.iter().filter(|issuer| issuer.may_sign(below)).find(signs) {
                Some(issuer) if issuer.der != last.der => last = issuer,
                _ => break,
            }
        }
        Ok(false)
    }
}

fn check_unrestricted(link: &Certificate<'_>, leaf: &Certificate<'_>) -> Result<(), TlsError> {
    match link.has_restrictions() {
        false => Ok(()),
        true => Err(leaf.refuse(
            "must be of version 3 and not a CA, since its chain has name constraints or other critical extensions",
        )),
    }
}
