//! The start of a topology: sources, global tables and the stores of processors.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::marker::PhantomData;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use super::assemble::assemble;
use super::erase::Function;
use super::flow::Flow;
use super::graph::Graph;
use super::options::{Materialized, StoreOptions};
use super::typed::{Stream, Table};
use crate::data::Data;
use crate::error::{Origin, TopologyError};
use crate::processor::{GlobalTable, Handle, KeyValueStore, SessionStore, WindowStore};
use crate::serdes::{Codec, Serde};
use crate::store::{Changelog, Layout, Segments, SlotKind};
use crate::topology::Topology;
use crate::window::{WindowedKeys, millis};

/// Builds a [`Topology`]. Its streams and tables add to it; mistakes that the compiler cannot see
/// are reported by [`build`](Builder::build).
pub struct Builder(Rc<RefCell<Graph>>);

impl Builder {
    /// The id names the group of the application, and begins the names of its internal topics.
    pub fn new(application_id: &str) -> Builder {
        Builder(Rc::new(RefCell::new(Graph::new(application_id))))
    }

    /// The serde that later operators use for new keys and values of type `T`. `String`, `i64`,
    /// `i32`, `f64` and `Bytes` start with Kafka's serdes.
    pub fn default_serde<T: Data>(&self, serde: Serde<T>) {
        self.0.borrow_mut().defaults.push(serde.codec);
    }

    /// Keeps the order of time across repartition topics, so that a join over a backlog gives the
    /// same results every time. A task then waits for records that are on their way to it, and the
    /// tasks of a thread that write the same repartition topic merge their inputs. It has no effect
    /// with `max.task.idle.ms=-1`, or in the test driver.
    pub fn keep_time_order(&self) {
        self.0.borrow_mut().options.keeps_time_order = true;
    }

    /// Gives `listener` the warning about each record that is skipped, in place of the log.
    pub fn on_skip(&self, listener: impl Fn(&str) + Function) {
        self.0.borrow_mut().options.on_skip = Some(Arc::new(listener));
    }

    /// Makes errors and warnings name the record of a source topic, also behind a repartition topic
    /// and for an update that a cache has held back. `trace` gets a repartition topic and a value
    /// in it, which must tell its origin.
    pub fn trace_origins<V: Data>(&self, trace: impl Fn(&str, &V) -> Option<Origin> + Function) {
        self.0.borrow_mut().options.tracer = Some(Arc::new(move |topic, message| {
            let value = message.value.get().or(message.old.get())?;
            trace(topic.as_str(), value)
        }));
    }

    /// Reads a topic as a stream of independent records. A topology reads each topic once.
    pub fn stream<K: Data, V: Data>(
        &self,
        topic: &str,
        keys: Serde<K>,
        values: Serde<V>,
    ) -> Stream<K, V> {
        Stream::new(Flow::source(&self.0, topic, keys.codec, values.codec))
    }

    /// Reads a topic as a table: a record replaces the value of its key, and a null value deletes
    /// the key.
    pub fn table<K: Data, V: Data>(
        &self,
        topic: &str,
        keys: Serde<K>,
        values: Serde<V>,
        store: impl Into<Materialized<V>>,
    ) -> Table<K, V> {
        let options = store.into().0;
        let store_name = self.0.borrow_mut().store_name(&options, topic);
        let source = Flow::source(&self.0, topic, keys.codec, values.codec);
        let name = source.graph().name("KTABLE-SOURCE");
        Table::new(source.table(name, store_name, &options))
    }

    /// Reads all partitions of a topic into the store `store` of each instance. Streams join it on
    /// any key.
    pub fn global_table<K: Data, V: Data>(
        &self,
        topic: &str,
        keys: Serde<K>,
        values: Serde<V>,
        store: &str,
    ) -> GlobalTable<K, V> {
        let handle = self.store(store, Layout::KeyValue, [keys.codec, values.codec], None);
        let mut graph = self.0.borrow_mut();

        // Kafka Streams adds two nodes here. Use up their numbers, so that later names agree.
        for prefix in ["KSTREAM-SOURCE", "KTABLE-SOURCE"] {
            graph.name(prefix);
        }

        let changelog = Changelog {
            topic: graph.topic(topic),
            configs: BTreeMap::new(),
        };
        let spec = &mut graph.stores[handle.store];
        spec.global = true;
        spec.timestamped = true;
        spec.changelog = Some(changelog);
        spec.topic = topic.to_owned();
        GlobalTable(handle, PhantomData)
    }

    fn store(
        &self,
        name: &str,
        layout: Layout,
        codecs: [Codec; 2],
        windowed: Option<WindowedKeys>,
    ) -> Handle {
        let mut graph = self.0.borrow_mut();
        let types = codecs.each_ref().map(|codec| codec.type_id);

        if let Layout::Segmented(Segments {
            kind, retention, ..
        }) = layout
            && let SlotKind::Window(size) = kind
            && retention < size
        {
            graph.refuse(format!(
                "the store {name} keeps windows for {retention} ms, less than their {size} ms"
            ));
        }

        let store = graph.add_store(name.to_owned(), layout, codecs, &StoreOptions::default());
        graph.stores[store].windowed = windowed;
        Handle {
            store,
            name: name.into(),
            types,
        }
    }

    /// Declares a store for processors, with a changelog topic.
    pub fn key_value_store<K: Data, V: Data>(
        &self,
        name: &str,
        keys: Serde<K>,
        values: Serde<V>,
    ) -> KeyValueStore<K, V> {
        let handle = self.store(name, Layout::KeyValue, [keys.codec, values.codec], None);
        KeyValueStore(handle, PhantomData)
    }

    /// Declares a store of windows of `size` for processors. A window is kept until one that starts
    /// `retention` later is written.
    pub fn window_store<K: Data, V: Data>(
        &self,
        name: &str,
        keys: Serde<K>,
        values: Serde<V>,
        size: Duration,
        retention: Duration,
    ) -> WindowStore<K, V> {
        let segments = Segments {
            kind: SlotKind::Window(millis(size)),
            retention: millis(retention),
            is_retention_inclusive: false,
            indexed: false,
        };

        let codecs = [keys.codec, values.codec];
        let windowed = Some(WindowedKeys::of::<K>());
        let handle = self.store(name, Layout::Segmented(segments), codecs, windowed);
        WindowStore(handle, PhantomData)
    }

    /// Declares a store of sessions for processors. A session is kept until one that ends
    /// `retention` later is written.
    pub fn session_store<K: Data, V: Data>(
        &self,
        name: &str,
        keys: Serde<K>,
        values: Serde<V>,
        retention: Duration,
    ) -> SessionStore<K, V> {
        let segments = Segments {
            kind: SlotKind::Session,
            retention: millis(retention),
            is_retention_inclusive: false,
            indexed: false,
        };

        let codecs = [keys.codec, values.codec];
        let windowed = Some(WindowedKeys::of::<K>());
        let handle = self.store(name, Layout::Segmented(segments), codecs, windowed);
        SessionStore(handle, PhantomData)
    }

    /// The topology, or its first mistake.
    pub fn build(&self) -> Result<Topology, TopologyError> {
        assemble(self.0.borrow().clone()).map_err(TopologyError)
    }
}
