//! The messages of OAUTHBEARER (RFC 7628), and the server's side of its exchange.

use std::sync::Arc;

use milena_types::Timestamp;

use super::jwt::{Accepted, SignedTokens};
use super::oauth_settings::KEY_SET_URL;
use super::scram_messages::{is_extension_name, split_gs2_header};
use super::settings::{
    JWT_VALIDATOR, SERVER_HANDLER, Settings, UNSECURED_VALIDATOR_HANDLER, VALIDATOR_HANDLER,
};
use super::step::printable;
use super::unsecured::UnsecuredTokens;
use super::{ClientError, Failure, KeySource, ServerStep, SettingsError};
use crate::{Identity, Principal};

pub(super) const SEPARATOR: char = '\u{1}';

/// The pairs that a client sends after its token, as they are sent.
#[derive(Default)]
pub(super) struct Extensions(String);

impl Extensions {
    /// From the JAAS options that start with `prefix`.
    pub fn new(settings: &Settings<'_>, prefix: &str) -> Result<Extensions, SettingsError> {
        let mut pairs = String::new();
        for (name, value) in settings.options_after(prefix) {
            if !is_pair(name, value) || name == "auth" {
                return Err(settings.error(&format!(
                    "the JAAS option {prefix}{name} is not valid: an extension has a name of \
                     letters other than `auth`, and a value in printable ASCII"
                )));
            }
            pairs += &format!("{name}={value}{SEPARATOR}");
        }
        Ok(Extensions(pairs))
    }
}

pub(super) fn first_message(token: &str, extensions: &Extensions) -> Result<Vec<u8>, ClientError> {
    if !is_token(token) {
        return Err(ClientError::Refused(
            "the token is empty or has characters that a bearer token cannot have".to_owned(),
        ));
    }

    let Extensions(pairs) = extensions;
    let message = format!("n,,{SEPARATOR}auth=Bearer {token}{SEPARATOR}{pairs}{SEPARATOR}");
    Ok(message.into_bytes())
}

/// The authorization id and the token. Extensions are checked for their form and ignored.
pub(super) fn parse_first_message(message: &[u8]) -> Option<(Option<String>, &str)> {
    let (authorization_id, rest) = split_gs2_header(str::from_utf8(message).ok()?)?;
    let pairs = rest
        .strip_prefix(SEPARATOR)?
        .strip_suffix(SEPARATOR)?
        .strip_suffix(SEPARATOR)?;

    let mut auth = None;
    for pair in pairs.split(SEPARATOR) {
        let (name, value) = pair.split_once('=')?;
        if !is_pair(name, value) {
            return None;
        }
        if name == "auth" {
            auth = Some(value);
        }
    }

    let (scheme, token) = auth?.split_once(' ')?;
    let token = token.trim_start_matches(' ');
    if !scheme.eq_ignore_ascii_case("bearer") || !is_token(token) {
        return None;
    }
    Some((authorization_id, token))
}

fn is_pair(name: &str, value: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_graphic() || b" \t\r\n".contains(&byte);
    is_extension_name(name) && !value.is_empty() && value.bytes().all(is_allowed)
}

/// RFC 6750's `b64token`.
fn is_token(token: &str) -> bool {
    let token = token.trim_end_matches('=');
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~+/".contains(&byte);
    !token.is_empty() && token.bytes().all(is_allowed)
}

/// How a listener checks tokens.
pub(super) enum Validator {
    Signed(SignedTokens),
    Unsecured(UnsecuredTokens),
}

