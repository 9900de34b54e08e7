//! `milena streams`: resets a stream processing application.

use clap::{Args, Subcommand};
use milena_runtime::Runtime;
use milena_streams::Reset;
use milena_terminal::{Problem, output};

use super::Bootstrap;

/// Reset a stream processing application.
#[derive(Args)]
pub struct Streams {
    #[command(subcommand)]
    action: Action,
}

#[derive(Subcommand)]
enum Action {
    /// Make a stopped application process all its input again, with empty stores
    #[command(after_help = "Examples:
  milena streams reset word-count              shows what would change
  milena streams reset word-count --execute")]
    Reset {
        /// The application id
        application: String,
        /// Delete the internal topics and commit the offsets. Without this, they are only shown
        #[arg(long)]
        execute: bool,
        /// Change nothing, as without --execute
        #[arg(long, conflicts_with = "execute")]
        dry_run: bool,
        #[command(flatten)]
        bootstrap: Bootstrap,
    },
}

/// Runs the command.
pub async fn run(runtime: &Runtime, streams: Streams) -> Result<(), Problem> {
    let Action::Reset {
        application,
        execute,
        bootstrap,
        ..
    } = streams.action;
    let client = bootstrap.client(runtime).await?;
    let reset = Reset::plan(&client, &application)
        .await
        .map_err(|error| error.to_string())?;

    let mut rows = Vec::new();
    for topic in &reset.internal_topics {
        rows.push(vec![topic.to_string(), "delete".to_owned()]);
    }
    for (partition, start) in &reset.offsets {
        rows.push(vec![
            format!("{}:{}", partition.topic, partition.partition),
            format!("read from offset {}", start.offset),
        ]);
    }
    output::table(&["TOPIC", "CHANGE"], &rows);

    if execute {
        return reset
            .apply(&client)
            .await
            .map_err(|error| error.to_string());
    }

    output::problem("nothing was changed: use --execute to reset the application");
    Ok(())
}
