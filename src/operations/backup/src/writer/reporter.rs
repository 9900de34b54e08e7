//! Tells the caller, the log and the cluster how a backup is doing.

use std::collections::BTreeSet;
use std::time::Duration;

use milena_client::Client;
use milena_mirror_requests::backups::{BackupStatus, Publisher};
use milena_runtime::Runtime;

use crate::format::{Checkpoint, CheckpointId};

const PUBLISH_TIMEOUT: Duration = Duration::from_secs(3);

/// What a writer tells its caller.
pub enum Event<'a> {
    /// The service has written this checkpoint.
    Saved(CheckpointId, &'a Checkpoint),
    /// The last checkpoint without a stuck topic has this time, whoever has written it.
    CompleteAt(i64),
}

pub(super) type Tell<'a> = &'a (dyn Fn(Event<'_>) + Sync);

pub(super) struct Reporter<'a> {
    runtime: Runtime,
    tell: Tell<'a>,
    publisher: Publisher,
    pub status: BackupStatus,
    /// Whether somebody relies on this writer. A command with a mistyped URL leaves no finding behind.
    pub is_established: bool,
    /// What the log has said already.
    left_out: BTreeSet<String>,
    is_unpublished: bool,
    has_recalled: bool,
}

impl<'a> Reporter<'a> {
    pub fn new(
        client: &Client,
        url: &str,
        interval: Option<Duration>,
        tell: Tell<'a>,
    ) -> Reporter<'a> {
        Reporter {
            runtime: client.runtime().clone(),
            tell,
            publisher: Publisher::new(&client.with_own_connections()),
            status: BackupStatus {
                url: url.to_owned(),
                interval_ms: interval.map(|interval| interval.as_millis() as u64),
                ..BackupStatus::default()
            },
            is_established: false,
            left_out: BTreeSet::new(),
            is_unpublished: false,
            has_recalled: false,
        }
    }

    /// Takes over what the cluster remembers. Compaction keeps only the last status, so one without
    /// these facts would make the cluster forget its backup.
    pub fn recall(&mut self, known: Option<&BackupStatus>) {
        self.has_recalled = true;
        if let Some(known) = known.filter(|known| known.checkpoint_ms.is_some()) {
            self.status.checkpoint_ms = known.checkpoint_ms;
            self.status.since_ms = known.since_ms;
            self.status.backup_id.clone_from(&known.backup_id);
            self.status.damage.clone_from(&known.damage);
        }
    }

    pub fn complete_at(&mut self, time_ms: i64) {
        self.status.checkpoint_ms = Some(time_ms);
        (self.tell)(Event::CompleteAt(time_ms));
    }

    pub async fn saved(&mut self, id: CheckpointId, checkpoint: &Checkpoint) {
        // A command prints what its first checkpoint lacks.
        let left_out = BTreeSet::from_iter(checkpoint.state.left_out.iter().cloned());
        if self.is_established {
            for what in left_out.difference(&self.left_out) {
                tracing::warn!("not saved: {what}");
            }
        }
        self.left_out = left_out;
        self.is_established = true;

        (self.tell)(Event::Saved(id, checkpoint));
        self.status.damage.clone_from(&checkpoint.contents.damage);
        let problem = checkpoint.state.problem().cloned();
        if problem.is_none() {
            self.complete_at(id.time_ms);
        }
        self.report(problem).await;
    }

    pub async fn behind(&mut self, reason: String) {
        self.report(Some(reason)).await;
    }

    async fn report(&mut self, problem: Option<String>) {
        if problem != self.status.problem {
            match &problem {
                Some(problem) => tracing::warn!("the backup is behind: {problem}"),
                None => tracing::warn!("the backup has caught up"),
            }
        }
        self.status.problem = problem;
        if self.is_established && (self.has_recalled || self.status.backup_id.is_some()) {
            self.publish().await;
        }
    }

    /// Tells the cluster that a single run has failed, if `known` shows that it relies on such runs.
    pub async fn failed(&mut self, known: BackupStatus, reason: String) {
        if !self.is_established && known.interval_ms.is_none() {
            self.status = BackupStatus {
                problem: Some(reason),
                ..known
            };
            self.publish().await;
        }
    }

    async fn publish(&mut self) {
        let publishing = self.publisher.publish(&self.status);
        if let Ok(published) = self.runtime.timeout(PUBLISH_TIMEOUT, publishing).await {
            if let Err(error) = &published
                && !self.is_unpublished
            {
                tracing::warn!("`milena doctor` will not know how this backup is doing: {error}");
            }
            self.is_unpublished = published.is_err();
        }
    }
}
