//! `milena schema`: registers, lists, shows, checks, compares and deletes the schemas of a
//! registry.

mod diff;
mod file;

use std::error::Error;
use std::path::PathBuf;

use clap::{Args, Subcommand};
use milena_admin::schemas::reasons;
use milena_client::registry::{Registry, RegistryError, SchemaId, Url, Version};
use milena_runtime::Runtime;
use milena_terminal::input::client_file::{ClientFile, CommandConfig, REGISTRY_URL};
use milena_terminal::input::http_login::{HttpLogin, HttpSettings};
use milena_terminal::{Problem, output};
use serde_json::json;

use self::file::FileOptions;
use super::Bootstrap;
use super::dry_run::DryRun;

type Outcome<T = ()> = Result<T, Box<dyn Error + Send + Sync>>;

/// Where commands look for a registry.
const DEFAULT_URL: &str = "http://127.0.0.1:8081";

/// Manage the schemas of a Schema Registry.
#[derive(Args)]
#[command(after_help = "\
Examples:
  milena schema register orders-value order.avsc
  milena schema check orders-value order.avsc       exits with 1 if the registry would refuse it
  milena schema diff orders-value                   the latest version and the one before it
  milena schema register orders-value order.proto --reference money.proto=money@2")]
pub struct Schema {
    #[command(subcommand)]
    action: Action,
    /// The registry: http[s]://[NAME:PASSWORD@]HOST:PORT [default: http://127.0.0.1:8081]
    #[arg(long, short = 'r', global = true, value_name = "URL")]
    registry: Option<String>,
    #[command(flatten)]
    login: HttpLogin,
    #[command(flatten)]
    file: CommandConfig,
    /// Print JSON
    #[arg(long, global = true)]
    json: bool,
}

#[derive(Subcommand)]
enum Action {
    /// Add a schema as the next version of a subject
    Register(Candidate),
    /// List the subjects with their latest version, or the versions of one subject
    List {
        /// The subject
        subject: Option<String>,
    },
    /// Print a schema
    Show {
        /// The subject
        #[arg(required_unless_present = "id")]
        subject: Option<String>,
        /// A number, or latest
        #[arg(default_value = "latest", value_parser = parse_version)]
        version: Version,
        /// The schema with this id
        #[arg(long, conflicts_with = "subject")]
        id: Option<i32>,
    },
    /// Test whether a schema may be the next version of a subject; exits with 1 if not
    Check(Candidate),
    /// Show what differs between two versions, or a version and a file, and which readers that
    /// breaks
    Diff(diff::Diff),
    /// Delete a subject or one of its versions; records stay readable
    Delete {
        /// The subject
        subject: String,
        /// A number, or latest; by default all versions
        #[arg(value_parser = parse_version)]
        version: Option<Version>,
        /// Remove what was deleted before for good; its records may become unreadable
        #[arg(long)]
        permanent: bool,
        #[command(flatten)]
        dry_run: DryRun,
    },
}

#[derive(Args)]
struct Candidate {
    /// The subject; serialisers use TOPIC-value and TOPIC-key
    subject: String,
    /// The schema's file, or - for standard input
    file: PathBuf,
    #[command(flatten)]
    options: FileOptions,
    /// Have the registry normalise the schema
    #[arg(long)]
    normalize: bool,
}

pub fn parse_version(text: &str) -> Result<Version, String> {
    match text.parse() {
        Ok(number @ 1..) => Ok(Version::Number(number)),
        _ if text == "latest" => Ok(Version::Latest),
        _ => Err("expected a version from 1, or latest".to_owned()),
    }
}

/// The registry that `--registry` has `given`, or else the first in the file's
/// `schema.registry.url`.
pub fn url(given: Option<&str>, file: &ClientFile, http: &HttpSettings) -> Result<Url, Problem> {
    match (given, file.first(REGISTRY_URL)) {
        (None, Some(first)) => http.url(REGISTRY_URL, first),
        _ => http.url("--registry", given.unwrap_or(DEFAULT_URL)),
    }
}

/// Like [`url`], for a command that talks to brokers too.
pub fn url_beside(
    brokers: &Bootstrap,
    given: Option<&str>,
    login: &HttpLogin,
) -> Result<Url, Problem> {
    let has_address = given.is_some() || brokers.has_address();
    let file = brokers.file.read(has_address)?;
    url(given, &file, &login.settings(&file)?)
}

/// The message for `error`, with advice if no registry answers.
pub fn explain(error: &RegistryError) -> Problem {
    match error {
        RegistryError::Unavailable(_) if error.is_retriable() => format!(
            "{error}; name the registry with --registry, or start one with \
             milena serve --set http.listeners=registry://127.0.0.1:8081"
        ),
        _ => error.to_string(),
    }
}

/// Runs the action.
pub async fn run(runtime: &Runtime, schema: Schema) -> Result<(), Problem> {
    let Schema {
        action,
        registry,
        login,
        file,
        json,
    } = schema;
    let file = file.read(registry.is_some())?;
    let url = url(registry.as_deref(), &file, &login.settings(&file)?)?;
    let registry = Registry::new(runtime, url);

    let outcome = match action {
        Action::Register(candidate) => {
            register(&registry.normalizing(candidate.normalize), &candidate, json).await
        }
        Action::Check(candidate) => {
            check(&registry.normalizing(candidate.normalize), &candidate, json).await
        }
        Action::List { subject } => list(&registry, subject, json).await,
        Action::Show {
            subject,
            version,
            id,
        } => show(&registry, &subject.unwrap_or_default(), version, id, json).await,
        Action::Diff(diff) => diff::run(&registry, diff, json).await,
        Action::Delete {
            subject,
            version,
            permanent,
            dry_run,
        } => delete(&registry, &subject, version, permanent, dry_run, json).await,
    };

    outcome.map_err(|error| match error.downcast_ref::<RegistryError>() {
        Some(error) => explain(error),
        None => error.to_string(),
    })
}

