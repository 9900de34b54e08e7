//! Finds out which user has sent a request, before its body is read.

use std::net::SocketAddr;
use std::sync::Arc;

use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine};
use milena_config::HttpUser;
use milena_http::{Credentials, Gate, Head, Refusal, User};
use milena_runtime::BoxFuture;
use milena_security::Principal;

use crate::caller::{Audit, Visit};
use crate::logins::Logins;
use crate::{Caller, Denial};

pub(crate) struct Users {
    pub audit: Arc<Audit>,
    /// `milena.http.users`.
    pub listed: Vec<HttpUser>,
    /// The other services of the same node.
    pub services: Vec<HttpUser>,
    pub logins: Option<Arc<Logins>>,
}

impl Users {
    async fn identify(&self, peer: SocketAddr, head: &Head) -> Result<Visit, Denial> {
        // Clients that wait for a challenge send each request without credentials first, so this is
        // not logged.
        let credentials = Credentials::of(&head.headers).ok_or(Denial::Unauthenticated)?;

        let configured = self.configured_principal(&credentials);
        let is_configured = configured.is_some();
        let mut visit = Visit {
            audit: self.audit.clone(),
            principal: configured.unwrap_or_else(|| Principal::user(&claimed_name(&credentials))),
            address: peer.ip(),
            line: format!("{} {}", head.method, head.uri.path()),
            login: None,
        };
        if is_configured {
            return Ok(visit);
        }

        match &self.logins {
            Some(logins) if is_well_formed(&credentials) => {
                logins
                    .connection(&credentials, visit.address)
                    .await
                    .map_err(|error| visit.denial(error))?;
                visit.login = Some((logins.clone(), credentials));
            }
            _ => {
                visit.deny(format_args!("the login failed"));
                return Err(Denial::Unauthenticated);
            }
        }

        Ok(visit)
    }

    /// The listed user or the service that has `credentials`. The brokers are not asked about
    /// these.
    fn configured_principal(&self, credentials: &Credentials) -> Option<Principal> {
        if let Some(user) = credentials.among(&self.listed) {
            return Some(Principal::new("HttpUser", &user.name));
        }

        let service = credentials.among(&self.services)?;
        Some(Principal::new("Service", &service.name))
    }
}

impl Gate for Users {
    fn admit<'a>(
        &'a self,
        peer: SocketAddr,
        head: &'a mut Head,
    ) -> BoxFuture<'a, Result<(), Refusal>> {
        Box::pin(async move {
            let visit = self
                .identify(peer, head)
                .await
                .map_err(|denial| (denial.status(), denial.to_string()))?;
            head.extensions
                .insert(User(visit.principal.as_str().to_owned()));
            head.extensions.insert(Caller(Some(Arc::new(visit))));
            Ok(())
        })
    }
}

/// SASL messages use control characters as separators.
fn is_well_formed(credentials: &Credentials) -> bool {
    match credentials {
        Credentials::Password(user) => [&user.name, &user.password]
            .iter()
            .all(|text| !text.is_empty() && !text.contains('\0')),
        Credentials::Token(token) => {
            let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~+/=".contains(&byte);
            !token.expose().is_empty() && token.expose().bytes().all(is_allowed)
        }
    }
}

/// The name for messages and the audit log. The brokers do not tell which principal a token has, so
/// it is its subject.
fn claimed_name(credentials: &Credentials) -> String {
    match credentials {
        Credentials::Password(user) => user.name.clone(),
        Credentials::Token(token) => {
            subject_of_jwt(token.expose()).unwrap_or_else(|| "(token)".to_owned())
        }
    }
}

fn subject_of_jwt(token: &str) -> Option<String> {
    let payload = token.split('.').nth(1)?;
    let json = BASE64_URL_SAFE_NO_PAD.decode(payload).ok()?;
    let claims: serde_json::Value = serde_json::from_slice(&json).ok()?;
    claims["sub"].as_str().map(str::to_owned)
}
