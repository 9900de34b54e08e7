//! The JDBC sinks: their part for MySQL, and the choice between that and the one for Postgres.

mod fence;
mod session;
mod statement;
mod task;
#[cfg(test)]
mod tests;
mod values;

use milena_connect_api::{BoxFuture, Config, Context, Error, Opening, Problem, Sink};
use milena_connect_changes::tables::keys::{Flavor, invalid};
use milena_connect_changes::tables::parameters::Judge;
use milena_connect_changes::tables::plugin::Database;
use milena_connect_changes::tables::settings::Settings;
use milena_connect_postgres::Postgres;

use self::task::{Server, Task};
use crate::mysql_url;
use crate::vendor::Vendor;

/// The database that `connection.url` names.
pub struct ByUrl;

impl Database for ByUrl {
    fn check(flavor: Flavor, config: &Config) -> Vec<Problem> {
        match Vendor::of(config) {
            Ok(Vendor::Postgres) => Postgres::check(flavor, config),
            Ok(Vendor::MySql) => {
                let mut problems =
                    config.unsupported(&[("dialect.name", Vendor::MySql.dialect_name())]);
                problems.extend(mysql_url::configured_login(config, flavor.user_key()).err());
                problems.extend(session::check(flavor, config).err());
                problems
            }
            Err(problem) => vec![problem],
        }
    }

    fn judge(config: &Config) -> Judge {
        Vendor::judge(config)
    }

    fn validate(flavor: Flavor, context: Context) -> BoxFuture<'static, Vec<Problem>> {
        match Vendor::of(&context.config) {
            Ok(Vendor::MySql) => Box::pin(try_out(flavor, context)),
            _ => Postgres::validate(flavor, context),
        }
    }

    fn log_in(flavor: Flavor, context: Context) -> BoxFuture<'static, Result<(), Error>> {
        Box::pin(async move {
            match Vendor::of(&context.config)? {
                Vendor::Postgres => Postgres::log_in(flavor, context).await,
                Vendor::MySql => {
                    let mut settings = Settings::read(flavor, &context.config).map_err(invalid)?;
                    Server::connect(&mut settings, &context).await.map(drop)
                }
            }
        })
    }

    fn open(flavor: Flavor, context: Context) -> Opening<dyn Sink> {
        Box::pin(async move {
            match Vendor::of(&context.config)? {
                Vendor::Postgres => Postgres::open(flavor, context).await,
                Vendor::MySql => Ok(Box::new(Task::open(flavor, &context).await?) as Box<dyn Sink>),
            }
        })
    }
}

/// Logs in to MySQL, and looks for the tables that the sink will need and may not create.
async fn try_out(flavor: Flavor, context: Context) -> Vec<Problem> {
    let config = &context.config;
    let mut settings = match Settings::read(flavor, config) {
        Ok(settings) => settings,
        Err(problems) => return problems,
    };
    let mut server = match Server::connect(&mut settings, &context).await {
        Ok(server) => server,
        Err(error) => {
            let message = format!("Could not connect to database. {error}");
            return vec![Problem::new("connection.url", message)];
        }
    };

    // A transform may change the topic, and a record may name its table.
    let knows_tables =
        config.list("transforms").is_empty() && !settings.table_format.contains("${source.");
    if settings.creates_tables || !knows_tables {
        return Vec::new();
    }

    for topic in config.list("topics") {
        let found = match statement::table(&settings.table_of(topic)) {
            Ok(table) => server.columns(&table).await.map_err(Error::from),
            Err(error) => Err(error),
        };
        if let Err(error) = found {
            return vec![Problem::new("topics", error.to_string())];
        }
    }
    Vec::new()
}
