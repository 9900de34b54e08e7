//! A built topology: its plan, and the operator of each node.

use std::fmt::{self, Write};
use std::sync::Arc;

use crate::data::Data;
use crate::error::QueryError;
use crate::operator::Operator;
use crate::plan::{Plan, Subtopology};
use crate::store::{KeyValueView, SessionView, StoreSpec, WindowView};

/// The operators of an application and the topics between them. Clones share everything.
#[derive(Clone)]
pub struct Topology {
    pub(crate) plan: Arc<Plan>,
    /// In the order of the nodes of `plan`.
    pub(crate) operators: Arc<[Operator]>,
}

impl fmt::Debug for Topology {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.describe())
    }
}

impl Topology {
    /// The name of the group, and the prefix of the internal topics.
    pub fn application_id(&self) -> &str {
        &self.plan.application_id
    }

    /// The subtopologies. The id of each is its position.
    pub fn subtopologies(&self) -> &[Subtopology] {
        &self.plan.subtopologies
    }

    /// The stores of global tables. Each is filled from all partitions of its topic with
    /// [`StoreSpec::restore`].
    pub fn global_stores(&self) -> &[StoreSpec] {
        &self.plan.global_stores
    }

    /// Whether it was built with [`Builder::keep_time_order`](crate::Builder::keep_time_order).
    pub fn keeps_time_order(&self) -> bool {
        self.plan.options.keeps_time_order
    }

    /// Passes a warning about a skipped record to [`Builder::on_skip`](crate::Builder::on_skip), or
    /// else to the log.
    pub fn report_skip(&self, warning: &str) {
        self.plan.report_skip(warning);
    }

    /// The operators, topics and stores as text for people.
    pub fn describe(&self) -> String {
        let mut text = String::new();
        let nodes = &self.plan.nodes;

        for (id, subtopology) in self.subtopologies().iter().enumerate() {
            _ = writeln!(text, "Sub-topology: {id}");
            for &index in &subtopology.nodes {
                let node = &nodes[index];
                let stores = node.stores.iter().map(|store| &self.plan.stores[*store]);
                let stores = used_names(stores);
                _ = match &self.operators[index] {
                    Operator::Source(source) => {
                        writeln!(text, "  Source: {} (topic: {})", node.name, source.topic)
                    }
                    Operator::Sink(sink) => {
                        writeln!(text, "  Sink: {} (topic: {})", node.name, sink.topic)
                    }
                    _ => writeln!(text, "  Processor: {} (stores: [{stores}])", node.name),
                };

                if !node.children.is_empty() {
                    let children = node.children.iter().map(|child| &*nodes[*child].name);
                    _ = writeln!(text, "    --> {}", Vec::from_iter(children).join(", "));
                }
            }
        }

        for store in self.global_stores() {
            _ = writeln!(
                text,
                "Global store: {} (topic: {})",
                store.name, store.topic
            );
        }

        text
    }

    fn store(&self, name: &str) -> Result<&Arc<StoreSpec>, QueryError> {
        let stores = &self.plan.stores;
        if let Some(store) = stores.iter().find(|store| store.used && store.name == name) {
            return Ok(store);
        }

        let names = used_names(stores.iter());
        Err(QueryError(format!(
            "the topology has no store {name}; its stores are [{names}]"
        )))
    }

    /// A view of a table, a global table or a key-value store. Fails if it has other types.
    pub fn key_value_view<K: Data, V: Data>(
        &self,
        store: &str,
    ) -> Result<KeyValueView<K, V>, QueryError> {
        KeyValueView::new(self.store(store)?)
    }

    /// A view of a window store. `K` is the key without its window.
    pub fn window_view<K: Data, V: Data>(
        &self,
        store: &str,
    ) -> Result<WindowView<K, V>, QueryError> {
        WindowView::new(self.store(store)?)
    }

    /// A view of a session store. `K` is the key without its window.
    pub fn session_view<K: Data, V: Data>(
        &self,
        store: &str,
    ) -> Result<SessionView<K, V>, QueryError> {
        SessionView::new(self.store(store)?)
    }
}

/// The names of those stores that are used, separated by commas.
fn used_names<'a>(stores: impl Iterator<Item = &'a Arc<StoreSpec>>) -> String {
    let names = stores.filter(|store| store.used).map(|store| &*store.name);
    Vec::from_iter(names).join(", ")
}
