//! The identity of this process at AWS, from the chain of credentials that `object_store` has for S3.

use milena_runtime::{AwsIdentity, AwsKeys, BoxFuture, StoreError, StoreErrorKind, StoreResult};
use object_store::ClientOptions;
use object_store::aws::{AmazonS3Builder, AwsCredentialProvider};

use crate::connect::{environment, install_cryptography, s3_builder};
use crate::errors::ErrorContext;
use crate::logins;
use crate::options::{Options, S3};

pub(super) struct Identity {
    provider: AwsCredentialProvider,
    region: Option<String>,
    errors: ErrorContext,
}

impl Identity {
    pub(super) fn of_environment() -> StoreResult<Identity> {
        let invalid = |message: String| StoreError::new(StoreErrorKind::Invalid, message);

        // A bucket can be used without keys, but here the library is asked for them in any case.
        let mut environment = environment();
        environment.remove("AWS_SKIP_SIGNATURE");
        let settings = S3
            .settings(&Options::new(), &environment)
            .map_err(invalid)?;
        logins::check(logins::AWS, &settings, &environment).map_err(invalid)?;

        install_cryptography();
        let store = s3_builder("unused", &settings.all, ClientOptions::new())
            .and_then(AmazonS3Builder::build)
            .map_err(|error| invalid(error.to_string()))?;
        let region = settings
            .get("aws_region")
            .or(settings.get("aws_default_region"));
        Ok(Identity {
            provider: store.credentials().clone(),
            region: region.map(str::to_owned),
            errors: ErrorContext {
                subject: "AWS_ACCESS_KEY_ID is not set, and no role has given keys".to_owned(),
                secrets: S3.secrets(&settings.all),
            },
        })
    }
}

impl AwsIdentity for Identity {
    fn region(&self) -> Option<String> {
        self.region.clone()
    }

    fn keys(&self) -> BoxFuture<'_, StoreResult<AwsKeys>> {
        Box::pin(async {
            let found = self.provider.get_credential().await.map_err(|error| {
                let message = self.errors.of_object(&error).message;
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
