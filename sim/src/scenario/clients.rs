//! Client commands. Each runs on the client's machine with real connections.

use std::time::Duration;

use milena_client::{
    Acks, Client, ClientError, Delivered, FetchOptions, Isolation, NewTopic, OffsetSpec,
    ProduceError, Producer, ProducerConfig, ProducerRecord, Record, RecordBatch,
};
use milena_runtime::{Lane, Runtime};
use milena_types::{ErrorCode, NodeId, Offset, TopicName, TopicPartition};
use milena_wire::Str;
use milena_wire::messages::create_topics_request::{
    CreatableReplicaAssignment, CreatableTopic, CreatableTopicConfig, CreateTopicsRequest,
};
use milena_wire::messages::delete_records_request::{
    DeleteRecordsPartition, DeleteRecordsRequest, DeleteRecordsTopic,
};
use milena_world::Node;

use super::cluster::{Failed, Output, ScenarioCluster, TIMEOUT, partition};
use super::history::{Received, Sent};
use super::nodes::REPLICAS_USUAL;
use super::records::{Pending, quoted, short};
use super::words::Command;
use crate::facts::{Operation, note_operation, note_sentence};

const CLIENT: &str = "c1";
/// The longest value.
const PAD_MAX: usize = 100_000;

fn client_name(command: &Command) -> String {
    command.get("client", CLIENT.to_owned())
}

/// An error without the addresses and attempts that clients add.
pub(super) fn failed(error: &impl std::fmt::Display) -> String {
    format!("failed: {error}")
}

/// Runs `call` on the machine of the client `name`.
async fn run_on<T: Send + 'static>(
    cluster: &mut ScenarioCluster,
    name: &str,
    call: impl Future<Output = T> + Send + 'static,
) -> T {
    let node = cluster.client_node(name);
    node.run(|_| call).await.expect("clients never go down")
}

/// Runs `call` as the client of `command`. Its text or its error is the output.
pub(super) async fn ask<Fut>(
    cluster: &mut ScenarioCluster,
    command: &Command,
    call: impl FnOnce(Client) -> Fut,
) -> Output
where
    Fut: Future<Output = Result<String, ClientError>> + Send + 'static,
{
    let name = client_name(command);
    let call = call(cluster.client(&name));
    let answer = run_on(cluster, &name, call).await;
    Ok(answer.unwrap_or_else(|error| failed(&error)))
}

pub(super) async fn create_topic(cluster: &mut ScenarioCluster, command: &Command) -> Output {
    let partitions = command.get("partitions", 1);
    let replicas = command.get("replicas", cluster.servers.len().clamp(1, REPLICAS_USUAL));
    let mut topic = NewTopic::new(command.word(0), partitions, replicas as i16);
    topic.configs = command
        .keys
        .iter()
        .filter(|(key, _)| key.contains('.'))
        .map(|(key, value)| (key.clone(), value.clone()))
        .collect();

    let plural = if partitions == 1 { "" } else { "s" };
    let made = format!("{} has {partitions} partition{plural}", command.word(0));
    if let Some(nodes) = command.keys.get("on") {
        let request = with_placement(&topic, &cluster.ids(nodes.split(','))?);
        let call = async move |client: Client| {
            let response = client.any_connection().await?.call(&request).await?;
            let refused = response.topics.iter().find(|topic| topic.error_code != 0);
            Ok(refused.map_or(made, |topic| failed(&code_name(topic.error_code))))
        };
        return ask(cluster, command, call).await;
    }

    let call = async move |client: Client| match client.create_topics(&[topic]).await?.pop() {
        Some(created) => created.result.map(|_| made),
        None => Ok("no answer".to_owned()),
    };
    ask(cluster, command, call).await
}

/// A request for `topic` with a replica on each of `nodes`. They lead its partitions in turn.
fn with_placement(topic: &NewTopic, nodes: &[NodeId]) -> CreateTopicsRequest {
    let mut broker_ids: Vec<i32> = nodes.iter().map(|id| id.get()).collect();
    let mut assignments = Vec::new();
    for partition_index in 0..topic.partitions {
        assignments.push(CreatableReplicaAssignment {
            partition_index,
            broker_ids: broker_ids.clone(),
            ..Default::default()
        });
        broker_ids.rotate_left(1);
    }

    let configs = topic
        .configs
        .iter()
        .map(|(key, value)| CreatableTopicConfig {
            name: Str::copy_from(key),
            value: Some(Str::copy_from(value)),
            ..Default::default()
        });
    let topic = CreatableTopic {
        name: Str::copy_from(&topic.name),
        num_partitions: -1,
        replication_factor: -1,
        assignments,
        configs: configs.collect(),
        ..Default::default()
    };
    CreateTopicsRequest {
        topics: vec![topic],
        timeout_ms: 5_000,
        ..Default::default()
    }
}

