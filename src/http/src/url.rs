//! The address of an HTTP service.

use std::fmt;
use std::str::FromStr;

use milena_config::{Endpoint, HttpUser};

use crate::target::decode;

/// `[http://][name:password@]host[:port][/prefix]`. The password is never displayed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Url {
    pub(crate) endpoint: Endpoint,
    pub(crate) prefix: String,
    pub(crate) user: Option<HttpUser>,
}

/// The text is not a [`Url`]. The message does not repeat it, since it may contain a password.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("{0}; expected a URL such as http://localhost:8081")]
pub struct InvalidUrl(&'static str);

impl Url {
    /// The same address with these credentials for basic authentication.
    pub fn with_user(self, name: &str, password: &str) -> Url {
        Url { user: Some(HttpUser { name: name.to_owned(), password: password.to_owned() }), ..self }
    }
}

impl FromStr for Url {
    type Err = InvalidUrl;

    fn from_str(text: &str) -> Result<Url, InvalidUrl> {
        let (scheme, rest) = text.trim().split_once("://").unwrap_or(("http", text.trim()));
        if !scheme.eq_ignore_ascii_case("http") {
            return Err(InvalidUrl("only http:// is supported"));
        }
        if rest.contains(['?', '#']) || !rest.bytes().all(|byte| byte.is_ascii_graphic()) {
            return Err(InvalidUrl("the URL has a query, a fragment or a character that must be encoded"));
        }
        let (authority, prefix) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
        let (user, address) = authority.rsplit_once('@').unwrap_or(("", authority));
        let endpoint = Endpoint::parse(address).or_else(|_| Endpoint::parse(&format!("{address}:80")));
        let endpoint = endpoint.ok().filter(|endpoint| !endpoint.host.is_empty());
        let endpoint = endpoint.ok_or(InvalidUrl("the host or port is invalid"))?;
        let url = Url { endpoint, prefix: prefix.trim_end_matches('/').to_owned(), user: None };
        if user.is_empty() {
            return Ok(url);
        }
        let user = user.split_once(':').and_then(|(name, password)| decode(name).zip(decode(password)));
        let (name, password) = user.ok_or(InvalidUrl("the text before @ is not name:password"))?;
        Ok(url.with_user(&name, &password))
    }
}

impl fmt::Display for Url {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "http://{}{}", self.endpoint, self.prefix)
    }
}
