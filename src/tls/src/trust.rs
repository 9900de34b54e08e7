//! Decides whether the certificate of the other side is trusted, as Java decides it. Revocation is not checked,
//! which is Java's default too.

use std::sync::Arc;

use rustls::client::verify_server_cert_signed_by_trust_anchor;
use rustls::crypto::{CryptoProvider, WebPkiSupportedAlgorithms};
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::danger::ClientCertVerifier;
use rustls::server::{ParsedCertificate, WebPkiClientVerifier};
use rustls::{CertificateError, Error, RootCertStore};

use crate::certificate::{Certificate, Purpose};
use crate::chain::Search;
use crate::{TlsError, names};

/// The most certificates that the other side may send beside its own. It limits the signatures to check.
const INTERMEDIATES_MAX: usize = 10;

/// The certificates of a trust store.
#[derive(Debug)]
pub(crate) struct Trust {
    /// Each of these is trusted itself.
    certificates: Vec<CertificateDer<'static>>,
    /// Those that may vouch for others. If all did, a client whose own certificate is trusted could give itself any
    /// name.
    anchors: Vec<CertificateDer<'static>>,
    roots: Arc<RootCertStore>,
    /// `None` without anchors.
    of_clients: Option<Arc<dyn ClientCertVerifier>>,
    accepts_everything: bool,
    pub(crate) algorithms: WebPkiSupportedAlgorithms,
}

impl Trust {
    pub(crate) fn new(certificates: Vec<CertificateDer<'static>>, provider: &Arc<CryptoProvider>) -> Trust {
        let vouches = |der: &&CertificateDer<'_>| {
            Certificate::parse(der).is_ok_and(|certificate| certificate.is_anchor())
        };
        let anchors: Vec<_> = certificates.iter().filter(vouches).cloned().collect();
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(anchors.iter().cloned());
        let roots = Arc::new(roots);
        let of_clients =
            WebPkiClientVerifier::builder_with_provider(roots.clone(), provider.clone()).build().ok();
        let algorithms = provider.signature_verification_algorithms;
        Trust { certificates, anchors, roots, of_clients, accepts_everything: false, algorithms }
    }

    /// Trusts `certificate` and nothing that it has signed.
    pub(crate) fn only(certificate: CertificateDer<'static>, provider: &Arc<CryptoProvider>) -> Trust {
        Trust { certificates: vec![certificate], ..Trust::new(Vec::new(), provider) }
    }

    pub(crate) fn everything(provider: &Arc<CryptoProvider>) -> Trust {
        Trust { accepts_everything: true, ..Trust::new(Vec::new(), provider) }
    }

    pub(crate) fn certificates(&self) -> Vec<Certificate<'_>> {
        parsed(&self.certificates)
    }

    /// Checks everything but the host name.
    pub(crate) fn verify(
        &self,
        der: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        purpose: Purpose,
        now: UnixTime,
    ) -> Result<(), TlsError> {
        if self.accepts_everything {
            return Ok(());
        }
        let leaf = Certificate::parse(der)?;
        leaf.check_validity(now)?;
        if self.certificates.iter().any(|trusted| trusted.as_ref() == der.as_ref()) {
            return Ok(());
        }
        leaf.check_purpose(purpose)?;
        if intermediates.len() > INTERMEDIATES_MAX {
            return Err(leaf.refuse(&format!("comes with more than {INTERMEDIATES_MAX} others")));
        }
        let is_trusted = if leaf.is_version_1() || leaf.is_ca() {
            let (anchors, intermediates) = (&parsed(&self.anchors), &parsed(intermediates));
            Search { anchors, intermediates, algorithms: self.algorithms.all, purpose, now }
                .is_trusted(&leaf)?
        } else {
            match self.ask_webpki(der, intermediates, purpose, now) {
                Ok(()) => true,
                Err(Error::InvalidCertificate(cause)) if needs_explanation(&cause) => false,
                Err(Error::InvalidCertificate(cause)) => {
                    return Err(leaf.refuse(&format!("or one of its CAs is invalid: {cause}")));
                }
                Err(error) => return Err(leaf.refuse(&format!("is invalid: {error}"))),
            }
        };
        if is_trusted { Ok(()) } else { Err(self.explain(&leaf)) }
    }

    /// Whether a CA above `leaf` may have name constraints.
    pub(crate) fn may_constrain_names(
        &self,
        leaf: &Certificate<'_>,
        intermediates: &[CertificateDer<'_>],
    ) -> bool {
        let between = parsed(intermediates);
        let is_above =
            |anchor: &&Certificate<'_>| between.iter().chain([leaf]).any(|one| one.names_issuer(anchor));
        between.len() < intermediates.len()
            || parsed(&self.anchors)
                .iter()
                .filter(is_above)
                .chain(&between)
                .any(Certificate::constrains_names)
    }

    fn ask_webpki(
        &self,
        der: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        purpose: Purpose,
        now: UnixTime,
    ) -> Result<(), Error> {
        match (purpose, &self.of_clients) {
            (_, None) => Err(CertificateError::UnknownIssuer.into()),
            (Purpose::Client, Some(verifier)) => {
                verifier.verify_client_cert(der, intermediates, now).map(drop)
            }
            (Purpose::Server, Some(_)) => {
                let leaf = ParsedCertificate::try_from(der)?;
                verify_server_cert_signed_by_trust_anchor(
                    &leaf,
                    &self.roots,
                    intermediates,
                    now,
                    self.algorithms.all,
                )
            }
        }
    }

    /// The most likely reason why no chain was found.
    fn explain(&self, leaf: &Certificate<'_>) -> TlsError {
        let issuer = names::shown(&leaf.issuer());
        let all = self.certificates();
        let is_supported = self.algorithms.all.iter().any(|algorithm| leaf.is_signed_with(*algorithm));
        leaf.refuse(&match all.iter().find(|trusted| leaf.names_issuer(trusted)) {
            _ if leaf.names_issuer(leaf) => "is self-signed and not in the trust store".to_owned(),
            _ if !is_supported => "is signed with an unsupported algorithm, such as SHA-1 or DSA".to_owned(),
            None => format!("is issued by {issuer}, which does not lead to a CA in the trust store"),
            Some(trusted) if !trusted.is_anchor() => {
                format!(
                    "is issued by {issuer}, which is in the trust store but lacks basicConstraints=CA:TRUE"
                )
            }
            Some(trusted) if !trusted.has_supported_key() => {
                format!("is issued by {issuer}, whose kind or size of key is not supported")
            }
            Some(_) => format!("is not signed by the key that {issuer} has in the trust store"),
        })
    }
}

fn needs_explanation(cause: &CertificateError) -> bool {
    matches!(
        cause,
        CertificateError::UnknownIssuer
            | CertificateError::BadSignature
            | CertificateError::UnsupportedSignatureAlgorithmContext { .. }
            | CertificateError::UnsupportedSignatureAlgorithmForPublicKeyContext { .. }
    )
}

/// Those of `all` that can be parsed.
fn parsed<'a>(all: &'a [CertificateDer<'_>]) -> Vec<Certificate<'a>> {
    all.iter().filter_map(|der| Certificate::parse(der).ok()).collect()
}
