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
use milena_runtime::sync::Notify;
use milena_streams_core::{Progress, Read, Source, Store, StoreError, StoreSpec};
use milena_types::ErrorCode;

use crate::error::Setback;
use crate::instance::{BACKOFF, Instance, store_name};
use crate::state::{Claim, Entry, Small};
use crate::{Handler, Role, StreamsError};

/// How long brokers may show a changelog that is shorter than at the last commit.
const SHORT_CHANGELOG_MAX: Duration = Duration::from_secs(120);

/// A task whose stores are restored.
pub(crate) struct Prepared {
    /// In the order of the subtopology's stores.
    pub(crate) claims: Vec<Claim>,
    /// The index of each source that has the task's partition, and where to continue there.
    pub(crate) inputs: Vec<(usize, TopicPartition, Offset)>,
    pub(crate) progress: Progress,
    /// What the coordinator has answered for the inputs.
    pub(crate) committed: CommittedOffsets,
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
            Err(setback) => instance
                .may_retry(&format!("task {task}"), setback)
                .await
                .then_some(())?,
        }
    }
}

async fn prepare_once(
    instance: &Instance,
    client: &Client,
    task: &TaskId,
) -> Result<Prepared, Setback> {
    let (_, part) = instance.subtopology(task)?;
    let mut claims = Vec::new();
    for spec in &part.stores {
        claims.push(
            instance
                .state
                .claim(&store_name(Some(task), spec), Role::Restoring)
                .await,
        );
    }

    let sinks = part
        .sinks
        .iter()
        .chain(&part.repartition_sinks)
        .chain(&instance.config.dead_letter_topic);
    let topics: BTreeSet<&TopicName> = part
        .sources
        .iter()
        .map(|source| &source.topic)
        .chain(sinks)
        .collect();
    let cluster = instance
        .describe(&Vec::from_iter(topics.into_iter().cloned()))
        .await?;

    let mut sources = Vec::new();
    for (index, source) in part.sources.iter().enumerate() {
        if cluster
            .topics
            .get(&source.topic)
            .is_some_and(|info| info.partitions.contains_key(&task.partition))
        {
            sources.push((
                index,
                TopicPartition {
                    topic: source.topic.clone(),
                    partition: task.partition,
                },
            ));
        }
    }

    if sources.is_empty() {
        return Err(Setback::Retry(
            "no source topic has its partition yet".to_owned(),
        ));
    }

    instance.load_limits(part).await?;

    // after this, no transaction of an earlier owner can commit, so the ends of the changelogs come
    // second
    let partitions = sources.iter().map(|(_, at)| at.clone()).collect();
    let committed = client
        .stable_offsets(instance.topology.application_id(), &partitions)
        .await?;
    let mut progress = Progress::default();
    committed
        .values()
        .for_each(|offset| progress.merge(Progress::decode(&offset.metadata)));

    let restore = async |(spec, claim)| {
        let Some(mut follower) = Follower::new(instance, spec, claim, Some(task.partition)).await?
        else {
            return Ok(());
        };

        let ends = follower
            .ends(progress.get(&claim.position().topic_id))
            .await?;
        follower.follow(Some(&ends)).await
    };
    try_join_all(part.stores.iter().zip(&claims).map(restore)).await?;

    let mut inputs = Vec::new();
    for (index, at) in sources {
        let offset = match committed.get(&at) {
            Some(committed) => committed.offset,
            None => {
                reset_offset(
                    instance,
                    &part.sources[index],
                    &at,
                    "has no committed offset",
                )
                .await?
            }
        };
        inputs.push((index, at, offset));
    }

    Ok(Prepared {
        claims,
        inputs,
        progress,
        committed,
    })
}

/// Where `auto.offset.reset` lets a task start in `at`. `why` completes a sentence about the
/// partition.
pub(crate) async fn reset_offset(
    instance: &Instance,
    source: &Source,
    at: &TopicPartition,
    why: &str,
) -> Result<Offset, Setback> {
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
            OffsetSpec::At(Timestamp(
                instance
                    .runtime
                    .clock
                    .wall()
                    .get()
                    .saturating_sub(age)
                    .max(0),
            ))
        }
        OffsetReset::None => {
            return Err(
                StreamsError::Topics(format!("{at} {why}, and auto.offset.reset is none")).into(),
            );
        }
    };

    let list = |spec| {
        instance
            .client
            .list_offsets(&at.topic, at.partition, spec, Isolation::ReadCommitted)
    };

    match list(spec).await?.offset {
        found if found >= Offset::ZERO => Ok(found),
        // no record is that new
        _ => Ok(list(OffsetSpec::Latest).await?.offset),
    }
}

