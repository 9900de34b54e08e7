//! Makes the old source of a mirror the copy. In this file the old source is the `target`.
//!
//! A topic that has nothing beyond the cut-over goes on where it is. Any other one is copied anew,
//! after its own records were saved in another topic. Truncating it would not do: compaction may
//! have removed older records in favour of those that are cut off.

use std::ops::Range;
use std::time::Duration;

use milena_client::{
    Bytes, Client, Configured, FetchOptions, Header, NewTopic, ProduceError, Producer,
    ProducerConfig, ProducerRecord, Record,
};
use milena_mirror::protocol::Command;
use milena_mirror::{
    Login, Mirror, MirrorReport, Options, PartitionReport, Phase, Source, TopicReport,
};
use milena_mirror_client::topics::{self, Topics};
use milena_mirror_client::{Error, Result, control};
use milena_runtime::BoxFuture;
use milena_types::{ErrorCode, Isolation, Offset, PartitionIndex, TopicName, TopicPartition};

use crate::batches::{first_difference, is_compacted, readable};
use crate::lifecycle::check_deletable;
use crate::pair::{Pair, Retry, Say, ends, refuse};
use crate::promotion::first_closed;

const SETTLE_TIMEOUT: Duration = Duration::from_secs(60);

/// The headers of a saved record: its old offset, and that its transaction may have been open.
const OFFSET_HEADER: &str = "milena.offset";
const UNDECIDED_HEADER: &str = "milena.undecided";

/// The largest record that can be saved.
const RECORD_BYTES_MAX: usize = 64 << 20;

/// A topic of the old source with records that the new source lacks.
#[derive(Clone, Debug)]
pub struct Tail {
    /// Its name.
    pub topic: TopicName,
    /// The topic that gets those records, in the same partitions.
    pub saved_in: TopicName,
}

/// The topics that [`reverse`] would copy anew. It changes nothing.
pub fn find_tails(pair: Pair<'_>) -> BoxFuture<'_, Result<Vec<Tail>>> {
    Box::pin(async move {
        let forward = forward_mirror(pair).await?;
        let originals = originals(pair.target, &forward).await?;
        tails(pair, &forward, &originals).await
    })
}

/// Creates a mirror of the same name on the old source, which reaches the new one at `servers`.
pub fn reverse<'a>(
    pair: Pair<'a>,
    servers: Vec<String>,
    login: Login,
    say: Say<'a>,
) -> BoxFuture<'a, Result<Vec<Tail>>> {
    Box::pin(async move {
        let Pair {
            name,
            source,
            target,
        } = pair;
        let forward = forward_mirror(pair).await?;
        let cluster_id = source
            .describe_cluster()
            .await?
            .cluster_id
            .unwrap_or_default();
        if !begin(
            pair,
            &forward,
            Source {
                servers,
                cluster_id,
            },
            login,
        )
        .await?
        {
            return Ok(Vec::new());
        }

        let originals = originals(target, &forward).await?;
        for (topic, original) in &originals {
            let mut origin =
                topics::origin(target, name, forward.topics[topic.as_str()].id.clone());
            origin.is_adopted = true;
            control::send(
                target,
                name,
                Command::Adopt(original.id.to_string(), origin),
            )
            .await?;
        }
        let obstacle = |report: &MirrorReport| first_unsettled(report, &originals);
        let settled = Retry::new(target.runtime(), SETTLE_TIMEOUT, say)
            .until(target, name, &obstacle)
            .await?;

        let tails = tails(pair, &forward, &originals).await?;
        for tail in &tails {
            say(&format!(
                "saving the tail of {} in {}",
                tail.topic, tail.saved_in
            ));
            let topic = tail.topic.as_str();
            let first = originals[&tail.topic].partitions.values().next();
            let factor = first.map_or(-1, |partition| partition.replicas.len() as i16);

            save(
                pair,
                tail,
                factor,
                &settled.topics[topic],
                &forward.topics[topic],
            )
            .await?;
            replace(pair, &tail.topic, factor, &forward.topics[topic]).await?;
        }

        // A producer that still runs here can create a topic again while it is being replaced.
        let mut present = target.list_topics().await?.topics;
        present.retain(|topic, _| forward.topics.contains_key(topic.as_str()));
        let writable = |report: &MirrorReport| {
            let topic = present
                .keys()
                .find(|topic| !report.topics.contains_key(topic.as_str()))?;
            Some(format!(
                "topic {topic} was created anew here, and takes writes: stop its producers, \
                 delete it, and repeat the command"
            ))
        };
        Retry::new(target.runtime(), SETTLE_TIMEOUT, say)
            .until(target, name, &writable)
            .await?;

        control::enter(target, name, Phase::Following).await?;
        Ok(tails)
    })
}

