//! OAUTHBEARER: its messages, signed and unsecured tokens, and its settings.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use proptest::prelude::*;
use ring::signature::{Ed25519KeyPair, KeyPair};
use serde_json::{Value, json};

use super::super::bearer::parse_first_message;
use super::super::key_set::Algorithm;
use super::super::key_set::decode;
use super::*;

/// A key set and a token for each algorithm, made with `Key` of tests/proofs/security/journeys/issuer.py.
const SIGNED_BY_OPENSSL: &str = include_str!("signed_by_openssl.json");
const URL: (&str, &str) = ("oauthbearer.jwks.endpoint.url", "file:///keys");
const ISSUER: (&str, &str) = ("oauthbearer.expected.issuer", "https://issuer.test");
const AUDIENCE: (&str, &str) = ("oauthbearer.expected.audience", "other, kafka");

/// Keys, and the number of refreshes.
struct Fixed(Arc<KeySet>, AtomicUsize);

impl KeySource for Fixed {
    fn keys(&self) -> Arc<KeySet> {
        self.0.clone()
    }

    fn refresh(&self) -> BoxFuture<'_, ()> {
        self.1.fetch_add(1, Ordering::Relaxed);
        Box::pin(async {})
    }
}

fn fixed(json: &str) -> Arc<Fixed> {
    Arc::new(Fixed(
        Arc::new(KeySet::parse(json.as_bytes()).unwrap()),
        AtomicUsize::new(0),
    ))
}

fn listener(keys: &Arc<Fixed>, values: &[(&str, &str)]) -> Result<SaslServer, SettingsError> {
    server(
        settings("OAUTHBEARER", values),
        ServerParts {
            keys: Some(keys.clone()),
            ..Default::default()
        },
    )
}

