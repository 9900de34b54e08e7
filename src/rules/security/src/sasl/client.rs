//! The client's side: its credentials, and one login.

use std::fmt;
use std::sync::Arc;

use milena_config::SaslSettings;
use milena_types::Timestamp;

use super::bearer::{self, Extensions};
use super::credentials::base36;
use super::jaas::{Jaas, Side};
use super::scram_client::{ScramClient, ScramLogin};
use super::settings::Settings;
use super::step::{ClientError, ClientStep};
use super::unsecured::UnsecuredLogin;
use super::{BoxFuture, Mechanism, SettingsError, TokenSettings};

/// Gives the tokens for OAUTHBEARER. `milena-oauth` implements it for token endpoints and files.
pub trait TokenSource: Send + Sync + 'static {
    /// A token that is valid now. It is called for each login, and may be cancelled.
    fn token(&self) -> BoxFuture<'_, Result<String, ClientError>>;

    /// The source for logins at `host`, if tokens depend on that.
    fn for_host(&self, _host: &str) -> Option<Arc<dyn TokenSource>> {
        None
    }
}

/// A client's mechanism and credentials. Clones are cheap, and `Debug` shows only the mechanism.
#[derive(Clone)]
pub struct SaslClient {
    mechanism: Mechanism,
    login: Arc<Login>,
    tokens: Option<Arc<dyn TokenSource>>,
}

enum Login {
    Plain { user: String, password: String },
    Scram(Arc<ScramLogin>),
    Unsecured(UnsecuredLogin, Extensions),
    Bearer(Box<TokenSettings>, Extensions),
    Token(String),
    AwsIam,
}

impl SaslClient {
    /// From a client's settings. Of a JAAS text with sections, it takes `KafkaClient`.
    pub fn new(settings: &SaslSettings) -> Result<SaslClient, SettingsError> {
        if settings.is_aws_iam() {
            return SaslClient::with_aws_iam(settings);
        }
        SaslClient::read(&Settings::new(settings, Side::Client)?)
    }

    fn with_aws_iam(settings: &SaslSettings) -> Result<SaslClient, SettingsError> {
        let text = settings
            .values
            .get("sasl.jaas.config")
            .map_or("", String::as_str);
        let jaas = Jaas::parse(text)
            .map_err(|error| SettingsError(format!("sasl.jaas.config is not valid: {error}")))?;

        // To ignore these would log in as somebody else.
        for module in jaas.into_modules(&Side::Client.sections()) {
            for option in ["awsProfileName", "awsRoleArn"] {
                if module.options.contains_key(option) {
                    return Err(SettingsError(format!(
                        "the JAAS option {option} is not supported: put that identity into the \
                         environment, as `aws configure export-credentials` does"
                    )));
                }
            }
        }

        Ok(SaslClient {
            mechanism: Mechanism::OAuthBearer,
            login: Arc::new(Login::AwsIam),
            tokens: None,
        })
    }

    /// Whether it logs in to Amazon MSK with IAM. Then it needs
    /// [`with_token_source`](Self::with_token_source).
    pub fn is_aws_iam(&self) -> bool {
        matches!(*self.login, Login::AwsIam)
    }

    /// The same client for logins at `host`.
    pub fn for_host(self, host: &str) -> SaslClient {
        match self
            .tokens
            .as_ref()
            .and_then(|tokens| tokens.for_host(host))
        {
            Some(tokens) => self.with_token_source(tokens),
            None => self,
        }
    }

    /// The client with which a node connects to the listener named `listener` of other nodes, from
    /// the settings of its own listener of that name.
    pub fn of_listener(
        settings: &SaslSettings,
        listener: &str,
    ) -> Result<SaslClient, SettingsError> {
        SaslClient::read(&Settings::new(settings, Side::Listener(listener))?)
    }

    /// A client that logs in with a password; with OAUTHBEARER, `password` is the token and `user`
    /// is unused.
    pub fn with_password(mechanism: Mechanism, user: &str, password: &str) -> SaslClient {
        let user = user.to_owned();
        let password = password.to_owned();
        let login = match mechanism {
            Mechanism::Plain => Login::Plain { user, password },
            Mechanism::Scram(mechanism) => Login::Scram(Arc::new(ScramLogin {
                mechanism,
                user,
                password,
                is_token: false,
            })),
            Mechanism::OAuthBearer => Login::Token(password),
        };

        SaslClient {
            mechanism,
            login: Arc::new(login),
            tokens: None,
        }
    }

    /// A client that logs in with OAUTHBEARER and always this token.
    pub fn with_token(token: &str) -> SaslClient {
        SaslClient::with_password(Mechanism::OAuthBearer, "", token)
    }

