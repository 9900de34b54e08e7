//! Gets a client's tokens: with the client credentials grant (RFC 6749, section 4.4), or from a file that
//! another program keeps current.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use milena_http::encode;
use milena_runtime::sync::{Mutex, oneshot};
use milena_runtime::{BoxFuture, Lane, Runtime};
use milena_security::sasl::{ClientError, SaslClient, SettingsError, TokenSource, expiry_of_jwt};
use milena_types::Instant;
use serde_json::Value;

use crate::location::Location;

/// How long a token is used if neither it nor the endpoint's answer has a lifetime.
const DEFAULT_LIFETIME: Duration = Duration::from_secs(60);
/// No token is used for longer, whatever its lifetime.
const MAX_LIFETIME: Duration = Duration::from_secs(24 * 3600);
/// The pause between attempts to replace a token that is still valid.
const RENEWAL_PAUSE: Duration = Duration::from_secs(10);

/// Gives `client` the source of tokens that its settings name. Any other client is returned as it is. Nothing
/// is requested before the first login.
pub fn attach(runtime: &Runtime, client: SaslClient) -> Result<SaslClient, SettingsError> {
    let Some(settings) = client.token_settings() else { return Ok(client) };
    let Some(credentials) = &settings.client else {
        let file = TokenFile(Location::new(runtime, &settings.endpoint, None)?);
        return Ok(client.with_token_source(Arc::new(file)));
    };
    let written = |text: &str| if credentials.is_encoded { encode(text) } else { text.to_owned() };
    let scope =
        credentials.scope.as_deref().map(|scope| format!("&scope={}", encode(scope))).unwrap_or_default();
    let endpoint = TokenEndpoint {
        runtime: runtime.clone(),
        location: Location::new(
            runtime,
            &settings.endpoint,
            Some((&written(&credentials.id), &written(&credentials.secret))),
        )?,
        form: format!("grant_type=client_credentials{scope}").into(),
        refresh_factor: settings.refresh_factor,
    };
    Ok(client
        .with_token_source(Arc::new(RemoteTokens { endpoint: Arc::new(endpoint), last: Arc::default() })))
}

struct TokenFile(Location);

impl TokenSource for TokenFile {
    fn token(&self) -> BoxFuture<'_, Result<String, ClientError>> {
        Box::pin(async {
            match String::from_utf8_lossy(&self.0.read(None).await?).trim() {
                "" => Err(ClientError::Unavailable(format!("the token file {} is empty", self.0))),
                token => Ok(token.to_owned()),
            }
        })
    }
}

struct TokenEndpoint {
    runtime: Runtime,
    location: Location,
    form: Bytes,
    refresh_factor: f64,
}

struct RemoteTokens {
    endpoint: Arc<TokenEndpoint>,
    /// Locked during a request, so that connections that start together share one token.
    last: Arc<Mutex<Option<Issued>>>,
}

struct Issued {
    token: String,
    renew: Instant,
    expires: Instant,
}

impl TokenEndpoint {
    async fn request(&self) -> Result<Issued, ClientError> {
        let answer: Value =
            serde_json::from_slice(&self.location.read(Some(self.form.clone())).await?).unwrap_or_default();
        let token = answer["access_token"].as_str().map(str::trim).filter(|token| !token.is_empty());
        let token = token.ok_or_else(|| {
            ClientError::Refused(format!("the answer of {} has no access_token", self.location))
        })?;
        let now = self.runtime.now();
        let remaining = expiry_of_jwt(token)
            .map(|expires| expires.get().saturating_sub(now.wall.get()).max(0).unsigned_abs());
        let lifetimes =
            [remaining.map(Duration::from_millis), answer["expires_in"].as_u64().map(Duration::from_secs)];
        let lifetime = lifetimes.into_iter().flatten().min().unwrap_or(DEFAULT_LIFETIME).min(MAX_LIFETIME);
        let renew = now.monotonic.after(lifetime.mul_f64(self.refresh_factor));
        Ok(Issued { token: token.to_owned(), renew, expires: now.monotonic.after(lifetime) })
    }

    /// Replaces `last`, or keeps it if that fails while it is still valid.
    async fn renew(&self, last: &mut Option<Issued>) -> Result<String, ClientError> {
        let error = match self.request().await {
            Ok(issued) => return Ok(last.insert(issued).token.clone()),
            Err(error) => error,
        };
        let now = self.runtime.clock.now();
        let Some(issued) = last.as_mut().filter(|issued| now < issued.expires) else { return Err(error) };
        tracing::warn!(%error, "no new token was issued; the last one stays in use until it expires");
        issued.renew = now.after(RENEWAL_PAUSE).min(issued.expires);
        Ok(issued.token.clone())
    }
}

impl TokenSource for RemoteTokens {
    fn token(&self) -> BoxFuture<'_, Result<String, ClientError>> {
        Box::pin(async {
            let (endpoint, mut last) = (self.endpoint.clone(), self.last.clone().lock_owned().await);
            if let Some(issued) = last.as_ref().filter(|issued| endpoint.runtime.clock.now() < issued.renew) {
                return Ok(issued.token.clone());
            }
            // a task, so that the next login gets the token if this one times out; voters may wait for it
            let (sender, receiver) = oneshot::channel();
            self.endpoint.runtime.spawn(Lane::Control, "token request", async move {
                let _ = sender.send(endpoint.renew(&mut last).await);
            });
            receiver
                .await
                .unwrap_or_else(|_| Err(ClientError::Unavailable("the client is closing".to_owned())))
        })
    }
}
