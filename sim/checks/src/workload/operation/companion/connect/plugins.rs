//! The plugins of the simulated workers: sources with several counters, and a sink that sends their
//! numbers to the `tally`.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use milena_connect_api::{
    Batch, Context, Data, Error, Open, Opening, Plugin, Record, Result, Schema, Sink, SinkRecord,
    Source, SourceOffset, Type, Value,
};
use milena_http::{HttpClient, Method};
use milena_runtime::BoxFuture;
use serde_json::json;

use super::tally;
use crate::workload::operation::companion::process::HTTP_PORT;

/// The number of counters of each source.
pub(super) const COUNTERS: usize = 4;

/// The topic that the source connector `name` writes.
pub(super) fn topic_of(name: &str) -> String {
    format!("connect-{name}")
}

pub(super) fn all() -> Vec<Plugin> {
    let plugin = |class, open| Plugin {
        max_tasks: COUNTERS,
        ..Plugin::new(class, Vec::new(), open)
    };

    vec![
        Plugin {
            exactly_once: true,
            ..plugin("exact", Open::Source(open_counters))
        },
        plugin("plain", Open::Source(open_counters)),
        plugin("sink", Open::Sink(open_sink)),
    ]
}

/// Writes 0, 1, 2… for each of its counters. A counter moves to another task when the number of
/// tasks changes.
struct Counters {
    context: Context,
    next: BTreeMap<usize, i64>,
}

fn open_counters(context: Context) -> Opening<dyn Source> {
    let mut next = BTreeMap::new();
    for counter in (context.task..COUNTERS).step_by(context.tasks) {
        let offset = context.offset(&json!({ "counter": counter }));
        let stored = offset.and_then(|offset| offset["next"].as_i64());
        next.insert(counter, stored.unwrap_or(0));
    }

    Box::pin(async move { Ok(Box::new(Counters { context, next }) as Box<dyn Source>) })
}

impl Source for Counters {
    fn poll(&mut self) -> BoxFuture<'_, Result<Batch>> {
        Box::pin(async move {
            let Context {
                runtime, connector, ..
            } = &self.context;
            runtime
                .sleep(Duration::from_millis(runtime.random_below(900)))
                .await;
            if runtime.random_below(100) == 0 {
                return Err(Error::Retriable("the counter is unavailable".to_owned()));
            }

            let mut batch = Batch::default();
            let long = Arc::new(Schema::new(Type::Int64));

            for (counter, next) in &mut self.next {
                for _ in 0..runtime.random_below(4) {
                    let key = Data::schemaless(Value::String(format!("{connector}/{counter}")));
                    let value = Data::new(&long, Value::Int64(*next));
                    batch
                        .records
                        .push(Record::new(topic_of(connector).as_str(), key, value));
                    *next += 1;
                }

                let partition = json!({ "counter": counter });
                let offset = json!({ "next": next });
                batch.offsets.push(SourceOffset { partition, offset });
            }

            Ok(batch)
        })
    }
}

/// Keeps numbers in memory until a flush sends them to the tally.
struct Buffer {
    tally: HttpClient,
    numbers: Vec<(String, i64)>,
}

fn open_sink(context: Context) -> Opening<dyn Sink> {
    let url = format!("{}:{HTTP_PORT}", tally::host())
        .parse()
        .expect("a valid URL");
    let tally = HttpClient::new(&context.runtime, url, Duration::from_secs(2));
    let sink: Box<dyn Sink> = Box::new(Buffer {
        tally,
        numbers: Vec::new(),
    });
    Box::pin(async move { Ok(sink) })
}

impl Sink for Buffer {
    fn put<'a>(&'a mut self, records: &'a [SinkRecord]) -> BoxFuture<'a, Result<()>> {
        for SinkRecord { record, .. } in records {
            match (&record.key.value, &record.value.value) {
                (Value::String(counter), Value::Int64(number)) => {
                    self.numbers.push((counter.clone(), *number))
                }
                other => panic!("no source wrote {other:?}"),
            }
        }
        Box::pin(async { Ok(()) })
    }

    fn flush(&mut self) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move {
            let body = json!(std::mem::take(&mut self.numbers)).to_string();
            let body = Some(("application/json", body.into()));
            match self.tally.send(Method::POST, "/", body).await {
                Ok(answer) if answer.status().is_success() => Ok(()),
                _ => Err(Error::Retriable("the tally is unavailable".to_owned())),
            }
        })
    }
}