async fn register(registry: &Registry, candidate: &Candidate, json: bool) -> Outcome {
    let Candidate {
        subject,
        file,
        options,
        ..
    } = candidate;
    let source = options.read(registry, subject, file).await?;

    let registered = registry.register(subject, &source).await;
    if let Err(RegistryError::Refused { status: 409, .. }) = registered {
        let reasons = reasons(registry, subject, &source).await?;
        if !reasons.is_empty() {
            reasons.iter().for_each(output::problem);
            return Err(format!(
                "the schema is not compatible with {subject}; nothing was registered"
            )
            .into());
        }
    }

    let id = registered?;
    let version = registry.look_up(subject, &source).await?.version;

    if json {
        output::line(json!({ "subject": subject, "version": version, "id": id }))
    } else {
        print(&format!(
            "the schema is version {version} of {subject} and has id {id}"
        ))
    };

    Ok(())
}

async fn check(registry: &Registry, candidate: &Candidate, json: bool) -> Outcome {
    let Candidate {
        subject,
        file,
        options,
        ..
    } = candidate;
    let source = options.read(registry, subject, file).await?;
    let reasons = reasons(registry, subject, &source).await?;

    if json {
        output::line(
            json!({ "subject": subject, "compatible": reasons.is_empty(), "reasons": reasons }),
        );
    } else if !reasons.is_empty() {
        print(&reasons.join("\n"));
    } else if let Err(RegistryError::Refused { status: 404, .. }) = registry.versions(subject).await
    {
        print(&format!(
            "{subject} has no versions; the schema would be its first"
        ));
    } else {
        print(&format!("the schema is compatible with {subject}"));
    }

    if reasons.is_empty() {
        Ok(())
    } else {
        Err(format!("the schema is not compatible with {subject}").into())
    }
}

async fn list(registry: &Registry, subject: Option<String>, json: bool) -> Outcome {
    let mut found = Vec::new();
    if let Some(subject) = subject {
        for version in registry.versions(&subject).await? {
            found.push(registry.version(&subject, Version::Number(version)).await?);
        }
    } else {
        found = registry.latest_versions().await?;
    }

    if json {
        output::json_array(found.iter().map(|schema| {
            json!({
                "subject": schema.subject,
                "version": schema.version,
                "id": schema.id,
                "type": schema.source.format,
            })
        }));
        return Ok(());
    }

    let mut rows = Vec::new();
    for schema in found {
        rows.push(vec![
            schema.subject,
            schema.version.to_string(),
            schema.id.to_string(),
            schema.source.format.to_string(),
        ]);
    }
    output::table(&["SUBJECT", "VERSION", "ID", "TYPE"], &rows);
    Ok(())
}

async fn show(
    registry: &Registry,
    subject: &str,
    version: Version,
    id: Option<i32>,
    json: bool,
) -> Outcome {
    let (version, id, source) = match id {
        Some(id) => (None, id, registry.source(SchemaId::Id(id)).await?),
        None => {
            let found = registry.version(subject, version).await?;
            (Some(found.version), found.id, found.source)
        }
    };

    if json {
        output::line(json!({
            "subject": version.map(|_| subject),
            "version": version,
            "id": id,
            "type": source.format,
            "references": source.references,
            "schema": source.text,
        }));

        return Ok(());
    }

    // another registry may hold a schema that Milena cannot parse
    let text = registry
        .parse(subject, &source)
        .await
        .map_or(source.text, |schema| schema.pretty());

    // a file or a pipe gets the exact text, so that it can be registered again
    if std::io::IsTerminal::is_terminal(&std::io::stdout()) {
        print(&text)
    } else {
        output::line(text.trim_end())
    };

    Ok(())
}

async fn delete(
    registry: &Registry,
    subject: &str,
    version: Option<Version>,
    permanent: bool,
    dry_run: DryRun,
    json: bool,
) -> Outcome {
    let versions = if dry_run.is_on {
        deletable(registry, subject, version, permanent).await?
    } else {
        registry.delete(subject, version, permanent).await?
    };
    let numbers = versions
        .iter()
        .map(i32::to_string)
        .collect::<Vec<_>>()
        .join(", ");
    let plural = if versions.len() == 1 { "" } else { "s" };
    let how = if permanent { " permanently" } else { "" };

    if json {
        output::line(json!({ "subject": subject, "versions": versions, "permanent": permanent }))
    } else {
        print(&format!(
            "{} version{plural} {numbers} of {subject}{how}",
            dry_run.deleted()
        ))
    };

    Ok(())
}

/// The versions that [`delete`] would remove.
async fn deletable(
    registry: &Registry,
    subject: &str,
    version: Option<Version>,
    permanent: bool,
) -> Outcome<Vec<i32>> {
    let live = match registry.versions(subject).await {
        Err(RegistryError::Refused { status: 404, .. }) if permanent => Vec::new(),
        found => found?,
    };
    let mut versions = live.clone();
    if permanent {
        versions.extend(registry.deleted_versions(subject).await?);
    }

    let latest = versions.iter().max().copied();
    versions.retain(|number| match version {
        Some(Version::Number(wanted)) => *number == wanted,
        Some(_) => Some(*number) == latest,
        None => true,
    });

    if versions.is_empty() {
        return Err(format!("{subject} has no such version").into());
    }
    if permanent && versions.iter().any(|number| live.contains(number)) {
        return Err("only what was deleted before can be deleted permanently".into());
    }
    Ok(versions)
}

/// Prints lines that contain other people's text.
fn print(text: &str) -> bool {
    text.lines()
        .all(|line| output::line(output::printable(line)))
}
