//! `milena image`: gives a node the defaults of Kafka's container images. The scripts in
//! `deploy/image` are the only callers.
//!
//! The result is a properties file and a set of variables, with which the process then becomes
//! `milena serve` or `kafka-storage`. So the node reads its settings as it does anywhere else.

#![allow(
    clippy::disallowed_methods,
    reason = "the container is inspected before any node runs"
)]

mod container;
mod defaults;
mod messages;
mod properties;
mod settings;
mod volumes;

use std::collections::BTreeMap;
use std::os::unix::process::CommandExt;
use std::process::{Command, Stdio};

use clap::Subcommand;
use milena_config::ConfigSources;
use milena_terminal::input::sources::{self, LocalSources};
use milena_terminal::{Problem, output};

pub use container::remove_debeziums_entries;
use container::{Container, Files};
use messages::Refusal;
use settings::Settings;

/// In wurstmeister's and Bitnami's images, the command in the first variable gives the second.
const COMMANDS: [(&str, &str); 6] = [
    ("HOSTNAME_COMMAND", "KAFKA_ADVERTISED_HOST_NAME"),
    ("PORT_COMMAND", "KAFKA_ADVERTISED_PORT"),
    ("BROKER_ID_COMMAND", "KAFKA_BROKER_ID"),
    ("KAFKA_NODE_ID_COMMAND", "KAFKA_CFG_NODE_ID"),
    (
        "KAFKA_CONTROLLER_QUORUM_VOTERS_COMMAND",
        "KAFKA_CFG_CONTROLLER_QUORUM_VOTERS",
    ),
    ("RACK_COMMAND", "KAFKA_BROKER_RACK"),
];

/// What a script of the image starts.
#[derive(Subcommand)]
pub enum Program {
    /// Run `milena serve`
    Serve { arguments: Vec<String> },
    /// Run `kafka-storage` on the directories that the node will use
    Storage { arguments: Vec<String> },
}

/// Becomes `program`, and so returns only an error.
pub fn run(program: Program) -> Result<(), Problem> {
    let command = match program {
        Program::Serve { arguments } => serve(&arguments),
        Program::Storage { arguments } => storage(&arguments),
    };
    let error = command.map_err(|refusal| refusal.to_string())?.exec();
    Err(format!("cannot start: {error}"))
}

fn serve(arguments: &[String]) -> Result<Command, Refusal> {
    let file = LocalSources
        .variable("MILENA_PROPERTIES")
        .filter(|file| !file.is_empty());
    run_first_scripts(file.as_deref())?;
    let (settings, _) = prepare(file.as_deref())?;

    // Each module of Testcontainers waits for one of these phrases of Kafka's log.
    let id = settings
        .variable("KAFKA_NODE_ID")
        .or(settings.variable("KAFKA_BROKER_ID"))
        .unwrap_or("1");
    let ready = format!(
        "milena: ready (Transitioning from RECOVERY to RUNNING; Kafka Server started; \
         [KafkaServer id={id}] started)"
    );

    let mut command = Command::new(std::env::current_exe()?);
    command
        .arg0("milena")
        .args([
            "serve",
            "--config",
            &settings.file.path,
            "--ready-line",
            &ready,
        ])
        .args(arguments);
    hand_over(&settings, &mut command);
    Ok(command)
}

fn storage(arguments: &[String]) -> Result<Command, Refusal> {
    let mut command = Command::new(std::env::current_exe()?);
    command.arg0("kafka-storage").args(arguments);

    let mut file = None;
    for (index, word) in arguments.iter().enumerate() {
        if word == "-c" || word == "--config" {
            file = arguments.get(index + 1).map(String::as_str);
        } else if let Some(path) = word.strip_prefix("--config=") {
            file = Some(path);
        }
    }

    if file.is_some() {
        let (mut settings, _) = prepare(file)?;
        if arguments.iter().any(|word| word == "--standalone") {
            defaults::add_example_controller(&mut settings);
        } else if formats_without_voters(arguments)
            && defaults::is_example_of_kafka_3(&settings)
            && properties::are_all_untouched()
        {
            defaults::add_example_controller(&mut settings);
            command.arg("--standalone");
        }
        hand_over(&settings, &mut command);
    }
    Ok(command)
}

