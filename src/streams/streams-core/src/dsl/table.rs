//! Tables: their filters, stores, suppression and grouping.

use std::marker::PhantomData;
use std::sync::Arc;
use std::time::Duration;

use super::erase::{self, Function, Initial};
use super::flow::Flow;
use super::options::{Buffer, Materialized, StoreOptions};
use super::typed::{Stream, Table};
use crate::data::{Data, Datum, Message};
use crate::operator::{Binary, Fold, Operator, Suppress, TableAggregate, TableMap, Values};
use crate::serdes::{Codec, Serde};
use crate::store::Layout;
use crate::window::{Windowed, WindowedKeys, millis};

/// The rows of a table, grouped by a new key. When a row changes, its old value is subtracted and
/// its new value added.
#[derive(Clone)]
pub struct GroupedTable<K, V> {
    flow: Flow,
    name: Option<String>,
    of: PhantomData<fn(K) -> V>,
}

impl<K: Data, V: Data> Table<K, V> {
    /// The serde for its values in the topics and stores that follow.
    #[must_use]
    pub fn with_value_serde(&self, values: Serde<V>) -> Self {
        Table::new(Flow {
            values: values.codec,
            ..self.0.clone()
        })
    }

    /// As [`Stream::timestamps`]. It must directly follow
    /// [`Builder::table`](crate::Builder::table).
    #[must_use]
    pub fn timestamps(
        self,
        extract: impl Fn(Option<&K>, Option<&V>, i64) -> i64 + Function,
    ) -> Self {
        _ = Stream::new(self.0.clone()).timestamps(extract);
        self
    }

    /// The rows that meet `predicate`. A row that no longer does is deleted.
    #[must_use]
    pub fn filter(&self, predicate: impl Fn(&K, &V) -> bool + Function) -> Self {
        let map: Binary = Arc::new(move |key, value| match (key.get(), value.get()) {
            (Some(key), Some(typed)) if predicate(key, typed) => value.clone(),
            _ => Datum::Null,
        });

        // With old values, the filter can drop the deletes of rows that it never passed on.
        let send_old = self.0.graph().request_old_values(self.0.node);
        let filter = TableMap {
            map,
            is_filter: true,
            send_old,
        };
        Table::new(
            self.0
                .then("KTABLE-FILTER", Operator::TableMap(filter), &[]),
        )
    }

    /// Replaces each value.
    pub fn map_values<V2: Data>(&self, map: impl Fn(&V) -> V2 + Function) -> Table<K, V2> {
        self.map_with_key(move |_, value| Some(map(value)))
    }

    /// Replaces each value; `None` deletes the row.
    pub fn map_with_key<V2: Data>(
        &self,
        map: impl Fn(&K, &V) -> Option<V2> + Function,
    ) -> Table<K, V2> {
        let map = TableMap {
            map: erase::binary(move |key, value| map(key?, value?)),
            is_filter: false,
            send_old: false,
        };
        let flow = self
            .0
            .then("KTABLE-MAPVALUES", Operator::TableMap(map), &[]);
        Table::new(flow.new_values::<V2>())
    }

    /// Keeps the result of a filter, a map or a join in a store, for queries.
    #[must_use]
    pub fn materialize(&self, store: impl Into<Materialized<V>>) -> Self {
        Table::new(materialize(&self.0, &store.into().0))
    }

    /// The updates of the table. A delete has a null value.
    pub fn to_stream(&self) -> Stream<K, V> {
        Stream::new(self.0.map("KTABLE-TOSTREAM", |message, out| {
            out.push(Message {
                old: Datum::Null,
                ..message
            });
            Ok(())
        }))
    }

    /// Holds the first update of a key back until stream time has advanced by `delay`, and then
    /// passes on the last.
    #[must_use]
    pub fn suppress_for(&self, delay: Duration, buffer: impl Into<Buffer>) -> Self {
        Table::new(suppress(&self.0, millis(delay), None, buffer.into()))
    }

    /// Gives each row a new key, by which it is aggregated, and a new value.
    pub fn group_by<K2: Data + PartialEq, V2: Data>(
        &self,
        select: impl Fn(&K, &V) -> (K2, V2) + Function,
    ) -> GroupedTable<K2, V2> {
        self.0.graph().require_old_values(self.0.node);
        let flow = self.0.map("KTABLE-SELECT", move |message, out| {
            let regroup = |value: &Datum| Some(select(message.key.get()?, value.get()?));
            let mut emit = |key: K2, new: Option<V2>, old: Option<V2>| {
                let change =
                    message.derive(Datum::new(key), Datum::nullable(new), message.timestamp);
                out.push(Message {
                    old: Datum::nullable(old),
                    ..change
                });
            };

            match (regroup(&message.value), regroup(&message.old)) {
                // A row that stays in its group changes the aggregate in one step.
                (Some((new_key, new)), Some((old_key, old))) if new_key == old_key => {
                    emit(old_key, Some(new), Some(old));
                }
                (new, old) => {
                    if let Some((key, value)) = old {
                        emit(key, None, Some(value));
                    }
                    if let Some((key, value)) = new {
                        emit(key, Some(value), None);
                    }
                }
            }

            Ok(())
        });

        GroupedTable {
            flow: flow.new_keys::<K2>().new_values::<V2>(),
            name: None,
            of: PhantomData,
        }
    }
}

impl<K: Data, V: Data> Table<Windowed<K>, V> {
    /// Passes on only the last update of each window, when stream time has closed the window.
    #[must_use]
    pub fn suppress_until_window_closes(&self, buffer: impl Into<Buffer>) -> Self {
        let grace = self.0.grace.unwrap_or(0);
        let windows = Some(WindowedKeys::of::<K>());
        Table::new(suppress(&self.0, grace, windows, buffer.into()))
    }
}

