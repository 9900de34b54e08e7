//! The statements log: ksqlDB's command topic, and the catalogue that its entries give.
//!
//! Servers append without a lock. If two statements conflict, the later one fails when it is
//! applied, on every server.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use milena_client::state_topic::{CopyWatch, StateTopic, ensure_topic, replication_factor};
use milena_client::{
    Client, Isolation, Offset, OffsetSpec, PartitionIndex, Producer, ProducerRecord, Record,
    TopicName,
};
use milena_runtime::sync::Mutex;
use milena_runtime::{Shared, Signal};
use milena_types::ErrorCode;

use crate::catalogue::{Applied, Catalogue, Command};
use crate::error::{Error, Result, refuse};

const PARTITION: PartitionIndex = PartitionIndex(0);
const READ_WAIT: Duration = Duration::from_millis(100);
/// The outcomes of this many entries are kept.
const OUTCOMES_MAX: usize = 1000;

/// The id of a command, and what it did.
pub type Outcome = (String, Result<Applied>);

pub struct Log {
    topic: StateTopic,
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
    appended_here: BTreeSet<i64>,
}

impl Log {
    pub fn new(client: &Client, name: TopicName) -> Log {
        let runtime = client.runtime();
        Log {
            topic: StateTopic {
                client: client.clone(),
                name,
                isolation: Isolation::ReadCommitted,
            },
            next: Mutex::new(Offset::ZERO),
            catalogue: runtime.shared(Arc::default()),
            outcomes: runtime.shared(BTreeMap::new()),
            changed: Signal::new(),
            authors: runtime.shared(Authors::default()),
        }
    }

    /// Whether the topic exists, and the client's user may know that.
    pub async fn is_visible(&self) -> Result<bool> {
        match self.topic.find().await {
            Err(error) if error.code() == Some(ErrorCode::TopicAuthorizationFailed) => Ok(false),
            found => Ok(found?.is_some()),
        }
    }

    /// Creates the topic if it is missing, and checks that it keeps its entries in one order.
    pub async fn create(&self, replicas: Option<i16>) -> Result<()> {
        let topic = &self.topic;
        let Some(info) = topic.find().await? else {
            let factor = replication_factor(&topic.client, replicas).await?;
            let configs = [
                ("cleanup.policy", "delete"),
                ("retention.ms", "-1"),
                ("retention.bytes", "-1"),
            ];
            let configs =
                BTreeMap::from(configs.map(|(key, value)| (key.to_owned(), value.to_owned())));
            let created = ensure_topic(&topic.client, topic.definition(1, factor, configs)).await;
            return created.map_err(|error| Error::Unavailable(error.to_string()));
        };

        if info.partitions.len() != 1
            || topic.setting("retention.ms").await? != "-1"
            || topic.setting("cleanup.policy").await? != "delete"
        {
            refuse!(
                "The topic {} must have one partition, retention.ms=-1 and cleanup.policy=delete.",
                topic.name
            );
        }
        Ok(())
    }

    /// Watches whether a mirror takes the topic over.
    pub fn watch(&self) -> CopyWatch {
        CopyWatch::new(&self.topic.client, vec![self.topic.name.clone()])
    }

    /// Forgets all that was read.
    pub async fn start_over(&self) {
        let mut next = self.next.lock().await;
        self.catalogue
            .with(|catalogue| *catalogue = Arc::default())
            .await;
        *next = Offset::ZERO;
        self.outcomes.with(BTreeMap::clear).await;
        self.authors
            .with(|authors| *authors = Authors::default())
            .await;
    }

    /// The catalogue as far as the log has been read.
    pub fn catalogue(&self) -> Arc<Catalogue> {
        self.catalogue.with_now(|catalogue| catalogue.clone())
    }

    /// The catalogue with every entry that was appended before the call.
    pub async fn catch_up(&self) -> Result<Arc<Catalogue>> {
        let end = self.topic.offset(PARTITION, OffsetSpec::Latest).await?;
        self.authors
            .with(|authors| _ = authors.first_end.get_or_insert(end.get()))
            .await;

        let mut next = self.next.lock().await;
        if *next < end {
            // The result is published only at the end, so that queries that were terminated long
            // ago do not start.
            let mut catalogue = Catalogue::clone(&self.catalogue());
            let mut offset = *next;
            while offset < end {
                let fetched = self.topic.read(PARTITION, offset, READ_WAIT).await?;
                for record in &fetched.records {
                    self.apply(&mut catalogue, record);
                }
                offset = fetched.next_offset;
            }

            milena_probe::always!(offset > *next, "no entry is applied twice");
            self.catalogue
                .with(|current| *current = Arc::new(catalogue))
                .await;
            *next = offset;
            self.changed.raise();
        }

        Ok(self.catalogue())
    }

    /// Whether another server has appended the entry at `offset` since this one has started. For a
    /// moment, that can also seem so for an entry whose append has not returned yet.
    pub fn is_news_from_another_server(&self, offset: i64) -> bool {
        self.authors.with_now(|authors| {
            authors.first_end.is_some_and(|end| offset >= end)
                && !authors.appended_here.contains(&offset)
        })
    }

    fn apply(&self, catalogue: &mut Catalogue, record: &Record) {
        let id = record
            .key
            .as_ref()
            .and_then(|key| serde_json::from_slice(key).ok())
            .unwrap_or_default();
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
                self.topic.name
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
    pub async fn append(
        &self,
        producer: &Producer,
        id: &str,
        command: &Command,
    ) -> Result<(i64, Applied)> {
        let record = ProducerRecord::new(self.topic.name.clone(), command.encode())
            .key(serde_json::json!(id).to_string());
        let delivery = producer.send(record.partition(PARTITION)).await?;
        let offset = delivery.await?.offset.map_or(-1, Offset::get);

        self.authors
            .with(|authors| {
                authors.appended_here.insert(offset);
                if authors.appended_here.len() > OUTCOMES_MAX {
                    authors.appended_here.pop_first();
                }
            })
            .await;
        self.catch_up().await?;

        let outcome = self
            .outcomes
            .with(|outcomes| outcomes.get(&offset).cloned())
            .await;
        match outcome {
            Some((_, outcome)) => Ok((offset, outcome?)),
            None => Err(Error::Unavailable(
                "The statement is stored, but its outcome is not known yet.".to_owned(),
            )),
        }
    }
}
