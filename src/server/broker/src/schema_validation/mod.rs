//! Refuses records whose schema id is not registered for their subject. The broker reads the
//! registry's topic itself, and only once a topic asks for validation. An id is called unknown only
//! after a read to the end.

mod known;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use milena_batch::{Batch, BatchError};
use milena_config::{SubjectStrategy, TopicConfig};
use milena_runtime::sync::{Mutex, oneshot};
use milena_runtime::{Lane, OffLane, Runtime, Shared};
use milena_types::{Instant, Offset, PartitionIndex, TopicId, TopicName};

use crate::broker_config::BrokerConfig;
use crate::coordinators::broker_connections::BrokerConnections;
use crate::fetch::topic_reader::{EARLIEST, Failure, LATEST, Reader, each_record};
use crate::metadata_view::MetadataView;
use crate::partition::refusal::Refusal;
use crate::partition::refused::Refused;
use known::{KnownSchemas, SchemaId};

/// How soon a permanent deletion is noticed.
const FOLLOW_INTERVAL: Duration = Duration::from_secs(1);
/// How long a produce waits for the registry's topic.
const READ_TIMEOUT: Duration = Duration::from_secs(5);
/// The most different schemas in one batch.
const SCHEMAS_MAX: usize = 10_000;

/// A part of a record that can have a schema.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Part {
    Key,
    Value,
}

impl Part {
    fn name(self) -> &'static str {
        match self {
            Part::Key => "key",
            Part::Value => "value",
        }
    }

    /// The header that may hold the schema id in place of the part itself.
    fn header_key(self) -> &'static str {
        match self {
            Part::Key => "__key_schema_id",
            Part::Value => "__value_schema_id",
        }
    }
}

/// How a topic names the subjects of its keys and values; `None` for a part that is not validated.
#[derive(Clone, Copy)]
struct Strategies {
    key: Option<SubjectStrategy>,
    value: Option<SubjectStrategy>,
}

impl Strategies {
    fn of(self, part: Part) -> Option<SubjectStrategy> {
        match part {
            Part::Key => self.key,
            Part::Value => self.value,
        }
    }
}

/// For each part and schema, the index of the first record that uses it.
type Uses = BTreeMap<(Part, SchemaId), usize>;

/// The broker's view of the registry.
pub(crate) struct SchemaValidation {
    runtime: Runtime,
    topic: TopicName,
    metadata: MetadataView,
    connections: BrokerConnections,
    off_lane: OffLane,
    known: Shared<KnownSchemas>,
    progress: Mutex<Progress>,
    /// Whether a task keeps reading the registry's topic.
    is_followed: Shared<bool>,
}

#[derive(Default)]
struct Progress {
    /// The topic and the next offset.
    position: Option<(TopicId, Offset)>,
    /// When the last complete read began.
    read_at: Instant,
}

impl SchemaValidation {
    pub(crate) fn new(
        runtime: &Runtime,
        metadata: &MetadataView,
        config: &Arc<BrokerConfig>,
        off_lane: &OffLane,
    ) -> Arc<SchemaValidation> {
        Arc::new(SchemaValidation {
            runtime: runtime.clone(),
            topic: config.server.registry.topic.clone(),
            metadata: metadata.clone(),
            connections: BrokerConnections::new(runtime, metadata, config, "schemas"),
            off_lane: off_lane.clone(),
            known: runtime.shared(KnownSchemas::default()),
            progress: Mutex::default(),
            is_followed: runtime.shared(false),
        })
    }

    /// Checks valid `batches` for `topic`, if its `settings` ask for it.
    pub(crate) async fn check(
        self: &Arc<Self>,
        topic: &str,
        settings: &TopicConfig,
        batches: &[Batch],
    ) -> Result<(), Refused> {
        let strategies = Strategies {
            key: settings.key_schemas,
            value: settings.value_schemas,
        };
        if strategies.key.is_none() && strategies.value.is_none() {
            return Ok(());
        }

        let batches = batches.to_vec();
        let uses = self
            .off_lane
            .run(move || collect_uses(&batches, strategies))
            .await?;

        let check_known = |known: &mut KnownSchemas| check_uses(known, &uses, strategies, topic);
        if self.known.with(check_known).await.is_ok() {
            return Ok(());
        }

        // The schema may have been registered just now.
        if let Err(reason) = self.catch_up().await {
            // Producers retry after this code, and know that nothing was appended.
            let message = format!(
                "Schema ids cannot be validated, since topic {} cannot be read: {reason}.",
                self.topic
            );
            return Err(Refusal::SchemasUnreadable(message).into());
        }
        self.known.with(check_known).await
    }

