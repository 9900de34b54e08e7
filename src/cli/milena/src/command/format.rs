//! `milena format`: assigns the directories of a node to a cluster, and sets the initial voters,
//! like kafka-storage. `milena serve` does the same for a new node whose environment asks for it.

use clap::{Args, ValueEnum};
use milena_config::{FirstStart, ScramUser, ServerConfig};
use milena_node::{Format, FormatOutcome, Formatted, Formatting, InitialController, Node};
use milena_runtime::Runtime;
use milena_security::sasl::{AddScram, Credentials, ScramCredential, ScramMechanism};
use milena_terminal::input::configuration::{Configuration, Configured};
use milena_terminal::{Problem, output};
use milena_types::Uuid;

/// Formats a node's directories for a cluster. A single node does not need this, because
/// `milena serve` does it.
#[derive(Args)]
#[command(after_help = "\
Examples:
  milena random-uuid                                       an id for a cluster or a directory
  milena format --config one.properties --cluster-id ID --standalone
  milena format --config two.properties --cluster-id ID --no-initial-controllers
  milena format --config any.properties --cluster-id ID --initial-controllers \\
      1@one:9093:DIRECTORY-ID,2@two:9093:DIRECTORY-ID,3@three:9093:DIRECTORY-ID
  milena format --config one.properties --cluster-id ID --standalone --release-version 4.3
                                                           brokers of Apache Kafka 4.3 can join
  milena format --config one.properties --cluster-id ID --standalone \\
      --add-scram 'SCRAM-SHA-512=[name=admin,password=secret]'
  milena format --config one.properties --cluster-id ID --ignore-formatted
                                                           a node that has run before has a new disk
  milena format --config three.properties --cluster-id ID --no-initial-controllers
                                                           all disks of a controller are new: add it as a voter again afterwards

None of these three options is needed for brokers, or if controller.quorum.voters is set.")]
pub struct FormatNode {
    #[command(flatten)]
    configuration: Configuration,
    /// The cluster's id; the same for all nodes
    #[arg(long, short = 't', value_name = "ID")]
    cluster_id: String,
    /// This controller is the first and only voter
    #[arg(long, short = 's', group = "first")]
    standalone: bool,
    /// The initial voters: ID@HOST:PORT:DIRECTORY-ID, separated by commas; the same for all of them
    #[arg(
        long,
        short = 'I',
        group = "first",
        value_name = "VOTERS",
        value_delimiter = ','
    )]
    initial_controllers: Vec<InitialController>,
    /// This node joins an existing quorum
    #[arg(long, short = 'N', group = "first")]
    no_initial_controllers: bool,
    /// Start the cluster with the features of this Kafka release (4.0 to 4.4, the default), so that
    /// its brokers can join
    #[arg(long, short = 'r', value_name = "RELEASE")]
    pub release_version: Option<String>,
    /// Start the cluster with this feature level; may be given several times
    #[arg(long = "feature", short = 'f', value_name = "NAME=LEVEL")]
    features: Vec<String>,
    /// Start the cluster with this user: SCRAM-SHA-256=[name=NAME,password=PASSWORD], or
    /// SCRAM-SHA-512; also iterations, salt and saltedpassword. May be given several times; give
    /// all controllers the same
    // parsed in `run`, because clap's errors would repeat the password
    #[arg(long, short = 'S', value_name = "CREDENTIAL")]
    add_scram: Vec<String>,
    /// Skip directories that are already formatted
    #[arg(long, short = 'g')]
    ignore_formatted: bool,
}

/// The values of `milena serve --if-empty`.
#[derive(Clone, Copy, ValueEnum)]
pub enum IfEmpty {
    /// Join the quorum, which need not exist yet
    Join,
    /// Write nothing until another controller knows a quorum, and then join it
    Wait,
    /// Like wait, but found the quorum if all others know none; for one controller only
    Found,
}

impl FormatNode {
    /// The voters that the options choose.
    pub fn initial_voters(&self) -> Format {
        if self.standalone {
            Format::Standalone
        } else if self.no_initial_controllers {
            Format::NoInitialControllers
        } else if self.initial_controllers.is_empty() {
            Format::Configured
        } else {
            Format::InitialControllers(self.initial_controllers.clone())
        }
    }
}

/// Formats the directories, and prints only what could not be done.
pub async fn apply(
    runtime: &Runtime,
    options: FormatNode,
) -> Result<(ServerConfig, FormatOutcome), Problem> {
    let format = options.initial_voters();
    let Configured {
        node: config,
        first_start,
    } = options.configuration.read(None)?;

    let users = if options.add_scram.is_empty() {
        users_of(&first_start)?
    } else {
        parse_users(&options.add_scram)?
    };
    let formatting = Formatting {
        cluster_id: options.cluster_id,
        first: format,
        levels: levels(options.release_version.as_deref(), &options.features)?,
        users,
        ignore: options.ignore_formatted,
    };

    super::image::remove_debeziums_entries(&config);
    let done = milena_node::format(runtime, &config, formatting).await;
    let outcome = done.map_err(|error| error.to_string())?;

    for path in &outcome.left_out {
        output::line(format_args!("skipped {path}: it cannot be used"));
    }

    let has_metadata_log =
        config.roles.controller && outcome.formatted.iter().any(|directory| directory.metadata);
    if !options.add_scram.is_empty() && !has_metadata_log {
        output::line(
            "--add-scram has no effect here: it counts only when a controller of a new cluster is \
             formatted",
        );
    }
    Ok((config, outcome))
}

