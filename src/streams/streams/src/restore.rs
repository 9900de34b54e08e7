//! Fills stores from their changelogs: before a task starts, for a standby task, and for a global
//! table. All of this only waits and changes memory, so it can be cancelled at any point.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::try_join_all;
use milena_batch::{Codecs, Limits};
use milena_client::{
    Client, ClientError, CommittedOffsets, FetchedBatches, Isolation, Offset, OffsetReset,
    OffsetSpec, PartitionIndex, TaskId, Timestamp, TopicName, TopicPartition,
};
use milena_probe::{audit, reachable};
use milena_runtime::sync::Notify;
use milena_streams_core::{Progress, Read, Source, Store, StoreError, StoreSpec};
use milena_types::ErrorCode;

use crate::error::AttemptError;
use crate::instance::{BACKOFF, Instance, store_name};
use crate::state::{Claim, Slab};
use crate::{Handler, Role, StreamsError};

/// How long brokers may show a changelog that is shorter than at the last commit.
const SHORT_CHANGELOG_MAX: Duration = Duration::from_secs(120);

/// A task whose stores are restored.
pub(crate) struct Prepared {
    /// In the order of the subtopology's stores.
    pub(crate) claims: Vec<Claim>,
    /// The sources that have the task's partition.
    pub(crate) inputs: Vec<InputStart>,
    pub(crate) progress: Progress,
    /// What the coordinator has answered for the inputs.
    pub(crate) committed: CommittedOffsets,
}

/// Where a task continues in one of its inputs.
pub(crate) struct InputStart {
    /// The index of its topic among the sources of the subtopology.
    pub(crate) source: usize,
    pub(crate) partition: TopicPartition,
    pub(crate) offset: Offset,
}

/// Restores an active task. `client` is the one with which its thread reaches the coordinator.
/// `None` if the restore has failed the instance.
pub(crate) async fn prepare(
    instance: &Instance,
    client: &Client,
    task: &TaskId,
) -> Option<Prepared> {
    loop {
        match prepare_once(instance, client, task).await {
            Ok(prepared) => return Some(prepared),
            Err(failure) => {
                if instance
                    .back_off_or_fail(&format!("task {task}"), failure)
                    .await
                    .is_break()
                {
                    return None;
                }
            }
        }
    }
}

async fn prepare_once(
    instance: &Instance,
    client: &Client,
    task: &TaskId,
) -> Result<Prepared, AttemptError> {
    let (_, subtopology) = instance.subtopology(task)?;
    let mut claims = Vec::new();
    for spec in &subtopology.stores {
        let name = store_name(Some(task), spec);
        claims.push(instance.state.claim(&name, Role::Restoring).await);
    }

    // The outputs are described too, because the task needs their numbers of partitions.
    let mut topics: BTreeSet<&TopicName> = BTreeSet::new();
    topics.extend(subtopology.sources.iter().map(|source| &source.topic));
    topics.extend(&subtopology.sinks);
    topics.extend(&subtopology.repartition_sinks);
    topics.extend(&instance.config.dead_letter_topic);
    let topics = Vec::from_iter(topics.into_iter().cloned());
    let cluster = instance.describe(&topics).await?;

    let mut sources = Vec::new();
    for (index, source) in subtopology.sources.iter().enumerate() {
        if let Some(info) = cluster.topics.get(&source.topic)
            && info.partitions.contains_key(&task.partition)
        {
            let partition = TopicPartition {
                topic: source.topic.clone(),
                partition: task.partition,
            };
            sources.push((index, partition));
        }
    }

    if sources.is_empty() {
        return Err(AttemptError::Retriable(
            "no source topic has its partition yet".to_owned(),
        ));
    }

    instance.load_limits(subtopology).await?;

    // Once the offsets are stable, no transaction of an earlier owner can commit. So the ends of
    // the changelogs are looked up after this.
    let partitions = sources
        .iter()
        .map(|(_, partition)| partition.clone())
        .collect();
    let committed = client
        .stable_offsets(instance.topology.application_id(), &partitions)
        .await?;
    let mut progress = Progress::default();
    for offset in committed.values() {
        progress.merge(Progress::decode(&offset.metadata));
    }

    let restore = async |(spec, claim)| {
        let Some(mut follower) = Follower::new(instance, spec, claim, Some(task.partition)).await?
        else {
            return Ok(());
        };

        // Each commit notes the end of a changelog under the id of its topic.
        let committed_end = progress.get(&claim.position().topic_id);
        let ends = follower.ends(committed_end).await?;
        follower.catch_up(&ends).await
    };
    try_join_all(subtopology.stores.iter().zip(&claims).map(restore)).await?;

    let mut inputs = Vec::new();
    for (source, partition) in sources {
        let offset = match committed.get(&partition) {
            Some(committed) => committed.offset,
            None => {
                let why = "has no committed offset";
                reset_offset(instance, &subtopology.sources[source], &partition, why).await?
            }
        };
        inputs.push(InputStart {
            source,
            partition,
            offset,
        });
    }

    Ok(Prepared {
        claims,
        inputs,
        progress,
        committed,
    })
}

