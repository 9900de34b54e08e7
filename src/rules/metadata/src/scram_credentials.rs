//! DescribeUserScramCredentials (KIP-554): the caller checks the permission. It must never show
//! more than mechanism and iterations.

use std::collections::BTreeMap;

use milena_security::sasl::ScramCredential;
use milena_types::ErrorCode;
use milena_wire::Str;
use milena_wire::messages::describe_user_scram_credentials_request::DescribeUserScramCredentialsRequest;
use milena_wire::messages::describe_user_scram_credentials_response::{
    CredentialInfo, DescribeUserScramCredentialsResponse, DescribeUserScramCredentialsResult,
};

use crate::image::Image;

/// Answers DescribeUserScramCredentials.
pub fn describe_scram_credentials(
    image: &Image,
    request: &DescribeUserScramCredentialsRequest,
) -> DescribeUserScramCredentialsResponse {
    let users = request.users.as_deref().unwrap_or_default();
    let results = if users.is_empty() {
        describe_all(image)
    } else {
        let mut times = BTreeMap::new();
        for user in users {
            *times.entry(&user.name).or_insert(0) += 1;
        }

        let mut results = Vec::new();
        for (name, times) in times {
            if times > 1 {
                let message = "Cannot describe SCRAM credentials for the same user twice in a \
                               single request: ";
                results.push(failed(name, ErrorCode::DuplicateResource, message));
            } else {
                results.push(describe_user(image, name));
            }
        }
        results
    };

    DescribeUserScramCredentialsResponse {
        results,
        ..Default::default()
    }
}

fn describe_all(image: &Image) -> Vec<DescribeUserScramCredentialsResult> {
    let mut users: BTreeMap<&str, Vec<CredentialInfo>> = BTreeMap::new();
    for (user, mechanism, credential) in image.scram_credentials_from("") {
        users
            .entry(user)
            .or_default()
            .push(info(mechanism, credential));
    }

    users
        .into_iter()
        .map(|(user, infos)| described(Str::copy_from(user), infos))
        .collect()
}

fn describe_user(image: &Image, name: &Str) -> DescribeUserScramCredentialsResult {
    let infos: Vec<CredentialInfo> = image
        .scram_credentials_from(name)
        .take_while(|(user, ..)| *user == name.as_str())
        .map(|(_, mechanism, credential)| info(mechanism, credential))
        .collect();
    if infos.is_empty() {
        let message = "Attempt to describe a user credential that does not exist: ";
        return failed(name, ErrorCode::ResourceNotFound, message);
    }

    described(name.detached(), infos)
}

fn info(mechanism: i8, credential: &ScramCredential) -> CredentialInfo {
    CredentialInfo {
        mechanism,
        iterations: credential.iterations,
        ..Default::default()
    }
}

fn described(
    user: Str,
    credential_infos: Vec<CredentialInfo>,
) -> DescribeUserScramCredentialsResult {
    DescribeUserScramCredentialsResult {
        user,
        credential_infos,
        ..Default::default()
    }
}

fn failed(user: &Str, code: ErrorCode, message: &str) -> DescribeUserScramCredentialsResult {
    DescribeUserScramCredentialsResult {
        user: user.detached(),
        error_code: code.code(),
        error_message: Some(Str::from(format!("{message}{user}"))),
        ..Default::default()
    }
}

#[cfg(test)]
mod tests {
    use milena_types::Offset;
    use milena_wire::messages::describe_user_scram_credentials_request::UserName;
    use milena_wire::messages::user_scram_credential_record::UserScramCredentialRecord;

    use milena_wire::metadata_record::MetadataRecord;

    use super::*;

    #[test]
    fn users_are_described_by_name_or_all() {
        let mut image = Image::new();
        for (offset, (user, mechanism)) in (0..).zip([("ann", 1), ("ann", 2), ("bob", 2)]) {
            let record = UserScramCredentialRecord {
                name: Str::from(user),
                mechanism,
                iterations: 4096,
                ..Default::default()
            };
            image.apply(&MetadataRecord::UserScramCredential(record), Offset(offset));
        }

        let ask = |names: &[&'static str]| {
            let name = |name: &&'static str| UserName {
                name: Str::from(*name),
                ..Default::default()
            };
            let users = (!names.is_empty()).then(|| names.iter().map(name).collect());
            let request = DescribeUserScramCredentialsRequest {
                users,
                ..Default::default()
            };

            let response = describe_scram_credentials(&image, &request);
            let results = response.results.into_iter();
            results
                .map(|result| {
                    (
                        result.user.to_string(),
                        result.error_code,
                        result.credential_infos.len(),
                    )
                })
                .collect::<Vec<_>>()
        };

        assert_eq!(
            ask(&[]),
            [("ann".to_owned(), 0, 2), ("bob".to_owned(), 0, 1)]
        );

        let twice = ErrorCode::DuplicateResource.code();
        let unknown = ErrorCode::ResourceNotFound.code();
        let expected = [
            ("ann".to_owned(), 0, 2),
            ("bob".to_owned(), twice, 0),
            ("eve".to_owned(), unknown, 0),
        ];
        assert_eq!(ask(&["bob", "eve", "bob", "ann"]), expected);
    }
}
