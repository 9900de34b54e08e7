//! A `file:`, `http:` or `https:` URL from the settings, and the text that it has.

use std::fmt;

use encoding_rs::{Encoding, UTF_8};
use milena_http::{Response, header};
use milena_runtime::Runtime;
use milena_security::sasl::{ClientError, Endpoint, SettingsError};

use crate::provider::{MAX_BYTES, Provider, Resource};

pub(crate) enum Location {
    File(Runtime, String),
    Web(Box<Provider>),
}

impl Location {
    /// `user` is for basic authentication.
    pub fn new(
        runtime: &Runtime,
        endpoint: &Endpoint,
        user: Option<(&str, &str)>,
    ) -> Result<Location, SettingsError> {
        let invalid = |reason: &str| SettingsError(format!("{}: {reason}", endpoint.key));

        if let Some(rest) = endpoint.url.strip_prefix("file:") {
            let path = rest
                .strip_prefix("//localhost")
                .or_else(|| rest.strip_prefix("//"))
                .unwrap_or(rest);
            return match percent_encoding::percent_decode_str(path).decode_utf8() {
                Ok(path) if path.starts_with('/') => {
                    Ok(Location::File(runtime.clone(), path.into_owned()))
                }
                _ => Err(invalid(
                    "expected an absolute path, as in file:///etc/kafka/keys.json",
                )),
            };
        }

        let provider = Provider::new(runtime, endpoint, user).map_err(|reason| invalid(&reason))?;
        Ok(Location::Web(Box::new(provider)))
    }

    /// The text of the file, or of the provider's answer.
    pub async fn read(&self, resource: Resource<'_>) -> Result<String, ClientError> {
        match self {
            Location::File(runtime, path) => {
                // The error is retriable, because a file may be missing for a moment while it is
                // replaced.
                let content = milena_tls::read_file(runtime, path)
                    .await
                    .map_err(|error| {
                        ClientError::Unavailable(format!("{path} cannot be read: {error}"))
                    })?;
                self.decode(&content, UTF_8)
            }
            Location::Web(provider) => {
                let response = provider.fetch(resource).await?;
                self.decode(response.body(), charset(&response).unwrap_or(UTF_8))
            }
        }
    }

    /// A byte order mark overrides `encoding`.
    fn decode(&self, content: &[u8], encoding: &'static Encoding) -> Result<String, ClientError> {
        if content.len() > MAX_BYTES {
            return Err(ClientError::Refused(format!("{self} has more than 1 MiB")));
        }
        let (text, _, _) = encoding.decode(content);
        Ok(text.into_owned())
    }
}

/// Without credentials and query.
impl fmt::Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Location::File(_, path) => f.write_str(path),
            Location::Web(provider) => provider.fmt(f),
        }
    }
}

/// The encoding that `Content-Type` names.
fn charset(response: &Response) -> Option<&'static Encoding> {
    let media_type = response
        .headers()
        .get(header::CONTENT_TYPE)?
        .to_str()
        .ok()?;
    let label = media_type
        .split(';')
        .find_map(|parameter| parameter.trim().strip_prefix("charset="))?;
    Encoding::for_label(label.trim_matches('"').as_bytes())
}
