//! Checks that the store is the one that this cluster uses.
//!
//! A volume that is not mounted, or a wrong prefix, looks like an empty store. A copy to it would be
//! lost when the mistake is mended, and a deletion there would leave the real objects behind. So a
//! store has a marker with an id, and the record of each copy names that id. A broker keeps nothing
//! on its disk for this, so a new broker judges as an old one does. It accepts a store in three cases:
//!
//! 1. The cluster has copied a segment to a store with this id, or gives this id to new stores.
//! 2. The store has one of the cluster's segments. Kafka and earlier releases write no marker, and a
//!    tool that moves a store may skip dot-files. The store then gets a marker.
//! 3. The cluster has not used any store yet. The store gets its marker with the first copy.

use std::sync::Arc;
use std::time::Duration;

use milena_metadata::Topic;
use milena_probe::sometimes;
use milena_runtime::sync::Mutex;
use milena_runtime::{Runtime, Shared, StoreError};
use milena_tier::{MARKER, has_segment, read_marker, write_marker};
use milena_tiering::{METADATA_TOPIC, RemoteSegment};
use milena_types::{Instant, TopicIdPartition, Uuid};

use super::failures::StoreCall;
use super::service::{Tier, key_of};
use crate::metadata_view::MetadataView;

/// A store that was refused is not searched again for this long, unless its marker changes.
const SEARCH_INTERVAL: Duration = Duration::from_secs(5);

/// What this broker has found out about its store. Errors are sentences for the operator.
pub(super) struct StoreIdentity {
    runtime: Runtime,
    metadata: MetadataView,
    tier: Tier,
    url: String,
    /// Locked during a search, so that one search serves all partitions.
    turn: Mutex<()>,
    verdict: Shared<Verdict>,
}

/// The result of the last search.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Verdict {
    /// The store may be used for now, but nothing ties it to this cluster yet.
    Open,
    /// The store with this id is the cluster's.
    Accepted(Uuid),
    /// The cluster uses another store.
    Refused { marker: Option<Uuid>, at: Instant },
}

impl StoreIdentity {
    pub(super) fn new(
        runtime: &Runtime,
        metadata: &MetadataView,
        tier: &Tier,
        url: &str,
    ) -> StoreIdentity {
        StoreIdentity {
            runtime: runtime.clone(),
            metadata: metadata.clone(),
            tier: tier.clone(),
            url: url.to_owned(),
            turn: Mutex::new(()),
            verdict: runtime.shared(Verdict::Open),
        }
    }

    /// Checks that the store answers and may be used. Returns its id, if it has one.
    pub(super) async fn check(&self) -> Result<Option<Uuid>, String> {
        let read = read_marker(&**self.tier.store()).await;
        let mut marker = read.map_err(|error| self.failed(&error))?;

        let snapshot = self.metadata.snapshot().await;
        if let Some(topic) = snapshot.image.topic(METADATA_TOPIC) {
            match self.judge(topic, marker).await? {
                Verdict::Open => {}
                Verdict::Accepted(id) => marker = Some(id),
                Verdict::Refused { .. } => return Err(self.refuse(topic, marker)),
            }
        }

        self.tier.end_failure(StoreCall::Check);
        Ok(marker)
    }

    /// As [`StoreIdentity::check`], before a copy of `partition`. A store without an id gets one.
    pub(super) async fn claim(&self, partition: TopicIdPartition) -> Result<Uuid, String> {
        let snapshot = self.metadata.snapshot().await;
        let topic = snapshot.image.topic(METADATA_TOPIC);
        let topic = topic.ok_or_else(|| format!("the topic {METADATA_TOPIC} does not exist"))?;

        if let Some(id) = self.check().await? {
            return Ok(id);
        }

        let id = id_for_new_store(topic);
        let written = write_marker(&**self.tier.store(), id).await;
        written.map_err(|error| self.tier.store_failed(StoreCall::Copy(partition), &error))?;
        Ok(id)
    }

    /// Whether the last check has found the wrong store.
    pub(super) fn is_refused(&self) -> bool {
        self.verdict
            .with_now(|verdict| matches!(verdict, Verdict::Refused { .. }))
    }

