//! Finds a chain from a leaf to a trusted CA, and checks it as Java's PKIX validator does (RFC
//! 5280, section 6).
//!
//! webpki, which comes with rustls, is made for the public web. It refuses much that the CAs of
//! companies issue: critical policy extensions, extended key usages of CAs, leaves of version 1,
//! names that differ only in encoding.

use rustls::pki_types::UnixTime;

use crate::error::InvalidCertificate;
use crate::x509::certificate::{Certificate, Purpose};
use crate::x509::name_constraints::{self, NameConstraints};
use crate::x509::revocation::RevocationList;
use crate::x509::signature::{self, SignatureError};
use crate::x509::{names, policies};

/// The most signatures that one search checks. The other side chooses the certificates, and could
/// make them sign each other in millions of orders.
const SIGNATURES_MAX: usize = 100;
/// The most comparisons of a name with a constraint in one search.
const COMPARISONS_MAX: usize = 250_000;

/// Who chose the trusted certificates.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Source {
    /// The user, with `ssl.truststore.*`.
    Settings,
    /// The operating system. Its CAs serve the public, so stricter rules hold below them.
    System,
}

/// A depth-first search. A certificate may have several issuers: a CA that was renewed, or signed
/// by two roots.
pub(crate) struct Search<'a> {
    /// The certificates of the trust store that may be issuers.
    trusted: &'a [Certificate<'a>],
    /// What the other side has sent beside its own certificate, in any order.
    sent: &'a [Certificate<'a>],
    revocations: &'a [RevocationList],
    source: Source,
    purpose: Purpose,
    now: UnixTime,
    /// How many signatures this search has checked.
    signatures: usize,
    /// How often it has compared a name with a constraint.
    comparisons: usize,
    /// The best explanation so far.
    failure: Option<(Progress, InvalidCertificate)>,
}

/// How far an attempt came. The one that came furthest explains a refusal best.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Progress {
    NoIssuer,
    BadIssuer,
    ReachedTrust,
}

/// The names of a certificate to which the name constraints of a CA apply.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ConstrainedNames {
    /// The subject and the alternative names, as in the RFC.
    Standard,
    /// Also a host in the common name.
    WithCommonName,
}

