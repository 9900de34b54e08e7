//! SCRAM credentials as Kafka stores them, and how a server looks up what the metadata log holds.

use std::fmt;

use bytes::Bytes;
use milena_wire::Str;
use milena_wire::messages::user_scram_credential_record::UserScramCredentialRecord;

use super::{DelegationToken, ScramMechanism};

/// The credentials that change while a node runs.
pub trait Credentials: Send + Sync {
    /// The credential of a user.
    fn scram(&self, user: &str, mechanism: ScramMechanism) -> Option<ScramCredential>;
    /// The delegation token with this id, even if it has expired.
    fn token(&self, id: &str) -> Option<DelegationToken>;
}

/// No users and no tokens.
#[derive(Clone, Copy, Debug)]
pub struct NoCredentials;

impl Credentials for NoCredentials {
    fn scram(&self, _: &str, _: ScramMechanism) -> Option<ScramCredential> {
        None
    }

    fn token(&self, _: &str) -> Option<DelegationToken> {
        None
    }
}

/// What a server knows of a password. `Debug` shows only the iterations.
#[derive(Clone, PartialEq, Eq)]
pub struct ScramCredential {
    /// The salt.
    pub salt: Bytes,
    /// Verifies the client's proof.
    pub stored_key: Bytes,
    /// Signs the server's answer.
    pub server_key: Bytes,
    /// The rounds of PBKDF2.
    pub iterations: i32,
}

impl ScramCredential {
    /// From what AlterUserScramCredentials carries.
    pub fn from_salted_password(
        mechanism: ScramMechanism,
        salted_password: &[u8],
        salt: Bytes,
        iterations: i32,
    ) -> ScramCredential {
        let client_key = client_key(mechanism, salted_password);
        ScramCredential {
            salt,
            stored_key: mechanism.hash(&client_key).into(),
            server_key: mechanism.hmac(salted_password, b"Server Key").into(),
            iterations,
        }
    }

    /// From a password. Takes milliseconds; see [`ScramMechanism::salted_password`].
    pub fn from_password(
        mechanism: ScramMechanism,
        password: &str,
        salt: Bytes,
        iterations: i32,
    ) -> ScramCredential {
        let salted = mechanism.salted_password(password, &salt, iterations);
        ScramCredential::from_salted_password(mechanism, &salted, salt, iterations)
    }

    /// From a metadata record. It does not keep the record's buffer alive.
    pub fn from_record(record: &UserScramCredentialRecord) -> ScramCredential {
        ScramCredential {
            salt: Bytes::copy_from_slice(&record.salt),
            stored_key: Bytes::copy_from_slice(&record.stored_key),
            server_key: Bytes::copy_from_slice(&record.server_key),
            iterations: record.iterations,
        }
    }

    /// The metadata record that gives this credential to the user `name`.
    pub fn to_record(&self, name: &str, mechanism: ScramMechanism) -> UserScramCredentialRecord {
        UserScramCredentialRecord {
            name: Str::copy_from(name),
            mechanism: mechanism.code(),
            salt: self.salt.clone(),
            stored_key: self.stored_key.clone(),
            server_key: self.server_key.clone(),
            iterations: self.iterations,
            ..Default::default()
        }
    }
}

impl fmt::Debug for ScramCredential {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ScramCredential")
            .field("iterations", &self.iterations)
            .finish_non_exhaustive()
    }
}

pub(super) fn client_key(mechanism: ScramMechanism, salted_password: &[u8]) -> Vec<u8> {
    mechanism.hmac(salted_password, b"Client Key")
}

/// A salt from three calls of `random`. It has the form of Kafka's salts, a number of 130 bits in
/// base 36, so that the made-up salt of an unknown user looks like a real one.
pub fn new_salt(mut random: impl FnMut() -> u64) -> Bytes {
    base36([random() & 3, random(), random()]).into()
}

/// The digits of a number whose most significant word comes first.
pub(super) fn base36<const WORDS: usize>(mut number: [u64; WORDS]) -> String {
    let mut digits = Vec::new();
    loop {
        // Long division by 36. The remainder is the next digit, the least significant first.
        let mut remainder = 0;
        for word in &mut number {
            let value = (remainder << 64) | u128::from(*word);
            *word = (value / 36) as u64;
            remainder = value % 36;
        }

        digits.extend(char::from_digit(remainder as u32, 36));
        if number == [0; WORDS] {
            return digits.into_iter().rev().collect();
        }
    }
}
