//! Kafka's command line tools. Called by one of their names, the binary takes that tool's flags, and
//! gives its standard output and its exit code, so that health checks and scripts keep working.
//!
//! `docs/reference/kafka-tools.md` lists the differences, and `tests/proofs/tools` finds them.

mod acls;
mod api_versions;
mod arguments;
mod cluster;
mod configs;
mod console;
mod cub;
mod delete_records;
mod dump;
mod election;
mod failure;
mod features;
mod groups;
mod java;
mod json_file;
mod log_dirs;
mod offsets;
mod perf;
mod properties;
mod quorum;
mod reassign;
mod releases;
mod session;
mod storage;
mod stored;
mod table;
mod topics;
mod transactions;

use std::ffi::OsString;
use std::process::ExitCode;

use clap::{CommandFactory, FromArgMatches, Parser};
use milena_host::{Host, HostOptions};
use milena_terminal::{logging, output};

use failure::{Failure, Outcome};

/// The image and the packages have a link for each; see `dist/tools.rs` in `xtask`.
#[derive(Parser)]
#[command(multicall = true)]
enum Tool {
    KafkaAcls(acls::Acls),
    KafkaBrokerApiVersions(api_versions::ApiVersions),
    #[command(subcommand)]
    KafkaCluster(cluster::Cluster),
    KafkaConfigs(configs::Configs),
    KafkaConsoleConsumer(console::consumer::Consume),
    KafkaConsoleProducer(console::producer::Produce),
    KafkaConsoleShareConsumer(console::share_consumer::ShareConsume),
    KafkaConsumerGroups(groups::consumer::ConsumerGroups),
    KafkaConsumerPerfTest(perf::consumer::ConsumerTest),
    KafkaDeleteRecords(delete_records::DeleteRecords),
    KafkaDumpLog(dump::DumpLog),
    KafkaFeatures(features::Features),
    KafkaGetOffsets(offsets::GetOffsets),
    KafkaGroups(groups::list::AllGroups),
    KafkaLeaderElection(election::Election),
    KafkaLogDirs(log_dirs::LogDirs),
    KafkaMetadataQuorum(quorum::MetadataQuorum),
    KafkaProducerPerfTest(perf::producer::ProducerTest),
    KafkaReassignPartitions(reassign::Reassign),
    KafkaShareGroups(groups::share::ShareGroups),
    #[command(subcommand)]
    KafkaStorage(storage::Storage),
    KafkaStreamsGroups(groups::streams::StreamsGroups),
    KafkaTopics(topics::Topics),
    KafkaTransactions(transactions::Transactions),
    #[command(subcommand)]
    Cub(cub::Cub),
}

/// Runs the tool that the first of `arguments` names. `None` if it names none.
pub fn main(arguments: &[OsString]) -> Option<ExitCode> {
    let name = arguments::program_name(arguments.first()?)?;
    if !<Tool as clap::Subcommand>::has_subcommand(name) {
        return None;
    }

    let tool = match arguments::parse(Tool::command(), name, &arguments[1..]) {
        Ok(matches) => Tool::from_arg_matches(&matches).expect("the matches are of this command"),
        Err(code) => return Some(code),
    };

    let outcome = run(tool);
    output::flush();
    logging::flush();

    Some(match outcome {
        Ok(()) | Err(Failure { exit_code: 0, .. }) => ExitCode::SUCCESS,
        Err(failure) => {
            output::progress(format_args!("{name}: {failure}"));
            ExitCode::from(failure.exit_code)
        }
    })
}

fn run(tool: Tool) -> Outcome {
    logging::start()?;
    logging::follow_log4j(logging::Log4j::Tool);

    let host =
        Host::new(HostOptions::default()).map_err(|error| format!("cannot start: {error}"))?;
    #[cfg(feature = "cloud")]
    let host = host.with_object_stores(milena_cloud::Stores);

    let runtime = &host.runtime();
    host.block_on(async {
        match tool {
            Tool::KafkaAcls(options) => acls::run(runtime, options).await,
            Tool::KafkaBrokerApiVersions(options) => api_versions::run(runtime, options).await,
            Tool::KafkaCluster(action) => cluster::run(runtime, action).await,
            Tool::KafkaConfigs(options) => configs::run(runtime, options).await,
            Tool::KafkaConsoleConsumer(options) => console::consumer::run(&host, options).await,
            Tool::KafkaConsoleProducer(options) => console::producer::run(&host, options).await,
            Tool::KafkaConsoleShareConsumer(options) => {
                console::share_consumer::run(&host, options).await
            }
            Tool::KafkaConsumerGroups(options) => groups::consumer::run(runtime, options).await,
            Tool::KafkaConsumerPerfTest(options) => perf::consumer::run(runtime, options).await,
            Tool::KafkaDeleteRecords(options) => delete_records::run(runtime, options).await,
            Tool::KafkaDumpLog(options) => dump::run(&options),
            Tool::KafkaFeatures(options) => features::run(runtime, options).await,
            Tool::KafkaGetOffsets(options) => offsets::run(runtime, options).await,
            Tool::KafkaGroups(options) => groups::list::run(runtime, options).await,
            Tool::KafkaLeaderElection(options) => election::run(runtime, options).await,
            Tool::KafkaLogDirs(options) => log_dirs::run(runtime, options).await,
            Tool::KafkaMetadataQuorum(options) => quorum::run(runtime, options).await,
            Tool::KafkaProducerPerfTest(options) => perf::producer::run(runtime, options).await,
            Tool::KafkaReassignPartitions(options) => reassign::run(runtime, options).await,
            Tool::KafkaShareGroups(options) => groups::share::run(runtime, options).await,
            Tool::KafkaStorage(action) => storage::run(runtime, action).await,
            Tool::KafkaStreamsGroups(options) => groups::streams::run(runtime, options).await,
            Tool::KafkaTopics(options) => topics::run(runtime, options).await,
            Tool::KafkaTransactions(options) => transactions::run(runtime, options).await,
            Tool::Cub(action) => cub::run(runtime, action).await,
        }
    })
}