/// The mirror on the new source, which knows where the two histories part.
async fn forward_mirror(pair: Pair<'_>) -> Result<MirrorReport> {
    let name = pair.name;
    let forward = control::describe(pair.source, name).await?;
    let own_id = pair.target.describe_cluster().await?.cluster_id;
    if own_id.as_ref() != Some(&forward.mirror.source.cluster_id) {
        return refuse(format!("this cluster was not the source of mirror {name}"));
    }
    if forward.mirror.phase != Phase::CutOver {
        return refuse(format!(
            "mirror {name} must be promoted or failed over first"
        ));
    }
    match first_closed(&forward) {
        Some(reason) => refuse(reason),
        None => Ok(forward),
    }
}

/// Creates the reversed mirror. Returns false if it is complete already.
async fn begin(
    pair: Pair<'_>,
    forward: &MirrorReport,
    source: Source,
    login: Login,
) -> Result<bool> {
    let Pair { name, target, .. } = pair;
    if let Some(own) = control::list(target).await?.remove(name) {
        if own.mirror.source.cluster_id != source.cluster_id {
            return refuse(format!(
                "this cluster has a mirror {name} of another source"
            ));
        }
        if own.mirror.phase != Phase::CutOver {
            return Ok(own.mirror.phase == Phase::Reversing);
        }

        // After a way there and back, both sides have a mirror that is cut over.
        if newest_copy(&own) > newest_copy(forward) {
            return refuse("this cluster was promoted last: reverse the other one");
        }
        control::send(target, name, Command::Delete).await?;
    }

    // These options were chosen for the other cluster. Its own retention may be shorter, and must
    // not delete the history here.
    let mut settings = forward.mirror.options.settings.clone();
    settings.retain(|key, _| key.starts_with("retention."));
    settings
        .values_mut()
        .for_each(|limit| *limit = "-1".to_owned());
    let options = Options {
        acls: false,
        replication_factor: None,
        follow_deletions: false,
        settings,
        ..forward.mirror.options.clone()
    };
    let mirror = Mirror {
        source,
        options,
        phase: Phase::Reversing,
    };
    control::send(target, name, Command::Create(Box::new(mirror), login)).await?;
    Ok(true)
}

fn newest_copy(report: &MirrorReport) -> Option<i64> {
    report
        .topics
        .values()
        .map(|topic| topic.origin.since_ms)
        .max()
}

/// The topics from which `forward` has copied. One that was replaced has another id.
async fn originals(target: &Client, forward: &MirrorReport) -> Result<Topics> {
    let mut topics = target.list_topics().await?.topics;
    topics.retain(|name, topic| {
        let copy = forward.topics.get(name.as_str());
        copy.is_some_and(|copy| copy.origin.source_id == topic.id.to_string())
    });
    Ok(topics)
}

/// A leader reports a partition only once it refuses writes.
fn first_unsettled(report: &MirrorReport, originals: &Topics) -> Option<String> {
    let is_settled =
        |led: &Option<PartitionReport>| led.as_ref().is_some_and(|led| led.committed == led.end);
    let topic = originals.keys().find(|topic| {
        let copy = report.topics.get(topic.as_str());
        !copy.is_some_and(|copy| copy.partitions.iter().all(is_settled))
    })?;
    Some(format!("topic {topic} is not read-only and replicated yet"))
}

