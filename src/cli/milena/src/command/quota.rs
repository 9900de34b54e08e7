//! `milena quota`: sets, lists and deletes the limits of users, client ids and addresses.

use clap::{Args, Subcommand};
use milena_admin::quotas::{self, ENTITY_TYPES, Entity, QUOTAS, label};
use milena_admin::users;
use milena_client::Client;
use milena_runtime::Runtime;
use milena_terminal::input::ambiguity::check_bytes;
use milena_terminal::{Problem, output};
use serde_json::{Value, json};

use super::Bootstrap;
use super::dry_run::DryRun;

/// Limit users, client ids and addresses.
#[derive(Args)]
#[command(after_help = "\
Examples:
  milena quota set --user ann producer_byte_rate=1048576 consumer_byte_rate=2097152
  milena quota set --default-client-id request_percentage=50
  milena quota list
  milena quota delete --user ann consumer_byte_rate")]
pub struct Quota {
    #[command(subcommand)]
    action: Action,
}

#[derive(Subcommand)]
enum Action {
    /// Set quotas
    #[command(after_help = "\
Quotas:
  producer_byte_rate         bytes written per second and broker
  consumer_byte_rate         bytes read per second and broker
  request_percentage         the time of a broker's threads; 100 is one thread
  controller_mutation_rate   partitions created or deleted per second
  connection_creation_rate   new connections per second; only for addresses")]
    Set {
        /// The quotas with their limits
        #[arg(required = true, value_name = "QUOTA=NUMBER", value_parser = parse_limit)]
        limits: Vec<(String, f64)>,
        #[command(flatten)]
        who: Who,
        #[command(flatten)]
        bootstrap: Bootstrap,
    },
    /// List all quotas, or those of a user, client id or address
    List {
        #[command(flatten)]
        who: Who,
        /// Print JSON
        #[arg(long)]
        json: bool,
        #[command(flatten)]
        bootstrap: Bootstrap,
    },
    /// Delete quotas
    Delete {
        /// The quotas [default: all of this user, client id or address]
        #[arg(value_name = "QUOTA", value_parser = QUOTAS)]
        quotas: Vec<String>,
        #[command(flatten)]
        dry_run: DryRun,
        #[command(flatten)]
        who: Who,
        #[command(flatten)]
        bootstrap: Bootstrap,
    },
}

#[derive(Args)]
struct Who {
    /// A user
    #[arg(long, value_name = "NAME")]
    user: Option<String>,
    /// Each user without a quota of its own
    #[arg(long, conflicts_with = "user")]
    default_user: bool,
    /// A client id; with a user, only that user's clients
    #[arg(long, value_name = "ID")]
    client_id: Option<String>,
    /// Each client id without a quota of its own
    #[arg(long, conflicts_with = "client_id")]
    default_client_id: bool,
    /// An IP address
    #[arg(long, value_name = "ADDRESS")]
    ip: Option<String>,
    /// Each address without a quota of its own
    #[arg(long, conflicts_with = "ip")]
    default_ip: bool,
}

impl Who {
    fn entity(self) -> Entity {
        let choices = [
            (self.user, self.default_user),
            (self.client_id, self.default_client_id),
            (self.ip, self.default_ip),
        ];

        let mut entity = Entity::new();
        for (entity_type, (name, is_default)) in ENTITY_TYPES.into_iter().zip(choices) {
            if name.is_some() || is_default {
                entity.insert(entity_type.to_owned(), name);
            }
        }
        entity
    }

    /// The entity of a change, which cannot be empty.
    fn required(self) -> Result<Entity, Problem> {
        if let Some(name) = &self.user {
            users::check_name(name)?;
        }

        let entity = self.entity();
        if entity.is_empty() {
            return Err("say whose quota it is, with --user, --client-id or --ip".to_owned());
        }
        Ok(entity)
    }
}

