//! What a request to validate tries for the source: the logins that a task would make. It creates
//! nothing.

use milena_connect_api::{BoxFuture, Config, Context, Problem, Result, Validator};
use milena_runtime::Runtime;

use super::settings::Settings;
use super::{CLASS, keys, session};

pub struct SourceValidator;

impl Validator for SourceValidator {
    fn class(&self) -> &'static str {
        CLASS
    }

    fn validate(&self, context: Context) -> BoxFuture<'static, Vec<Problem>> {
        Box::pin(async move {
            let settings = match Settings::read(&context.config) {
                Ok(settings) => settings,
                Err(problems) => return problems,
            };
            let Err(error) = log_in(&context.runtime, &settings).await else {
                return Vec::new();
            };

            // Debezium reports every such problem under this key.
            vec![Problem::new(
                "database.hostname",
                format!("Error while validating connector config: {error}"),
            )]
        })
    }

    fn check_submitted(&self, config: &Config) -> Vec<Problem> {
        keys::refusals_on_submission(config)
    }

    fn reads(&self, key: &str, config: &Config) -> bool {
        keys::is_also_read(key, config)
    }
}

async fn log_in(runtime: &Runtime, settings: &Settings) -> Result<()> {
    session::for_queries(runtime, settings).await?;
    if settings.capture.snapshot.then_streams {
        session::for_replication(runtime, settings).await?;
    }
    Ok(())
}