    async fn judge(&self, topic: &Topic, found: Option<Uuid>) -> Result<Verdict, String> {
        let _turn = self.turn.lock().await;

        let last = self.verdict.with(|verdict| *verdict).await;
        let still_holds = match last {
            Verdict::Open => false,
            Verdict::Accepted(id) => found == Some(id),
            Verdict::Refused { marker, at } => {
                found == marker && self.runtime.clock.now().since(at) < SEARCH_INTERVAL
            }
        };
        if still_holds {
            return Ok(last);
        }

        let verdict = self.search(topic, found).await?;
        self.verdict.with(|last| *last = verdict).await;
        Ok(verdict)
    }

    /// Searches the metadata `topic` for a reason to accept the store that has `marker`.
    async fn search(&self, topic: &Topic, marker: Option<Uuid>) -> Result<Verdict, String> {
        if marker == Some(id_for_new_store(topic)) {
            return Ok(Verdict::Accepted(id_for_new_store(topic)));
        }

        // One reason is enough, so a partition that cannot be read does not end the search.
        let mut all_read = Ok(());
        let mut has_used_a_store = false;
        for index in topic.partitions.keys() {
            let replayed = self.tier.replay(topic, *index).await;
            all_read = all_read.and(replayed);

            let stores = self.tier.catalogues.stores_in(topic, *index);
            if let Some(id) = marker.filter(|id| stores.contains(id)) {
                return Ok(Verdict::Accepted(id));
            }

            let segments = self.tier.catalogues.samples_in(topic, *index);
            if let Some(segment) = self.first_in_store(&segments).await? {
                return Ok(match marker {
                    Some(id) => Verdict::Accepted(id),
                    None => self.adopt(topic, segment).await,
                });
            }
            has_used_a_store |= !stores.is_empty() || !segments.is_empty();
        }

        if has_used_a_store {
            let at = self.runtime.clock.now();
            return Ok(Verdict::Refused { marker, at });
        }
        all_read.map(|()| Verdict::Open)
    }

    async fn first_in_store<'a>(
        &self,
        segments: &'a [Arc<RemoteSegment>],
    ) -> Result<Option<&'a Arc<RemoteSegment>>, String> {
        for segment in segments {
            let found = has_segment(&**self.tier.store(), &key_of(segment)).await;
            if found.map_err(|error| self.failed(&error))? {
                return Ok(Some(segment));
            }
        }
        Ok(None)
    }

    /// Marks the store in which `segment` was found.
    async fn adopt(&self, topic: &Topic, segment: &RemoteSegment) -> Verdict {
        let id = segment.store.unwrap_or(id_for_new_store(topic));

        // A store that takes no writes can still be read and cleared. The next copy reports it.
        if write_marker(&**self.tier.store(), id).await.is_err() {
            return Verdict::Open;
        }

        sometimes!("tier: a store without a marker was adopted");
        tracing::info!(url = %self.url, %id, "the object store has our segments, and was marked");
        Verdict::Accepted(id)
    }

    fn refuse(&self, topic: &Topic, marker: Option<Uuid>) -> String {
        sometimes!("tier: the wrong store was refused");
        let difference = match marker {
            Some(_) => format!("its {MARKER} has another id"),
            None => format!("it has no valid {MARKER}"),
        };

        let sentence = format!(
            "{} is not the store that this cluster has used: {difference}, and the cluster's \
             segments were not found there. Mount its volume, or correct the URL. To give up the \
             old store and its records, write {} into {MARKER}",
            self.url,
            id_for_new_store(topic)
        );
        self.tier.store_failed(StoreCall::Check, &sentence)
    }

    fn failed(&self, error: &StoreError) -> String {
        self.tier.store_failed(StoreCall::Check, error)
    }
}

/// Any random id would do. But several brokers may mark a store at once, and not every store can
/// refuse to replace an object. So they all take the random id of the metadata `topic`.
fn id_for_new_store(topic: &Topic) -> Uuid {
    topic.id
}
