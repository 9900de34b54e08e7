//! Names in certificates, by Java's rules: ACLs and mapping rules contain distinguished names as
//! `X500Principal` writes them, and certificates that were made for Java often have their host name
//! only in the common name.

use std::collections::BTreeSet;
use std::fmt::{self, Write};
use std::net::IpAddr;

use x509_parser::asn1_rs::{Tag, ToDer};
use x509_parser::x509::{AttributeTypeAndValue, X509Name};

use crate::der;

/// The attributes that RFC 2253 has a keyword for.
const KEYWORDS: [(&str, &str); 9] = [
    ("2.5.4.3", "CN"),
    ("2.5.4.6", "C"),
    ("2.5.4.7", "L"),
    ("2.5.4.8", "ST"),
    ("2.5.4.9", "STREET"),
    ("2.5.4.10", "O"),
    ("2.5.4.11", "OU"),
    ("0.9.2342.19200300.100.1.1", "UID"),
    ("0.9.2342.19200300.100.1.25", "DC"),
];
/// The most characters of a name in a message.
const SHOWN_MAX: usize = 200;

/// `name` as `X500Principal.getName()` returns it.
pub(crate) fn rfc2253(name: &X509Name<'_>) -> String {
    let mut parts = Vec::new();
    for part in name.iter_rdn() {
        let attributes: Vec<String> = part.iter().map(attribute).collect();
        parts.push(attributes.join("+"));
    }
    parts.reverse();
    parts.join(",")
}

/// A name of the other side, made safe for a line of a log.
pub(crate) fn shown(name: &str) -> String {
    name.chars()
        .take(SHOWN_MAX)
        .map(|c| if c.is_control() { '?' } else { c })
        .collect()
}

fn attribute(attribute: &AttributeTypeAndValue<'_>) -> String {
    let id = der::dotted(attribute.attr_type());
    let keyword = KEYWORDS
        .iter()
        .find(|(known, _)| *known == id)
        .map(|(_, keyword)| *keyword);
    if let Some(keyword) = keyword
        && let Some(text) = text(attribute)
    {
        return format!("{keyword}={}", escaped(&text));
    }

    let mut written = format!("{}=#", keyword.unwrap_or(&id));
    for byte in attribute.attr_value().to_der_vec().unwrap_or_default() {
        // Writing to a string cannot fail.
        let _ = write!(written, "{byte:02x}");
    }

    written
}

/// The value of `attribute`, if it is a valid string.
pub(crate) fn text(attribute: &AttributeTypeAndValue<'_>) -> Option<String> {
    let value = attribute.attr_value();
    match value.tag() {
        Tag::Utf8String => String::from_utf8(value.data.to_vec()).ok(),
        Tag::PrintableString | Tag::Ia5String | Tag::T61String | Tag::GeneralString => {
            Some(value.data.iter().copied().map(char::from).collect())
        }
        Tag::BmpString => {
            let mut units = Vec::new();
            for pair in value.data.chunks(2) {
                units.push(u16::from_be_bytes(pair.try_into().ok()?));
            }
            String::from_utf16(&units).ok()
        }
        _ => None,
    }
}

fn escaped(text: &str) -> String {
    const BLANKS: [char; 2] = [' ', '\r'];

    // Blanks are escaped only at either end.
    let start = text.len() - text.trim_start_matches(BLANKS).len();
    let end = text.trim_end_matches(BLANKS).len();
    let inner = start..end;

    let mut escaped = String::new();
    for (index, c) in text.char_indices() {
        match c {
            '\0' => escaped.push_str("\\00"),
            _ if !inner.contains(&index) || ",=+<>#;\"\\".contains(c) => escaped.extend(['\\', c]),
            _ => escaped.push(c),
        }
    }

    escaped
}

/// A distinguished name in the form in which Java compares it: the type of a string, its case and
/// repeated blanks do not matter. CAs do not always copy their own name byte for byte into what
/// they issue.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct CanonicalName(Vec<BTreeSet<CanonicalAttribute>>);

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
struct CanonicalAttribute {
    /// As [`rfc2253`] reads it. With the bytes, a padded identifier would escape an excluded
    /// subtree.
    id: String,
    is_text: bool,
    value: Vec<u8>,
}

impl CanonicalName {
    pub(crate) fn new(name: &X509Name<'_>) -> CanonicalName {
        CanonicalName(
            name.iter_rdn()
                .map(|part| part.iter().map(CanonicalAttribute::new).collect())
                .collect(),
        )
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether this name is `base`, or lies below it in the directory.
    pub(crate) fn starts_with(&self, base: &CanonicalName) -> bool {
        self.0.starts_with(&base.0)
    }
}

impl CanonicalAttribute {
    fn new(attribute: &AttributeTypeAndValue<'_>) -> CanonicalAttribute {
        let id = der::dotted(attribute.attr_type());
        let Some(text) = text(attribute) else {
            return CanonicalAttribute {
                id,
                is_text: false,
                value: attribute.attr_value().data.to_vec(),
            };
        };

        let words: Vec<&str> = text.split(' ').filter(|word| !word.is_empty()).collect();
        CanonicalAttribute {
            id,
            is_text: true,
            value: words.join(" ").to_lowercase().into_bytes(),
        }
    }
}

/// A host as a certificate or a client names it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum HostName {
    Dns(String),
    Ip(IpAddr),
}

impl fmt::Display for HostName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            HostName::Dns(name) => f.write_str(name),
            HostName::Ip(address) => address.fmt(f),
        }
    }
}

impl HostName {
    /// Whether this name of a certificate stands for `host`. A star stands for a part of the first
    /// label.
    pub(crate) fn covers(&self, host: &HostName) -> bool {
        let (HostName::Dns(pattern), HostName::Dns(host)) = (self, host) else {
            return self == host;
        };

        let pattern = pattern.trim_end_matches('.').to_ascii_lowercase();
        let host = host.trim_end_matches('.').to_ascii_lowercase();
        let Some((pattern_label, pattern_domain)) = pattern.split_once('.') else {
            return pattern == host;
        };
        let Some((host_label, host_domain)) = host.split_once('.') else {
            return false;
        };

        let label_matches = match pattern_label.split_once('*') {
            Some((start, end)) => host_label
                .strip_prefix(start)
                .is_some_and(|rest| rest.ends_with(end)),
            None => pattern_label == host_label,
        };
        label_matches && pattern_domain == host_domain
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_star_covers_one_label() {
        let covers = |pattern: &str, host: &str| {
            HostName::Dns(pattern.into()).covers(&HostName::Dns(host.into()))
        };

        for (pattern, host) in [
            ("Kafka", "kafka."),
            ("*.a.b", "x.A.b"),
            ("k*1.a", "kafka-1.a"),
        ] {
            assert!(covers(pattern, host), "{pattern} {host}");
        }

        for (pattern, host) in [
            ("*", "x"),
            ("*.a.b", "x.y.a.b"),
            ("*.a.b", "a.b"),
            ("x.*.b", "x.a.b"),
            ("ab*ba.c", "aba.c"),
        ] {
            assert!(!covers(pattern, host), "{pattern} {host}");
        }

        assert!(!HostName::Dns("127.0.0.1".into()).covers(&HostName::Ip([127, 0, 0, 1].into())));
    }
}
