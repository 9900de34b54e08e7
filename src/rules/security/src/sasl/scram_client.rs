//! The client's side of SCRAM. It also checks that the server knows the credential.

use std::sync::Arc;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use milena_probe::always;

use super::credentials::client_key;
use super::mechanism::is_same_secret;
use super::scram_messages::{ServerFinal, ServerFirst, escape, xor};
use super::step::printable;
use super::{ClientStep, ScramCredential, ScramMechanism};

pub(super) struct ScramLogin {
    pub mechanism: ScramMechanism,
    pub user: String,
    pub password: String,
    pub is_token: bool,
}

pub(super) struct ScramClient {
    login: Arc<ScramLogin>,
    nonce: String,
    /// The first message without its header.
    first: String,
    /// Known once the proof is sent.
    server_signature: Option<Vec<u8>>,
}

impl ScramClient {
    pub fn start(login: Arc<ScramLogin>, nonce: String) -> (ScramClient, Vec<u8>) {
        let extension = if login.is_token {
            ",tokenauth=true"
        } else {
            ""
        };

        let first = format!("n={},r={nonce}{extension}", escape(&login.user));
        let message = format!("n,,{first}").into_bytes();
        let client = ScramClient {
            login,
            nonce,
            first,
            server_signature: None,
        };
        (client, message)
    }

    pub fn step(&mut self, answer: &[u8]) -> Result<ClientStep, String> {
        let Some(expected) = &self.server_signature else {
            return self.prove(answer);
        };

        match ServerFinal::parse(answer).ok_or("the server's final SCRAM message is malformed")? {
            ServerFinal::Signature(signature) if is_same_secret(&signature, expected) => {
                Ok(ClientStep::Done)
            }
            ServerFinal::Signature(_) => {
                Err("the server could not prove that it knows the SCRAM credential".to_owned())
            }
            ServerFinal::Error(error) => Err(format!(
                "the server refused the SCRAM login: {}",
                printable(error)
            )),
        }
    }

    /// Answers the server's first message with the proof that this client knows the password.
    fn prove(&mut self, answer: &[u8]) -> Result<ClientStep, String> {
        let ServerFirst {
            nonce,
            salt,
            iterations,
            whole,
        } = ServerFirst::parse(answer).ok_or("the server's first SCRAM message is malformed")?;
        if nonce.strip_prefix(&self.nonce).is_none_or(str::is_empty) {
            return Err("the server's SCRAM nonce does not extend the client's".to_owned());
        }

        let min = ScramMechanism::MIN_ITERATIONS;
        let max = ScramMechanism::MAX_ITERATIONS;
        if !(min..=max).contains(&iterations) {
            return Err(format!(
                "the server asks for {iterations} SCRAM iterations, \
                 but only {min} to {max} are allowed"
            ));
        }

        let mechanism = self.login.mechanism;
        let salted = mechanism.salted_password(&self.login.password, &salt, iterations);
        let credential =
            ScramCredential::from_salted_password(mechanism, &salted, salt.into(), iterations);

        // `biws` is the header `n,,` in base64.
        let without_proof = format!("c=biws,r={nonce}");
        let signed = format!("{},{whole},{without_proof}", self.first);
        let client_key = client_key(mechanism, &salted);
        let client_signature = mechanism.hmac(&credential.stored_key, signed.as_bytes());
        always!(
            client_key.len() == client_signature.len(),
            "the signature masks the whole client key"
        );
        let proof = BASE64_STANDARD.encode(xor(&client_key, &client_signature));

        self.server_signature = Some(mechanism.hmac(&credential.server_key, signed.as_bytes()));
        let message = format!("{without_proof},p={proof}");
        Ok(ClientStep::Send(message.into_bytes()))
    }
}
