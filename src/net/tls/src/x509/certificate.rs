//! The facts in one X.509 certificate of any version, and the checks that need no other
//! certificate.

use std::collections::BTreeSet;
use std::net::IpAddr;

use rustls::pki_types::{SignatureVerificationAlgorithm, UnixTime};
use x509_parser::asn1_rs::FromDer;
use x509_parser::certificate::X509Certificate;
use x509_parser::extensions::{GeneralName, ParsedExtension};
use x509_parser::public_key::PublicKey;
use x509_parser::x509::X509Version;

use crate::error::InvalidCertificate;
use crate::x509::algorithms::KeyKind;
use crate::x509::names::{self, CanonicalName, HostName};
use crate::x509::revocation::RevocationList;
use crate::{TlsError, der};

/// The side of a connection that shows a certificate.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Purpose {
    Server,
    Client,
}

pub(crate) struct Certificate<'a> {
    pub(crate) der: &'a [u8],
    pub(crate) x509: X509Certificate<'a>,
    pub(crate) canonical_subject: CanonicalName,
    pub(crate) canonical_issuer: CanonicalName,
}

impl<'a> Certificate<'a> {
    pub(crate) fn parse(der: &'a [u8]) -> Result<Certificate<'a>, TlsError> {
        match X509Certificate::from_der(der) {
            Ok(([], x509)) => Ok(Certificate {
                der,
                canonical_subject: CanonicalName::new(x509.subject()),
                canonical_issuer: CanonicalName::new(x509.issuer()),
                x509,
            }),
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

    /// The distinguished name, made safe for a message.
    pub(crate) fn shown_subject(&self) -> String {
        if self.canonical_subject.is_empty() {
            return "an empty subject".to_owned();
        }
        names::shown(&self.subject())
    }

    /// The error that says `predicate` about this certificate.
    pub(crate) fn refuse(&self, predicate: &str) -> InvalidCertificate {
        InvalidCertificate {
            subject: self.shown_subject(),
            predicate: predicate.to_owned(),
        }
    }

    /// Whether `other` has the name of this certificate's issuer.
    pub(crate) fn names_issuer(&self, other: &Certificate<'_>) -> bool {
        self.canonical_issuer == other.canonical_subject
    }

    /// Whether subject and issuer are the same: in a root, or in a CA that certifies its own new
    /// key.
    pub(crate) fn is_self_issued(&self) -> bool {
        self.names_issuer(self)
    }

    pub(crate) fn key_kind(&self) -> KeyKind {
        KeyKind::of(self.x509.public_key())
    }

    pub(crate) fn public_key(&self) -> &[u8] {
        &self.x509.public_key().subject_public_key.data
    }

    /// The encoded SubjectPublicKeyInfo.
    pub(crate) fn public_key_info(&self) -> &[u8] {
        self.x509.public_key().raw
    }

    /// Whether this side can sign with a key of this kind and size.
    pub(crate) fn has_supported_key(&self) -> bool {
        const ED25519_BYTES: usize = 32;
        match self.x509.public_key().parsed() {
            Ok(PublicKey::RSA(key)) => (2048..=4096).contains(&key.key_size()),
            Ok(PublicKey::EC(_)) => !matches!(self.key_kind(), KeyKind::Unsupported(_)),
            _ => self.public_key().len() == ED25519_BYTES,
        }
    }

    /// Checks that this certificate of a trust store may sign others. If all might, a client whose
    /// own certificate is trusted could give itself any name.
    pub(crate) fn check_anchor(&self) -> Result<(), InvalidCertificate> {
        // A root of version 1 cannot say that it is a CA.
        if self.x509.version() == X509Version::V1 && self.is_self_issued() {
            return Ok(());
        }
        self.check_issuer(0)
    }

    /// Checks that this is a CA that may have `cas_below` other CAs between itself and a leaf.
    pub(crate) fn check_issuer(&self, cas_below: u32) -> Result<(), InvalidCertificate> {
        let constraints = match self.x509.basic_constraints() {
            Ok(Some(constraints)) if constraints.value.ca => constraints.value,
            _ => return Err(self.refuse("has signed another, but lacks basicConstraints=CA:TRUE")),
        };

        if let Some(max) = constraints.path_len_constraint
            && cas_below > max
        {
            return Err(self.refuse(&format!(
                "has more CAs below it than its pathlen of {max} allows"
            )));
        }

        let may_sign = match self.x509.key_usage() {
            Ok(Some(usage)) => usage.value.key_cert_sign(),
            Ok(None) => true,
            Err(_) => false,
        };
        if !may_sign {
            return Err(self.refuse("has signed another, but lacks keyCertSign in its key usage"));
        }

        Ok(())
    }

    /// Checks that [`crate::x509::chain`] understands every extension that the issuer does not
    /// allow to be ignored.
    pub(crate) fn check_extensions(&self) -> Result<(), InvalidCertificate> {
        let mut seen = BTreeSet::new();
        for extension in self.x509.extensions() {
            let is_understood = matches!(
                extension.parsed_extension(),
                ParsedExtension::BasicConstraints(_)
                    | ParsedExtension::CertificatePolicies(_)
                    | ParsedExtension::ExtendedKeyUsage(_)
                    | ParsedExtension::InhibitAnyPolicy(_)
                    | ParsedExtension::KeyUsage(_)
                    | ParsedExtension::NameConstraints(_)
                    | ParsedExtension::PolicyConstraints(_)
                    | ParsedExtension::PolicyMappings(_)
                    | ParsedExtension::SubjectAlternativeName(_)
            );

            let id = || names::shown(&der::dotted(&extension.oid));
            if extension.critical && !is_understood {
                return Err(self.refuse(&format!(
                    "has the critical extension {}, which is unsupported or invalid",
                    id()
                )));
            }

            if !seen.insert(extension.oid.as_bytes()) {
                return Err(self.refuse(&format!("has the extension {} twice", id())));
            }
        }

        Ok(())
    }

    /// Checks that it names its issuer and its owner (RFC 5280, 4.1.2.4 and 4.2.1.6).
    pub(crate) fn check_named(&self) -> Result<(), InvalidCertificate> {
        if self.issuer().is_empty() {
            return Err(self.refuse("names no issuer"));
        }

        let has_critical_alternative = match self.x509.subject_alternative_name() {
            Ok(Some(names)) => names.critical && !names.value.general_names.is_empty(),
            _ => false,
        };
        if self.subject().is_empty() && !has_critical_alternative {
            return Err(self.refuse("needs a critical subjectAltName"));
        }
        Ok(())
    }

    pub(crate) fn check_not_revoked(
        &self,
        lists: &[RevocationList],
    ) -> Result<(), InvalidCertificate> {
        if lists
            .iter()
            .any(|list| list.revokes(&self.canonical_issuer, &self.x509.serial))
        {
            return Err(self.refuse("is revoked by a list in the trust store"));
        }
        Ok(())
    }

    /// When it expires, in seconds since 1970.
    pub(crate) fn not_after(&self) -> i64 {
        self.x509.validity().not_after.timestamp()
    }

    pub(crate) fn check_validity(&self, now: UnixTime) -> Result<(), InvalidCertificate> {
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

    /// Checks that the extended key usage, if there is one, allows `purpose`.
    pub(crate) fn check_extended_usage(&self, purpose: Purpose) -> Result<(), InvalidCertificate> {
        let usage = self
            .x509
            .extended_key_usage()
            .map_err(|_| self.refuse("has an invalid extended key usage"))?;
        let Some(usage) = usage else { return Ok(()) };
        let (name, is_listed) = match purpose {
            Purpose::Server => ("serverAuth", usage.value.server_auth),
            Purpose::Client => ("clientAuth", usage.value.client_auth),
        };
        if !is_listed && !usage.value.any {
            return Err(self.refuse(&format!("lacks {name} in its extended key usage")));
        }

        Ok(())
    }

    /// Checks that a leaf may be used for `purpose`. Java does not ask this of its CAs.
    pub(crate) fn check_purpose(&self, purpose: Purpose) -> Result<(), InvalidCertificate> {
        self.check_extended_usage(purpose)?;

        // With every supported cipher suite, a side proves its key by signing.
        let usage = self
            .x509
            .key_usage()
            .map_err(|_| self.refuse("has an invalid key usage"))?;
        if usage.is_some_and(|usage| !usage.value.digital_signature()) {
            return Err(self.refuse("lacks digitalSignature in its key usage"));
        }

        for extension in self.x509.extensions() {
            if let ParsedExtension::NSCertType(types) = extension.parsed_extension() {
                let (name, is_listed) = match purpose {
                    Purpose::Server => ("server", types.ssl_server()),
                    Purpose::Client => ("client", types.ssl_client()),
                };
                if !is_listed {
                    return Err(self.refuse(&format!("lacks {name} in its nsCertType")));
                }
            }
        }
        Ok(())
    }

    /// The DNS names and IP addresses among the subject's alternative names.
    pub(crate) fn alternative_names(&self) -> Vec<HostName> {
        let Ok(Some(names)) = self.x509.subject_alternative_name() else {
            return Vec::new();
        };

        let mut hosts = Vec::new();
        for name in &names.value.general_names {
            match name {
                GeneralName::DNSName(name) => hosts.push(HostName::Dns((*name).to_owned())),
                GeneralName::IPAddress(bytes) => {
                    if let Ok(v4) = <[u8; 4]>::try_from(*bytes) {
                        hosts.push(HostName::Ip(IpAddr::from(v4)));
                    } else if let Ok(v6) = <[u8; 16]>::try_from(*bytes) {
                        hosts.push(HostName::Ip(IpAddr::from(v6)));
                    }
                }
                _ => {}
            }
        }
        hosts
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
        let key_algorithm = der::element(self.public_key_info(), 0);
        algorithms.any(|algorithm| {
            key_algorithm == Some(algorithm.public_key_alg_id().as_ref())
                && algorithm
                    .verify_signature(self.public_key(), message, signature)
                    .is_ok()
        })
    }
}
