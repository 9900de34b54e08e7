//! Joins of two tables, on their keys or on a foreign key.

use std::sync::Arc;

use super::erase::{self, Function};
use super::flow::Flow;
use super::options::{ForeignKeyJoin, StoreOptions};
use super::typed::Table;
use crate::data::Data;
use crate::operator::{
    Binary, ForeignJoin, ForeignStep, JoinKind, Operator, Side, TableJoin, TopicCodec, Values,
};
use crate::serdes::{Codec, Serde};
use crate::store::Layout;

impl<K: Data, V: Data> Table<K, V> {
    /// A row for each key that both tables have.
    pub fn join<V2: Data, R: Data>(
        &self,
        other: &Table<K, V2>,
        joiner: impl Fn(&V, &V2) -> R + Function,
    ) -> Table<K, R> {
        let flow = join(&self.0, &other.0, JoinKind::Inner, erase::inner(joiner));
        Table::new(flow.new_values::<R>())
    }

    /// A row for each key of this table.
    pub fn left_join<V2: Data, R: Data>(
        &self,
        other: &Table<K, V2>,
        joiner: impl Fn(&V, Option<&V2>) -> R + Function,
    ) -> Table<K, R> {
        let flow = join(&self.0, &other.0, JoinKind::Left, erase::left(joiner));
        Table::new(flow.new_values::<R>())
    }

    /// A row for each key of either table.
    pub fn outer_join<V2: Data, R: Data>(
        &self,
        other: &Table<K, V2>,
        joiner: impl Fn(Option<&V>, Option<&V2>) -> R + Function,
    ) -> Table<K, R> {
        let flow = join(&self.0, &other.0, JoinKind::Outer, erase::outer(joiner));
        Table::new(flow.new_values::<R>())
    }

    /// A row for each row of this table whose `foreign_key` the other table has. The serde of this
    /// table must give equal values equal bytes.
    pub fn join_on<K2: Data, V2: Data, R: Data>(
        &self,
        other: &Table<K2, V2>,
        foreign_key: impl Fn(&K, &V) -> Option<K2> + Function,
        joiner: impl Fn(&V, &V2) -> R + Function,
        names: impl Into<ForeignKeyJoin<R>>,
    ) -> Table<K, R> {
        let extract = erase::binary(move |key, value| foreign_key(key?, value?));
        let joiner = erase::inner(joiner);
        self.foreign(&other.0, JoinKind::Inner, extract, joiner, names.into())
    }

    /// As `join_on`, with a row for each row of this table.
    pub fn left_join_on<K2: Data, V2: Data, R: Data>(
        &self,
        other: &Table<K2, V2>,
        foreign_key: impl Fn(&K, &V) -> Option<K2> + Function,
        joiner: impl Fn(&V, Option<&V2>) -> R + Function,
        names: impl Into<ForeignKeyJoin<R>>,
    ) -> Table<K, R> {
        let extract = erase::binary(move |key, value| foreign_key(key?, value?));
        let joiner = erase::left(joiner);
        self.foreign(&other.0, JoinKind::Left, extract, joiner, names.into())
    }

    fn foreign<R: Data>(
        &self,
        other: &Flow,
        kind: JoinKind,
        extract: Binary,
        joiner: Binary,
        options: ForeignKeyJoin<R>,
    ) -> Table<K, R> {
        let values = self.0.graph().codec::<R>();
        let result = &options.result.0;
        let names = Names::new(&self.0, options.name.as_deref(), result);
        let tables = [&self.0, self.0.partner(other)];
        Table::new(foreign_join(
            tables, kind, extract, joiner, names, values, result,
        ))
    }
}

fn join(left: &Flow, right: &Flow, kind: JoinKind, joiner: Binary) -> Flow {
    let flows = [left, left.partner(right)];
    left.copartition(flows[1]);

    let mut graph = left.graph();
    let merge = graph.name("KTABLE-MERGE");
    let this = graph.name("KTABLE-JOINTHIS");
    let other = graph.name("KTABLE-JOINOTHER");

    let tables = flows.map(|flow| flow.node);
    for side in [Side::Left, Side::Right] {
        if kind.keeps(side) {
            graph.require_old_values(tables[side as usize]);
        }
    }

    let getters = tables.map(|table| graph.uncached_getter(table));
    drop(graph);
    let join = Arc::new(TableJoin {
        kind,
        joiner,
        tables,
        getters,
    });

    let add_side = |name: String, side: Side| {
        let operator = Operator::TableJoin {
            join: join.clone(),
            side,
            send_old: false,
        };
        let other_stores = join.getters[side.other() as usize].stores();
        flows[side as usize].then_named(name, operator, &other_stores)
    };
    let sides = [add_side(this, Side::Left), add_side(other, Side::Right)];
    Flow::merged(merge, &sides)
}

