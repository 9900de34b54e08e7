//! Creates a topic that begins with the stored segments of another one.
//!
//! A restore reads the manifests to see what there is, and creates the topic with the name of their
//! directory. The leaders then adopt the segments from their own store. Nothing is copied.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use milena_client::{Client, Isolation, NewTopic, OffsetSpec};
use milena_config::{RESTORE_FROM, RestoreSource};
use milena_runtime::{BoxFuture, ObjectStore};
use milena_tier::{Restorable, SegmentKey, TierError, restorable};
use milena_tiering::Source;
use milena_types::{Offset, PartitionIndex, TopicName, TopicPartition};

use crate::TieredError;

/// The time between two looks at the leaders.
const PAUSE: Duration = Duration::from_millis(200);

/// What the user decides about the new topic.
pub struct TopicOptions {
    /// `None`: the name of the stored topic.
    pub name: Option<String>,
    /// `None`: up to the last partition that has an object.
    pub partitions: Option<i32>,
    /// -1: the broker's default.
    pub replication_factor: i16,
    /// Further settings. Without any, the topic keeps its records forever.
    pub settings: Vec<(String, String)>,
}

/// What a restore will bring back.
pub struct Plan {
    source: RestoreSource,
    survey: Survey,
    topic: NewTopic,
}

/// A new topic whose leaders adopt the segments.
pub struct Restoring<'a> {
    client: &'a Client,
    name: TopicName,
    expected: &'a BTreeMap<PartitionIndex, Restorable>,
}

/// What the store has of a topic.
#[derive(Default)]
struct Survey {
    restorable: BTreeMap<PartitionIndex, Restorable>,
    /// For each partition with any object, the base offset of the last one.
    last_bases: BTreeMap<PartitionIndex, Offset>,
}

/// The topics that have a directory in the store.
pub async fn stored_topics(store: &dyn ObjectStore) -> Result<Vec<RestoreSource>, TieredError> {
    let directories = store.directories("").await?;
    let topics = directories.iter().filter_map(|name| name.parse().ok());
    Ok(topics.collect())
}

impl Plan {
    /// Reads the manifests of `source`. This needs no cluster.
    pub fn make<'a>(
        store: &'a dyn ObjectStore,
        source: &'a RestoreSource,
        options: TopicOptions,
    ) -> BoxFuture<'a, Result<Plan, TieredError>> {
        Box::pin(async move {
            let survey = survey(store, source).await?;
            let topic = options.new_topic(source, &survey)?;
            Ok(Plan {
                source: source.clone(),
                survey,
                topic,
            })
        })
    }

    /// The name of the new topic, if it is valid.
    pub fn name(&self) -> Result<TopicName, TieredError> {
        Ok(TopicName::new(&self.topic.name)?)
    }

    /// The partitions that have complete segments.
    pub fn partitions(&self) -> &BTreeMap<PartitionIndex, Restorable> {
        &self.survey.restorable
    }

    /// Says which stored records do not come back.
    pub fn warnings(&self) -> Vec<String> {
        let mut warnings = Vec::new();
        for (partition, last_base) in &self.survey.last_bases {
            let Some(found) = self.survey.restorable.get(partition) else {
                warnings.push(format!(
                    "partition {partition} has no complete segment, and starts empty"
                ));
                continue;
            };

            if let Some(oldest) = found.left_out_from {
                warnings.push(format!(
                    "partition {partition} has a gap before offset {}, so the older segments \
                     from offset {oldest} on are left out",
                    found.offsets.start
                ));
            }
            if *last_base >= found.offsets.end {
                warnings.push(format!(
                    "partition {partition} ends at offset {}; its later objects have no \
                     manifest, or an unclean election has replaced their records",
                    found.offsets.end
                ));
            }
        }

        warnings
    }

    /// Creates the topic, unless the stored topic still exists in the cluster.
    pub fn create_topic<'a>(
        &'a self,
        client: &'a Client,
    ) -> BoxFuture<'a, Result<Restoring<'a>, TieredError>> {
        Box::pin(async move {
            let name = self.name()?;

            let topics = client.list_topics().await?.topics;
            if topics.values().any(|topic| topic.id == self.source.id) {
                return Err(TieredError::StillExists(self.source.topic.clone()));
            }

            let results = client
                .create_topics(std::slice::from_ref(&self.topic))
                .await;
            for created in results? {
                created.result.map_err(|error| TieredError::NotCreated {
                    topic: name.clone(),
                    error: Box::new(error),
                })?;
            }

            Ok(Restoring {
                client,
                name,
                expected: self.partitions(),
            })
        })
    }
}

