//! `milena topic send-back`: returns dead letters to the topics that they came from.

use clap::Args;
use milena_admin::dead_letters::{Tally, plan, send, waiting};
use milena_client::ClientError;
use milena_runtime::Runtime;
use milena_terminal::{Problem, output};
use milena_types::TopicName;

use crate::command::{Bootstrap, partitions};

/// The options of `milena topic send-back`.
#[derive(Args)]
#[command(after_help = "\
Examples:
  milena topic send-back dlq.jobs                  only shows what would be sent
  milena topic send-back dlq.jobs --execute

It reads the letters of Connect, Streams, share groups, Spring and Quarkus. They stay in their
topic, and the group milena-dead-letters remembers which were sent. Every group of a topic reads the
records again.")]
pub struct SendBack {
    /// The dead-letter topic
    name: String,
    /// The topic for letters that name none, or one that is missing
    #[arg(long, value_name = "TOPIC")]
    to: Option<String>,
    /// Send the records; without this, only count them
    #[arg(long)]
    execute: bool,
    #[command(flatten)]
    bootstrap: Bootstrap,
}

/// Sends the letters that wait at its start, in as many plans as they need.
pub async fn run(runtime: &Runtime, options: SendBack) -> Result<(), Problem> {
    let topic_name = |name: &str| TopicName::new(name).map_err(|error| error.to_string());
    let topic = topic_name(&options.name)?;
    let fallback = options.to.as_deref().map(topic_name).transpose()?;

    let client = options.bootstrap.client(runtime).await?;
    let cluster = partitions::describe(&client, std::slice::from_ref(&topic)).await?;
    let partitions = partitions::select(&cluster, None)?.into_iter().collect();

    let problem = |error: ClientError| error.to_string();
    let mut tally = Tally::default();
    let mut rest = waiting(&client, &partitions).await.map_err(problem)?;
    let sending = async {
        while !rest.is_empty() {
            let next = plan(&client, rest, fallback.as_ref(), &mut tally)
                .await
                .map_err(problem)?;
            if options.execute {
                send(&client, &next)
                    .await
                    .map_err(|error| error.to_string())?;
            }
            rest = next.rest;
        }
        Ok(())
    };
    let outcome: Result<(), Problem> = sending.await;

    // The letters that were skipped before a failure stay skipped.
    for warning in tally.warnings() {
        output::problem(format_args!("warning: {warning}"));
    }
    outcome?;

    let verb = if options.execute {
        "sent"
    } else {
        "would send"
    };
    for (target, count) in &tally.records {
        let noun = if *count == 1 { "record" } else { "records" };
        output::line(format_args!("{verb} {count} {noun} to {target}"));
    }
    if tally.records.is_empty() {
        output::line(format_args!("{verb} no records"));
    } else if !options.execute {
        output::problem("this was a dry run; --execute sends them");
    }

    if tally.needs_fallback() {
        return Err("some letters need a topic; name it with --to".to_owned());
    }
    Ok(())
}