/// The names of the nodes, topics and stores of a foreign-key join. The `ends` of a topic are its
/// sink and its source.
struct Names {
    registrations: String,
    subscribe: String,
    registration_ends: [String; 2],
    store: String,
    register: String,
    notify: String,
    responses: String,
    response_ends: [String; 2],
    resolve: String,
    result: String,
    result_store: String,
}

impl Names {
    /// The order is that in which Kafka Streams numbers them.
    fn new(flow: &Flow, given: Option<&str>, result: &StoreOptions) -> Names {
        let name = |suffix: &str, prefix: &str| {
            flow.graph()
                .name_or(given, &format!("-subscription-{suffix}"), prefix)
        };
        let step =
            |suffix: &str, kind: &str| name(suffix, &format!("KTABLE-FK-JOIN-SUBSCRIPTION-{kind}"));
        let ends = |topic: &str| {
            [
                name(&format!("{topic}-sink"), "KTABLE-SINK"),
                name(&format!("{topic}-source"), "KTABLE-SOURCE"),
            ]
        };

        Names {
            registrations: step("registration", "REGISTRATION") + "-topic",
            subscribe: step("registration-processor", "REGISTRATION"),
            registration_ends: ends("registration"),
            store: step("store", "STATE-STORE"),
            register: {
                // One node here does the work of two there. The number of the second is used up.
                let receive = step("receive", "PROCESSOR");
                step("join-foreign", "PROCESSOR");
                receive
            },
            notify: step("notify", "PROCESSOR"),
            responses: step("response", "RESPONSE") + "-topic",
            response_ends: ends("response"),
            resolve: step("response-resolver", "RESPONSE-RESOLVER-PROCESSOR"),
            result: name("result", "KTABLE-FK-JOIN-OUTPUT"),
            result_store: flow.graph().store_name(result, "KTABLE-FK-JOIN-OUTPUT"),
        }
    }
}

/// Adds the nodes of a foreign-key join, which `operator::foreign_key` describes.
fn foreign_join(
    [left, right]: [&Flow; 2],
    kind: JoinKind,
    extract: Binary,
    joiner: Binary,
    names: Names,
    values: Codec,
    result: &StoreOptions,
) -> Flow {
    let mut graph = left.graph();
    let bytes = Serde::bytes().codec;
    graph.require_old_values(left.node);
    let left_getter = graph.uncached_getter(left.node);
    graph.require_old_values(right.node);
    let right_getter = graph.uncached_getter(right.node);

    let codecs = [bytes.clone(), bytes.clone()];
    let subscriptions = graph.add_store(
        names.store,
        Layout::Internal,
        codecs,
        &StoreOptions::default(),
    );
    graph.stores[subscriptions].timestamped = true;
    let left_stores = left_getter.stores();
    let right_stores = [right_getter.stores(), vec![subscriptions]].concat();

    let topic = format!("{}-{}", graph.application_id, names.registrations);
    let response_topic = format!("{}-{}", graph.application_id, names.responses);
    let join = Arc::new(ForeignJoin {
        kind,
        extract,
        joiner,
        left: left_getter,
        right: right_getter,
        subscriptions,
        primary_keys: TopicCodec::new(&left.keys, format!("{topic}-pk")),
        foreign_keys: TopicCodec::new(&right.keys, format!("{topic}-fk")),
        left_values: TopicCodec::new(&left.values, format!("{topic}-vh")),
        right_values: TopicCodec::new(&right.values, response_topic),
    });

    drop(graph);

    // Each step emits records with these `keys`.
    let add_step = |parent: &Flow, name: String, step, stores: &[usize], keys: &Codec| {
        let operator = Operator::ForeignJoin(join.clone(), step);
        Flow {
            keys: keys.clone(),
            ..parent.then_named(name, operator, stores)
        }
    };

    // The left table sends subscriptions to the tasks that have its foreign keys.
    let registrations = add_step(
        left,
        names.subscribe,
        ForeignStep::Subscribe,
        &[],
        &right.keys,
    );
    let subscriber = registrations.node;
    let registrations = registrations.through(
        &names.registrations,
        names.registration_ends,
        Values::Plain(bytes.clone()),
    );
    registrations.copartition(right);

    // Those answer each subscription, and each later change of the right table.
    let merge = format!("{}-merge", names.response_ends[0]);
    let answers = [
        add_step(
            &registrations,
            names.register,
            ForeignStep::Register,
            &right_stores,
            &left.keys,
        ),
        add_step(
            right,
            names.notify,
            ForeignStep::Notify,
            &[subscriptions],
            &left.keys,
        ),
    ];

    let responses = Flow::merged(merge, &answers).through(
        &names.responses,
        names.response_ends,
        Values::Plain(bytes),
    );
    let sources = responses.copartition(left);

    // The responses are joined with the current values of the left table.
    let resolved = add_step(
        &responses,
        names.resolve,
        ForeignStep::Resolve { subscriber },
        &left_stores,
        &left.keys,
    );

    let joined = Flow {
        values,
        sources,
        ..resolved
    };
    joined.table(names.result, names.result_store, result)
}
