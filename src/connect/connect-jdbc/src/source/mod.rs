//! The source connector. It polls tables or a query for the rows after a stored position.

mod column;
mod cursor;
mod keys;
mod marks;
mod mysql;
mod position;
mod postgres;
mod query;
mod scan;
mod session;
mod settings;
mod tables;
mod task;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use milena_connect_api::{
    BoxFuture, Config, Context, Open, Plugin, Problem, Result, Source, Validator,
};
use milena_connect_changes::tables::parameters::{self, Role};

use self::cursor::Cursor;
use self::query::Query;
use self::session::Session;
use self::settings::Settings;
use self::task::Task;
use crate::mysql_url;
use crate::vendor::Vendor;

pub const CLASSES: [&str; 2] = [
    "io.confluent.connect.jdbc.JdbcSourceConnector",
    "io.aiven.connect.jdbc.JdbcSourceConnector",
];

pub fn plugin(class: &'static str) -> Plugin {
    Plugin {
        check: |config| check(config).err().into_iter().collect(),
        max_tasks: usize::MAX,
        exactly_once: true,
        ..Plugin::new(
            class,
            keys::KEYS.to_vec(),
            Open::Source(|context| Box::pin(open(context))),
        )
    }
}

pub fn validator(class: &'static str) -> Arc<dyn Validator> {
    Arc::new(SourceValidator(class))
}

fn check(config: &Config) -> std::result::Result<(), Problem> {
    match Settings::read(config)?.vendor {
        Vendor::Postgres => {
            milena_connect_postgres::url::configured_login(config, "connection.user").map(drop)
        }
        Vendor::MySql => mysql_url::configured_login(config, "connection.user").map(drop),
    }
}

async fn connect(settings: &Settings, context: &Context) -> Result<Box<dyn Session>> {
    Ok(match settings.vendor {
        Vendor::Postgres => Box::new(postgres::Postgres::open(context).await?),
        Vendor::MySql => Box::new(mysql::MySql::open(settings, context).await?),
    })
}

async fn open(context: Context) -> Result<Box<dyn Source>> {
    let settings = Settings::read(&context.config)?;
    let session = connect(&settings, &context).await?;
    Ok(Box::new(Task::open(context, settings, session).await?))
}

struct SourceValidator(&'static str);

impl Validator for SourceValidator {
    fn class(&self) -> &'static str {
        self.0
    }

    fn log_in(&self, context: Context) -> BoxFuture<'static, Result<()>> {
        Box::pin(async move {
            let settings = Settings::read(&context.config)?;
            connect(&settings, &context).await.map(drop)
        })
    }

    fn validate(&self, context: Context) -> BoxFuture<'static, Vec<Problem>> {
        Box::pin(async move { try_out(context).await.err().into_iter().collect() })
    }

    fn reads(&self, key: &str, config: &Config) -> bool {
        let is_checked = ["dialect.name", "transaction.isolation.mode"].contains(&key)
            || keys::UNSUPPORTED.iter().any(|(name, _)| *name == key);
        is_checked || parameters::reads(Vendor::judge(config), Role::Source, key, config)
    }

    fn check_submitted(&self, config: &Config) -> Vec<Problem> {
        parameters::refusals(Vendor::judge(config), Role::Source, config)
    }

    fn warnings(&self, config: &Config) -> Vec<String> {
        parameters::warnings(Vendor::judge(config), Role::Source, config)
    }
}

/// Logs in, and looks for the tables and their columns without reading a row.
async fn try_out(context: Context) -> std::result::Result<(), Problem> {
    let settings = Settings::read(&context.config)?;
    let mut session = connect(&settings, &context).await.map_err(|error| {
        Problem::new(
            "connection.url",
            format!("Could not connect to database. {error}"),
        )
    })?;

    let key = if settings.query.is_some() {
        "query"
    } else {
        "table.whitelist"
    };
    let problem = |error: milena_connect_api::Error| Problem::new(key, error.to_string());

    let mut inputs = vec![None];
    if settings.query.is_none() {
        let all = session.tables().await.map_err(problem)?;
        let tables = settings.filter.select(all).map_err(problem)?;

        if let Some(name) = settings.filter.missing(&tables).first() {
            // The server says whether the table is missing or the user may not see it.
            let parts: Vec<String> = name
                .split('.')
                .map(|part| settings.vendor.quote(part))
                .collect();
            session
                .describe(&format!("SELECT * FROM {}", parts.join(".")))
                .await
                .map_err(problem)?;
            return Err(Problem::new(
                key,
                format!("{name} exists, but table.types or another filter leaves it out"),
            ));
        }
        if tables.is_empty() {
            return Err(Problem::new(
                key,
                "The database has no table that the configuration selects",
            ));
        }
        inputs = tables.into_iter().map(Some).collect();
    }

    for table in &inputs {
        let (_, columns) = Query::find(&mut session, table.as_ref(), &settings)
            .await
            .map_err(problem)?;
        Cursor::new(table.as_ref(), &columns, &settings)
            .map_err(|error| Problem::new("mode", error.to_string()))?;
    }
    Ok(())
}