/// Where `auto.offset.reset` lets a task start in `input`. `why` completes a sentence about the
/// partition.
pub(crate) async fn reset_offset(
    instance: &Instance,
    source: &Source,
    input: &TopicPartition,
    why: &str,
) -> Result<Offset, AttemptError> {
    let policy = if source.repartition.is_some() {
        &OffsetReset::Earliest
    } else {
        &instance.config.offset_reset
    };

    let spec = match policy {
        OffsetReset::Earliest => OffsetSpec::Earliest,
        OffsetReset::Latest => OffsetSpec::Latest,
        OffsetReset::ByDuration(age) => {
            let age = i64::try_from(age.as_millis()).unwrap_or(i64::MAX);
            let now = instance.runtime.clock.wall().get();
            OffsetSpec::At(Timestamp(now.saturating_sub(age).max(0)))
        }
        OffsetReset::None => {
            let message = format!("{input} {why}, and auto.offset.reset is none");
            return Err(StreamsError::Topics(message).into());
        }
    };

    let list = |spec| {
        instance.client.list_offsets(
            &input.topic,
            input.partition,
            spec,
            Isolation::ReadCommitted,
        )
    };

    let found = list(spec).await?.offset;
    if found >= Offset::ZERO {
        return Ok(found);
    }

    // No record is that new.
    Ok(list(OffsetSpec::Latest).await?.offset)
}

/// Keeps the stores of a standby task up to date.
pub(crate) async fn stand_by(instance: Arc<Instance>, task: TaskId) {
    let instance = &*instance;
    let follow = async |spec| {
        let name = store_name(Some(&task), spec);
        let claim = instance.state.claim(&name, Role::Standby).await;
        let Some(mut follower) =
            Follower::new(instance, spec, &claim, Some(task.partition)).await?
        else {
            return Ok(());
        };
        follower.follow_forever().await
    };

    let follow_all = async || {
        let (_, subtopology) = instance.subtopology(&task)?;
        try_join_all(subtopology.stores.iter().map(&follow)).await
    };

    let what = format!("standby task {task}");
    while let Err(failure) = follow_all().await {
        if instance.back_off_or_fail(&what, failure).await.is_break() {
            return;
        }
    }
}

/// Loads a global table, and keeps it up to date.
pub(crate) async fn follow_global(instance: Arc<Instance>, spec: StoreSpec) {
    let name = store_name(None, &spec);
    let claim = instance.state.claim(&name, Role::Restoring).await;

    let follow = async || {
        let Some(mut follower) = Follower::new(&instance, &spec, &claim, None).await? else {
            return Ok(());
        };

        // Tasks start only when every global table was loaded once.
        if claim.store().role() == Some(Role::Restoring) {
            let ends = follower.ends(None).await?;
            follower.catch_up(&ends).await?;
            claim.set_role(Role::Global);
            instance
                .reports
                .with(|reports| reports.loaded_globals += 1)
                .await;
            instance.control.changed.raise();
        }

        follower.follow_forever().await
    };

    let what = format!("global table {}", spec.name);
    while let Err(failure) = follow().await {
        if instance.back_off_or_fail(&what, failure).await.is_break() {
            return;
        }
    }
}

/// Copies partitions of a topic into a store.
struct Follower<'a> {
    instance: &'a Instance,
    spec: &'a StoreSpec,
    claim: &'a Claim,
    topic_id: String,
    /// The next offset in each partition.
    offsets: BTreeMap<TopicPartition, Offset>,
    codecs: Codecs,
}

impl<'a> Follower<'a> {
    /// Follows `only` one partition, or all. `None` if the store has no changelog. It empties a
    /// store whose state comes from an earlier topic of the same name.
    async fn new(
        instance: &'a Instance,
        spec: &'a StoreSpec,
        claim: &'a Claim,
        only: Option<PartitionIndex>,
    ) -> Result<Option<Follower<'a>>, AttemptError> {
        let Some(changelog) = &spec.changelog else {
            return Ok(None);
        };

