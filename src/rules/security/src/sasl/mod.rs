//! SASL without I/O: PLAIN, SCRAM and OAUTHBEARER for both sides, and their settings.
//!
//! A listener has a [`SaslServer`] and a client a [`SaslClient`]. Each starts one exchange for each
//! login. An exchange takes the peer's message and says what to do next. Time and randomness are
//! arguments.

mod add_scram;
mod bearer;
mod client;
mod credentials;
mod jaas;
mod jwt;
mod key_set;
mod mechanism;
mod oauth_settings;
mod plain;
mod scram_client;
mod scram_messages;
mod scram_server;
mod server;
mod settings;
mod step;
#[cfg(test)]
mod tests;
mod token;
mod unsecured;

pub use add_scram::AddScram;
pub use client::{ClientExchange, SaslClient, TokenSource};
pub use credentials::{Credentials, NoCredentials, ScramCredential, new_salt};
pub use jaas::{Jaas, JaasError};
pub use jwt::expiry_of_jwt;
pub use key_set::{KeySet, KeySource};
pub use mechanism::{Mechanism, ScramMechanism};
pub use oauth_settings::{ClientCredentials, Endpoint, KeySetSettings, TokenSettings};
pub use server::{SaslServer, ServerExchange, ServerParts};
pub use settings::{SettingsError, check_listener_settings};
pub use step::{ClientError, ClientStep, Failure, ServerStep};
pub use token::{DelegationToken, TokenKey};

/// A boxed future, as in `milena-runtime`.
pub type BoxFuture<'a, T> = std::pin::Pin<Box<dyn Future<Output = T> + Send + 'a>>;