pub(super) async fn delete_topic(cluster: &mut ScenarioCluster, command: &Command) -> Output {
    let topic = match TopicName::new(command.word(0)) {
        Ok(topic) => topic,
        Err(error) => return Ok(failed(&error)),
    };

    let call = async move |client: Client| {
        let deleted = client.delete_topics(std::slice::from_ref(&topic)).await?;
        deleted.into_iter().try_for_each(|topic| topic.result)?;
        Ok(format!("{topic} is deleted"))
    };
    ask(cluster, command, call).await
}

pub(super) async fn delete_records(cluster: &mut ScenarioCluster, command: &Command) -> Output {
    let tp = partition(command.word(0)).expect("checked when it was read");

    let part = DeleteRecordsPartition {
        partition_index: tp.partition.get(),
        offset: command.get("before", 0),
        ..Default::default()
    };
    let topic = DeleteRecordsTopic {
        name: Str::from(&tp.topic),
        partitions: vec![part],
        ..Default::default()
    };
    let request = DeleteRecordsRequest {
        topics: vec![topic],
        timeout_ms: 5_000,
        ..Default::default()
    };

    let call = async move |client: Client| {
        let partitions = std::slice::from_ref(&tp);
        client.refresh_metadata(partitions).await?;
        let (leaders, _) = client.leaders(partitions).await;

        // Without a leader, any broker tells what is wrong.
        let connection = match leaders.get(&tp) {
            Some(leader) => client.connection(*leader).await?,
            None => client.any_connection().await?,
        };
        let response = connection.call(&request).await?;

        let topic = response.topics.first();
        Ok(match topic.and_then(|topic| topic.partitions.first()) {
            None => "no answer".to_owned(),
            Some(part) if part.error_code != 0 => failed(&code_name(part.error_code)),
            Some(part) => format!("{tp} begins at {}", part.low_watermark),
        })
    };
    ask(cluster, command, call).await
}

fn code_name(code: i16) -> String {
    ErrorCode::from_wire(code)
        .map_or_else(|| format!("error {code}"), |code| code.name().to_owned())
}

pub(super) async fn describe(cluster: &mut ScenarioCluster, command: &Command) -> Output {
    let wanted = command
        .words
        .first()
        .and_then(|topic| TopicName::new(topic).ok());
    let call = async move |client: Client| {
        let metadata = match wanted {
            Some(topic) => client.describe_topics(&[topic]).await?,
            None => client.list_topics().await?,
        };

        let mut lines = Vec::new();
        for (id, address) in &metadata.brokers {
            lines.push(format!("broker {id} at {address}"));
        }
        for (name, topic) in &metadata.topics {
            for (index, part) in &topic.partitions {
                let leader = part.leader;
                let epoch = part.leader_epoch;
                lines.push(format!(
                    "{name}-{index}: leader {leader} in epoch {epoch}, replicas {}, in sync {}",
                    ids(&part.replicas),
                    ids(&part.isr)
                ));
            }
        }
        Ok(lines.join("\n"))
    };
    ask(cluster, command, call).await
}

/// Node ids with commas between them.
fn ids(ids: &[NodeId]) -> String {
    let ids: Vec<String> = ids.iter().map(ToString::to_string).collect();
    ids.join(",")
}

fn settings(command: &Command) -> ProducerConfig {
    let acks = match command.get("acks", "all".to_owned()).as_str() {
        "0" => Acks::None,
        "1" => Acks::Leader,
        _ => Acks::All,
    };

    let idempotent = acks == Acks::All && command.get("idempotent", "yes".to_owned()) == "yes";
    let timeout = command.span("timeout", Duration::from_secs(30));
    ProducerConfig {
        acks,
        idempotent,
        max_in_flight: command.get("in-flight", if idempotent { 5 } else { 1 }),
        // several values of one command go into one batch
        linger: Duration::from_millis(5),
        delivery_timeout: timeout,
        request_timeout: timeout.min(Duration::from_secs(2)),
        ..ProducerConfig::default()
    }
}

