//! The topology of an application: its subtopologies and the topics between them. The checks here
//! do not depend on the cluster.

use std::collections::{BTreeMap, BTreeSet};

use milena_types::TopicName;
use milena_types::internal_topics::{CLUSTER_METADATA, is_internal};
use milena_wire::messages::streams_group_heartbeat_request as request;
use milena_wire::messages::streams_group_topology_value::{
    CopartitionGroup, StreamsGroupTopologyValue, Subtopology, TopicConfig, TopicInfo,
};
use milena_wire::{Str, encode};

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
}

impl Topology {
    pub(super) fn new(mut value: StreamsGroupTopologyValue) -> Topology {
        value
            .subtopologies
            .sort_by_cached_key(|part| (part.subtopology_id.len(), part.subtopology_id.clone()));
        let parts = value.subtopologies.iter();
        let readers = parts
            .flat_map(|part| inputs(part).map(|name| (name.clone(), part.subtopology_id.clone())));
        Topology {
            readers: readers.collect(),
            value,
        }
    }

    /// The topology in a request, or why no cluster could run it.
    pub(super) fn from_request(sent: &request::Topology) -> Result<Topology, String> {
        let subtopologies = sent.subtopologies.iter().map(subtopology).collect();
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
        for part in topology.parts() {
            let id = Quoted(&part.subtopology_id);
            check(part).map_err(|problem| format!("Subtopology {id} {problem}."))?;
            if !ids.insert(&part.subtopology_id) {
                return Err(format!("Subtopology {id} occurs twice."));
            }
        }

        topology.repartition_counts(|_| 1)?;
        Ok(topology)
    }

    pub(super) fn epoch(&self) -> i32 {
        self.value.epoch
    }

    pub(super) fn parts(&self) -> &[Subtopology] {
        &self.value.subtopologies
    }

    /// The repartition and changelog topics.
    pub(super) fn internal_topics(&self) -> impl Iterator<Item = &TopicInfo> {
        self.parts().iter().flat_map(|part| {
            part.repartition_source_topics
                .iter()
                .chain(&part.state_changelog_topics)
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
        for (index, part) in self.parts().iter().enumerate() {
            for topic in &part.repartition_source_topics {
                readers.entry(&topic.name).or_default().push(index);
                counts
                    .extend((topic.partitions > 0).then(|| (topic.name.clone(), topic.partitions)));
            }
        }

        let mut visits: BTreeSet<(usize, usize)> =
            (0..self.parts().len()).map(|index| (0, index)).collect();
        let mut is_done = vec![false; self.parts().len()];
        while let Some((round, index)) = visits.pop_first() {
            if is_done[index] {
                continue;
            }

            let part = &self.parts()[index];
            let known = part
                .repartition_source_topics
                .iter()
                .filter_map(|topic| counts.get(&topic.name).copied());
            let Some(count) = part.source_topics.iter().map(&of_source).chain(known).max() else {
                continue;
            };

            is_done[index] = true;
            for sink in &part.repartition_sink_topics {
                counts.entry(sink.clone()).or_insert(count);
                let readers = readers.remove(sink).into_iter().flatten();
                visits.extend(readers.map(|reader| (round + usize::from(reader < index), reader)));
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
pub(super) fn inputs(part: &Subtopology) -> impl Iterator<Item = &Str> {
    part.source_topics.iter().chain(
        part.repartition_source_topics
            .iter()
            .map(|topic| &topic.name),
    )
}

/// The items at those of `indexes` that exist.
pub(super) fn picked<'a, T>(items: &'a [T], indexes: &'a [i16]) -> impl Iterator<Item = &'a T> {
    indexes
        .iter()
        .filter_map(|index| items.get(usize::try_from(*index).ok()?))
}

/// Fails with the rest of a sentence about `part`.
fn check(part: &Subtopology) -> Result<(), String> {
    if part.subtopology_id.len() > SUBTOPOLOGY_ID_MAX {
        return Err(format!("has an id of more than {SUBTOPOLOGY_ID_MAX} bytes"));
    }
    if inputs(part).next().is_none() {
        return Err("reads no topic".to_owned());
    }

    let changelogs = part.state_changelog_topics.iter().map(|topic| &topic.name);
    for name in inputs(part)
        .chain(&part.repartition_sink_topics)
        .chain(changelogs)
    {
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

    if let Some(topic) = part
        .state_changelog_topics
        .iter()
        .find(|topic| topic.partitions != 0)
    {
        return Err(format!(
            "sets the partitions of the changelog topic {}, which follow from its tasks",
            topic.name
        ));
    }

    if let Some(topic) = part
        .repartition_source_topics
        .iter()
        .find(|topic| topic.partitions < 0)
    {
        return Err(format!(
            "asks for {} partitions of {}",
            topic.partitions, topic.name
        ));
    }

    let is_whole = |group: &CopartitionGroup| {
        let sources = &group.source_topics;
        let repartitions = &group.repartition_source_topics;
        picked(&part.source_topics, sources).count() == sources.len()
            && picked(&part.repartition_source_topics, repartitions).count() == repartitions.len()
    };

    if part.copartition_groups.iter().all(is_whole) {
        Ok(())
    } else {
        Err("has a copartition group with an index that is out of range".to_owned())
    }
}

fn subtopology(sent: &request::Subtopology) -> Subtopology {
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
