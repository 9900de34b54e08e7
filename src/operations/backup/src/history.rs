//! What topics have lost, and which checkpoint is the last that has it.

use std::fmt;

use futures_util::StreamExt;
use milena_runtime::BoxFuture;

use crate::archive::Archive;
use crate::error::Result;
use crate::format::{Change, ChangeKind, Checkpoint, CheckpointId, SavedTopic};

/// Each checkpoint repeats the history, so it keeps only the largest losses.
const CHANGES_MAX: usize = 1_000;
/// Some topics shrink all the time.
const SHRINKINGS_PER_TOPIC: usize = 3;

/// The whole history, also of a backup of an earlier release. This reads every checkpoint.
pub fn scan(archive: &Archive) -> BoxFuture<'_, Result<Vec<Change>>> {
    Box::pin(async move {
        let ids = archive.checkpoints().await?;
        let mut checkpoints = archive.read_checkpoints(ids.into_iter().collect());
        let mut history = Vec::new();
        let mut last = None;
        while let Some(read) = checkpoints.next().await {
            match read {
                Ok((id, checkpoint)) => {
                    if let Some((before_id, before)) = &last {
                        history.extend(changes(*before_id, before, &checkpoint));
                    }
                    last = Some((id, checkpoint));
                }
                Err(error) if error.is_damage() => tracing::warn!("{error}"),
                Err(error) => return Err(error),
            }
        }
        Ok(history)
    })
}

/// The history of `after`, which follows the checkpoint `before` with the id `id`.
pub(crate) fn continued(id: CheckpointId, before: &Checkpoint, after: &Checkpoint) -> Vec<Change> {
    let mut history = before.history.clone();
    for change in changes(id, before, after) {
        let topic = change.topic.clone();
        history.push(change);
        limit(&mut history, SHRINKINGS_PER_TOPIC, &|old| {
            old.topic == topic && old.kind == ChangeKind::Shrank
        });
        limit(&mut history, CHANGES_MAX, &|_| true);
    }
    history
}

/// Drops the least important of the changes that `counts`, if there are more than `most`.
fn limit(history: &mut Vec<Change>, most: usize, counts: &dyn Fn(&Change) -> bool) {
    let counted = Vec::from_iter((0..history.len()).filter(|index| counts(&history[*index])));
    if counted.len() > most {
        let weight = |index: &usize| {
            (
                history[*index].kind != ChangeKind::Shrank,
                history[*index].offsets,
            )
        };
        let least = counted
            .into_iter()
            .min_by_key(weight)
            .expect("there are some");
        history.remove(least);
    }
}

fn changes(id: CheckpointId, before: &Checkpoint, after: &Checkpoint) -> Vec<Change> {
    let mut changes = Vec::new();
    for (name, old) in &before.contents.topics {
        let losses = match after.contents.topics.get(name) {
            Some(new) if new.id == old.id => losses(old, new),
            Some(_) => vec![(ChangeKind::Recreated, old.offsets())],
            None if after.state.stuck.contains_key(name) => continue,
            None if after.state.excluded.contains(name) => {
                vec![(ChangeKind::Excluded, old.offsets())]
            }
            None => vec![(ChangeKind::Deleted, old.offsets())],
        };
        changes.extend(losses.into_iter().map(|(kind, offsets)| Change {
            topic: name.clone(),
            kind,
            before: id,
            offsets,
        }));
    }
    changes
}

fn losses(old: &SavedTopic, new: &SavedTopic) -> Vec<(ChangeKind, i64)> {
    let mut deleted: i64 = 0;
    let mut truncated: i64 = 0;
    let mut has_diverged = false;
    for (old, new) in old.logs.iter().zip(&new.logs) {
        deleted = deleted.saturating_add((new.start.min(old.end) - old.start).max(0));
        truncated = truncated.saturating_add((old.end - new.end).max(0));
        has_diverged |= new.has_diverged && new.id != old.id;
    }
    let is_lowered = |key: &str| {
        let limit = |topic: &SavedTopic| topic.settings.retention(key).unwrap_or(i64::MAX);
        limit(new) < limit(old)
    };

    let mut losses = Vec::new();
    if is_lowered("retention.ms") || is_lowered("retention.bytes") {
        losses.push((ChangeKind::RetentionLowered, 0));
    }
    if new.settings.has_policy("compact") && !old.settings.has_policy("compact") {
        losses.push((ChangeKind::Compacted, 0));
    }
    if truncated > 0 || has_diverged {
        losses.push((ChangeKind::Truncated, truncated));
    }
    if deleted > 0 && deleted >= old.offsets() / 10 {
        losses.push((ChangeKind::Shrank, deleted));
    }
    losses
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Change { topic, offsets, .. } = self;
        match self.kind {
            ChangeKind::Deleted => write!(f, "{topic} was deleted with {offsets} offsets"),
            ChangeKind::Recreated => write!(
                f,
                "{topic} was deleted with {offsets} offsets, and created again"
            ),
            ChangeKind::Excluded => write!(f, "{topic} was excluded from the backup"),
            ChangeKind::Truncated => write!(f, "{topic} lost the end of a partition"),
            ChangeKind::Shrank => write!(f, "{topic} shrank by {offsets} offsets"),
            ChangeKind::Compacted => write!(
                f,
                "{topic} became compacted, which deletes all but the last record of each key"
            ),
            ChangeKind::RetentionLowered => write!(f, "{topic} got a shorter retention"),
        }?;
        write!(f, "; --at {} is just before that", self.before.time())
    }
}
