//! Finds and removes the objects that nothing refers to.
//!
//! An object may be the only copy of its records, so one is removed only on evidence. Clusters can
//! share a store, and a restored topic reads the objects of a topic that its cluster never had.
//!
//! # Rules
//!
//! 1. **The store is listed before the metadata is read.** In the other order, a segment that is
//!    uploaded in between would look like an orphan.
//! 2. **An object goes only if the metadata says that its segment was deleted**, or if the user asks
//!    for the unrecorded or abandoned objects of this cluster. Only a [`Survey`] can name objects.
//! 3. **Manifests go first.** After a crash, no restore takes a half deleted segment for a whole one,
//!    and the next survey finds the rest.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use milena_client::Client;
use milena_config::{RESTORE_FROM, RestoreSource};
use milena_probe::always;
use milena_runtime::{BoxFuture, ObjectInfo, ObjectStore};
use milena_tier::{ObjectKind, SegmentKey};
use milena_tiering::{Catalogue, Record};
use milena_types::{Timestamp, TopicId, TopicIdPartition, TopicName, Uuid};

use crate::{TieredError, catalogues, metadata_log};

/// Which of the objects that nothing refers to count as orphans.
#[derive(Clone, Copy)]
pub struct Policy {
    /// Younger objects stay.
    pub min_age: Duration,
    /// Whether [`Kept::Unrecorded`] objects count. If `__remote_log_metadata` has lost records,
    /// they may be the only copy.
    pub includes_unrecorded: bool,
    /// Whether [`Kept::Abandoned`] objects count. If a recovered quorum has forgotten their topic,
    /// they are the only copy.
    pub includes_abandoned: bool,
}

/// Why an object stays. Reports list the reasons in this order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Kept {
    /// It belongs to a topic of this cluster, but the metadata has never listed its segment.
    Unrecorded,
    /// The metadata lists its segment, but its topic no longer exists. Brokers leave such segments
    /// after a recovery of the quorum.
    Abandoned,
    /// A topic was restored from its topic.
    Source,
    /// The metadata lists its segment.
    InUse,
    /// It is younger than [`Policy::min_age`].
    Young,
    /// Another cluster or another program wrote it.
    Foreign,
}

/// What the objects of a store are to a cluster.
#[derive(Default)]
pub struct Survey {
    orphans: Vec<ObjectInfo>,
    /// The number of objects that stay for each reason.
    pub kept: BTreeMap<Kept, usize>,
}

impl Survey {
    /// Compares the store with the cluster's metadata, and changes nothing.
    pub fn take<'a>(
        client: &'a Client,
        store: &'a dyn ObjectStore,
        policy: Policy,
    ) -> BoxFuture<'a, Result<Survey, TieredError>> {
        Box::pin(async move {
            // The order matters. A broker records a segment before it uploads it, so the metadata
            // that is read afterwards knows every object of the listing.
            let mut objects = store.list("").await?;
            objects.extend(store.list_unfinished("").await?);
            objects.retain(|object| !milena_tier::is_own_file(&object.key));
            let references = References::read(client, policy).await?;

            let now = client.runtime().clock.wall();
            let mut survey = Survey::default();
            for object in objects {
                match policy.reason_to_keep(&references, &object, now) {
                    Some(reason) => *survey.kept.entry(reason).or_default() += 1,
                    None => survey.orphans.push(object),
                }
            }
            Ok(survey)
        })
    }

    /// The objects that [`Survey::delete_orphans`] removes.
    pub fn orphans(&self) -> &[ObjectInfo] {
        &self.orphans
    }

    /// Removes the orphans from the store that was surveyed. Stops at the first error.
    pub async fn delete_orphans(mut self, store: &dyn ObjectStore) -> Result<(), TieredError> {
        // Manifests go first: a restore takes every segment that has one for complete.
        self.orphans.sort_by_key(|object| {
            let kind = SegmentKey::parse(&object.key).map(|(_, kind)| kind);
            kind != Some(ObjectKind::Manifest)
        });
        for object in &self.orphans {
            always!(
                SegmentKey::parse(&object.key).is_some(),
                "rule 2: {} belongs to a segment",
                object.key
            );
            let deleted = store.delete(&object.key).await;
            deleted.map_err(|error| TieredError::NotDeleted {
                key: object.key.clone(),
                error,
            })?;
        }

        Ok(())
    }
}

