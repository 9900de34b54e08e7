//! What the backup commands print alike.

use std::time::Duration;

use milena_backup::format::{Checkpoint, CheckpointId, SavedTopic, State};
use milena_runtime::{Runtime, Shared};
use milena_terminal::output;
use milena_types::Instant;

const PROGRESS_INTERVAL: Duration = Duration::from_secs(2);

pub fn size(bytes: u64) -> String {
    format!("{:.1} MB", bytes as f64 / 1e6)
}

/// Such as `topics: 3, groups: 1, ACLs: 0, quotas: 0`.
pub fn counts(topics: usize, groups: usize, state: &State) -> String {
    format!(
        "topics: {topics}, groups: {groups}, ACLs: {}, quotas: {}",
        state.acls.len(),
        state.quotas.len()
    )
}

pub fn summary(id: CheckpointId, checkpoint: &Checkpoint) {
    let Checkpoint {
        contents, state, ..
    } = checkpoint;
    let counts = counts(contents.topics.len(), state.groups.len(), state);
    output::line(format_args!(
        "checkpoint {} ({counts}; {})",
        id.time(),
        size(contents.bytes)
    ));
    limits(state);
}

pub fn left_out(phrases: &[String]) {
    for what in phrases {
        output::line(format_args!("not saved: {}", output::printable(what)));
    }
}

/// What a checkpoint does not have.
pub fn limits(state: &State) {
    left_out(&state.left_out);
    left_out(&Vec::from_iter(state.stale.values().cloned()));
    let users = state.users_without_login();
    if !users.is_empty() {
        output::line(format_args!(
            "these users need a new password after a restore: {}",
            output::printable(&users.join(", "))
        ));
    }
    if !state.has_whole_transactions {
        output::line("a transaction may come back in part from this checkpoint");
    }
}

pub fn topics<'a>(topics: impl Iterator<Item = (&'a str, &'a SavedTopic)>) {
    let mut rows = Vec::new();
    for (name, topic) in topics {
        rows.push(vec![
            name.to_owned(),
            topic.logs.len().to_string(),
            topic.replication_factor.to_string(),
            topic.offsets().to_string(),
        ]);
    }
    output::table(&["TOPIC", "PARTITIONS", "REPLICAS", "OFFSETS"], &rows);
}

/// The settings of a cluster, and how many groups have some and users a login.
pub fn settings<'a>(of_cluster: impl Iterator<Item = (&'a String, &'a String)>, state: &State) {
    for (key, value) in of_cluster {
        output::line(output::printable(&format!(
            "setting of the cluster: {key}={value}"
        )));
    }
    if !state.group_settings.is_empty() || !state.logins.is_empty() {
        output::line(format_args!(
            "groups with settings: {}, logins: {}",
            state.group_settings.len(),
            state.logins.len()
        ));
    }
}

/// Prints a line of progress now and then.
pub struct Pace {
    runtime: Runtime,
    printed_at: Shared<Instant>,
}

impl Pace {
    pub fn new(runtime: &Runtime) -> Pace {
        Pace {
            runtime: runtime.clone(),
            printed_at: runtime.shared(runtime.clock.now()),
        }
    }

    pub fn say(&self, text: std::fmt::Arguments<'_>) {
        let now = self.runtime.clock.now();
        self.printed_at.with_now(|printed_at| {
            if now.since(*printed_at) >= PROGRESS_INTERVAL {
                *printed_at = now;
                output::progress(text);
            }
        });
    }
}