/// Whether the new source continues a partition that ends at `end` here.
async fn is_continued(
    pair: Pair<'_>,
    partition: &TopicPartition,
    end: Offset,
    copy: &PartitionReport,
) -> Result<bool> {
    // This cluster may have acknowledged a transaction that the failover has aborted.
    let has_aborted = copy
        .state
        .cut
        .as_ref()
        .is_some_and(|cut| cut.aborted_count > 0);
    if end.get() > copy.copied_end() || copy.state.differs_at.is_some() || has_aborted {
        return Ok(false);
    }

    // It may also have lost records in its outage, and taken others at their offsets.
    let start = readable(pair.target, partition, Isolation::ReadUncommitted)
        .await?
        .start;
    let last = end.plus(-1).max(start).max(Offset(copy.start))..end;
    let difference =
        first_difference([pair.source, pair.target], partition, last, true, &|_| {}).await?;
    Ok(difference.is_none())
}

async fn tails(pair: Pair<'_>, forward: &MirrorReport, originals: &Topics) -> Result<Vec<Tail>> {
    let mut tails: Vec<Tail> = Vec::new();
    for (at, end) in ends(pair.target, originals, Isolation::ReadUncommitted).await? {
        let topic = at.topic.clone();
        if tails.last().is_some_and(|last| last.topic == topic) {
            continue;
        }
        let copies = &forward.topics[topic.as_str()].partitions;
        if let Some(Some(copy)) = copies.get(at.partition.get() as usize)
            && is_continued(pair, &at, end, copy).await?
        {
            continue;
        }

        // The id keeps the tails of several reversals apart.
        let id = originals[&topic].id.to_string();
        let saved_in = TopicName::new(&format!("{:.230}.tail-{id:.8}", topic.as_str()))
            .expect("a topic id has only legal characters");
        tails.push(Tail { topic, saved_in });
    }
    let replaced = Vec::from_iter(tails.iter().map(|tail| tail.topic.clone()));
    check_deletable(pair.target, &replaced).await?;
    Ok(tails)
}

/// After an interruption this saves records a second time, with the same header.
async fn save(
    pair: Pair<'_>,
    tail: &Tail,
    factor: i16,
    own: &TopicReport,
    forward: &TopicReport,
) -> Result<()> {
    let mut topic = NewTopic::new(tail.saved_in.as_str(), own.partitions.len() as i32, factor);
    for (key, value) in [
        ("cleanup.policy", "delete".to_owned()),
        ("retention.ms", "-1".to_owned()),
        ("retention.bytes", "-1".to_owned()),
        ("max.message.bytes", RECORD_BYTES_MAX.to_string()),
        ("message.timestamp.type", "CreateTime".to_owned()),
        ("message.timestamp.after.max.ms", i64::MAX.to_string()),
    ] {
        topic.configs.push((key.to_owned(), value));
    }
    create(pair.target, topic).await?;

    let config = ProducerConfig {
        max_request_bytes: RECORD_BYTES_MAX,
        buffer_bytes: 2 * RECORD_BYTES_MAX,
        ..ProducerConfig::default()
    };
    let producer = Producer::new(pair.target, config);
    for (index, led) in own.partitions.iter().enumerate() {
        let led = led.as_ref().expect("a settled topic has all its leaders");
        let partition = TopicPartition {
            topic: tail.topic.clone(),
            partition: PartitionIndex(index as i32),
        };
        let all = Offset(led.start)..Offset(led.end);
        let shared = match forward.partitions.get(index) {
            Some(Some(copy)) => shared_offsets(pair, &partition, all.clone(), copy).await?,
            _ => all.start..all.start,
        };

        for range in [all.start..shared.start, shared.end..all.end] {
            save_range(pair.target, &producer, tail, &partition, range).await?;
        }
    }
    producer.close().await;
    Ok(())
}