pub(super) async fn produce(cluster: &mut ScenarioCluster, command: &Command) -> Output {
    let name = client_name(command);
    let given = command.keys.get("as");
    let values = &command.words[1..];
    if given.is_some() && values.len() > 1 {
        return Err(Failed("`as` takes one value".to_owned()));
    }

    let config = settings(command);

    // The name has the settings that change most often, so that each command gets its own.
    let acks = command.get("acks", "all".to_owned());
    let suffix = if config.idempotent { "" } else { "-plain" };
    let producer_name = command.get("producer", format!("{acks}{suffix}"));
    let wanted = config.max_in_flight;
    let (producer, config) = cluster.producer(&name, &producer_name, config);
    let acks = config.acks;
    if command.keys.contains_key("in-flight") && wanted != config.max_in_flight {
        return Err(Failed(format!(
            "this producer has begun with in-flight={}; name another one with `producer=`",
            config.max_in_flight
        )));
    }

    let tp = partition(command.word(0)).expect("checked when it was read");
    let node = cluster.client_node(&name);
    let key = command.keys.get("key").map(|key| key.clone().into_bytes());
    let padding = ".".repeat(command.get("pad", 0).min(PAD_MAX));

    let mut records = Vec::new();
    let mut waiting = Vec::new();
    for value in values {
        let label = cluster.next_record();
        let value = format!("{value}{padding}");
        let mut record =
            ProducerRecord::new(tp.topic.clone(), value.clone()).partition(tp.partition);
        if let Some(key) = &key {
            record = record.key(key.clone());
        }

        let outcome = Pending::default();
        if acks == Acks::All {
            cluster.expect_kept(&tp, &value, &outcome);
        }
        let mut history = cluster.history.lock();
        history.partitions.insert(tp.clone());
        history.sent.push(Sent {
            client: name.clone(),
            partition: tp.clone(),
            value: value.clone(),
            outcome: outcome.clone(),
        });

        waiting.push(outcome.clone());
        records.push(Outgoing {
            label,
            value,
            record,
            outcome,
        });
    }

    let runtime = node.runtime().expect("clients never go down");
    let sending = send_all(producer, runtime.clone(), node.clone(), tp, records);
    drop(runtime.spawn(Lane::Data, "produce", sending));

    if let Some(given) = given {
        cluster.pending.insert(given.clone(), waiting.remove(0));
        return Ok("under way".to_owned());
    }

    outcomes(cluster, command.word(0), &waiting).await
}

/// A record to send.
struct Outgoing {
    /// Its name in the events of the run.
    label: String,
    value: String,
    record: ProducerRecord,
    outcome: Pending,
}

/// Sends records in order and notes the result of each when it is known.
async fn send_all(
    producer: Producer,
    runtime: Runtime,
    node: Node,
    tp: TopicPartition,
    records: Vec<Outgoing>,
) {
    for Outgoing {
        label,
        value,
        record,
        outcome,
    } in records
    {
        let sending = Operation::on(&tp, None).sending(&label);
        note_operation(&node, &format!("send {label} to {tp}"), sending);
        let taken = producer.send(record).await;

        let node = node.clone();
        let tp = tp.clone();
        drop(runtime.spawn(Lane::Data, "delivery", async move {
            let ended = match taken {
                Ok(delivery) => delivery.await,
                Err(error) => Err(error),
            };

            let text = match &ended {
                Ok(Delivered {
                    offset: Some(offset),
                    ..
                }) => {
                    format!("acknowledged {label} at {tp}@{offset}")
                }
                Ok(_) => format!("acknowledged {label}"),
                Err(error) => format!("failed {label}: {error}"),
            };
            let offset = ended.as_ref().ok().and_then(|delivered| delivered.offset);
            note_operation(&node, &text, Operation::on(&tp, offset).ending(&label));
            if let Err(error) = &ended {
                let action = format!("gives up on {}", quoted(&value));
                let sentence = format!("The producer of {} {action}: {error}.", node.name());
                note_sentence(&node, &sentence, &action);
            }
            *outcome.lock().expect("no holder of this lock panics") = Some(ended);
        }));
    }
}

/// The results of records, one line each.
async fn outcomes(cluster: &ScenarioCluster, target: &str, waiting: &[Pending]) -> Output {
    let has_ended = |pending: &Pending| pending.lock().is_ok_and(|outcome| outcome.is_some());
    cluster
        .until(TIMEOUT, || waiting.iter().all(has_ended))
        .await;

    let mut lines = Vec::new();
    for pending in waiting {
        let outcome = pending.lock().expect("no holder of this lock panics");
        lines.push(outcome_line(target, outcome.as_ref()));
    }
    Ok(lines.join("\n"))
}