    fn read(settings: &Settings<'_>) -> Result<SaslClient, SettingsError> {
        let login = match settings.mechanism {
            Mechanism::Plain => {
                let (user, password) = settings.user_and_password()?;
                return Ok(SaslClient::with_password(Mechanism::Plain, user, password));
            }
            Mechanism::Scram(mechanism) => {
                let (user, password) = settings.user_and_password()?;
                let is_token = settings
                    .option("tokenauth")
                    .is_some_and(|value| value.eq_ignore_ascii_case("true"));
                Login::Scram(Arc::new(ScramLogin {
                    mechanism,
                    user: user.to_owned(),
                    password: password.to_owned(),
                    is_token,
                }))
            }
            Mechanism::OAuthBearer => match TokenSettings::read(settings)? {
                Some(tokens) => {
                    Login::Bearer(Box::new(tokens), Extensions::new(settings, "extension_")?)
                }
                None => Login::Unsecured(
                    UnsecuredLogin::new(settings)?,
                    Extensions::new(settings, "unsecuredLoginExtension_")?,
                ),
            },
        };

        Ok(SaslClient {
            mechanism: settings.mechanism,
            login: Arc::new(login),
            tokens: None,
        })
    }

    /// The mechanism.
    pub fn mechanism(&self) -> Mechanism {
        self.mechanism
    }

    /// Its user name and password; `None` if it logs in with a token of any kind.
    pub fn user_and_password(&self) -> Option<(&str, &str)> {
        match &*self.login {
            Login::Plain { user, password } => Some((user, password)),
            Login::Scram(login) if !login.is_token => Some((&login.user, &login.password)),
            _ => None,
        }
    }

    /// Where its tokens come from. If this is `Some`, it needs
    /// [`with_token_source`](Self::with_token_source).
    pub fn token_settings(&self) -> Option<&TokenSettings> {
        match &*self.login {
            Login::Bearer(settings, _) => Some(settings),
            _ => None,
        }
    }

    /// The same client with a source for the tokens that [`token_settings`](Self::token_settings)
    /// describes.
    pub fn with_token_source(self, tokens: Arc<dyn TokenSource>) -> SaslClient {
        SaslClient {
            tokens: Some(tokens),
            ..self
        }
    }

    /// Starts a login and returns its first message. It waits only for a token, and may be
    /// cancelled. `random` must be unpredictable.
    pub async fn start(
        &self,
        now: Timestamp,
        random: [u64; 4],
    ) -> Result<(ClientExchange, Vec<u8>), ClientError> {
        let (state, message) = match &*self.login {
            Login::Plain { user, password } => {
                (State::Plain, format!("\0{user}\0{password}").into_bytes())
            }
            Login::Scram(login) => {
                let (client, message) = ScramClient::start(login.clone(), base36(random));
                (State::Scram(client), message)
            }
            Login::Unsecured(login, extensions) => {
                let token = login.token(now);
                (State::Bearer, bearer::first_message(&token, extensions)?)
            }
            Login::Token(token) => {
                let extensions = Extensions::default();
                (State::Bearer, bearer::first_message(token, &extensions)?)
            }
            Login::AwsIam => {
                let Some(tokens) = &self.tokens else {
                    let reason = "a login with IAM must pass through milena_oauth::attach";
                    return Err(ClientError::Refused(reason.to_owned()));
                };
                let token = tokens.token().await?;
                (
                    State::Bearer,
                    bearer::first_message(&token, &Extensions::default())?,
                )
            }
            Login::Bearer(_, extensions) => {
                let Some(tokens) = &self.tokens else {
                    let reason = "sasl.oauthbearer.token.endpoint.url is set, but this client has \
                                  no source of tokens: pass it through milena_oauth::attach";
                    return Err(ClientError::Refused(reason.to_owned()));
                };
                let token = tokens.token().await?;
                (State::Bearer, bearer::first_message(&token, extensions)?)
            }
        };
        Ok((ClientExchange(state), message))
    }
}

impl fmt::Debug for SaslClient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("SaslClient").field(&self.mechanism).finish()
    }
}

/// One login of a client. It takes at most two answers.
pub struct ClientExchange(State);

enum State {
    Plain,
    Scram(ScramClient),
    Bearer,
    Over,
}

impl ClientExchange {
    /// Takes the server's answer, also an empty one. The first answer in SCRAM takes milliseconds
    /// of CPU.
    pub fn step(&mut self, answer: &[u8]) -> Result<ClientStep, ClientError> {
        match std::mem::replace(&mut self.0, State::Over) {
            State::Plain | State::Bearer if answer.is_empty() => Ok(ClientStep::Done),
            // The client acknowledges an error, and then the server fails the login (RFC 7628).
            State::Bearer => Ok(ClientStep::Send(vec![bearer::SEPARATOR as u8])),
            State::Scram(mut client) => {
                let step = client.step(answer).map_err(ClientError::Refused)?;
                if step != ClientStep::Done {
                    self.0 = State::Scram(client);
                }
                Ok(step)
            }
            State::Plain | State::Over => Err(ClientError::Refused(
                "the server sent a SASL message that the mechanism does not have".to_owned(),
            )),
        }
    }
}

impl fmt::Debug for ClientExchange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ClientExchange")
    }
}
