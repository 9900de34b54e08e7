//! The command line: all options and their examples. There is one file per command.

pub mod acl;
pub mod backup;
pub mod bench;
pub mod cluster;
#[cfg(feature = "connect")]
pub mod connector;
pub mod consume;
mod contact;
pub mod dev;
pub mod diagnose;
mod dry_run;
pub mod format;
pub mod group;
pub mod image;
pub mod kafka;
pub mod kubernetes;
mod loggers;
pub mod migrate;
pub mod mirror;
pub mod moves;
mod operator;
pub mod overview;
mod partitions;
pub mod probe;
pub mod produce;
pub mod profile;
pub mod quota;
#[cfg(all(test, feature = "connect", feature = "sql", feature = "streams"))]
mod reference;
mod resource_settings;
#[cfg(feature = "registry")]
pub mod schema;
pub mod serve;
pub mod settings;
pub mod shell_help;
#[cfg(feature = "sql")]
pub mod sql;
#[cfg(feature = "streams")]
pub mod streams;
pub mod topic;
pub mod txn;
pub mod user;

use std::time::Duration;

use clap::{Args, Parser, Subcommand};
use milena_client::{Client, ClientConfig, HostPort};
use milena_runtime::Runtime;
use milena_terminal::Problem;
use milena_terminal::input::client_file::{CommandConfig, broker, or_local};

/// Kafka, durable by default, in one binary.
#[derive(Parser)]
#[command(version, long_version = env!("MILENA_LONG_VERSION"))]
#[command(name = "milena", about, long_about = None, after_help = "\
Examples:
  milena serve                                   a broker on 127.0.0.1:9092, data under ./data
  milena serve --all                             with Schema Registry, Connect and SQL
  milena topic create orders --partitions 3
  echo hello | milena produce orders
  milena consume orders --from beginning --exit
  milena -b kafka-1:9092 topic list              -b and --profile go before or after a command")]
pub struct Cli {
    /// The command.
    #[command(subcommand)]
    pub command: Command,
}

/// The commands.
#[derive(Subcommand)]
pub enum Command {
    /// Run a node: broker, controller, or both
    Serve(serve::Serve),
    /// Run a cluster of several nodes in one process, for trying one out
    Dev(dev::Dev),
    /// Run a broker for one test, on a free port and with temporary data
    TestBroker(milena_services::test_broker::RunTestBroker),
    /// Run a Schema Registry beside any Kafka cluster
    #[cfg(feature = "registry")]
    Registry(milena_services::registry::RunRegistry),
    /// Run a Connect worker beside any Kafka cluster
    #[cfg(feature = "connect")]
    Connect(milena_services::connect::RunConnect),
    /// Run a SQL server with ksqlDB's REST API beside any Kafka cluster
    #[cfg(feature = "sql")]
    SqlServer(milena_services::sql_server::RunSqlServer),
    /// Run the web console beside any Kafka cluster
    #[cfg(feature = "console")]
    Console(milena_services::console::RunConsole),
    /// Prepare a node's directories for a cluster of several nodes
    Format(format::FormatNode),
    /// Ask the node on this machine whether it is alive, ready, or safe to stop
    Probe(probe::Probe),
    /// Run a program with the defaults of the container image
    #[command(hide = true, subcommand)]
    Image(image::Program),
    /// Run a pod of the Helm chart
    #[command(hide = true, subcommand)]
    Kubernetes(kubernetes::Task),
    /// Print a random id for a cluster or a directory
    RandomUuid,
    /// Create, list, describe and change topics; show offsets, delete records
    Topic(topic::Topic),
    /// List and manage brokers; show the controllers' quorum and change its voters
    Cluster(cluster::Cluster),
    /// List, describe and delete groups; show and reset their offsets
    Group(group::Group),
    /// List, describe and abort transactions; find hanging ones
    Txn(txn::Txn),
    /// Copy topics from another Kafka at equal offsets, and take them over
    Mirror(mirror::Mirror),
    /// Save a cluster in a bucket or a directory, and restore it as of a moment
    Backup(backup::Backup),
    /// Run the backup of a node, as its child
    #[command(hide = true)]
    BackupServer(milena_services::backup::RunChild),
    /// Run the REST proxy of a node, as its child
    #[cfg(feature = "rest")]
    #[command(hide = true)]
    RestServer(milena_services::rest_proxy::RunChild),
    /// Run the node of `milena backup rehearse`, as its child
    #[command(hide = true)]
    RehearsalNode,
    /// Say why a topic, a group, a transaction or a broker is in its state
    Explain(diagnose::Explain),
    /// Check a cluster, and say what to do about each problem
    Doctor(diagnose::Doctor),
    /// Check how a Kafka cluster can move to Milena
    Migrate(migrate::Migrate),
    /// Create, list and delete the users that log in with SCRAM
    User(user::User),
    /// Allow and deny operations; list and remove ACLs
    Acl(acl::Acl),
    /// Set, list and delete the quotas of users, client ids and addresses
    Quota(quota::Quota),
    /// Keep the addresses and the login of a cluster under a name
    Profile(profile::Profile),
    /// Reset a stream processing application
    #[cfg(feature = "streams")]
    Streams(streams::Streams),
    /// Send lines, JSON or files as records
    Produce(produce::Produce),
    /// Print the records of topics
    Consume(consume::Consume),
    /// Measure the rate and latency of any Kafka cluster
    Bench(bench::Bench),
    /// Register, list, show, check, compare and delete schemas
    #[cfg(feature = "registry")]
    Schema(schema::Schema),
    /// Query topics with SQL; create streams, tables and persistent queries
    #[cfg(feature = "sql")]
    Sql(sql::Sql),
    /// Capture a database; create and manage connectors, and show their states and logs
    #[cfg(feature = "connect")]
    Connector(connector::Connector),
    /// Print the script with which a shell completes commands and options
    Completions(shell_help::Completions),
    /// Write a manual page for each command
    Man(shell_help::Man),
}

