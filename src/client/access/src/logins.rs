//! Logs HTTP users in to the brokers, keeps their connections for a short time, and asks for their
//! permissions.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::{Arc, Weak};
use std::time::Duration;

use milena_client::{Client, ClientConfig, ClientError};
use milena_http::Credentials;
use milena_rpc::RpcClient;
use milena_runtime::sync::Semaphore;
use milena_runtime::{BoxFuture, Runtime, Shared};
use milena_security::sasl::{Mechanism, SaslClient, expiry_of_jwt};
use milena_types::{ErrorCode, Instant, TopicName};
use milena_wire::Str;
use milena_wire::messages::describe_cluster_request::DescribeClusterRequest;
use milena_wire::messages::metadata_request::{MetadataRequest, MetadataRequestTopic};
use ring::digest::{SHA256, digest};

use crate::{Grants, UserListener};

/// The most users whose connections are kept. Beyond it, the oldest login is forgotten.
const SESSIONS_MAX: usize = 1024;
/// The most logins at a time. Others wait; users that are logged in do not.
const LOGINS_MAX: usize = 32;
/// How many of them one address may have, so that its wrong passwords do not keep other clients
/// out.
const LOGINS_PER_ADDRESS_MAX: usize = 4;
const TOPICS_PER_REQUEST: usize = 1000;
const TIMEOUT: Duration = Duration::from_secs(5);

/// Why a user's permissions are unknown.
pub(crate) enum LoginError {
    /// The brokers do not accept the credentials, for this reason.
    Refused(String),
    /// The brokers did not answer.
    Unavailable(String),
}

struct Session {
    connection: RpcClient,
    until: Instant,
}

pub(crate) struct Logins {
    runtime: Runtime,
    service: &'static str,
    listener: UserListener,
    lifetime: Duration,
    /// By the hash of the credentials, so that the time of a search tells nothing about them.
    sessions: Shared<BTreeMap<Vec<u8>, Session>>,
    /// Limits the logins in progress.
    turns: Semaphore,
    /// For the addresses that have a login in progress.
    turns_by_address: Shared<BTreeMap<IpAddr, Weak<Semaphore>>>,
}

impl Logins {
    pub fn new(
        runtime: &Runtime,
        service: &'static str,
        listener: UserListener,
        lifetime: Duration,
    ) -> Logins {
        Logins {
            runtime: runtime.clone(),
            service,
            listener,
            lifetime,
            sessions: runtime.shared(BTreeMap::new()),
            turns: Semaphore::new(LOGINS_MAX),
            turns_by_address: runtime.shared(BTreeMap::new()),
        }
    }

    fn turns_of(&self, address: IpAddr) -> Arc<Semaphore> {
        self.turns_by_address.with_now(|all| {
            if let Some(turns) = all.get(&address).and_then(Weak::upgrade) {
                return turns;
            }

            let turns = Arc::new(Semaphore::new(LOGINS_PER_ADDRESS_MAX));
            all.retain(|_, other| other.strong_count() > 0);
            all.insert(address, Arc::downgrade(&turns));
            turns
        })
    }

