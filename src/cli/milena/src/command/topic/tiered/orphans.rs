//! `milena topic orphans`: finds the objects that nothing refers to, and removes them on command.

use std::time::Duration;

use clap::Args;
use milena_backup::orphans::{Kept, Policy, Survey};
use milena_runtime::{ObjectInfo, Runtime};
use milena_terminal::input::time::{parse_duration, show_time};
use milena_terminal::{Problem, output};
use milena_types::Timestamp;
use serde_json::json;

use super::store_access::StoreAccess;
use crate::command::Bootstrap;

/// The options of `milena topic orphans`.
#[derive(Args)]
#[command(after_help = "\
Examples:
  milena topic orphans --store-config server.properties              only lists them
  milena topic orphans --store-config server.properties --delete

An orphan is left when an upload arrives after its segment was given up. The objects of other
clusters, and those that a topic of this cluster was restored from, are never touched.")]
pub struct Orphans {
    /// Delete the objects that are listed without this flag
    #[arg(long)]
    delete: bool,
    /// Change nothing, as without --delete
    #[arg(long, conflicts_with = "delete")]
    dry_run: bool,
    /// Leave objects that are younger than this
    #[arg(long, value_name = "DURATION", default_value = "1d", value_parser = parse_duration)]
    min_age: Duration,
    /// Include segments of this cluster's topics of which it has no record at all. If
    /// __remote_log_metadata has lost records, they may be the only copy
    #[arg(long)]
    unrecorded: bool,
    /// Include segments of topics that no longer exist. If a recovered quorum has forgotten a
    /// topic, they are the only copy. Do not use it during a restore, or if another cluster has
    /// restored such a topic
    #[arg(long)]
    abandoned: bool,
    /// Print JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    store: StoreAccess,
    #[command(flatten)]
    bootstrap: Bootstrap,
}

/// Lists the orphans, and deletes them if asked to.
pub async fn run(runtime: &Runtime, options: Orphans) -> Result<(), Problem> {
    let client = options.bootstrap.client(runtime).await?;
    let url = options.store.url(&client).await?;
    let store = options.store.open(runtime, &url)?;

    let policy = Policy {
        min_age: options.min_age,
        includes_unrecorded: options.unrecorded,
        includes_abandoned: options.abandoned,
    };
    let survey = Survey::take(&client, &*store, policy).await?;
    let orphans = survey.orphans();

    print(orphans, options.json);
    for (reason, count) in &survey.kept {
        let reason = describe(*reason);
        output::progress(format_args!("kept {count} objects {reason}"));
    }

    let count = orphans.len();
    let bytes: u64 = orphans.iter().map(|object| object.size).sum();
    if !options.delete {
        output::progress(format_args!(
            "--delete would remove {count} objects with {bytes} bytes from {url}"
        ));
        return Ok(());
    }

    survey.delete_orphans(&*store).await?;
    output::progress(format_args!(
        "removed {count} objects with {bytes} bytes from {url}"
    ));
    Ok(())
}

/// The end of a sentence that begins with "kept 3 objects".
fn describe(reason: Kept) -> &'static str {
    match reason {
        Kept::Unrecorded => "of which this cluster has no record; see --unrecorded",
        Kept::Abandoned => "of topics that no longer exist; see --abandoned",
        Kept::Source => "that a topic was restored from",
        Kept::InUse => "that are in use",
        Kept::Young => "that are younger than --min-age",
        Kept::Foreign => "that this cluster did not write",
    }
}

fn print(orphans: &[ObjectInfo], json: bool) {
    if json {
        output::json_array(orphans.iter().map(|object| {
            json!({ "key": object.key, "bytes": object.size, "modified": object.modified_ms })
        }));
        return;
    }

    let mut rows = Vec::new();
    for object in orphans {
        rows.push(vec![
            object.key.clone(),
            object.size.to_string(),
            show_time(Timestamp(object.modified_ms)),
        ]);
    }
    output::table(&["KEY", "BYTES", "WRITTEN"], &rows);
}
