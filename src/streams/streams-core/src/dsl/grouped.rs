//! Aggregations of grouped streams, with and without windows.

use std::marker::PhantomData;
use std::sync::Arc;

use super::erase::{self, Function, Initial};
use super::flow::Flow;
use super::options::{Materialized, StoreOptions};
use super::typed::Table;
use crate::data::Data;
use crate::operator::{Aggregate, Fold, Folds, Operator};
use crate::serdes::{Codec, Serde};
use crate::store::{Layout, Segments, SlotKind};
use crate::window::{
    SessionWindows, SlidingWindows, TimeWindows, WindowRule, Windowed, WindowedKeys,
};

/// A kind of windows.
pub trait Windowing: Copy {
    /// The keys of the aggregates of records with keys `K`.
    type Key<K: Data>: Data;

    #[doc(hidden)]
    fn rule(self) -> WindowRule;
}

/// The kinds of windows that are never merged: all but sessions.
pub trait Unmerged: Windowing {}

/// One aggregate for each key, over all time.
#[derive(Clone, Copy, Debug)]
pub struct Unwindowed;

impl Windowing for Unwindowed {
    type Key<K: Data> = K;

    fn rule(self) -> WindowRule {
        WindowRule::None
    }
}

macro_rules! windowing {
    ($($windows:ident => $rule:ident),*) => {$(
        impl Windowing for $windows {
            type Key<K: Data> = Windowed<K>;

            fn rule(self) -> WindowRule {
                WindowRule::$rule(self)
            }
        }
    )*};
}

windowing!(TimeWindows => Time, SlidingWindows => Sliding, SessionWindows => Session);

impl Unmerged for Unwindowed {}
impl Unmerged for TimeWindows {}
impl Unmerged for SlidingWindows {}

#[derive(Clone)]
struct Group {
    flow: Flow,
    /// The name of the repartition topic.
    name: Option<String>,
}

/// A stream whose records are aggregated by key, and by the windows `W`. Records with a null key or
/// value are skipped.
#[derive(Clone)]
pub struct GroupedStream<K, V, W = Unwindowed> {
    group: Group,
    windows: W,
    on_close: bool,
    of: PhantomData<fn(K) -> V>,
}

/// Several grouped streams that update one aggregate of type `A`.
pub struct Cogroup<K, A, W = Unwindowed> {
    initial: Initial<A>,
    inputs: Vec<(Group, Fold)>,
    windows: W,
    of: PhantomData<fn(K)>,
}

impl<K: Data, V: Data> GroupedStream<K, V> {
    pub(super) fn new(flow: Flow) -> Self {
        GroupedStream {
            group: Group { flow, name: None },
            windows: Unwindowed,
            on_close: false,
            of: PhantomData,
        }
    }

    /// Names the repartition topic, if one is needed. By default it is named after the store.
    #[must_use]
    pub fn named(mut self, name: &str) -> Self {
        self.group.name = Some(name.to_owned());
        self
    }

    /// The serde for the keys in the repartition topic and the store.
    #[must_use]
    pub fn with_key_serde(mut self, keys: Serde<K>) -> Self {
        self.group.flow.keys = keys.codec;
        self
    }

    /// Aggregates each window separately: [`TimeWindows`], [`SlidingWindows`] or
    /// [`SessionWindows`].
    pub fn windowed_by<W: Windowing>(&self, windows: W) -> GroupedStream<K, V, W> {
        GroupedStream {
            group: self.group.clone(),
            windows,
            on_close: false,
            of: PhantomData,
        }
    }

    /// Starts an aggregate, with the value `initial`, to which this stream and others add.
    pub fn cogroup<A: Data>(
        &self,
        initial: impl Fn() -> A + Function,
        add: impl Fn(&K, &V, A) -> A + Function,
    ) -> Cogroup<K, A> {
        let empty = Cogroup {
            initial: Arc::new(initial),
            inputs: Vec::new(),
            windows: Unwindowed,
            of: PhantomData,
        };
        empty.and(self, add)
    }
}

impl<K: Data, V: Data, W: Windowing<Key<K> = Windowed<K>>> GroupedStream<K, V, W> {
    /// Emits each window once, when it closes, instead of each update.
    #[must_use]
    pub fn emit_on_close(self) -> Self {
        GroupedStream {
            on_close: true,
            ..self
        }
    }
}

impl<K: Data, V: Data, W: Windowing> GroupedStream<K, V, W> {
    fn table<A: Data>(
        &self,
        prefix: &str,
        folds: Folds,
        values: Codec,
        store: Materialized<A>,
    ) -> Table<W::Key<K>, A> {
        let shape = Shape::new::<K>(self.windows.rule(), self.on_close, values, store.0);
        Table::new(aggregate(&self.group, prefix, folds, &shape))
    }