/// Whether `arguments` are those of a `format` that leaves the first voters to the settings.
fn formats_without_voters(arguments: &[String]) -> bool {
    // The tool also takes the start of a flag.
    let choices = ["-s", "-I", "-N", "--sta", "--in", "--no"];
    let chooses = |word: &String| choices.iter().any(|start| word.starts_with(start));
    arguments.first().is_some_and(|action| action == "format") && !arguments.iter().any(chooses)
}

/// Returns the settings, and the first data directory. `file` is the one that the command names.
fn prepare(file: Option<&str>) -> Result<(Settings, String), Refusal> {
    let mut settings = properties::load(file)?;
    defaults::check_appended_logins(&settings)?;
    defaults::check_debeziums_role(&settings)?;
    defaults::settle_conflicts(&mut settings);
    for (name, target) in COMMANDS {
        run_command(&mut settings, name, target)?;
    }
    defaults::add(
        &mut settings,
        &container::host_name(),
        container::address_of,
    );

    let data = volumes::choose(&mut settings, &Container::inspect());
    settings.warnings.extend(container::check_owner(&data));
    Ok((settings, data))
}

/// Bitnami's image runs these before the first start. They may write settings, so the settings are
/// prepared again afterwards.
fn run_first_scripts(file: Option<&str>) -> Result<(), Refusal> {
    let mut scripts = Container::inspect().list("/docker-entrypoint-initdb.d");
    scripts.retain(|path| path.ends_with(".sh"));
    if scripts.is_empty() || !prepare(file).is_ok_and(|(_, data)| !sources::is_formatted(&data)) {
        return Ok(());
    }

    for script in scripts {
        let status = Command::new("bash")
            .arg(&script)
            .env("KAFKA_HOME", "/opt/bitnami/kafka")
            .env(
                "KAFKA_CONF_FILE",
                "/opt/bitnami/kafka/config/server.properties",
            )
            .status()?;
        if !status.success() {
            return Err(Refusal::ScriptFailed { script, status });
        }
    }
    Ok(())
}

/// Runs the command in the variable `name`. Its output is the default of the variable `target`, and
/// replaces `_{NAME}` in the others.
fn run_command(settings: &mut Settings, name: &'static str, target: &str) -> Result<(), Refusal> {
    let Some(script) = settings.variable(name) else {
        return Ok(());
    };
    let ended = Command::new("bash")
        .args(["-c", script])
        .envs(&settings.variables)
        .stderr(Stdio::inherit())
        .output()?;
    let printed = String::from_utf8_lossy(&ended.stdout);
    let result = printed.trim_end_matches('\n');
    if !ended.status.success() || result.is_empty() {
        return Err(Refusal::NoResult(name));
    }

    settings.variables.remove(name);
    if settings.variable(target).is_none() {
        settings
            .variables
            .insert(target.to_owned(), result.to_owned());
    }
    for (other, value) in &mut settings.variables {
        if other.starts_with("KAFKA_") {
            *value = value.replace(&format!("_{{{name}}}"), result);
        }
    }
    Ok(())
}

/// Prints the warnings, and gives `command` the variables that have changed. The others keep their
/// bytes, which need not be UTF-8.
fn hand_over(settings: &Settings, command: &mut Command) {
    for warning in &settings.warnings {
        output::problem(format_args!("warning: {warning}"));
    }

    let mut inherited = BTreeMap::from_iter(sources::variables());
    for (name, value) in &settings.variables {
        if inherited.remove(name).as_ref() != Some(value) {
            command.env(name, value);
        }
    }
    for name in inherited.keys() {
        command.env_remove(name);
    }
}
