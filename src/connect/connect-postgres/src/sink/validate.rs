//! What a request to validate tries for the sink.

use std::sync::Arc;

use milena_connect_api::{BoxFuture, Config, Context, Error, Problem, Validator};

use super::settings::{Flavor, Settings};
use crate::connection::Connection;

pub fn validators() -> Vec<Arc<dyn Validator>> {
    vec![
        Arc::new(SinkValidator(Flavor::Confluent)),
        Arc::new(SinkValidator(Flavor::Debezium)),
    ]
}

struct SinkValidator(Flavor);

impl Validator for SinkValidator {
    fn class(&self) -> &'static str {
        self.0.class()
    }

    /// Confluent's sink logs in. Debezium's checks only its keys.
    fn validate(&self, context: Context) -> BoxFuture<'static, Vec<Problem>> {
        match self.0 {
            Flavor::Confluent => Box::pin(log_in(context)),
            Flavor::Debezium => Box::pin(async { Vec::new() }),
        }
    }

    fn reads(&self, key: &str, config: &Config) -> bool {
        self.0.also_reads(key, config)
    }
}

async fn log_in(context: Context) -> Vec<Problem> {
    let settings = match Settings::read(Flavor::Confluent, &context.config) {
        Ok(settings) => settings,
        Err(problems) => return problems,
    };

    match Connection::open(&context.runtime, &settings.login).await {
        Ok(_) => Vec::new(),
        Err(failure) => {
            let message = format!("Could not connect to database. {}", Error::from(failure));
            vec![Problem::new("connection.url", message)]
        }
    }
}
