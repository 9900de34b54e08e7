//! Answers the questions that rustls asks about the other side: trust, host name and proof of the
//! private key.

use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::verify_tls13_signature_with_raw_key;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{
    CertificateError, DigitallySignedStruct, DistinguishedName, Error, OtherError, SignatureScheme,
};

use crate::TlsError;
use crate::x509::certificate::{Certificate, Purpose};
use crate::x509::names::{self, HostName};
use crate::x509::trust::{Trust, Verified};

/// The most bytes of names that a server lists as its CAs. Java refuses handshake messages above 32
/// KiB.
const HINTS_MAX: usize = 24 << 10;

/// Checks a server's certificate.
#[derive(Debug)]
pub(crate) struct OfServers {
    pub(crate) trust: Trust,
    pub(crate) checks_host_name: bool,
}

/// Checks a client's certificate.
#[derive(Debug)]
pub(crate) struct OfClients {
    trust: Trust,
    is_required: bool,
    /// A Java client shows only a certificate with one of these issuers, or any if the list is
    /// empty.
    hints: Vec<DistinguishedName>,
}

impl OfClients {
    pub(crate) fn new(trust: Trust, is_required: bool) -> OfClients {
        let mut hints = Vec::new();
        for trusted in trust.certificates() {
            hints.push(DistinguishedName::from(trusted.encoded_subject().to_vec()));
        }

        // Each name is sent with a length of two bytes.
        let hint_bytes: usize = hints.iter().map(|name| name.as_ref().len() + 2).sum();
        if hint_bytes > HINTS_MAX {
            hints.clear();
        }

        OfClients {
            trust,
            is_required,
            hints,
        }
    }
}

impl ServerCertVerifier for OfServers {
    fn verify_server_cert(
        &self,
        leaf: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        host: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let verified = self
            .trust
            .verify(leaf, intermediates, Purpose::Server, now)
            .map_err(invalid)?;

        if self.checks_host_name {
            let leaf = Certificate::parse(leaf).map_err(invalid)?;
            check_host(&leaf, host, &verified).map_err(invalid)?;
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        leaf: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        tls12_signature(&self.trust, message, leaf, signed)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        leaf: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        tls13_signature(&self.trust, message, leaf, signed)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.trust.schemes()
    }
}

impl ClientCertVerifier for OfClients {
    fn client_auth_mandatory(&self) -> bool {
        self.is_required
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &self.hints
    }

    fn verify_client_cert(
        &self,
        leaf: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        self.trust
            .verify(leaf, intermediates, Purpose::Client, now)
            .map_err(invalid)?;
        Ok(ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        leaf: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        tls12_signature(&self.trust, message, leaf, signed)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        leaf: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        tls13_signature(&self.trust, message, leaf, signed)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.trust.schemes()
    }
}

/// As in Java, the common name counts only for a certificate without DNS names, and never for an
/// address. Nor does it count outside the name constraints of the CAs.
fn check_host(
    leaf: &Certificate<'_>,
    host: &ServerName<'_>,
    verified: &Verified,
) -> Result<(), TlsError> {
    let host = match host {
        ServerName::IpAddress(address) => HostName::Ip((*address).into()),
        name => HostName::Dns(name.to_str().into_owned()),
    };

    let mut known = leaf.alternative_names();
    let has_dns_name = known.iter().any(|name| matches!(name, HostName::Dns(_)));
    if !has_dns_name
        && let Some(name) = leaf.common_name()
        && verified.may_name(&name)
    {
        known.push(HostName::Dns(name));
    }

    if known.iter().any(|name| name.covers(&host)) {
        return Ok(());
    }

    let known: Vec<String> = known.iter().map(HostName::to_string).collect();
    let known = names::shown(&known.join(", "));
    let predicate = format!(
        "is for [{known}], not for {host}: add it to the subject alternative names, or set \
         ssl.endpoint.identification.algorithm to nothing"
    );
    Err(leaf.refuse(&predicate).into())
}

/// Checks the signature of a TLS 1.2 handshake. The function of rustls for this parses the
/// certificate with webpki, which knows only version 3.
fn tls12_signature(
    trust: &Trust,
    message: &[u8],
    leaf: &CertificateDer<'_>,
    signed: &DigitallySignedStruct,
) -> Result<HandshakeSignatureValid, Error> {
    let leaf = Certificate::parse(leaf).map_err(invalid)?;
    let algorithms = trust
        .algorithms(signed.scheme)
        .mapping
        .iter()
        .filter(|(scheme, _)| *scheme == signed.scheme)
        .flat_map(|(_, algorithms)| algorithms.iter())
        .chain(crate::curve_p521::in_tls12(signed.scheme));

    if leaf.has_signed(message, signed.signature(), algorithms) {
        Ok(HandshakeSignatureValid::assertion())
    } else {
        Err(CertificateError::BadSignature.into())
    }
}

fn tls13_signature(
    trust: &Trust,
    message: &[u8],
    leaf: &CertificateDer<'_>,
    signed: &DigitallySignedStruct,
) -> Result<HandshakeSignatureValid, Error> {
    let leaf = Certificate::parse(leaf).map_err(invalid)?;
    verify_tls13_signature_with_raw_key(
        message,
        &leaf.public_key_info().into(),
        signed,
        trust.algorithms(signed.scheme),
    )
}

fn invalid(error: TlsError) -> Error {
    CertificateError::Other(OtherError(Arc::new(error))).into()
}
