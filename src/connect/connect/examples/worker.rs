//! A worker of one's own, with a source that counts. Each number is written exactly once, whatever
//! crashes.
//!
//! ```text
//! cargo run -p milena-connect --example worker -- bootstrap.servers=localhost:9092
//! milena connector create --set name=numbers --set connector.class=Counter --set topic=numbers
//! ```

use std::time::Duration;

use milena_connect::{Worker, WorkerConfig};
use milena_connect_api::*;
use serde_json::json;

struct Counter {
    context: Context,
    next: i64,
}

impl Source for Counter {
    fn poll(&mut self) -> BoxFuture<'_, Result<Batch>> {
        Box::pin(async move {
            self.context.runtime.sleep(Duration::from_secs(1)).await;
            let topic: String = self.context.config.parse("topic")?;
            let value = Data::schemaless(Value::Int64(self.next));
            let record = Record::new(topic, Data::default(), value);
            self.next += 1;

            let position = SourceOffset {
                partition: json!({}),
                offset: json!({ "next": self.next }),
            };
            Ok(Batch {
                records: vec![record],
                offsets: vec![position],
            })
        })
    }
}

fn open(context: Context) -> Opening<dyn Source> {
    let next = context
        .offset(&json!({}))
        .and_then(|offset| offset["next"].as_i64())
        .unwrap_or(0);
    Box::pin(async move { Ok(Box::new(Counter { context, next }) as Box<dyn Source>) })
}

fn main() -> std::result::Result<(), Box<dyn std::error::Error>> {
    let keys = vec![Key::required(
        "topic",
        KeyType::String,
        "The topic for the numbers.",
    )];
    let counter = Plugin {
        exactly_once: true,
        ..Plugin::new("example.Counter", keys, Open::Source(open))
    };

    let settings = std::env::args()
        .skip(1)
        .map(|text| milena_config::parse_set(&text));
    let config = WorkerConfig::new(settings.collect::<std::result::Result<_, _>>()?)?;

    let host = milena_host::Host::new(Default::default())?;
    host.block_on(async {
        let worker = Worker::start(&host.runtime(), config, vec![counter]).await?;
        host.shutdown_signal()?.next().await;
        worker.stop().await;
        Ok(())
    })
}
