//! The binary: parses the command line, creates the host, and runs one command. It contains none of Kafka's
//! rules. The node itself is in `milena-node`, which the simulator uses too.

mod command;
mod logging;
mod output;

use std::process::ExitCode;

use clap::Parser;
use milena_host::{Host, HostOptions};

use command::{Cli, Command, Problem};

fn main() -> ExitCode {
    let cli = Cli::parse();
    logging::start();
    match run(cli) {
        Ok(()) => ExitCode::SUCCESS,
        Err(problem) => {
            output::problem(&problem);
            ExitCode::FAILURE
        }
    }
}

fn run(cli: Cli) -> Result<(), Problem> {
    let host = match cli.command {
        Command::Registry(_) | Command::Connect(_) | Command::Sql(_) | Command::SqlServer(_) => {
            Host::with_stack(HostOptions::default(), command::registry::STACK_BYTES)
        }
        _ => Host::new(HostOptions::default()),
    };
    let host = host.map_err(|error| format!("cannot start: {error}"))?;
    let runtime = host.runtime();
    host.block_on(async {
        match cli.command {
            Command::Serve(serve) => command::serve::run(&host, serve).await,
            Command::Registry(asked) => command::registry::run(&host, asked).await,
            Command::Connect(asked) => command::connect::run(&host, asked).await,
            Command::Connector(connector) => command::connector::run(&runtime, connector).await,
            Command::Sql(asked) => command::sql::run(&host, asked).await,
            Command::SqlServer(asked) => command::sql_server::run(&host, asked).await,
            Command::Dev(dev) => command::dev::run(&host, dev).await,
            Command::Format(asked) => command::format::run(&runtime, asked).await,
            Command::RandomUuid => {
                command::format::random_uuid(&runtime);
                Ok(())
            }
            Command::Cluster(cluster) => command::cluster::run(&host, cluster).await,
            Command::Topic(topic) => command::topic::run(&host, topic).await,
            Command::Group(group) => command::group::run(&runtime, group).await,
            Command::Txn(txn) => command::txn::run(&runtime, txn).await,
            Command::User(user) => command::user::run(&runtime, user).await,
            Command::Acl(acl) => command::acl::run(&runtime, acl).await,
            Command::Streams(streams) => command::streams::run(&runtime, streams).await,
            Command::Produce(produce) => command::produce::run(&runtime, produce).await,
            Command::Consume(consume) => command::consume::run(&host, consume).await,
            Command::Schema(schema) => command::schema::run(&runtime, schema).await,
        }
    })
}
