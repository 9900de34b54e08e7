//! Sources that count in several streams, a sink, and the system that the sink writes to.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use milena_connect_api::{
    Batch, Context, Data, Error, Open, Opening, Plugin, Record, Result, Schema, Sink, SinkRecord,
    Source, SourceOffset, Type, Value,
};
use milena_http::{HttpClient, Method, Request, Response, Service, StatusCode, response};
use milena_runtime::{BoxFuture, Runtime, Shared};
use serde_json::json;

pub(super) const STREAMS: usize = 4;
pub(super) const TALLY_HOST: &str = "users";
pub(super) const TALLY_PORT: u16 = 80;

pub(super) fn all() -> Vec<Plugin> {
    let plugin = |class, open| Plugin {
        max_tasks: STREAMS,
        ..Plugin::new(class, Vec::new(), open)
    };

    vec![
        Plugin {
            exactly_once: true,
            ..plugin("exact", Open::Source(open_counter))
        },
        plugin("plain", Open::Source(open_counter)),
        plugin("sink", Open::Sink(open_sink)),
    ]
}

/// Writes 0, 1, 2… for each of its streams to the topic with the connector's name. A stream moves
/// to another task when the number of tasks changes.
struct Counter {
    context: Context,
    next: BTreeMap<usize, i64>,
}

fn open_counter(context: Context) -> Opening<dyn Source> {
    let mut next = BTreeMap::new();
    for stream in (context.task..STREAMS).step_by(context.tasks) {
        let offset = context.offset(&json!({ "stream": stream }));
        let stored = offset.and_then(|offset| offset["next"].as_i64());
        next.insert(stream, stored.unwrap_or(0));
    }

    Box::pin(async move { Ok(Box::new(Counter { context, next }) as Box<dyn Source>) })
}

impl Source for Counter {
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

            for (stream, next) in &mut self.next {
                for _ in 0..runtime.random_below(4) {
                    let key = Data::schemaless(Value::String(format!("{connector}/{stream}")));
                    let value = Data::new(&long, Value::Int64(*next));
                    batch
                        .records
                        .push(Record::new(connector.as_str(), key, value));
                    *next += 1;
                }

                let partition = json!({ "stream": stream });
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
    let url = format!("{TALLY_HOST}:{TALLY_PORT}")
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
                (Value::String(stream), Value::Int64(number)) => {
                    self.numbers.push((stream.clone(), *number))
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

/// The numbers of each stream that the sink has flushed. Some flushes fail.
pub(super) struct Tally {
    runtime: Runtime,
    pub(super) numbers: Shared<BTreeMap<String, BTreeSet<i64>>>,
}

impl Tally {
    pub(super) fn new(runtime: &Runtime) -> Arc<Tally> {
        Arc::new(Tally {
            runtime: runtime.clone(),
            numbers: runtime.shared(BTreeMap::new()),
        })
    }
}

impl Service for Tally {
    fn call(&self, request: Request) -> BoxFuture<'_, Response> {
        Box::pin(async move {
            if self.runtime.random_below(100) == 0 {
                return self.refusal(StatusCode::SERVICE_UNAVAILABLE, "");
            }

            let flushed: Vec<(String, i64)> =
                serde_json::from_slice(request.body()).expect("the sink sends pairs");
            for (stream, number) in flushed {
                self.numbers
                    .with_now(|all| all.entry(stream).or_default().insert(number));
            }
            response(StatusCode::OK, "text/plain", "")
        })
    }

    fn refusal(&self, status: StatusCode, _: &str) -> Response {
        response(status, "text/plain", "")
    }
}
