//! Where the replicas of some partitions are, or should be, and the file that says so.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use milena_broker_admin::moves::all_partitions;
use milena_client::Client;
use milena_text::json::Json;
use milena_types::{ErrorCode, NodeId, TopicName, TopicPartition};
use serde::Deserialize;

use crate::command::kafka::failure::{Failure, Outcome};
use crate::command::kafka::java::{join, number, object};
use crate::command::kafka::json_file::repeated;

/// Leaves the choice of the log directory to the broker.
const ANY: &str = "any";

#[derive(Default)]
pub struct Assignment {
    pub replicas: BTreeMap<TopicPartition, Vec<NodeId>>,
    pub directories: BTreeMap<Replica, String>,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Replica {
    pub broker: NodeId,
    pub partition: TopicPartition,
}

#[derive(Deserialize)]
pub struct Entry {
    replicas: Vec<i32>,
    log_dirs: Option<Vec<String>>,
}

impl Assignment {
    pub fn new(entries: Vec<(TopicPartition, Entry)>) -> Outcome<Assignment> {
        let mut assignment = Assignment::default();
        for (partition, entry) in entries {
            let brokers = Vec::from_iter(entry.replicas.into_iter().map(NodeId));
            if let Some(paths) = &entry.log_dirs
                && paths.len() != brokers.len()
            {
                let problem = format!(
                    "Size of replicas list [{}] is different from size of log dirs list [{}] for \
                     partition {partition}",
                    join(&brokers, ", "),
                    join(paths, ", ")
                );
                return Err(problem.into());
            }

            for (&broker, path) in brokers.iter().zip(entry.log_dirs.unwrap_or_default()) {
                if path != ANY {
                    let partition = partition.clone();
                    assignment
                        .directories
                        .insert(Replica { broker, partition }, path);
                }
            }
            assignment.replicas.insert(partition, brokers);
        }
        Ok(assignment)
    }

    /// The present replicas of `topics`, without their directories.
    pub async fn of_topics(client: &Client, topics: BTreeSet<&TopicName>) -> Outcome<Assignment> {
        let mut assignment = Assignment::default();
        for topic in topics {
            let unknown = ErrorCode::UnknownTopicOrPartition;
            let cluster = match client.describe_topics(std::slice::from_ref(topic)).await {
                Err(error) if error.code() == Some(unknown) => {
                    return Err(Failure::refused(
                        unknown,
                        Some(format!("Topic {topic} not found.")),
                    ));
                }
                described => described?,
            };

            for (partition, info) in all_partitions(&cluster) {
                assignment.replicas.insert(partition, info.replicas.clone());
            }
        }
        Ok(assignment)
    }

    /// Fails if no cluster could have this assignment.
    pub fn check(&self) -> Outcome {
        if self.replicas.is_empty() {
            return Err("Partition reassignment list cannot be empty".into());
        }
        for (partition, brokers) in &self.replicas {
            if brokers.is_empty() {
                return Err("Partition replica list cannot be empty".into());
            }
            if let Some(twice) = repeated(brokers) {
                let problem = format!(
                    "Partition replica lists may not contain duplicate entries: {partition} \
                     contains multiple entries for {twice}"
                );
                return Err(problem.into());
            }
        }
        Ok(())
    }

    pub fn topics(&self) -> BTreeSet<&TopicName> {
        self.replicas
            .keys()
            .map(|partition| &partition.topic)
            .collect()
    }

    pub fn brokers(&self) -> BTreeSet<NodeId> {
        self.replicas.values().flatten().copied().collect()
    }

    pub fn brokers_with_directories(&self) -> BTreeSet<NodeId> {
        self.directories
            .keys()
            .map(|replica| replica.broker)
            .collect()
    }

    pub fn to_json(&self) -> Json<'static> {
        let mut entries = Vec::new();
        for (partition, brokers) in &self.replicas {
            let paths = brokers.iter().map(|&broker| {
                let partition = partition.clone();
                let path = self.directories.get(&Replica { broker, partition });
                Json::from(path.map_or(ANY, String::as_str))
            });
            entries.push(object([
                ("topic", partition.topic.as_str().into()),
                ("partition", number(partition.partition)),
                (
                    "replicas",
                    Json::Array(brokers.iter().map(number).collect()),
                ),
                ("log_dirs", Json::Array(paths.collect())),
            ]));
        }
        object([("version", number(1)), ("partitions", Json::Array(entries))])
    }
}

impl fmt::Display for Replica {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.partition, self.broker)
    }
}
