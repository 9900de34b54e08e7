//! A `file:`, `http:` or `https:` URL from the settings, and how it is read.

use std::fmt;

use bytes::Bytes;
use milena_config::TlsSettings;
use milena_http::{HttpClient, HttpError, Method, StatusCode, Url};
use milena_runtime::Runtime;
use milena_security::sasl::{ClientError, Endpoint, SettingsError};
use milena_tls::TlsConnector;
use serde_json::Value;

/// The largest key set, token file or answer of a token endpoint.
const MAX_BYTES: usize = 1 << 20;
/// The characters of an OAuth error code that a message repeats.
const MAX_CODE_CHARS: usize = 64;

pub(crate) enum Location {
    File(Runtime, String),
    Web { client: Box<HttpClient>, target: String },
}

impl Location {
    /// `user` is for basic authentication.
    pub fn new(
        runtime: &Runtime,
        endpoint: &Endpoint,
        user: Option<(&str, &str)>,
    ) -> Result<Location, SettingsError> {
        let wrong = |reason: &dyn fmt::Display| SettingsError(format!("{}: {reason}", endpoint.key));
        if let Some(rest) = endpoint.url.strip_prefix("file:") {
            let path = rest.strip_prefix("//localhost").or_else(|| rest.strip_prefix("//")).unwrap_or(rest);
            let path = percent_encoding::percent_decode_str(path)
                .decode_utf8()
                .ok()
                .filter(|path| path.starts_with('/'));
            let path =
                path.ok_or_else(|| wrong(&"expected an absolute path, as in file:///etc/kafka/keys.json"))?;
            return Ok(Location::File(runtime.clone(), path.into_owned()));
        }
        let (scheme, rest) = endpoint
            .url
            .split_once("://")
            .ok_or_else(|| wrong(&"the URL must start with https://, http:// or file:"))?;
        // the path is sent as it is written: some providers need its final slash, or a query
        let (authority, target) = rest.split_at(rest.find(['/', '?']).unwrap_or(rest.len()));
        let target = if target.starts_with('/') { target.to_owned() } else { format!("/{target}") };
        if !target.bytes().all(|byte| byte.is_ascii_graphic() && byte != b'#') {
            return Err(wrong(&"the URL has a fragment or a character that must be encoded"));
        }
        let mut url: Url = format!("{scheme}://{authority}").parse().map_err(|error| wrong(&error))?;
        if !endpoint.tls.is_empty() {
            let tls = TlsSettings::from_properties(&endpoint.tls).map_err(|error| wrong(&error))?;
            url = url.with_tls(TlsConnector::new(tls));
        }
        if let Some((name, password)) = user {
            url = url.with_user(name, password);
        }
        Ok(Location::Web { client: Box::new(HttpClient::new(runtime, url, endpoint.timeout)), target })
    }

    /// The content of the file, or the answer to a GET, or to a POST of `form`.
    pub async fn read(&self, form: Option<Bytes>) -> Result<Bytes, ClientError> {
        let content = match self {
            // a file may be missing for a moment while it is replaced
            Location::File(runtime, path) => milena_tls::read_file(runtime, path)
                .await
                .map_err(|error| ClientError::Unavailable(format!("{path} cannot be read: {error}")))?
                .into(),
            Location::Web { client, target } => {
                let method = if form.is_some() { Method::POST } else { Method::GET };
                let body = form.map(|form| ("application/x-www-form-urlencoded", form));
                let response = client.send(method, target, body).await.map_err(|error| match error {
                    HttpError::Insecure(..) => ClientError::Refused(error.to_string()),
                    _ => ClientError::Unavailable(error.to_string()),
                })?;
                if !response.status().is_success() {
                    return Err(self.refusal(response.status(), response.body()));
                }
                response.into_body()
            }
        };
        if content.len() > MAX_BYTES {
            return Err(ClientError::Refused(format!("{self} has more than 1 MiB")));
        }
        Ok(content)
    }

    /// Of the body, only the error code of RFC 6749 is shown: the rest may repeat a secret.
    fn refusal(&self, status: StatusCode, body: &[u8]) -> ClientError {
        let body: Value = body
            .get(..body.len().min(MAX_BYTES))
            .and_then(|body| serde_json::from_slice(body).ok())
            .unwrap_or_default();
        let is_code = |code: &&str| {
            code.len() <= MAX_CODE_CHARS && code.bytes().all(|byte| byte.is_ascii_lowercase() || byte == b'_')
        };
        let code =
            body["error"].as_str().filter(is_code).map(|code| format!(" ({code})")).unwrap_or_default();
        let message = format!("{self} answered {status}{code}");
        match status.is_server_error()
            || [StatusCode::REQUEST_TIMEOUT, StatusCode::TOO_MANY_REQUESTS].contains(&status)
        {
            true => ClientError::Unavailable(message),
            false => ClientError::Refused(message),
        }
    }
}

/// Without credentials and query.
impl fmt::Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Location::File(_, path) => f.write_str(path),
            Location::Web { client, target } => {
                write!(f, "{}{}", client.url(), target.split('?').next().unwrap_or_default())
            }
        }
    }
}
