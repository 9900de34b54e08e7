//! The tokens with which Amazon MSK takes an IAM identity: a URL with a signature of version 4, in
//! Base64. Each login gets a new one, so no session is cut short by the age of its token.

use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use milena_runtime::{AwsIdentity, AwsKeys, BoxFuture, Runtime};
use milena_security::sasl::{ClientError, SettingsError, TokenSource};
use milena_text::date::{Calendar, DAY_MS};
use milena_types::Timestamp;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use ring::{digest, hmac};

const ALGORITHM: &str = "AWS4-HMAC-SHA256";
const LIFETIME_SECONDS: &str = "900";
const RESERVED: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'.')
    .remove(b'_')
    .remove(b'~');

#[derive(Clone)]
pub(crate) struct MskTokens {
    runtime: Runtime,
    identity: Arc<dyn AwsIdentity>,
    region: Option<String>,
}

impl MskTokens {
    pub fn new(runtime: &Runtime) -> Result<MskTokens, SettingsError> {
        let identity = runtime
            .objects
            .aws_identity()
            .map_err(|error| SettingsError(error.message))?;
        Ok(MskTokens {
            runtime: runtime.clone(),
            region: identity.region(),
            identity,
        })
    }
}

impl TokenSource for MskTokens {
    fn token(&self) -> BoxFuture<'_, Result<String, ClientError>> {
        Box::pin(async {
            let Some(region) = &self.region else {
                let reason = "the name of this broker has no region of AWS: set AWS_REGION";
                return Err(ClientError::Refused(reason.to_owned()));
            };
            let keys = self
                .identity
                .keys()
                .await
                .map_err(|error| ClientError::Unavailable(error.message))?;
            Ok(URL_SAFE_NO_PAD.encode(signed_url(&keys, region, self.runtime.clock.wall())))
        })
    }

    fn for_host(&self, host: &str) -> Option<Arc<dyn TokenSource>> {
        let region = Some(region_of(host)?.to_owned());
        Some(Arc::new(MskTokens {
            region,
            ..self.clone()
        }))
    }
}

fn region_of(host: &str) -> Option<&str> {
    let (front, _) = host.rsplit_once(".amazonaws.com")?;
    let mut labels = front.rsplit('.');
    let region = labels.next()?;
    labels.next()?.starts_with("kafka").then_some(region)
}

fn signed_url(keys: &AwsKeys, region: &str, now: Timestamp) -> String {
    let (year, month, day) = Calendar::Iso.date_of(now.get().div_euclid(DAY_MS));
    let seconds = now.get().rem_euclid(DAY_MS) / 1_000;
    let date = format!("{year:04}{month:02}{day:02}");
    let time = format!(
        "{date}T{:02}{:02}{:02}Z",
        seconds / 3_600,
        seconds / 60 % 60,
        seconds % 60
    );

    let host = format!("kafka.{region}.amazonaws.com");
    let scope = format!("{date}/{region}/kafka-cluster/aws4_request");
    let credential = format!("{}/{scope}", keys.id);

    // The signature needs them in the order of their names.
    let mut parameters = Vec::new();
    for (name, value) in [
        ("Action", Some("kafka-cluster:Connect")),
        ("X-Amz-Algorithm", Some(ALGORITHM)),
        ("X-Amz-Credential", Some(credential.as_str())),
        ("X-Amz-Date", Some(time.as_str())),
        ("X-Amz-Expires", Some(LIFETIME_SECONDS)),
        ("X-Amz-Security-Token", keys.session_token.as_deref()),
        ("X-Amz-SignedHeaders", Some("host")),
    ] {
        if let Some(value) = value {
            parameters.push(format!("{name}={}", utf8_percent_encode(value, RESERVED)));
        }
    }
    let query = parameters.join("&");

    let request = format!("GET\n/\n{query}\nhost:{host}\n\nhost\n{}", sha256(""));
    let signed = format!("{ALGORITHM}\n{time}\n{scope}\n{}", sha256(&request));
    let secret = format!("AWS4{}", keys.secret).into_bytes();
    let key = scope.split('/').fold(secret, |key, part| sign(&key, part));
    let signature = hex(&sign(&key, &signed));
    format!("https://{host}/?{query}&X-Amz-Signature={signature}&User-Agent=milena")
}

fn sign(key: &[u8], text: &str) -> Vec<u8> {
    let key = hmac::Key::new(hmac::HMAC_SHA256, key);
    hmac::sign(&key, text.as_bytes()).as_ref().to_vec()
}

fn sha256(text: &str) -> String {
    hex(digest::digest(&digest::SHA256, text.as_bytes()).as_ref())
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The values are from aws-msk-iam-sasl-signer-python 1.0.2, with the same keys and time.
    #[test]
    fn the_signature_is_that_of_the_signer_of_aws() {
        for (token, signature) in [
            (
                None,
                "00d96ecc90558209a679910f78c89f8f65581a30246a729f33f3162b3421f3b0",
            ),
            (
                Some("a+b/c="),
                "b4d69829a8658e83f6b342571d88d009e6f5d124dc072884353c5737d1809abc",
            ),
        ] {
            let keys = AwsKeys {
                id: "DUMMY".to_owned(),
                secret: "dummy/secret".to_owned(),
                session_token: token.map(str::to_owned),
            };
            let url = signed_url(&keys, "eu-west-1", Timestamp(1_700_000_000_000));
            assert!(
                url.contains(&format!("&X-Amz-Signature={signature}&")),
                "{url}"
            );
        }
    }

    #[test]
    fn the_name_of_a_broker_has_its_region() {
        for (host, region) in [
            (
                "b-1.shop.abc.c2.kafka.eu-west-1.amazonaws.com",
                Some("eu-west-1"),
            ),
            (
                "boot-abc.c1.kafka-serverless.us-east-2.amazonaws.com",
                Some("us-east-2"),
            ),
            ("kafka.example.com", None),
        ] {
            assert_eq!(region_of(host), region);
        }
    }
}