        let topic = &changelog.topic;
        let mut cluster = instance.describe(std::slice::from_ref(topic)).await?;
        let Some(info) = cluster.topics.remove(topic) else {
            return Err(ClientError::Incomplete(format!("describing topic {topic}")).into());
        };

        audit!(spec, info.id);
        let mut follower = Follower {
            instance,
            spec,
            claim,
            topic_id: info.id.to_string(),
            offsets: BTreeMap::new(),
            codecs: Codecs::default(),
        };
        if claim.position().topic_id != follower.topic_id {
            follower.start_over("was deleted and created again")?;
        }

        let partitions = match only {
            Some(partition) => vec![partition],
            None => Vec::from_iter(info.partitions.into_keys()),
        };
        let saved = claim.position().offsets;
        for partition in partitions {
            let input = TopicPartition {
                topic: topic.clone(),
                partition,
            };
            let offset = match saved.get(&partition.get()) {
                Some(offset) => Offset(*offset),
                None => follower.list(&input, OffsetSpec::Earliest).await?,
            };
            follower.offsets.insert(input, offset);
        }

        Ok(Some(follower))
    }

    /// Empties the store. `why` completes a sentence about the topic.
    fn start_over(&self, why: &str) -> Result<(), StreamsError> {
        let message = format!("the topic of store {} {why}", self.spec.name);
        if self.claim.store().role() == Some(Role::Global) {
            // If the store were emptied now, running tasks would join with an empty table.
            self.claim.discard();
            return Err(StreamsError::Topics(format!(
                "{message}; the next start loads the table again"
            )));
        }

        if !self.claim.position().offsets.is_empty() {
            reachable!("streams: local state no longer fits its changelog");
            tracing::warn!("{message}, so the local state is discarded");
        }

        self.claim.start_over(self.topic_id.clone());
        Ok(())
    }

    async fn list(&self, input: &TopicPartition, spec: OffsetSpec) -> Result<Offset, ClientError> {
        let client = &self.instance.client;
        let listed = client
            .list_offsets(
                &input.topic,
                input.partition,
                spec,
                Isolation::ReadUncommitted,
            )
            .await?;
        Ok(listed.offset)
    }

    /// The high watermarks, because a committed transaction may not have its marker yet.
    /// `committed` is the end at the last commit; a leader that was replaced without knowing it
    /// reports less.
    async fn ends(
        &self,
        committed: Option<i64>,
    ) -> Result<BTreeMap<TopicPartition, Offset>, ClientError> {
        let clock = &self.instance.runtime.clock;
        let mut ends = BTreeMap::new();
        let until = clock.now().after(SHORT_CHANGELOG_MAX);

        for input in self.offsets.keys() {
            let mut end = self.list(input, OffsetSpec::Latest).await?;
            while let Some(committed) = committed
                && end.get() < committed
            {
                if clock.now() > until {
                    tracing::error!(
                        "{input} has lost committed records: \
                         it ends at offset {end} instead of {committed}"
                    );
                    break;
                }

                self.instance.runtime.sleep(BACKOFF).await;
                self.instance
                    .client
                    .refresh_metadata(std::slice::from_ref(input))
                    .await?;
                end = self.list(input, OffsetSpec::Latest).await?;
            }

            ends.insert(input.clone(), end);
        }

        Ok(ends)
    }

    /// Applies records until each partition has reached its offset in `ends`.
    async fn catch_up(
        &mut self,
        ends: &BTreeMap<TopicPartition, Offset>,
    ) -> Result<(), AttemptError> {
        self.follow(Some(ends)).await
    }

    /// Applies records as they come. It returns only with an error.
    async fn follow_forever(&mut self) -> Result<(), AttemptError> {
        self.follow(None).await
    }

    async fn follow(
        &mut self,
        ends: Option<&BTreeMap<TopicPartition, Offset>>,
    ) -> Result<(), AttemptError> {
        let is_done = |offsets: &BTreeMap<_, _>| match ends {
            Some(ends) => ends
                .iter()
                .all(|(input, end)| offsets.get(input) >= Some(end)),
            None => false,
        };
        if is_done(&self.offsets) {
            return Ok(());
        }

        let wake = Arc::new(Notify::new());
        let version = self.instance.control.flags().topics_version;
        let mut feeds = Vec::new();
        for (input, offset) in &self.offsets {
            let feed = self.instance.changelogs.open(input.clone(), *offset, &wake);
            feeds.push((input.clone(), feed));
        }

        while !is_done(&self.offsets) {
            // A global store follows all partitions, so it must start again to find new ones.
            let control = &self.instance.control;
            let must_restart = || self.spec.global && control.flags().topics_version != version;
            milena_runtime::select! {
                () = wake.notified() => {}
                () = control.changed.until(must_restart) => {
                    let reason = "a topic has got more partitions";
                    return Err(AttemptError::Retriable(reason.to_owned()));
                }
            }

            let mut lag = 0;
            for (input, feed) in &feeds {
                match feed.take() {
                    Some(Ok(fetched)) => self.apply(input, fetched).await?,
                    Some(Err(error)) if error.code() == Some(ErrorCode::OffsetOutOfRange) => {
                        self.start_over("no longer has the offset where the local state ends")?;
                        return Err(AttemptError::Retriable(error.to_string()));
                    }
                    Some(Err(error)) => {
                        return Err(
                            StreamsError::unreadable(input, self.offsets[input], error).into()
                        );
                    }
                    None => {}
                }

                if let Some(end) = feed.end() {
                    let behind = end.get().saturating_sub(self.offsets[input].get());
                    lag += behind.max(0).cast_unsigned();
                }
            }

            self.claim.set_lag(lag);
        }

        Ok(())
    }

    async fn apply(
        &mut self,
        input: &TopicPartition,
        fetched: FetchedBatches,
    ) -> Result<(), AttemptError> {
        let from = self.offsets[input];
        let partition = input.partition.get();
        // A standby or a global table follows for long, and should get replaced values back.
        let is_restoring = self.claim.store().role() == Some(Role::Restoring);

        for batch in fetched.batches {
            let mut writes = Writes::default();
            if is_restoring {
                writes.entries = Slab::for_batch(batch.header.records_count, batch.bytes.len());
            }

            let mut count = 0;
            let unreadable =
                |error| StreamsError::unreadable(input, batch.header.base_offset, error);
            let records = self.codecs.records(&batch, &Limits::default());
            for record in records.map_err(unreadable)? {
                let record = record.map_err(unreadable)?;
                if record.offset < from {
                    continue;
                }

                count += 1;
                if let Err(error) = self.spec.restore(&record, &mut writes) {
                    self.skip_or_fail(input, record.offset, &error)?;
                }
            }

            let end = (partition, batch.header.next_offset().get());
            let entries = writes.entries.into_entries();
            self.claim
                .apply(entries.into_iter(), writes.expired, Some(end));
            self.instance
                .reports
                .with(|reports| reports.restored += count)
                .await;
            self.instance.state.until_room().await;
        }

        // The position also moves past markers and aborted records.
        self.claim.advance_to(partition, fetched.next_offset.get());
        self.offsets.insert(input.clone(), fetched.next_offset);
        self.instance.runtime.tasks.yield_now().await;
        Ok(())
    }

    /// A record does not fit the store. Only one of a global table can be skipped.
    fn skip_or_fail(
        &self,
        input: &TopicPartition,
        offset: Offset,
        error: &StoreError,
    ) -> Result<(), StreamsError> {
        let name = &self.spec.name;
        let TopicPartition { topic, partition } = input;
        let message = format!(
            "deserialization error in store {name} at topic {topic}, partition {partition}, \
             offset {offset}: {error}"
        );
        if !self.spec.global || self.instance.config.on_deserialization_error == Handler::Fail {
            return Err(StreamsError::Record(message));
        }

        tracing::warn!("{message}; the record is skipped");
        self.instance
            .reports
            .with_now(|reports| reports.unparsed += 1);
        Ok(())
    }
}

/// Collects what records write to a store, in order.
#[derive(Default)]
struct Writes {
    entries: Slab,
    expired: u64,
}

fn not_readable<'a, T>() -> Read<'a, T> {
    Read::Ready(Err(StoreError(
        "a store cannot be read by its restore".to_owned(),
    )))
}

impl Store for Writes {
    fn get(&self, _: &[u8]) -> Read<'_, Option<Bytes>> {
        not_readable()
    }

    fn scan(
        &self,
        _: Bound<&[u8]>,
        _: Bound<&[u8]>,
        _: bool,
        _: usize,
    ) -> Read<'_, Vec<(Bytes, Bytes)>> {
        not_readable()
    }

    fn put(&mut self, key: &[u8], value: Option<&[u8]>) {
        self.entries.put(key, value);
    }

    fn expire(&mut self, segment: u64) {
        self.expired = self.expired.max(segment);
    }
}
