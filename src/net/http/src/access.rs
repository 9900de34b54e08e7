//! Which requests are let in: credentials, and no changes by web pages of other sites.

use std::net::IpAddr;

use base64::prelude::{BASE64_STANDARD, Engine};
use hyper::HeaderMap;
use hyper::http::uri::Authority;
use milena_config::{HttpUser, Secret};

/// What a request shows in its `Authorization` header. `Debug` hides the secrets.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Credentials {
    /// Basic authentication.
    Password(HttpUser),
    /// A bearer token.
    Token(Secret),
}

impl Credentials {
    /// `None` if the header is missing or malformed.
    pub fn of(headers: &HeaderMap) -> Option<Credentials> {
        let (scheme, given) = text(headers, "authorization").split_once(' ')?;
        if scheme.eq_ignore_ascii_case("bearer") {
            return Some(Credentials::Token(Secret::new(given.trim())));
        }

        let decoded = BASE64_STANDARD
            .decode(given.trim())
            .ok()
            .filter(|_| scheme.eq_ignore_ascii_case("basic"));
        let decoded = String::from_utf8(decoded?).ok()?;
        let (name, password) = decoded.split_once(':')?;
        Some(Credentials::Password(HttpUser {
            name: name.to_owned(),
            password: password.to_owned(),
        }))
    }

    /// The value of the header.
    pub fn header(&self) -> String {
        match self {
            Credentials::Password(HttpUser { name, password }) => {
                format!(
                    "Basic {}",
                    BASE64_STANDARD.encode(format!("{name}:{password}"))
                )
            }
            Credentials::Token(token) => format!("Bearer {}", token.expose()),
        }
    }

    /// The one of `users` that has this name and password.
    pub fn among<'u>(&self, users: &'u [HttpUser]) -> Option<&'u HttpUser> {
        let Credentials::Password(given) = self else {
            return None;
        };

        users.iter().find(|user| {
            same_in_constant_time(user.name.as_bytes(), given.name.as_bytes())
                & same_in_constant_time(user.password.as_bytes(), given.password.as_bytes())
        })
    }
}

pub(crate) fn is_authenticated(headers: &HeaderMap, users: &[HttpUser]) -> bool {
    users.is_empty() || Credentials::of(headers).is_some_and(|given| given.among(users).is_some())
}

fn same_in_constant_time(one: &[u8], other: &[u8]) -> bool {
    let difference = one
        .iter()
        .zip(other)
        .fold(0, |sum, (a, b)| std::hint::black_box(sum | (a ^ b)));
    (difference == 0) & (one.len() == other.len())
}

/// Whether a browser sent the request for a page of another site. Other clients send neither
/// header.
pub(crate) fn is_from_other_site(headers: &HeaderMap, allowed: &[String], scheme: &str) -> bool {
    if !headers.contains_key("origin") {
        return matches!(text(headers, "sec-fetch-site"), "cross-site" | "same-site");
    }

    let origin = text(headers, "origin");
    let host = text(headers, "host");

    // Any site can point its own name at this address (DNS rebinding), so a matching name proves
    // nothing.
    let is_address = host.parse::<Authority>().is_ok_and(|host| {
        host.host() == "localhost"
            || host
                .host()
                .trim_matches(['[', ']'])
                .parse::<IpAddr>()
                .is_ok()
    });
    let is_own = is_address && origin.split_once("://") == Some((scheme, host));
    !is_own
        && !allowed
            .iter()
            .any(|allowed| allowed.trim_end_matches('/').eq_ignore_ascii_case(origin))
}

fn text<'a>(headers: &'a HeaderMap, name: &str) -> &'a str {
    headers
        .get(name)
        .and_then(|value| value.to_str().ok())
        .unwrap_or_default()
}
