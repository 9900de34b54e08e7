//! Functions on URLs, which are read as Java's `URI` reads them.

use std::net::Ipv6Addr;

use milena_text::uri::Uri;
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
        Strict(|args| Ok(server(url(args)?).map(|(host, _)| host).into()));

    URL_EXTRACT_PARAMETER ["(STRING, STRING) -> STRING"]
        "The first value of a parameter of the query."
        Strict(parameter);

    URL_EXTRACT_PATH ["(STRING) -> STRING"]
        "The path."
        Strict(|args| Ok(path(url(args)?).map(decode).into()));

    URL_EXTRACT_PORT ["(STRING) -> INT"]
        "The port."
        Strict(|args| Ok(server(url(args)?).and_then(|(_, port)| port).into()));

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

/// The error does not show the URL, which may hold a password.
fn url<'a>(args: &Args<'a>) -> Result<Uri<'a>, EvalError> {
    parse(args.text(0)).ok_or_else(|| EvalError::new("The text is not a valid URL."))
}

fn parse(text: &str) -> Option<Uri<'_>> {
    let is_illegal = |character: char| {
        character.is_whitespace() || character.is_control() || "\"<>\\^`{|}".contains(character)
    };
    let url = Uri::split(text);
    if text.contains(is_illegal)
        || !has_valid_escapes(text)
        || url.fragment.is_some_and(|part| part.contains('#'))
    {
        return None;
    }

    if let Some(scheme) = url.scheme {
        let is_name = scheme.starts_with(|first: char| first.is_ascii_alphabetic())
            && scheme
                .chars()
                .all(|character| character.is_ascii_alphanumeric() || "+-.".contains(character));
        let ends_after_scheme =
            url.authority.is_none_or(str::is_empty) && url.path.is_empty() && url.query.is_none();
        if !is_name || ends_after_scheme {
            return None;
        }
    }

    if is_opaque(&url) {
        return Some(Uri { query: None, ..url });
    }
    if url.path.contains(['[', ']']) {
        return None;
    }

    // Java accepts an authority that is no server's address, but not with brackets in it.
    let has_brackets = url.authority.is_some_and(|text| text.contains(['[', ']']));
    if has_brackets && !server(url).is_some_and(|(host, _)| is_ipv6_literal(host)) {
        return None;
    }
    Some(url)
}

/// Whether `host` is like `[::1]` or `[fe80::1%25eth0]`.
fn is_ipv6_literal(host: &str) -> bool {
    let Some(literal) = host
        .strip_prefix('[')
        .and_then(|rest| rest.strip_suffix(']'))
    else {
        return false;
    };
    let address = literal
        .split_once('%')
        .map_or(literal, |(address, _zone)| address);
    address.parse::<Ipv6Addr>().is_ok()
}

/// For Java, a URL such as `mailto:name` has neither a path nor a query.
fn is_opaque(url: &Uri<'_>) -> bool {
    url.scheme.is_some() && url.authority.is_none() && !url.path.starts_with('/')
}

fn path(url: Uri<'_>) -> Option<&str> {
    (!is_opaque(&url)).then_some(url.path)
}

/// The host and the port, if the authority has the form of a server's address.
fn server(url: Uri<'_>) -> Option<(&str, Option<i32>)> {
    // A user name may stand before an `@`, and an IPv6 address stands in brackets.
    let address = url.authority?.splitn(2, '@').last()?;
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

fn parameter(args: &Args<'_>) -> Outcome {
    let Some(query) = url(args)?.query.map(decode) else {
        return Ok(Value::Null);
    };

    let found = query
        .split('&')
        .map(|parameter| parameter.split_once('=').unwrap_or((parameter, "")))
        .find(|(name, _)| *name == args.text(1));
    Ok(found.map(|(_, value)| value).into())
}
