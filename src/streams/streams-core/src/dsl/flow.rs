//! A stream or a table without its types: a node of the graph, and what is known about its records.

use std::cell::{RefCell, RefMut};
use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::Arc;

use milena_types::TopicName;

use super::graph::Graph;
use super::options::StoreOptions;
use crate::data::{Data, Message};
use crate::error::BoxError;
use crate::operator::{Operator, Sink, TableStore, Values};
use crate::serdes::Codec;

#[derive(Clone)]
pub(super) struct Flow {
    pub graph: Rc<RefCell<Graph>>,
    pub node: usize,
    pub keys: Codec,
    pub values: Codec,
    /// The topics whose partitions it follows.
    pub sources: BTreeSet<TopicName>,
    /// Its keys may have changed, so it must be repartitioned before it is grouped or joined.
    pub rekeyed: bool,
    /// If it comes from windows: how long after its end a window closes.
    pub grace: Option<i64>,
}

impl Flow {
    pub fn source(graph: &Rc<RefCell<Graph>>, topic: &str, keys: Codec, values: Codec) -> Flow {
        let mut inner = graph.borrow_mut();
        let name = inner.name("KSTREAM-SOURCE");
        let topic = inner.topic(topic);
        let node = inner.add_source(
            name,
            topic.clone(),
            keys.clone(),
            Values::Plain(values.clone()),
        );

        Flow {
            graph: graph.clone(),
            node,
            keys,
            values,
            sources: [topic].into(),
            rekeyed: false,
            grace: None,
        }
    }

