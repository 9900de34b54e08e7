//! Joins of a stream with another stream, a table or a global table.

use std::sync::Arc;

use super::erase::{self, Function};
use super::flow::Flow;
use super::options::StoreOptions;
use super::typed::{Stream, Table};
use crate::data::Data;
use crate::operator::{Binary, Getter, JoinKind, Lookup, Operator, Side, StreamJoin};
use crate::processor::{GlobalTable, Handle};
use crate::store::{Layout, Segments, SlotKind};
use crate::window::JoinWindows;

impl<K: Data, V: Data> Stream<K, V> {
    /// A result for each pair of records that have the same key and are near in time. It has the
    /// later timestamp.
    pub fn join<V2: Data, R: Data>(
        &self,
        other: &Stream<K, V2>,
        windows: JoinWindows,
        joiner: impl Fn(&V, &V2) -> R + Function,
    ) -> Stream<K, R> {
        let joiner = erase::inner(joiner);
        let flow = join(&self.0, &other.0, windows, JoinKind::Inner, joiner);
        Stream::new(flow.new_values::<R>())
    }

    /// As `join`; and a record of this stream that has no partner has a result after its window has
    /// closed.
    pub fn left_join<V2: Data, R: Data>(
        &self,
        other: &Stream<K, V2>,
        windows: JoinWindows,
        joiner: impl Fn(&V, Option<&V2>) -> R + Function,
    ) -> Stream<K, R> {
        let joiner = erase::left(joiner);
        let flow = join(&self.0, &other.0, windows, JoinKind::Left, joiner);
        Stream::new(flow.new_values::<R>())
    }

    /// As `join`; and a record of either stream that has no partner has a result after its window
    /// has closed.
    pub fn outer_join<V2: Data, R: Data>(
        &self,
        other: &Stream<K, V2>,
        windows: JoinWindows,
        joiner: impl Fn(Option<&V>, Option<&V2>) -> R + Function,
    ) -> Stream<K, R> {
        let joiner = erase::outer(joiner);
        let flow = join(&self.0, &other.0, windows, JoinKind::Outer, joiner);
        Stream::new(flow.new_values::<R>())
    }

    /// A result for each record whose key the table has at that moment.
    pub fn join_table<V2: Data, R: Data>(
        &self,
        table: &Table<K, V2>,
        joiner: impl Fn(&V, &V2) -> R + Function,
    ) -> Stream<K, R> {
        let flow = join_table(&self.0, &table.0, JoinKind::Inner, erase::inner(joiner));
        Stream::new(flow.new_values::<R>())
    }

    /// A result for each record, with the value that the table has for its key at that moment.
    pub fn left_join_table<V2: Data, R: Data>(
        &self,
        table: &Table<K, V2>,
        joiner: impl Fn(&V, Option<&V2>) -> R + Function,
    ) -> Stream<K, R> {
        let flow = join_table(&self.0, &table.0, JoinKind::Left, erase::left(joiner));
        Stream::new(flow.new_values::<R>())
    }

    /// A result for each record for which the global table has the key that `select` gives.
    pub fn join_global<K2: Data, V2: Data, R: Data>(
        &self,
        table: &GlobalTable<K2, V2>,
        select: impl Fn(Option<&K>, &V) -> Option<K2> + Function,
        joiner: impl Fn(&V, &V2) -> R + Function,
    ) -> Stream<K, R> {
        let select = erase::binary(move |key, value| select(key, value?));
        let joiner = erase::inner(joiner);
        let flow = join_global(&self.0, &table.0, select, JoinKind::Inner, joiner);
        Stream::new(flow.new_values::<R>())
    }

    /// A result for each record, with the value that the global table has for the key that `select`
    /// gives.
    pub fn left_join_global<K2: Data, V2: Data, R: Data>(
        &self,
        table: &GlobalTable<K2, V2>,
        select: impl Fn(Option<&K>, &V) -> Option<K2> + Function,
        joiner: impl Fn(&V, Option<&V2>) -> R + Function,
    ) -> Stream<K, R> {
        let select = erase::binary(move |key, value| select(key, value?));
        let joiner = erase::left(joiner);
        let flow = join_global(&self.0, &table.0, select, JoinKind::Left, joiner);
        Stream::new(flow.new_values::<R>())
    }
}

