//! The server's side of SCRAM. An unknown user gets a made-up credential and goes through the same
//! steps as a known one, so that neither the answers nor their time show which users exist.

use std::sync::Arc;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use milena_types::Timestamp;
use ring::hmac;

use super::mechanism::is_same_secret;
use super::scram_messages::{ClientFinal, ClientFirst, xor};
use super::{
    Credentials, Failure, ScramCredential, ScramMechanism, ServerStep, TokenKey, new_salt,
};
use crate::{Identity, Principal};

/// The secrets that all logins of a listener share.
pub(super) struct ScramKeys {
    salts: hmac::Key,
    tokens: Option<TokenKey>,
}

impl ScramKeys {
    pub fn new(salt_seed: &str, tokens: Option<TokenKey>) -> ScramKeys {
        ScramKeys {
            salts: hmac::Key::new(hmac::HMAC_SHA256, salt_seed.as_bytes()),
            tokens,
        }
    }

    /// A credential with a salt that is always the same for this name, and that no password fits.
    fn made_up(&self, mechanism: ScramMechanism, first: &ClientFirst<'_>) -> ScramCredential {
        let name = format!("{mechanism},{},{}", first.is_token, first.user);
        let tag = hmac::sign(&self.salts, name.as_bytes());
        let (chunks, _) = tag.as_ref().as_chunks();
        let mut words = chunks.iter().map(|chunk| u64::from_be_bytes(*chunk));

        let zeros = bytes::Bytes::from(vec![0; mechanism.hash_len()]);
        ScramCredential {
            salt: new_salt(|| words.next().unwrap_or_default()),
            stored_key: zeros.clone(),
            server_key: zeros,
            iterations: ScramMechanism::MIN_ITERATIONS,
        }
    }
}

pub(super) struct ScramServer {
    mechanism: ScramMechanism,
    keys: Arc<ScramKeys>,
    own_nonce: String,
    challenged: Option<Challenged>,
}

struct Challenged {
    user: String,
    nonce: String,
    /// The first two messages, as the proof covers them.
    transcript: String,
    credential: ScramCredential,
    /// The result of a right proof, or why the credential is made up.
    outcome: Outcome,
}

type Outcome = Result<(Identity, Option<Timestamp>), &'static str>;

impl ScramServer {
    pub fn new(mechanism: ScramMechanism, keys: Arc<ScramKeys>, own_nonce: String) -> ScramServer {
        ScramServer {
            mechanism,
            keys,
            own_nonce,
            challenged: None,
        }
    }

    pub fn step(
        &mut self,
        message: &[u8],
        credentials: &dyn Credentials,
        now: Timestamp,
    ) -> Result<ServerStep, Failure> {
        match self.challenged.take() {
            None => self.challenge(message, credentials, now),
            Some(challenged) => self
                .verify(message, &challenged)
                .map_err(|reason| Failure::new(reason).with_user(&challenged.user)),
        }
    }

    fn challenge(
        &mut self,
        message: &[u8],
        credentials: &dyn Credentials,
        now: Timestamp,
    ) -> Result<ServerStep, Failure> {
        let first = ClientFirst::parse(message)
            .ok_or_else(|| Failure::new("the first SCRAM message is malformed"))?;
        if let Some(id) = &first.authorization_id
            && *id != first.user
        {
            return Err(Failure::other_authorization_id(&first.user));
        }

        let mut credential = self.keys.made_up(self.mechanism, &first);
        let outcome = if first.is_token {
            self.find_token(&first.user, credentials, now, &mut credential)
        } else {
            self.find_user(&first.user, credentials, &mut credential)
        };

        let nonce = format!("{}{}", first.nonce, self.own_nonce);
        let challenge = format!(
            "r={nonce},s={},i={}",
            BASE64_STANDARD.encode(&credential.salt),
            credential.iterations
        );

        let transcript = format!("{},{challenge}", first.bare);
        self.challenged = Some(Challenged {
            user: first.user,
            nonce,
            transcript,
            credential,
            outcome,
        });

        Ok(ServerStep::Challenge(challenge.into_bytes()))
    }

    /// Replaces `credential` if the user has a usable one.
    fn find_user(
        &self,
        user: &str,
        credentials: &dyn Credentials,
        credential: &mut ScramCredential,
    ) -> Outcome {
        let identity = Identity::of(Principal::user(user));
        let stored = credentials
            .scram(user, self.mechanism)
            .ok_or("the user has no credential for this mechanism")?;
        if stored.iterations < ScramMechanism::MIN_ITERATIONS {
            return Err("the stored credential has too few iterations");
        }

        *credential = stored;
        Ok((identity, None))
    }

    /// Gives `credential` the keys of a valid token. Unknown ids skip the hashing: ids cannot be
    /// guessed, so the time reveals nothing, and a stranger cannot cause the work.
    fn find_token(
        &self,
        id: &str,
        credentials: &dyn Credentials,
        now: Timestamp,
        credential: &mut ScramCredential,
    ) -> Outcome {
        let Some(key) = &self.keys.tokens else {
            return Err("delegation.token.secret.key is not set");
        };
        let token = credentials.token(id).ok_or("unknown delegation token")?;
        if token.is_expired(now) {
            return Err("the delegation token has expired");
        }

        let salt = credential.salt.clone();
        let iterations = credential.iterations;
        *credential =
            ScramCredential::from_password(self.mechanism, &key.password(id), salt, iterations);

        let identity = Identity {
            principal: token.owner,
            is_token: true,
        };
        Ok((identity, Some(token.expires.min(token.max))))
    }

    fn verify(&self, message: &[u8], challenged: &Challenged) -> Result<ServerStep, &'static str> {
        let Challenged {
            nonce,
            transcript,
            credential,
            outcome,
            ..
        } = challenged;

        let last = ClientFinal::parse(message).ok_or("the final SCRAM message is malformed")?;

        // librdkafka before 2.6.1 repeats its own nonce in front. Kafka accepts that too.
        if !last.nonce.ends_with(nonce) {
            return Err("the final SCRAM message has another nonce");
        }

        // The proof is the client key, masked with the signature. The hash of that key is stored.
        let signed = format!("{transcript},{}", last.without_proof);
        let signature = self
            .mechanism
            .hmac(&credential.stored_key, signed.as_bytes());
        let client_key = xor(&last.proof, &signature);
        let stored_key = self.mechanism.hash(&client_key);
        let is_right = is_same_secret(&stored_key, &credential.stored_key)
            && last.proof.len() == signature.len();

        let server_signature = self
            .mechanism
            .hmac(&credential.server_key, signed.as_bytes());
        let reply = format!("v={}", BASE64_STANDARD.encode(server_signature));

        // A made-up credential fails only now, after the same work as a real one.
        let (identity, expires) = outcome.clone()?;
        if !is_right {
            return Err("wrong password");
        }

        Ok(ServerStep::Done {
            reply: reply.into_bytes(),
            identity,
            expires,
        })
    }
}
