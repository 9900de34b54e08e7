//! The identity of this process at AWS, from the chain of credentials that `object_store` has for S3.

use milena_runtime::{AwsIdentity, AwsKeys, BoxFuture, StoreError, StoreErrorKind, StoreResult};
use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey, AwsCredentialProvider};

use crate::connect::{install_cryptography, retries};

/// The sources that come before the metadata service of an instance, each with what it needs.
const SOURCES: [&[AmazonS3ConfigKey]; 4] = [
    &[AmazonS3ConfigKey::AccessKeyId],
    &[
        AmazonS3ConfigKey::WebIdentityTokenFile,
        AmazonS3ConfigKey::RoleArn,
    ],
    &[AmazonS3ConfigKey::ContainerCredentialsRelativeUri],
    &[
        AmazonS3ConfigKey::ContainerCredentialsFullUri,
        AmazonS3ConfigKey::ContainerAuthorizationTokenFile,
    ],
];

pub(super) struct Identity {
    provider: AwsCredentialProvider,
    region: Option<String>,
}

impl Identity {
    pub(super) fn of_environment() -> StoreResult<Identity> {
        let invalid = |message: &str| StoreError::new(StoreErrorKind::Invalid, message);
        let builder = AmazonS3Builder::from_env();

        let is_set = |key: &AmazonS3ConfigKey| builder.get_config_value(key).is_some();
        if !SOURCES.iter().any(|keys| keys.iter().all(is_set)) {
            // The role of the instance would be another identity than the user has asked for.
            if std::env::var_os("AWS_PROFILE").is_some() {
                return Err(invalid(
                    "AWS_PROFILE is not supported: use `aws configure export-credentials`",
                ));
            }
            let switch = std::env::var_os("AWS_EC2_METADATA_DISABLED");
            if switch.is_some_and(|value| value.eq_ignore_ascii_case("true")) {
                return Err(invalid(
                    "the environment has no keys of AWS, and AWS_EC2_METADATA_DISABLED is set",
                ));
            }
        }

        install_cryptography();
        let region = builder.get_config_value(&AmazonS3ConfigKey::Region);
        let store = builder
            .with_bucket_name("unused")
            .with_retry(retries())
            .build()
            .map_err(|error| invalid(&error.to_string()))?;
        Ok(Identity {
            provider: store.credentials().clone(),
            region,
        })
    }
}

impl AwsIdentity for Identity {
    fn region(&self) -> Option<String> {
        self.region.clone()
    }

    fn keys(&self) -> BoxFuture<'_, StoreResult<AwsKeys>> {
        Box::pin(async {
            // The library's error may quote a URL with the token of a web identity.
            let found = self.provider.get_credential().await.map_err(|_| {
                let message = "AWS_ACCESS_KEY_ID is not set, and no role has given keys";
                StoreError::new(StoreErrorKind::Unavailable, message)
            })?;
            Ok(AwsKeys {
                id: found.key_id.clone(),
                secret: found.secret_key.clone(),
                session_token: found.token.clone(),
            })
        })
    }
}
