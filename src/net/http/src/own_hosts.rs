//! The host names under which a listener without authentication answers.
//!
//! Any web site can point its own name at 127.0.0.1 (DNS rebinding). The browser then lets the
//! site's pages read the listener's answers, and the only sign of that is the site's name in
//! `Host`.

use std::net::IpAddr;

use hyper::header::HOST;
use hyper::http::uri::Authority;
use milena_config::{ClientAuth, Endpoint, HttpConfig};

use crate::Head;

/// The names of a listener, besides addresses and `localhost`.
pub(crate) struct OwnHosts {
    /// As [`name_in`] gives them.
    names: Vec<String>,
    allows_all: bool,
}

impl OwnHosts {
    /// `None` if the listener for `endpoint`, which is bound to `address`, answers to every name.
    pub fn of_listener(
        endpoint: &Endpoint,
        address: IpAddr,
        config: &HttpConfig,
    ) -> Option<OwnHosts> {
        let needs_certificate = config
            .tls
            .as_ref()
            .is_some_and(|tls| tls.client_auth == ClientAuth::Required);
        if needs_certificate || !config.users.is_empty() {
            return None;
        }

        // A container listens at all addresses even if only the loopback of its host leads there.
        // So a list of names holds at any address.
        let is_loopback = address.to_canonical().is_loopback();
        if !is_loopback && config.allowed_hosts.is_empty() {
            return None;
        }
        Some(OwnHosts::new(endpoint, config))
    }

    /// The name in `endpoint`, those of `milena.http.allowed.hosts`, and those of the sites that
    /// may even make changes.
    fn new(endpoint: &Endpoint, config: &HttpConfig) -> OwnHosts {
        let mut texts = vec![endpoint.host.as_str()];
        texts.extend(config.allowed_hosts.iter().map(String::as_str));
        for origin in &config.allowed_origins {
            if let Some((_, authority)) = origin.trim_end_matches('/').split_once("://") {
                texts.push(authority);
            }
        }

        OwnHosts {
            names: texts
                .into_iter()
                .filter_map(|text| name_in(text.as_bytes()))
                .collect(),
            allows_all: config.allowed_hosts.iter().any(|host| host == "*"),
        }
    }

    /// Whether the request names no other host. One that names none does not come from a browser.
    pub fn are_named_by(&self, head: &Head) -> bool {
        if self.allows_all {
            return true;
        }

        let in_headers = head
            .headers
            .get_all(HOST)
            .into_iter()
            .map(|value| value.as_bytes());
        let in_target = head
            .uri
            .authority()
            .map(|authority| authority.as_str().as_bytes());
        in_headers
            .chain(in_target)
            .filter(|text| !text.is_empty())
            .all(|text| name_in(text).is_some_and(|name| self.contains(&name)))
    }

    fn contains(&self, name: &str) -> bool {
        // No site controls an address, or a name below `localhost` (RFC 6761, section 6.3).
        name.trim_matches(['[', ']']).parse::<IpAddr>().is_ok()
            || name == "localhost"
            || name.ends_with(".localhost")
            || self.names.iter().any(|own| own == name)
    }
}

/// The host of `host[:port]`, in lower case and without a final dot. Tunnels change the port, so it
/// does not count.
fn name_in(text: &[u8]) -> Option<String> {
    let authority = Authority::try_from(text).ok()?;
    Some(authority.host().trim_end_matches('.').to_ascii_lowercase())
}
