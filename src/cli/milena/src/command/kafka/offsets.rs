//! `kafka-get-offsets`.

use std::collections::BTreeSet;
use std::ops::Range;

use clap::Args;
use milena_client::OffsetSpec;
use milena_runtime::Runtime;
use milena_terminal::output;
use milena_types::{Isolation, Timestamp, TopicPartition};

use super::failure::Outcome;
use super::java::TopicPattern;
use super::session::{Brokers, PATIENCE};

/// The timestamps with a meaning of their own in ListOffsets.
const NAMED_TIMES: [(&str, i64); 6] = [
    ("latest", -1),
    ("earliest", -2),
    ("max-timestamp", -3),
    ("earliest-local", -4),
    ("latest-tiered", -5),
    ("earliest-pending-upload", -6),
];

/// Prints offsets as TOPIC:PARTITION:OFFSET.
#[derive(Args)]
pub struct GetOffsets {
    #[command(flatten)]
    brokers: Brokers,
    /// The topics [default: all]
    #[arg(long, value_name = "PATTERN")]
    topic: Option<String>,
    /// The partitions, separated by commas [default: all]
    #[arg(long, value_delimiter = ',')]
    partitions: Vec<i32>,
    /// Topics with partitions, such as a:0,b.*:1-3,c; a range excludes its end
    #[arg(long, value_delimiter = ',', conflicts_with_all = ["topic", "partitions"])]
    topic_partitions: Vec<String>,
    /// A timestamp, or latest, earliest, max-timestamp, earliest-local, latest-tiered or
    /// earliest-pending-upload
    #[arg(long, default_value = "latest", value_parser = parse_time)]
    time: Timestamp,
    /// Leave out internal topics
    #[arg(long)]
    exclude_internal_topics: bool,
}

pub async fn run(runtime: &Runtime, options: GetOffsets) -> Outcome {
    let mut rules = Vec::new();
    for rule in &options.topic_partitions {
        let (topics, range) = rule.split_once(':').unwrap_or((rule, ""));
        let range = parse_range(range).ok_or_else(|| format!("{rule} names no partitions"))?;
        let topics = Some(topics).filter(|text| !text.is_empty());
        rules.push((TopicPattern::new(topics)?, range));
    }
    if rules.is_empty() {
        rules.push((TopicPattern::new(options.topic.as_deref())?, 0..i32::MAX));
    }
    let is_listed = |index| options.partitions.is_empty() || options.partitions.contains(&index);

    let client = options.brokers.connect(runtime, PATIENCE).await?.client;
    let mut topics = client.list_topics().await?.topics;
    topics.retain(|_, info| !(info.is_internal && options.exclude_internal_topics));

    let mut selected = BTreeSet::new();
    for (topic, info) in &topics {
        for (pattern, range) in &rules {
            if !pattern.matches(topic.as_str())? {
                continue;
            }
            for &partition in info.partitions.keys() {
                if range.contains(&partition.get()) && is_listed(partition.get()) {
                    let topic = topic.clone();
                    selected.insert(TopicPartition { topic, partition });
                }
            }
        }
    }
    if selected.is_empty() {
        return Err("Could not match any topic-partitions with the specified filters".into());
    }

    let time = OffsetSpec::At(options.time);
    let offsets = client.partition_offsets(&selected, time, Isolation::ReadUncommitted);
    let mut offsets = Vec::from_iter(offsets.await?);
    // As text, so partition 10 comes before 2.
    offsets.sort_by_cached_key(|(partition, _)| partition.to_string());

    for (TopicPartition { topic, partition }, found) in offsets {
        match found {
            Ok(found) if found.offset.get() < 0 => {}
            Ok(found) => {
                output::line(format_args!("{topic}:{partition}:{}", found.offset));
            }
            Err(error) => output::progress(format_args!("skipped {topic}-{partition}: {error}")),
        }
    }
    Ok(())
}

fn parse_time(text: &str) -> Result<Timestamp, &'static str> {
    let named = NAMED_TIMES.iter().find(|(name, _)| *name == text);
    let time = named.map(|(_, time)| *time).or_else(|| text.parse().ok());
    time.map(Timestamp)
        .ok_or("expected a timestamp, or a name such as earliest")
}

/// `3`, `1-3`, `1-`, `-3` or nothing.
fn parse_range(text: &str) -> Option<Range<i32>> {
    let bound = |text: &str, open: i32| match text {
        "" => Some(open),
        _ => text.parse().ok(),
    };
    match text.split_once('-') {
        Some((start, end)) => Some(bound(start, 0)?..bound(end, i32::MAX)?),
        None => Some(bound(text, 0)?..bound(text, i32::MAX)?.saturating_add(1)),
    }
}
