//! A generated program as a topology.

use std::time::Duration;

use milena_streams::{
    Builder, Data, GroupedStream, JoinWindows, Materialized, Serde, SessionWindows, SlidingWindows,
    Stream, StreamRecord, Table, TestDriver, TimeWindows, Windowed, Windowing,
};

use crate::workload::operation::companion::program::{
    Emit, Fold, Join, Operator, Partitions, Route, Row, Stage, joined, passes,
};
use crate::workload::operation::companion::user::User;

type Numbers = Stream<i64, i64>;

/// Adds the operators of `stage` to a topology.
pub(super) fn add(builder: &Builder, stage: &Stage) {
    let program = stage.program;
    let size = millis(program.size_ms.into());
    let grace = millis(program.grace());
    let stream = || left_stream(builder, stage);

    match program.operator {
        Operator::Copy => write(stage, &stream()),
        Operator::Total => write_aggregates(stage, fold(stage, &stream().group_by_key())),
        Operator::Tumbling | Operator::Hopping => {
            let windows = TimeWindows::hopping(size, millis(program.advance()));
            in_windows(stage, &stream(), windows.grace(grace));
        }
        Operator::Session => in_windows(
            stage,
            &stream(),
            SessionWindows::with_gap(size).grace(grace),
        ),
        Operator::Sliding => in_windows(stage, &stream(), SlidingWindows::of(size).grace(grace)),
        Operator::Regroup => write_aggregates(stage, regroup(builder, stage)),
        Operator::TableJoin | Operator::ForeignJoin => {
            write(stage, &join_tables(builder, stage).to_stream());
        }
        Operator::StreamJoin => {
            let right = builder.stream(&stage.inputs[1], Serde::long(), Serde::json());
            write(stage, &join_streams(stage, &stream(), &right));
        }
        Operator::SelfJoin | Operator::Lookup => {
            let branches = stream().split();
            let odd = branches.branch(|_, value| value.is_some_and(|value| value % 2 == 1));
            write(stage, &join_streams(stage, &odd, &branches.otherwise()));
        }
    }
}

fn left_stream(builder: &Builder, stage: &Stage) -> Numbers {
    let program = stage.program;
    let stream = builder
        .stream(&stage.inputs[0], Serde::long(), Serde::<i64>::json())
        .filter_values(move |value| passes(program.filter, *value))
        .map_values(move |value| value + i64::from(program.add));

    let rekeyed = || stream.select_key(move |_, value| Some(program.key_of(*value?)));
    match program.route {
        Route::Direct => stream,
        Route::Topic => rekeyed(),
        Route::Repartition => rekeyed().repartition(&*name(stage, "route")),
    }
}

fn table(builder: &Builder, topic: &str) -> Table<i64, i64> {
    builder.table(
        topic,
        Serde::long(),
        Serde::json(),
        &*format!("{topic}-rows"),
    )
}

fn left_table(builder: &Builder, stage: &Stage) -> Table<i64, i64> {
    let program = stage.program;
    table(builder, &stage.inputs[0])
        .filter(move |_, value| passes(program.filter, *value))
        .map_values(move |value| value + i64::from(program.add))
}

fn fold<W: Windowing>(
    stage: &Stage,
    groups: &GroupedStream<i64, i64, W>,
) -> Table<W::Key<i64>, i64> {
    let mut store = Materialized::<i64>::named(&name(stage, "aggregates"));
    if stage.program.emit == Emit::Delayed {
        // The delay counts from the first update that arrives, which a cache may leave out.
        store = store.without_cache();
    }

    match stage.program.fold {
        Fold::Count => groups.count(store),
        Fold::Sum => groups.reduce(|sum, value| sum + value, store),
    }
}

fn in_windows<W: Windowing<Key<i64> = Windowed<i64>>>(stage: &Stage, stream: &Numbers, windows: W) {
    let groups = stream.group_by_key().windowed_by(windows);
    let aggregates = match stage.program.emit {
        Emit::Changes | Emit::Delayed => fold(stage, &groups),
        Emit::Final => fold(stage, &groups.emit_on_close()),
        Emit::Suppressed => {
            fold(stage, &groups).suppress_until_window_closes(&*name(stage, "buffer"))
        }
    };
    write_aggregates(stage, aggregates);
}

