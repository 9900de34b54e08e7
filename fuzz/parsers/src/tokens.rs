//! JSON Web Tokens and key sets. An input is taken as it is, and also as the header and the claims
//! of a token with a valid signature. A tab separates the two.

use std::pin::Pin;
use std::sync::{Arc, LazyLock};

use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD as BASE64;
use milena_config::SaslSettings;
use milena_security::sasl::{
    KeySet, KeySource, NoCredentials, SaslServer, ServerParts, ServerStep, expiry_of_jwt,
};
use milena_types::Timestamp;
use ring::signature::KeyPair;
use serde_json::{Value, json};

use crate::signer;

const NOW: Timestamp = Timestamp(1_500_000);
const MECHANISM: &str = "OAUTHBEARER";

static SERVER: LazyLock<SaslServer> = LazyLock::new(server);

pub fn run(input: &[u8]) {
    _ = KeySet::parse(input);
    let Ok(text) = str::from_utf8(input) else {
        return;
    };
    assert!(
        !is_accepted(text),
        "a token that nobody has signed is accepted"
    );

    let Some((header, claims)) = text.split_once('\t') else {
        return;
    };
    let signed = format!("{}.{}", BASE64.encode(header), BASE64.encode(claims));
    assert!(
        !is_accepted(&format!("{signed}.")),
        "a token without a signature is accepted"
    );

    let signature = BASE64.encode(signer::KEY.sign(signed.as_bytes()));
    if is_accepted(&format!("{signed}.{signature}")) {
        let claims: Value = serde_json::from_str(claims).unwrap();
        assert_eq!(claims["iss"], "provider");
        assert!(claims["aud"].to_string().contains("\"kafka\""));
        assert!(claims["exp"].as_f64().unwrap() * 1000.0 > NOW.get() as f64);
    }
}

fn is_accepted(token: &str) -> bool {
    _ = expiry_of_jwt(token);

    let message = format!("n,,\x01auth=Bearer {token}\x01\x01");
    let mut login = SERVER.start(MECHANISM, [0; 4]).unwrap();
    let step = login.step(message.as_bytes(), &NoCredentials, NOW);
    matches!(step, ServerStep::Done { .. })
}

fn server() -> SaslServer {
    let mut settings = SaslSettings {
        mechanism: MECHANISM.to_owned(),
        ..SaslSettings::default()
    };
    for (key, value) in [
        ("jwks.endpoint.url", "file:/unused"),
        ("expected.issuer", "provider"),
        ("expected.audience", "kafka"),
        ("clock.skew.seconds", "0"),
    ] {
        settings
            .values
            .insert(format!("sasl.oauthbearer.{key}"), value.to_owned());
    }

    let point = BASE64.encode(signer::KEY.public_key());
    let set = json!({ "keys": [{ "kty": "OKP", "crv": "Ed25519", "kid": "a", "x": point }] });
    let keys = FixedKeys(Arc::new(KeySet::parse(set.to_string().as_bytes()).unwrap()));
    let parts = ServerParts {
        keys: Some(Arc::new(keys)),
        ..ServerParts::default()
    };
    SaslServer::new("FUZZ", &[settings], parts).unwrap()
}

struct FixedKeys(Arc<KeySet>);

impl KeySource for FixedKeys {
    fn keys(&self) -> Arc<KeySet> {
        self.0.clone()
    }

    fn refresh(&self) -> Pin<Box<dyn Future<Output = ()> + Send + '_>> {
        Box::pin(async {})
    }
}
