//! What a request to validate tries for the source: the login, the settings of the server, and the
//! right to read its log. It changes nothing.

use milena_connect_api::{BoxFuture, Config, Context, Problem, Result, Validator};
use milena_connect_changes::tables::keys::invalid;
use milena_runtime::Runtime;

use super::server::{Server, look_at};
use super::settings::Settings;
use super::{catalog, keys};

pub const CLASS: &str = "io.debezium.connector.mysql.MySqlConnector";

pub struct SourceValidator;

impl Validator for SourceValidator {
    fn class(&self) -> &'static str {
        CLASS
    }

    fn log_in(&self, context: Context) -> BoxFuture<'static, Result<()>> {
        Box::pin(async move {
            let settings = Settings::read(&context.config).map_err(invalid)?;
            Server::open(&context.runtime, &settings).await.map(drop)
        })
    }

    fn validate(&self, context: Context) -> BoxFuture<'static, Vec<Problem>> {
        Box::pin(async move {
            let settings = match Settings::read(&context.config) {
                Ok(settings) => settings,
                Err(problems) => return problems,
            };

            match try_server(&context.runtime, &settings).await {
                Ok(()) => Vec::new(),
                // Debezium reports every such problem under this key.
                Err(error) => vec![Problem::new(
                    "database.hostname",
                    format!("Unable to connect: {error}"),
                )],
            }
        })
    }

    fn cautions(&self, context: Context) -> BoxFuture<'static, Result<Vec<String>>> {
        Box::pin(async move {
            let settings = Settings::read(&context.config).map_err(invalid)?;
            let mut server = Server::open(&context.runtime, &settings).await?;
            let captured = catalog::tables(&mut server.connection, &settings).await?;

            let ids = Vec::from_iter(captured.iter().map(|table| table.id()));
            Ok(settings.capture.selection.missing_tables(&ids))
        })
    }

    fn check_submitted(&self, config: &Config) -> Vec<Problem> {
        milena_connect_changes::keys::refusals_on_submission(config)
    }

    fn reads(&self, key: &str, config: &Config) -> bool {
        keys::is_also_read(key, config)
    }
}

async fn try_server(runtime: &Runtime, settings: &Settings) -> Result<()> {
    let mut server = Server::open(runtime, settings).await?;
    let end = server.end_position().await?;
    look_at(runtime, settings, &end).await?;
    Ok(())
}
