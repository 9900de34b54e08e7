//! The statements log: ksqlDB's command topic, and the catalogue that its entries give.
//!
//! Servers append without a lock. If two statements conflict, the later one fails when it is applied, on every server.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use milena_client::{
    Client, Configured, FetchOptions, Isolation, NewTopic, Offset, OffsetSpec, PartitionIndex, Producer,
    ProducerRecord, Record, TopicName,
};
use milena_runtime::sync::Mutex;
use milena_runtime::{Shared, Signal};

use crate::catalogue::{Applied, Catalogue, Command};
use crate::cluster::Cluster;
use crate::error::{Error, Result, refuse};
use crate::services::Services;

const PARTITION: PartitionIndex = PartitionIndex(0);
/// The outcomes of this many entries are kept.
const OUTCOMES_MAX: usize = 1000;

/// The id of a command, and what it did.
pub type Outcome = (String, Result<Applied>);

pub struct Log {
    client: Client,
    topic: TopicName,
    /// The next offset to read. The reader holds the lock.
    next: Mutex<Offset>,
    catalogue: Shared<Arc<Catalogue>>,
    pub outcomes: Shared<BTreeMap<i64, Outcome>>,
    pub changed: Signal,
    authors: Shared<Authors>,
}

/// Tells the entries that other servers append while this one runs from the rest.
#[derive(Default)]
struct Authors {
    /// The end of the log when it was first read.
    first_end: Option<i64>,
    /// The offsets of the latest entries that this server has appended.
    own: BTreeSet<i64>,
}

impl Log {
    pub fn new(client: &Client, topic: TopicName) -> Log {
        let runtime = client.runtime();
        let (catalogue, outcomes) = (runtime.shared(Arc::default()), runtime.shared(BTreeMap::new()));
        Log {
            client: client.clone(),
            topic,
            next: Mutex::new(Offset::ZERO),
            catalogue,
            outcomes,
            changed: Signal::new(),
            authors: runtime.shared(Authors::default()),
        }
    }

    /// Whether the topic exists, and the client's user may know that.
    pub async fn is_visible(&self) -> Result<bool> {
        use milena_types::ErrorCode::{TopicAuthorizationFailed, UnknownTopicOrPartition};
        match self.client.describe_topics(std::slice::from_ref(&self.topic)).await {
            Err(error)
                if matches!(error.code(), Some(UnknownTopicOrPartition | TopicAuthorizationFailed)) =>
            {
                Ok(false)
            }
            described => Ok(described.map(|_| true)?),
        }
    }

    async fn setting(&self, of: Configured<'_>, name: &str) -> Result<String> {
        let found = self.client.settings(of).await?.into_iter().find(|setting| setting.name == name);
        Ok(found.and_then(|setting| setting.value).unwrap_or_default())
    }

    /// Creates the topic if it is missing, and checks that it keeps its entries in one order.
    pub async fn create(&self, cluster: &Cluster, replicas: Option<i16>) -> Result<()> {
        let Some((partitions, _)) = cluster.topic(&self.topic).await? else {
            // not the number of live brokers, which is too low while a cluster starts
            let broker = self.client.describe_cluster().await?.brokers.into_keys().next().unwrap_or_default();
            let usual = self.setting(Configured::Broker(broker), "offsets.topic.replication.factor").await?;
            let mut topic =
                NewTopic::new(self.topic.as_str(), 1, replicas.or(usual.parse().ok()).unwrap_or(-1));
            let configs = [
                ("cleanup.policy", "delete"),
                ("retention.ms", "-1"),
                ("retention.bytes", "-1"),
                ("unclean.leader.election.enable", "false"),
            ];
            topic.configs = configs.map(|(key, value)| (key.to_owned(), value.to_owned())).to_vec();
            return cluster.create_topic(topic).await.map_err(|error| Error::Unavailable(error.to_string()));
        };
        let of = || Configured::Topic(self.topic.as_str());
        if partitions != 1
            || self.setting(of(), "retention.ms").await? != "-1"
            || self.setting(of(), "cleanup.policy").await? != "delete"
        {
            refuse!(
                "The topic {} must have one partition, retention.ms=-1 and cleanup.policy=delete.",
                self.topic
            );
        }
        Ok(())
    }

    /// The catalogue as far as the log has been read.
    pub fn catalogue(&self) -> Arc<Catalogue> {
        self.catalogue.with_now(|catalogue| catalogue.clone())
    }

    /// The catalogue with every entry that was appended before the call.
    pub async fn catch_up(&self) -> Result<Arc<Catalogue>> {
        let end = self
            .client
            .list_offsets(&self.topic, PARTITION, OffsetSpec::Latest, Isolation::ReadCommitted)
            .await?
            .offset;
        let options = FetchOptions {
            max_wait: Duration::from_millis(100),
            isolation: Isolation::ReadCommitted,
            ..Default::default()
        };
        self.authors.with_now(|authors| _ = authors.first_end.get_or_insert(end.get()));
        let mut next = self.next.lock().await;
        if *next < end {
            // published only at the end, so that queries that were terminated long ago do not start
            let (mut catalogue, mut at) = (Catalogue::clone(&self.catalogue()), *next);
            while at < end {
                let fetched = self.client.fetch(&self.topic, PARTITION, at, &options).await?;
                fetched.records.iter().for_each(|record| self.apply(&mut catalogue, record));
                at = fetched.next_offset;
            }
            *next = at;
            self.catalogue.with_now(|current| *current = Arc::new(catalogue));
            self.changed.raise();
        }
        Ok(self.catalogue())
    }

    /// Whether another server has appended the entry at `offset` since this one has started. For a moment, that can
    /// also seem so for an entry whose append has not returned yet.
    pub fn is_news_from_another_server(&self, offset: i64) -> bool {
        self.authors.with_now(|authors| {
            authors.first_end.is_some_and(|end| offset >= end) && !authors.own.contains(&offset)
        })
    }

    fn apply(&self, catalogue: &mut Catalogue, record: &Record) {
        let id = record.key.as_ref().and_then(|key| serde_json::from_slice(key).ok()).unwrap_or_default();
        let command = record
            .value
            .as_deref()
            .and_then(Command::decode)
            .ok_or_else(|| Error::new("It is not a command."));
        let outcome = command.and_then(|command| catalogue.replay(&command, record.offset.get()));
        if let Err(error) = &outcome {
            tracing::warn!(
                "the statement at offset {} of {} has no effect: {error}",
                record.offset,
                self.topic
            );
        }
        self.outcomes.with_now(|outcomes| {
            outcomes.insert(record.offset.get(), (id, outcome));
            if outcomes.len() > OUTCOMES_MAX {
                outcomes.pop_first();
            }
        });
    }

    /// Appends a command and applies the log up to it. Returns its offset.
    pub async fn append(&self, producer: &Producer, id: &str, command: &Command) -> Result<(i64, Applied)> {
        let record =
            ProducerRecord::new(self.topic.clone(), command.encode()).key(serde_json::json!(id).to_string());
        let offset = producer.send(record.partition(PARTITION)).await?.await?.offset.map_or(-1, Offset::get);
        self.authors.with_now(|authors| {
            authors.own.insert(offset);
            if authors.own.len() > OUTCOMES_MAX {
                authors.own.pop_first();
            }
        });
        self.catch_up().await?;
        match self.outcomes.with_now(|outcomes| outcomes.get(&offset).cloned()) {
            Some((_, outcome)) => Ok((offset, outcome?)),
            None => Err(Error::Unavailable(
                "The statement is stored, but its outcome is not known yet.".to_owned(),
            )),
        }
    }
}
