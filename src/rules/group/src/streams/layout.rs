//! A topology on the topics of a cluster: the partitions of its internal topics, and its tasks.

use std::collections::{BTreeMap, BTreeSet};

use milena_wire::Str;
use milena_wire::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use milena_wire::messages::streams_group_heartbeat_response::Status;
use milena_wire::messages::streams_group_topology_value::{
    CopartitionGroup, Subtopology, TopicInfo,
};

use super::topology::{Counts, Topology, inputs, picked};
use crate::Cluster;
use crate::cluster::metadata_hash;

/// The most tasks of a group. Those of one member must fit into a batch of records.
pub(super) const TASKS_MAX: usize = 20_000;
/// The most topics that a status names.
const NAMED_MAX: usize = 3;

/// Kafka's codes for what a heartbeat reports beside the assignment.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum StatusCode {
    StaleTopology = 0,
    MissingSourceTopics = 1,
    IncorrectlyPartitionedTopics = 2,
    MissingInternalTopics = 3,
    ShutdownApplication = 4,
    AssignmentDelayed = 5,
    MissingClientTags = 6,
}

impl StatusCode {
    pub(super) fn with(self, detail: impl Into<Str>) -> Status {
        Status {
            status_code: self as i8,
            status_detail: detail.into(),
            ..Status::default()
        }
    }
}

/// The tasks of a subtopology.
#[derive(Clone, Copy, Debug)]
pub(super) struct TaskSet {
    pub count: i32,
    /// Only tasks with state have standbys.
    pub is_stateful: bool,
}

/// A topology on the topics of a cluster.
#[derive(Clone, Default, Debug)]
pub(super) struct Layout {
    /// The version of the cluster.
    pub version: i64,
    /// Changes with the topics that the topology uses.
    pub hash: i64,
    /// Why the topology cannot run yet.
    pub problem: Option<Status>,
    /// The tasks by subtopology; none while there is a problem.
    pub tasks: BTreeMap<Str, TaskSet>,
    /// The internal topics that must be created.
    pub missing: Vec<CreatableTopic>,
}

impl Layout {
    pub(super) fn new(topology: &Topology, cluster: &dyn Cluster) -> Layout {
        let internal = topology.internal_topics().map(|topic| &topic.name);
        let used: BTreeSet<&Str> = topology.readers.keys().chain(internal).collect();
        let hash = metadata_hash(cluster, used.into_iter());
        let mut layout = Layout {
            version: cluster.version(),
            hash,
            ..Layout::default()
        };
        layout.problem = layout.fill(topology, cluster).err();
        layout
    }

    /// Sets the tasks, or the missing topics. The error says why the topology cannot run yet.
    fn fill(&mut self, topology: &Topology, cluster: &dyn Cluster) -> Result<(), Status> {
        let absent = topology.missing_sources(cluster);
        if !absent.is_empty() {
            let detail = format!("Source topics {} are missing.", named(absent.into_iter()));
            return Err(StatusCode::MissingSourceTopics.with(detail));
        }

        let mispartitioned = |detail: String| StatusCode::IncorrectlyPartitionedTopics.with(detail);
        let mut sizes = Sizes {
            cluster,
            wanted: Counts::new(),
        };
        let tasks = sizes.decide(topology).map_err(mispartitioned)?;

        let mut missing = BTreeMap::new();
        for topic in topology.internal_topics() {
            let name = &topic.name;
            let wanted = sizes.wanted[&topic.name];

            match cluster.topic(name).map(|found| found.partitions) {
                None => {
                    missing.insert(name, creatable(topic, wanted));
                }
                Some(found) if found == wanted => {}
                Some(found) => {
                    return Err(mispartitioned(format!(
                        "The internal topic {name} has {found} partitions but needs {wanted}."
                    )));
                }
            }
        }

        if !missing.is_empty() {
            let detail = format!(
                "Internal topics are missing: {}",
                named(missing.keys().copied())
            );
            self.missing = missing.into_values().collect();
            return Err(StatusCode::MissingInternalTopics.with(detail));
        }

        self.tasks = tasks;
        Ok(())
    }
}

/// Decides the partitions of internal topics.
struct Sizes<'a> {
    cluster: &'a dyn Cluster,
    wanted: Counts,
}

