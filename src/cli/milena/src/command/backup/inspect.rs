//! `milena backup list` and `verify`, which need no cluster.

use clap::Args;
use milena_backup::format::{Checkpoint, CheckpointId};
use milena_backup::{Verification, history, verify};
use milena_runtime::Runtime;
use milena_terminal::{Problem, output};
use milena_types::Timestamp;
use serde_json::{Value, json};

use super::show::{self, Pace};
use super::store::{StoreFlags, parse_at};

#[derive(Args)]
#[command(after_help = "\
Examples:
  milena backup list --from /mnt/backup
  milena backup list --from s3://backups/production --at 2026-11-05T14:30+01:00")]
pub struct List {
    #[command(flatten)]
    store: StoreFlags,
    /// Show the last checkpoint up to this time; without a zone it is UTC [default: the last of all]
    #[arg(long, value_name = "TIME", value_parser = parse_at)]
    at: Option<Timestamp>,
    /// Read every checkpoint, for the whole history of the topics
    #[arg(long)]
    full_history: bool,
    /// Print JSON, with the time of every checkpoint
    #[arg(long)]
    json: bool,
}

#[derive(Args)]
#[command(after_help = "\
Examples:
  milena backup verify --from /mnt/backup")]
pub struct Verify {
    #[command(flatten)]
    store: StoreFlags,
}

impl List {
    pub async fn run(self, runtime: &Runtime) -> Result<(), Problem> {
        let archive = self.store.open(runtime)?;
        let all = archive.checkpoints().await?;
        if !self.json {
            print_series(&all);
        }

        let (id, damage) = archive.find(self.at.map(Timestamp::get)).await?;
        damage.iter().for_each(output::problem);
        let mut checkpoint = archive.checkpoint(id).await?;
        if self.full_history {
            checkpoint.history = history::scan(&archive).await?;
        }
        if self.json {
            output::line(output::printable_json(
                &as_json(&all, id, &checkpoint).to_string(),
            ));
            return Ok(());
        }

        output::line("");
        show::summary(id, &checkpoint);
        let settings = checkpoint.state.cluster_settings.iter();
        show::settings(
            settings.filter_map(|(key, value)| Some((key, value.as_ref()?))),
            &checkpoint.state,
        );
        output::line("");
        show::topics(
            checkpoint
                .contents
                .topics
                .iter()
                .map(|(name, topic)| (name.as_str(), topic)),
        );
        if !checkpoint.history.is_empty() {
            output::line("");
        }
        for change in &checkpoint.history {
            output::line(output::printable(&change.to_string()));
        }
        Ok(())
    }
}

fn print_series(all: &[CheckpointId]) {
    let mut rows = Vec::new();
    for ids in all.chunk_by(|one, next| one.series == next.series) {
        rows.push(vec![
            ids[0].series.to_string(),
            ids[0].time(),
            ids[ids.len() - 1].time(),
            ids.len().to_string(),
        ]);
    }
    output::table(&["SERIES", "FROM", "TO", "CHECKPOINTS"], &rows);
}

fn as_json(all: &[CheckpointId], id: CheckpointId, checkpoint: &Checkpoint) -> Value {
    let Checkpoint {
        contents, state, ..
    } = checkpoint;
    let mut topics = serde_json::Map::new();
    for (name, topic) in &contents.topics {
        let logs = topic
            .logs
            .iter()
            .map(|log| json!({ "start": log.start, "end": log.end }));
        topics.insert(name.clone(), logs.collect());
    }

    json!({
        "checkpoints_ms": Vec::from_iter(all.iter().map(|id| id.time_ms)),
        "time_ms": id.time_ms,
        "cluster_id": state.cluster_id,
        "bytes": contents.bytes,
        "topics": topics,
        "groups": Vec::from_iter(state.groups.keys()),
        "whole_transactions": state.has_whole_transactions,
        "not_saved": state.left_out,
        "problem": state.problem(),
        "history": checkpoint.history,
        "users": state.users,
        "users_without_login": state.users_without_login(),
        "cluster_settings": state.cluster_settings,
        "group_offsets": state.groups,
        "group_settings": state.group_settings,
    })
}

impl Verify {
    pub async fn run(self, runtime: &Runtime) -> Result<(), Problem> {
        let archive = self.store.open(runtime)?;
        let counts = |found: &Verification| {
            format!(
                "checkpoints: {}, packs: {}; {}",
                found.checkpoints,
                found.packs,
                show::size(found.bytes)
            )
        };
        let pace = Pace::new(runtime);
        let found = verify(&archive, &|found| {
            pace.say(format_args!("reading ({})", counts(found)))
        })
        .await?;

        show::left_out(&found.left_out);
        found.damage.iter().for_each(output::problem);
        if !found.damage.is_empty() {
            return Err("the backup is damaged; start a new one under another prefix, and see `restore --skip-damage`".to_owned());
        }
        let last = found.last.ok_or("the backup has no checkpoint yet")?;
        if found.is_incomplete {
            return Err("no object is damaged, but the last checkpoint is incomplete".to_owned());
        }
        output::line(format_args!("the last checkpoint is {}", last.time()));
        output::line(format_args!("the backup is sound ({})", counts(&found)));
        Ok(())
    }
}
