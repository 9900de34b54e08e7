//! AlterUserScramCredentials (KIP-554). Each user has its own result. It must never store the
//! salted password, which is enough to log in.

use std::collections::BTreeMap;

use bytes::Bytes;
use milena_mirror_rules::backup::ScramLogin;
use milena_security::sasl::{Credentials, ScramCredential, ScramMechanism};
use milena_types::ErrorCode;
use milena_wire::Str;
use milena_wire::messages::alter_user_scram_credentials_request::{
    AlterUserScramCredentialsRequest, ScramCredentialDeletion, ScramCredentialUpsertion,
};
use milena_wire::messages::alter_user_scram_credentials_response::{
    AlterUserScramCredentialsResponse, AlterUserScramCredentialsResult,
};
use milena_wire::messages::remove_user_scram_credential_record::RemoveUserScramCredentialRecord;
use milena_wire::metadata_record::MetadataRecord;

use crate::api_error::ApiError;
use crate::decide::{Decision, RECORDS_MAX, too_many_records};
use crate::features::{METADATA_VERSION, SCRAM_SINCE};
use crate::image::Image;

/// Changes the credential of each user that the request names once.
pub(crate) fn alter_scram_credentials(
    image: &Image,
    request: &AlterUserScramCredentialsRequest,
) -> Result<(Decision, AlterUserScramCredentialsResponse), ApiError> {
    if request.deletions.len() + request.upsertions.len() > RECORDS_MAX {
        return Err(too_many_records());
    }

    let deletions = request
        .deletions
        .iter()
        .map(|deletion| (&deletion.name, delete(image, deletion)));
    let upsertions = request
        .upsertions
        .iter()
        .map(|upsertion| (&upsertion.name, upsert(image, upsertion)));

    let mut users = BTreeMap::<&Str, Result<MetadataRecord, ApiError>>::new();
    for (user, change) in deletions.chain(upsertions) {
        match users.get(user) {
            None => {
                users.insert(user, change);
            }
            // The first error stays.
            Some(Err(_)) => {}
            // As in Kafka, this is refused even for two different mechanisms.
            Some(Ok(_)) => {
                let message = "A user credential cannot be altered twice in the same request";
                users.insert(
                    user,
                    Err(ApiError::new(ErrorCode::DuplicateResource, message)),
                );
            }
        }
    }

    let results = users
        .iter()
        .map(|(user, change)| answer(user, change.as_ref().err()))
        .collect();

    let records = users.into_values().filter_map(Result::ok).collect();
    let response = AlterUserScramCredentialsResponse {
        results,
        ..Default::default()
    };
    Ok((Decision::of(records), response))
}

/// The result for one user.
pub(crate) fn answer(user: &Str, error: Option<&ApiError>) -> AlterUserScramCredentialsResult {
    AlterUserScramCredentialsResult {
        user: user.detached(),
        error_code: ApiError::code_of(error),
        error_message: error.and_then(ApiError::text),
        ..Default::default()
    }
}

fn unacceptable<T>(message: &str) -> Result<T, ApiError> {
    Err(ApiError::new(ErrorCode::UnacceptableCredential, message))
}

fn check(image: &Image, user: &str, mechanism: i8) -> Result<ScramMechanism, ApiError> {
    if image.feature(METADATA_VERSION) < SCRAM_SINCE {
        let message = "The current metadata.version does not support SCRAM";
        return Err(ApiError::new(ErrorCode::UnsupportedVersion, message));
    }
    if user.is_empty() {
        return unacceptable("Username must not be empty");
    }

    ScramMechanism::from_code(mechanism).ok_or_else(|| {
        ApiError::new(
            ErrorCode::UnsupportedSaslMechanism,
            "Unknown SCRAM mechanism",
        )
    })
}

fn delete(image: &Image, deletion: &ScramCredentialDeletion) -> Result<MetadataRecord, ApiError> {
    let mechanism = check(image, &deletion.name, deletion.mechanism)?;
    if image.scram(&deletion.name, mechanism).is_none() {
        let message = "Attempt to delete a user credential that does not exist";
        return Err(ApiError::new(ErrorCode::ResourceNotFound, message));
    }

    Ok(MetadataRecord::RemoveUserScramCredential(
        RemoveUserScramCredentialRecord {
            name: deletion.name.detached(),
            mechanism: deletion.mechanism,
            ..Default::default()
        },
    ))
}

fn upsert(image: &Image, upsertion: &ScramCredentialUpsertion) -> Result<MetadataRecord, ApiError> {
    let ScramCredentialUpsertion {
        name,
        iterations,
        salt,
        salted_password,
        ..
    } = upsertion;
    let mechanism = check(image, name, upsertion.mechanism)?;
    if *iterations < ScramMechanism::MIN_ITERATIONS {
        return unacceptable("Too few iterations");
    }
    if *iterations > ScramMechanism::MAX_ITERATIONS {
        return unacceptable("Too many iterations");
    }

    let salt = Bytes::copy_from_slice(salt);
    let mut credential =
        ScramCredential::from_salted_password(mechanism, salted_password, salt, *iterations);

    // A backup has only the keys that were derived from the password.
    let key_bytes = credential.stored_key.len();
    if let Some(keys) = ScramLogin::keys_in(&upsertion.unknown_tagged_fields) {
        if keys.len() != 2 * key_bytes {
            return unacceptable("The keys do not fit the mechanism");
        }
        credential.stored_key = Bytes::copy_from_slice(&keys[..key_bytes]);
        credential.server_key = Bytes::copy_from_slice(&keys[key_bytes..]);
    } else if salted_password.is_empty() {
        return unacceptable("The salted password must not be empty");
    }

    Ok(MetadataRecord::UserScramCredential(
        credential.to_record(name, mechanism),
    ))
}
