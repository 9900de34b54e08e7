//! The binary: parses the command line, creates the host, and runs one command. It contains none of Kafka's
//! rules. The node itself is in the library of this crate, which the simulator uses too.

mod command;
mod output;

use std::process::ExitCode;

use clap::Parser;
use milena_host::{Host, HostOptions};
use tracing_subscriber::EnvFilter;

use command::{Cli, Command, Problem};

fn main() -> ExitCode {
    let cli = Cli::parse();
    log_to_standard_error();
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
            Command::Streams(streams) => command::streams::run(&runtime, streams).await,
            Command::Produce(produce) => command::produce::run(&runtime, produce).await,
            Command::Consume(consume) => command::consume::run(&host, consume).await,
            Command::Schema(schema) => command::schema::run(&runtime, schema).await,
        }
    })
}

/// Logs warnings and errors, or what `RUST_LOG` selects.
fn log_to_standard_error() {
    let filter = EnvFilter::try_from_default_env().unwrap_or_else(|_| EnvFilter::new("warn"));
    let log =
        tracing_subscriber::fmt().with_env_filter(filter).with_writer(std::io::stderr).with_target(false);
    // ignore log lines that cannot be written: reporting the error would panic and end the node
    log.log_internal_errors(false).init();
}