fn regroup(builder: &Builder, stage: &Stage) -> Table<i64, i64> {
    let program = stage.program;
    let groups =
        left_table(builder, stage).group_by(move |_, value| (program.key_of(*value), *value));

    let store = name(stage, "aggregates");
    match program.fold {
        Fold::Count => groups.count(&*store),
        Fold::Sum => groups.reduce(|sum, value| sum + value, |sum, value| sum - value, &*store),
    }
}

fn join_tables(builder: &Builder, stage: &Stage) -> Table<i64, i64> {
    let program = stage.program;
    let left = left_table(builder, stage);
    let right = table(builder, &stage.inputs[1]);
    let foreign_key = move |_: &i64, value: &i64| Some(program.key_of(*value));
    let name = name(stage, "join");

    match (program.operator, program.join) {
        (Operator::ForeignJoin, Join::Inner) => left.join_on(&right, foreign_key, inner, &*name),
        (Operator::ForeignJoin, _) => left.left_join_on(&right, foreign_key, with_left, &*name),
        (_, Join::Inner) => left.join(&right, inner),
        (_, Join::Left) => left.left_join(&right, with_left),
        (_, Join::Outer) => left.outer_join(&right, joined),
    }
}

fn join_streams(stage: &Stage, left: &Numbers, right: &Numbers) -> Numbers {
    let program = stage.program;
    let name = name(stage, "join");
    let windows = JoinWindows::of(millis(program.size_ms.into()))
        .grace(millis(program.grace()))
        .named(&name);

    match (program.operator, program.join) {
        (Operator::Lookup, Join::Inner) => left.join_table(&right.to_table(&*name), inner),
        (Operator::Lookup, _) => left.left_join_table(&right.to_table(&*name), with_left),
        (_, Join::Inner) => left.join(right, windows, inner),
        (_, Join::Left) => left.left_join(right, windows, with_left),
        (_, Join::Outer) => left.outer_join(right, windows, joined),
    }
}

fn inner(left: &i64, right: &i64) -> i64 {
    joined(Some(left), Some(right))
}

fn with_left(left: &i64, right: Option<&i64>) -> i64 {
    joined(Some(left), right)
}

fn write_aggregates<K: Data>(stage: &Stage, mut aggregates: Table<K, i64>) {
    let program = stage.program;
    if program.emit == Emit::Delayed {
        aggregates =
            aggregates.suppress_for(millis(program.size_ms.into()), &*name(stage, "buffer"));
    }

    let kept = aggregates.filter(move |_, aggregate| program.keeps_aggregate(*aggregate));
    write(stage, &kept.to_stream());
}

fn write<K: Data>(stage: &Stage, results: &Stream<K, i64>) {
    results.with_value_serde(Serde::json()).to(&stage.output);
}

fn name(stage: &Stage, part: &str) -> String {
    format!("{}-{part}", stage.output)
}

fn millis(span: i64) -> Duration {
    Duration::from_millis(span.unsigned_abs())
}

/// The output of the test driver.
pub(super) fn drive(_: &User, stage: &Stage, inputs: &[Partitions]) -> Vec<Row> {
    let builder = Builder::new("driver");
    add(&builder, stage);
    let topology = builder.build().expect("the topology is valid");

    let mut driver = TestDriver::new(&topology);
    let mut rows = Vec::new();
    for (topic, partitions) in stage.inputs.iter().zip(inputs) {
        for events in partitions {
            // A driver has one stream time, and the application one for each partition.
            if stage.program.is_ordered() {
                driver = TestDriver::new(&topology);
            }

            for event in events {
                let record = StreamRecord {
                    key: Some(event.key),
                    value: event.value,
                    timestamp: event.time,
                    headers: Vec::new(),
                };
                driver
                    .send_record(topic, record)
                    .expect("the record is valid");
            }
            for record in driver.read_raw(&stage.output) {
                rows.push(Row::parse(
                    record.key.as_deref(),
                    record.value.as_deref(),
                    record.timestamp,
                ));
            }
        }
    }
    rows
}
