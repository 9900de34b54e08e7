//! The wiring of a topology: its nodes, and its subtopologies with their topics and stores.
//! Operators read it while they run.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use milena_types::TopicName;

use crate::data::Message;
use crate::error::Origin;
use crate::store::StoreSpec;

pub(crate) struct Plan {
    pub application_id: String,
    /// Parents come before their children.
    pub nodes: Vec<Node>,
    /// Also those that are not `used`, so that operators can refer to stores by position.
    pub stores: Vec<Arc<StoreSpec>>,
    pub subtopologies: Vec<Subtopology>,
    pub global_stores: Vec<StoreSpec>,
    pub options: Options,
}

/// What a builder is told about the topology as a whole.
#[derive(Clone, Default)]
pub(crate) struct Options {
    pub keeps_time_order: bool,
    pub on_skip: Option<SkipListener>,
    pub tracer: Option<Tracer>,
}

impl Plan {
    pub fn report_skip(&self, warning: &str) {
        match &self.options.on_skip {
            Some(listener) => listener(warning),
            None => tracing::warn!("{warning}"),
        }
    }
}

pub(crate) type SkipListener = Arc<dyn Fn(&str) + Send + Sync>;

/// From a repartition topic and one of its records to the record of a source topic that has led to
/// it.
pub(crate) type Tracer = Arc<dyn Fn(&TopicName, &Message) -> Option<Origin> + Send + Sync>;

/// The place of an operator in the topology.
pub(crate) struct Node {
    pub name: String,
    pub children: Vec<usize>,
    /// The stores that it reads or writes.
    pub stores: Vec<usize>,
}

/// Operators that pass records to each other directly or share stores. It has one task for each
/// partition.
#[derive(Clone, Debug, Default)]
pub struct Subtopology {
    /// The topics that it reads. A task knows each by its position.
    pub sources: Vec<Source>,
    /// The topics that it writes, which the user creates.
    pub sinks: BTreeSet<TopicName>,
    /// The repartition topics that it writes.
    pub repartition_sinks: BTreeSet<TopicName>,
    /// Sets of sources that are joined, so that they need the same number of partitions.
    pub copartitioned: Vec<BTreeSet<TopicName>>,
    /// Its stores, without the global ones.
    pub stores: Vec<StoreSpec>,
    pub(crate) nodes: Vec<usize>,
}

impl Subtopology {
    /// The changelogs and repartition topics that it writes.
    pub fn internal_outputs(&self) -> impl Iterator<Item = &TopicName> {
        let changelogs = self
            .stores
            .iter()
            .filter_map(|store| store.changelog.as_ref());
        changelogs
            .map(|changelog| &changelog.topic)
            .chain(&self.repartition_sinks)
    }
}

/// A topic that a subtopology reads.
#[derive(Clone, Debug)]
pub struct Source {
    /// Its name.
    pub topic: TopicName,
    /// `None` if the user creates the topic.
    pub repartition: Option<Repartition>,
    /// Whether its records fill a table, or are the right side of a join of two streams.
    pub is_looked_up: bool,
    pub(crate) node: usize,
}

/// How to create a repartition topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Repartition {
    /// `None`: as many as the topics upstream have, or the topics with which it is joined.
    pub partitions: Option<i32>,
    /// Its settings.
    pub configs: BTreeMap<String, String>,
}