impl Policy {
    fn reason_to_keep(
        self,
        references: &References,
        object: &ObjectInfo,
        now: Timestamp,
    ) -> Option<Kept> {
        match references.reason_to_keep(&object.key) {
            None => {}
            Some(Kept::Unrecorded) if self.includes_unrecorded => {}
            Some(Kept::Abandoned) if self.includes_abandoned => {}
            Some(reason) => return Some(reason),
        }

        let age_ms = u128::try_from(now.get().saturating_sub(object.modified_ms));
        let is_old = age_ms.is_ok_and(|age_ms| age_ms >= self.min_age.as_millis());
        (!is_old).then_some(Kept::Young)
    }
}

/// What the cluster knows about objects.
#[derive(Default)]
struct References {
    /// The topics that exist, and those that have ever had a segment.
    topics: BTreeSet<TopicId>,
    /// The topics that have segments, and no longer exist.
    gone: BTreeSet<TopicId>,
    /// The topics that others were restored from.
    sources: BTreeSet<TopicId>,
    catalogues: BTreeMap<TopicIdPartition, Catalogue>,
    /// The ids of all segments that there have been.
    recorded: BTreeSet<Uuid>,
}

impl References {
    async fn read(client: &Client, policy: Policy) -> Result<References, TieredError> {
        let mut references = References::default();
        references.read_topics(client).await?;
        catalogues::replay(client, None, &mut |record| references.apply(record)).await?;

        // A restore may have begun during the replay.
        let listed = references.read_topics(client).await?;
        let mut unlisted = BTreeSet::new();
        for (partition, catalogue) in &references.catalogues {
            if !catalogue.is_empty() && !listed.contains(&partition.topic_id) {
                unlisted.insert(partition.topic_id);
            }
        }

        references.gone = match metadata_log::vanished_topics(client, &unlisted).await {
            Ok(gone) => gone,
            Err(error) if policy.includes_abandoned => return Err(error),
            // The objects stay either way, and only the reason in the report differs.
            Err(error) => {
                tracing::warn!("the segments of unlisted topics count as in use: {error}");
                BTreeSet::new()
            }
        };
        Ok(references)
    }

    /// Adds the topics that exist and their sources. Returns these topics.
    async fn read_topics(&mut self, client: &Client) -> Result<BTreeSet<TopicId>, TieredError> {
        let topics = client.list_topics().await?.topics;
        let listed: BTreeSet<TopicId> = topics.values().map(|topic| topic.id).collect();
        self.topics.extend(&listed);

        // A topic that is being restored has no records yet that name its source.
        let names: Vec<TopicName> = topics.into_keys().collect();
        let settings = client.topic_settings(&names, &[RESTORE_FROM]).await?;
        for setting in settings.into_values().flatten() {
            if let Some(Ok(source)) = setting.value.as_deref().map(str::parse::<RestoreSource>) {
                self.sources.insert(source.id);
            }
        }
        Ok(listed)
    }

    fn apply(&mut self, record: Record) {
        if let Record::Segment(segment) = &record {
            self.topics.insert(segment.id.topic_id);
            self.recorded.insert(segment.id.id);
            if let Some(source) = &segment.source {
                self.sources.insert(source.topic_id);
            }
        }

        let partition = record.id().topic_partition();
        self.catalogues.entry(partition).or_default().apply(record);
    }

    /// `None` if the metadata says that the object's segment was deleted.
    fn reason_to_keep(&self, key: &str) -> Option<Kept> {
        let Some((segment, _)) = SegmentKey::parse(key) else {
            return Some(Kept::Foreign);
        };

        let catalogue = self.catalogues.get(&TopicIdPartition {
            topic_id: segment.topic_id,
            partition: segment.partition,
        });
        if self.sources.contains(&segment.topic_id) {
            Some(Kept::Source)
        } else if !self.topics.contains(&segment.topic_id) {
            Some(Kept::Foreign)
        } else if catalogue.is_some_and(|known| known.get(segment.id).is_some()) {
            let is_gone = self.gone.contains(&segment.topic_id);
            Some(if is_gone {
                Kept::Abandoned
            } else {
                Kept::InUse
            })
        } else if self.recorded.contains(&segment.id) {
            None
        } else {
            Some(Kept::Unrecorded)
        }
    }
}
