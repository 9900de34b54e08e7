//! Commands for consumer groups. A member reads all the time, and `poll` shows what it has got.

use std::time::Duration;

use milena_client::{
    Assignor, Client, Consumer, ConsumerConfig, ConsumerEvent, GroupProtocol, OffsetReset,
};
use milena_runtime::select;
use milena_types::TopicPartition;

use super::applications::{self, Context};
use super::clients::{ask, failed, isolation, record_lines};
use super::cluster::{Output, ScenarioCluster};
use super::history::Received;
use super::orders::{Orders, Role};
use super::records::{quoted, short};
use super::words::Command;

/// The session of a member of a classic group.
const SESSION: Duration = Duration::from_secs(10);
/// How soon a member of a classic group hears of a rebalance.
const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(500);
/// How long `poll` waits by default.
const POLL_TIME: Duration = Duration::from_secs(3);

/// `config` with the times of scenarios.
pub(super) fn with_short_session(config: ConsumerConfig) -> ConsumerConfig {
    ConsumerConfig {
        session_timeout: SESSION,
        heartbeat_interval: HEARTBEAT_INTERVAL,
        ..config
    }
}

pub(super) async fn join(cluster: &mut ScenarioCluster, command: &Command) -> Output {
    let name = command.word(0);
    let group = command.get("group", String::new());
    let assignor = command.get("assignor", "range".to_owned());

    let mut config = with_short_session(ConsumerConfig::new(&group));
    config.auto_commit = None;
    config.isolation = isolation(command);
    config.offset_reset = match command.get("reset", String::new()).as_str() {
        "latest" => OffsetReset::Latest,
        _ => OffsetReset::Earliest,
    };
    let protocol = match Assignor::from_name(&assignor) {
        Some(assignor) => {
            config.assignors = vec![assignor];
            GroupProtocol::Classic
        }
        None => GroupProtocol::Consumer {
            assignor: assignor.strip_prefix("server-").map(str::to_owned),
        },
    };

    // No request shows the first of these settings, so the story could not explain its effect.
    let mut settings = Vec::new();
    if let Some(reset) = command.keys.get("reset") {
        settings.push(format!("auto.offset.reset={reset}"));
    }
    if let Some(isolation) = command.keys.get("isolation") {
        settings.push(format!("isolation.level=read_{isolation}"));
    }

    let topics = command.words[1..].to_vec();
    applications::start(cluster, name, Role::Member, |context, orders| async move {
        if !settings.is_empty() {
            context.tell(&format!("starts with {}", settings.join(" and ")));
        }
        let consumer = Consumer::with_protocol(&context.client, config, protocol);
        run_member(&context, consumer, &group, topics, orders).await;
    })?;
    Ok(String::new())
}

/// Reads until the member leaves, and keeps what happens for the next `poll`.
async fn run_member(
    context: &Context,
    mut consumer: Consumer,
    group: &str,
    topics: Vec<String>,
    mut orders: Orders,
) {
    let mut unprocessed = Vec::new();
    let mut lines = Vec::new();
    if let Err(error) = consumer.subscribe(&topics) {
        lines.push(failed(&error));
    }

    let mut is_reading = lines.is_empty();
    loop {
        let order = select! {
            order = orders.recv() => order,
            event = consumer.next_event(), if is_reading => {
                match event {
                    Ok(event) => {
                        lines.extend(event_lines(&event));
                        if let ConsumerEvent::Records(batch) = &event {
                            let mut history = context.history.lock();
                            unprocessed.extend(history.add_read(&context.name, batch));
                        }
                    }
                    Err(error) => {
                        is_reading = error.is_retriable();
                        lines.push(failed(&error));
                    }
                }
                continue;
            }
        };
        let Some(order) = order else {
            return;
        };

        match order.command.verb.as_str() {
            "poll" => order.answer(std::mem::take(&mut lines).join("\n")),
            "process" => order.answer(process(context, group, std::mem::take(&mut unprocessed))),
            "commit" => match consumer.commit().await {
                Ok(()) => order.answer("committed"),
                Err(error) => order.answer(failed(&error)),
            },
            _ => {
                return match consumer.close().await {
                    Ok(()) => order.answer("left"),
                    Err(error) => order.answer(failed(&error)),
                };
            }
        }
    }
}

/// Does the work that `records` stand for, which nothing can take back.
fn process(context: &Context, group: &str, records: Vec<Received>) -> String {
    if records.is_empty() {
        return "nothing to process".to_owned();
    }

    let mut lines = Vec::new();
    for record in &records {
        context.tell(&format!("processes {}", quoted(&record.value)));
        lines.push(format!("processed {}", short(&record.value)));
    }
    context.history.lock().add_processed(group, records);
    lines.join("\n")
}

fn event_lines(event: &ConsumerEvent) -> Vec<String> {
    let (what, partitions) = match event {
        ConsumerEvent::Records(batch) => return record_lines(batch),
        ConsumerEvent::Assigned(partitions) => ("is assigned", partitions),
        ConsumerEvent::Revoked(partitions) => ("gives up", partitions),
        ConsumerEvent::Lost(partitions) => ("has lost", partitions),
    };

    if partitions.is_empty() {
        return Vec::new();
    }
    vec![format!("{what} {}", listed(partitions))]
}

/// Partitions in their order, with commas between them.
pub(super) fn listed<'p>(partitions: impl IntoIterator<Item = &'p TopicPartition>) -> String {
    let mut partitions = Vec::from_iter(partitions);
    partitions.sort();
    let names: Vec<String> = partitions.iter().map(ToString::to_string).collect();
    names.join(", ")
}

pub(super) async fn poll(cluster: &mut ScenarioCluster, command: &Command) -> Output {
    cluster.world.sleep(command.span("for", POLL_TIME)).await;

    let mut lines = Vec::new();
    for name in &command.words {
        let news = applications::order_of(cluster, name, command).await?;
        if news.is_empty() {
            lines.push(format!("{name}: nothing new"));
        }
        lines.extend(news.lines().map(|line| format!("{name}: {line}")));
    }
    Ok(lines.join("\n"))
}

/// The state of a group, its members' partitions, and its committed offsets.
pub(super) async fn show(cluster: &mut ScenarioCluster, command: &Command) -> Output {
    let groups = [command.word(1).to_owned()];
    let call = async move |client: Client| {
        let described = client.describe_groups(&groups).await?.pop_first();
        let committed = client.committed_offsets(&groups).await?.pop_first();
        let Some(((_, group), (_, committed))) = described.zip(committed) else {
            return Ok("no answer".to_owned());
        };
        let (mut group, committed) = (group?, committed?);

        let mut lines = vec![format!("{}, {} protocol", group.state, group.group_type)];
        group.members.sort_by(|a, b| a.client_id.cmp(&b.client_id));
        for member in &group.members {
            let partitions = listed(member.assignment.iter().flatten());
            let partitions = if partitions.is_empty() {
                "nothing"
            } else {
                &partitions
            };
            lines.push(format!("{} has {partitions}", member.client_id));
        }
        for (partition, committed) in &committed {
            lines.push(format!("{partition} is committed at {}", committed.offset));
        }
        Ok(lines.join("\n"))
    };
    ask(cluster, command, call).await
}
