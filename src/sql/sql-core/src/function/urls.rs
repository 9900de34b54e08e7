//! Functions on URLs, which are read as Java's `URI` reads them.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};

use crate::eval::{Args, Outcome};
use crate::{EvalError, Value};

catalogue! { "URL":
    URL_DECODE_PARAM ["(STRING) -> STRING"]
        "Decodes the value of a form parameter."
        Strict(decode_parameter);

    URL_ENCODE_PARAM ["(STRING) -> STRING"]
        "Encodes the value of a form parameter."
        Strict(encode_parameter);

    URL_EXTRACT_FRAGMENT ["(STRING) -> STRING"]
        "The part after #."
        Strict(|args| Ok(url(args)?.fragment.map(decode).into()));

    URL_EXTRACT_HOST ["(STRING) -> STRING"]
        "The host."
        Strict(|args| Ok(url(args)?.server().map(|(host, _)| host).into()));

    URL_EXTRACT_PARAMETER ["(STRING, STRING) -> STRING"]
        "The first value of a parameter of the query."
        Strict(parameter);

    URL_EXTRACT_PATH ["(STRING) -> STRING"]
        "The path."
        Strict(|args| Ok(url(args)?.path.map(decode).into()));

    URL_EXTRACT_PORT ["(STRING) -> INT"]
        "The port."
        Strict(|args| Ok(url(args)?.server().and_then(|(_, port)| port).into()));

    URL_EXTRACT_PROTOCOL ["(STRING) -> STRING"]
        "The scheme."
        Strict(|args| Ok(url(args)?.scheme.into()));

    URL_EXTRACT_QUERY ["(STRING) -> STRING"]
        "The part after ?."
        Strict(|args| Ok(url(args)?.query.map(decode).into()));
}

const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'_')
    .remove(b'.')
    .remove(b'*')
    .remove(b' ');

#[derive(Default)]
struct Url<'a> {
    scheme: Option<&'a str>,
    authority: Option<&'a str>,
    path: Option<&'a str>,
    query: Option<&'a str>,
    fragment: Option<&'a str>,
}

fn has_valid_escapes(text: &str) -> bool {
    text.split('%')
        .skip(1)
        .all(|rest| rest.bytes().take(2).filter(u8::is_ascii_hexdigit).count() == 2)
}

fn decode(text: &str) -> String {
    percent_decode_str(text).decode_utf8_lossy().into_owned()
}

fn encode_parameter(args: &Args<'_>) -> Outcome {
    let encoded = utf8_percent_encode(args.text(0), ESCAPED).to_string();
    Ok(encoded.replace(' ', "+").into())
}

fn decode_parameter(args: &Args<'_>) -> Outcome {
    if !has_valid_escapes(args.text(0)) {
        return Err(EvalError::new(
            "A % must have two hexadecimal digits after it.",
        ));
    }
    Ok(decode(&args.text(0).replace('+', " ")).into())
}

fn split_off(text: &str, mark: char) -> (&str, Option<&str>) {
    text.split_once(mark)
        .map_or((text, None), |(before, after)| (before, Some(after)))
}

/// The error does not show the URL, which may hold a password.
fn url<'a>(args: &Args<'a>) -> Result<Url<'a>, EvalError> {
    parse(args.text(0)).ok_or_else(|| EvalError::new("The text is not a valid URL."))
}

fn parse(text: &str) -> Option<Url<'_>> {
    let is_illegal = |character: char| {
        character.is_whitespace() || character.is_control() || "\"<>\\^`{|}".contains(character)
    };
    let (mut rest, fragment) = split_off(text, '#');
    if text.contains(is_illegal)
        || !has_valid_escapes(text)
        || fragment.is_some_and(|part| part.contains('#'))
    {
        return None;
    }

    let mut url = Url {
        fragment,
        ..Url::default()
    };

    if let Some((scheme, after)) = rest.split_once(':')
        && !scheme.contains(['/', '?'])
    {
        let is_name = scheme.starts_with(|first: char| first.is_ascii_alphabetic())
            && scheme
                .chars()
                .all(|character| character.is_ascii_alphanumeric() || "+-.".contains(character));
        if !is_name || matches!(after, "" | "//") {
            return None;
        }
        url.scheme = Some(scheme);
        rest = after;

        // As in mailto:name, there are no further parts.
        if !rest.starts_with('/') {
            return Some(url);
        }
    }

    (rest, url.query) = split_off(rest, '?');
    if let Some(after) = rest.strip_prefix("//") {
        let (authority, path) = after.split_at(after.find('/').unwrap_or(after.len()));
        url.authority = Some(authority);
        rest = path;
    }

    if rest.contains(['[', ']']) {
        return None;
    }
    url.path = Some(rest);
    Some(url)
}

impl<'a> Url<'a> {
    /// The host and the port, if the authority has the form of a server's address.
    fn server(&self) -> Option<(&'a str, Option<i32>)> {
        // A user name may stand before an `@`, and an IPv6 address stands in brackets.
        let address = self.authority?.splitn(2, '@').last()?;
        let end = if address.starts_with('[') {
            address.find(']')? + 1
        } else {
            address.find(':').unwrap_or(address.len())
        };
        let (host, port) = address.split_at(end);

        let is_label = |label: &str| {
            label.trim_matches('-') == label
                && !label.is_empty()
                && label
                    .bytes()
                    .all(|byte| byte.is_ascii_alphanumeric() || byte == b'-')
        };
        let is_name = host
            .strip_suffix('.')
            .unwrap_or(host)
            .split('.')
            .all(is_label);
        if !is_name && !host.starts_with('[') {
            return None;
        }

        if matches!(port, "" | ":") {
            return Some((host, None));
        }
        let digits = port.strip_prefix(':')?;
        if digits.starts_with(['+', '-']) {
            return None;
        }
        Some((host, Some(digits.parse().ok()?)))
    }
}

fn parameter(args: &Args<'_>) -> Outcome {
    let Some(query) = url(args)?.query.map(decode) else {
        return Ok(Value::Null);
    };

    let found = query
        .split('&')
        .map(|parameter| split_off(parameter, '='))
        .find(|(name, _)| *name == args.text(1));
    Ok(found.map(|(_, value)| value.unwrap_or_default()).into())
}
