//! Saves the records that a reversal removes.

use std::ops::Range;
use std::time::Duration;

use milena_client::{
    AclBinding, AclFilter, Bytes, Client, ErrorCode, FetchOptions, Header, NewTopic, Operation,
    PatternType, ProduceError, Producer, ProducerConfig, ProducerRecord, Record, ResourceType,
};
use milena_mirror_requests::{Error, Result};
use milena_mirror_rules::{PartitionReport, TopicReport};
use milena_types::{Isolation, Offset, PartitionIndex, TopicPartition};

use super::{Tail, create};
use crate::batches::{first_difference, is_compacted, readable};
use crate::pair::{Pair, Retry, Say};

/// The headers of a saved record: its old offset, and that its transaction may have been open.
const OFFSET_HEADER: &str = "milena.offset";
const UNDECIDED_HEADER: &str = "milena.undecided";

/// The largest record that can be saved.
const RECORD_BYTES_MAX: usize = 64 << 20;

/// The saving fails if no fetch advances for this long.
const STALL_TIMEOUT: Duration = Duration::from_secs(60);

/// After an interruption this saves records a second time, with the same header.
pub(super) async fn save(
    pair: Pair<'_>,
    tail: &Tail,
    factor: i16,
    own: &TopicReport,
    forward: &TopicReport,
    say: Say<'_>,
) -> Result<()> {
    let mut topic = NewTopic::new(tail.saved_in.as_str(), own.partitions.len() as i32, factor);
    for (key, value) in [
        ("cleanup.policy", "delete".to_owned()),
        ("retention.ms", "-1".to_owned()),
        ("retention.bytes", "-1".to_owned()),
        ("max.message.bytes", RECORD_BYTES_MAX.to_string()),
        ("message.timestamp.type", "CreateTime".to_owned()),
        ("message.timestamp.after.max.ms", i64::MAX.to_string()),
        ("message.timestamp.before.max.ms", i64::MAX.to_string()),
    ] {
        topic.configs.push((key.to_owned(), value));
    }
    copy_acls(pair.target, tail).await?;
    create(pair.target, topic).await?;

    let config = ProducerConfig {
        max_request_bytes: RECORD_BYTES_MAX,
        buffer_bytes: 2 * RECORD_BYTES_MAX,
        ..ProducerConfig::default()
    };
    let producer = Producer::new(pair.target, config);
    let is_cut = tail.replaced_because.is_none();
    for (index, reported) in own.partitions.iter().enumerate() {
        let reported = reported
            .as_ref()
            .expect("a settled topic has all its leaders");
        let partition = TopicPartition {
            topic: tail.topic.clone(),
            partition: PartitionIndex(index as i32),
        };
        let all = Offset(reported.start)..Offset(reported.end);
        let shared = match forward.partitions.get(index) {
            // The order to cut is given only after everything was saved.
            _ if is_cut && reported.state.truncation.is_some() => continue,
            Some(Some(copy)) if is_cut => all.start..undisputed_end(&all, copy),
            Some(Some(copy)) => shared_offsets(pair, &partition, all.clone(), copy).await?,
            _ => all.start..all.start,
        };

        for range in [all.start..shared.start, shared.end..all.end] {
            save_range(pair.target, &producer, tail, &partition, range, say).await?;
        }
    }
    producer.close().await;
    Ok(())
}

/// Keeps the saved records from those who may not read their topic. Grants count too, since a topic
/// without ACLs may be open to everybody.
async fn copy_acls(client: &Client, tail: &Tail) -> Result<()> {
    let all = match client.describe_acls(&AclFilter::ANY).await {
        Err(error) if error.code() == Some(ErrorCode::SecurityDisabled) => return Ok(()),
        other => other?,
    };

    let mut copies = Vec::new();
    for acl in all {
        let is_missing = acl.resource_type == ResourceType::Topic
            && acl.applies_to(tail.topic.as_str())
            && !acl.applies_to(tail.saved_in.as_str());

        // Other denials would stop the saving, and other grants would let clients delete the tail.
        let concerns_reading = matches!(acl.operation, Operation::Read | Operation::All);
        if is_missing && concerns_reading {
            copies.push(AclBinding {
                name: tail.saved_in.to_string(),
                pattern_type: PatternType::Literal,
                operation: Operation::Read,
                ..acl
            });
        }
    }

    if !copies.is_empty() {
        client.create_acls(&copies).await?;
    }
    Ok(())
}

