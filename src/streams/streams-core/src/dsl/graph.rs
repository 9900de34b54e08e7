//! The nodes and stores of a topology while it is built.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use milena_types::TopicName;

use super::options::StoreOptions;
use crate::data::Data;
use crate::operator::{Getter, Operator, Source, Values};
use crate::plan::Options;
use crate::processor::Handle;
use crate::serdes::{Codec, Serde};
use crate::store::{Changelog, Layout, SlotKind, StoreSpec};

/// An operator, and its neighbours by their positions.
#[derive(Clone)]
pub(super) struct Node {
    pub name: String,
    pub operator: Operator,
    pub parents: Vec<usize>,
    pub children: Vec<usize>,
    /// The stores that it reads or writes.
    pub stores: Vec<usize>,
}

/// The changelog of a window store is kept this much longer than the store:
/// `windowstore.changelog.additional.retention.ms`.
const ADDITIONAL_RETENTION: i64 = 24 * 60 * 60 * 1000;

#[derive(Clone)]
pub(super) struct Graph {
    pub application_id: String,
    pub nodes: Vec<Node>,
    pub stores: Vec<StoreSpec>,
    /// The serde of a type, where nothing else names one.
    pub defaults: Vec<Codec>,
    /// Topics that are joined.
    pub copartitioned: Vec<BTreeSet<TopicName>>,
    pub options: Options,
    /// Building goes on after an error, so that the methods of the DSL need not return one.
    pub first_error: Option<String>,
    /// Kafka Streams numbers nodes and stores with one counter, and the numbers appear in the names
    /// of topics.
    next_number: u32,
}

pub(super) fn topic_configs(configs: &[(&str, &str)]) -> BTreeMap<String, String> {
    let configs = configs
        .iter()
        .chain(&[("message.timestamp.type", "CreateTime")]);
    configs
        .map(|(key, value)| ((*key).to_owned(), (*value).to_owned()))
        .collect()
}

fn changelog_configs(layout: Layout) -> BTreeMap<String, String> {
    let Layout::Segmented(segments) = layout else {
        return topic_configs(&[("cleanup.policy", "compact")]);
    };

    let policy = if segments.kind == SlotKind::Record {
        "delete"
    } else {
        "compact,delete"
    };
    let retention = segments
        .retention
        .saturating_add(ADDITIONAL_RETENTION)
        .to_string();
    topic_configs(&[("cleanup.policy", policy), ("retention.ms", &retention)])
}

impl Graph {
    pub fn new(application_id: &str) -> Graph {
        let mut graph = Graph {
            application_id: application_id.to_owned(),
            nodes: Vec::new(),
            stores: Vec::new(),
            defaults: vec![
                Serde::string().codec,
                Serde::long().codec,
                Serde::bytes().codec,
                Serde::integer().codec,
                Serde::double().codec,
            ],
            copartitioned: Vec::new(),
            options: Options::default(),
            first_error: None,
            next_number: 0,
        };

        if let Err(error) = TopicName::new(application_id) {
            graph.refuse(format!(
                "the application id {application_id:?} must be a valid topic name: {error}"
            ));
        }

        graph
    }

    /// Makes `build` fail with `error`, unless there was an earlier one.
    pub fn refuse(&mut self, error: String) {
        self.first_error.get_or_insert(error);
    }

    /// The default serde of `T` that was added last, or else a codec that is missing.
    pub fn codec<T: Data>(&self) -> Codec {
        self.default_for(Codec::missing::<T>())
    }

    fn default_for(&self, missing: Codec) -> Codec {
        self.defaults
            .iter()
            .rev()
            .find(|default| default.type_id == missing.type_id)
            .cloned()
            .unwrap_or(missing)
    }

    /// Generates the next name with this prefix.
    pub fn name(&mut self, prefix: &str) -> String {
        self.next_number += 1;
        format!("{prefix}-{:010}", self.next_number - 1)
    }

    /// A generated name, unless the application gave one. The number is used up either way.
    pub fn name_or(&mut self, given: Option<&str>, suffix: &str, prefix: &str) -> String {
        let generated = self.name(prefix);
        given.map_or(generated, |given| format!("{given}{suffix}"))
    }

    pub fn store_name(&mut self, options: &StoreOptions, prefix: &str) -> String {
        match &options.name {
            Some(name) => name.clone(),
            None => self.name(&format!("{prefix}-STATE-STORE")),
        }
    }

    /// An invalid name makes `build` fail. Until then, a placeholder stands in for it.
    pub fn topic(&mut self, name: &str) -> TopicName {
        TopicName::new(name).unwrap_or_else(|error| {
            self.refuse(format!("{name:?} is not a valid topic name: {error}"));
            TopicName::new("invalid").expect("the name is valid")
        })
    }

    pub fn internal_topic(&mut self, name: &str) -> TopicName {
        self.topic(&format!("{}-{name}", self.application_id))
    }

    pub fn add(
        &mut self,
        name: String,
        operator: Operator,
        parents: &[usize],
        stores: &[usize],
    ) -> usize {
        let node = self.nodes.len();
        for &parent in parents {
            self.nodes[parent].children.push(node);
        }

        let stores = Vec::from_iter(BTreeSet::from_iter(stores.iter().copied()));
        self.nodes.push(Node {
            name,
            operator,
            parents: parents.to_vec(),
            children: Vec::new(),
            stores,
        });

        node
    }

