//! The facts in one X.509 certificate of any version.

use std::net::IpAddr;

use rustls::pki_types::{SignatureVerificationAlgorithm, UnixTime};
use x509_parser::asn1_rs::FromDer;
use x509_parser::certificate::X509Certificate;
use x509_parser::extensions::{GeneralName, ParsedExtension};
use x509_parser::public_key::PublicKey;
use x509_parser::x509::X509Version;

use crate::names::{self, HostName};
use crate::{TlsError, der};

/// The side of a connection that shows a certificate.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Purpose {
    Server,
    Client,
}

pub(crate) struct Certificate<'a> {
    pub(crate) der: &'a [u8],
    x509: X509Certificate<'a>,
}

impl<'a> Certificate<'a> {
    pub(crate) fn parse(der: &'a [u8]) -> Result<Certificate<'a>, TlsError> {
        match X509Certificate::from_der(der) {
            Ok(([], x509)) => Ok(Certificate { der, x509 }),
            _ => Err(TlsError("a certificate cannot be parsed".into())),
        }
    }

    /// The distinguished name, as Java writes it.
    pub(crate) fn subject(&self) -> String {
        names::rfc2253(self.x509.subject())
    }

    /// The encoded distinguished name.
    pub(crate) fn encoded_subject(&self) -> &[u8] {
        self.x509.subject().as_raw()
    }

    pub(crate) fn issuer(&self) -> String {
        names::rfc2253(self.x509.issuer())
    }

    /// The error that says `predicate` about this certificate.
    pub(crate) fn refuse(&self, predicate: &str) -> TlsError {
        TlsError(format!("the certificate of {} {predicate}", names::shown(&self.subject())))
    }

    /// Whether `other` has the name of this certificate's issuer.
    pub(crate) fn names_issuer(&self, other: &Certificate<'_>) -> bool {
        self.x509.issuer().as_raw() == other.x509.subject().as_raw()
    }

    pub(crate) fn public_key(&self) -> &[u8] {
        &self.x509.public_key().subject_public_key.data
    }

    /// The encoded SubjectPublicKeyInfo.
    pub(crate) fn public_key_info(&self) -> &[u8] {
        self.x509.public_key().raw
    }

    /// Whether ring can sign with a key of this kind and size.
    pub(crate) fn has_supported_key(&self) -> bool {
        const ED25519_BYTES: usize = 32;
        match self.x509.public_key().parsed() {
            Ok(PublicKey::RSA(key)) => (2048..=4096).contains(&key.key_size()),
            Ok(PublicKey::EC(point)) => matches!(point.key_size(), 256 | 384),
            _ => self.public_key().len() == ED25519_BYTES,
        }
    }

    pub(crate) fn is_version_1(&self) -> bool {
        self.x509.version() == X509Version::V1
    }

    pub(crate) fn is_ca(&self) -> bool {
        self.x509.is_ca()
    }

    /// Whether this is a CA that may have `below` other CAs between itself and a leaf.
    pub(crate) fn may_sign(&self, below: usize) -> bool {
        let Ok(Some(constraints)) = self.x509.basic_constraints() else { return false };
        let signs =
            self.x509.key_usage().is_ok_and(|usage| usage.is_none_or(|usage| usage.value.key_cert_sign()));
        let is_near = constraints.value.path_len_constraint.is_none_or(|most| below <= most as usize);
        constraints.value.ca && signs && is_near
    }

    /// Whether it restricts names, or has another critical extension that [`crate::chain`] does not check.
    pub(crate) fn has_restrictions(&self) -> bool {
        self.x509.extensions().iter().any(|extension| match extension.parsed_extension() {
            ParsedExtension::BasicConstraints(_)
            | ParsedExtension::KeyUsage(_)
            | ParsedExtension::ExtendedKeyUsage(_)
            | ParsedExtension::SubjectAlternativeName(_) => false,
            ParsedExtension::NameConstraints(_) | ParsedExtension::ParseError { .. } => true,
            _ => extension.critical,
        })
    }

    /// Whether this CA may sign only for some names.
    pub(crate) fn constrains_names(&self) -> bool {
        !matches!(self.x509.name_constraints(), Ok(None))
    }

    /// Whether it signs others when it is in a trust store. A root of version 1 cannot say that it is a CA.
    pub(crate) fn is_anchor(&self) -> bool {
        self.is_ca() || (self.is_version_1() && self.names_issuer(self))
    }

    pub(crate) fn check_validity(&self, now: UnixTime) -> Result<(), TlsError> {
        let validity = self.x509.validity();
        let now = i64::try_from(now.as_secs()).unwrap_or(i64::MAX);
        if now > validity.not_after.timestamp() {
            return Err(self.refuse(&format!("expired on {}", validity.not_after)));
        }
        if now < validity.not_before.timestamp() {
            return Err(self.refuse(&format!("is not valid before {}", validity.not_before)));
        }
        Ok(())
    }

    pub(crate) fn check_purpose(&self, purpose: Purpose) -> Result<(), TlsError> {
        let (name, is_allowed) = match (self.x509.extended_key_usage(), purpose) {
            (Ok(None), _) => return Ok(()),
            (Ok(Some(usage)), Purpose::Server) => ("serverAuth", usage.value.server_auth || usage.value.any),
            (Ok(Some(usage)), Purpose::Client) => ("clientAuth", usage.value.client_auth || usage.value.any),
            (Err(_), _) => return Err(self.refuse("has an invalid extended key usage")),
        };
        match is_allowed {
            true => Ok(()),
            false => Err(self.refuse(&format!("lacks {name} in its extended key usage"))),
        }
    }

    /// The DNS names and IP addresses among the subject's alternative names.
    pub(crate) fn alternative_names(&self) -> Vec<HostName> {
        let Ok(Some(names)) = self.x509.subject_alternative_name() else { return Vec::new() };
        let host = |name: &GeneralName<'_>| match name {
            GeneralName::DNSName(name) => Some(HostName::Dns((*name).to_owned())),
            GeneralName::IPAddress(bytes) => {
                let v4 = <[u8; 4]>::try_from(*bytes).map(IpAddr::from);
                v4.or_else(|_| <[u8; 16]>::try_from(*bytes).map(IpAddr::from)).ok().map(HostName::Ip)
            }
            _ => None,
        };
        names.value.general_names.iter().filter_map(host).collect()
    }