/// Keeps the stores of a standby task up to date.
pub(crate) async fn stand_by(instance: Arc<Instance>, task: TaskId) {
    let instance = &*instance;
    let follow = async |spec| {
        let claim = instance
            .state
            .claim(&store_name(Some(&task), spec), Role::Standby)
            .await;
        let Some(mut follower) =
            Follower::new(instance, spec, &claim, Some(task.partition)).await?
        else {
            return Ok(());
        };
        follower.follow(None).await
    };

    let follow_all =
        async || try_join_all(instance.subtopology(&task)?.1.stores.iter().map(&follow)).await;
    while let Err(setback) = follow_all().await
        && instance
            .may_retry(&format!("standby task {task}"), setback)
            .await
    {}
}

/// Loads a global table, and keeps it up to date.
pub(crate) async fn follow_global(instance: Arc<Instance>, spec: StoreSpec) {
    let claim = instance
        .state
        .claim(&store_name(None, &spec), Role::Restoring)
        .await;

    let follow = async || {
        let Some(mut follower) = Follower::new(&instance, &spec, &claim, None).await? else {
            return Ok(());
        };

        if claim.store().role() == Some(Role::Restoring) {
            let ends = follower.ends(None).await?;
            follower.follow(Some(&ends)).await?;
            claim.set_role(Role::Global);
            instance
                .reports
                .with_now(|reports| reports.loaded_globals += 1);
            instance.control.changed.raise();
        }

        follower.follow(None).await
    };

    while let Err(setback) = follow().await
        && instance
            .may_retry(&format!("global table {}", spec.name), setback)
            .await
    {}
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
    /// Follows `only` one partition, or all. `None` if the store has no changelog.
    async fn new(
        instance: &'a Instance,
        spec: &'a StoreSpec,
        claim: &'a Claim,
        only: Option<PartitionIndex>,
    ) -> Result<Option<Follower<'a>>, Setback> {
        let Some(topic) = spec.changelog.as_ref().map(|changelog| &changelog.topic) else {
            return Ok(None);
        };

        let described = instance
            .describe(std::slice::from_ref(topic))
            .await?
            .topics
            .remove(topic);

        let info = described
            .ok_or_else(|| ClientError::Incomplete(format!("describing topic {topic}")))?;
        let topic_id = info.id.to_string();
        let offsets = BTreeMap::new();
        let mut follower = Follower {
            instance,
            spec,
            claim,
            topic_id,
            offsets,
            codecs: Codecs::default(),
        };
        if claim.position().topic_id != follower.topic_id {
            follower.start_over("was deleted and created again")?;
        }

        let saved = claim.position().offsets;
        for partition in only.map_or_else(
            || Vec::from_iter(info.partitions.into_keys()),
            |only| vec![only],
        ) {
            let at = TopicPartition {
                topic: topic.clone(),
                partition,
            };
            let offset = match saved.get(&partition.get()) {
                Some(offset) => Offset(*offset),
                None => follower.list(&at, OffsetSpec::Earliest).await?,
            };
            follower.offsets.insert(at, offset);
        }

        Ok(Some(follower))
    }

    /// Empties the store. `why` completes a sentence about the topic.
    fn start_over(&self, why: &str) -> Result<(), StreamsError> {
        let message = format!("the topic of store {} {why}", self.spec.name);
        if self.claim.store().role() == Some(Role::Global) {
            // tasks would join with an empty table
            self.claim.discard();
            return Err(StreamsError::Topics(format!(
                "{message}; the next start loads the table again"
            )));
        }

        if !self.claim.position().offsets.is_empty() {
            tracing::warn!("{message}, so the local state is discarded");
        }

        self.claim.start_over(self.topic_id.clone());
        Ok(())
    }

    async fn list(&self, at: &TopicPartition, spec: OffsetSpec) -> Result<Offset, ClientError> {
        Ok(self
            .instance
            .client
            .list_offsets(&at.topic, at.partition, spec, Isolation::ReadUncommitted)
            .await?
            .offset)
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

        for at in self.offsets.keys() {
            let mut end = self.list(at, OffsetSpec::Latest).await?;
            while let Some(committed) = committed.filter(|committed| end.get() < *committed) {
                if clock.now() > until {
                    tracing::error!(
                        "{at} has lost committed records: it ends at offset {end} instead of {committed}"
                    );
                    break;
                }

                self.instance.runtime.sleep(BACKOFF).await;
                self.instance
                    .client
                    .refresh_metadata(std::slice::from_ref(at))
                    .await?;
                end = self.list(at, OffsetSpec::Latest).await?;
            }

            ends.insert(at.clone(), end);
        }

        Ok(ends)
    }

    /// Applies records until each partition has reached its end, or for ever.
    async fn follow(
        &mut self,
        ends: Option<&BTreeMap<TopicPartition, Offset>>,
    ) -> Result<(), Setback> {
        let is_done = |offsets: &BTreeMap<_, _>| {
            ends.is_some_and(|ends| ends.iter().all(|(at, end)| offsets.get(at) >= Some(end)))
        };
        if is_done(&self.offsets) {
            return Ok(());
        }

        let wake = Arc::new(Notify::new());
        let version = self.instance.control.orders().topics_version;
        let open = |(at, offset): (&TopicPartition, &Offset)| {
            (
                at.clone(),
                self.instance.changelogs.open(at.clone(), *offset, &wake),
            )
        };
        let feeds: Vec<_> = self.offsets.iter().map(open).collect();

        while !is_done(&self.offsets) {
            let control = &self.instance.control;
            milena_runtime::select! {
                () = wake.notified() => {}
                () = control.changed.until(|| self.spec.global && control.orders().topics_version != version) => {
                    return Err(Setback::Retry("a topic has got more partitions".to_owned()));
                }
            }

            let mut lag = 0;
            for (at, feed) in &feeds {
                match feed.take() {
                    Some(Ok(fetched)) => self.apply(at, fetched).await?,
                    Some(Err(error)) if error.code() == Some(ErrorCode::OffsetOutOfRange) => {
                        self.start_over("no longer has the offset where the local state ends")?;
                        return Err(Setback::Retry(error.to_string()));
                    }
                    Some(Err(error)) => {
                        return Err(StreamsError::unreadable(at, self.offsets[at], error).into());
                    }
                    None => {}
                }

                lag += feed.end().map_or(0, |end| {
                    end.get()
                        .saturating_sub(self.offsets[at].get())
                        .max(0)
                        .cast_unsigned()
                });
            }

            self.claim.set_lag(lag);
        }

        Ok(())
    }

    async fn apply(&mut self, at: &TopicPartition, fetched: FetchedBatches) -> Result<(), Setback> {
        let from = self.offsets[at];
        let partition = at.partition.get();

        for batch in fetched.batches {
            let mut writes = Writes::default();
            let mut count = 0;
            let unreadable = |error| StreamsError::unreadable(at, batch.header.base_offset, error);
            for record in self
                .codecs
                .records(&batch, &Limits::default())
                .map_err(unreadable)?
            {
                let record = record.map_err(unreadable)?;
                if record.offset >= from {
                    count += 1;
                    self.spec
                        .restore(&record, &mut writes)
                        .or_else(|error| self.refused(at, record.offset, &error))?;
                }
            }

            self.claim.apply(
                writes.entries.into_iter(),
                writes.expired,
                Some((partition, batch.header.next_offset().get())),
            );
            self.instance
                .reports
                .with_now(|reports| reports.restored += count);
            self.instance.state.until_room().await;
        }

        self.claim.apply(
            std::iter::empty(),
            0,
            Some((partition, fetched.next_offset.get())),
        );
        self.offsets.insert(at.clone(), fetched.next_offset);
        self.instance.runtime.tasks.yield_now().await;
        Ok(())
    }

    /// A record does not fit the store. Only one of a global table can be skipped.
    fn refused(
        &self,
        at: &TopicPartition,
        offset: Offset,
        error: &StoreError,
    ) -> Result<(), StreamsError> {
        let name = &self.spec.name;
        let TopicPartition { topic, partition } = at;
        let message = format!(
            "deserialization error in store {name} at topic {topic}, partition {partition}, offset {offset}: {error}"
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
    entries: Vec<Entry>,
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
        self.entries.push((Small::new(key), value.map(Small::new)));
    }

    fn expire(&mut self, segment: u64) {
        self.expired = self.expired.max(segment);
    }
}
