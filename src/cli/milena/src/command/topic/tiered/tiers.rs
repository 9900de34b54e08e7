//! The part of `milena topic describe` that shows what lies in the store, and what on disk.

use std::collections::{BTreeMap, BTreeSet};

use milena_admin::tiering::{EARLIEST_LOCAL, LATEST_TIERED, tiered_topics};
use milena_backup::catalogues;
use milena_client::{Client, Cluster, Isolation, OffsetSpec};
use milena_terminal::output;
use milena_tiering::{Catalogue, Record};
use milena_types::{TopicIdPartition, TopicName, TopicPartition};
use serde_json::{Value, json};

/// The fields of a partition in JSON, and their headings in the table.
const COLUMNS: [(&str, &str); 6] = [
    ("start", "START"),
    ("last_tiered", "LAST TIERED"),
    ("local_start", "LOCAL START"),
    ("end", "END"),
    ("remote_segments", "REMOTE SEGMENTS"),
    ("remote_bytes", "REMOTE BYTES"),
];

/// The figures of the tiered partitions. One that could not be found out is missing.
#[derive(Default)]
pub struct Tiers {
    figures: BTreeMap<TopicPartition, BTreeMap<&'static str, i64>>,
}

impl Tiers {
    /// Looks at those topics of `cluster` that are tiered. Failures are warnings, since the rest of
    /// the description is most needed when something is broken.
    pub async fn look(client: &Client, cluster: &Cluster) -> Tiers {
        let partitions = tiered_partitions(client, cluster).await;
        let mut tiers = Tiers::default();
        if partitions.is_empty() {
            return tiers;
        }

        for partition in partitions.keys() {
            tiers.figures.insert(partition.clone(), BTreeMap::new());
        }
        tiers.add_offsets(client).await;
        tiers.add_sizes(client, &partitions).await;
        tiers
    }

    /// The figures of `partition`, if it is tiered.
    pub fn json(&self, partition: &TopicPartition) -> Option<Value> {
        let figures = self.figures.get(partition)?;
        let fields = COLUMNS.map(|(name, _)| (name, json!(figures.get(name))));
        Some(Value::from_iter(fields))
    }

    /// Prints a table, if a partition is tiered.
    pub fn print(&self) {
        if self.figures.is_empty() {
            return;
        }

        let mut heading = vec!["TOPIC", "PARTITION"];
        heading.extend(COLUMNS.map(|(_, heading)| heading));

        let mut rows = Vec::new();
        for (partition, figures) in &self.figures {
            let mut row = vec![partition.topic.to_string(), partition.partition.to_string()];
            for (name, _) in COLUMNS {
                row.push(figures.get(name).map_or("-".to_owned(), i64::to_string));
            }
            rows.push(row);
        }

        output::line("");
        output::table(&heading, &rows);
    }

    async fn add_offsets(&mut self, client: &Client) {
        let partitions: BTreeSet<TopicPartition> = self.figures.keys().cloned().collect();
        let questions = [
            ("start", OffsetSpec::Earliest),
            ("last_tiered", LATEST_TIERED),
            ("local_start", EARLIEST_LOCAL),
            ("end", OffsetSpec::Latest),
        ];

        let mut first_error = None;
        for (name, spec) in questions {
            let asked = client.partition_offsets(&partitions, spec, Isolation::ReadUncommitted);
            let answers = asked.await.unwrap_or_else(|error| {
                first_error.get_or_insert(error);
                BTreeMap::new()
            });

            for (partition, answer) in answers {
                match answer {
                    Ok(found) if found.offset.get() >= 0 => {
                        self.set(partition, name, found.offset.get());
                    }
                    // Nothing is tiered yet.
                    Ok(_) => {}
                    Err(error) => {
                        first_error.get_or_insert(error);
                    }
                }
            }
        }

        if let Some(error) = first_error {
            output::problem(format_args!("warning: offsets are missing: {error}"));
        }
    }

    async fn add_sizes(
        &mut self,
        client: &Client,
        partitions: &BTreeMap<TopicPartition, TopicIdPartition>,
    ) {
        let ids: Vec<TopicIdPartition> = partitions.values().copied().collect();
        let mut known = BTreeMap::from_iter(ids.iter().map(|id| (*id, Catalogue::default())));
        let mut apply = |record: Record| {
            if let Some(catalogue) = known.get_mut(&record.id().topic_partition()) {
                catalogue.apply(record);
            }
        };
        if let Err(problem) = catalogues::replay(client, Some(&ids), &mut apply).await {
            output::problem(format_args!("warning: remote sizes are missing: {problem}"));
            return;
        }

        for (partition, id) in partitions {
            let sizes = || known[id].finished().map(|segment| i64::from(segment.size));
            self.set(partition.clone(), "remote_segments", sizes().count() as i64);
            self.set(partition.clone(), "remote_bytes", sizes().sum());
        }
    }

    fn set(&mut self, partition: TopicPartition, name: &'static str, figure: i64) {
        let figures = self.figures.entry(partition).or_default();
        figures.insert(name, figure);
    }
}

/// None if the user may describe the topics but not their settings.
async fn tiered_partitions(
    client: &Client,
    cluster: &Cluster,
) -> BTreeMap<TopicPartition, TopicIdPartition> {
    let names: Vec<TopicName> = cluster.topics.keys().cloned().collect();
    let tiered = tiered_topics(client, &names).await.unwrap_or_default();

    let mut partitions = BTreeMap::new();
    for (topic, info) in &cluster.topics {
        if !tiered.contains(topic) {
            continue;
        }

        for &partition in info.partitions.keys() {
            let name = TopicPartition {
                topic: topic.clone(),
                partition,
            };
            let id = TopicIdPartition {
                topic_id: info.id,
                partition,
            };
            partitions.insert(name, id);
        }
    }
    partitions
}