impl Restoring<'_> {
    /// Returns when each partition has reached the end of its segments.
    pub async fn until_adopted(&self) {
        let mut waiting = self.partitions();
        loop {
            for (partition, end) in self.offsets(&waiting, OffsetSpec::Latest).await {
                if end >= self.expected[&partition.partition].offsets.end {
                    waiting.remove(&partition);
                }
            }

            if waiting.is_empty() {
                return;
            }
            self.client.runtime().sleep(PAUSE).await;
        }
    }

    /// The partitions whose leaders do not confirm the start offset of the plan.
    pub async fn unconfirmed_starts(&self) -> BTreeSet<TopicPartition> {
        let mut unconfirmed = self.partitions();
        for (partition, start) in self.offsets(&unconfirmed, OffsetSpec::Earliest).await {
            if start <= self.expected[&partition.partition].offsets.start {
                unconfirmed.remove(&partition);
            }
        }
        unconfirmed
    }

    fn partitions(&self) -> BTreeSet<TopicPartition> {
        BTreeSet::from_iter(self.expected.keys().map(|partition| TopicPartition {
            topic: self.name.clone(),
            partition: *partition,
        }))
    }

    /// Leaves out partitions with errors, which are expected while the leaders open them.
    async fn offsets(
        &self,
        partitions: &BTreeSet<TopicPartition>,
        spec: OffsetSpec,
    ) -> Vec<(TopicPartition, Offset)> {
        let isolation = Isolation::ReadUncommitted;
        let answers = self.client.partition_offsets(partitions, spec, isolation);

        let mut offsets = Vec::new();
        for (partition, answer) in answers.await.unwrap_or_default() {
            if let Ok(found) = answer {
                offsets.push((partition, found.offset));
            }
        }
        offsets
    }
}

impl TopicOptions {
    fn new_topic(self, source: &RestoreSource, found: &Survey) -> Result<NewTopic, TieredError> {
        let last = found.last_bases.keys().next_back();
        let Some(last) = last.filter(|_| !found.restorable.is_empty()) else {
            return Err(TieredError::NoSegment(source.clone()));
        };

        let needed = last.get().saturating_add(1);
        let partitions = self.partitions.unwrap_or(needed);
        if partitions < needed {
            return Err(TieredError::TooFewPartitions {
                stored: source.clone(),
                needed,
            });
        }

        // The store does not know the topic's retention, and the brokers' might drop old records.
        let mut configs = BTreeMap::from([
            ("cleanup.policy".to_owned(), "delete".to_owned()),
            ("retention.bytes".to_owned(), "-1".to_owned()),
            ("retention.ms".to_owned(), "-1".to_owned()),
        ]);
        configs.extend(self.settings);
        configs.insert("remote.storage.enable".to_owned(), "true".to_owned());
        configs.insert(RESTORE_FROM.to_owned(), source.to_string());

        let name = self.name.as_deref().unwrap_or(source.topic.as_str());
        let mut topic = NewTopic::new(name, partitions, self.replication_factor);
        topic.configs = configs.into_iter().collect();
        Ok(topic)
    }
}

async fn survey(store: &dyn ObjectStore, source: &RestoreSource) -> Result<Survey, TieredError> {
    let mut survey = Survey::default();
    let objects = store.list(&source.to_string()).await;
    for object in objects? {
        if let Some((key, _)) = SegmentKey::parse(&object.key) {
            let last_base = survey.last_bases.entry(key.partition).or_default();
            *last_base = key.start.max(*last_base);
        }
    }

    let source = Source {
        topic: source.topic.clone(),
        topic_id: source.id,
    };
    for &partition in survey.last_bases.keys() {
        let found = restorable(store, &source, partition, None).await;
        if let Some(found) = found.map_err(classify)? {
            survey.restorable.insert(partition, found);
        }
    }
    Ok(survey)
}

fn classify(error: TierError) -> TieredError {
    if matches!(error, TierError::Damaged { .. }) || error.is_not_found() {
        return TieredError::DamagedSegment(error);
    }
    TieredError::Tier(error)
}
