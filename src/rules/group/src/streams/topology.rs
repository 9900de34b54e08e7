//! The topology of an application: its subtopologies and the topics between them.

use std::collections::{BTreeMap, BTreeSet};

use milena_types::internal_topics::{CLUSTER_METADATA, is_internal};
use milena_types::{ErrorCode, TopicName};
use milena_wire::messages::streams_group_heartbeat_request as request;
use milena_wire::messages::streams_group_topology_value::{
    CopartitionGroup, StreamsGroupTopologyValue, Subtopology, TopicConfig, TopicInfo,
};
use milena_wire::{Str, encode};

use super::Refusal;
use crate::Cluster;
use crate::text::Quoted;

/// The largest record of a topology. It must fit into a batch.
const TOPOLOGY_BYTES_MAX: usize = 512 * 1024;
/// The longest id of a subtopology, which the records of every member repeat. Kafka Streams uses
/// numbers.
pub(super) const SUBTOPOLOGY_ID_MAX: usize = 100;

/// The number of partitions of some topics.
pub(super) type Counts = BTreeMap<Str, i32>;

/// A topology.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct Topology {
    /// The subtopologies are in the order of their numbers, so upstream ones usually come first.
    pub value: StreamsGroupTopologyValue,
    /// The subtopology that reads each source or repartition topic.
    pub readers: BTreeMap<Str, Str>,
    /// Why no cluster could run the topology.
    flaw: Option<String>,
}

impl Topology {
    pub(super) fn new(mut value: StreamsGroupTopologyValue) -> Topology {
        value.subtopologies.sort_by_cached_key(|subtopology| {
            let id = &subtopology.subtopology_id;
            (id.len(), id.clone())
        });

        let mut readers = BTreeMap::new();
        for subtopology in &value.subtopologies {
            for name in inputs(subtopology) {
                readers.insert(name.clone(), subtopology.subtopology_id.clone());
            }
        }

        let mut topology = Topology {
            value,
            readers,
            flaw: None,
        };
        topology.flaw = topology.find_flaw();
        topology
    }

    fn find_flaw(&self) -> Option<String> {
        for subtopology in self.subtopologies() {
            if inputs(subtopology).next().is_none() {
                let id = Quoted(&subtopology.subtopology_id);
                return Some(format!("Subtopology {id} reads no topic."));
            }
        }
        self.repartition_counts(|_| 1).err()
    }

    /// Refuses a topology that no cluster could run, once its source topics exist.
    pub(crate) fn check_runnable(&self, cluster: &dyn Cluster) -> Result<(), Refusal> {
        match &self.flaw {
            Some(flaw) if self.missing_sources(cluster).is_empty() => {
                Err((ErrorCode::StreamsInvalidTopology, flaw.clone()))
            }
            _ => Ok(()),
        }
    }

    pub(super) fn missing_sources(&self, cluster: &dyn Cluster) -> BTreeSet<&Str> {
        let subtopologies = self.subtopologies().iter();
        let sources = subtopologies.flat_map(|subtopology| &subtopology.source_topics);
        sources
            .filter(|name| cluster.topic(name).is_none())
            .collect()
    }

    /// The topology in a request, or why it is malformed.
    pub(super) fn from_request(sent: &request::Topology) -> Result<Topology, String> {
        let subtopologies = sent
            .subtopologies
            .iter()
            .map(subtopology_from_request)
            .collect();
        let value = StreamsGroupTopologyValue {
            epoch: sent.epoch,
            subtopologies,
            ..Default::default()
        };
        if !encode(&value, 0).is_ok_and(|bytes| bytes.len() <= TOPOLOGY_BYTES_MAX) {
            return Err(format!(
                "The topology is larger than {TOPOLOGY_BYTES_MAX} bytes."
            ));
        }
        if value.epoch < 0 {
            return Err(format!("The topology epoch {} is negative.", value.epoch));
        }

        let topology = Topology::new(value);
        let mut ids = BTreeSet::new();
        for subtopology in topology.subtopologies() {
            let id = Quoted(&subtopology.subtopology_id);
            check(subtopology).map_err(|problem| format!("Subtopology {id} {problem}."))?;
            if !ids.insert(&subtopology.subtopology_id) {
                return Err(format!("Subtopology {id} occurs twice."));
            }
        }

        Ok(topology)
    }

    pub(super) fn epoch(&self) -> i32 {
        self.value.epoch
    }

    pub(super) fn subtopologies(&self) -> &[Subtopology] {
        &self.value.subtopologies
    }

    /// The repartition and changelog topics.
    pub(super) fn internal_topics(&self) -> impl Iterator<Item = &TopicInfo> {
        self.subtopologies().iter().flat_map(|subtopology| {
            subtopology
                .repartition_source_topics
                .iter()
                .chain(&subtopology.state_changelog_topics)
        })
    }

