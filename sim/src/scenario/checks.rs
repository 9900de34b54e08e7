//! The guarantees that a scenario can expect of a topic, whatever its settings promise.
//!
//! The oracles of plans judge numbered records, and excuse what the settings allow. These checks
//! excuse nothing, and know a record by its value, as the author does: a value that an application
//! sends twice is a duplicate. A check that finds nothing to judge fails, so that a misspelt name
//! does not pass.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_types::{Offset, TopicPartition};

use super::cluster::{Failed, PartitionState, ScenarioCluster};
use super::history::{History, Sent};
use super::records::quoted;
use super::stored::{Fate, LoggedRecord, logged_records};
use super::words::Command;

/// How long `expect progress` waits by default, and how often it looks.
const PROGRESS_TIME: Duration = Duration::from_secs(10);
const PROGRESS_INTERVAL: Duration = Duration::from_millis(100);

/// A guarantee for the records of a topic.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Check {
    NoLoss,
    NoDuplicates,
    InOrder,
    AtLeastOnce,
    ExactlyOnce,
    NoAbortedReads,
    Progress,
}

impl Check {
    /// The check that `command` asks for, if it is such an `expect`.
    pub(crate) fn of(command: &Command) -> Option<Check> {
        if command.verb != "expect" {
            return None;
        }

        Some(match command.word(0) {
            "no-loss" => Check::NoLoss,
            "no-duplicates" => Check::NoDuplicates,
            "in-order" => Check::InOrder,
            "at-least-once" => Check::AtLeastOnce,
            "exactly-once" => Check::ExactlyOnce,
            "no-aborted-reads" => Check::NoAbortedReads,
            "progress" => Check::Progress,
            _ => return None,
        })
    }

    /// Whether the check has a use for `key=`.
    pub(super) fn takes(self, key: &str) -> bool {
        match key {
            "group" => self.needs_group() || self == Check::InOrder,
            "within" => self == Check::Progress,
            _ => false,
        }
    }

    pub(super) fn needs_group(self) -> bool {
        matches!(self, Check::AtLeastOnce | Check::ExactlyOnce)
    }
}

type Verdict = Result<(), Failed>;

pub(super) async fn expect(cluster: &ScenarioCluster, check: Check, command: &Command) -> Verdict {
    let topic = command.word(1);
    let group = command.get("group", String::new());
    let history = cluster.history.lock().of_topic(topic);
    if history.partitions.is_empty() {
        return Err(Failed(format!("no record was sent to {topic}")));
    }

    match check {
        Check::NoLoss => no_loss(&history, &read_logs(cluster, &history).await?),
        Check::NoDuplicates => no_duplicates(&read_logs(cluster, &history).await?),
        Check::InOrder if group.is_empty() => {
            stored_in_order(&history, &read_logs(cluster, &history).await?)
        }
        Check::InOrder => processed_in_order(&history, &group),
        Check::AtLeastOnce => at_least_once(&history, &group),
        Check::ExactlyOnce => {
            at_least_once(&history, &group)?;
            at_most_once(&history, &group)
        }
        Check::NoAbortedReads => no_aborted_reads(&history, &read_logs(cluster, &history).await?),
        Check::Progress => {
            let patience = command.span("within", PROGRESS_TIME);
            await_progress(cluster, &history, patience).await
        }
    }
}

/// A partition as its leader has it.
struct Log {
    state: PartitionState,
    records: Vec<LoggedRecord>,
    /// Whether the leader answers nobody.
    is_frozen: bool,
}

impl Log {
    fn committed(&self) -> impl Iterator<Item = &LoggedRecord> {
        let records = self.records.iter();
        records.filter(|record| record.fate == Fate::Committed)
    }

    fn has_deleted(&self, offset: Option<Offset>) -> bool {
        offset.is_some_and(|offset| offset < self.state.log_start)
    }

    /// The record with `value`, at `offset` if that is known.
    fn find(&self, value: &str, offset: Option<Offset>) -> Option<&LoggedRecord> {
        let mut with_value = self.records.iter().filter(|record| record.value == value);
        with_value.find(|record| offset.is_none_or(|offset| offset == record.offset))
    }
}

type Logs = BTreeMap<TopicPartition, Log>;