/// The part of `own` that the new source is seen to have, up to a transaction that it has aborted.
async fn shared_offsets(
    pair: Pair<'_>,
    partition: &TopicPartition,
    own: Range<Offset>,
    copy: &PartitionReport,
) -> Result<Range<Offset>> {
    let aborted = copy.state.cut.as_ref().and_then(|cut| cut.aborted.first());
    let cut = aborted.map_or(copy.copied_end(), |oldest| oldest.first_offset);
    let end = Offset(cut).clamp(own.start, own.end);
    let start = Offset(copy.start).clamp(own.start, end);

    let clusters = [pair.source, pair.target];
    let is_compacted = is_compacted(clusters, &partition.topic).await?;
    match first_difference(clusters, partition, start..end, is_compacted, &|_| {}).await? {
        // Transactions that were open at the difference may have ended differently.
        Some(_) => Ok(start..start),
        None => Ok(start..end),
    }
}

/// Saves the records of `range`, but not those that are known to be aborted.
async fn save_range(
    client: &Client,
    producer: &Producer,
    tail: &Tail,
    partition: &TopicPartition,
    range: Range<Offset>,
) -> Result<()> {
    let not_saved =
        |error: ProduceError| Error::Refused(format!("cannot write {}: {error}", tail.saved_in));
    let stable = readable(client, partition, Isolation::ReadCommitted)
        .await?
        .end;

    let mut next = range.start;
    while next < range.end {
        let isolation = if next < stable {
            Isolation::ReadCommitted
        } else {
            Isolation::ReadUncommitted
        };
        let options = FetchOptions {
            isolation,
            ..FetchOptions::default()
        };
        let fetched = client
            .fetch(&partition.topic, partition.partition, next, &options)
            .await?;
        next = fetched.next_offset;

        let mut deliveries = Vec::new();
        for record in fetched.records {
            if range.contains(&record.offset) {
                let saved = saved_record(tail, record, stable).partition(partition.partition);
                deliveries.push(producer.send(saved).await.map_err(not_saved)?);
            }
        }
        for delivery in deliveries {
            delivery.await.map_err(not_saved)?;
        }
    }
    Ok(())
}

fn saved_record(tail: &Tail, record: Record, stable: Offset) -> ProducerRecord {
    let header = |key: &'static str, value: String| Header {
        key: Bytes::from(key),
        value: Some(Bytes::from(value)),
    };
    let mut headers = record.headers;
    headers.push(header(OFFSET_HEADER, record.offset.to_string()));
    if record.offset >= stable {
        headers.push(header(UNDECIDED_HEADER, true.to_string()));
    }

    ProducerRecord {
        topic: tail.saved_in.clone(),
        partition: None,
        timestamp: Some(record.timestamp),
        key: record.key,
        value: record.value,
        headers,
    }
}

/// Replaces a topic by an empty copy with its settings. After an interruption in between, the mirror
/// creates the copy like that of any new topic.
async fn replace(
    pair: Pair<'_>,
    name: &TopicName,
    factor: i16,
    forward: &TopicReport,
) -> Result<()> {
    let target = pair.target;
    let mut topic = NewTopic::new(name.as_str(), forward.partitions.len() as i32, factor);
    for setting in target.settings(Configured::Topic(name.as_str())).await? {
        if setting.is_own
            && setting.name != "milena.remote.restore.from"
            && let Some(value) = setting.value
        {
            topic.configs.push((setting.name, value));
        }
    }

    for deleted in target.delete_topics(std::slice::from_ref(name)).await? {
        deleted.result?;
    }
    let origin = topics::origin(target, pair.name, forward.id.clone());
    create(target, topics::as_copy(topic, &origin)).await
}

async fn create(target: &Client, topic: NewTopic) -> Result<()> {
    match target
        .create_topics(&[topic])
        .await?
        .pop()
        .map(|created| created.result)
    {
        Some(Err(error)) if error.code() != Some(ErrorCode::TopicAlreadyExists) => {
            Err(error.into())
        }
        _ => Ok(()),
    }
}
