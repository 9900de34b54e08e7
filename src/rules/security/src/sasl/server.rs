//! The server's side: the mechanisms of a listener, and one login.

use std::fmt;
use std::sync::Arc;

use milena_config::SaslSettings;
use milena_types::Timestamp;

use super::bearer::{BearerServer, Validator};
use super::credentials::base36;
use super::jaas::Side;
use super::plain::PlainUsers;
use super::scram_server::{ScramKeys, ScramServer};
use super::settings::Settings;
use super::step::{Failure, ServerStep};
use super::{Credentials, KeySource, Mechanism, ScramMechanism, SettingsError, TokenKey};

/// What a listener needs besides its settings.
#[derive(Clone, Default)]
pub struct ServerParts {
    /// Without it, delegation tokens are refused.
    pub token_key: Option<TokenKey>,
    /// The salts of unknown users are derived from it. It should be the same on all nodes and after
    /// a restart, and unknown to peers that have not logged in.
    pub salt_seed: String,
    /// The keys at the location that [`KeySetSettings`](super::KeySetSettings) names.
    pub keys: Option<Arc<dyn KeySource>>,
}

/// The mechanisms of one listener. Clones are cheap.
#[derive(Clone)]
pub struct SaslServer {
    enabled: Arc<[Enabled]>,
    warnings: Arc<[String]>,
}

enum Enabled {
    Plain(Arc<PlainUsers>),
    Scram(ScramMechanism, Arc<ScramKeys>),
    Bearer(Arc<Validator>),
}

impl Enabled {
    fn mechanism(&self) -> Mechanism {
        match self {
            Enabled::Plain(_) => Mechanism::Plain,
            Enabled::Scram(scram, _) => Mechanism::Scram(*scram),
            Enabled::Bearer(_) => Mechanism::OAuthBearer,
        }
    }
}

impl SaslServer {
    /// Checks the settings of each mechanism of the listener named `listener`.
    pub fn new(
        listener: &str,
        mechanisms: &[SaslSettings],
        parts: ServerParts,
    ) -> Result<SaslServer, SettingsError> {
        if mechanisms.is_empty() {
            return Err(SettingsError(format!(
                "listener {listener}: sasl.enabled.mechanisms is empty"
            )));
        }

        let scram_keys = Arc::new(ScramKeys::new(&parts.salt_seed, parts.token_key));
        let mut enabled = Vec::new();
        let mut warnings = Vec::new();
        for settings in mechanisms {
            let settings = Settings::new(settings, Side::Listener(listener))?;
            let mut warn = |text: &str| warnings.push(settings.sentence(text));
            enabled.push(match settings.mechanism {
                Mechanism::Plain => {
                    let users = PlainUsers::new(&settings, &mut warn)?;
                    Enabled::Plain(Arc::new(users))
                }
                Mechanism::Scram(scram) => Enabled::Scram(scram, scram_keys.clone()),
                Mechanism::OAuthBearer => {
                    let validator = Validator::new(&settings, parts.keys.clone(), &mut warn)?;
                    Enabled::Bearer(Arc::new(validator))
                }
            });
        }

        Ok(SaslServer {
            enabled: enabled.into(),
            warnings: warnings.into(),
        })
    }

    /// Sentences about settings that are valid but unsafe or useless, to be logged at start.
    pub fn warnings(&self) -> &[String] {
        &self.warnings
    }

    /// The enabled mechanisms, in the order of the settings.
    pub fn mechanisms(&self) -> Vec<Mechanism> {
        self.enabled.iter().map(Enabled::mechanism).collect()
    }

    /// Starts a login, or returns `None` if no mechanism of this name is enabled. `random` must be
    /// unpredictable.
    pub fn start(&self, mechanism: &str, random: [u64; 4]) -> Option<ServerExchange> {
        let enabled = self
            .enabled
            .iter()
            .find(|enabled| enabled.mechanism().name() == mechanism)?;

        let state = match enabled {
            Enabled::Plain(users) => State::Plain(users.clone()),
            Enabled::Scram(scram, keys) => {
                let nonce = base36(random);
                State::Scram(Box::new(ScramServer::new(*scram, keys.clone(), nonce)))
            }
            Enabled::Bearer(validator) => State::Bearer(BearerServer::new(validator.clone())),
        };

        Some(ServerExchange {
            mechanism: enabled.mechanism(),
            state,
        })
    }
}

impl fmt::Debug for SaslServer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("SaslServer")
            .field(&self.mechanisms())
            .finish()
    }
}

/// One login at a server. It takes at most two messages.
pub struct ServerExchange {
    mechanism: Mechanism,
    state: State,
}

enum State {
    Plain(Arc<PlainUsers>),
    Scram(Box<ScramServer>),
    Bearer(BearerServer),
    Over,
}

impl ServerExchange {
    /// The mechanism.
    pub fn mechanism(&self) -> Mechanism {
        self.mechanism
    }

    /// Call it before [`step`](Self::step). If `message` has a token that was signed with an
    /// unknown key, it waits for [`KeySource::refresh`]. It may be cancelled.
    pub async fn prepare(&self, message: &[u8]) {
        if let State::Bearer(server) = &self.state {
            server.prepare(message).await;
        }
    }

    /// Takes the client's next message. The first message with a delegation token takes
    /// milliseconds of CPU.
    pub fn step(
        &mut self,
        message: &[u8],
        credentials: &dyn Credentials,
        now: Timestamp,
    ) -> ServerStep {
        let step = match &mut self.state {
            State::Plain(users) => users.log_in(message),
            State::Scram(server) => server.step(message, credentials, now),
            State::Bearer(server) => server.step(message, now),
            State::Over => Err(Failure::new("a message came after the end of the exchange")),
        };
        if !matches!(step, Ok(ServerStep::Challenge(_))) {
            self.state = State::Over;
        }
        step.unwrap_or_else(ServerStep::Failed)
    }
}

impl fmt::Debug for ServerExchange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("ServerExchange")
            .field(&self.mechanism)
            .finish()
    }
}
