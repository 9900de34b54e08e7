//! The topologies of `tests/data/golden/streams/Golden.java`, under the same names.

use std::ops::Bound;

use milena_streams_core::*;

use crate::support::{ms, stream, table};

type Texts = Stream<String, String>;
type Rows = Table<String, String>;
type Groups = GroupedStream<String, String>;
pub type Case = (&'static str, fn(&Builder));

fn unnamed<V>() -> Materialized<V> {
    Materialized::default()
}

fn grouped(b: &Builder, topic: &str) -> Groups {
    stream(b, topic).group_by_key()
}

fn values(b: &Builder, topic: &str) -> Groups {
    stream(b, topic).filter_values(|_| true).group_by_key()
}

fn target(value: &str) -> Option<String> {
    (&value[1..2] != "4").then(|| format!("k{}", &value[1..2]))
}

fn retargeted(b: &Builder, topic: &str) -> Texts {
    stream(b, topic).select_key(|_, value| target(value?))
}

fn low(value: Option<&String>) -> bool {
    value.is_some_and(|value| value.as_str() < "n")
}

fn only_low(rows: Rows) -> Rows {
    rows.filter(|_, value| low(Some(value)))
}

fn upper(rows: Rows) -> Rows {
    rows.map_values(|value| value.to_uppercase())
}

fn out<K: Data, V: Data>(table: Table<K, V>) {
    table.to_stream().to("out");
}

fn start() -> String {
    "^".to_owned()
}

// functions of the DSL get `&K` and `&V`
type Text = String;

fn append(_: &Text, value: &Text, sum: String) -> String {
    format!("{sum}{:.1}", *value)
}

fn append_key(key: &Text, value: &Text, sum: String) -> String {
    format!("{sum}{key}{:.1}", *value)
}

fn merge(_: &Text, session: &Text, sum: String) -> String {
    format!("{sum}({})", String::len(session))
}

fn reduce(sum: String, value: &Text) -> String {
    append(value, value, sum)
}

fn outer(left: Option<&String>, right: Option<&String>) -> String {
    format!(
        "{}|{}",
        left.map_or("null", String::as_str),
        right.map_or("null", String::as_str)
    )
}

fn left(left: &Text, right: Option<&String>) -> String {
    outer(Some(left), right)
}

fn pair(left: &Text, right: &Text) -> String {
    outer(Some(left), Some(right))
}

pub const STREAMS: &[Case] = &[
    ("filter", |b| {
        stream(b, "a")
            .filter(|k, v| k.is_none() || low(v))
            .peek(|_, _| {})
            .to("out")
    }),
    ("map", |b| {
        stream(b, "a")
            .map(|k, v| (v, k))
            .map_values(|v| v.to_uppercase())
            .to("out")
    }),
    ("flat_map", |b| {
        stream(b, "a")
            .flat_map(|k, v| {
                if low(v.as_ref()) {
                    vec![(k.clone(), v.clone()), (v, k)]
                } else {
                    Vec::new()
                }
            })
            .flat_map_values(|v| [v.clone(), v.to_uppercase()])
            .to("out");
    }),
    ("branch", |b| {
        let split = stream(b, "a").merge(&stream(b, "b")).split();
        let first = split.branch(|_, v| low(v));
        let second = split.branch(|k, _| k.is_some_and(|k| k == "k1"));
        let rest = split.otherwise();
        first.to("out");
        second.map_values(|v| v.to_uppercase()).to("out");
        rest.foreach(|_, _| {});
        rest.group_by_key().count(unnamed()).to_stream().to("rest");
    }),
    ("fan_out", |b| {
        let twice = stream(b, "a").flat_map_values(|v| [v.clone(), v + "!"]);
        twice.to("out");
        twice.map_values(|v| v.to_uppercase()).to("out");
    }),
    ("repartition", |b| {
        let once = retargeted(b, "a").repartition(Repartitioned::default());
        once.repartition(Repartitioned::named("again").partitions(1))
            .to("out");
    }),
    ("timestamps", |b| {
        let shifted = stream(b, "a").timestamps(|_, v, time| if low(v) { time - 30 } else { time });
        out(shifted.group_by_key().count(unnamed()));
    }),
    ("dead_letters", |b| {
        b.stream("a", Serde::string(), Serde::integer())
            .try_map_values(|v| {
                if v % 2 == 0 {
                    Err("even".into())
                } else {
                    Ok(f64::from(v) / 2.0)
                }
            })
            .to("out");
    }),
];

fn tumbling() -> TimeWindows {
    TimeWindows::tumbling(ms(10)).grace(ms(5))
}

fn hopping() -> TimeWindows {
    TimeWindows::hopping(ms(12), ms(5)).grace(ms(3))
}

fn sliding() -> SlidingWindows {
    SlidingWindows::of(ms(20)).grace(ms(8))
}

fn sessions() -> SessionWindows {
    SessionWindows::with_gap(ms(7)).grace(ms(9))
}

fn both(b: &Builder) -> Cogroup<String, String> {
    values(b, "a")
        .cogroup(start, append)
        .and(&values(b, "b"), append_key)
}

fn kept<V>() -> Materialized<V> {
    Materialized::named("kept").retention(ms(1_000_000))
}

fn reduced<W: Windowing>(b: &Builder, topic: &str, windows: W) -> Table<W::Key<String>, String> {
    values(b, topic)
        .windowed_by(windows)
        .reduce(reduce, unnamed())
}

pub const AGGREGATES: &[Case] = &[
    ("count", |b| out(grouped(b, "a").count(unnamed()))),
    ("reduce", |b| out(grouped(b, "a").reduce(reduce, unnamed()))),
    ("aggregate", |b| {
        out(grouped(b, "a").aggregate(start, append_key, "sums"))
    }),
    ("group_by", |b| {
        out(retargeted(b, "a").group_by_key().count(unnamed()))
    }),
    ("group_by_named", |b| {
        let groups = retargeted(b, "a").group_by_key().named("targets");
        out(groups.reduce(reduce, unnamed()));
        groups.count(unnamed()).to_stream().to("counts");
    }),
    ("cogroup", |b| {
        let first = grouped(b, "a").cogroup(start, append);
        out(first
            .and(&retargeted(b, "b").group_by_key(), append_key)
            .aggregate(unnamed()));
    }),
    ("cogroup_hopping", |b| {
        out(both(b).windowed_by(hopping()).aggregate(unnamed()))
    }),
    ("cogroup_sliding", |b| {
        out(both(b).windowed_by(sliding()).aggregate(unnamed()))
    }),
    ("cogroup_session", |b| {
        out(both(b).windowed_by(sessions()).aggregate(merge, unnamed()))
    }),
    ("tumbling", |b| {
        out(grouped(b, "a").windowed_by(tumbling()).count(unnamed()))
    }),
    ("tumbling_no_grace", |b| {
        out(reduced(b, "a", TimeWindows::tumbling(ms(10))))
    }),
    ("hopping", |b| {
        out(values(b, "a")
            .windowed_by(hopping())
            .aggregate(start, append_key, unnamed()))
    }),
    ("sliding", |b| {
        out(grouped(b, "a")
            .windowed_by(sliding())
            .aggregate(start, append, unnamed()))
    }),
    ("sliding_no_grace", |b| {
        out(grouped(b, "a")
            .windowed_by(SlidingWindows::of(ms(9)))
            .reduce(reduce, unnamed()))
    }),
    ("sliding_early", |b| {
        out(grouped(b, "a")
            .windowed_by(SlidingWindows::of(ms(90)).grace(ms(20)))
            .count(unnamed()))
    }),
    ("session", |b| {
        out(values(b, "a")
            .windowed_by(sessions())
            .aggregate(start, append, merge, unnamed()))
    }),
    ("session_count", |b| {
        out(grouped(b, "a").windowed_by(sessions()).count(unnamed()))
    }),
    ("session_no_grace", |b| {
        out(reduced(b, "a", SessionWindows::with_gap(ms(10))))
    }),
    ("tumbling_close", |b| {
        out(grouped(b, "a")
            .windowed_by(tumbling())
            .emit_on_close()
            .count(kept()))
    }),
    ("hopping_close", |b| {
        out(values(b, "a")
            .windowed_by(hopping())
            .emit_on_close()
            .reduce(reduce, kept()))
    }),
    ("sliding_close", |b| {
        out(grouped(b, "a")
            .windowed_by(sliding())
            .emit_on_close()
            .count(kept()))
    }),
    ("session_close", |b| {
        out(grouped(b, "a")
            .windowed_by(sessions())
            .emit_on_close()
            .count(unnamed()))
    }),
    ("windowed_join", |b| {
        out(reduced(b, "a", tumbling()).outer_join(&reduced(b, "b", tumbling()), outer))
    }),
    ("session_join", |b| {
        out(reduced(b, "a", sessions()).left_join(&reduced(b, "b", sessions()), left))
    }),
];

pub const SUPPRESSION: &[Case] = &[
    ("suppress_time", |b| {
        out(table(b, "a").suppress_for(ms(15), Buffer::default()))
    }),
    ("suppress_records", |b| {
        out(table(b, "a").suppress_for(ms(40), Buffer::named("held").max_records(2).emit_early()))
    }),
    ("suppress_bytes", |b| {
        out(table(b, "a").suppress_for(ms(40), Buffer::default().max_bytes(110).emit_early()))
    }),
    ("suppress_hopping", |b| {
        out(reduced(b, "a", hopping()).suppress_until_window_closes(Buffer::default()))
    }),
    ("suppress_session", |b| {
        out(reduced(b, "a", sessions()).suppress_until_window_closes(Buffer::default()))
    }),
    ("suppress_join", |b| {
        stream(b, "b")
            .left_join_table(&table(b, "a").suppress_for(ms(15), Buffer::default()), left)
            .to("out");
    }),
];

fn near() -> JoinWindows {
    JoinWindows::of(ms(8)).grace(ms(6))
}

fn uneven() -> JoinWindows {
    JoinWindows::of(ms(8))
        .grace(ms(2))
        .before(ms(3))
        .after(ms(14))
        .named("pairs")
}

fn eager() -> JoinWindows {
    JoinWindows::of(ms(8)).grace(ms(86_400_000 - 16)).eager()
}

fn global(b: &Builder) -> GlobalTable<String, String> {
    b.global_table("g", Serde::string(), Serde::string(), "all")
}

pub const STREAM_JOINS: &[Case] = &[
    ("join", |b| {
        stream(b, "a").join(&stream(b, "b"), near(), pair).to("out")
    }),
    ("left_join", |b| {
        stream(b, "a")
            .left_join(&stream(b, "b"), near(), left)
            .to("out")
    }),
    ("outer_join", |b| {
        stream(b, "a")
            .outer_join(&stream(b, "b"), near(), outer)
            .to("out")
    }),
    ("left_join_uneven", |b| {
        stream(b, "a")
            .left_join(&stream(b, "b"), uneven(), left)
            .to("out")
    }),
    ("outer_join_uneven", |b| {
        stream(b, "a")
            .outer_join(&stream(b, "b"), uneven(), outer)
            .to("out")
    }),
    ("outer_join_no_grace", |b| {
        stream(b, "a")
            .outer_join(&stream(b, "b"), JoinWindows::of(ms(5)), outer)
            .to("out")
    }),
    ("left_join_eager", |b| {
        stream(b, "a")
            .left_join(&stream(b, "b"), eager(), left)
            .to("out")
    }),
    ("outer_join_eager", |b| {
        stream(b, "a")
            .outer_join(&stream(b, "b"), eager(), outer)
            .to("out")
    }),
    ("self_join", |b| {
        let a = stream(b, "a");
        a.join(&a, near(), pair).to("out");
    }),
    ("join_rekeyed", |b| {
        retargeted(b, "a")
            .join(
                &stream(b, "b").select_key(|k, _| k.cloned()),
                near().named("pairs"),
                pair,
            )
            .to("out");
    }),
    ("left_join_rekeyed", |b| {
        retargeted(b, "a")
            .left_join(&stream(b, "b"), near(), left)
            .to("out")
    }),
    ("stream_table", |b| {
        stream(b, "a").join_table(&table(b, "b"), pair).to("out")
    }),
    ("stream_table_left", |b| {
        retargeted(b, "a")
            .left_join_table(&upper(only_low(table(b, "b"))), left)
            .to("out")
    }),
    ("stream_global", |b| {
        stream(b, "a")
            .join_global(&global(b), |_, v| target(v), pair)
            .to("out")
    }),
    ("stream_global_left", |b| {
        let joined = stream(b, "a").left_join_global(&global(b), |_, v| target(v), left);
        out(joined.group_by_key().reduce(reduce, unnamed()));
    }),
];

fn by_target(rows: Rows) -> GroupedTable<String, String> {
    rows.group_by(|_, value| (format!("k{}", &value[1..2]), value.clone()))
}

pub const TABLES: &[Case] = &[
    ("table", |b| out(table(b, "a"))),
    ("table_filter", |b| out(upper(only_low(table(b, "a"))))),
    ("table_filter_stored", |b| {
        out(only_low(b.table(
            "a",
            Serde::string(),
            Serde::string(),
            "rows",
        )))
    }),
    ("table_materialized", |b| {
        out(
            by_target(upper(only_low(table(b, "a")).materialize("low")).materialize("upper"))
                .count(unnamed()),
        );
    }),
    ("to_table", |b| out(retargeted(b, "a").to_table("rows"))),
    ("table_count", |b| {
        out(by_target(stream(b, "a").to_table(unnamed())).count(unnamed()))
    }),
    ("table_reduce", |b| {
        out(by_target(table(b, "a")).reduce(reduce, |sum, v| reduce(sum + "-", v), unnamed()))
    }),
    ("table_aggregate", |b| {
        let rows = by_target(grouped(b, "a").reduce(|_, v| v.clone(), unnamed()));
        out(rows.aggregate(
            || 0,
            |_, v, sum| sum + v.len() as i64,
            |_, v, sum| sum - v.len() as i64,
            unnamed(),
        ));
    }),
    ("table_join", |b| {
        out(table(b, "a").join(&table(b, "b"), pair))
    }),
    ("table_left_join", |b| {
        out(table(b, "a").left_join(&table(b, "b"), left))
    }),
    ("table_outer_join", |b| {
        out(table(b, "a")
            .outer_join(&table(b, "b"), outer)
            .materialize("pairs"))
    }),
    ("table_three_joins", |b| {
        let two = table(b, "a").left_join(&only_low(table(b, "b")), left);
        out(by_target(two.join(&upper(table(b, "c")), pair)).count(unnamed()));
    }),
    ("table_outer_chain", |b| {
        out(table(b, "a")
            .outer_join(&table(b, "b"), outer)
            .outer_join(&table(b, "c"), outer))
    }),
    ("foreign_key", |b| {
        out(table(b, "a").join_on(
            &table(b, "b"),
            |_, v| target(v),
            pair,
            ForeignKeyJoin::default(),
        ))
    }),
    ("foreign_key_left", |b| {
        let names = ForeignKeyJoin::named("link").materialized("pairs");
        out(table(b, "a").left_join_on(&table(b, "b"), |_, v| target(v), left, names));
    }),
    ("foreign_key_count", |b| {
        let joined = table(b, "a").join_on(
            &only_low(table(b, "b")),
            |_, v| target(v),
            pair,
            ForeignKeyJoin::default(),
        );
        out(by_target(joined).count(unnamed()));
    }),
    ("foreign_key_self", |b| {
        let a = table(b, "a");
        out(a.left_join_on(&a, |_, v| target(v), left, ForeignKeyJoin::default()));
    }),
];

type Context<'a> = ProcessorContext<'a, String, String>;

struct Batch {
    store: KeyValueStore<String, String>,
    wall_clock: Option<Timer>,
}

impl Processor<String, String> for Batch {
    type Key = String;
    type Value = String;

    fn init(&mut self, schedule: &mut Schedule<'_>) {
        schedule.every(ms(20), Clock::StreamTime);
        self.wall_clock = Some(schedule.every(ms(50), Clock::WallClock));
    }

    async fn process(
        &mut self,
        record: StreamRecord<String, String>,
        context: &mut Context<'_>,
    ) -> Result<(), BoxError> {
        let Some(key) = &record.key else {
            return Ok(());
        };

        let value = self.store.get(context, key).await?;
        context.forward(StreamRecord {
            value,
            ..record.clone()
        });

        match &record.value {
            Some(value) => Ok(self.store.put(context, key, value)?),
            None => Ok(self.store.delete(context, key)?),
        }
    }

    async fn punctuate(
        &mut self,
        timer: Timer,
        time: i64,
        context: &mut Context<'_>,
    ) -> Result<(), BoxError> {
        let delete = Some(timer) == self.wall_clock;
        let keys = ["k1", "k3"].map(String::from);
        let [from, to] = if delete {
            [Bound::Unbounded; 2]
        } else {
            keys.each_ref().map(Bound::Included)
        };

        for entry in self
            .store
            .range(context, from, to, delete, usize::MAX)
            .await?
        {
            if delete {
                self.store.delete(context, &entry.key)?;
            }
            context.forward(StreamRecord::new(entry.key, entry.value, time));
        }

        Ok(())
    }
}

#[derive(Clone)]
struct Near(WindowStore<String, String>, SessionStore<String, String>);

impl Processor<String, String> for Near {
    type Key = String;
    type Value = String;

    async fn process(
        &mut self,
        record: StreamRecord<String, String>,
        context: &mut Context<'_>,
    ) -> Result<(), BoxError> {
        let (Some(key), Near(windows, sessions)) = (&record.key, &*self) else {
            return Ok(());
        };

        let time = record.timestamp;
        let start = record.timestamp - record.timestamp % 4;
        let mut text = windows
            .get(context, key, start)
            .await?
            .unwrap_or("null".to_owned());
        for (window, value) in windows.fetch(context, key, time - 15, time + 15).await? {
            text += &format!(" {}={value}", window.start);
        }

        for (Window { start, end }, value) in sessions.fetch(context, key, time - 10, time).await? {
            text += &format!(" {start}-{end}={value}");
        }

        let session = Window { start, end: time };
        match &record.value {
            Some(value) => windows
                .put(context, key, start, value)
                .and(sessions.put(context, key, session, value))?,
            None => windows
                .delete(context, key, start)
                .and(sessions.delete(context, key, session))?,
        }

        // `process_values` puts the key back
        context.forward(StreamRecord {
            key: None,
            value: Some(text),
            ..record
        });
        Ok(())
    }
}

pub const PROCESSORS: &[Case] = &[
    ("punctuation", |b| {
        let store = b.key_value_store("last", Serde::string(), Serde::string());
        stream(b, "a")
            .process(&[&store.clone()], move || Batch {
                store: store.clone(),
                wall_clock: None,
            })
            .to("out");
    }),
    ("processor_windows", |b| {
        let windows = b.window_store("windows", Serde::string(), Serde::string(), ms(4), ms(20));
        let sessions = b.session_store("sessions", Serde::string(), Serde::string(), ms(25));
        let near = Near(windows.clone(), sessions.clone());
        let found = stream(b, "a").process_values(&[&windows, &sessions], move || near.clone());
        out(found.group_by_key().reduce(|_, v| v.clone(), unnamed()));
    }),
];
