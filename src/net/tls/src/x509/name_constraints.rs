//! Name constraints: the names for which a CA may issue certificates (RFC 5280, 4.2.1.10). A name
//! must lie in no excluded subtree and, if there are permitted subtrees for its kind of name, in
//! one of them.

use std::mem::discriminant;
use std::net::IpAddr;

use milena_text::uri::Uri;
use x509_parser::asn1_rs::FromDer;
use x509_parser::extensions::GeneralName;
use x509_parser::oid_registry::OID_X509_EXT_NAME_CONSTRAINTS;

use crate::der::{EXPLICIT, Value};
use crate::error::InvalidCertificate;
use crate::x509::certificate::Certificate;
use crate::x509::names::{self, CanonicalName, HostName};

/// The field `minimum` of a subtree with its default, the only value that RFC 5280 allows.
const MINIMUM_ZERO: [u8; 3] = [0x80, 1, 0];

/// A name of a certificate, or the root of a subtree of names. Text is in lower case.
pub(crate) enum Name {
    Directory(CanonicalName),
    Dns(String),
    Email(String),
    /// Only the host of a URI is constrained. `None` if a URI has no host name.
    UriHost(Option<String>),
    /// An address. In a subtree, its mask follows.
    Ip(Vec<u8>),
    /// A kind that is not compared, by its tag.
    Other(u32),
}

/// The constraints of one CA.
#[derive(Default)]
pub(crate) struct NameConstraints {
    permitted: Vec<Name>,
    excluded: Vec<Name>,
}

impl NameConstraints {
    pub(crate) fn of(ca: &Certificate<'_>) -> Result<Option<NameConstraints>, InvalidCertificate> {
        let invalid =
            || ca.refuse("has nameConstraints that are invalid or have a minimum or maximum");
        let extension = ca.x509.get_extension_unique(&OID_X509_EXT_NAME_CONSTRAINTS);
        let Some(extension) = extension.map_err(|_| invalid())? else {
            return Ok(None);
        };

        let constraints = NameConstraints::parse(extension.value).ok_or_else(invalid)?;
        Ok(Some(constraints))
    }

    /// x509-parser takes a list of subtrees that it cannot read for a missing one, which would
    /// permit everything.
    fn parse(der: &[u8]) -> Option<NameConstraints> {
        let mut constraints = NameConstraints::default();
        for list in Value::first(der)?.parts()? {
            let subtrees = match list.tag.checked_sub(EXPLICIT)? {
                0 => &mut constraints.permitted,
                1 => &mut constraints.excluded,
                _ => return None,
            };

            for subtree in list.parts()? {
                let (distances, base) = GeneralName::from_der(subtree.content).ok()?;
                if !distances.is_empty() && distances != MINIMUM_ZERO {
                    return None;
                }
                subtrees.push(Name::of_subtree(&base)?);
            }
        }

        Some(constraints)
    }

    pub(crate) fn subtree_count(&self) -> usize {
        self.permitted.len() + self.excluded.len()
    }

    pub(crate) fn allows(&self, name: &Name) -> bool {
        if !name.is_comparable() {
            // It may be in any subtree of its kind, and is certainly in none.
            let mut subtrees = self.permitted.iter().chain(&self.excluded);
            return !subtrees.any(|subtree| name.is_like(subtree));
        }

        let is_same_kind = |subtree: &&Name| name.is_like(subtree);
        let mut excluded = self.excluded.iter().filter(is_same_kind);
        if excluded.any(|subtree| name.may_be_in(subtree)) {
            return false;
        }

        let mut permitted = self.permitted.iter().filter(is_same_kind).peekable();
        let is_unrestricted = permitted.peek().is_none();
        is_unrestricted || permitted.any(|subtree| name.is_in(subtree))
    }
}

/// The subject and the alternative names of `certificate`. `None` if one of them is invalid.
pub(crate) fn names_of(certificate: &Certificate<'_>) -> Option<Vec<Name>> {
    let mut all = Vec::new();
    if !certificate.canonical_subject.is_empty() {
        all.push(Name::Directory(certificate.canonical_subject.clone()));
    }

    match certificate.x509.subject_alternative_name().ok()? {
        Some(alternatives) => {
            for name in &alternatives.value.general_names {
                all.push(Name::new(name)?);
            }
        }
        None => {
            for address in certificate.x509.subject().iter_email() {
                all.push(Name::Email(names::text(address)?.to_ascii_lowercase()));
            }
        }
    }

    Some(all)
}

/// The common name of `certificate`, if it looks like a host and no alternative name of that kind
/// replaces it.
pub(crate) fn host_in_common_name(certificate: &Certificate<'_>) -> Option<Name> {
    let text = certificate.common_name()?;
    let alternatives = certificate.alternative_names();
    if let Ok(address) = text.parse::<IpAddr>() {
        let is_replaced = alternatives
            .iter()
            .any(|name| matches!(name, HostName::Ip(_)));
        let octets = match address {
            IpAddr::V4(address) => address.octets().to_vec(),
            IpAddr::V6(address) => address.octets().to_vec(),
        };
        return (!is_replaced).then_some(Name::Ip(octets));
    }

    let is_label = |label: &str| {
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-*".contains(&byte);
        !label.is_empty() && !label.starts_with('-') && label.bytes().all(is_allowed)
    };
    let is_replaced = alternatives
        .iter()
        .any(|name| matches!(name, HostName::Dns(_)));
    let is_host = text.split('.').all(is_label);
    (is_host && !is_replaced).then(|| Name::dns(&text))
}

impl Name {
    pub(crate) fn dns(name: &str) -> Name {
        Name::Dns(plain_host(name))
    }