    /// The number of records. In time windows and sessions, null values count too, as in Kafka
    /// Streams.
    pub fn count(&self, store: impl Into<Materialized<i64>>) -> Table<W::Key<K>, i64> {
        self.table(
            "KSTREAM-AGGREGATE",
            erase::count(),
            Serde::long().codec,
            store.into(),
        )
    }

    /// Starts with the first value, and combines the result so far with each later value.
    pub fn reduce(
        &self,
        reduce: impl Fn(V, &V) -> V + Function,
        store: impl Into<Materialized<V>>,
    ) -> Table<W::Key<K>, V> {
        let add = erase::reduce(reduce);
        let folds = Folds {
            merge: Some(add.clone()),
            add,
            counts: false,
        };
        self.table(
            "KSTREAM-REDUCE",
            folds,
            self.group.flow.values.clone(),
            store.into(),
        )
    }
}

impl<K: Data, V: Data, W: Unmerged> GroupedStream<K, V, W> {
    /// Starts with `initial`, and adds each record.
    pub fn aggregate<A: Data>(
        &self,
        initial: impl Fn() -> A + Function,
        add: impl Fn(&K, &V, A) -> A + Function,
        store: impl Into<Materialized<A>>,
    ) -> Table<W::Key<K>, A> {
        let initial: Initial<A> = Arc::new(initial);
        let folds = Folds {
            add: erase::fold(&initial, add),
            merge: None,
            counts: false,
        };
        let values = self.group.flow.graph().codec::<A>();
        self.table("KSTREAM-AGGREGATE", folds, values, store.into())
    }
}

impl<K: Data, V: Data> GroupedStream<K, V, SessionWindows> {
    /// Starts with `initial`, merges into it each session that a record joins, and adds the record.
    /// `merge` gets the aggregate of a session where `add` gets a value.
    pub fn aggregate<A: Data>(
        &self,
        initial: impl Fn() -> A + Function,
        add: impl Fn(&K, &V, A) -> A + Function,
        merge: impl Fn(&K, &A, A) -> A + Function,
        store: impl Into<Materialized<A>>,
    ) -> Table<Windowed<K>, A> {
        let initial: Initial<A> = Arc::new(initial);
        let folds = Folds {
            add: erase::fold(&initial, add),
            merge: Some(erase::fold(&initial, merge)),
            counts: false,
        };
        let values = self.group.flow.graph().codec::<A>();
        self.table("KSTREAM-AGGREGATE", folds, values, store.into())
    }
}

impl<K: Data, A: Data> Cogroup<K, A> {
    /// Adds the records of another stream.
    #[must_use]
    pub fn and<V: Data>(
        mut self,
        other: &GroupedStream<K, V>,
        add: impl Fn(&K, &V, A) -> A + Function,
    ) -> Self {
        if let Some((first, _)) = self.inputs.first()
            && !first.flow.same_builder(&other.group.flow)
        {
            return self;
        }

        let add = erase::fold(&self.initial, add);
        self.inputs.push((other.group.clone(), add));
        self
    }

    /// Aggregates each window separately.
    pub fn windowed_by<W: Windowing>(self, windows: W) -> Cogroup<K, A, W> {
        Cogroup {
            initial: self.initial,
            inputs: self.inputs,
            windows,
            of: PhantomData,
        }
    }
}

impl<K: Data, A: Data, W: Windowing> Cogroup<K, A, W> {
    fn table(&self, merge: Option<Fold>, store: Materialized<A>) -> Table<W::Key<K>, A> {
        let (first, _) = &self.inputs[0];
        let values = first.flow.graph().codec::<A>();
        let shape = Shape::new::<K>(self.windows.rule(), false, values, store.0);
        Table::new(cogroup(&self.inputs, merge, &shape))
    }
}

impl<K: Data, A: Data, W: Unmerged> Cogroup<K, A, W> {
    /// The table of the aggregates.
    pub fn aggregate(self, store: impl Into<Materialized<A>>) -> Table<W::Key<K>, A> {
        self.table(None, store.into())
    }
}

impl<K: Data, A: Data> Cogroup<K, A, SessionWindows> {
    /// The table of the aggregates. `merge` adds the aggregate of a session to another.
    pub fn aggregate(
        self,
        merge: impl Fn(&K, &A, A) -> A + Function,
        store: impl Into<Materialized<A>>,
    ) -> Table<Windowed<K>, A> {
        self.table(Some(erase::fold(&self.initial, merge)), store.into())
    }
}

/// The windows and the store of an aggregation.
struct Shape {
    rule: WindowRule,
    on_close: bool,
    values: Codec,
    options: StoreOptions,
    windowed: WindowedKeys,
    windowed_codec: fn(&Codec, Option<i64>) -> Codec,
}

