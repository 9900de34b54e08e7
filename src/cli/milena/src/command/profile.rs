//! `milena profile`: keeps the addresses and the login of a cluster under a name.

use std::collections::BTreeMap;

use clap::{Args, Subcommand};
use milena_client::{HostPort, SecuritySettings};
use milena_http::Url;
use milena_terminal::input::client_file::{CONNECT_URL, REGISTRY_URL, SQL_URL, broker};
use milena_terminal::input::profiles::Profiles;
use milena_terminal::input::{password, sources};
use milena_terminal::{Problem, output};
use serde_json::json;

use super::dry_run::DryRun;
use super::settings;

const BROKERS: &str = "bootstrap.servers";

/// The keys whose values are shown. Any other may hold a secret.
const PUBLIC_KEYS: [&str; 12] = [
    BROKERS,
    REGISTRY_URL,
    CONNECT_URL,
    SQL_URL,
    "basic.auth.credentials.source",
    "client.id",
    "default.api.timeout.ms",
    "request.timeout.ms",
    "sasl.mechanism",
    "sasl.mechanisms",
    "sasl.username",
    "security.protocol",
];

/// Keep the addresses and the login of a cluster under a name.
#[derive(Args)]
#[command(after_help = "\
Examples:
  milena profile create prod -b kafka-1:9093 --tls --user ann      asks for the password
  milena profile create staging --command-config client.properties
  milena --profile prod topic list
  milena profile use prod                                          until you choose another

Profiles are files in ~/.config/milena/profiles that only you can read.")]
pub struct Profile {
    #[command(subcommand)]
    action: Action,
}

#[derive(Subcommand)]
enum Action {
    /// Create a profile
    Create(Box<Create>),
    /// Choose the profile for commands that name neither a profile nor an address
    Use {
        /// The profile
        #[arg(required_unless_present = "none")]
        name: Option<String>,
        /// Use no profile
        #[arg(long, conflicts_with = "name")]
        none: bool,
    },
    /// List the profiles
    List {
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Show the settings of a profile, without its secrets
    Show {
        /// The profile
        name: String,
    },
    /// Delete a profile
    Delete {
        /// The profile
        name: String,
        #[command(flatten)]
        dry_run: DryRun,
    },
}

#[derive(Args)]
struct Create {
    /// Its name
    name: String,
    /// The brokers to connect to first, separated by commas
    #[arg(
        long,
        short = 'b',
        visible_alias = "bootstrap-server",
        value_name = "HOST:PORT",
        value_delimiter = ',',
        value_parser = broker
    )]
    bootstrap: Vec<HostPort>,
    /// The Schema Registry
    #[arg(long, short = 'r', value_name = "URL")]
    registry: Option<String>,
    /// A Connect worker
    #[arg(long, short = 'c', value_name = "URL")]
    connect: Option<String>,
    /// The SQL server
    #[arg(long, short = 's', value_name = "URL")]
    server: Option<String>,
    /// Connect to the brokers with TLS
    #[arg(long)]
    tls: bool,
    /// A PEM file with the certificates to trust; implies --tls [default: those of the system]
    #[arg(long, value_name = "FILE")]
    ca_file: Option<String>,
    /// Log in as this user, also at the URLs above; the password comes from a prompt, standard
    /// input or --password-file
    #[arg(long, value_name = "NAME")]
    user: Option<String>,
    /// A file with the password
    #[arg(long, value_name = "FILE", requires = "user")]
    password_file: Option<String>,
    /// The SASL mechanism
    #[arg(
        long,
        requires = "user",
        ignore_case = true,
        default_value = "SCRAM-SHA-512",
        value_parser = ["SCRAM-SHA-512", "SCRAM-SHA-256", "PLAIN"]
    )]
    mechanism: String,
    /// Start from a copy of this file with Kafka's client properties
    #[arg(long, value_name = "FILE")]
    command_config: Option<String>,
    /// Any other client property; may be given several times
    #[arg(long = "set", value_name = "KEY=VALUE")]
    settings: Vec<String>,
    /// Replace the profile if it exists
    #[arg(long)]
    replace: bool,
}

/// Runs the action.
pub fn run(profile: Profile) -> Result<(), Problem> {
    let profiles = Profiles::locate()?;
    match profile.action {
        Action::Create(options) => create(&profiles, &options)?,
        Action::Use { name: None, .. } => {
            profiles.set_current(None)?;
            output::line("commands now use no profile");
        }
        Action::Use {
            name: Some(name), ..
        } => {
            profiles.file(&name)?;
            profiles.set_current(Some(&name))?;
            output::line(format_args!("commands now use the profile {name}"));
        }
        Action::List { json } => list(&profiles, json)?,
        Action::Show { name } => {
            let values = public_values(&profiles, &name)?;
            let rows = Vec::from_iter(values.into_iter().map(|(key, value)| vec![key, value]));
            output::table(&["SETTING", "VALUE"], &rows);
        }
        Action::Delete { name, dry_run } => {
            if !dry_run.is_on {
                profiles.delete(&name)?;
            } else if !profiles.path(&name)?.exists() {
                return Err(format!("there is no profile {name}"));
            }
            output::line(format_args!("{} the profile {name}", dry_run.deleted()));
        }
    }
    Ok(())
}

