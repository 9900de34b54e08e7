//! The argument of `kafka-storage format --add-scram`, such as
//! `SCRAM-SHA-256=[name=ann,password=secret]`.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use milena_wire::messages::user_scram_credential_record::UserScramCredentialRecord;

use super::{ScramCredential, ScramMechanism, new_salt};

/// The longest name, and the longest salt.
const MAX_BYTES: usize = 1024;

/// A user for a new cluster. Errors of parsing and `Debug` show no part of a password.
#[derive(Clone)]
pub struct AddScram {
    mechanism: ScramMechanism,
    name: String,
    salt: Option<Vec<u8>>,
    iterations: i32,
    password: Password,
}

#[derive(Clone)]
enum Password {
    Clear(String),
    Salted(Vec<u8>),
}

impl AddScram {
    /// The user `name` with this password, a random salt and the default iterations.
    pub fn new(mechanism: ScramMechanism, name: &str, password: &str) -> Result<AddScram, String> {
        if !(1..=MAX_BYTES).contains(&name.len()) || password.is_empty() {
            return Err("a user needs a name of at most 1024 bytes, and a password".to_owned());
        }

        Ok(AddScram {
            mechanism,
            name: name.to_owned(),
            salt: None,
            iterations: ScramMechanism::MIN_ITERATIONS,
            password: Password::Clear(password.to_owned()),
        })
    }

    /// The bootstrap record. Calls `random` if the argument has no salt.
    pub fn to_record(&self, random: impl FnMut() -> u64) -> UserScramCredentialRecord {
        let salt = match &self.salt {
            Some(salt) => salt.clone().into(),
            None => new_salt(random),
        };

        let credential = match &self.password {
            Password::Clear(password) => {
                ScramCredential::from_password(self.mechanism, password, salt, self.iterations)
            }
            Password::Salted(salted) => {
                ScramCredential::from_salted_password(self.mechanism, salted, salt, self.iterations)
            }
        };
        credential.to_record(&self.name, self.mechanism)
    }
}

impl FromStr for AddScram {
    type Err = String;

    fn from_str(text: &str) -> Result<AddScram, String> {
        let form =
            "expected SCRAM-SHA-256=[name=NAME,password=PASSWORD], or the same with SCRAM-SHA-512";
        let (mechanism, list) = text.trim().split_once("=[").ok_or(form)?;
        let mechanism = ScramMechanism::from_name(mechanism).ok_or(form)?;
        let list = list.strip_suffix(']').ok_or(form)?;
        let parts = parts(list)?;
        let binary = |key: &str| {
            let decoded = parts.get(key).map(|value| BASE64_STANDARD.decode(value));
            decoded
                .transpose()
                .map_err(|_| format!("{key} is not base64"))
        };

        let name = parts.get("name").copied().unwrap_or_default();
        if !(1..=MAX_BYTES).contains(&name.len()) {
            return Err("name is missing, empty or longer than 1024 bytes".to_owned());
        }

        let min = ScramMechanism::MIN_ITERATIONS;
        let max = ScramMechanism::MAX_ITERATIONS;
        let iterations = match parts.get("iterations").map(|count| count.parse()) {
            None => min,
            Some(Ok(count)) if (min..=max).contains(&count) => count,
            Some(_) => return Err(format!("iterations must be a number from {min} to {max}")),
        };

        let salt = binary("salt")?;
        if let Some(salt) = &salt
            && !(1..=MAX_BYTES).contains(&salt.len())
        {
            return Err("salt is empty or longer than 1024 bytes".to_owned());
        }

        let password = match (parts.get("password"), binary("saltedpassword")?) {
            (Some(&""), _) => return Err("password is empty".to_owned()),
            (Some(password), _) => Password::Clear((*password).to_owned()),
            (None, None) => return Err("password or saltedpassword is missing".to_owned()),
            (None, Some(_)) if salt.is_none() => return Err("saltedpassword needs salt".to_owned()),
            // An empty one would let anyone log in.
            (None, Some(salted)) if salted.len() != mechanism.hash_len() => {
                return Err(format!(
                    "saltedpassword must have {} bytes",
                    mechanism.hash_len()
                ));
            }
            (None, Some(salted)) => Password::Salted(salted),
        };

        Ok(AddScram {
            mechanism,
            name: name.to_owned(),
            salt,
            iterations,
            password,
        })
    }
}

/// Splits `KEY=VALUE,…`. Unlike in Kafka, a value in quotes may contain commas.
fn parts(mut list: &str) -> Result<BTreeMap<&str, &str>, String> {
    let keys = ["name", "password", "salt", "saltedpassword", "iterations"];
    let mut parts = BTreeMap::new();
    while !list.is_empty() {
        let (key, rest) = list.split_once('=').unwrap_or_default();
        let key = key.trim();
        if !keys.contains(&key) {
            return Err(format!(
                "each part must be KEY=VALUE with one of {}; \
                 put a value with a comma in double quotes",
                keys.join(", ")
            ));
        }

        let (value, rest) = split_value(rest);
        if parts.insert(key, value).is_some() {
            return Err(format!("{key} is given twice"));
        }
        list = rest;
    }

    Ok(parts)
}

/// The value at the start of `text`, and what follows its comma.
fn split_value(text: &str) -> (&str, &str) {
    if let Some(quoted) = text.strip_prefix('"') {
        if let Some((value, rest)) = quoted.split_once("\",") {
            return (value, rest);
        }
        if let Some(value) = quoted.strip_suffix('"') {
            return (value, "");
        }
    }
    text.split_once(',').unwrap_or((text, ""))
}

impl fmt::Debug for AddScram {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("AddScram")
            .field(&self.mechanism)
            .field(&self.name)
            .finish()
    }
}