/// Reads the files of the leaders. A client's fetch would take time, and meet the scenario's faults.
async fn read_logs(cluster: &ScenarioCluster, history: &History) -> Result<Logs, Failed> {
    let mut logs = Logs::new();
    for partition in &history.partitions {
        let Some(leader) = cluster.leader(partition).await else {
            return Err(Failed(format!("{partition} has no leader")));
        };
        let state = leader.partition_state(partition).await.map_err(Failed)?;
        let mut records = logged_records(&leader.member, partition);
        records.retain(|record| record.offset >= state.log_start);

        // A coordinator answers a commit before it writes the markers.
        for record in &mut records {
            let is_record = |sent: &Sent| {
                sent.value == record.value
                    && sent.delivered().is_some_and(|delivered| {
                        delivered.partition == *partition && delivered.offset == Some(record.offset)
                    })
            };
            if record.fate == Fate::Open && history.sent.iter().any(is_record) {
                record.fate = Fate::Committed;
            }
        }
        let is_frozen = leader.member.node.is_silent();
        logs.insert(
            partition.clone(),
            Log {
                state,
                records,
                is_frozen,
            },
        );
    }
    Ok(logs)
}

/// The records that their producers count as delivered, each with its offset if that is known.
fn acknowledged(history: &History) -> Result<Vec<(&Sent, Option<Offset>)>, Failed> {
    let mut records = Vec::new();
    for sent in &history.sent {
        records.extend(sent.delivered().map(|delivered| (sent, delivered.offset)));
    }

    if records.is_empty() {
        return Err(Failed("no record was acknowledged".to_owned()));
    }
    Ok(records)
}

/// How a sentence about a delivered record begins.
fn was_acknowledged(sent: &Sent, offset: Option<Offset>) -> String {
    let value = quoted(&sent.value);
    let partition = &sent.partition;
    match offset {
        Some(offset) => format!("{value} was acknowledged at offset {offset} of {partition}"),
        None => format!("{value} was sent to {partition}"),
    }
}

fn no_loss(history: &History, logs: &Logs) -> Verdict {
    let mut records = acknowledged(history)?;
    records.retain(|(sent, offset)| !logs[&sent.partition].has_deleted(*offset));
    if records.is_empty() {
        return Err(Failed(
            "every acknowledged record is below the log start".to_owned(),
        ));
    }

    for (sent, offset) in records {
        let found = logs[&sent.partition].find(&sent.value, offset);
        if found.is_none_or(|record| record.fate != Fate::Committed) {
            let beginning = was_acknowledged(sent, offset);
            return Err(Failed(format!("{beginning}, and is gone")));
        }
    }
    Ok(())
}

fn no_duplicates(logs: &Logs) -> Verdict {
    let mut places = BTreeMap::new();
    for (partition, log) in logs {
        for LoggedRecord { offset, value, .. } in log.committed() {
            let Some((other, first)) = places.insert(value, (partition, offset)) else {
                continue;
            };

            let value = quoted(value);
            return Err(Failed(if other == partition {
                format!("{value} is in {partition} twice, at offsets {first} and {offset}")
            } else {
                format!("{value} is at offset {first} of {other}, and at {offset} of {partition}")
            }));
        }
    }

    if places.is_empty() {
        return Err(Failed("the topic has no committed record".to_owned()));
    }
    Ok(())
}

fn stored_in_order(history: &History, logs: &Logs) -> Verdict {
    if logs.values().all(|log| log.committed().next().is_none()) {
        return Err(Failed("the topic has no committed record".to_owned()));
    }

    for (partition, log) in logs {
        let sent = history.sent.iter();
        let sent = sent.filter(|sent| sent.partition == *partition);
        let values = Vec::from_iter(log.committed().map(|record| record.value.as_str()));
        if let Some(beginning) = overtaken(sent, &values) {
            return Err(Failed(format!(
                "{beginning}, but {partition} has them the other way round"
            )));
        }
    }
    Ok(())
}

fn processed_in_order(history: &History, group: &str) -> Verdict {
    let processed = history.processed_by(group);
    if processed.is_empty() {
        return Err(Failed(format!("group {group} has processed no record")));
    }

    let values = Vec::from_iter(processed.iter().map(|record| record.value.as_str()));
    match overtaken(history.sent.iter(), &values) {
        Some(beginning) => Err(Failed(format!(
            "{beginning}, but group {group} has processed them the other way round"
        ))),
        None => Ok(()),
    }
}

