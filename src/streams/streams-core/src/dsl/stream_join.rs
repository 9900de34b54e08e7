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
        Stream::new(
            join(
                &self.0,
                &other.0,
                windows,
                JoinKind::Inner,
                erase::inner(joiner),
            )
            .new_values::<R>(),
        )
    }

    /// As `join`; and a record of this stream that has no partner has a result after its window has
    /// closed.
    pub fn left_join<V2: Data, R: Data>(
        &self,
        other: &Stream<K, V2>,
        windows: JoinWindows,
        joiner: impl Fn(&V, Option<&V2>) -> R + Function,
    ) -> Stream<K, R> {
        Stream::new(
            join(
                &self.0,
                &other.0,
                windows,
                JoinKind::Left,
                erase::left(joiner),
            )
            .new_values::<R>(),
        )
    }

    /// As `join`; and a record of either stream that has no partner has a result after its window
    /// has closed.
    pub fn outer_join<V2: Data, R: Data>(
        &self,
        other: &Stream<K, V2>,
        windows: JoinWindows,
        joiner: impl Fn(Option<&V>, Option<&V2>) -> R + Function,
    ) -> Stream<K, R> {
        Stream::new(
            join(
                &self.0,
                &other.0,
                windows,
                JoinKind::Outer,
                erase::outer(joiner),
            )
            .new_values::<R>(),
        )
    }

    /// A result for each record whose key the table has at that moment.
    pub fn join_table<V2: Data, R: Data>(
        &self,
        table: &Table<K, V2>,
        joiner: impl Fn(&V, &V2) -> R + Function,
    ) -> Stream<K, R> {
        Stream::new(
            join_table(&self.0, &table.0, JoinKind::Inner, erase::inner(joiner)).new_values::<R>(),
        )
    }

    /// A result for each record, with the value that the table has for its key at that moment.
    pub fn left_join_table<V2: Data, R: Data>(
        &self,
        table: &Table<K, V2>,
        joiner: impl Fn(&V, Option<&V2>) -> R + Function,
    ) -> Stream<K, R> {
        Stream::new(
            join_table(&self.0, &table.0, JoinKind::Left, erase::left(joiner)).new_values::<R>(),
        )
    }

    /// A result for each record for which the global table has the key that `select` gives.
    pub fn join_global<K2: Data, V2: Data, R: Data>(
        &self,
        table: &GlobalTable<K2, V2>,
        select: impl Fn(Option<&K>, &V) -> Option<K2> + Function,
        joiner: impl Fn(&V, &V2) -> R + Function,
    ) -> Stream<K, R> {
        let select = erase::binary(move |key, value| select(key, value?));
        Stream::new(
            join_global(
                &self.0,
                &table.0,
                select,
                JoinKind::Inner,
                erase::inner(joiner),
            )
            .new_values::<R>(),
        )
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
        Stream::new(
            join_global(
                &self.0,
                &table.0,
                select,
                JoinKind::Left,
                erase::left(joiner),
            )
            .new_values::<R>(),
        )
    }
}

fn join(left: &Flow, right: &Flow, windows: JoinWindows, kind: JoinKind, joiner: Binary) -> Flow {
    let given = windows.name.clone();
    let named = |suffix: &str, otherwise: String| {
        given
            .as_ref()
            .map_or(otherwise, |name| format!("{name}{suffix}"))
    };
    let right = left.partner(right);
    let left = left.by_key(&named("-left", left.name()));
    let right = right.by_key(&named("-right", right.name()));
    left.copartition(&right);

    let (this, other) = match kind {
        JoinKind::Inner => (
            ("KSTREAM-JOINTHIS", "-this-join"),
            ("KSTREAM-JOINOTHER", "-other-join"),
        ),
        JoinKind::Left => (
            ("KSTREAM-JOINTHIS", "-this-join"),
            ("KSTREAM-OUTEROTHER", "-outer-other-join"),
        ),
        JoinKind::Outer => (
            ("KSTREAM-OUTERTHIS", "-outer-this-join"),
            ("KSTREAM-OUTEROTHER", "-outer-other-join"),
        ),
    };

    let mut graph = left.graph();
    let generated = [
        "KSTREAM-WINDOWED",
        "KSTREAM-WINDOWED",
        this.0,
        other.0,
        "KSTREAM-MERGE",
    ];

    let [_, _, this_name, other_name, merge] = generated.map(|prefix| graph.name(prefix));
    let shared = named(
        if kind == JoinKind::Outer {
            "-outer-shared-join"
        } else {
            "-left-shared-join"
        },
        this_name.replace(this.0, "KSTREAM-OUTERSHARED"),
    );

    let names = [named(this.1, this_name), named(other.1, other_name)];
    let retention = windows
        .before
        .saturating_add(windows.after)
        .saturating_add(windows.grace);
    let layout = Layout::Segmented(Segments {
        kind: SlotKind::Record,
        retention,
        indexed: false,
    });

    let mut store = |name: &str, layout, flow: &Flow| {
        let codecs = [left.keys.clone(), flow.values.clone()];
        graph.add_store(
            format!("{name}-store"),
            layout,
            codecs,
            &StoreOptions::default(),
        )
    };

    let stores = [
        store(&names[0], layout, &left),
        store(&names[1], layout, &right),
    ];
    let waiting = (kind != JoinKind::Inner && !windows.eager)
        .then(|| store(&shared, Layout::Internal, &left));
    graph.stores[stores[0]].clocks = 1;
    drop(graph);
    let all = Vec::from_iter(stores.into_iter().chain(waiting));

    let join = Arc::new(StreamJoin {
        kind,
        windows,
        joiner,
        stores,
        waiting,
    });

    let side = |flow: &Flow, side: Side| {
        flow.then_named(
            names[side as usize].clone(),
            Operator::StreamJoin(join.clone(), side),
            &all,
        )
    };

    Flow::merged(
        named("-merge", merge),
        &[side(&left, Side::Left), side(&right, Side::Right)],
    )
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
    Flow {
        sources,
        ..stream.then(
            prefix,
            Operator::Lookup(Lookup {
                table,
                select: None,
                kind,
                joiner,
            }),
            &stores,
        )
    }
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