impl Validator {
    pub fn new(
        settings: &Settings<'_>,
        keys: Option<Arc<dyn KeySource>>,
        warn: &mut dyn FnMut(&str),
    ) -> Result<Validator, SettingsError> {
        if settings.value(KEY_SET_URL).is_some() {
            if settings.is_class(SERVER_HANDLER, UNSECURED_VALIDATOR_HANDLER) {
                return Err(settings.error(&format!(
                    "{UNSECURED_VALIDATOR_HANDLER} would ignore {KEY_SET_URL}: remove one of them"
                )));
            }

            let keys = keys.ok_or_else(|| {
                settings.error(&format!("the keys at {KEY_SET_URL} were not loaded"))
            })?;
            return SignedTokens::new(settings, keys, warn).map(Validator::Signed);
        }

        let expects_signatures = settings.is_class(SERVER_HANDLER, VALIDATOR_HANDLER)
            || settings.is_class(JWT_VALIDATOR, "BrokerJwtValidator")
            || settings.value("sasl.oauthbearer.expected.issuer").is_some()
            || settings
                .value("sasl.oauthbearer.expected.audience")
                .is_some();
        if expects_signatures && !settings.is_class(SERVER_HANDLER, UNSECURED_VALIDATOR_HANDLER) {
            return Err(settings.error(&format!(
                "signatures cannot be checked without {KEY_SET_URL}"
            )));
        }

        // Kafka does not start without a login module either, so a forgotten setting opens nothing.
        if !settings.has_module() {
            return Err(settings.error(&format!(
                "set {KEY_SET_URL}, or name OAuthBearerLoginModule in the JAAS configuration \
                 to accept unsecured tokens"
            )));
        }

        warn(&format!(
            "{KEY_SET_URL} is not set, so unsecured tokens are accepted: \
             any client can log in under any name"
        ));
        UnsecuredTokens::new(settings).map(Validator::Unsecured)
    }

    /// The message of the failure is the error of RFC 7628, section 3.2.2, in Kafka's spelling.
    fn check(&self, token: &str, now: Timestamp) -> Result<Accepted, Failure> {
        let invalid = |reason| Failure::new(reason).with_message(r#"{"status":"invalid_token"}"#);
        match self {
            Validator::Signed(tokens) => tokens.check(token, now).map_err(invalid),
            Validator::Unsecured(tokens) => {
                let (accepted, has_scopes) = tokens.check(token, now).map_err(invalid)?;
                if has_scopes {
                    return Ok(accepted);
                }

                let scope =
                    serde_json::Value::from(format!("[{}]", tokens.required_scopes.join(", ")));
                let message = format!(r#"{{"status":"insufficient_scope", "scope":{scope}}}"#);
                let failure = Failure::new("the token lacks a required scope");
                Err(failure.with_message(message).with_user(&accepted.subject))
            }
        }
    }
}

pub(super) struct BearerServer {
    validator: Arc<Validator>,
    /// The error that the client has yet to acknowledge.
    refused: Option<Failure>,
}

impl BearerServer {
    pub fn new(validator: Arc<Validator>) -> BearerServer {
        BearerServer {
            validator,
            refused: None,
        }
    }

    pub async fn prepare(&self, message: &[u8]) {
        if self.refused.is_none()
            && let Validator::Signed(tokens) = &*self.validator
            && let Some((_, token)) = parse_first_message(message)
        {
            tokens.prepare(token).await;
        }
    }

    pub fn step(&mut self, message: &[u8], now: Timestamp) -> Result<ServerStep, Failure> {
        if let Some(failure) = self.refused.take() {
            return Err(failure);
        }

        let (authorization_id, token) = parse_first_message(message)
            .ok_or_else(|| Failure::new("the OAUTHBEARER message is malformed"))?;
        let Accepted { subject, expires } = match self.validator.check(token, now) {
            Ok(accepted) => accepted,
            Err(failure) => {
                // The error is sent as a challenge. The login fails only after the client has
                // acknowledged it (RFC 7628).
                let error = failure.message.clone().unwrap_or_default();
                self.refused = Some(failure);
                return Ok(ServerStep::Challenge(error.into_bytes()));
            }
        };

        if let Some(id) = authorization_id
            && id != subject
        {
            let message = format!(
                "Authentication failed: Client requested an authorization id ({}) that is \
                 different from the token's principal name ({})",
                printable(&id),
                printable(&subject)
            );
            return Err(Failure::other_authorization_id(&subject).with_message(message));
        }

        Ok(ServerStep::Done {
            reply: Vec::new(),
            identity: Identity::of(Principal::user(&subject)),
            expires: Some(expires),
        })
    }
}
