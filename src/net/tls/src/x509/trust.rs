//! Decides whether the certificate of the other side is trusted, as Java decides it. Unlike Java,
//! it applies the revocation lists that are in the trust store.

use std::sync::Arc;

use rustls::SignatureScheme;
use rustls::crypto::{CryptoProvider, WebPkiSupportedAlgorithms};
use rustls::pki_types::{CertificateDer, UnixTime};

use crate::error::InvalidCertificate;
use crate::x509::algorithms::KeyKind;
use crate::x509::certificate::{Certificate, Purpose};
use crate::x509::chain::{Search, Source};
use crate::x509::name_constraints::{Name, NameConstraints};
use crate::x509::names::CanonicalName;
use crate::x509::revocation::RevocationList;
use crate::{TlsError, curve_p521};

/// The most certificates that the other side may send beside its own.
const INTERMEDIATES_MAX: usize = 10;

/// The certificates of a trust store.
#[derive(Debug)]
pub(crate) struct Trust {
    /// Each of these is trusted itself. Their subjects are kept so that a handshake parses only
    /// those it needs.
    certificates: Vec<(CanonicalName, CertificateDer<'static>)>,
    /// Whether the CAs among them vouch for others.
    trusts_issued: bool,
    revocations: Vec<RevocationList>,
    source: Source,
    accepts_everything: bool,
    algorithms: WebPkiSupportedAlgorithms,
}

/// What is known of a certificate that is trusted.
#[derive(Default)]
pub(crate) struct Verified {
    /// The name constraints of all CAs above it.
    constraints: Vec<NameConstraints>,
}

impl Verified {
    /// Whether its CAs may issue certificates for `host`.
    pub(crate) fn may_name(&self, host: &str) -> bool {
        let name = Name::dns(host);
        self.constraints
            .iter()
            .all(|constraints| constraints.allows(&name))
    }
}

impl Trust {
    pub(crate) fn new(
        all: Vec<CertificateDer<'static>>,
        source: Source,
        provider: &Arc<CryptoProvider>,
    ) -> Trust {
        let mut certificates = Vec::new();
        for der in all {
            let subject = match Certificate::parse(&der) {
                Ok(certificate) => certificate.canonical_subject,
                Err(_) => continue,
            };
            certificates.push((subject, der));
        }

        Trust {
            certificates,
            trusts_issued: true,
            revocations: Vec::new(),
            source,
            accepts_everything: false,
            algorithms: provider.signature_verification_algorithms,
        }
    }

    /// Refuses the certificates in `revocations`, and all that they have signed.
    pub(crate) fn revoking(self, revocations: Vec<RevocationList>) -> Trust {
        Trust {
            revocations,
            ..self
        }
    }

    /// Trusts `certificate` and nothing that it has signed.
    pub(crate) fn only(
        certificate: CertificateDer<'static>,
        provider: &Arc<CryptoProvider>,
    ) -> Trust {
        Trust {
            trusts_issued: false,
            ..Trust::new(vec![certificate], Source::Settings, provider)
        }
    }

    pub(crate) fn everything(provider: &Arc<CryptoProvider>) -> Trust {
        Trust {
            accepts_everything: true,
            ..Trust::new(Vec::new(), Source::Settings, provider)
        }
    }

    /// The schemes with which the other side may sign a handshake, the preferred one first.
    pub(crate) fn schemes(&self) -> Vec<SignatureScheme> {
        let mut schemes = self.algorithms.supported_schemes();
        schemes.push(curve_p521::SCHEME);
        schemes
    }

    /// What checks a handshake that is signed with `scheme`.
    pub(crate) fn algorithms(&self, scheme: SignatureScheme) -> &WebPkiSupportedAlgorithms {
        if scheme == curve_p521::SCHEME {
            &curve_p521::ALGORITHMS
        } else {
            &self.algorithms
        }
    }

    pub(crate) fn certificates(&self) -> Vec<Certificate<'_>> {
        self.certificates
            .iter()
            .filter_map(|(_, der)| Certificate::parse(der).ok())
            .collect()
    }

    /// Checks everything but the host name.
    pub(crate) fn verify(
        &self,
        der: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        purpose: Purpose,
        now: UnixTime,
    ) -> Result<Verified, TlsError> {
        if self.accepts_everything {
            return Ok(Verified::default());
        }

        let leaf = Certificate::parse(der)?;
        leaf.check_named()?;
        leaf.check_validity(now)?;
        leaf.check_not_revoked(&self.revocations)?;
        if let KeyKind::Unsupported(kind) = leaf.key_kind() {
            return Err(leaf
                .refuse(&format!("has an unsupported kind of key: {kind}"))
                .into());
        }

        let is_trusted_itself = self
            .certificates
            .iter()
            .any(|(_, trusted)| trusted.as_ref() == der.as_ref());
        if is_trusted_itself {
            return Ok(Verified::default());
        }

        leaf.check_purpose(purpose)?;
        if intermediates.len() > INTERMEDIATES_MAX {
            let predicate = format!("comes with more than {INTERMEDIATES_MAX} others");
            return Err(leaf.refuse(&predicate).into());
        }

        let sent: Vec<_> = intermediates
            .iter()
            .filter_map(|der| Certificate::parse(der).ok())
            .collect();

        // Only a trusted certificate that one of the received ones names as its issuer can end the
        // chain.
        let mut trusted = Vec::new();
        for (subject, der) in &self.certificates {
            let is_named = sent
                .iter()
                .chain([&leaf])
                .any(|link| link.canonical_issuer == *subject);
            if is_named && self.trusts_issued {
                trusted.push(Certificate::parse(der)?);
            }
        }

        let search = Search::new(
            &trusted,
            &sent,
            &self.revocations,
            self.source,
            purpose,
            now,
        );
        let chain = search
            .run(&leaf)
            .map_err(|error| about_leaf(&leaf, error))?;

        let mut verified = Verified::default();
        for ca in &chain[1..] {
            verified.constraints.extend(NameConstraints::of(ca)?);
        }
        Ok(verified)
    }
}

/// `error` as a sentence that starts with `leaf`, even if one of its CAs is at fault.
fn about_leaf(leaf: &Certificate<'_>, error: InvalidCertificate) -> InvalidCertificate {
    if error.subject == leaf.shown_subject() {
        error
    } else {
        leaf.refuse(&format!("is not trusted: {error}"))
    }
}