fn join(left: &Flow, right: &Flow, windows: JoinWindows, kind: JoinKind, joiner: Binary) -> Flow {
    let join_name = windows.name.clone();
    let named = |suffix: &str, generated: String| match &join_name {
        Some(name) => format!("{name}{suffix}"),
        None => generated,
    };

    let right = left.partner(right);
    let left = left.by_key(&named("-left", left.name()));
    let right = right.by_key(&named("-right", right.name()));
    left.copartition(&right);

    // The names are those of Kafka Streams, which calls the left side "this" and the right side
    // "other".
    let (left_prefix, left_suffix, shared_suffix) = match kind {
        JoinKind::Inner | JoinKind::Left => ("KSTREAM-JOINTHIS", "-this-join", "-left-shared-join"),
        JoinKind::Outer => (
            "KSTREAM-OUTERTHIS",
            "-outer-this-join",
            "-outer-shared-join",
        ),
    };
    let (right_prefix, right_suffix) = match kind {
        JoinKind::Inner => ("KSTREAM-JOINOTHER", "-other-join"),
        JoinKind::Left | JoinKind::Outer => ("KSTREAM-OUTEROTHER", "-outer-other-join"),
    };

    // Kafka Streams has a node for each window store, and those take the first two numbers.
    let mut graph = left.graph();
    graph.name("KSTREAM-WINDOWED");
    graph.name("KSTREAM-WINDOWED");
    let generated_left = graph.name(left_prefix);
    let generated_shared = generated_left.replace(left_prefix, "KSTREAM-OUTERSHARED");
    let left_name = named(left_suffix, generated_left);
    let right_name = named(right_suffix, graph.name(right_prefix));
    let merge_name = named("-merge", graph.name("KSTREAM-MERGE"));
    let shared_name = named(shared_suffix, generated_shared);

    let retention = windows
        .before
        .saturating_add(windows.after)
        .saturating_add(windows.grace);
    let layout = Layout::Segmented(Segments {
        kind: SlotKind::Record,
        retention,
        is_retention_inclusive: true,
        indexed: false,
    });

    // Each side has a window store. Records that wait for a partner share a third store.
    let mut add_store = |name: &str, layout, flow: &Flow| {
        let codecs = [left.keys.clone(), flow.values.clone()];
        let options = StoreOptions::default();
        graph.add_store(format!("{name}-store"), layout, codecs, &options)
    };
    let left_store = add_store(&left_name, layout, &left);
    let right_store = add_store(&right_name, layout, &right);
    let waits_for_partners = kind != JoinKind::Inner && !windows.eager;
    let waiting = waits_for_partners.then(|| add_store(&shared_name, Layout::Internal, &left));

    // The left store keeps the stream time of the whole join.
    graph.stores[left_store].clocks = 1;
    drop(graph);

    let mut all_stores = vec![left_store, right_store];
    all_stores.extend(waiting);
    let join = Arc::new(StreamJoin {
        kind,
        windows,
        joiner,
        stores: [left_store, right_store],
        waiting,
    });

    let operator = |side| Operator::StreamJoin(join.clone(), side);
    let left = left.then_named(left_name, operator(Side::Left), &all_stores);
    let right = right.then_named(right_name, operator(Side::Right), &all_stores);
    Flow::merged(merge_name, &[left, right])
}

fn join_table(stream: &Flow, table: &Flow, kind: JoinKind, joiner: Binary) -> Flow {
    if !stream.same_builder(table) {
        return stream.clone();
    }

    let stream = stream.by_key(&stream.name());
    let sources = stream.copartition(table);
    let table = stream.graph().getter(table.node);
    let prefix = if kind == JoinKind::Left {
        "KSTREAM-LEFTJOIN"
    } else {
        "KSTREAM-JOIN"
    };

    let stores = table.stores();
    let lookup = Lookup {
        table,
        select: None,
        kind,
        joiner,
    };
    let joined = stream.then(prefix, Operator::Lookup(lookup), &stores);
    Flow { sources, ..joined }
}

fn join_global(
    stream: &Flow,
    table: &Handle,
    select: Binary,
    kind: JoinKind,
    joiner: Binary,
) -> Flow {
    let Some(store) = stream.graph().resolve(table) else {
        return stream.clone();
    };

    let lookup = Lookup {
        table: Getter::Store(store),
        select: Some(select),
        kind,
        joiner,
    };
    stream.then("KSTREAM-LEFTJOIN", Operator::Lookup(lookup), &[store])
}
