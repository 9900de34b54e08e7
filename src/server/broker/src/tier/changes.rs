//! Changes what the store has. Each change lies between two records of `__remote_log_metadata`, so
//! that after a crash the next leader knows which objects may exist.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use milena_batch::{BatchBuilder, Compression};
use milena_log::epochs::EpochStart;
use milena_probe::{always, expensive, reachable, sometimes};
use milena_runtime::Runtime;
use milena_tier::{SegmentFiles, SegmentInfo, TierError};
use milena_tiering::{
    Catalogue, Change, METADATA_TOPIC, Reason, Record, RemoteSegment, Removal, RemovalRetries,
    SegmentState,
};
use milena_types::{NodeId, Offset, TopicIdPartition, Uuid};

use super::catalogues::index_in;
use super::failures::StoreCall;
use super::identity::StoreIdentity;
use super::metrics::TierCount;
use super::service::{Tier, key_of};
use crate::metadata_view::MetadataView;
use crate::topic_writer::TopicWriter;

/// A step of removals that has taken this long ends at its next failure.
const FAILING_STEP_MAX: Duration = Duration::from_secs(1);
/// A batch of records is closed when it has this many bytes.
const BATCH_BYTES: usize = 64 * 1024;

/// Writes to the store and to the metadata topic. Errors are sentences for the operator.
pub(super) struct Changes {
    pub(super) runtime: Runtime,
    pub(super) node_id: NodeId,
    pub(super) metadata: MetadataView,
    pub(super) tier: Tier,
    pub(super) identity: StoreIdentity,
    pub(super) writer: TopicWriter,
}

impl Changes {
    /// Checks that the store is ready for a copy of so many `bytes`, and returns its id.
    pub(super) async fn prepare_copy(
        &self,
        partition: TopicIdPartition,
        bytes: u32,
    ) -> Result<Uuid, String> {
        let store_id = self.identity.claim(partition).await?;

        // Each attempt leaves records in a topic that is kept for ever. On a full disk they use up the
        // reserve. So after a failure the store must first show that it takes writes.
        let call = StoreCall::Copy(partition);
        if self.tier.is_failing(call) {
            let unique = self.runtime.entropy.uuid();
            let probed = milena_tier::probe_write(&**self.tier.store(), unique, bytes).await;
            probed.map_err(|error| self.tier.store_failed(call, &error))?;
        }
        Ok(store_id)
    }

    /// Copies `segment`, whose state is `CopyStarted`, from `files` to the store.
    pub(super) async fn copy(
        &self,
        segment: &RemoteSegment,
        files: SegmentFiles,
    ) -> Result<(), String> {
        always!(
            segment.state == SegmentState::CopyStarted,
            "the first record of a copy must not make readers look for its objects"
        );

        let partition = segment.id.topic_partition();
        self.write(partition, &[Record::Segment(segment.clone())])
            .await?;
        reachable!("tier: a copy was started");

        // If this leader is deposed, the next one may already have removed what it found of this
        // upload. Nobody else knows about objects that arrived after that.
        if let Err(sentence) = self.upload(segment, files).await {
            let _ = self.delete_objects(segment).await;
            return Err(sentence);
        }
        reachable!("tier: a segment was uploaded");

        let finished = self.change(segment, SegmentState::CopyFinished);
        let written = self.write(partition, &[Record::Change(finished)]).await;

        let catalogue = self.tier.current_catalogue(partition).await?;
        if !is_in_state(&catalogue, segment, |state| {
            state < SegmentState::DeleteStarted
        }) {
            sometimes!("tier: an upload was given up before it finished");
            let deleted = self.delete_objects(segment).await;
            deleted.map_err(|error| self.call_failed(StoreCall::Delete(partition), &error))?;
            return Err("another leader has given the upload up".to_owned());
        }

        // A write that has timed out may be in the topic all the same.
        if !is_in_state(&catalogue, segment, |state| {
            state == SegmentState::CopyFinished
        }) {
            written?;
        }
        reachable!("tier: a copy was finished");
        Ok(())
    }

    async fn upload(&self, segment: &RemoteSegment, files: SegmentFiles) -> Result<(), String> {
        always!(segment.store.is_some(), "a copy names its store");
        let call = StoreCall::Copy(segment.id.topic_partition());
        let store = &**self.tier.store();

        let info = info_of(segment);
        let uploaded = milena_tier::upload(&self.runtime, store, &info, files).await;
        uploaded.map_err(|error| self.call_failed(call, &error))?;

        // The volume may have gone away during the upload, and may even be back.
        let is_same_store = self.identity.check().await? == segment.store;
        let found = milena_tier::has_segment(store, &info.key).await;
        let is_complete = found.map_err(|error| self.tier.store_failed(call, &error))?;
        if !is_same_store || !is_complete {
            let sentence = "its marker or an object has vanished during an upload";
            return Err(self.tier.store_failed(call, &sentence));
        }

        self.tier.end_failure(call);
        Ok(())
    }

    /// Records that the `removals` of `partition` begin. Returns the catalogue after that.
    pub(super) async fn begin_removal(
        &self,
        partition: TopicIdPartition,
        removals: &[Removal],
    ) -> Result<Arc<Catalogue>, String> {
        let mut records = Vec::new();
        for Removal { segment, reason } in removals {
            if segment.state < SegmentState::DeleteStarted {
                records.push(Record::Change(Change {
                    only_if_unfinished: *reason == Reason::Unfinished,
                    ..self.change(segment, SegmentState::DeleteStarted)
                }));
            }
        }

        self.write(partition, &records).await?;
        self.tier.current_catalogue(partition).await
    }

