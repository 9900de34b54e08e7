//! Which requests are let in: credentials, and no changes by web pages of other sites.

use std::net::IpAddr;

use base64::prelude::{BASE64_STANDARD, Engine};
use hyper::HeaderMap;
use hyper::http::uri::Authority;
use milena_config::{HttpUser, Secret};

/// The extension that names who has logged in with a request. Limits are divided by it.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct User(pub String);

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
        if !scheme.eq_ignore_ascii_case("basic") {
            return None;
        }

        let decoded = BASE64_STANDARD.decode(given.trim()).ok()?;
        let decoded = String::from_utf8(decoded).ok()?;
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
                let encoded = BASE64_STANDARD.encode(format!("{name}:{password}"));
                format!("Basic {encoded}")
            }
            Credentials::Token(token) => format!("Bearer {}", token.expose()),
        }
    }

    /// The one of `users` that has this name and password.
    pub fn among<'u>(&self, users: &'u [HttpUser]) -> Option<&'u HttpUser> {
        let Credentials::Password(given) = self else {
            return None;
        };

        // `&` compares the password even if the name is wrong, so the time taken does not reveal
        // which names exist.
        users.iter().find(|user| {
            same_in_constant_time(user.name.as_bytes(), given.name.as_bytes())
                & same_in_constant_time(user.password.as_bytes(), given.password.as_bytes())
        })
    }
}

pub(crate) fn authenticate(headers: &HeaderMap, users: &[HttpUser]) -> Option<User> {
    let user = Credentials::of(headers)?.among(users)?;
    Some(User(user.name.clone()))
}

fn same_in_constant_time(left: &[u8], right: &[u8]) -> bool {
    let mut difference = 0;
    for (left_byte, right_byte) in left.iter().zip(right) {
        // `black_box` keeps the compiler from ending the loop at the first difference.
        difference = std::hint::black_box(difference | (left_byte ^ right_byte));
    }
    (difference == 0) & (left.len() == right.len())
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
    let is_own = is_address_or_localhost(host) && origin.split_once("://") == Some((scheme, host));
    let is_allowed = allowed
        .iter()
        .any(|site| site.trim_end_matches('/').eq_ignore_ascii_case(origin));
    !is_own && !is_allowed
}

fn is_address_or_localhost(authority: &str) -> bool {
    let Ok(authority) = authority.parse::<Authority>() else {
        return false;
    };
    let host = authority.host();
    host == "localhost" || host.trim_matches(['[', ']']).parse::<IpAddr>().is_ok()
}

/// The value of the header `name`. It is empty if the header is missing or not ASCII.
fn text<'a>(headers: &'a HeaderMap, name: &str) -> &'a str {
    headers
        .get(name)
        .and_then(|value| value.to_str().ok())
        .unwrap_or_default()
}
