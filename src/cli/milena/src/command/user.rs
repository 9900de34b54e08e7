//! `milena user`: creates, lists and deletes the users that log in with SCRAM.

use clap::{Args, Subcommand};
use milena_admin::users;
use milena_client::{Client, ScramMechanism, ScramUser};
use milena_runtime::Runtime;
use milena_terminal::input::password;
use milena_terminal::{Problem, output};
use serde_json::json;

use super::Bootstrap;
use super::dry_run::DryRun;

/// Manage SCRAM users.
#[derive(Args)]
#[command(after_help = "\
Examples:
  milena user create ann --command-config admin.properties       asks for the password
  milena user create orders-app --password-file secret.txt
  milena user create ann --replace                               a new password
  milena user list --json")]
pub struct User {
    #[command(subcommand)]
    action: Action,
}

#[derive(Subcommand)]
enum Action {
    /// Create a user; the password comes from a prompt, standard input or a file
    Create {
        /// The name; in ACLs it is User:NAME
        #[arg(value_parser = clap::builder::NonEmptyStringValueParser::new())]
        name: String,
        /// A file with the password, or - for standard input
        #[arg(long, value_name = "FILE")]
        password_file: Option<String>,
        /// SCRAM-SHA-256 or SCRAM-SHA-512 [default: both]
        #[arg(long, value_parser = parse_mechanism)]
        mechanism: Option<ScramMechanism>,
        /// The rounds of hashing, from 4096 to 16384
        #[arg(
            long,
            default_value_t = ScramMechanism::MIN_ITERATIONS,
            value_parser = parse_iterations
        )]
        iterations: i32,
        /// Replace the password if the user exists
        #[arg(long)]
        replace: bool,
        #[command(flatten)]
        bootstrap: Bootstrap,
    },
    /// List the users with their mechanisms
    List {
        /// Print JSON
        #[arg(long)]
        json: bool,
        #[command(flatten)]
        bootstrap: Bootstrap,
    },
    /// Delete users; their ACLs and open connections stay
    Delete {
        /// The users
        #[arg(required = true)]
        names: Vec<String>,
        #[command(flatten)]
        dry_run: DryRun,
        #[command(flatten)]
        bootstrap: Bootstrap,
    },
}

fn parse_mechanism(text: &str) -> Result<ScramMechanism, &'static str> {
    ScramMechanism::from_name(&text.to_ascii_uppercase())
        .ok_or("expected SCRAM-SHA-256 or SCRAM-SHA-512")
}

fn parse_iterations(text: &str) -> Result<i32, String> {
    let min = ScramMechanism::MIN_ITERATIONS;
    let max = ScramMechanism::MAX_ITERATIONS;
    match text.parse() {
        Ok(iterations) if (min..=max).contains(&iterations) => Ok(iterations),
        _ => Err(format!("expected a number from {min} to {max}")),
    }
}

/// Runs the action.
pub async fn run(runtime: &Runtime, user: User) -> Result<(), Problem> {
    match user.action {
        Action::Create {
            name,
            password_file,
            mechanism,
            iterations,
            replace,
            bootstrap,
        } => {
            users::check_name(&name)?;

            let client = bootstrap.client(runtime).await?;
            let old = client
                .scram_users()
                .await
                .map_err(|error| error.to_string())?
                .remove(&name);
            if old.is_some() && !replace {
                return Err(format!(
                    "user {name} exists; use --replace to give it a new password"
                ));
            }

            let password = password::new(password_file.as_deref())?;
            let mut new = ScramUser::new();
            for candidate in ScramMechanism::ALL {
                if mechanism.is_none_or(|wanted| wanted == candidate) {
                    new.insert(candidate, iterations);
                }
            }
            users::set_password(&client, &name, &password, old.as_ref(), &new)
                .await
                .map_err(|error| error.to_string())?;

            let done = if old.is_some() {
                "replaced the password of"
            } else {
                "created"
            };
            output::line(format_args!("{done} user {}", output::printable(&name)));
            Ok(())
        }
        Action::List { json, bootstrap } => list(&bootstrap.client(runtime).await?, json).await,
        Action::Delete {
            names,
            dry_run,
            bootstrap,
        } => delete(&bootstrap.client(runtime).await?, &names, dry_run).await,
    }
}

async fn list(client: &Client, as_json: bool) -> Result<(), Problem> {
    let users = client
        .scram_users()
        .await
        .map_err(|error| error.to_string())?;

    if as_json {
        output::json_array(users.iter().map(|(name, user)| {
            let mut credentials = Vec::new();
            for (mechanism, iterations) in user {
                credentials
                    .push(json!({ "mechanism": mechanism.name(), "iterations": iterations }));
            }
            json!({ "name": name, "credentials": credentials })
        }));
        return Ok(());
    }

    let mut rows = Vec::new();
    for (name, user) in &users {
        rows.push(vec![name.clone(), users::mechanisms(user)]);
    }
    output::table(&["USER", "MECHANISMS"], &rows);
    Ok(())
}

/// Deletes nothing if one of the users does not exist.
async fn delete(client: &Client, names: &[String], dry_run: DryRun) -> Result<(), Problem> {
    let users = client
        .scram_users()
        .await
        .map_err(|error| error.to_string())?;
    if let Some(unknown) = names.iter().find(|name| !users.contains_key(*name)) {
        return Err(format!("there is no SCRAM user {unknown}"));
    }

    for (name, user) in users.iter().filter(|(name, _)| names.contains(name)) {
        if !dry_run.is_on {
            users::delete(client, name, user)
                .await
                .map_err(|error| error.to_string())?;
        }
        output::line(format_args!(
            "{} user {}",
            dry_run.deleted(),
            output::printable(name)
        ));
    }

    Ok(())
}