fn parse_limit(text: &str) -> Result<(String, f64), String> {
    let (quota, number) = text.split_once('=').unwrap_or((text, ""));
    if !QUOTAS.contains(&quota) {
        return Err(format!("the quotas are {}", QUOTAS.join(", ")));
    }

    if quota.ends_with("_byte_rate") {
        check_bytes(number)?;
    }
    match number.parse::<f64>() {
        Ok(limit) if limit.is_finite() && limit > 0.0 => Ok((quota.to_owned(), limit)),
        _ => Err(format!(
            "expected {quota}=NUMBER, above 0 and without a unit"
        )),
    }
}

/// Runs the action.
pub async fn run(runtime: &Runtime, quota: Quota) -> Result<(), Problem> {
    match quota.action {
        Action::Set {
            limits,
            who,
            bootstrap,
        } => {
            let entity = who.required()?;
            let changes = limits.into_iter().map(|(key, limit)| (key, Some(limit)));
            let client = bootstrap.client(runtime).await?;
            alter(&client, &entity, changes.collect()).await
        }
        Action::List {
            who,
            json,
            bootstrap,
        } => list(&bootstrap.client(runtime).await?, &who.entity(), json).await,
        Action::Delete {
            quotas,
            dry_run,
            who,
            bootstrap,
        } => {
            let entity = who.required()?;
            delete(&bootstrap.client(runtime).await?, &entity, &quotas, dry_run).await
        }
    }
}

/// Sets the quotas that have a limit, and deletes the others.
async fn alter(
    client: &Client,
    entity: &Entity,
    changes: Vec<(String, Option<f64>)>,
) -> Result<(), Problem> {
    let connection = client
        .any_connection()
        .await
        .map_err(|error| error.to_string())?;
    quotas::alter(&connection, entity, &changes, false)
        .await
        .map_err(|error| error.to_string())?;

    let whose = label(entity);
    output::line(output::printable(&format!("altered the quotas of {whose}")));
    Ok(())
}

async fn delete(
    client: &Client,
    entity: &Entity,
    quotas: &[String],
    dry_run: DryRun,
) -> Result<(), Problem> {
    let mut changes = Vec::new();
    let mut limits = Vec::new();
    for (owner, quota, limit) in describe(client).await? {
        if owner == *entity && (quotas.is_empty() || quotas.contains(&quota)) {
            limits.push(format!("{quota}={limit}"));
            changes.push((quota, None));
        }
    }

    if changes.is_empty() {
        return Err(format!(
            "{} has no such quota; milena quota list shows those that are set",
            label(entity)
        ));
    }

    let what = format!("{} of {}", limits.join(", "), label(entity));
    let what = output::printable(&what);
    if dry_run.is_on {
        output::line(format_args!("would delete {what}"));
        return Ok(());
    }

    alter(client, entity, changes).await?;
    output::progress(format_args!("deleted {what}"));
    Ok(())
}

async fn list(client: &Client, filter: &Entity, as_json: bool) -> Result<(), Problem> {
    let mut quotas = describe(client).await?;
    quotas.retain(|(entity, _, _)| {
        let mut wanted = filter.iter();
        wanted.all(|(entity_type, name)| entity.get(entity_type) == Some(name))
    });

    if as_json {
        let objects = quotas.iter().map(
            |(entity, quota, limit)| json!({ "entity": entity, "quota": quota, "limit": limit }),
        );
        let text = Value::Array(objects.collect()).to_string();
        output::line(output::printable_json(&text));
        return Ok(());
    }

    let mut rows = Vec::new();
    for (entity, quota, limit) in quotas {
        rows.push(vec![label(&entity), quota, limit.to_string()]);
    }
    output::table(&["FOR", "QUOTA", "LIMIT"], &rows);
    Ok(())
}

async fn describe(client: &Client) -> Result<Vec<(Entity, String, f64)>, Problem> {
    let connection = client
        .any_connection()
        .await
        .map_err(|error| error.to_string())?;
    quotas::describe(&connection)
        .await
        .map_err(|error| error.to_string())
}
