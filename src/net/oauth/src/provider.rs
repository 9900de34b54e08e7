//! Requests to an identity provider. They behave as Kafka's, which come from Java's
//! `HttpURLConnection`: through jose4j for key sets, and directly for tokens.

use std::fmt;
use std::time::Duration;

use bytes::Bytes;
use milena_config::TlsSettings;
use milena_http::header::{self, HeaderValue};
use milena_http::{HttpClient, HttpError, Method, Response, StatusCode};
use milena_runtime::Runtime;
use milena_security::sasl::{ClientError, Endpoint};
use milena_tls::TlsConnector;
use serde_json::Value;

use crate::address::Address;

/// The largest key set, token file or answer of a token endpoint.
pub(crate) const MAX_BYTES: usize = 1 << 20;
/// The most requests for one answer, with all redirects, as in Java.
const MAX_REQUESTS: usize = 20;
/// The characters of an OAuth error code that a message repeats.
const MAX_CODE_CHARS: usize = 64;
/// Firewalls in front of providers refuse requests that name no program.
const USER_AGENT: &str = concat!("milena/", env!("CARGO_PKG_VERSION"));

/// What a provider is asked for.
#[derive(Clone, Copy)]
pub(crate) enum Resource<'a> {
    KeySet,
    /// With the form to post.
    Token(&'a Bytes),
}

impl Resource<'_> {
    /// Whether the status of `response` says that it has this resource.
    fn is_in(self, response: &Response) -> bool {
        match self {
            Resource::KeySet => response.status() == StatusCode::OK,
            Resource::Token(_) => {
                [StatusCode::OK, StatusCode::CREATED].contains(&response.status())
            }
        }
    }

    /// Whether Kafka gives up after `status`. It tries again after every other.
    fn is_refused_by(self, status: StatusCode) -> bool {
        match self {
            Resource::KeySet => matches!(status.as_u16(), 404 | 410),
            Resource::Token(_) => matches!(status.as_u16(), 400..=407 | 409..=415 | 501 | 505),
        }
    }
}

/// One URL of a provider.
pub(crate) struct Provider {
    runtime: Runtime,
    /// With the password and the client certificate, if there are any.
    address: Address,
    /// The same trust without the client certificate, for other hosts.
    anonymous_tls: TlsConnector,
    timeout: Duration,
}

impl Provider {
    /// `user` is for basic authentication.
    pub(crate) fn new(
        runtime: &Runtime,
        endpoint: &Endpoint,
        user: Option<(&str, &str)>,
    ) -> Result<Provider, String> {
        let Address { mut origin, target } = Address::parse(&endpoint.url)?;
        let tls = TlsSettings::from_properties(&endpoint.tls).map_err(|error| error.to_string())?;
        origin = origin.with_tls(TlsConnector::new(tls.clone()));
        if let Some((name, password)) = user {
            origin = origin.with_user(name, password);
        }

        let anonymous = TlsSettings {
            keystore_location: None,
            keystore_key: None,
            ..tls
        };
        Ok(Provider {
            runtime: runtime.clone(),
            address: Address { origin, target },
            anonymous_tls: TlsConnector::new(anonymous),
            timeout: endpoint.timeout,
        })
    }

    /// The response that has `resource`, after all redirects.
    pub(crate) async fn fetch(&self, resource: Resource<'_>) -> Result<Response, ClientError> {
        let mut address = self.address.clone();
        let mut form = match resource {
            Resource::KeySet => None,
            Resource::Token(form) => Some(form.clone()),
        };

        for _ in 0..MAX_REQUESTS {
            let response = self.send(&address, resource, form.clone()).await?;
            let Some(location) = redirect_of(&response) else {
                return self.accept(&address, resource, response);
            };

            let next = address.redirected(&location).map_err(|reason| {
                ClientError::Refused(format!("{address} answered with a redirect that {reason}"))
            })?;

            // Credentials stay with the scheme, host and port that the settings name. Once a
            // redirect has left it, they are gone for good: another host must not choose the
            // request that carries them.
            if !next.has_origin_of(&address) {
                address.origin = next.origin.with_tls(self.anonymous_tls.clone());
            }
            address.target = next.target;

            // Only 307 and 308 ask for the same request again. After the others, Java makes a plain
            // GET of a POST.
            if form.is_some() && !matches!(response.status().as_u16(), 307 | 308) {
                form = None;
                address.origin = address.origin.without_credentials();
            }
        }

        Err(ClientError::Unavailable(format!(
            "{self} leads to {MAX_REQUESTS} redirects or more"
        )))
    }

    async fn send(
        &self,
        address: &Address,
        resource: Resource<'_>,
        form: Option<Bytes>,
    ) -> Result<Response, ClientError> {
        let accepted = match resource {
            Resource::KeySet => "*/*",
            Resource::Token(_) => "application/json",
        };
        let client = HttpClient::new(&self.runtime, address.origin.clone(), self.timeout)
            .with_header(header::ACCEPT, HeaderValue::from_static(accepted))
            .with_header(header::CACHE_CONTROL, HeaderValue::from_static("no-cache"))
            .with_header(header::USER_AGENT, HeaderValue::from_static(USER_AGENT));

        let method = if form.is_some() {
            Method::POST
        } else {
            Method::GET
        };
        let body = form.map(|form| ("application/x-www-form-urlencoded", form));
        client
            .send(method, &address.target, body)
            .await
            .map_err(|error| match error {
                HttpError::Insecure(..) => ClientError::Refused(error.to_string()),
                _ => ClientError::Unavailable(error.to_string()),
            })
    }

    /// `response`, which came from `address`, if it has `resource`.
    fn accept(
        &self,
        address: &Address,
        resource: Resource<'_>,
        response: Response,
    ) -> Result<Response, ClientError> {
        if resource.is_in(&response) && !response.body().is_empty() {
            return Ok(response);
        }

        let status = response.status();
        let mut message = format!("{address} answered {status}");
        if let Some(code) = error_code(response.body()) {
            message += &format!(" ({code})");
        }
        if status.is_success() && response.body().is_empty() {
            message += " without content";
        }
        if self.address.origin.has_credentials() && !address.origin.has_credentials() {
            message += &format!("; credentials do not follow the redirect from {self}");
        }

        if resource.is_refused_by(status) {
            Err(ClientError::Refused(message))
        } else {
            Err(ClientError::Unavailable(message))
        }
    }
}

impl fmt::Display for Provider {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.address.fmt(f)
    }
}

/// The `Location` of a redirect. Java follows 305 too, through the proxy that it names.
fn redirect_of(response: &Response) -> Option<String> {
    let location = response.headers().get(header::LOCATION)?;
    let is_redirect = matches!(response.status().as_u16(), 300..=303 | 307 | 308);
    is_redirect.then(|| String::from_utf8_lossy(location.as_bytes()).into_owned())
}

/// The error code of RFC 6749. Nothing else of a body is shown: it may repeat a secret.
fn error_code(body: &[u8]) -> Option<String> {
    let body: Value = serde_json::from_slice(&body[..body.len().min(MAX_BYTES)]).ok()?;
    let code = body["error"].as_str()?;
    let is_code = code.len() <= MAX_CODE_CHARS
        && code
            .bytes()
            .all(|byte| byte.is_ascii_lowercase() || byte == b'_');
    is_code.then(|| code.to_owned())
}