    /// The partitions of each repartition topic before joins are considered: the number that the
    /// application has set, or else that of the largest input of the subtopology that writes to it.
    ///
    /// Kafka goes through the subtopologies in rounds, and counts the inputs that are known by
    /// then. This keeps that order, so that topics from Kafka fit, but visits only subtopologies
    /// with a known input.
    pub(super) fn repartition_counts(
        &self,
        of_source: impl Fn(&Str) -> i32,
    ) -> Result<Counts, String> {
        let mut counts = Counts::new();
        let mut readers: BTreeMap<&Str, Vec<usize>> = BTreeMap::new();
        for (index, subtopology) in self.subtopologies().iter().enumerate() {
            for topic in &subtopology.repartition_source_topics {
                readers.entry(&topic.name).or_default().push(index);
                if topic.partitions > 0 {
                    counts.insert(topic.name.clone(), topic.partitions);
                }
            }
        }

        // The pending visits, as pairs of round and subtopology.
        let mut visits: BTreeSet<(usize, usize)> = (0..self.subtopologies().len())
            .map(|index| (0, index))
            .collect();
        let mut is_done = vec![false; self.subtopologies().len()];
        while let Some((round, index)) = visits.pop_first() {
            if is_done[index] {
                continue;
            }

            let subtopology = &self.subtopologies()[index];
            let known = subtopology
                .repartition_source_topics
                .iter()
                .filter_map(|topic| counts.get(&topic.name).copied());
            let sources = subtopology.source_topics.iter().map(&of_source);
            let Some(count) = sources.chain(known).max() else {
                continue;
            };

            is_done[index] = true;
            for sink in &subtopology.repartition_sink_topics {
                counts.entry(sink.clone()).or_insert(count);
                for reader in readers.remove(sink).unwrap_or_default() {
                    // A reader that this round has passed comes again in the next.
                    let next_round = if reader < index { round + 1 } else { round };
                    visits.insert((next_round, reader));
                }
            }
        }

        match readers.into_keys().find(|name| !counts.contains_key(*name)) {
            Some(name) => Err(format!(
                "No source topic leads to the repartition topic {name}."
            )),
            None => Ok(counts),
        }
    }
}

/// The topics that a subtopology reads.
pub(super) fn inputs(subtopology: &Subtopology) -> impl Iterator<Item = &Str> {
    let repartitions = subtopology
        .repartition_source_topics
        .iter()
        .map(|topic| &topic.name);
    subtopology.source_topics.iter().chain(repartitions)
}

/// The items at those of `indexes` that exist.
pub(super) fn picked<'a, T>(items: &'a [T], indexes: &'a [i16]) -> impl Iterator<Item = &'a T> {
    indexes
        .iter()
        .filter_map(|index| items.get(usize::try_from(*index).ok()?))
}

/// Fails with the rest of a sentence about `subtopology`.
fn check(subtopology: &Subtopology) -> Result<(), String> {
    if subtopology.subtopology_id.len() > SUBTOPOLOGY_ID_MAX {
        return Err(format!("has an id of more than {SUBTOPOLOGY_ID_MAX} bytes"));
    }

    let changelogs = subtopology
        .state_changelog_topics
        .iter()
        .map(|topic| &topic.name);
    let names = inputs(subtopology)
        .chain(&subtopology.repartition_sink_topics)
        .chain(changelogs);
    for name in names {
        if TopicName::new(name).is_err() {
            return Err(format!(
                "uses {}, which is not a valid topic name",
                Quoted(name)
            ));
        }
        if is_internal(name) || *name == CLUSTER_METADATA {
            return Err(format!("uses {name}, which belongs to the cluster"));
        }
    }

    for topic in &subtopology.state_changelog_topics {
        if topic.partitions != 0 {
            return Err(format!(
                "sets the partitions of the changelog topic {}, which follow from its tasks",
                topic.name
            ));
        }
    }

    for topic in &subtopology.repartition_source_topics {
        if topic.partitions < 0 {
            return Err(format!(
                "asks for {} partitions of {}",
                topic.partitions, topic.name
            ));
        }
    }

    for group in &subtopology.copartition_groups {
        let sources = &group.source_topics;
        let repartitions = &group.repartition_source_topics;
        let is_in_range = picked(&subtopology.source_topics, sources).count() == sources.len()
            && picked(&subtopology.repartition_source_topics, repartitions).count()
                == repartitions.len();
        if !is_in_range {
            return Err("has a copartition group with an index that is out of range".to_owned());
        }
    }

    Ok(())
}

fn subtopology_from_request(sent: &request::Subtopology) -> Subtopology {
    let config = |sent: &request::KeyValue| TopicConfig {
        key: sent.key.clone(),
        value: sent.value.clone(),
        ..Default::default()
    };

    let topic = |sent: &request::TopicInfo| TopicInfo {
        name: sent.name.clone(),
        partitions: sent.partitions,
        replication_factor: sent.replication_factor,
        topic_configs: sent.topic_configs.iter().map(config).collect(),
        ..Default::default()
    };

    let group = |sent: &request::CopartitionGroup| CopartitionGroup {
        source_topics: sent.source_topics.clone(),
        repartition_source_topics: sent.repartition_source_topics.clone(),
        ..Default::default()
    };

    Subtopology {
        subtopology_id: sent.subtopology_id.clone(),
        source_topics: sent.source_topics.clone(),
        state_changelog_topics: sent.state_changelog_topics.iter().map(topic).collect(),
        repartition_sink_topics: sent.repartition_sink_topics.clone(),
        repartition_source_topics: sent.repartition_source_topics.iter().map(topic).collect(),
        copartition_groups: sent.copartition_groups.iter().map(group).collect(),
        ..Default::default()
    }
}
