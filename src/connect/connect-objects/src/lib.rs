//! Confluent's S3 sink: it writes records to a bucket as JSON lines, Avro, Parquet or bytes,
//! exactly once. `backlog` explains how.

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

use milena_connect_api::{BoxFuture, Context, Open, Plugin, Problem, Validator};

use crate::bucket::Bucket;

const CLASS: &str = "io.confluent.connect.s3.S3SinkConnector";

/// The connectors of this crate.
pub fn plugins() -> Vec<Plugin> {
    let open = Open::Sink(|context| Box::pin(sink::open(context)));
    vec![Plugin {
        check: settings::check,
        max_tasks: usize::MAX,
        ..Plugin::new(CLASS, keys::KEYS.to_vec(), open)
    }]
}

/// The further checks of [`plugins`].
pub fn validators() -> Vec<Arc<dyn Validator>> {
    vec![Arc::new(BucketValidator)]
}

struct BucketValidator;

impl Validator for BucketValidator {
    fn class(&self) -> &'static str {
        CLASS
    }

    fn validate(&self, context: Context) -> BoxFuture<'static, Vec<Problem>> {
        Box::pin(async move {
            match Bucket::open(&context.runtime, &context.config).await {
                Ok(_) => Vec::new(),
                Err(error) => vec![Problem::new("s3.bucket.name", error.to_string())],
            }
        })
    }
}
