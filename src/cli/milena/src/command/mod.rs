//! The command line: all options and their examples. There is one file per command.

pub mod acl;
pub mod bench;
pub mod cluster;
#[cfg(feature = "connect")]
pub mod connector;
pub mod consume;
pub mod dev;
pub mod format;
pub mod group;
mod loggers;
pub mod moves;
pub mod produce;
#[cfg(all(test, feature = "connect", feature = "sql", feature = "streams"))]
mod reference;
#[cfg(feature = "registry")]
pub mod schema;
pub mod serve;
pub mod settings;
#[cfg(feature = "sql")]
pub mod sql;
#[cfg(feature = "streams")]
pub mod streams;
mod throttle;
pub mod topic;
pub mod txn;
pub mod user;

use std::time::Duration;

use clap::{Args, Parser, Subcommand};
use milena_client::{Client, ClientConfig, HostPort};
use milena_runtime::Runtime;

use crate::Problem;
use crate::input::client_file::{CommandConfig, or_local};

/// Kafka, durable by default, in one binary.
#[derive(Parser)]
#[command(name = "milena", version, about, long_about = None, after_help = "\
Examples:
  milena serve                                   a broker on 127.0.0.1:9092, data under ./data
  milena topic create orders --partitions 3
  echo hello | milena produce orders
  milena consume orders --from beginning --exit")]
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
    /// Run a Schema Registry beside any Kafka cluster
    #[cfg(feature = "registry")]
    Registry(crate::services::registry::RunRegistry),
    /// Run a Connect worker beside any Kafka cluster
    #[cfg(feature = "connect")]
    Connect(crate::services::connect::RunConnect),
    /// Run a SQL server with ksqlDB's REST API beside any Kafka cluster
    #[cfg(feature = "sql")]
    SqlServer(crate::services::sql_server::RunSqlServer),
    /// Prepare a node's directories for a cluster of several nodes
    Format(format::FormatNode),
    /// Print a random id for a cluster or a directory
    RandomUuid,
    /// Create, list, describe and change topics
    Topic(topic::Topic),
    /// Show the controllers' quorum and change its voters; manage brokers
    Cluster(cluster::Cluster),
    /// List, describe and delete groups; show and reset their offsets
    Group(group::Group),
    /// List, describe and abort transactions; find hanging ones
    Txn(txn::Txn),
    /// Create, list and delete the users that log in with SCRAM
    User(user::User),
    /// Allow and deny operations; list and remove ACLs
    Acl(acl::Acl),
    /// Reset a stream processing application
    #[cfg(feature = "streams")]
    Streams(streams::Streams),
    /// Send lines from standard input as records
    Produce(produce::Produce),
    /// Print the records of a topic
    Consume(consume::Consume),
    /// Measure the rate and latency of any Kafka cluster
    Bench(bench::Bench),
    /// Register, list, show, check, compare and delete schemas
    #[cfg(feature = "registry")]
    Schema(schema::Schema),
    /// Query topics with SQL; create streams, tables and persistent queries
    #[cfg(feature = "sql")]
    Sql(sql::Sql),
    /// Create, validate, pause, restart and delete connectors; show their states, logs and offsets
    #[cfg(feature = "connect")]
    Connector(connector::Connector),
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
        value_delimiter = ','
    )]
    bootstrap: Vec<HostPort>,
    #[command(flatten)]
    file: CommandConfig,
}

/// How long a command tries to reach the cluster.
const API_TIMEOUT: Duration = Duration::from_secs(10);

impl Bootstrap {
    /// A client for this cluster.
    async fn client(&self, runtime: &Runtime) -> Result<Client, Problem> {
        let (client, _) = self.client_and_config(runtime).await?;
        Ok(client)
    }

    /// Like [`Bootstrap::client`], with the settings that the client has got.
    async fn client_and_config(
        &self,
        runtime: &Runtime,
    ) -> Result<(Client, ClientConfig), Problem> {
        let file = self.file.read()?;
        let config = file.client_config(ClientConfig {
            api_timeout: API_TIMEOUT,
            ..ClientConfig::default()
        })?;
        let security = file
            .security()
            .load(runtime)
            .await
            .map_err(|error| file.problem(error))?;
        let brokers = or_local(file.bootstrap(&self.bootstrap)?);

        let client = Client::with_security(runtime, brokers, config.clone(), security);
        Ok((client, config))
    }
}

#[cfg(all(test, feature = "connect", feature = "sql", feature = "streams"))]
mod tests {
    use clap::CommandFactory;

    /// The help of all other commands is in `docs/reference/commands.md`.
    #[test]
    fn the_help_of_milena_and_of_one_command() {
        let mut command = super::Cli::command().term_width(100);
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