    /// The most specific common name.
    pub(crate) fn common_name(&self) -> Option<String> {
        names::text(self.x509.subject().iter_common_name().last()?)
    }

    /// Whether this certificate's key made `signature` of `message`, with one of the `algorithms`.
    pub(crate) fn has_signed<'s>(
        &self,
        message: &[u8],
        signature: &[u8],
        mut algorithms: impl Iterator<Item = &'s &'static dyn SignatureVerificationAlgorithm>,
    ) -> bool {
        let kind = der::element(self.public_key_info(), 0);
        algorithms.any(|algorithm| {
            kind == Some(algorithm.public_key_alg_id().as_ref())
                && algorithm.verify_signature(self.public_key(), message, signature).is_ok()
        })
    }

    /// Whether `algorithm` is the one with which this certificate was signed.
    pub(crate) fn is_signed_with(&self, algorithm: &dyn SignatureVerificationAlgorithm) -> bool {
        der::element(self.der, 1) == Some(algorithm.signature_alg_id().as_ref())
    }

    pub(crate) fn is_signed_by(
        &self,
        issuer: &Certificate<'_>,
        algorithms: &[&'static dyn SignatureVerificationAlgorithm],
    ) -> bool {
        let used = algorithms.iter().filter(|algorithm| self.is_signed_with(**algorithm));
        self.names_issuer(issuer)
            && issuer.has_signed(self.x509.tbs_certificate.as_ref(), &self.x509.signature_value.data, used)
    }
}
