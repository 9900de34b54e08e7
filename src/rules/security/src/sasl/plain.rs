//! The server's side of PLAIN (RFC 4616), with the users that the JAAS text lists.

use std::collections::BTreeMap;

use ring::hmac;

use super::settings::Settings;
use super::{Failure, ServerStep, SettingsError};
use crate::{Identity, Principal};

/// The users of a listener. Passwords are kept as hashes, so that no comparison depends on their
/// length.
pub(super) struct PlainUsers {
    key: hmac::Key,
    /// Each password as it is written, and as a Java client sends it after it has read the same
    /// text from a properties file: Java takes the bytes of UTF-8 for Latin-1.
    hashes: BTreeMap<String, [hmac::Tag; 2]>,
    /// The further password of a user whose password is being changed.
    second_hashes: BTreeMap<String, [hmac::Tag; 2]>,
    /// What the password of an unknown user is compared with.
    no_password: [hmac::Tag; 2],
}

impl PlainUsers {
    pub fn new(
        settings: &Settings<'_>,
        warn: &mut dyn FnMut(&str),
    ) -> Result<PlainUsers, SettingsError> {
        if !settings.has_module() {
            return Err(settings.missing_jaas("user_NAME=\"PASSWORD\""));
        }

        let key = hmac::Key::new(hmac::HMAC_SHA256, &[]);
        let hash = |password: &str| {
            let as_latin1: String = password.bytes().map(char::from).collect();
            [password, as_latin1.as_str()].map(|form| hmac::sign(&key, form.as_bytes()))
        };
        let hashes_after = |prefix: &'static str| -> BTreeMap<_, _> {
            settings
                .options_after(prefix)
                .map(|(user, password)| (user.to_owned(), hash(password)))
                .collect()
        };
        let hashes = hashes_after("user_");
        let mut second_hashes = hashes_after("milena_second_password_");
        second_hashes.retain(|user, _| hashes.contains_key(user));

        if hashes.is_empty() {
            warn(
                "the JAAS configuration has no option user_NAME=\"PASSWORD\", so every login fails",
            );
        }

        Ok(PlainUsers {
            no_password: hash(""),
            key,
            hashes,
            second_hashes,
        })
    }

    pub fn log_in(&self, message: &[u8]) -> Result<ServerStep, Failure> {
        let parts: Vec<&[u8]> = message.splitn(4, |byte| *byte == 0).collect();
        let [authorization_id, user, password] = parts[..] else {
            let message = format!(
                "Invalid SASL/PLAIN response: expected 3 tokens, got {}",
                parts.len()
            );
            return Err(Failure::new("the PLAIN message is malformed").with_message(message));
        };

        if user.is_empty() {
            return Err(Failure::new("no user name")
                .with_message("Authentication failed: username not specified"));
        }

        let name = String::from_utf8_lossy(user);
        if password.is_empty() {
            return Err(Failure::new("no password")
                .with_message("Authentication failed: password not specified")
                .with_user(&name));
        }

        // The password of an unknown user is hashed too, so the time does not show which users
        // exist.
        let hash = self.hashes.get(&*name);
        let expected = hash.unwrap_or(&self.no_password);
        let second = self.second_hashes.get(&*name).unwrap_or(&self.no_password);
        let is_right = |form: &hmac::Tag| hmac::verify(&self.key, password, form.as_ref()).is_ok();
        if !expected.iter().chain(second).any(is_right) {
            let reason = if hash.is_some() {
                "wrong password"
            } else {
                "unknown user"
            };
            return Err(Failure::new(reason)
                .with_message("Authentication failed: Invalid username or password")
                .with_user(&name));
        }

        if !authorization_id.is_empty() && authorization_id != user {
            return Err(Failure::other_authorization_id(&name));
        }

        Ok(ServerStep::Done {
            reply: Vec::new(),
            identity: Identity::of(Principal::user(&name)),
            expires: None,
        })
    }
}
