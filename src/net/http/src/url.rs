//! The address of an HTTP service, with the credentials and the TLS settings for it.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

use milena_config::{Endpoint, HttpUser, Secret, TlsSettings};
use milena_text::uri::Uri;
use milena_tls::TlsConnector;

use crate::Credentials;
use crate::target::decode;

const SOURCE: &str = "basic.auth.credentials.source";
const USER_INFO: &str = "basic.auth.user.info";
const TOKEN_SOURCE: &str = "bearer.auth.credentials.source";
const TOKEN: &str = "bearer.auth.token";

/// `[http[s]://][name:password@]host[:port][/prefix]`. The password is never displayed.
#[derive(Clone, Debug)]
pub struct Url {
    pub(crate) endpoint: Endpoint,
    pub(crate) prefix: String,
    pub(crate) credentials: Option<Credentials>,
    /// Set for https.
    pub(crate) tls: Option<TlsConnector>,
}

/// The text is not a [`Url`]. The message does not repeat it, since it may contain a password.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("{0}; expected a URL such as http://localhost:8081")]
pub struct InvalidUrl(&'static str);

impl Url {
    /// The same address with these credentials for basic authentication.
    pub fn with_user(self, name: &str, password: &str) -> Url {
        let user = HttpUser {
            name: name.to_owned(),
            password: password.to_owned(),
        };
        Url {
            credentials: Some(Credentials::Password(user)),
            ..self
        }
    }

    /// The same address with this bearer token.
    pub fn with_token(self, token: &str) -> Url {
        Url {
            credentials: Some(Credentials::Token(Secret::new(token))),
            ..self
        }
    }

    /// The same address without a password or a token.
    pub fn without_credentials(self) -> Url {
        Url {
            credentials: None,
            ..self
        }
    }

    /// The same address with other TLS settings than the default, which trusts the authorities of
    /// the system. An http address stays one.
    pub fn with_tls(self, tls: TlsConnector) -> Url {
        Url {
            tls: self.tls.and(Some(tls)),
            ..self
        }
    }

    /// Whether connections use TLS.
    pub fn is_https(&self) -> bool {
        self.tls.is_some()
    }

    /// The header `Host`. Like other clients, it leaves out the default port: proxies route by this
    /// text, and identity providers make the issuer of their tokens from it.
    pub(crate) fn host_header(&self) -> String {
        let address = self.endpoint.to_string();
        let default_port = if self.is_https() { ":443" } else { ":80" };
        address
            .strip_suffix(default_port)
            .unwrap_or(&address)
            .to_owned()
    }

    /// Whether requests carry a password or a token.
    pub fn has_credentials(&self) -> bool {
        self.credentials.is_some()
    }

    /// Whether [`Url::with_settings`] reads `key`.
    pub fn is_key(key: &str) -> bool {
        ["ssl.", "basic.auth.", "bearer.auth."]
            .iter()
            .any(|prefix| key.starts_with(prefix))
    }

    /// Applies `ssl.*`, `basic.auth.*` and `bearer.auth.*` as the clients of Confluent's registry
    /// name them, and ignores other keys. The error is one sentence without secrets.
    pub fn with_settings(mut self, settings: &BTreeMap<String, String>) -> Result<Url, String> {
        let get = |key| {
            settings
                .get(key)
                .map(|value| value.trim())
                .filter(|value| !value.is_empty())
        };

        if settings.keys().any(|key| key.starts_with("ssl.")) {
            let tls = TlsSettings::from_properties(settings).map_err(|error| error.to_string())?;
            self = self.with_tls(TlsConnector::new(tls));
        }

        match get(SOURCE).map(str::to_ascii_uppercase).as_deref() {
            None | Some("URL") => {}
            Some("USER_INFO") => {
                let Some((name, password)) = get(USER_INFO).and_then(|user| user.split_once(':'))
                else {
                    return Err(format!("{USER_INFO} must be name:password"));
                };
                self = self.with_user(name, password);
            }
            Some(_) => return Err(format!("{SOURCE} must be URL or USER_INFO")),
        }

        let token_source = get(TOKEN_SOURCE).map(str::to_ascii_uppercase);
        match (token_source.as_deref(), get(TOKEN)) {
            (None, None) => Ok(self),
            (None | Some("STATIC_TOKEN"), Some(token)) => Ok(self.with_token(token)),
            _ => Err(format!(
                "{TOKEN_SOURCE} must be STATIC_TOKEN, with the token in {TOKEN}"
            )),
        }
    }
}

/// The TLS settings are not compared.
impl PartialEq for Url {
    fn eq(&self, other: &Url) -> bool {
        self.endpoint == other.endpoint
            && self.prefix == other.prefix
            && self.credentials == other.credentials
            && self.is_https() == other.is_https()
    }
}

impl Eq for Url {}

impl FromStr for Url {
    type Err = InvalidUrl;

    fn from_str(text: &str) -> Result<Url, InvalidUrl> {
        let default_scheme = if text.contains("://") { "" } else { "http://" };
        let text = format!("{default_scheme}{}", text.trim());
        let uri = Uri::split(&text);

        let unsupported = InvalidUrl("only http:// and https:// are supported");
        let (Some(scheme), Some(authority)) = (uri.scheme, uri.authority) else {
            return Err(unsupported);
        };
        let (tls, default_port) = match scheme.to_ascii_lowercase().as_str() {
            "http" => (None, 80),
            "https" => (Some(TlsConnector::new(TlsSettings::default())), 443),
            _ => return Err(unsupported),
        };

        let is_encoded = text.bytes().all(|byte| byte.is_ascii_graphic());
        if uri.query.is_some() || uri.fragment.is_some() || !is_encoded {
            return Err(InvalidUrl(
                "the URL has a query, a fragment or a character that must be encoded",
            ));
        }

        let (user, address) = authority.rsplit_once('@').unwrap_or(("", authority));
        let parsed = Endpoint::parse(address)
            .or_else(|_| Endpoint::parse(&format!("{address}:{default_port}")));
        let endpoint = match parsed {
            Ok(endpoint) if !endpoint.host.is_empty() => endpoint,
            _ => return Err(InvalidUrl("the host or port is invalid")),
        };

        let url = Url {
            endpoint,
            prefix: uri.path.trim_end_matches('/').to_owned(),
            credentials: None,
            tls,
        };
        if user.is_empty() {
            return Ok(url);
        }

        let user = user
            .split_once(':')
            .and_then(|(name, password)| decode(name).zip(decode(password)));
        let (name, password) = user.ok_or(InvalidUrl("the text before @ is not name:password"))?;
        Ok(url.with_user(&name, &password))
    }
}

impl fmt::Display for Url {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let scheme = if self.is_https() { "https" } else { "http" };
        write!(f, "{scheme}://{}{}", self.endpoint, self.prefix)
    }
}

#[cfg(test)]
mod tests {
    use super::Url;

    #[test]
    fn the_host_header_has_no_default_port() {
        for (url, expected) in [
            ("https://a.example", "a.example"),
            ("http://[::1]:80", "[::1]"),
            ("http://a.example:443", "a.example:443"),
            ("http://a.example:8080", "a.example:8080"),
        ] {
            assert_eq!(url.parse::<Url>().unwrap().host_header(), expected);
        }
    }
}