/// Names two records of one client that `values` has in another order than that of sending. Only
/// the first of equal values counts, since duplicates have their own check.
fn overtaken<'h>(sent: impl Iterator<Item = &'h Sent>, values: &[&str]) -> Option<String> {
    let mut seen = Vec::new();
    let mut last_of_client = BTreeMap::new();
    for Sent { client, value, .. } in sent {
        let Some(position) = values.iter().position(|known| known == value) else {
            continue;
        };
        if seen.contains(&position) {
            continue;
        }
        seen.push(position);

        if let Some(last) = last_of_client.insert(client, position)
            && position < last
        {
            let earlier = quoted(values[last]);
            return Some(format!("{client} sent {earlier} before {}", quoted(value)));
        }
    }
    None
}

fn at_least_once(history: &History, group: &str) -> Verdict {
    let processed = history.processed_by(group);
    for (sent, offset) in acknowledged(history)? {
        if !processed.iter().any(|record| record.value == sent.value) {
            let beginning = was_acknowledged(sent, offset);
            return Err(Failed(format!(
                "{beginning}, and nobody in group {group} has processed it"
            )));
        }
    }
    Ok(())
}

fn at_most_once(history: &History, group: &str) -> Verdict {
    let mut processors = BTreeMap::new();
    for record in history.processed_by(group) {
        if let Some(first) = processors.insert(&record.value, &record.client) {
            let value = quoted(&record.value);
            let second = &record.client;
            return Err(Failed(format!(
                "{value} was processed by {first}, and again by {second}"
            )));
        }
    }
    Ok(())
}

fn no_aborted_reads(history: &History, logs: &Logs) -> Verdict {
    if history.read.is_empty() {
        return Err(Failed("nobody has read a record".to_owned()));
    }

    for read in &history.read {
        let log = logs.get(&read.partition);
        let found = log.and_then(|log| log.find(&read.value, Some(read.offset)));
        let state = match found.map(|record| record.fate) {
            Some(Fate::Aborted) => "was aborted",
            Some(Fate::Open) => "is still open",
            Some(Fate::Committed) => continue,
            // The record has left the log. That of a transaction counts as sent only from its commit on.
            None if history.sent.iter().any(|sent| sent.value == read.value) => continue,
            None => "has not committed",
        };
        let value = quoted(&read.value);
        return Err(Failed(format!(
            "{} has read {value}, whose transaction {state}",
            read.client
        )));
    }
    Ok(())
}

async fn await_progress(
    cluster: &ScenarioCluster,
    history: &History,
    patience: Duration,
) -> Verdict {
    if history.sent.is_empty() {
        return Err(Failed("no transaction has committed".to_owned()));
    }

    let deadline = cluster.world.now() + patience;
    loop {
        let logs = read_logs(cluster, history).await;
        let verdict = logs.and_then(|logs| progress(history, &logs));
        if verdict.is_ok() || cluster.world.now() >= deadline {
            return verdict;
        }
        cluster.world.sleep(PROGRESS_INTERVAL).await;
    }
}

/// Every value that was sent is acknowledged, and lies where any consumer may read.
fn progress(history: &History, logs: &Logs) -> Verdict {
    for sent in &history.sent {
        // The application may have sent a failed record again.
        let attempts = history.sent.iter();
        let mut attempts = attempts.filter(|attempt| attempt.value == sent.value);
        let Some(delivered) = attempts.find_map(Sent::delivered) else {
            let value = quoted(&sent.value);
            return Err(Failed(format!(
                "{value} was sent to {}, and is not acknowledged",
                sent.partition
            )));
        };

        let log = &logs[&delivered.partition];
        if log.is_frozen {
            return Err(Failed(format!(
                "the leader of {} is paused",
                delivered.partition
            )));
        }
        if log.has_deleted(delivered.offset) {
            continue;
        }
        let Some(&LoggedRecord { offset, .. }) = log.find(&sent.value, delivered.offset) else {
            let beginning = was_acknowledged(sent, delivered.offset);
            return Err(Failed(format!("{beginning}, and is gone")));
        };

        let state = &log.state;
        let obstacle = if offset >= state.high_watermark {
            "the high watermark has not passed it"
        } else if offset >= state.last_stable {
            "an open transaction hides it from readers with read_committed"
        } else {
            continue;
        };
        let beginning = was_acknowledged(sent, Some(offset));
        return Err(Failed(format!("{beginning}, but {obstacle}")));
    }

    let mut records = logs.values().flat_map(|log| &log.records);
    if let Some(open) = records.find(|record| record.fate == Fate::Open) {
        return Err(Failed(format!(
            "the transaction of {} is still open",
            quoted(&open.value)
        )));
    }
    Ok(())
}