    pub fn add_source(
        &mut self,
        name: String,
        topic: TopicName,
        keys: Codec,
        values: Values,
    ) -> usize {
        let source = Source {
            topic,
            keys,
            values,
            extractor: None,
            is_repartition: false,
            partitions: None,
        };
        self.add(name, Operator::Source(source), &[], &[])
    }

    /// Adds a store of plain values, with no cache. The caller changes what differs.
    pub fn add_store(
        &mut self,
        name: String,
        layout: Layout,
        [keys, values]: [Codec; 2],
        options: &StoreOptions,
    ) -> usize {
        let topic = format!("{}-{name}-changelog", self.application_id);
        if options.retention.is_some() && !matches!(layout, Layout::Segmented(_)) {
            self.refuse(format!(
                "the store {name} has no windows, so it cannot have a retention"
            ));
        }

        let mut configs = changelog_configs(layout);
        configs.extend(options.configs.clone());

        // An invalid name is reported when the topology is built, if the store is used.
        let changelog = match TopicName::new(&topic) {
            Ok(topic) if !options.unlogged => Some(Changelog { topic, configs }),
            _ => None,
        };

        self.stores.push(StoreSpec {
            name,
            changelog,
            global: false,
            layout,
            timestamped: false,
            keys,
            values: options.values.clone().unwrap_or(values),
            windowed: None,
            topic,
            used: true,
            cached_for: None,
            send_old: false,
            clocks: 0,
        });

        self.stores.len() - 1
    }

    /// Adds the store of a table whose updates the next node passes on.
    pub fn add_table_store(
        &mut self,
        name: String,
        codecs: [Codec; 2],
        options: &StoreOptions,
    ) -> usize {
        let store = self.add_store(name, Layout::KeyValue, codecs, options);
        self.stores[store].timestamped = true;
        if !options.uncached {
            self.stores[store].cached_for = Some(self.nodes.len());
        }
        store
    }

    /// The position of a store. If it belongs to another builder, `build` will fail.
    pub fn resolve(&mut self, handle: &Handle) -> Option<usize> {
        if let Some(spec) = self.stores.get(handle.store)
            && handle.is(spec)
        {
            return Some(handle.store);
        }

        self.refuse(format!(
            "the store {} belongs to another builder",
            handle.name
        ));
        None
    }

    /// Makes the table at `node` send the values that its updates replace. A store upstream that
    /// was not used so far then keeps them.
    pub fn require_old_values(&mut self, node: usize) {
        let parents = self.nodes[node].parents.clone();
        match &mut self.nodes[node].operator {
            // These read the old value from their store.
            Operator::TableStore(_) | Operator::Aggregate(_) | Operator::TableAggregate(_) => {
                let store = &mut self.stores[self.nodes[node].stores[0]];
                store.used = true;
                store.send_old = true;
            }
            // These compute it from the old values of their inputs.
            Operator::TableMap(map) => {
                map.send_old = true;
                self.require_old_values(parents[0]);
            }
            Operator::TableJoin { join, send_old, .. } => {
                if *send_old {
                    return;
                }
                *send_old = true;
                for table in join.tables {
                    self.require_old_values(table);
                }
            }
            Operator::Merge => {
                for parent in parents {
                    self.require_old_values(parent);
                }
            }
            // The only other table is a suppression, which always sends old values.
            _ => {}
        }
    }

    /// As `require_old_values`, but gives up if the values would come from a table whose store is
    /// not used. Returns whether the table sends them.
    pub fn request_old_values(&mut self, node: usize) -> bool {
        let parents = self.nodes[node].parents.clone();
        match &self.nodes[node].operator {
            Operator::TableStore(table) if !self.stores[table.store].used => false,
            Operator::TableMap(_) => {
                let parent_sends = self.request_old_values(parents[0]);
                if parent_sends && let Operator::TableMap(map) = &mut self.nodes[node].operator {
                    map.send_old = true;
                }
                parent_sends
            }
            Operator::Merge => {
                for parent in parents {
                    if !self.request_old_values(parent) {
                        return false;
                    }
                }
                true
            }
            _ => {
                self.require_old_values(node);
                true
            }
        }
    }

    /// How to read a table. Its stores are used from now on.
    pub fn getter(&mut self, node: usize) -> Getter {
        let Node {
            operator,
            parents,
            stores,
            ..
        } = self.nodes[node].clone();

        match operator {
            Operator::TableMap(map) => Getter::Mapped(Arc::new(self.getter(parents[0])), map.map),
            Operator::TableJoin { join, .. } => Getter::Joined(join),
            Operator::Suppress(suppress) => {
                Getter::Suppressed(Arc::new(self.getter(parents[0])), suppress.store)
            }
            // The parents of a merge are the sides of one join or the inputs of one cogroup, so
            // each gives the same value.
            Operator::Merge => self.getter(parents[0]),
            // Every other table has a store of its own.
            _ => {
                self.stores[stores[0]].used = true;
                Getter::Store(stores[0])
            }
        }
    }

    /// As `getter`, for a join of two tables. A join that read updates before it is told of them
    /// would compute old results that it never emitted, so these stores have no cache.
    pub fn uncached_getter(&mut self, node: usize) -> Getter {
        let getter = self.getter(node);
        for store in getter.stores() {
            self.stores[store].cached_for = None;
        }
        getter
    }
}