    /// Reads the registry's topic to its end. The read runs in a task, so that a long one goes on
    /// when the caller gives up. The first such task then stays to follow the topic.
    async fn catch_up(self: &Arc<Self>) -> Result<(), Failure> {
        let this = self.clone();
        let (sender, receiver) = oneshot::channel();
        self.runtime.spawn(Lane::Data, "schema reader", async move {
            let _ = sender.send(this.read_to_end().await);
            this.follow().await;
        });

        let Ok(received) = self.runtime.timeout(READ_TIMEOUT, receiver).await else {
            return Err("timed out".into());
        };
        received.map_err(|_| "timed out")?
    }

    /// The first call keeps reading for ever; later ones return.
    async fn follow(&self) {
        let was_followed = self
            .is_followed
            .with(|is_followed| std::mem::replace(is_followed, true))
            .await;
        if was_followed {
            return;
        }

        loop {
            self.runtime.sleep(FOLLOW_INTERVAL).await;
            if let Err(reason) = self.read_to_end().await {
                tracing::debug!("cannot read topic {}: {reason}", self.topic);
            }
        }
    }

    /// Applies the records of the registry's topic, at least up to its end at the time of this
    /// call.
    async fn read_to_end(&self) -> Result<(), Failure> {
        let called_at = self.runtime.clock.now();
        let mut progress = self
            .runtime
            .timeout(READ_TIMEOUT, self.progress.lock())
            .await
            .map_err(|_| "timed out")?;
        // Another read began while this one waited for the lock.
        if progress.read_at > called_at {
            return Ok(());
        }

        let read_at = self.runtime.clock.now();
        let snapshot = self.metadata.snapshot().await;
        let Ok(topic) = snapshot.topic_named(self.topic.as_str()) else {
            // Without the topic, no schema was registered.
            return Ok(());
        };

        let partition = topic
            .partition(PartitionIndex(0))
            .ok_or("it has no partition")?;
        let leader = partition.leader.ok_or("it has no leader")?;
        let reader = Reader {
            partition: PartitionIndex(0),
            leader: self.connections.to(leader).await?,
            epoch: partition.leader_epoch,
            topic: &self.topic,
        };

        let start = reader.offset(EARLIEST).await?;
        let end = reader.offset(LATEST).await?;
        let mut next = match progress.position {
            Some((id, next)) if id == topic.id && (start..=end).contains(&next) => next,
            // This is the first read, the topic was created again, or the position is not in its
            // log any more. What is known may be wrong, so the read starts over.
            _ => {
                progress.position = None;
                self.forget_schemas().await;
                start
            }
        };

        while next < end {
            let batches = reader.fetch(next).await?;
            let known = self.known.clone();
            next = batches
                .last()
                .map_or(next, |batch| batch.header.next_offset());

            let apply = move |record| {
                known.with_now(|known| known.apply(&record));
                Ok::<(), BatchError>(())
            };
            self.off_lane
                .run(move || each_record(&batches, apply))
                .await?;
            progress.position = Some((topic.id, next));
        }

        progress.read_at = read_at;
        Ok(())
    }

    async fn forget_schemas(&self) {
        self.known.with(std::mem::take).await;
    }
}

/// The schemas that the records of `batches` use. Null keys and values need no schema, so that
/// tombstones pass.
fn collect_uses(batches: &[Batch], strategies: Strategies) -> Result<Uses, Refused> {
    let mut uses = Uses::new();
    let mut index = 0;
    each_record(batches, |record| {
        for (part, bytes) in [(Part::Key, &record.key), (Part::Value, &record.value)] {
            let Some(bytes) = bytes else { continue };
            if strategies.of(part).is_none() {
                continue;
            }

            let name = part.name();
            let header = record
                .headers
                .iter()
                .rfind(|header| header.key == part.header_key())
                .and_then(|header| header.value.as_ref());
            let Some(id) = SchemaId::of(header.unwrap_or(bytes)) else {
                return Err(invalid(format!(
                    "The {name} of record {index} has no schema id, and \
                     confluent.{name}.schema.validation is true."
                )));
            };
            uses.entry((part, id)).or_insert(index);
        }

        index += 1;
        if uses.len() > SCHEMAS_MAX {
            let message = format!("The batch uses more than {SCHEMAS_MAX} schemas.");
            return Err(invalid(message));
        }
        Ok(())
    })?;

    Ok(uses)
}

/// Fails with the first of `uses` whose schema is not registered for `topic`.
fn check_uses(
    known: &KnownSchemas,
    uses: &Uses,
    strategies: Strategies,
    topic: &str,
) -> Result<(), Refused> {
    for (&(part, id), index) in uses {
        let name = part.name();
        if let Some(strategy) = strategies.of(part)
            && !known.allows(id, strategy, topic, name)
        {
            return Err(invalid(format!(
                "The {name} of record {index} has schema {id}, which is not registered for {name}s \
                 of topic {topic}."
            )));
        }
    }
    Ok(())
}

fn invalid(message: String) -> Refused {
    Refusal::InvalidSchemaId(message).into()
}