impl<'a> Search<'a> {
    pub(crate) fn new(
        trusted: &'a [Certificate<'a>],
        sent: &'a [Certificate<'a>],
        revocations: &'a [RevocationList],
        source: Source,
        purpose: Purpose,
        now: UnixTime,
    ) -> Search<'a> {
        Search {
            trusted,
            sent,
            revocations,
            source,
            purpose,
            now,
            signatures: 0,
            comparisons: 0,
            failure: None,
        }
    }

    /// A valid chain that starts with `leaf` and ends with a trusted CA. The error is about the
    /// certificate at fault.
    pub(crate) fn run(
        mut self,
        leaf: &'a Certificate<'a>,
    ) -> Result<Vec<&'a Certificate<'a>>, InvalidCertificate> {
        let mut chain = vec![leaf];
        if self.complete(&mut chain) {
            return Ok(chain);
        }
        if self.signatures > SIGNATURES_MAX {
            return Err(leaf.refuse(&format!(
                "has no valid chain within {SIGNATURES_MAX} checks of signatures"
            )));
        }

        let (_, error) = self.failure.expect("each attempt records why it failed");
        Err(error)
    }

    /// Extends `chain` until it is valid, and returns whether that was possible. If not, `chain` is
    /// as before, and `failure` says why.
    fn complete(&mut self, chain: &mut Vec<&'a Certificate<'a>>) -> bool {
        let last = chain[chain.len() - 1];
        let trusted = self.trusted;
        let sent = self.sent;

        for anchor in trusted.iter().filter(|anchor| last.names_issuer(anchor)) {
            if !self.is_signed(last, anchor) {
                continue;
            }

            match self.validate(chain, anchor) {
                Ok(()) => {
                    chain.push(anchor);
                    return true;
                }
                Err(error) => self.record(Progress::ReachedTrust, || error),
            }
        }

        for issuer in sent.iter().filter(|issuer| last.names_issuer(issuer)) {
            if chain.iter().any(|link| link.der == issuer.der) || !self.is_signed(last, issuer) {
                continue;
            }

            chain.push(issuer);
            if self.complete(chain) {
                return true;
            }
            chain.pop();
        }

        self.record(Progress::NoIssuer, || without_issuer(last));
        false
    }

    /// Whether `issuer` has signed `certificate`. If not, the reason is recorded. Beyond
    /// [`SIGNATURES_MAX`] checks, no signature counts.
    fn is_signed(&mut self, certificate: &Certificate<'_>, issuer: &Certificate<'_>) -> bool {
        self.signatures += 1;
        if self.signatures > SIGNATURES_MAX {
            return false;
        }
        let Err(error) = signature::verify(certificate, issuer) else {
            return true;
        };

        self.record(Progress::BadIssuer, || badly_signed(certificate, error));
        false
    }

    /// Keeps `error` if this attempt came further than all before it.
    fn record(&mut self, progress: Progress, error: impl FnOnce() -> InvalidCertificate) {
        let best = self.failure.as_ref().map(|(best, _)| *best);
        if best.is_none_or(|best| progress > best) {
            self.failure = Some((progress, error()));
        }
    }

    /// Checks all but the signatures. As in Java, the dates, policies and path length of `anchor`
    /// do not count: the trust store vouches for it.
    fn validate(
        &mut self,
        chain: &[&Certificate<'_>],
        anchor: &Certificate<'_>,
    ) -> Result<(), InvalidCertificate> {
        anchor.check_anchor()?;
        anchor.check_not_revoked(self.revocations)?;

        let mut cas_below = 0;
        for (depth, certificate) in chain.iter().enumerate() {
            certificate.check_named()?;
            certificate.check_validity(self.now)?;
            certificate.check_not_revoked(self.revocations)?;
            certificate.check_extensions()?;
            if self.source == Source::System {
                self.check_public(certificate)?;
            }

            if depth > 0 {
                certificate.check_issuer(cas_below)?;
                self.check_names(
                    certificate,
                    &chain[..depth],
                    ConstrainedNames::WithCommonName,
                )?;
                if !certificate.is_self_issued() {
                    cas_below += 1;
                }
            }
        }

        // Java ignores the constraints of a trusted CA. They are kept here, but only for the names
        // that the RFC lists, so that a client `CN=ann` still passes a root that is restricted to
        // the hosts of a company.
        self.check_names(anchor, chain, ConstrainedNames::Standard)?;
        policies::check(chain)
    }

    /// The further rules below the system's CAs. These certify the CAs of strangers, for example
    /// for email, and then only the extended key usage keeps such a CA from issuing certificates
    /// for any host.
    fn check_public(&self, certificate: &Certificate<'_>) -> Result<(), InvalidCertificate> {
        if signature::is_signed_with_sha1(certificate) {
            return Err(certificate
                .refuse("is signed with SHA-1, which needs its CA in ssl.truststore.location"));
        }
        certificate.check_extended_usage(self.purpose)
    }

    /// Applies the name constraints of `ca` to the certificates `below` it, the leaf first.
    fn check_names(
        &mut self,
        ca: &Certificate<'_>,
        below: &[&Certificate<'_>],
        constrained: ConstrainedNames,
    ) -> Result<(), InvalidCertificate> {
        let Some(constraints) = NameConstraints::of(ca)? else {
            return Ok(());
        };

        for (depth, certificate) in below.iter().enumerate() {
            let is_renewed_ca = depth > 0 && certificate.is_self_issued();
            if is_renewed_ca {
                continue;
            }

            let Some(mut all) = name_constraints::names_of(certificate) else {
                return Err(
                    certificate.refuse("has an invalid name, and its CA has nameConstraints")
                );
            };
            if constrained == ConstrainedNames::WithCommonName {
                all.extend(name_constraints::host_in_common_name(certificate));
            }

            self.comparisons += all.len() * constraints.subtree_count();
            if self.comparisons > COMPARISONS_MAX {
                return Err(certificate
                    .refuse("has too many names to compare with the nameConstraints of its CAs"));
            }

            if let Some(name) = all.iter().find(|name| !constraints.allows(name)) {
                let ca = ca.shown_subject();
                return Err(certificate.refuse(&format!(
                    "has {} outside the nameConstraints of {ca}",
                    name.describe()
                )));
            }
        }
        Ok(())
    }
}

fn without_issuer(certificate: &Certificate<'_>) -> InvalidCertificate {
    if certificate.is_self_issued() {
        return certificate.refuse("is self-signed and not in the trust store");
    }

    let issuer = names::shown(&certificate.issuer());
    certificate.refuse(&format!(
        "is issued by {issuer}, which does not lead to a CA in the trust store"
    ))
}

fn badly_signed(certificate: &Certificate<'_>, error: SignatureError) -> InvalidCertificate {
    let issuer = names::shown(&certificate.issuer());
    certificate.refuse(&match error {
        SignatureError::Wrong => {
            format!("is not signed by the key that {issuer} has in the trust store or chain")
        }
        SignatureError::UnsupportedAlgorithm(name) => {
            format!("is signed with an unsupported algorithm: {name}")
        }
        SignatureError::UnsupportedKey(kind) => {
            format!("is issued by {issuer}, whose kind of key is not supported: {kind}")
        }
    })
}
