//! Checks JSON Web Tokens (RFC 7519) that an identity provider has signed.

use std::sync::Arc;

use milena_types::Timestamp;
use serde_json::{Map, Value};

use super::key_set::{Algorithm, decode};
use super::settings::Settings;
use super::step::printable;
use super::{KeySource, SettingsError};

/// The longest token.
const MAX_TOKEN_BYTES: usize = 128 << 10;
/// The longest header, which is parsed before the signature is checked. It may hold a certificate
/// chain.
const MAX_HEADER_BYTES: usize = 16 << 10;

/// A token in compact form. Errors here are reasons for the log.
pub(super) struct Jwt<'a> {
    header: Map<String, Value>,
    payload: &'a str,
    signed: &'a str,
    pub signature: &'a str,
}

impl Jwt<'_> {
    pub fn parse(token: &str) -> Result<Jwt<'_>, &'static str> {
        const MALFORMED: &str = "the token is not a JSON Web Token";

        let (signed, signature) = token.rsplit_once('.').ok_or(MALFORMED)?;
        let (header, payload) = signed.split_once('.').ok_or(MALFORMED)?;
        if token.len() > MAX_TOKEN_BYTES || header.len() > MAX_HEADER_BYTES {
            return Err("the token is longer than 128 KiB, or its header longer than 16 KiB");
        }

        Ok(Jwt {
            header: object(header).ok_or(MALFORMED)?,
            payload,
            signed,
            signature,
        })
    }

    pub fn algorithm(&self) -> &str {
        self.header
            .get("alg")
            .and_then(Value::as_str)
            .unwrap_or_default()
    }

    fn key_id(&self) -> Option<&str> {
        self.header.get("kid")?.as_str()
    }

    pub fn claims(&self) -> Result<Claims, &'static str> {
        object(self.payload)
            .map(Claims)
            .ok_or("the token's claims are not a JSON object")
    }
}

pub(super) struct Claims(pub Map<String, Value>);

/// A token that was accepted.
pub(super) struct Accepted {
    pub subject: String,
    pub expires: Timestamp,
}

impl Claims {
    /// A time in milliseconds.
    pub fn time(&self, name: &str) -> Result<Option<i64>, String> {
        let seconds = |value: &Value| value.as_f64().filter(|seconds| *seconds >= 0.0);
        let millis = |value| seconds(value).map(|seconds| (seconds * 1000.0).round() as i64);
        self.0
            .get(name)
            .map(|value| millis(value).ok_or_else(|| format!("the token's `{name}` is not a time")))
            .transpose()
    }

    /// A claim that is one string or an array of them.
    pub fn strings(&self, name: &str) -> Vec<&str> {
        match self.0.get(name) {
            Some(Value::Array(values)) => values.iter().filter_map(Value::as_str).collect(),
            other => other.and_then(Value::as_str).into_iter().collect(),
        }
    }

    /// Checks the times and takes the subject from the claim `subject_claim`.
    pub fn accept(
        &self,
        subject_claim: &str,
        now: Timestamp,
        skew_ms: i64,
    ) -> Result<Accepted, String> {
        let expires = self.time("exp")?.ok_or("the token has no `exp`")?;
        let tolerated = expires.saturating_add(skew_ms);
        if tolerated <= now.get() {
            return Err(format!(
                "the token expired {} s ago",
                now.get().saturating_sub(expires) / 1000
            ));
        }

        for name in ["nbf", "iat"] {
            match self.time(name)? {
                Some(time) if time > now.get().saturating_add(skew_ms) => {
                    return Err(format!(
                        "the token's `{name}` is {} s in the future",
                        time.saturating_sub(now.get()) / 1000
                    ));
                }
                Some(time) if time > expires => {
                    return Err(format!("the token's `{name}` is after its `exp`"));
                }
                _ => {}
            }
        }

        let subject = self
            .0
            .get(subject_claim)
            .and_then(Value::as_str)
            .map(str::trim)
            .filter(|subject| !subject.is_empty());
        let subject =
            subject.ok_or_else(|| format!("the token has no text in `{subject_claim}`"))?;

        // a token that only the skew lets in would otherwise get a session that has already ended
        let expires = Timestamp(if expires > now.get() {
            expires
        } else {
            tolerated
        });
        Ok(Accepted {
            subject: subject.to_owned(),
            expires,
        })
    }
}