    /// A connection on which the user, whose request came from `address`, is logged in.
    pub fn connection<'a>(
        &'a self,
        credentials: &'a Credentials,
        address: IpAddr,
    ) -> BoxFuture<'a, Result<RpcClient, LoginError>> {
        Box::pin(async move {
            let key = digest(&SHA256, credentials.header().as_bytes())
                .as_ref()
                .to_vec();
            if let Some(connection) = self.kept(&key) {
                return Ok(connection);
            }

            let own_turns = self.turns_of(address);
            let _own_turn = own_turns.acquire().await;
            let _turn = self.turns.acquire().await;

            // Another request of the same user may have logged in while this one waited.
            if let Some(connection) = self.kept(&key) {
                return Ok(connection);
            }

            let now = self.runtime.clock.now();
            let until = now.after(self.lifetime_of(credentials));
            let connection = self.log_in(credentials).await?;

            let now = self.runtime.clock.now();
            self.sessions
                .with(|sessions| {
                    sessions.retain(|_, session| session.until > now);
                    if sessions.len() >= SESSIONS_MAX {
                        let oldest = sessions
                            .iter()
                            .min_by_key(|(_, session)| session.until)
                            .map(|(key, _)| key.clone());
                        sessions.remove(&oldest.unwrap_or_default());
                    }

                    let connection = connection.clone();
                    sessions.insert(key, Session { connection, until });
                })
                .await;

            Ok(connection)
        })
    }

    /// The connection of an earlier login, unless it has expired or is broken.
    fn kept(&self, key: &[u8]) -> Option<RpcClient> {
        let now = self.runtime.clock.now();
        let found = self.sessions.with_now(|sessions| {
            let session = sessions.get(key)?;
            (session.until > now).then(|| session.connection.clone())
        });
        found.filter(|connection| connection.broken().is_none())
    }

    /// A token is not remembered beyond its expiry.
    fn lifetime_of(&self, credentials: &Credentials) -> Duration {
        let Credentials::Token(token) = credentials else {
            return self.lifetime;
        };

        let now = self.runtime.clock.wall().get();
        let left_ms = match expiry_of_jwt(token.expose()) {
            Some(expiry) => expiry.get().saturating_sub(now).max(0),
            None => 0,
        };
        self.lifetime
            .min(Duration::from_millis(left_ms.unsigned_abs()))
    }

    async fn log_in(&self, credentials: &Credentials) -> Result<RpcClient, LoginError> {
        let logins: Vec<SaslClient> = match credentials {
            Credentials::Token(token) => vec![SaslClient::with_token(token.expose())],
            Credentials::Password(user) => self
                .listener
                .mechanisms
                .iter()
                .filter(|mechanism| **mechanism != Mechanism::OAuthBearer)
                .map(|mechanism| SaslClient::with_password(*mechanism, &user.name, &user.password))
                .collect(),
        };

        let mut reason = "the listener has no mechanism for passwords".to_owned();
        for login in logins {
            let config = ClientConfig {
                client_id: format!("milena-{}-user", self.service),
                connect_timeout: TIMEOUT,
                request_timeout: TIMEOUT,
                ..ClientConfig::default()
            };
            let servers = self.listener.bootstrap.clone();
            let security = self.listener.security.clone().with_sasl(login);
            let client = Client::with_security(&self.runtime, servers, config, security.into());

            match client.any_connection().await {
                Ok(connection) => return Ok(connection),
                Err(error) if error.is_denied() => reason = error.to_string(),
                Err(error) => return Err(LoginError::Unavailable(error.to_string())),
            }
        }

        Err(LoginError::Refused(reason))
    }

    /// Adds the user's operations on `resources` to `grants`; `None` is the cluster. They are never
    /// cached, so a changed ACL holds for the next request.
    pub async fn ask(
        &self,
        credentials: &Credentials,
        address: IpAddr,
        resources: &BTreeSet<Option<TopicName>>,
        grants: &mut Grants,
    ) -> Result<(), LoginError> {
        let connection = self.connection(credentials, address).await?;
        if ask_once(&connection, resources, grants).await.is_ok() {
            return Ok(());
        }
        drop(connection);

        // The broker may have closed a kept connection, so try once more.
        let connection = self.connection(credentials, address).await?;
        ask_once(&connection, resources, grants)
            .await
            .map_err(|error| LoginError::Unavailable(error.to_string()))
    }
}

fn ask_once<'a>(
    connection: &'a RpcClient,
    resources: &'a BTreeSet<Option<TopicName>>,
    grants: &'a mut Grants,
) -> BoxFuture<'a, Result<(), ClientError>> {
    Box::pin(async move {
        if resources.contains(&None) {
            let request = DescribeClusterRequest {
                include_cluster_authorized_operations: true,
                ..Default::default()
            };

            let reply = connection.call(&request).await?;
            if let Some(code) = ErrorCode::from_wire(reply.error_code)
                && code.is_retriable()
            {
                return Err(ClientError::Api {
                    what: "describing the cluster".to_owned(),
                    code,
                    message: None,
                });
            }

            grants.learn(None, reply.cluster_authorized_operations);
        }

        let all_topics: Vec<&TopicName> = resources.iter().flatten().collect();
        for topics in all_topics.chunks(TOPICS_PER_REQUEST) {
            let requested = topics.iter().map(|name| MetadataRequestTopic {
                name: Some(Str::from(*name)),
                ..Default::default()
            });
            let request = MetadataRequest {
                topics: Some(requested.collect()),
                allow_auto_topic_creation: false,
                include_topic_authorized_operations: true,
                ..MetadataRequest::default()
            };
            let reply = connection.call(&request).await?;

            let mut operations_by_topic = BTreeMap::<&str, i32>::new();
            for topic in &reply.topics {
                if let Some(name) = topic.name.as_deref() {
                    operations_by_topic.insert(name, topic.topic_authorized_operations);
                }
            }

            for &topic in topics {
                let operations = operations_by_topic.get(topic.as_str()).copied();
                grants.learn(Some(topic.clone()), operations.unwrap_or(0));
            }
        }

        Ok(())
    })
}