/// The cut-over, or the start of the first transaction that it has aborted.
fn undisputed_end(own: &Range<Offset>, copy: &PartitionReport) -> Offset {
    let aborted = copy.state.cut.as_ref().and_then(|cut| cut.aborted.first());
    let cut = aborted.map_or(copy.copied_end(), |oldest| oldest.first_offset);
    Offset(cut).clamp(own.start, own.end)
}

/// The part of `own` that the new source is seen to have.
async fn shared_offsets(
    pair: Pair<'_>,
    partition: &TopicPartition,
    own: Range<Offset>,
    copy: &PartitionReport,
) -> Result<Range<Offset>> {
    let end = undisputed_end(&own, copy);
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
    say: Say<'_>,
) -> Result<()> {
    let not_saved =
        |error: ProduceError| Error::Refused(format!("cannot write {}: {error}", tail.saved_in));
    let stable = readable(client, partition, Isolation::ReadCommitted)
        .await?
        .end;

    let mut next = range.start;
    let mut retry = Retry::new(client.runtime(), STALL_TIMEOUT, say);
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
        if fetched.next_offset <= next {
            let reason =
                format!("{partition} cannot be read from offset {next}, so it keeps its tail");
            retry.after(Error::Refused(reason)).await?;
            continue;
        }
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
        retry = Retry::new(client.runtime(), STALL_TIMEOUT, say);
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

#[cfg(test)]
mod tests {
    use milena_client::ClientConfig;
    use milena_config::{ServerConfig, parse_properties};
    use milena_runtime::Runtime;
    use milena_types::TopicName;
    use milena_world::{World, double_run, start};

    use super::*;

    const NODE: &str = "process.roles=broker,controller\nnode.id=1\nlog.dirs=data\n\
                        listeners=PLAINTEXT://old:9092,CONTROLLER://old:9093\n\
                        advertised.listeners=PLAINTEXT://old:9092\n";

    #[test]
    fn saving_fails_if_no_fetch_reaches_the_end_of_the_tail() {
        let result = double_run(0, 5 * STALL_TIMEOUT, |world: World| async move {
            let node = world.node("old");
            node.disk("data");
            node.boot(start(|runtime: Runtime| async move {
                let settings = parse_properties(NODE, "the test").unwrap();
                let (config, _) = ServerConfig::new(settings).unwrap();
                let node = milena_node::Node::start(&runtime, config).await.unwrap();
                panic!("the node failed: {}", node.failed().await);
            }));
            world.sleep(Duration::from_secs(10)).await;

            let operator = world.node("operator");
            operator.boot_idle();
            let message = operator.run(save_from_empty_log).await.unwrap();
            assert_eq!(
                message,
                "t-0 cannot be read from offset 0, so it keeps its tail"
            );
        });
        result
            .unwrap_or_else(|diverged| panic!("{diverged}"))
            .expect();
    }

    /// The log is shorter than its leader has reported, as after an unclean election.
    async fn save_from_empty_log(runtime: Runtime) -> String {
        let address = "old:9092".parse().unwrap();
        let client = Client::new(&runtime, vec![address], ClientConfig::default());
        client
            .create_topics(&[NewTopic::new("t", 1, 1)])
            .await
            .unwrap();
        runtime.sleep(Duration::from_secs(1)).await;

        let tail = Tail {
            topic: TopicName::new("t").unwrap(),
            saved_in: TopicName::new("saved").unwrap(),
            replaced_because: None,
        };
        let partition = TopicPartition {
            topic: tail.topic.clone(),
            partition: PartitionIndex(0),
        };
        let producer = Producer::new(&client, ProducerConfig::default());
        let range = Offset(0)..Offset(1);
        let saved = save_range(&client, &producer, &tail, &partition, range, &say).await;
        saved.unwrap_err().to_string()
    }

    fn say(_: &str) {}
}
