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
        let Some(value) = self.0.get(name) else {
            return Ok(None);
        };
        match value.as_f64() {
            Some(seconds) if seconds >= 0.0 => Ok(Some((seconds * 1000.0).round() as i64)),
            _ => Err(format!("the token's `{name}` is not a time")),
        }
    }

    /// A claim that is a string.
    fn text(&self, name: &str) -> Option<&str> {
        self.0.get(name)?.as_str()
    }

    /// A claim that is one string or an array of them.
    pub fn strings(&self, name: &str) -> Vec<&str> {
        match self.0.get(name) {
            Some(Value::Array(values)) => values.iter().filter_map(Value::as_str).collect(),
            Some(Value::String(value)) => vec![value],
            _ => Vec::new(),
        }
    }

    /// Checks the times and takes the subject from the claim `subject_claim`. The token is not
    /// valid before the times in the claims `starts`.
    pub fn accept(
        &self,
        subject_claim: &str,
        starts: &[&str],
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

        for &name in starts {
            let Some(time) = self.time(name)? else {
                continue;
            };
            if time > now.get().saturating_add(skew_ms) {
                let seconds = time.saturating_sub(now.get()) / 1000;
                return Err(format!("the token's `{name}` is {seconds} s in the future"));
            }
            if time > expires {
                return Err(format!("the token's `{name}` is after its `exp`"));
            }
        }

        let subject = self.text(subject_claim).unwrap_or_default().trim();
        if subject.is_empty() {
            return Err(format!("the token has no text in `{subject_claim}`"));
        }

        // A token that only the skew lets in would otherwise get a session that has already ended.
        let session_end = if expires > now.get() {
            expires
        } else {
            tolerated
        };
        Ok(Accepted {
            subject: subject.to_owned(),
            expires: Timestamp(session_end),
        })
    }
}

/// When a token expires, without any check; `None` if it is no JSON Web Token or does not say.
pub fn expiry_of_jwt(token: &str) -> Option<Timestamp> {
    let jwt = Jwt::parse(token).ok()?;
    let claims = jwt.claims().ok()?;
    let millis = claims.time("exp").ok()?;
    millis.map(Timestamp)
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
        let audiences: Vec<String> = settings
            .value("sasl.oauthbearer.expected.audience")
            .unwrap_or_default()
            .split(',')
            .map(str::trim)
            .filter(|audience| !audience.is_empty())
            .map(str::to_owned)
            .collect();

        for (what, is_set) in [
            ("issuer", issuer.is_some()),
            ("audience", !audiences.is_empty()),
        ] {
            let expected = format!("sasl.oauthbearer.expected.{what}");
            let waiver = format!("sasl.oauthbearer.allow.unverified.{what}");
            let is_waived = settings.flag(&waiver)?;
            if is_set {
                continue;
            }

            if !is_waived {
                return Err(settings.error(&format!(
                    "set {expected}, or set {waiver}=true to accept tokens with any {what}"
                )));
            }
            warn(&format!(
                "tokens with any {what} are accepted, because {expected} is not set"
            ));
        }

        let subject_claim = settings.value("sasl.oauthbearer.sub.claim.name");
        let skew_seconds: u32 = settings.number("sasl.oauthbearer.clock.skew.seconds", 30)?;
        Ok(SignedTokens {
            keys,
            issuer,
            audiences,
            subject_claim: subject_claim.unwrap_or("sub").to_owned(),
            skew_ms: i64::from(skew_seconds) * 1000,
        })
    }

    /// Asks for new keys if `token` names one that is not known.
    pub async fn prepare(&self, token: &str) {
        if let Ok(jwt) = Jwt::parse(token)
            && let Some(id) = jwt.key_id()
            && !self.keys.keys().has(id)
        {
            self.keys.refresh().await;
        }
    }

    pub fn check(&self, token: &str, now: Timestamp) -> Result<Accepted, String> {
        let jwt = Jwt::parse(token)?;
        let Some(algorithm) = Algorithm::from_name(jwt.algorithm()) else {
            let name = printable(jwt.algorithm());
            return Err(format!("the token's algorithm `{name}` is not accepted"));
        };
        if jwt.header.contains_key("crit") {
            return Err("the token's header has critical extensions".to_owned());
        }

        let keys = self.keys.keys();
        if let Some(id) = jwt.key_id()
            && !keys.has(id)
        {
            return Err(format!("the key set has no key `{}`", printable(id)));
        }

        let signature = decode(jwt.signature).unwrap_or_default();
        if !keys.verify(jwt.key_id(), algorithm, jwt.signed.as_bytes(), &signature) {
            return Err("the token's signature is wrong".to_owned());
        }

        let claims = jwt.claims()?;
        let issuer = claims.text("iss");
        if self.issuer.is_some() && issuer != self.issuer.as_deref() {
            return Err(format!(
                "the token's issuer `{}` is not the expected one",
                printable(issuer.unwrap_or_default())
            ));
        }

        let audiences = claims.strings("aud");
        let is_in_token = |expected: &String| audiences.contains(&expected.as_str());
        if !self.audiences.is_empty() && !self.audiences.iter().any(is_in_token) {
            return Err(format!(
                "the token's audience `{}` is not an expected one",
                printable(&audiences.join(","))
            ));
        }

        if claims.time("iat")?.is_none() {
            return Err("the token has no `iat`".to_owned());
        }

        // As in Kafka, `iat` may be in the future: the provider's clock may run ahead.
        claims.accept(&self.subject_claim, &["nbf"], now, self.skew_ms)
    }
}
