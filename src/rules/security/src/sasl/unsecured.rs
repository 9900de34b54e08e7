//! Kafka's unsecured tokens (`"alg": "none"`), which any client can make for any name. For
//! development only.

use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use milena_types::Timestamp;
use serde_json::{Map, Number, Value};

use super::SettingsError;
use super::jwt::{Accepted, Claims, Jwt};
use super::settings::Settings;

/// What a listener without a key set demands of tokens.
pub(super) struct UnsecuredTokens {
    subject_claim: String,
    scope_claim: String,
    pub required_scopes: Vec<String>,
    skew_ms: i64,
}

impl UnsecuredTokens {
    pub fn new(settings: &Settings<'_>) -> Result<UnsecuredTokens, SettingsError> {
        let required = option(settings, "unsecuredValidatorRequiredScope").unwrap_or_default();
        let subject_claim = option(settings, "unsecuredValidatorPrincipalClaimName");
        let scope_claim = option(settings, "unsecuredValidatorScopeClaimName");
        Ok(UnsecuredTokens {
            subject_claim: subject_claim.unwrap_or("sub").to_owned(),
            scope_claim: scope_claim.unwrap_or("scope").to_owned(),
            required_scopes: required.split_whitespace().map(str::to_owned).collect(),
            skew_ms: number(settings, "unsecuredValidatorAllowableClockSkewMs", 0)?,
        })
    }

    /// The token, and whether it has the required scopes.
    pub fn check(&self, token: &str, now: Timestamp) -> Result<(Accepted, bool), String> {
        let jwt = Jwt::parse(token)?;
        if jwt.algorithm() != "none" || !jwt.signature.is_empty() {
            return Err(
                "the token is signed, but sasl.oauthbearer.jwks.endpoint.url is not set".to_owned(),
            );
        }

        let claims: Claims = jwt.claims()?;

        let accepted = claims.accept(&self.subject_claim, &["nbf", "iat"], now, self.skew_ms)?;
        let scopes = claims.strings(&self.scope_claim);
        let has_scopes = self
            .required_scopes
            .iter()
            .all(|required| scopes.iter().any(|scope| scope.trim() == required));
        Ok((accepted, has_scopes))
    }
}

/// Makes tokens from the `unsecuredLogin…` options of the login module.
pub(super) struct UnsecuredLogin {
    claims: Map<String, Value>,
    lifetime_seconds: i64,
}

impl UnsecuredLogin {
    pub fn new(settings: &Settings<'_>) -> Result<UnsecuredLogin, SettingsError> {
        let mut claims = Map::new();
        for (name, text) in settings.options_after("unsecuredLoginStringClaim_") {
            claims.insert(name.to_owned(), text.into());
        }

        for (name, text) in settings.options_after("unsecuredLoginNumberClaim_") {
            let Ok(number) = text.trim().parse::<Number>() else {
                return Err(settings.error(&format!(
                    "the JAAS option unsecuredLoginNumberClaim_{name} is not a number"
                )));
            };
            claims.insert(name.to_owned(), number.into());
        }

        for (name, text) in settings.options_after("unsecuredLoginListClaim_") {
            // The first character is the separator.
            let items: Vec<&str> = match text.chars().next() {
                Some(separator) => text.split(separator).skip(1).collect(),
                None => Vec::new(),
            };
            claims.insert(name.to_owned(), items.into());
        }

        if claims.contains_key("iat") || claims.contains_key("exp") {
            return Err(settings.error("the JAAS options must not set the claims `iat` and `exp`"));
        }

        let subject_claim = option(settings, "unsecuredLoginPrincipalClaimName").unwrap_or("sub");
        if !claims.get(subject_claim).is_some_and(Value::is_string) {
            return Err(settings.error(&format!(
                "set sasl.oauthbearer.token.endpoint.url, or for an unsecured token \
                 the JAAS option unsecuredLoginStringClaim_{subject_claim}"
            )));
        }

        Ok(UnsecuredLogin {
            claims,
            lifetime_seconds: number(settings, "unsecuredLoginLifetimeSeconds", 3600)?,
        })
    }

    pub fn token(&self, now: Timestamp) -> String {
        let mut claims = self.claims.clone();
        let seconds = now.get() / 1000;
        claims.insert("iat".to_owned(), seconds.into());
        claims.insert("exp".to_owned(), (seconds + self.lifetime_seconds).into());

        let header = BASE64_URL_SAFE_NO_PAD.encode(r#"{"alg":"none"}"#);
        let payload = BASE64_URL_SAFE_NO_PAD.encode(Value::Object(claims).to_string());
        format!("{header}.{payload}.")
    }
}

fn option<'a>(settings: &'a Settings<'_>, name: &str) -> Option<&'a str> {
    settings
        .option(name)
        .map(str::trim)
        .filter(|value| !value.is_empty())
}

fn number(settings: &Settings<'_>, name: &str, default: u32) -> Result<i64, SettingsError> {
    let Some(text) = option(settings, name) else {
        return Ok(i64::from(default));
    };
    match text.parse::<u32>() {
        Ok(number) => Ok(i64::from(number)),
        Err(_) => Err(settings.error(&format!(
            "the JAAS option {name} must be a number that is not negative"
        ))),
    }
}