impl Sizes<'_> {
    /// The partitions that a topic has or will have.
    fn partitions(&self, name: &Str) -> i32 {
        let found = self.cluster.topic(name).map(|topic| topic.partitions);
        found
            .or_else(|| self.wanted.get(name).copied())
            .unwrap_or(0)
    }

    /// Gives every internal topic its number, and returns the tasks.
    fn decide(&mut self, topology: &Topology) -> Result<BTreeMap<Str, TaskSet>, String> {
        self.wanted = topology.repartition_counts(|name| self.partitions(name))?;
        for subtopology in topology.subtopologies() {
            for group in &subtopology.copartition_groups {
                self.align(subtopology, group)?;
            }
        }

        let mut tasks = BTreeMap::new();
        for subtopology in topology.subtopologies() {
            let count = inputs(subtopology)
                .map(|name| self.partitions(name))
                .max()
                .unwrap_or(0);
            for changelog in &subtopology.state_changelog_topics {
                let wanted = self.wanted.entry(changelog.name.clone()).or_default();
                *wanted = count.max(*wanted);
            }

            let is_stateful = !subtopology.state_changelog_topics.is_empty();
            tasks.insert(
                subtopology.subtopology_id.clone(),
                TaskSet { count, is_stateful },
            );
        }

        let total: i64 = tasks.values().map(|set| i64::from(set.count)).sum();
        if total > TASKS_MAX as i64 {
            return Err(format!(
                "The topology has {total} tasks; the limit is {TASKS_MAX}."
            ));
        }
        Ok(tasks)
    }

    /// Topics that are joined need the same number of partitions. Repartition topics adapt unless
    /// the application has set their number.
    fn align(&mut self, subtopology: &Subtopology, group: &CopartitionGroup) -> Result<(), String> {
        let repartitions: Vec<&TopicInfo> = picked(
            &subtopology.repartition_source_topics,
            &group.repartition_source_topics,
        )
        .collect();

        let mut fixed: Vec<(&Str, i32)> = Vec::new();
        for name in picked(&subtopology.source_topics, &group.source_topics) {
            fixed.push((name, self.partitions(name)));
        }
        let source_count = fixed.first().map(|(_, count)| *count);
        for topic in repartitions.iter().filter(|topic| topic.partitions > 0) {
            if let Some(count) = source_count
                && count != topic.partitions
            {
                return Err(format!(
                    "Number of partitions [{}] of repartition topic [{}] doesn't match number of \
                     partitions [{count}] of the source topic.",
                    topic.partitions, topic.name
                ));
            }
            fixed.push((&topic.name, topic.partitions));
        }

        for pair in fixed.windows(2) {
            let (left, left_count) = pair[0];
            let (right, right_count) = pair[1];
            if left_count != right_count {
                return Err(format!(
                    "{left} and {right} are joined, \
                     but have {left_count} and {right_count} partitions."
                ));
            }
        }

        // If no topic has a fixed number, all get that of the largest.
        let count = match fixed.first() {
            Some((_, count)) => Some(*count),
            None => repartitions
                .iter()
                .map(|topic| self.partitions(&topic.name))
                .max(),
        };
        if let Some(count) = count {
            for topic in repartitions {
                self.wanted.insert(topic.name.clone(), count);
            }
        }

        Ok(())
    }
}

fn creatable(topic: &TopicInfo, num_partitions: i32) -> CreatableTopic {
    let configs = topic
        .topic_configs
        .iter()
        .map(|config| CreatableTopicConfig {
            name: config.key.clone(),
            value: Some(config.value.clone()),
            ..Default::default()
        });

    CreatableTopic {
        name: topic.name.clone(),
        num_partitions,
        // A topology asks for the default with 0, CreateTopics with -1.
        replication_factor: if topic.replication_factor == 0 {
            -1
        } else {
            topic.replication_factor
        },
        configs: configs.collect(),
        ..Default::default()
    }
}

/// The first few of `names`.
fn named<'a>(names: impl ExactSizeIterator<Item = &'a Str>) -> String {
    let more = names.len().saturating_sub(NAMED_MAX);
    let first = names
        .take(NAMED_MAX)
        .map(Str::as_str)
        .collect::<Vec<_>>()
        .join(", ");

    if more == 0 {
        first
    } else {
        format!("{first} and {more} additional topics")
    }
}
