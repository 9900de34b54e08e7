//! A built topology: its subtopologies with their topics and stores.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Write};
use std::sync::Arc;

use milena_types::TopicName;

use crate::data::{Data, Message};
use crate::error::{Origin, QueryError};
use crate::operator::Operator;
use crate::store::{KeyValueView, SessionView, StoreSpec, WindowView};

/// The operators of an application and the topics between them. Clones share everything.
#[derive(Clone)]
pub struct Topology(pub(crate) Arc<Plan>);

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

/// From a repartition topic and one of its records to the record of a source topic that has led to it.
pub(crate) type Tracer = Arc<dyn Fn(&TopicName, &Message) -> Option<Origin> + Send + Sync>;

#[derive(Clone)]
pub(crate) struct Node {
    pub name: String,
    pub operator: Operator,
    pub parents: Vec<usize>,
    pub children: Vec<usize>,
    /// The stores that it reads or writes.
    pub stores: Vec<usize>,
}

/// Operators that pass records to each other directly or share stores. It has one task for each partition.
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
        let changelogs = self.stores.iter().filter_map(|store| store.changelog.as_ref());
        changelogs.map(|changelog| &changelog.topic).chain(&self.repartition_sinks)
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

impl fmt::Debug for Topology {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.describe())
    }
}

impl Topology {
    /// The name of the group, and the prefix of the internal topics.
    pub fn application_id(&self) -> &str {
        &self.0.application_id
    }

    /// The subtopologies. The id of each is its position.
    pub fn subtopologies(&self) -> &[Subtopology] {
        &self.0.subtopologies
    }

    /// The stores of global tables. Each is filled from all partitions of its topic with [`StoreSpec::restore`].
    pub fn global_stores(&self) -> &[StoreSpec] {
        &self.0.global_stores
    }

    /// Whether it was built with [`Builder::keep_time_order`](crate::Builder::keep_time_order).
    pub fn keeps_time_order(&self) -> bool {
        self.0.options.keeps_time_order
    }

    /// Passes a warning about a skipped record to [`Builder::on_skip`](crate::Builder::on_skip), or else to the log.
    pub fn report_skip(&self, warning: &str) {
        self.0.report_skip(warning);
    }

    /// The operators, topics and stores as text for people.
    pub fn describe(&self) -> String {
        let mut text = String::new();
        let names =
            |nodes: &[usize]| Vec::from_iter(nodes.iter().map(|at| &*self.0.nodes[*at].name)).join(", ");
        for (id, part) in self.subtopologies().iter().enumerate() {
            _ = writeln!(text, "Sub-topology: {id}");
            for node in part.nodes.iter().map(|at| &self.0.nodes[*at]) {
                let stores = node.stores.iter().map(|at| &self.0.stores[*at]).filter(|store| store.used);
                let stores = Vec::from_iter(stores.map(|store| &*store.name)).join(", ");
                _ = match &node.operator {
                    Operator::Source(source) => {
                        writeln!(text, "  Source: {} (topic: {})", node.name, source.topic)
                    }
                    Operator::Sink(sink) => writeln!(text, "  Sink: {} (topic: {})", node.name, sink.topic),
                    _ => writeln!(text, "  Processor: {} (stores: [{stores}])", node.name),
                };
                if !node.children.is_empty() {
                    _ = writeln!(text, "    --> {}", names(&node.children));
                }
            }
        }
        for store in self.global_stores() {
            _ = writeln!(text, "Global store: {} (topic: {})", store.name, store.topic);
        }
        text
    }

    fn store(&self, name: &str) -> Result<&Arc<StoreSpec>, QueryError> {
        let stores = || self.0.stores.iter().filter(|store| store.used);
        stores().find(|store| store.name == name).ok_or_else(|| {
            let names = Vec::from_iter(stores().map(|store| &*store.name)).join(", ");
            QueryError(format!("the topology has no store {name}; its stores are [{names}]"))
        })
    }

    /// A view of a table, a global table or a key-value store. Fails if it has other types.
    pub fn key_value_view<K: Data, V: Data>(&self, store: &str) -> Result<KeyValueView<K, V>, QueryError> {
        KeyValueView::new(self.store(store)?)
    }

    /// A view of a window store. `K` is the key without its window.
    pub fn window_view<K: Data, V: Data>(&self, store: &str) -> Result<WindowView<K, V>, QueryError> {
        WindowView::new(self.store(store)?)
    }

    /// A view of a session store. `K` is the key without its window.
    pub fn session_view<K: Data, V: Data>(&self, store: &str) -> Result<SessionView<K, V>, QueryError> {
        SessionView::new(self.store(store)?)
    }
}