    fn of_subtree(base: &GeneralName<'_>) -> Option<Name> {
        match base {
            // A subtree should have only the host, but some CAs write a whole URI.
            GeneralName::URI(text) => {
                let rest = text.split_once("://").map_or(*text, |(_scheme, rest)| rest);
                let host = rest.split([':', '/']).next()?;
                Some(Name::UriHost(Some(plain_host(host))))
            }
            _ => Name::new(base),
        }
    }

    fn new(name: &GeneralName<'_>) -> Option<Name> {
        Some(match name {
            GeneralName::DirectoryName(name) => Name::Directory(CanonicalName::new(name)),
            GeneralName::DNSName(name) => Name::dns(name),
            GeneralName::RFC822Name(address) => Name::Email(address.to_ascii_lowercase()),
            GeneralName::URI(uri) => Name::UriHost(host_of_uri(uri)),
            GeneralName::IPAddress(octets) => Name::Ip(octets.to_vec()),
            GeneralName::OtherName(..) => Name::Other(0),
            GeneralName::X400Address(_) => Name::Other(3),
            GeneralName::EDIPartyName(_) => Name::Other(5),
            GeneralName::RegisteredID(_) => Name::Other(8),
            GeneralName::Invalid(..) => return None,
        })
    }

    /// For a message.
    pub(crate) fn describe(&self) -> String {
        match self {
            Name::Directory(_) => "a distinguished name".into(),
            Name::Dns(name) => format!("the host name {}", names::shown(name)),
            Name::Email(address) => format!("the email address {}", names::shown(address)),
            Name::UriHost(None) => "a URI without a host name".into(),
            Name::UriHost(Some(host)) => format!("a URI with the host {}", names::shown(host)),
            Name::Ip(_) => "an IP address".into(),
            Name::Other(_) => "an unsupported kind of name, such as otherName,".into(),
        }
    }

    /// Whether this name of a certificate has the form that constraints of its kind expect.
    fn is_comparable(&self) -> bool {
        match self {
            Name::Directory(_) => true,
            Name::Dns(pattern) => is_host_name(&pattern.replace('*', "x")),
            Name::Email(address) => address
                .split_once('@')
                .is_some_and(|(_, host)| is_host_name(host)),
            Name::UriHost(host) => host.is_some(),
            Name::Ip(octets) => matches!(octets.len(), 4 | 16),
            Name::Other(_) => false,
        }
    }

    /// Whether `subtree` is about this kind of name.
    fn is_like(&self, subtree: &Name) -> bool {
        match (self, subtree) {
            (Name::Other(tag), Name::Other(other)) => tag == other,
            _ => discriminant(self) == discriminant(subtree),
        }
    }

    /// Whether everything that this name stands for lies in `subtree`. An empty subtree has all
    /// names of its kind.
    fn is_in(&self, subtree: &Name) -> bool {
        match (self, subtree) {
            (Name::Directory(name), Name::Directory(base)) => name.starts_with(base),
            (Name::Dns(name), Name::Dns(base)) => {
                let is_below = name
                    .strip_suffix(base.as_str())
                    .is_some_and(|start| start.ends_with('.'));
                is_below || is_host_in(name, base)
            }
            (Name::Email(address), Name::Email(base)) if base.contains('@') => address == base,
            (Name::Email(address), Name::Email(base)) => address
                .rsplit_once('@')
                .is_some_and(|(_, host)| is_host_in(host, base)),
            (Name::UriHost(Some(host)), Name::UriHost(Some(base))) => is_host_in(host, base),
            (Name::Ip(address), Name::Ip(range)) if range.len() == 2 * address.len() => {
                // The range is a network address, followed by its mask.
                let (network, mask) = range.split_at(address.len());
                (0..address.len()).all(|index| (address[index] ^ network[index]) & mask[index] == 0)
            }
            (Name::Ip(_), Name::Ip(range)) => range.is_empty(),
            _ => false,
        }
    }

    /// Whether something that this name stands for may lie in `subtree`.
    fn may_be_in(&self, subtree: &Name) -> bool {
        match (self, subtree) {
            (Name::Dns(pattern), Name::Dns(base)) if pattern.contains('*') => {
                self.is_in(subtree)
                    || HostName::Dns(pattern.clone()).covers(&HostName::Dns(base.clone()))
            }
            _ => self.is_in(subtree),
        }
    }
}

/// `example.com` stands for that host, and `.example.com` for all hosts below it.
fn is_host_in(host: &str, base: &str) -> bool {
    base.is_empty() || host == base || (base.starts_with('.') && host.ends_with(base))
}

fn plain_host(host: &str) -> String {
    host.trim_end_matches('.').to_ascii_lowercase()
}

fn is_host_name(text: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte);
    text.split('.')
        .all(|label| !label.is_empty() && label.bytes().all(is_allowed))
}

/// The host in `scheme://user@host:port/path`, if it is a name. An IP address is none, and neither
/// is text that parsers of URIs read in different ways.
fn host_of_uri(text: &str) -> Option<String> {
    let uri = Uri::split(text);
    let scheme = uri.scheme?;
    let is_of_scheme = |byte: u8| byte.is_ascii_alphanumeric() || b"+-.".contains(&byte);
    if scheme.is_empty() || !scheme.bytes().all(is_of_scheme) || text.contains(['\\', ' ']) {
        return None;
    }

    let authority = uri.authority?;
    let address = authority
        .split_once('@')
        .map_or(authority, |(_user, address)| address);
    let (host, port) = address.split_once(':').unwrap_or((address, ""));

    let host = plain_host(host);
    let is_name = is_host_name(&host) && host.parse::<IpAddr>().is_err();
    (is_name && port.bytes().all(|byte| byte.is_ascii_digit())).then_some(host)
}