/// The name and the expiry, or the reason.
fn outcome(server: &SaslServer, token: &str) -> String {
    match log_in(&SaslClient::with_token(token), server, &NoCredentials) {
        Ok((identity, expires)) => format!("{} until {}", identity.principal, expires.unwrap()),
        Err(failure) => {
            assert_eq!(failure.message.unwrap(), r#"{"status":"invalid_token"}"#);
            failure.reason
        }
    }
}

fn own_key() -> Ed25519KeyPair {
    Ed25519KeyPair::from_seed_unchecked(&[7; 32]).unwrap()
}

fn own_keys(more: Value) -> Arc<Fixed> {
    let key = json!({"kty": "OKP", "crv": "Ed25519", "kid": "own", "x": BASE64_URL_SAFE_NO_PAD.encode(own_key().public_key())});
    fixed(&json!({"keys": [changed(key, more)]}).to_string())
}

/// `base` with the fields of `changes`; null removes one.
fn changed(mut base: Value, changes: Value) -> Value {
    let fields = base.as_object_mut().unwrap();
    fields.extend(changes.as_object().unwrap().clone());
    fields.retain(|_, value| !value.is_null());
    base
}

fn token(header: Value, claims: Value) -> String {
    let header = changed(json!({"alg": "EdDSA", "kid": "own"}), header);
    let claims = changed(
        json!({"iss": ISSUER.1, "aud": "kafka", "sub": "ann", "iat": 1000, "exp": 2000}),
        claims,
    );
    let signed = [header, claims]
        .map(|part| BASE64_URL_SAFE_NO_PAD.encode(part.to_string()))
        .join(".");
    format!(
        "{signed}.{}",
        BASE64_URL_SAFE_NO_PAD.encode(own_key().sign(signed.as_bytes()))
    )
}

#[test]
fn an_authorization_id_must_be_the_subject_of_the_token() {
    let server = listener(&own_keys(json!({})), &[URL, ISSUER, AUDIENCE]).unwrap();
    let token = token(json!({}), json!({}));

    for id in ["ann", "bob"] {
        let message = format!("n,a={id},\x01auth=Bearer {token}\x01\x01");
        let mut exchange = server.start("OAUTHBEARER", [0; 4]).unwrap();
        let step = exchange.step(message.as_bytes(), &NoCredentials, NOW);
        assert_eq!(matches!(step, ServerStep::Done { .. }), id == "ann", "{id}");
    }
}

#[test]
fn the_message_of_rfc_7628_is_read() {
    let message = "n,a=user@example.com,\x01host=server.example.com\x01port=143\x01\
                   auth=Bearer vF9dft4qmTc2Nvb3RlckBhbHRhdmlzdGEuY29tCg==\x01\x01";
    let expected = (
        Some("user@example.com".to_owned()),
        "vF9dft4qmTc2Nvb3RlckBhbHRhdmlzdGEuY29tCg==",
    );
    assert_eq!(parse_first_message(message.as_bytes()), Some(expected));

    for (from, to) in [
        ("Bearer", "Basic"),
        ("auth=", "other="),
        ("\x01\x01", "\x01"),
        ("n,a", "p=x,a"),
    ] {
        assert_eq!(
            parse_first_message(message.replace(from, to).as_bytes()),
            None,
            "{to}"
        );
    }
}

#[test]
fn the_signature_of_rfc_8037_is_accepted() {
    let keys = fixed(
        r#"{"keys":[{"kty":"OKP","crv":"Ed25519","x":"11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"}]}"#,
    );
    let signature = decode(
        "hgyY0il_MGCjP0JzlnLWG1PPOt7-09PGcvMg3AIbQR6dWbhijcNR4ki4iylGjg5BhVsPt9g7sVvpAr_MuM0KAg",
    )
    .unwrap();
    let signed = b"eyJhbGciOiJFZERTQSJ9.RXhhbXBsZSBvZiBFZDI1NTE5IHNpZ25pbmc";
    assert!(keys.0.verify(
        None,
        Algorithm::from_name("EdDSA").unwrap(),
        signed,
        &signature
    ));
}

#[test]
fn every_algorithm_accepts_the_signature_of_openssl_and_no_other_claims() {
    let server = listener(&fixed(SIGNED_BY_OPENSSL), &[URL, ISSUER, AUDIENCE]).unwrap();
    let file: Value = serde_json::from_str(SIGNED_BY_OPENSSL).unwrap();
    let tokens = file["tokens"].as_array().unwrap();
    let other = token(json!({}), json!({"sub": "admin"}));
    assert_eq!(tokens.len(), 8);

    for token in tokens.iter().map(|token| token.as_str().unwrap()) {
        assert_eq!(outcome(&server, token), "User:ann until 2000000");
        let forged = token.replace(
            token.split('.').nth(1).unwrap(),
            other.split('.').nth(1).unwrap(),
        );
        assert_eq!(outcome(&server, &forged), "the token's signature is wrong");
    }
}

#[test]
fn claims_are_checked_with_the_skew() {
    let server = listener(&own_keys(json!({})), &[URL, ISSUER, AUDIENCE]).unwrap();
    for (claims, expected) in [
        (
            json!({"aud": ["x", "other"], "sub": " bob ", "exp": 2000.5}),
            "User:bob until 2000500",
        ),
        (json!({"exp": 1471}), "User:ann until 1501000"),
        (json!({"exp": 1470}), "expired 30 s ago"),
        (json!({"exp": null}), "no `exp`"),
        (json!({"exp": "2000"}), "not a time"),
        (json!({"iat": null}), "no `iat`"),
        (json!({"nbf": 1530, "iat": 1530}), "User:ann"),
        (json!({"nbf": 1531}), "`nbf` is 31 s in the future"),
        (json!({"iat": 1531}), "User:ann"),
        (json!({"aud": "kafka2"}), "audience `kafka2`"),
        (json!({"aud": null}), "audience"),
        (json!({"iss": "https://issuer.test/"}), "issuer"),
        (json!({"iss": null}), "issuer"),
        (json!({"sub": 7}), "no text in `sub`"),
    ] {
        let outcome = outcome(&server, &token(json!({}), claims.clone()));
        assert!(outcome.contains(expected), "{claims}: {outcome}");
    }

    let by_email = listener(
        &own_keys(json!({})),
        &[
            URL,
            ISSUER,
            AUDIENCE,
            ("oauthbearer.sub.claim.name", "email"),
        ],
    );

    assert!(
        outcome(
            &by_email.unwrap(),
            &token(json!({}), json!({"email": "a@b"}))
        )
        .starts_with("User:a@b ")
    );
}

#[test]
fn the_header_cannot_choose_a_weaker_check() {
    let keys = own_keys(json!({}));
    let server = listener(&keys, &[URL, ISSUER, AUDIENCE]).unwrap();
    let with = |header| outcome(&server, &token(header, json!({})));
    assert!(with(json!({"kid": null})).starts_with("User:ann"));
    assert!(with(json!({"alg": "none"})).contains("`none` is not accepted"));
    assert!(with(json!({"alg": "HS256"})).contains("`HS256` is not accepted"));
    assert!(with(json!({"alg": "ES256"})).contains("signature is wrong"));
    assert!(with(json!({"crit": ["b64"]})).contains("critical"));
    assert_eq!(keys.1.load(Ordering::Relaxed), 0);
    assert!(with(json!({"kid": "new"})).contains("no key `new`"));
    assert_eq!(keys.1.load(Ordering::Relaxed), 1);

    for restriction in [
        json!({"use": "enc"}),
        json!({"key_ops": ["encrypt"]}),
        json!({"alg": "RS256"}),
    ] {
        let server = listener(&own_keys(restriction), &[URL, ISSUER, AUDIENCE]).unwrap();
        assert!(!outcome(&server, &token(json!({}), json!({}))).starts_with("User:"));
    }
}

#[test]
fn unsecured_tokens_need_a_listener_without_a_key_set() {
    let jaas = "OAuthBearerLoginModule required unsecuredLoginStringClaim_sub=ann unsecuredLoginListClaim_scope=\"|a|b\" \
                unsecuredLoginLifetimeSeconds=60 unsecuredLoginExtension_trace=1 unsecuredValidatorRequiredScope=";
    let client = SaslClient::new(&with_jaas("OAUTHBEARER", &format!("{jaas}b"))).unwrap();

    let open = |scope| {
        server(
            with_jaas("OAUTHBEARER", &format!("{jaas}{scope}")),
            ServerParts::default(),
        )
        .unwrap()
    };
    assert!(open("b").warnings()[0].contains("any client can log in under any name"));
    assert_eq!(
        log_in(&client, &open("b"), &NoCredentials).unwrap().1,
        Some(Timestamp(1_560_000))
    );

    let lacking = log_in(&client, &open("c"), &NoCredentials).unwrap_err();
    assert_eq!(
        lacking.message.unwrap(),
        r#"{"status":"insufficient_scope", "scope":"[c]"}"#
    );
    assert!(outcome(&open("b"), &token(json!({}), json!({}))).contains("the token is signed"));

    let closed = listener(
        &own_keys(json!({})),
        &[URL, ISSUER, AUDIENCE, ("jaas.config", &format!("{jaas}b"))],
    )
    .unwrap();
    assert!(closed.warnings().is_empty() && log_in(&client, &closed, &NoCredentials).is_err());
}

#[test]
fn a_forgotten_setting_does_not_open_the_listener() {
    let keys = own_keys(json!({}));
    let error = |values: &[(&str, &str)]| listener(&keys, values).unwrap_err().0;
    let module = ("jaas.config", "OAuthBearerLoginModule required;");

    for package in [
        "",
        "org.apache.kafka.common.security.oauthbearer.",
        "org.apache.kafka.common.security.oauthbearer.secured.",
    ] {
        let class = format!("{package}OAuthBearerValidatorCallbackHandler");
        let handler = ("server.callback.handler.class", class.as_str());
        assert!(error(&[module, handler]).contains("cannot be checked without"));
        assert!(listener(&keys, &[module, handler, URL, ISSUER, AUDIENCE]).is_ok());
    }

    assert!(error(&[]).contains("set sasl.oauthbearer.jwks.endpoint.url"));
    assert!(error(&[module, ISSUER]).contains("cannot be checked without"));
    assert!(error(&[URL, ISSUER]).contains("set sasl.oauthbearer.expected.audience"));
    assert!(error(&[URL, AUDIENCE]).contains("set sasl.oauthbearer.expected.issuer"));

    let waived = listener(
        &keys,
        &[
            URL,
            ISSUER,
            ("oauthbearer.allow.unverified.audience", "true"),
        ],
    )
    .unwrap();
    assert!(waived.warnings()[0].contains("any audience"));
    assert!(outcome(&waived, &token(json!({}), json!({"aud": "x"}))).starts_with("User:ann"));
}

proptest! {
    #[test]
    fn a_damaged_message_never_logs_in_another_user(at in 0..300usize, cut in 0..3usize, bytes in prop::collection::vec(any::<u8>(), 0..3)) {
        let server = listener(&own_keys(json!({})), &[URL, ISSUER, AUDIENCE]).unwrap();
        let token = token(json!({}), json!({}));
        let mut message = format!("n,,\x01auth=Bearer {token}\x01\x01").into_bytes();
        let at = at.min(message.len());
        message.splice(at..(at + cut).min(message.len()), bytes);
        if let ServerStep::Done { .. } = server.start("OAUTHBEARER", [0; 4]).unwrap().step(&message, &NoCredentials, NOW) {
            prop_assert!(String::from_utf8_lossy(&message).contains(&token));
        }
    }

    #[test]
    fn a_damaged_key_set_has_no_more_keys(at in 0..900usize, cut in 0..40usize, bytes in prop::collection::vec(any::<u8>(), 0..4)) {
        let mut json = SIGNED_BY_OPENSSL.as_bytes().to_vec();
        json.splice(at..at + cut, bytes);
        prop_assert!(!KeySet::parse(&json).is_ok_and(|keys| keys.has("other")));
    }
}