/// When a token expires, without any check; `None` if it is no JSON Web Token or does not say.
pub fn expiry_of_jwt(token: &str) -> Option<Timestamp> {
    Jwt::parse(token)
        .ok()?
        .claims()
        .ok()?
        .time("exp")
        .ok()?
        .map(Timestamp)
}

fn object(part: &str) -> Option<Map<String, Value>> {
    serde_json::from_slice(&decode(part)?).ok()
}

/// What a listener demands of signed tokens.
pub(super) struct SignedTokens {
    keys: Arc<dyn KeySource>,
    issuer: Option<String>,
    /// Empty if any audience is accepted.
    audiences: Vec<String>,
    subject_claim: String,
    skew_ms: i64,
}

impl SignedTokens {
    pub fn new(
        settings: &Settings<'_>,
        keys: Arc<dyn KeySource>,
        warn: &mut dyn FnMut(&str),
    ) -> Result<SignedTokens, SettingsError> {
        let issuer = settings
            .value("sasl.oauthbearer.expected.issuer")
            .map(str::to_owned);
        let audiences = settings
            .value("sasl.oauthbearer.expected.audience")
            .unwrap_or_default()
            .split(',');
        let audiences: Vec<String> = audiences
            .map(str::trim)
            .filter(|one| !one.is_empty())
            .map(str::to_owned)
            .collect();

        for (what, is_set) in [
            ("issuer", issuer.is_some()),
            ("audience", !audiences.is_empty()),
        ] {
            let expected = format!("sasl.oauthbearer.expected.{what}");
            let waiver = format!("sasl.oauthbearer.allow.unverified.{what}");
            match (is_set, settings.flag(&waiver)?) {
                (true, _) => {}
                (false, true) => warn(&format!(
                    "tokens with any {what} are accepted, because {expected} is not set"
                )),
                (false, false) => {
                    return Err(settings.error(&format!(
                        "set {expected}, or set {waiver}=true to accept tokens with any {what}"
                    )));
                }
            }
        }

        Ok(SignedTokens {
            keys,
            issuer,
            audiences,
            subject_claim: settings
                .value("sasl.oauthbearer.sub.claim.name")
                .unwrap_or("sub")
                .to_owned(),
            skew_ms: i64::from(settings.number("sasl.oauthbearer.clock.skew.seconds", 30u32)?)
                * 1000,
        })
    }

    /// Asks for new keys if `token` names one that is not known.
    pub async fn prepare(&self, token: &str) {
        let is_unknown = Jwt::parse(token)
            .is_ok_and(|jwt| jwt.key_id().is_some_and(|id| !self.keys.keys().has(id)));
        if is_unknown {
            self.keys.refresh().await;
        }
    }

    pub fn check(&self, token: &str, now: Timestamp) -> Result<Accepted, String> {
        let jwt = Jwt::parse(token)?;
        let algorithm = Algorithm::from_name(jwt.algorithm()).ok_or_else(|| {
            format!(
                "the token's algorithm `{}` is not accepted",
                printable(jwt.algorithm())
            )
        })?;
        if jwt.header.contains_key("crit") {
            return Err("the token's header has critical extensions".to_owned());
        }

        let keys = self.keys.keys();
        if let Some(id) = jwt.key_id().filter(|id| !keys.has(id)) {
            return Err(format!("the key set has no key `{}`", printable(id)));
        }

        let signature = decode(jwt.signature).unwrap_or_default();
        if !keys.verify(jwt.key_id(), algorithm, jwt.signed.as_bytes(), &signature) {
            return Err("the token's signature is wrong".to_owned());
        }

        let claims = jwt.claims()?;
        let issuer = claims.0.get("iss").and_then(Value::as_str);
        if self
            .issuer
            .as_deref()
            .is_some_and(|expected| issuer != Some(expected))
        {
            return Err(format!(
                "the token's issuer `{}` is not the expected one",
                printable(issuer.unwrap_or_default())
            ));
        }

        let audiences = claims.strings("aud");
        if !self.audiences.is_empty()
            && !self
                .audiences
                .iter()
                .any(|expected| audiences.contains(&expected.as_str()))
        {
            return Err(format!(
                "the token's audience `{}` is not an expected one",
                printable(&audiences.join(","))
            ));
        }

        claims.time("iat")?.ok_or("the token has no `iat`")?;
        claims.accept(&self.subject_claim, now, self.skew_ms)
    }
}
