//! Which requests are let in: basic authentication, and no changes by web pages of other sites.

use std::net::IpAddr;

use base64::prelude::{BASE64_STANDARD, Engine};
use hyper::HeaderMap;
use hyper::http::uri::Authority;
use milena_config::HttpUser;

/// The credentials as they follow `Basic` in a header.
pub(crate) fn token(user: &HttpUser) -> String {
    BASE64_STANDARD.encode(format!("{}:{}", user.name, user.password))
}

pub(crate) fn is_authenticated(headers: &HeaderMap, users: &[HttpUser]) -> bool {
    let (scheme, given) = text(headers, "authorization").split_once(' ').unwrap_or_default();
    let is_known = |user| same_in_constant_time(token(user).as_bytes(), given.trim().as_bytes());
    users.is_empty() || (scheme.eq_ignore_ascii_case("basic") && users.iter().any(is_known))
}

fn same_in_constant_time(one: &[u8], other: &[u8]) -> bool {
    let difference = one.iter().zip(other).fold(0, |sum, (a, b)| std::hint::black_box(sum | (a ^ b)));
    (difference == 0) & (one.len() == other.len())
}

/// Whether a browser sent the request for a page of another site. Other clients send neither header.
pub(crate) fn is_from_other_site(headers: &HeaderMap, allowed: &[String]) -> bool {
    if !headers.contains_key("origin") {
        return matches!(text(headers, "sec-fetch-site"), "cross-site" | "same-site");
    }
    let (origin, host) = (text(headers, "origin"), text(headers, "host"));
    // Any site can point its own name at this address (DNS rebinding), so a matching name proves nothing.
    let is_address = host.parse::<Authority>().is_ok_and(|host| {
        host.host() == "localhost" || host.host().trim_matches(['[', ']']).parse::<IpAddr>().is_ok()
    });
    let is_own = is_address && origin.strip_prefix("http://") == Some(host);
    !is_own && !allowed.iter().any(|allowed| allowed.trim_end_matches('/').eq_ignore_ascii_case(origin))
}

fn text<'a>(headers: &'a HeaderMap, name: &str) -> &'a str {
    headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
}