/// Formats the directories.
pub async fn run(runtime: &Runtime, options: FormatNode) -> Result<(), Problem> {
    let (_, outcome) = apply(runtime, options).await?;

    if outcome.formatted.is_empty() {
        let which = if outcome.left_out.is_empty() {
            "directories"
        } else {
            "others"
        };
        output::line(format_args!("all {which} are already formatted"));
    }

    for Formatted {
        path,
        directory,
        metadata,
    } in outcome.formatted
    {
        let what = if metadata { ", the metadata log's" } else { "" };
        output::line(format_args!(
            "formatted {path} with directory id {directory}{what}"
        ));
    }

    output::flush();
    Ok(())
}

/// Formats new directories before a start, if the environment names the cluster or its first users.
pub async fn at_first_start(
    runtime: &Runtime,
    config: &ServerConfig,
    first_start: &FirstStart,
    if_empty: Option<IfEmpty>,
) -> Result<(), Problem> {
    let users = users_of(first_start)?;
    let (origin, cluster_id) = match &first_start.cluster_id {
        Some((variable, id)) => (format!("{variable}={id}"), id.clone()),
        None if if_empty.is_some() => {
            return Err("--if-empty needs the cluster's id in the variable CLUSTER_ID".to_owned());
        }
        None if config.quorum.is_own && !users.is_empty() => {
            ("a new cluster".to_owned(), random_id(runtime))
        }
        None => return Ok(()),
    };

    let mut voters = Vec::new();
    if let Some(list) = &first_start.initial_controllers {
        for text in list.split(',') {
            let voter = text
                .trim()
                .parse()
                .map_err(|reason| format!("KAFKA_INITIAL_CONTROLLERS: {reason}"))?;
            voters.push(voter);
        }
    }

    let if_empty = if_empty.map(|choice| match choice {
        IfEmpty::Join => milena_node::IfEmpty::Join,
        IfEmpty::Wait => milena_node::IfEmpty::Wait,
        IfEmpty::Found => milena_node::IfEmpty::Found,
    });
    let formatted =
        milena_node::format_new(runtime, config, &cluster_id, voters, if_empty, users).await;
    formatted.map_err(|error| format!("{origin}: {error}"))
}

/// Warns of what the environment asks for in vain, because the node was formatted earlier.
pub fn warn_of_late_requests(node: &Node, first_start: &FirstStart) {
    if let Some((variable, id)) = &first_start.cluster_id
        && id != node.cluster_id()
    {
        tracing::warn!(
            "{variable}={id} is ignored: this node already belongs to cluster {}",
            node.cluster_id()
        );
    }

    let Some(broker) = node.broker() else { return };
    let snapshot = broker.snapshot_now();
    for ScramUser {
        mechanism: name_of_mechanism,
        name,
        password,
    } in &first_start.scram_users
    {
        let mechanism =
            ScramMechanism::from_name(name_of_mechanism).expect("the users are for SCRAM");
        let has_password =
            Credentials::scram(&snapshot.image, name, mechanism).is_some_and(|stored| {
                let given = ScramCredential::from_password(
                    mechanism,
                    password.expose(),
                    stored.salt.clone(),
                    stored.iterations,
                );
                stored == given
            });

        if !has_password {
            tracing::warn!(
                "the password of `{name}` in the environment does not apply to \
                 {name_of_mechanism}, whose users were stored when the cluster was formatted: \
                 change them with `milena user`"
            );
        }
    }
}

/// The values of `--add-scram`. An error names the position, because the text has a password.
fn parse_users(texts: &[String]) -> Result<Vec<AddScram>, Problem> {
    let mut users = Vec::new();
    for (text, number) in texts.iter().zip(1..) {
        let user = text
            .parse()
            .map_err(|reason| format!("--add-scram number {number}: {reason}"))?;
        users.push(user);
    }
    Ok(users)
}

/// The SCRAM users that the environment names.
fn users_of(first_start: &FirstStart) -> Result<Vec<AddScram>, Problem> {
    let mut users = Vec::new();
    for user in &first_start.scram_users {
        let mechanism = ScramMechanism::from_name(user.mechanism).expect("the users are for SCRAM");
        users.push(AddScram::new(
            mechanism,
            &user.name,
            user.password.expose(),
        )?);
    }

    Ok(users)
}

/// The initial feature levels; empty if no option sets any.
fn levels(release: Option<&str>, features: &[String]) -> Result<Vec<(String, i16)>, Problem> {
    let mut levels = match release {
        Some(release) => milena_metadata::levels_of_release(release)?,
        None if features.is_empty() => return Ok(Vec::new()),
        None => milena_metadata::initial_levels(),
    };

    for feature in features {
        let wrong = || format!("--feature {feature}: expected NAME=LEVEL, as in share.version=1");
        let (name, level) = feature.split_once('=').ok_or_else(wrong)?;
        if name == milena_metadata::METADATA_VERSION {
            return Err(format!(
                "--feature {feature}: use --release-version, which also sets the matching feature \
                 levels"
            ));
        }

        let Some((_, initial_level)) = levels.iter_mut().find(|(known, _)| known == name) else {
            return Err(format!("--feature {feature}: there is no such feature"));
        };
        *initial_level = level.parse().map_err(|_| wrong())?;
    }

    Ok(levels)
}

/// Prints a random id.
pub fn random_uuid(runtime: &Runtime) {
    output::line(random_id(runtime));
    output::flush();
}

fn random_id(runtime: &Runtime) -> String {
    // Like Kafka's tools, skip ids with a leading dash, because they look like flags.
    loop {
        let id =
            Uuid::from_entropy(runtime.entropy.next_u64(), runtime.entropy.next_u64()).to_string();
        if !id.starts_with('-') {
            return id;
        }
    }
}
