//! An `http:` or `https:` URL as a request needs it, and where a redirect leads from it (RFC 3986,
//! section 5).

use std::fmt;

use milena_http::Url;
use milena_text::uri::Uri;
use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};

/// What providers leave unencoded in a `Location`, but a request cannot have.
const UNSENDABLE: &AsciiSet = &CONTROLS.add(b' ').add(b'"').add(b'<').add(b'>').add(b'`');
/// The most characters of a path in a message.
const SHOWN_MAX: usize = 200;

#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Address {
    /// Scheme, host and port.
    pub(crate) origin: Url,
    /// Path and query, as they were written: some providers need a final slash.
    pub(crate) target: String,
}

impl Address {
    pub(crate) fn parse(url: &str) -> Result<Address, String> {
        let uri = Uri::split(url);
        let (Some(scheme), Some(authority)) = (uri.scheme, uri.authority) else {
            return Err("the URL must start with https://, http:// or file:".to_owned());
        };

        let path = if uri.path.is_empty() { "/" } else { uri.path };
        let target = match uri.query {
            Some(query) => format!("{path}?{query}"),
            None => path.to_owned(),
        };
        if !target.bytes().all(|byte| byte.is_ascii_graphic()) {
            return Err("the URL has a character that must be encoded".to_owned());
        }

        let origin = format!("{scheme}://{authority}")
            .parse::<Url>()
            .map_err(|error| error.to_string())?;
        Ok(Address { origin, target })
    }

    /// Where the header `Location` leads from here.
    pub(crate) fn redirected(&self, location: &str) -> Result<Address, String> {
        let location = utf8_percent_encode(location.trim(), UNSENDABLE).to_string();
        let reference = Uri::split(&location);
        let Address { origin, target } = self;

        let absolute = if reference.scheme.is_some() {
            location
        } else if reference.authority.is_some() {
            let scheme = if origin.is_https() { "https" } else { "http" };
            format!("{scheme}:{location}")
        } else if reference.path.starts_with('/') {
            format!("{origin}{location}")
        } else if reference.path.is_empty() && reference.query.is_none() {
            format!("{origin}{target}")
        } else if reference.path.is_empty() {
            format!("{origin}{}{location}", self.path())
        } else {
            let (folder, _) = self.path().rsplit_once('/').unwrap_or_default();
            format!("{origin}{folder}/{location}")
        };

        let mut next = Address::parse(&absolute).map_err(|_| "is not a valid http or https URL")?;
        if next.origin.has_credentials() {
            return Err("has a password in it".to_owned());
        }
        if origin.is_https() && !next.origin.is_https() {
            return Err("leads from https to http".to_owned());
        }

        let (path, query) = next.target.split_at(next.path().len());
        next.target = without_dot_segments(path) + query;
        Ok(next)
    }

    /// Whether both have the same scheme, host and port.
    pub(crate) fn has_origin_of(&self, other: &Address) -> bool {
        self.origin
            .to_string()
            .eq_ignore_ascii_case(&other.origin.to_string())
    }

    fn path(&self) -> &str {
        self.target.split('?').next().unwrap_or_default()
    }
}

/// Without credentials and query.
impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{:.SHOWN_MAX$}", self.origin, self.path())
    }
}

fn without_dot_segments(path: &str) -> String {
    let mut kept = Vec::new();
    for segment in path.split('/').skip(1) {
        match segment {
            "." => {}
            ".." => {
                kept.pop();
            }
            _ => kept.push(segment),
        }
    }

    if path.ends_with("/.") || path.ends_with("/..") {
        kept.push("");
    }

    format!("/{}", kept.join("/"))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    fn from_provider(location: &str) -> Result<Address, String> {
        Address::parse("https://user:password@a.example/b/c/d?q#f")
            .unwrap()
            .redirected(location)
    }

    #[test]
    fn a_location_is_resolved_against_the_request() {
        for (location, expected) in [
            ("g", "https://a.example/b/c/g"),
            (
                "g?to=http://x/../y#z",
                "https://a.example/b/c/g?to=http://x/../y",
            ),
            ("../g/", "https://a.example/b/g/"),
            ("../../../g", "https://a.example/g"),
            ("..", "https://a.example/b/"),
            ("?y", "https://a.example/b/c/d?y"),
            ("", "https://a.example/b/c/d?q"),
            ("/g h/ü", "https://a.example/g%20h/%C3%BC"),
            ("//b.example", "https://b.example/"),
            ("HTTPS://[::1]:8443?x", "https://[::1]:8443/?x"),
        ] {
            assert_eq!(
                from_provider(location),
                Address::parse(expected),
                "{location}"
            );
        }
    }

    #[test]
    fn a_location_that_is_unsafe_is_refused() {
        for (location, reason) in [
            ("http://a.example/", "leads from https to http"),
            ("HTTP://a.example:443/", "leads from https to http"),
            ("file:///keys.json", "is not a valid http or https URL"),
            ("https://name:word@b.example/", "has a password in it"),
        ] {
            assert_eq!(from_provider(location), Err(reason.to_owned()));
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig {
            rng_seed: RngSeed::Fixed(1),
            ..ProptestConfig::default()
        })]

        #[test]
        fn no_location_leaves_https_or_breaks_the_request(
            location in "(https?:|//|/|\\.\\.|[?#@: \r\n]|a|\\PC){0,12}"
        ) {
            if let Ok(next) = from_provider(&location) {
                prop_assert!(next.origin.is_https() && !next.origin.has_credentials());
                prop_assert!(next.target.starts_with('/'));
                prop_assert!(next.target.bytes().all(|byte| byte.is_ascii_graphic()));
            }
        }
    }
}
