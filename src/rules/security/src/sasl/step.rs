//! What one step of a login results in, for a server and for a client, with any mechanism.

use milena_types::Timestamp;

use crate::Identity;

/// The characters of a name from a peer that a [`Failure`] keeps.
const MAX_LOGGED_NAME: usize = 128;

/// What the server does after a message.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ServerStep {
    /// Send this and wait for the next message.
    Challenge(Vec<u8>),
    /// The login succeeded.
    Done {
        /// The last message to the client; may be empty.
        reply: Vec<u8>,
        /// The client.
        identity: Identity,
        /// When its credential expires; the session must not last longer.
        expires: Option<Timestamp>,
    },
    /// Answer SASL_AUTHENTICATION_FAILED and close the connection.
    Failed(Failure),
}

/// A login that failed. No field contains a secret or a control character.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Failure {
    /// For the client; `None` stands for Kafka's general sentence about invalid credentials.
    pub message: Option<String>,
    /// For the log only: it tells an unknown user from a wrong password.
    pub reason: String,
    /// The name that the client claimed, shortened.
    pub user: Option<String>,
}

impl Failure {
    pub(super) fn new(reason: impl Into<String>) -> Failure {
        Failure {
            message: None,
            reason: reason.into(),
            user: None,
        }
    }

    pub(super) fn with_message(self, message: impl Into<String>) -> Failure {
        Failure {
            message: Some(message.into()),
            ..self
        }
    }

    pub(super) fn with_user(self, user: &str) -> Failure {
        Failure {
            user: Some(printable(user)),
            ..self
        }
    }

    /// The client asked to act as another user.
    pub(super) fn other_authorization_id(user: &str) -> Failure {
        Failure::new("the authorization id differs from the user name")
            .with_message(
                "Authentication failed: Client requested an authorization id \
                 that is different from username",
            )
            .with_user(user)
    }
}

/// What the client does after an answer.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ClientStep {
    /// Send this and pass the answer to the exchange.
    Send(Vec<u8>),
    /// The login succeeded.
    Done,
}

/// Why a client could not log in. It contains no secret.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum ClientError {
    /// Another attempt would fail in the same way.
    #[error("{0}")]
    Refused(String),
    /// No token can be had at the moment.
    #[error("{0}")]
    Unavailable(String),
}

impl ClientError {
    /// Whether a later attempt may succeed.
    pub fn is_retriable(&self) -> bool {
        matches!(self, ClientError::Unavailable(_))
    }
}

/// Text from a peer, made fit for one line of a log.
pub(super) fn printable(text: &str) -> String {
    text.chars()
        .take(MAX_LOGGED_NAME)
        .map(|c| if c.is_control() { '?' } else { c })
        .collect()
}
