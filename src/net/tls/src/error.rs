//! Why settings cannot be used or a handshake failed, each in one sentence without secrets.

use milena_runtime::io;
use rustls::{AlertDescription, CertificateError, Error, InvalidMessage, PeerIncompatible};

/// A setting, a store or a certificate that cannot be used.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("{0}")]
pub struct TlsError(pub(crate) String);

/// A certificate that fails a check.
#[derive(Debug, thiserror::Error)]
#[error("the certificate of {subject} {predicate}")]
pub(crate) struct InvalidCertificate {
    /// Its distinguished name, as messages show it.
    pub(crate) subject: String,
    /// What is wrong with it, such as "expired on …".
    pub(crate) predicate: String,
}

impl From<InvalidCertificate> for TlsError {
    fn from(error: InvalidCertificate) -> TlsError {
        TlsError(error.to_string())
    }
}

/// Why a store, or a key in it, cannot be read.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum StoreError {
    WrongPassword,
    Damaged,
    /// It continues a sentence that names the store.
    Unsupported(String),
}

/// Why a connection was not encrypted.
#[derive(Debug, thiserror::Error)]
pub enum HandshakeError {
    /// The connection failed or was closed. Another attempt may succeed.
    #[error("{0}")]
    Io(#[from] io::Error),
    /// The first bytes of the other side are no TLS record.
    #[error("the other side does not speak TLS")]
    NotTls,
    /// One side does not accept the other, or the own settings cannot be used.
    #[error("{0}")]
    Refused(String),
}

impl From<TlsError> for HandshakeError {
    fn from(error: TlsError) -> HandshakeError {
        HandshakeError::Refused(error.0)
    }
}

impl From<Error> for HandshakeError {
    fn from(error: Error) -> HandshakeError {
        match error {
            Error::InvalidMessage(
                InvalidMessage::InvalidContentType | InvalidMessage::UnknownProtocolVersion,
            ) => HandshakeError::NotTls,
            error => HandshakeError::Refused(sentence(&error)),
        }
    }
}

/// The error of a read after the handshake. With TLS 1.3, a client learns only now that it was
/// refused.
pub(crate) fn of_stream(error: &Error) -> io::Error {
    let kind = match error {
        Error::AlertReceived(alert) if is_about_certificate(*alert) => {
            io::ErrorKind::PermissionDenied
        }
        _ => io::ErrorKind::InvalidData,
    };
    io::Error::new(kind, sentence(error))
}

fn is_about_certificate(alert: AlertDescription) -> bool {
    use AlertDescription::{
        AccessDenied, BadCertificate, CertificateExpired, CertificateRequired, CertificateRevoked,
        CertificateUnknown, UnknownCA, UnsupportedCertificate,
    };

    matches!(
        alert,
        AccessDenied
            | BadCertificate
            | CertificateExpired
            | CertificateRequired
            | CertificateRevoked
            | CertificateUnknown
            | UnknownCA
            | UnsupportedCertificate
    )
}

/// Says what `error` means, and which setting may help.
fn sentence(error: &Error) -> String {
    use PeerIncompatible::{
        NoCipherSuitesInCommon, ServerDoesNotSupportTls12Or13,
        ServerTlsVersionIsDisabledByOurConfig, SupportedVersionsExtensionRequired, Tls12NotOffered,
        Tls12NotOfferedOrEnabled,
    };

    match error {
        Error::InvalidCertificate(CertificateError::Other(cause)) => cause.to_string(),
        Error::NoCertificatesPresented => {
            "the client showed no certificate, but ssl.client.auth requires one; \
             a client also shows none if its CA is not in the trust store, \
             or its key is of an unsupported kind (Ed448, DSA, RSASSA-PSS)"
                .into()
        }
        Error::AlertReceived(AlertDescription::CertificateRequired) => {
            "the server requires a client certificate: set ssl.keystore.location".into()
        }
        Error::AlertReceived(alert) if is_about_certificate(*alert) => format!(
            "the other side refused our certificate ({alert:?}): it must be valid, \
             have the right host name, and be signed by a CA in the trust store there"
        ),
        Error::AlertReceived(AlertDescription::ProtocolVersion)
        | Error::PeerIncompatible(
            ServerDoesNotSupportTls12Or13
            | ServerTlsVersionIsDisabledByOurConfig
            | SupportedVersionsExtensionRequired
            | Tls12NotOffered
            | Tls12NotOfferedOrEnabled,
        ) => "the two sides have no version of TLS in common: see ssl.enabled.protocols".into(),
        Error::PeerIncompatible(NoCipherSuitesInCommon) => {
            "the two sides have no cipher suite in common: see ssl.cipher.suites".into()
        }
        Error::AlertReceived(AlertDescription::HandshakeFailure) => {
            "the other side refused the TLS handshake: it may need a client certificate \
             or another cipher suite, or have a key of an unsupported kind \
             (Ed448, DSA, RSASSA-PSS)"
                .into()
        }
        error => format!("TLS failed: {error}"),
    }
}