pub(super) fn outcome_line(
    target: &str,
    outcome: Option<&Result<Delivered, ProduceError>>,
) -> String {
    match outcome {
        None => "still under way".to_owned(),
        Some(Ok(Delivered {
            offset: Some(offset),
            partition,
            ..
        })) => {
            format!("acknowledged at {partition}@{offset}")
        }
        Some(Ok(_)) => format!("sent to {target}; there was no reply"),
        Some(Err(error)) => failed(error),
    }
}

pub(super) async fn wait(cluster: &mut ScenarioCluster, command: &Command) -> Output {
    let mut lines = Vec::new();
    for name in &command.words {
        let Some(pending) = cluster.pending.remove(name) else {
            return Err(Failed(format!("no record was sent with as={name}")));
        };
        lines.push(outcomes(cluster, "", &[pending]).await?);
    }
    Ok(lines.join("\n"))
}

pub(super) fn isolation(command: &Command) -> Isolation {
    match command.get("isolation", String::new()).as_str() {
        "committed" => Isolation::ReadCommitted,
        _ => Isolation::ReadUncommitted,
    }
}

pub(super) async fn fetch(cluster: &mut ScenarioCluster, command: &Command) -> Output {
    let name = client_name(command);
    let client = cluster.client(&name);
    let tp = partition(command.word(0)).expect("checked when it was read");
    let from = Offset(command.get("from", 0));
    let isolation = isolation(command);
    let options = FetchOptions {
        max_wait: command.span("wait", Duration::ZERO),
        isolation,
        ..FetchOptions::default()
    };

    let node = cluster.client_node(&name);
    let topic = tp.topic.clone();
    let index = tp.partition;
    let call = async move { client.fetch(&topic, index, from, &options).await };
    let fetched = match run_on(cluster, &name, call).await {
        Ok(fetched) => fetched,
        Err(error) => return Ok(failed(&error)),
    };

    let count = fetched.records.len();
    let next = fetched.next_offset;
    let mark = fetched.high_watermark.offset();
    note_operation(
        &node,
        &format!("fetched {tp}@{from}: {count} to {next}, hw {mark}"),
        Operation::on(&tp, Some(from)),
    );

    let mut lines: Vec<String> = Vec::new();
    for record in &fetched.records {
        lines.push(format!("{}  {}", record.offset, record_text(record)));
        let received = Received::new(&name, &tp, record);
        cluster.history.lock().read.push(received);
    }

    if isolation == Isolation::ReadCommitted {
        let stable = fetched.last_stable_offset.offset();
        lines.push(format!(
            "last stable offset {stable}, high watermark {mark}"
        ));
    } else {
        lines.push(format!("high watermark {mark}"));
    }
    Ok(lines.join("\n"))
}

/// A line for each record that a consumer has got.
pub(super) fn record_lines(batch: &RecordBatch) -> Vec<String> {
    let partition = &batch.partition;
    let line = |record: &Record| format!("{partition}@{}  {}", record.offset, record_text(record));
    batch.records.iter().map(line).collect()
}

fn record_text(record: &Record) -> String {
    let key = match &record.key {
        Some(key) => format!("{}: ", String::from_utf8_lossy(key)),
        None => String::new(),
    };
    let value = match &record.value {
        Some(value) => short(&String::from_utf8_lossy(value)),
        None => "(null)".to_owned(),
    };
    key + &value
}

pub(super) async fn offsets(cluster: &mut ScenarioCluster, command: &Command) -> Output {
    let name = client_name(command);
    let tp = partition(command.word(0)).expect("checked when it was read");

    let mut parts = Vec::new();
    for (word, spec) in [
        ("earliest", OffsetSpec::Earliest),
        ("latest", OffsetSpec::Latest),
    ] {
        let client = cluster.client(&name);
        let tp = tp.clone();
        let call = async move {
            client
                .list_offsets(&tp.topic, tp.partition, spec, Isolation::ReadUncommitted)
                .await
        };

        match run_on(cluster, &name, call).await {
            Ok(found) => parts.push(format!("{word} {}", found.offset)),
            Err(error) => return Ok(failed(&error)),
        }
    }

    Ok(parts.join(", "))
}
