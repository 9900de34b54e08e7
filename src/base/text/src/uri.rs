//! Splits a URI, or a relative reference, into its five parts (RFC 3986, appendix B).
//!
//! Nothing is checked, decoded or normalised, because each reader has the rules of another Java
//! class or driver. A library would apply its own: `url` follows browsers, which read a backslash
//! in a password as a slash and rewrite hosts, and `http` knows no reference such as `../keys`.

/// The parts of `scheme://authority/path?query#fragment`, as they were written.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Uri<'a> {
    /// The text before the first colon, unless that colon is in a later part. It may be empty.
    pub scheme: Option<&'a str>,
    /// The user, host and port after `//`.
    pub authority: Option<&'a str>,
    /// After an authority, the path is empty or starts with a slash.
    pub path: &'a str,
    /// The text after `?`.
    pub query: Option<&'a str>,
    /// The text after `#`.
    pub fragment: Option<&'a str>,
}

impl<'a> Uri<'a> {
    /// Splits any text.
    pub fn split(text: &'a str) -> Uri<'a> {
        let (rest, fragment) = split_off(text, '#');
        let (rest, query) = split_off(rest, '?');

        let (scheme, rest) = match rest.split_once(':') {
            Some((scheme, rest)) if !scheme.contains('/') => (Some(scheme), rest),
            _ => (None, rest),
        };

        let (authority, path) = match rest.strip_prefix("//") {
            Some(rest) => {
                let (authority, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
                (Some(authority), path)
            }
            None => (None, rest),
        };

        Uri {
            scheme,
            authority,
            path,
            query,
            fragment,
        }
    }
}

fn split_off(text: &str, mark: char) -> (&str, Option<&str>) {
    match text.split_once(mark) {
        Some((before, after)) => (before, Some(after)),
        None => (text, None),
    }
}

#[cfg(test)]
mod tests {
    use super::Uri;

    #[test]
    fn the_parts_stay_as_they_were_written() {
        for (text, expected) in [
            (
                "HTTP://A:80/b/../c?d#e",
                ["HTTP", "A:80", "/b/../c", "d", "e"],
            ),
            (
                r"s://u:p\^@[::1%lo]",
                ["s", r"u:p\^@[::1%lo]", "", "-", "-"],
            ),
            ("s://a?b/c#d?e#f", ["s", "a", "", "b/c", "d?e#f"]),
            ("file:///a", ["file", "", "/a", "-", "-"]),
            ("mailto:a@b", ["mailto", "-", "a@b", "-", "-"]),
            ("//a:1", ["-", "a:1", "", "-", "-"]),
            ("../a:b", ["-", "-", "../a:b", "-", "-"]),
            ("?to=s://a", ["-", "-", "", "to=s://a", "-"]),
            (":?#", ["", "-", "", "", ""]),
        ] {
            let uri = Uri::split(text);
            let parts = [
                uri.scheme,
                uri.authority,
                Some(uri.path),
                uri.query,
                uri.fragment,
            ];
            assert_eq!(parts.map(|part| part.unwrap_or("-")), expected, "{text}");
        }
    }
}