    /// Takes one step with the `removals` of `partition`. A segment that the store does not delete
    /// goes to `retries`, and is reported as a failure of `call`. Returns whether the step did
    /// anything.
    pub(super) async fn remove(
        &self,
        partition: TopicIdPartition,
        removals: Vec<Removal>,
        retries: &mut RemovalRetries,
        call: StoreCall,
    ) -> Result<bool, String> {
        let clock = &self.runtime.clock;
        let removals = retries.next_step(removals, clock.now());
        if retries.is_empty() {
            self.tier.end_failure(call);
        }
        if removals.is_empty() {
            return Ok(false);
        }

        self.identity.check().await?;
        let catalogue = self.begin_removal(partition, &removals).await?;
        reachable!("tier: a deletion was started");

        let mut finished = Vec::new();
        let step_start = clock.now();
        for Removal { segment, reason } in &removals {
            // The order of the records decides whether an upload was given up in time.
            if !is_in_state(&catalogue, segment, |state| {
                state == SegmentState::DeleteStarted
            }) {
                continue;
            }

            let topic = &segment.id.topic;
            self.tier.count(topic, TierCount::DeleteRequests, 1);
            if let Err(error) = self.delete_objects(segment).await {
                self.tier.count(topic, TierCount::DeleteErrors, 1);
                self.call_failed(call, &error);
                retries.failed(segment.id.id, step_start, clock.now());
                if clock.now().since(step_start) >= FAILING_STEP_MAX {
                    break;
                }
                continue;
            }

            tracing::info!(
                segment = %segment.id,
                start = %segment.start,
                end = %segment.end,
                ?reason,
                "remote segment deleted"
            );
            let change = self.change(segment, SegmentState::DeleteFinished);
            finished.push(Record::Change(change));
        }

        // If the volume has gone away meanwhile, each deletion has worked and deleted nothing.
        self.identity.check().await?;
        self.write(partition, &finished).await?;
        Ok(true)
    }

    /// Commits `records`, which are about `partition`, in this order. After an error, some of them
    /// may be committed, or be committed later.
    pub(super) async fn write(
        &self,
        partition: TopicIdPartition,
        records: &[Record],
    ) -> Result<(), String> {
        if records.is_empty() {
            return Ok(());
        }

        let snapshot = self.metadata.snapshot().await;
        let topic = snapshot.image.topic(METADATA_TOPIC);
        let topic = topic.ok_or_else(|| format!("the topic {METADATA_TOPIC} does not exist"))?;
        expensive!(
            records
                .iter()
                .all(|record| record.id().topic_partition() == partition),
            "all records of a partition go to one place, whose order settles races"
        );
        let index = index_in(topic, partition);
        self.writer.send(topic, index, self.batches(records)).await
    }

    fn batches(&self, records: &[Record]) -> Vec<Bytes> {
        let now = self.runtime.clock.wall();
        let mut batches = Vec::new();
        let mut records = records.iter().peekable();
        while records.peek().is_some() {
            let mut batch = BatchBuilder::new(Compression::None);
            while batch.len() < BATCH_BYTES
                && let Some(record) = records.next()
            {
                batch.append(now, None, Some(&record.encode()), &[]);
            }
            batches.push(batch.build(Offset::ZERO));
        }
        batches
    }

    async fn delete_objects(&self, segment: &RemoteSegment) -> Result<(), TierError> {
        // the objects of a restored segment belong to its source
        if segment.source.is_some() {
            return Ok(());
        }

        milena_tier::delete(&**self.tier.store(), &key_of(segment)).await
    }

    /// Counts the `error` of a read if the store has caused it, and returns its words.
    pub(super) fn failed(&self, error: &TierError) -> String {
        self.call_failed(StoreCall::Read, error)
    }

    fn call_failed(&self, call: StoreCall, error: &TierError) -> String {
        if matches!(error, TierError::Store(_)) {
            self.tier.store_failed(call, error);
        }
        error.to_string()
    }

    fn change(&self, segment: &RemoteSegment, state: SegmentState) -> Change {
        Change {
            id: segment.id.clone(),
            state,
            broker: self.node_id,
            event_time: self.runtime.clock.wall(),
            only_if_unfinished: false,
        }
    }
}

/// Whether `catalogue` still has `segment`, in a state that `matches`.
fn is_in_state(
    catalogue: &Catalogue,
    segment: &RemoteSegment,
    matches: impl Fn(SegmentState) -> bool,
) -> bool {
    let known = catalogue.get(segment.id.id);
    known.is_some_and(|known| matches(known.state))
}

fn info_of(segment: &RemoteSegment) -> SegmentInfo {
    let mut epochs = Vec::new();
    for &(epoch, start) in &segment.epochs {
        epochs.push(EpochStart { epoch, start });
    }

    SegmentInfo {
        key: key_of(segment),
        last_offset: segment.last_offset(),
        size: segment.size,
        max_timestamp: segment.max_timestamp,
        epochs,
        broker: segment.broker,
        uploaded_at: segment.event_time,
    }
}