fn create(profiles: &Profiles, options: &Create) -> Result<(), Problem> {
    let name = &options.name;
    let path = profiles.path(name)?;
    if path.exists() && !options.replace {
        return Err(format!("the profile {name} exists; --replace replaces it"));
    }

    let mut values = read(options.command_config.as_deref())?;
    values.extend(settings::pairs(&options.settings)?);
    add_addresses(options, &mut values)?;
    add_security(options, &mut values)?;

    // The profile is used from any directory. A value with `${…}` is a config provider's.
    for (key, value) in &mut values {
        let is_path = key.ends_with(".location") && !value.is_empty() && !value.contains("${");
        if is_path && let Ok(absolute) = std::path::absolute(&*value) {
            *value = absolute.display().to_string();
        }
    }

    profiles.write(name, &values)?;
    output::line(format_args!(
        "created the profile {name} in {}",
        path.display()
    ));
    Ok(())
}

fn add_addresses(options: &Create, values: &mut BTreeMap<String, String>) -> Result<(), Problem> {
    if !options.bootstrap.is_empty() {
        let brokers = Vec::from_iter(options.bootstrap.iter().map(HostPort::to_string));
        values.insert(BROKERS.to_owned(), brokers.join(","));
    }

    for (flag, key, given) in [
        ("--registry", REGISTRY_URL, &options.registry),
        ("--connect", CONNECT_URL, &options.connect),
        ("--server", SQL_URL, &options.server),
    ] {
        if let Some(text) = given {
            text.parse::<Url>()
                .map_err(|error| format!("{flag}: {error}"))?;
            values.insert(key.to_owned(), text.clone());
        }
    }

    if values.contains_key(BROKERS) || has_url(values) {
        Ok(())
    } else {
        Err("a profile needs an address: name the brokers with -b HOST:PORT".to_owned())
    }
}

fn has_url(values: &BTreeMap<String, String>) -> bool {
    [REGISTRY_URL, CONNECT_URL, SQL_URL]
        .iter()
        .any(|key| values.contains_key(*key))
}

fn add_security(options: &Create, values: &mut BTreeMap<String, String>) -> Result<(), Problem> {
    const PROTOCOL: &str = "security.protocol";

    // The options add to the protection of a copied file, and never take from it.
    let copied = values.get(PROTOCOL).cloned().unwrap_or_default();
    let copied = copied.to_ascii_uppercase();
    let adds_tls = options.tls || options.ca_file.is_some();
    let has_tls = adds_tls || copied.contains("SSL");
    let has_login = options.user.is_some() || copied.contains("SASL");
    if adds_tls || options.user.is_some() {
        let protocol = match (has_login, has_tls) {
            (true, true) => "SASL_SSL",
            (true, false) => "SASL_PLAINTEXT",
            (false, _) => "SSL",
        };
        values.insert(PROTOCOL.to_owned(), protocol.to_owned());
    }

    if let Some(path) = &options.ca_file {
        sources::read(path).map_err(|error| format!("--ca-file {path}: {error}"))?;
        values.retain(|key, _| !key.starts_with("ssl.truststore."));
        values.insert("ssl.truststore.location".to_owned(), path.clone());
    }

    let Some(user) = &options.user else {
        return Ok(());
    };
    if user.contains(':') {
        return Err("--user takes only a name; the password is asked for".to_owned());
    }

    let password = password::new(options.password_file.as_deref())?;
    let mechanism = options.mechanism.to_ascii_uppercase();
    values.remove("sasl.jaas.config");
    values.insert("sasl.mechanism".to_owned(), mechanism);
    values.insert("sasl.username".to_owned(), user.clone());
    values.insert("sasl.password".to_owned(), password);
    if has_url(values) {
        let source = values.entry("basic.auth.credentials.source".to_owned());
        source.or_insert_with(|| "SASL_INHERIT".to_owned());
    }

    let security: SecuritySettings = values.iter().collect();
    security.parse().map_err(|error| error.to_string())?;
    Ok(())
}

fn list(profiles: &Profiles, as_json: bool) -> Result<(), Problem> {
    let current = profiles.current()?;

    let mut objects = Vec::new();
    let mut rows = Vec::new();
    for name in profiles.names()? {
        let is_current = current.as_ref() == Some(&name);
        let brokers = public_values(profiles, &name)?.remove(BROKERS);
        objects.push(json!({ "name": name, "bootstrap": brokers, "current": is_current }));

        let mark = if is_current { "yes" } else { "" };
        rows.push(vec![name, brokers.unwrap_or_default(), mark.to_owned()]);
    }

    if as_json {
        output::json_array(objects);
    } else {
        output::table(&["PROFILE", "BROKERS", "CURRENT"], &rows);
    }
    Ok(())
}

/// The keys and values of a file, as they are written. Config providers are not asked.
fn read(file: Option<&str>) -> Result<BTreeMap<String, String>, Problem> {
    let settings = sources::read_settings(file)?.into_iter();
    Ok(settings
        .map(|setting| (setting.key, setting.value))
        .collect())
}

/// The settings of a profile, with all that may be secret hidden.
fn public_values(profiles: &Profiles, name: &str) -> Result<BTreeMap<String, String>, Problem> {
    let mut values = read(Some(&profiles.file(name)?))?;

    // The rest of a line that was broken by mistake is taken for a key, and may be a password.
    values.retain(|key, _| {
        key.contains('.')
            && key
                .bytes()
                .all(|byte| byte.is_ascii_lowercase() || byte == b'.')
    });

    for (key, value) in &mut values {
        let is_public = PUBLIC_KEYS.contains(&key.as_str()) || key.ends_with(".location");
        let has_login = key.ends_with(".url") && value.contains(['@', '?']);
        if !is_public || has_login {
            *value = "[hidden]".to_owned();
        }
    }
    Ok(values)
}