impl Shape {
    fn new<K: Data>(
        rule: WindowRule,
        on_close: bool,
        values: Codec,
        options: StoreOptions,
    ) -> Shape {
        let values = options.values.clone().unwrap_or(values);
        Shape {
            rule,
            on_close,
            values,
            options,
            windowed: WindowedKeys::of::<K>(),
            windowed_codec: Codec::windowed::<K>,
        }
    }

    /// Adds the store for `input_count` operators, whose updates leave through `output_node`.
    fn add_store(
        &self,
        flow: &Flow,
        name: String,
        input_count: usize,
        output_node: usize,
    ) -> usize {
        let mut graph = flow.graph();
        let rule = self.rule;
        let retention = self.options.retention.unwrap_or(rule.retention());

        if let Some(error) = rule.validation_error() {
            graph.refuse(format!("{name}: {error}"));
        } else if retention < rule.retention() {
            let needed = rule.retention();
            graph.refuse(format!(
                "the store {name} keeps windows for {retention} ms, but they need {needed} ms"
            ));
        }

        let is_windowed = rule.grace().is_some();
        let layout = if is_windowed {
            let includes_end = matches!(rule, WindowRule::Sliding(_) | WindowRule::Session(_));
            Layout::Segmented(Segments {
                kind: rule.size().map_or(SlotKind::Session, SlotKind::Window),
                retention,
                // A longer retention already covers the last millisecond.
                is_retention_inclusive: includes_end && retention == rule.retention(),
                indexed: self.on_close,
            })
        } else {
            Layout::KeyValue
        };
        let codecs = [flow.keys.clone(), self.values.clone()];
        let store = graph.add_store(name, layout, codecs, &self.options);

        // The other rules read ranges, which the cache cannot answer.
        let can_cache = matches!(rule, WindowRule::None | WindowRule::Time(_)) && !self.on_close;
        let spec = &mut graph.stores[store];
        spec.cached_for = (can_cache && !self.options.uncached).then_some(output_node);
        spec.timestamped = !matches!(rule, WindowRule::Session(_));
        spec.windowed = is_windowed.then_some(self.windowed);
        spec.clocks = input_count;
        store
    }

    /// Adds the operator for one input. `clock` is the number of that input.
    fn add_operator(
        &self,
        flow: &Flow,
        name: String,
        store: usize,
        clock: usize,
        folds: Folds,
    ) -> Flow {
        let aggregate = Aggregate {
            store,
            clock,
            rule: self.rule,
            on_close: self.on_close,
            folds,
        };

        let grace = self.rule.grace();
        let keys = if grace.is_some() {
            (self.windowed_codec)(&flow.keys, self.rule.size())
        } else {
            flow.keys.clone()
        };
        let table = flow.then_named(name, Operator::Aggregate(aggregate), &[store]);
        Flow {
            keys,
            values: self.values.clone(),
            grace: grace.or(flow.grace),
            ..table
        }
    }
}

fn aggregate(group: &Group, prefix: &str, folds: Folds, shape: &Shape) -> Flow {
    let store_name = group.flow.graph().store_name(&shape.options, prefix);
    let name = group.flow.graph().name(prefix);
    let topic = group.name.as_ref().unwrap_or(&store_name);
    let flow = group.flow.by_key(topic);

    let next_node = flow.graph().nodes.len();
    let store = shape.add_store(&flow, store_name, 1, next_node);
    shape.add_operator(&flow, name, store, 0, folds)
}

fn cogroup(inputs: &[(Group, Fold)], merge: Option<Fold>, shape: &Shape) -> Flow {
    let first = &inputs[0].0.flow;
    let store_name = first
        .graph()
        .store_name(&shape.options, "COGROUPKSTREAM-AGGREGATE");

    let mut flows = Vec::new();
    for (group, _) in inputs {
        let topic = group.name.as_ref().unwrap_or(&store_name);
        flows.push(group.flow.by_key(topic));
    }
    for flow in &flows {
        flow.copartition(&flows[0]);
    }

    // One operator for each input comes first, and then the node that merges their results.
    let merge_node = first.graph().nodes.len() + inputs.len();
    let store = shape.add_store(first, store_name, inputs.len(), merge_node);

    let mut parts = Vec::new();
    for (clock, (flow, (_, add))) in flows.iter().zip(inputs).enumerate() {
        let name = flow.graph().name("COGROUPKSTREAM-AGGREGATE");
        let folds = Folds {
            add: add.clone(),
            merge: merge.clone(),
            counts: false,
        };
        parts.push(shape.add_operator(flow, name, store, clock, folds));
    }

    let name = first.graph().name("COGROUPKSTREAM-MERGE");
    Flow::merged(name, &parts)
}
