//! One request to the API: its sender, its parameters, and what all requests share.

use std::str::FromStr;

use milena_access::Caller;
use milena_client::{Client, RpcClient, TopicInfo};
use milena_http::{Credentials, Request, StatusCode, Target, Url};
use milena_runtime::sync::Semaphore;
use milena_types::{ErrorCode, TopicName};
use serde::de::DeserializeOwned;

use crate::error::{Error, Result};
use crate::sampler::Sampler;

/// The longest string of Kafka's protocol.
const NAME_BYTES_MAX: usize = i16::MAX as usize;

/// The settings of a console.
#[derive(Clone, Default, Debug)]
pub struct Settings {
    /// Whether users may change anything.
    pub allows_changes: bool,
    /// The Schema Registry, with which records are decoded.
    pub registry: Option<Url>,
    /// The Kafka user who may use the login in the `registry` URL. Other Kafka users send their own
    /// credentials to the registry. The password must match as well as the name, because another
    /// SASL mechanism may have a different user of that name.
    pub registry_owner: Option<Credentials>,
    /// A Connect worker.
    pub connect: Option<Url>,
    /// A server with ksqlDB's REST API.
    pub sql: Option<Url>,
    /// The topics in which Connect stores configurations and errors, as far as they are known.
    pub connect_topics: Vec<String>,
    /// The names of all clusters of the site, for the links between them.
    pub clusters: Vec<String>,
}

/// What all requests share.
pub struct Context {
    pub settings: Settings,
    /// The client with the console's own login, which may allow more than the user's.
    pub client: Client,
    /// Whether that login may do more than an anonymous client.
    pub is_protected: bool,
    /// Limits the checks of the whole cluster that run at the same time.
    pub checkups: Semaphore,
    pub sampler: Sampler,
    /// Limits the requests that read records at the same time, and so their memory.
    pub scans: Semaphore,
    /// Lets only one request at a time resend dead letters, so that two do not resend the same
    /// ones.
    pub sending_back: Semaphore,
}

pub struct Call<'a> {
    pub context: &'a Context,
    pub caller: Caller,
    pub target: &'a Target,
    pub request: &'a Request,
}

impl Call<'_> {
    pub fn client(&self) -> &Client {
        &self.context.client
    }

    /// The parameter `name`, unless it is missing or empty.
    pub fn text(&self, name: &'static str) -> Option<&str> {
        self.target.value(name).filter(|text| !text.is_empty())
    }

    pub fn number<T: FromStr>(&self, name: &'static str) -> Result<Option<T>> {
        let Some(text) = self.text(name) else {
            return Ok(None);
        };
        match text.parse() {
            Ok(number) => Ok(Some(number)),
            Err(_) => Err(Error::invalid(format!("`{name}` is not a valid number."))),
        }
    }

    /// The parameter `limit`.
    pub fn limit(&self, default: usize, max: usize) -> Result<usize> {
        let limit = self.number("limit")?.unwrap_or(default);
        if limit == 0 || limit > max {
            return Err(Error::invalid(format!("`limit` must be from 1 to {max}.")));
        }
        Ok(limit)
    }

    /// The name of the resource that the request is about.
    pub fn name(&self) -> Result<&str> {
        valid_name(self.target.value("name").unwrap_or_default())
    }

    pub fn topic_name(&self) -> Result<TopicName> {
        TopicName::new(self.name()?).map_err(Error::invalid)
    }

    pub fn body<T: DeserializeOwned>(&self) -> Result<T> {
        // A form on another site cannot send this type, even in a browser that names no origin.
        let media_type = self.request.headers().get("content-type");
        if !media_type.is_some_and(|value| value.as_bytes().starts_with(b"application/json")) {
            let message = "The body must have the type application/json.";
            return Err(Error::new(StatusCode::UNSUPPORTED_MEDIA_TYPE, message));
        }

        serde_json::from_slice(self.request.body())
            .map_err(|error| Error::invalid(format!("The body is not valid: {error}.")))
    }

    pub fn require_changes(&self) -> Result<()> {
        if self.context.settings.allows_changes {
            return Ok(());
        }
        let message = "This console is read-only. To allow changes, start it with --set \
                       milena.console.allow.changes=true, and without --read-only.";
        Err(Error::new(StatusCode::FORBIDDEN, message))
    }

    /// Guards changes that can grant rights or set passwords. A console user who is not a Kafka
    /// user acts with the console's login, and could use it to gain lasting access to the brokers.
    pub fn require_own_rights(&self) -> Result<()> {
        if self.context.is_protected && !self.caller.is_limited() {
            let need = "a login as a user of the brokers for this change";
            return Err(self.caller.forbid(need).into());
        }
        Ok(())
    }

    /// The user's connection, or the console's own if no ACLs apply to the user.
    pub async fn connection(&self) -> Result<RpcClient> {
        match self.caller.connection().await? {
            Some(connection) => Ok(connection),
            None => Ok(self.client().any_connection().await?),
        }
    }

    /// The partitions of `topic`. It checks no permission.
    pub async fn describe_topic(&self, topic: &TopicName) -> Result<TopicInfo> {
        let topics = std::slice::from_ref(topic);
        let found = match self.client().describe_topics(topics).await {
            Ok(mut cluster) => cluster.topics.remove(topic),
            Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => None,
            Err(error) => return Err(error.into()),
        };
        found.ok_or_else(|| Error::not_found(format!("There is no topic {topic}.")))
    }
}

pub fn valid_name(name: &str) -> Result<&str> {
    if name.is_empty() || name.len() > NAME_BYTES_MAX {
        let message = format!("`name` must have from 1 to {NAME_BYTES_MAX} bytes.");
        return Err(Error::invalid(message));
    }
    Ok(name)
}
