//! Administration of SCRAM users. A password leaves the client only salted and hashed.

use std::collections::BTreeMap;

use milena_security::sasl::{ScramMechanism, new_salt};
use milena_wire::Str;
use milena_wire::messages::alter_user_scram_credentials_request::{
    AlterUserScramCredentialsRequest, ScramCredentialDeletion, ScramCredentialUpsertion,
};
use milena_wire::messages::describe_user_scram_credentials_request::DescribeUserScramCredentialsRequest;

use super::acls::check;
use crate::{Client, ClientError};

/// For each mechanism that a user has a password for, the number of iterations.
pub type ScramUser = BTreeMap<ScramMechanism, i32>;

impl Client {
    /// Sets the password of the user `name` for one mechanism, and creates the user if necessary.
    /// Brokers accept 4096 to 16384 `iterations`.
    pub async fn set_scram_password(
        &self,
        name: &str,
        mechanism: ScramMechanism,
        password: &str,
        iterations: i32,
    ) -> Result<(), ClientError> {
        let salt = new_salt(&|| self.runtime.entropy.next_u64());

        // The broker refuses other numbers. Hashing with a huge one would delay that answer for a
        // very long time.
        let rounds = iterations.clamp(
            ScramMechanism::MIN_ITERATIONS,
            ScramMechanism::MAX_ITERATIONS,
        );

        let upsertion = ScramCredentialUpsertion {
            name: Str::copy_from(name),
            mechanism: mechanism.code(),
            iterations,
            salted_password: mechanism.salted_password(password, &salt, rounds).into(),
            salt,
            ..Default::default()
        };

        let request = AlterUserScramCredentialsRequest {
            upsertions: vec![upsertion],
            ..Default::default()
        };
        self.alter_user(&format!("setting the password of user {name}"), &request)
            .await
    }

    /// Deletes the password of the user `name` for one mechanism. Fails with `RESOURCE_NOT_FOUND`
    /// if there is none.
    pub async fn delete_scram_password(
        &self,
        name: &str,
        mechanism: ScramMechanism,
    ) -> Result<(), ClientError> {
        let deletion = ScramCredentialDeletion {
            name: Str::copy_from(name),
            mechanism: mechanism.code(),
            ..Default::default()
        };
        let request = AlterUserScramCredentialsRequest {
            deletions: vec![deletion],
            ..Default::default()
        };
        self.alter_user(&format!("deleting user {name}"), &request)
            .await
    }

    /// All users that have a SCRAM password, by name.
    pub async fn scram_users(&self) -> Result<BTreeMap<String, ScramUser>, ClientError> {
        const WHAT: &str = "describing users";

        let request = DescribeUserScramCredentialsRequest {
            users: None,
            ..Default::default()
        };

        self.ask_any(self.retry(WHAT), &request, |reply| {
            check(WHAT, reply.error_code, reply.error_message.as_ref())?;

            let mut users = BTreeMap::new();
            for user in reply.results.iter().filter(|user| user.error_code == 0) {
                let mut iterations = ScramUser::new();
                for credential in &user.credential_infos {
                    if let Some(mechanism) = ScramMechanism::from_code(credential.mechanism) {
                        iterations.insert(mechanism, credential.iterations);
                    }
                }
                users.insert(user.user.to_string(), iterations);
            }

            Ok(users)
        })
        .await
    }

    async fn alter_user(
        &self,
        what: &str,
        request: &AlterUserScramCredentialsRequest,
    ) -> Result<(), ClientError> {
        self.ask_any(self.retry_change(what), request, |reply| {
            match reply.results.first() {
                Some(result) => check(what, result.error_code, result.error_message.as_ref()),
                None => Err(ClientError::Incomplete(what.to_owned())),
            }
        })
        .await
    }
}