fn materialize(flow: &Flow, options: &StoreOptions) -> Flow {
    let name = flow.name();
    if options.name.is_none() {
        flow.graph().refuse(format!(
            "`materialize` after {name} needs a name for the store"
        ));
    }

    let store_name = options.name.clone().unwrap_or_default();
    flow.table(format!("{name}-store"), store_name, options)
}

fn suppress(flow: &Flow, delay: i64, windows: Option<WindowedKeys>, buffer: Buffer) -> Flow {
    let mut graph = flow.graph();
    let (name, store_name) = match &buffer.name {
        Some(name) => (name.clone(), format!("{name}-store")),
        None => (
            graph.name("KTABLE-SUPPRESS"),
            graph.name("KTABLE-SUPPRESS-STATE-STORE"),
        ),
    };

    if windows.is_some() && flow.grace.is_none() {
        graph.refuse(format!(
            "{name} waits for windows to close, but no windowed aggregation precedes it"
        ));
    } else if windows.is_some() && buffer.emit_early {
        graph.refuse(format!(
            "{name} emits final results, so its buffer cannot emit early"
        ));
    }

    graph.require_old_values(flow.node);
    let store = graph.add_store(
        store_name,
        Layout::Buffer,
        flow.codecs(),
        &StoreOptions::default(),
    );
    graph.stores[store].clocks = 1;
    drop(graph);

    let suppress = Suppress {
        store,
        delay,
        windows,
        max_records: buffer.max_records.unwrap_or(usize::MAX),
        max_bytes: buffer.max_bytes.unwrap_or(usize::MAX),
        emit_early: buffer.emit_early,
    };
    flow.then_named(name, Operator::Suppress(suppress), &[store])
}

impl<K: Data, V: Data> GroupedTable<K, V> {
    /// Names the repartition topic. By default it is named after the store.
    #[must_use]
    pub fn named(self, name: &str) -> Self {
        GroupedTable {
            name: Some(name.to_owned()),
            ..self
        }
    }

    /// The serde for the keys in the repartition topic and the store.
    #[must_use]
    pub fn with_key_serde(mut self, keys: Serde<K>) -> Self {
        self.flow.keys = keys.codec;
        self
    }

    /// The serde for the values in the repartition topic.
    #[must_use]
    pub fn with_value_serde(mut self, values: Serde<V>) -> Self {
        self.flow.values = values.codec;
        self
    }

    fn table<A: Data>(
        &self,
        prefix: &str,
        folds: [Fold; 2],
        values: Codec,
        store: Materialized<A>,
    ) -> Table<K, A> {
        let topic = self.name.as_deref();
        let flow = aggregate(&self.flow, topic, prefix, folds, values, &store.0);
        Table::new(flow)
    }

    /// The number of rows.
    pub fn count(&self, store: impl Into<Materialized<i64>>) -> Table<K, i64> {
        let folds = [erase::count_by(1), erase::count_by(-1)];
        self.table("KTABLE-AGGREGATE", folds, Serde::long().codec, store.into())
    }

    /// Starts with the first value, and adds and subtracts the later ones.
    pub fn reduce(
        &self,
        add: impl Fn(V, &V) -> V + Function,
        subtract: impl Fn(V, &V) -> V + Function,
        store: impl Into<Materialized<V>>,
    ) -> Table<K, V> {
        let folds = [erase::reduce(add), erase::reduce(subtract)];
        self.table(
            "KTABLE-REDUCE",
            folds,
            self.flow.values.clone(),
            store.into(),
        )
    }

    /// Starts with `initial`, and adds and subtracts values.
    pub fn aggregate<A: Data>(
        &self,
        initial: impl Fn() -> A + Function,
        add: impl Fn(&K, &V, A) -> A + Function,
        subtract: impl Fn(&K, &V, A) -> A + Function,
        store: impl Into<Materialized<A>>,
    ) -> Table<K, A> {
        let initial: Initial<A> = Arc::new(initial);
        let values = self.flow.graph().codec::<A>();
        let folds = [erase::fold(&initial, add), erase::fold(&initial, subtract)];
        self.table("KTABLE-AGGREGATE", folds, values, store.into())
    }
}

fn aggregate(
    flow: &Flow,
    topic: Option<&str>,
    prefix: &str,
    [add, subtract]: [Fold; 2],
    values: Codec,
    options: &StoreOptions,
) -> Flow {
    let store_name = flow.graph().store_name(options, "KTABLE-AGGREGATE");
    let sink = flow.graph().name("KSTREAM-SINK");
    let source = flow.graph().name("KSTREAM-SOURCE");
    let name = flow.graph().name(prefix);

    // Aggregations of the same grouped table that name the same topic share it.
    let topic = format!("{}-repartition", topic.unwrap_or(&store_name));
    let full_name = format!("{}-{topic}", flow.graph().application_id);
    let flow = match flow.shared(&full_name) {
        Some(shared) => shared,
        None => flow.through(&topic, [sink, source], Values::Changes(flow.values.clone())),
    };

    let values = options.values.clone().unwrap_or(values);
    let codecs = [flow.keys.clone(), values.clone()];
    let store = flow.graph().add_table_store(store_name, codecs, options);
    let operator = Operator::TableAggregate(TableAggregate {
        store,
        add,
        subtract,
    });
    Flow {
        values,
        ..flow.then_named(name, operator, &[store])
    }
}
