//! Refuses records whose schema id is not registered for their subject. The broker reads the
//! registry's topic itself, and only once a topic asks for validation. An id is called unknown only
//! after a read to the end.

mod known;
mod reader;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use milena_batch::{Batch, BatchError};
use milena_config::{SubjectStrategy, TopicConfig};
use milena_runtime::sync::Mutex;
use milena_runtime::{Lane, OffLane, Runtime, Shared};
use milena_types::{ErrorCode, Instant, Offset, PartitionIndex, TopicId, TopicName};

use crate::broker_config::BrokerConfig;
use crate::coordinators::broker_connections::BrokerConnections;
use crate::metadata_view::MetadataView;
use crate::partition::refused::Refused;
use known::{KnownSchemas, SchemaId};
use reader::{EARLIEST, Failure, LATEST, Reader, each_record};

/// How soon a permanent deletion is noticed.
const FOLLOW_INTERVAL: Duration = Duration::from_secs(1);
/// How long a produce waits for the registry's topic.
const PATIENCE: Duration = Duration::from_secs(5);
/// The most different schemas in one batch.
const SCHEMAS_MAX: usize = 10_000;
/// The parts of a record, with the header that may hold the id instead.
const PARTS: [(&str, &str); 2] = [("key", "__key_schema_id"), ("value", "__value_schema_id")];

/// For each index into [`PARTS`] and schema, the first record that uses it.
type Uses = BTreeMap<(usize, SchemaId), usize>;

/// The broker's view of the registry.
pub(crate) struct SchemaValidation {
    runtime: Runtime,
    topic: TopicName,
    metadata: MetadataView,
    connections: BrokerConnections,
    off_lane: OffLane,
    known: Shared<KnownSchemas>,
    progress: Mutex<Progress>,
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
        let strategies = [settings.key_schemas, settings.value_schemas];
        if strategies == [None; 2] {
            return Ok(());
        }

        let batches = batches.to_vec();
        let uses = self
            .off_lane
            .run(move || uses(&batches, strategies))
            .await?;

        let verdict = |known: &mut KnownSchemas| check_uses(known, &uses, strategies, topic);
        if self.known.with(verdict).await.is_ok() {
            return Ok(());
        }

        // The schema may have been registered just now. The registry's topic is read in a task, so
        // that a long read goes on when this request gives up.
        let this = self.clone();
        let (sender, receiver) = milena_runtime::sync::oneshot::channel();
        self.runtime.spawn(Lane::Data, "schema reader", async move {
            let _ = sender.send(this.read_to_end().await);
            this.follow().await;
        });

        let reason = match self.runtime.timeout(PATIENCE, receiver).await {
            Ok(Ok(Ok(()))) => return self.known.with(verdict).await,
            Ok(Ok(Err(reason))) => reason.to_string(),
            _ => "timed out".to_owned(),
        };

        // producers retry after this code, and know that nothing was appended
        let message = format!(
            "Schema ids cannot be validated, since topic {} cannot be read: {reason}.",
            self.topic
        );
        Err(Refused::because(ErrorCode::NotEnoughReplicas, message))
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
        let asked_at = self.runtime.clock.now();
        let mut progress = self
            .runtime
            .timeout(PATIENCE, self.progress.lock())
            .await
            .map_err(|_| "timed out")?;
        // Another read began while this one waited for the lock.
        if progress.read_at > asked_at {
            return Ok(());
        }

        let read_at = self.runtime.clock.now();
        let snapshot = self.metadata.snapshot().await;
        let Ok(topic) = snapshot.topic_named(self.topic.as_str()) else {
            return Ok(());
        };

        let partition = topic
            .partition(PartitionIndex(0))
            .ok_or("it has no partition")?;
        let leader = partition.leader.ok_or("it has no leader")?;
        let reader = Reader {
            leader: self.connections.to(leader).await?,
            epoch: partition.leader_epoch,
            topic: &self.topic,
        };

        let start = reader.offset(EARLIEST).await?;
        let end = reader.offset(LATEST).await?;
        let mut next = match progress.position {
            Some((id, next)) if id == topic.id && (start..=end).contains(&next) => next,
            _ => {
                progress.position = None;
                self.known.with(std::mem::take).await;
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
}

/// Null keys and values need no schema, so that tombstones pass.
fn uses(batches: &[Batch], strategies: [Option<SubjectStrategy>; 2]) -> Result<Uses, Refused> {
    let mut uses = Uses::new();
    let mut index = 0;
    each_record(batches, |record| {
        for (part, bytes) in [&record.key, &record.value].into_iter().enumerate() {
            let Some(bytes) = bytes else { continue };
            if strategies[part].is_none() {
                continue;
            }

            let (name, header_key) = PARTS[part];
            let header = record
                .headers
                .iter()
                .rfind(|header| header.key == header_key)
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
    strategies: [Option<SubjectStrategy>; 2],
    topic: &str,
) -> Result<(), Refused> {
    for (&(part, id), index) in uses {
        let (name, _) = PARTS[part];
        if let Some(strategy) = strategies[part]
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
    Refused::because(ErrorCode::InvalidRecord, message)
}