    pub fn graph(&self) -> RefMut<'_, Graph> {
        self.graph.borrow_mut()
    }

    pub fn name(&self) -> String {
        self.graph().nodes[self.node].name.clone()
    }

    pub fn codecs(&self) -> [Codec; 2] {
        [self.keys.clone(), self.values.clone()]
    }

    /// Adds a node after this one.
    pub fn then_named(&self, name: String, operator: Operator, stores: &[usize]) -> Flow {
        Flow {
            node: self.graph().add(name, operator, &[self.node], stores),
            ..self.clone()
        }
    }

    /// As `then_named`, with the next generated name.
    pub fn then(&self, prefix: &str, operator: Operator, stores: &[usize]) -> Flow {
        let name = self.graph().name(prefix);
        self.then_named(name, operator, stores)
    }

    pub fn map(
        &self,
        prefix: &str,
        map: impl Fn(Message, &mut Vec<Message>) -> Result<(), BoxError> + Send + Sync + 'static,
    ) -> Flow {
        self.then(prefix, Operator::Map(Arc::new(map)), &[])
    }

    /// The flow after an operator that replaces the keys by some of type `K`.
    pub fn new_keys<K: Data>(self) -> Flow {
        let keys = self.graph().codec::<K>();
        Flow {
            keys,
            rekeyed: true,
            ..self
        }
    }

    /// The flow after an operator that replaces the values by some of type `V`.
    pub fn new_values<V: Data>(self) -> Flow {
        let values = self.graph().codec::<V>();
        Flow { values, ..self }
    }

    /// Whether both belong to the same builder. If not, `build` will fail.
    pub fn same_builder(&self, other: &Flow) -> bool {
        let same = Rc::ptr_eq(&self.graph, &other.graph);
        if !same {
            let error = format!(
                "{} is combined with a stream or table of another builder",
                self.name()
            );
            self.graph().refuse(error);
        }

        same
    }

    /// `other`. If that belongs to another builder, `build` will fail, and until then `self`
    /// stands in for it.
    pub fn partner<'a>(&'a self, other: &'a Flow) -> &'a Flow {
        if self.same_builder(other) {
            other
        } else {
            self
        }
    }

    /// Notes that both need the same partitions. Returns their topics.
    pub fn copartition(&self, other: &Flow) -> BTreeSet<TopicName> {
        let sources = &self.sources | &other.sources;
        self.graph().copartitioned.push(sources.clone());
        sources
    }

    /// Merges the results of the two sides of a join, or of the inputs of a cogroup.
    pub fn merged(name: String, parts: &[Flow]) -> Flow {
        let parents = Vec::from_iter(parts.iter().map(|part| part.node));
        let mut sources = BTreeSet::new();
        for part in parts {
            sources.extend(part.sources.iter().cloned());
        }

        // The result has a grace period only if every part has one.
        let graces: Option<Vec<i64>> = parts.iter().map(|part| part.grace).collect();
        let grace = graces.and_then(|graces| graces.into_iter().max());

        Flow {
            node: parts[0].graph().add(name, Operator::Merge, &parents, &[]),
            sources,
            rekeyed: parts.iter().any(|part| part.rekeyed),
            grace,
            ..parts[0].clone()
        }
    }

    /// Adds a node that writes the records to `topic`, and returns its position.
    pub fn sink(&self, name: String, topic: TopicName, values: Values) -> usize {
        let sink = Sink {
            topic,
            keys: self.keys.clone(),
            values,
            source: None,
            needs_key: false,
        };
        self.then_named(name, Operator::Sink(sink), &[]).node
    }

    /// Sends the records through an internal topic. It adds a sink, and directly after it a source.
    pub fn through(
        &self,
        topic: &str,
        [sink_name, source_name]: [String; 2],
        values: Values,
    ) -> Flow {
        let topic = self.graph().internal_topic(topic);
        let sink_node = self.sink(sink_name, topic.clone(), values.clone());

        let mut graph = self.graph();
        let node = graph.add_source(source_name, topic.clone(), self.keys.clone(), values);
        if let Operator::Sink(sink) = &mut graph.nodes[sink_node].operator {
            sink.source = Some(node);
        }

        if let Operator::Source(source) = &mut graph.nodes[node].operator {
            source.is_repartition = true;
        }

        Flow {
            node,
            sources: [topic].into(),
            rekeyed: false,
            ..self.clone()
        }
    }

    /// Sends the records through the topic `NAME-repartition`.
    pub fn repartition(&self, name: &str) -> Flow {
        let base = name.strip_suffix("-repartition").unwrap_or(name);
        let topic = format!("{base}-repartition");

        // Kafka Streams drops null keys in a filter node, which takes a number. Here the sink does.
        let sink = self.graph().name("KSTREAM-SINK");
        self.graph().name("KSTREAM-FILTER");
        let source = self.graph().name("KSTREAM-SOURCE");

        let flow = self.through(&topic, [sink, source], Values::Plain(self.values.clone()));

        // `through` has added the sink directly before the source.
        let sink_node = flow.node - 1;
        if let Operator::Sink(sink) = &mut self.graph().nodes[sink_node].operator {
            sink.needs_key = true;
        }
        flow
    }

    /// Repartitions the records if their keys may have changed. Operators that ask for the same
    /// name share the topic.
    pub fn by_key(&self, name: &str) -> Flow {
        if !self.rekeyed {
            return self.clone();
        }

        let topic = format!("{}-{name}-repartition", self.graph().application_id);
        let Some(shared) = self.shared(&topic) else {
            return self.repartition(name);
        };

        // Use up the numbers of a repartition, so that later names do not depend on the sharing.
        for kind in ["KSTREAM-SINK", "KSTREAM-FILTER", "KSTREAM-SOURCE"] {
            self.graph().name(kind);
        }
        shared
    }

    /// The records of an internal topic to which this flow already writes.
    pub fn shared(&self, topic: &str) -> Option<Flow> {
        let graph = self.graph();
        for &child in &graph.nodes[self.node].children {
            if let Operator::Sink(sink) = &graph.nodes[child].operator
                && let Some(source) = sink.source
                && sink.topic.as_str() == topic
            {
                return Some(Flow {
                    node: source,
                    sources: [sink.topic.clone()].into(),
                    rekeyed: false,
                    ..self.clone()
                });
            }
        }
        None
    }

    /// Reads the records as a table. Its store exists if it has a name, or if another operator
    /// needs it.
    pub fn table(&self, name: String, store_name: String, options: &StoreOptions) -> Flow {
        let mut graph = self.graph();
        let store = graph.add_table_store(store_name, self.codecs(), options);
        graph.stores[store].used = options.name.is_some();
        let values = graph.stores[store].values.clone();
        let after_filter =
            matches!(&graph.nodes[self.node].operator, Operator::TableMap(map) if map.is_filter);
        drop(graph);

        let operator = Operator::TableStore(TableStore {
            store,
            after_filter,
        });
        Flow {
            values,
            ..self.then_named(name, operator, &[store])
        }
    }

    /// Sets the timestamp extractor of the source at this node, or at the parent of this table.
    pub fn extract_timestamps(&self, extractor: Arc<dyn Fn(&Message) -> i64 + Send + Sync>) {
        let mut graph = self.graph();
        let node = &graph.nodes[self.node];
        let source_node = if matches!(node.operator, Operator::TableStore(_)) {
            node.parents[0]
        } else {
            self.node
        };
        let name = node.name.clone();

        match &mut graph.nodes[source_node].operator {
            Operator::Source(source) if !source.is_repartition => {
                source.extractor = Some(extractor)
            }
            _ => graph.refuse(format!(
                "`timestamps` must directly follow `stream` or `table`, not {name}"
            )),
        }
    }
}
