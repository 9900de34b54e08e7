//! The S3 sink, with Confluent's keys or Aiven's: it writes records to a bucket as text, Avro or
//! Parquet, exactly once. `backlog` explains how.

mod aiven;
mod backlog;
mod bucket;
mod format;
mod keys;
mod names;
mod partitioner;
mod settings;
mod sink;
mod time;

use std::sync::Arc;

use milena_connect_api::{BoxFuture, Config, Context, Open, Plugin, Problem, Result, Validator};

use crate::bucket::Bucket;
use crate::settings::Flavor;

/// The connectors of this crate.
pub fn plugins() -> Vec<Plugin> {
    let confluent = Open::Sink(|context| Box::pin(sink::open(Flavor::Confluent, context)));
    let aiven = Open::Sink(|context| Box::pin(sink::open(Flavor::Aiven, context)));
    vec![
        Plugin {
            check: |config| Flavor::Confluent.check(config),
            max_tasks: usize::MAX,
            ..Plugin::new(
                Flavor::Confluent.class(),
                [keys::KEYS, keys::COMMON].concat(),
                confluent,
            )
        },
        Plugin {
            check: |config| Flavor::Aiven.check(config),
            max_tasks: usize::MAX,
            ..Plugin::new(
                Flavor::Aiven.class(),
                [aiven::keys::KEYS, keys::COMMON].concat(),
                aiven,
            )
        },
    ]
}

/// The further checks of [`plugins`].
pub fn validators() -> Vec<Arc<dyn Validator>> {
    vec![Arc::new(Flavor::Confluent), Arc::new(Flavor::Aiven)]
}

impl Validator for Flavor {
    fn class(&self) -> &'static str {
        match self {
            Flavor::Confluent => "io.confluent.connect.s3.S3SinkConnector",
            Flavor::Aiven => "io.aiven.kafka.connect.s3.AivenKafkaConnectS3SinkConnector",
        }
    }

    fn log_in(&self, context: Context) -> BoxFuture<'static, Result<()>> {
        let keys = self.bucket_keys();
        let config = self.complete(&context.config);
        Box::pin(async move {
            Bucket::open(&context.runtime, keys, &config)
                .await
                .map(drop)
        })
    }

    fn validate(&self, context: Context) -> BoxFuture<'static, Vec<Problem>> {
        let keys = self.bucket_keys();
        let config = self.complete(&context.config);
        Box::pin(async move {
            match Bucket::open(&context.runtime, keys, &config).await {
                Ok(_) => Vec::new(),
                Err(error) => vec![Problem::new(keys.name, error.to_string())],
            }
        })
    }

    fn warnings(&self, config: &Config) -> Vec<String> {
        let warning = match self {
            Flavor::Confluent => keys::warning(config),
            Flavor::Aiven => aiven::keys::warning(&self.complete(config)),
        };
        Vec::from_iter(warning.map(str::to_owned))
    }
}