/// The cluster to connect to.
#[derive(Args, Clone)]
pub struct Bootstrap {
    /// The brokers to connect to first: HOST:PORT, separated by commas [default: 127.0.0.1:9092]
    #[arg(
        long,
        short = 'b',
        visible_alias = "bootstrap-server",
        value_name = "HOST:PORT",
        value_delimiter = ',',
        value_parser = broker
    )]
    bootstrap: Vec<HostPort>,
    #[command(flatten)]
    file: CommandConfig,
}

/// How long a call to the cluster may take, with its retries.
const API_TIMEOUT: Duration = Duration::from_secs(10);

impl Bootstrap {
    fn has_address(&self) -> bool {
        !self.bootstrap.is_empty()
    }

    /// A client that has reached this cluster.
    async fn client(&self, runtime: &Runtime) -> Result<Client, Problem> {
        let (client, _) = self.client_and_config(runtime).await?;
        Ok(client)
    }

    /// Like [`Bootstrap::client`], with the settings that the client has got.
    async fn client_and_config(
        &self,
        runtime: &Runtime,
    ) -> Result<(Client, ClientConfig), contact::ContactError> {
        let file = self.file.read(self.has_address())?;
        let config = file.client_config(ClientConfig {
            api_timeout: API_TIMEOUT,
            ..ClientConfig::default()
        })?;
        let settings = file.security();
        let security = settings
            .load(runtime)
            .await
            .map_err(|error| file.problem(error))?;
        let brokers = or_local(file.bootstrap(&self.bootstrap)?);

        let addresses = Vec::from_iter(brokers.iter().map(HostPort::to_string)).join(", ");
        let client = Client::with_security(runtime, brokers, config.clone(), security);

        let sasl = settings.parse().map_err(|error| file.problem(error))?.sasl;

        // Whoever sets a time limit wants the command to wait for the brokers that long.
        let patience = match file.get("default.api.timeout.ms") {
            Some(_) => config.api_timeout,
            // MSK throttles logins, and a single attempt there can outlast the grace.
            None if sasl.is_some_and(|sasl| sasl.is_aws_iam()) => config.api_timeout,
            None => contact::GRACE,
        };
        let first_contact = Box::pin(contact::establish(&client, patience));
        contact::wait_for(runtime, &addresses, first_contact).await?;
        Ok((client, config))
    }
}

#[cfg(all(test, feature = "connect", feature = "sql", feature = "streams"))]
mod tests {
    use clap::CommandFactory;

    /// The help of all other commands is in `docs/reference/commands.md`.
    #[test]
    fn the_help_of_milena_and_of_one_command() {
        let mut command = super::overview::with_groups(super::Cli::command()).term_width(100);
        command.build();

        let overview = command.render_long_help();
        let serve = command.find_subcommand_mut("serve").unwrap();
        let text = format!(
            "$ milena --help\n{overview}\n$ milena serve --help\n{}",
            serve.render_long_help()
        );

        insta::assert_snapshot!("help", text);
    }
}
