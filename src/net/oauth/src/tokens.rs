//! Gets a client's tokens: with the client credentials grant (RFC 6749, section 4.4), or from a
//! file that another program keeps current.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use milena_http::encode;
use milena_runtime::sync::{Mutex, oneshot};
use milena_runtime::{BoxFuture, Lane, Runtime, Shared};
use milena_security::sasl::{ClientError, SaslClient, SettingsError, TokenSource, expiry_of_jwt};
use milena_types::Instant;
use serde_json::Value;

use crate::location::Location;
use crate::msk::MskTokens;
use crate::provider::Resource;

/// How long a token is used if neither it nor the endpoint's answer has a lifetime.
const DEFAULT_LIFETIME: Duration = Duration::from_secs(60);
/// No token is used for longer, whatever its lifetime.
const MAX_LIFETIME: Duration = Duration::from_secs(24 * 3600);
/// The pause between attempts to replace a token that is still valid.
const RENEWAL_PAUSE: Duration = Duration::from_secs(10);
/// How long a login waits for a new token while the last one is valid. Voters connect with a
/// timeout of 2 s.
const RENEWAL_WAIT: Duration = Duration::from_millis(500);

/// Gives `client` the source of tokens that its settings name. Any other client is returned as it
/// is. Nothing is requested before the first login.
pub fn attach(runtime: &Runtime, client: SaslClient) -> Result<SaslClient, SettingsError> {
    if client.is_aws_iam() {
        return Ok(client.with_token_source(Arc::new(MskTokens::new(runtime)?)));
    }

    let Some(settings) = client.token_settings() else {
        return Ok(client);
    };
    let Some(credentials) = &settings.client else {
        let file = TokenFile(Location::new(runtime, &settings.endpoint, None)?);
        return Ok(client.with_token_source(Arc::new(file)));
    };

    let as_sent = |text: &str| {
        if credentials.is_encoded {
            encode(text)
        } else {
            text.to_owned()
        }
    };
    let id = as_sent(&credentials.id);
    let secret = as_sent(&credentials.secret);
    let scope = match &credentials.scope {
        Some(scope) if credentials.is_encoded => format!("&scope={}", encode(scope)),
        Some(scope) => {
            // Kafka sends the scope as it is written, so its users may have encoded it themselves.
            let plain = percent_encoding::percent_decode_str(scope).decode_utf8_lossy();
            format!("&scope={}", encode(&plain))
        }
        None => String::new(),
    };

    let endpoint = TokenEndpoint {
        runtime: runtime.clone(),
        location: Location::new(runtime, &settings.endpoint, Some((&id, &secret)))?,
        form: format!("grant_type=client_credentials{scope}").into(),
        refresh_factor: settings.refresh_factor,
        last: runtime.shared(None),
    };

    Ok(client.with_token_source(Arc::new(RemoteTokens {
        endpoint: Arc::new(endpoint),
        requesting: Arc::default(),
    })))
}

struct TokenFile(Location);

impl TokenSource for TokenFile {
    fn token(&self) -> BoxFuture<'_, Result<String, ClientError>> {
        Box::pin(async {
            let text = self.0.read(Resource::Token(&Bytes::new())).await?;
            let token = text.trim();
            if token.is_empty() {
                let reason = format!("the token file {} is empty", self.0);
                return Err(ClientError::Unavailable(reason));
            }
            Ok(token.to_owned())
        })
    }
}

struct TokenEndpoint {
    runtime: Runtime,
    location: Location,
    form: Bytes,
    refresh_factor: f64,
    last: Shared<Option<Issued>>,
}

struct RemoteTokens {
    endpoint: Arc<TokenEndpoint>,
    /// Locked during a request, so that connections that start together share one token.
    requesting: Arc<Mutex<()>>,
}

struct Issued {
    token: String,
    /// From this time on, a login asks for a new token.
    renew: Instant,
    expires: Instant,
}

impl TokenEndpoint {
    async fn request(&self) -> Result<Issued, ClientError> {
        let answer = self.location.read(Resource::Token(&self.form)).await?;
        let answer: Value = serde_json::from_str(&answer).unwrap_or_default();
        let field = |name: &str| {
            answer[name]
                .as_str()
                .map(str::trim)
                .filter(|token| !token.is_empty())
        };
        let Some(token) = field("access_token").or_else(|| field("id_token")) else {
            let reason = format!("the answer of {} has no access_token", self.location);
            return Err(ClientError::Refused(reason));
        };

        // The token and the answer may each state a lifetime. The shorter one counts.
        let now = self.runtime.now();
        let in_token = expiry_of_jwt(token).map(|expires| {
            let millis_left = expires.get().saturating_sub(now.wall.get());
            Duration::from_millis(millis_left.max(0).unsigned_abs())
        });
        let in_answer = answer["expires_in"].as_u64().map(Duration::from_secs);
        let shortest = in_token.into_iter().chain(in_answer).min();
        let lifetime = shortest.unwrap_or(DEFAULT_LIFETIME).min(MAX_LIFETIME);

        Ok(Issued {
            token: token.to_owned(),
            renew: now.monotonic.after(lifetime.mul_f64(self.refresh_factor)),
            expires: now.monotonic.after(lifetime),
        })
    }

    /// The last token, unless the time that `end` picks has come.
    fn last_before(&self, end: fn(&Issued) -> Instant) -> Option<String> {
        let now = self.runtime.clock.now();
        self.last.with_now(|last| match last {
            Some(issued) if now < end(issued) => Some(issued.token.clone()),
            _ => None,
        })
    }

    /// Replaces the last token, or keeps it if that fails while it is still valid.
    async fn renew(&self) -> Result<String, ClientError> {
        let answer = self.request().await;
        let now = self.runtime.clock.now();
        self.last
            .with(|last| {
                let error = match answer {
                    Ok(issued) => return Ok(last.insert(issued).token.clone()),
                    Err(error) => error,
                };
                let Some(issued) = last.as_mut().filter(|issued| now < issued.expires) else {
                    return Err(error);
                };

                tracing::warn!(
                %error,
                "no new token was issued; the last one stays in use until it expires"
                        );
                issued.renew = now.after(RENEWAL_PAUSE).min(issued.expires);
                Ok(issued.token.clone())
            })
            .await
    }
}

impl RemoteTokens {
    async fn renewed(&self) -> Result<String, ClientError> {
        let endpoint = self.endpoint.clone();
        let requesting = self.requesting.clone().lock_owned().await;
        if let Some(token) = endpoint.last_before(|issued| issued.renew) {
            return Ok(token);
        }

        // The request is a task of its own, so that the next login gets the token if this one times
        // out. It runs on the control lane, because voters may wait for it.
        let (sender, receiver) = oneshot::channel();
        self.endpoint
            .runtime
            .spawn(Lane::Control, "token request", async move {
                let _ = sender.send(endpoint.renew().await);
                drop(requesting);
            });
        receiver
            .await
            .unwrap_or_else(|_| Err(ClientError::Unavailable("the client is closing".to_owned())))
    }
}

impl TokenSource for RemoteTokens {
    fn token(&self) -> BoxFuture<'_, Result<String, ClientError>> {
        Box::pin(async {
            let mut renewed = pin!(self.renewed());
            let runtime = &self.endpoint.runtime;
            if let Ok(answer) = runtime.timeout(RENEWAL_WAIT, &mut renewed).await {
                return answer;
            }

            // The provider is slow. Log in with the last token while that is valid.
            match self.endpoint.last_before(|issued| issued.expires) {
                Some(token) => Ok(token),
                None => renewed.await,
            }
        })
    }
}
