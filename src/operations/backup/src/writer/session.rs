//! What a writer does while the prefix is its own: checkpoints, full copies, and retention.
//!
//! Once the first checkpoint of the current series is as old as the retention, no older series is
//! needed, and the next one begins. The current one gets its checkpoints until that copy is complete.

use std::time::Duration;

use milena_client::Client;
use milena_mirror_requests::backups::CLOCK_SKEW_MAX_MS;
use milena_probe::always;
use milena_runtime::{Lane, Task};
use milena_types::Instant;

use super::cut::CheckpointTarget;
use super::expiry::{self, delete_expired};
use super::job::Job;
use super::ownership::{check_owner, check_quorum};
use super::series::{Reach, Series};
use crate::archive::Archive;
use crate::error::{Error, Result};
use crate::format::{
    Checkpoint, CheckpointId, Contents, HEAD, Head, IDENTITY, Identity, pack_key, pack_keys,
    progress_key, seal,
};
use crate::{history, suspects};

/// How often a writer lists all its packs, and renews the identity before a rule of the bucket
/// deletes it for its age.
const AUDIT_INTERVAL: Duration = Duration::from_secs(3_600);

/// After this time, a long copy stores its progress and goes on with a new cut.
const COPY_TIME: Duration = Duration::from_secs(10);
/// For how long a full copy runs between two checkpoints, if those are due.
const FULL_COPY_TIME: Duration = Duration::from_secs(3);
const EXPIRY_RETRY_DELAY: Duration = Duration::from_secs(60);

pub(super) struct Session<'a> {
    client: &'a Client,
    archive: &'a Archive,
    identity: Identity,
    head: Head,
    /// The checkpoint that the head names.
    pub last: Option<Checkpoint>,
    audit_at: Instant,
    current: Series,
    next: Option<Series>,
    /// The task that deletes the series before this number.
    expiry: Option<(u32, Task)>,
}

/// The result of a round.
pub(super) enum Round {
    Saved(CheckpointId, Box<Checkpoint>),
    /// As in [`Reach`].
    Behind(i64),
    Spoiled(String),
}

impl<'a> Session<'a> {
    /// Goes on where the last writer has ended.
    pub async fn open(
        client: &'a Client,
        archive: &'a Archive,
        job: &'a Job,
        identity: Identity,
    ) -> Result<Session<'a>> {
        // The last writer may have died between a checkpoint and the head.
        let mut head: Head = archive.read_current(HEAD).await?;
        archive.set_landmark(head.last);
        archive.check_mounted().await?;
        let mut known = Vec::from_iter(head.last);
        for series in archive.series_from(head.first_series).await? {
            known.extend(archive.checkpoints_around(series, i64::MAX).await?);
        }
        head.last = known.iter().copied().max();
        if let Some(retention) = job.retention {
            head.retention_ms = Some(retention.as_millis() as u64);
        }

        let mut last = None;
        let current = match head.last {
            Some(id) => {
                let mut contents = last.insert(archive.checkpoint(id).await?).contents.clone();
                contents.missed.clear();
                resume(archive, id.series, contents).await?
            }
            None => resume(archive, head.first_series, Contents::default()).await?,
        };
        Ok(Session {
            client,
            archive,
            identity,
            head,
            last,
            audit_at: archive.runtime.clock.now(),
            current,
            next: None,
            expiry: None,
        })
    }

    /// Brings the current series up to `cut`.
    pub async fn save(&mut self, cut: &CheckpointTarget) -> Result<Round> {
        self.check_cluster(cut).await?;
        self.audit().await?;

        // Times never go back within a series, so this one would stay in the future.
        let is_ahead =
            |last: CheckpointId| last.series == self.current.number && is_future(last, cut);
        if self.head.last.is_some_and(is_ahead) && cut.state.stuck.is_empty() {
            tracing::warn!("the last checkpoint is dated in the future, so a full copy begins");
            self.begin_next_series().await?;
        }

        let deadline = self.now().after(COPY_TIME);
        match self.current.copy(self.client, cut, deadline).await? {
            Reach::Target => self.checkpoint(cut).await,
            Reach::Spoiled(partition) => Ok(Round::Spoiled(partition)),
            Reach::Behind(offsets) => {
                store_progress(self.archive, &mut self.current).await?;
                Ok(Round::Behind(offsets))
            }
        }
    }

    /// Applies the retention, and works on the next series until the next checkpoint is `due`.
    /// `None` if no full copy is needed. The clock has not jumped ahead for `steady_for`.
    pub async fn renew(
        &mut self,
        cut: &CheckpointTarget,
        due: Instant,
        steady_for: Duration,
    ) -> Result<Option<Round>> {
        // The next series would lack what this one has of a stuck topic.
        let last = self.last.as_ref().expect("it follows a checkpoint");
        if expiry::must_wait(last) {
            return Ok(None);
        }

        if self.next.is_none() && expiry::is_due(&self.head, last, cut.ended_ms, steady_for) {
            // The current series is about to be the only one.
            self.audit_at = self.now();
            if !self.audit().await? {
                return self.save(cut).await.map(Some);
            }

            always!(
                self.head.last.map(|last| last.series) == Some(self.current.number),
                "expiry keeps the series of the last checkpoint"
            );

            // Readers learn that the series are gone before the first object is.
            let head = Head {
                first_series: self.current.number,
                ..self.head
            };
            self.archive.rewrite(HEAD, &head).await?;
            self.head = head;

            let number = self.current.number + 1;
            self.next = Some(resume(self.archive, number, Contents::default()).await?);
        }
        self.start_expiry();

        let deadline = due.clamp(
            self.now().after(FULL_COPY_TIME),
            self.now().after(COPY_TIME),
        );
        let Some(next) = &mut self.next else {
            return Ok(None);
        };
        match next.copy(self.client, cut, deadline).await? {
            // The current series has told of all real gaps.
            Reach::Target => next.contents.missed.clear(),
            Reach::Spoiled(partition) => return Ok(Some(Round::Spoiled(partition))),
            Reach::Behind(offsets) => {
                store_progress(self.archive, next).await?;
                return Ok(Some(Round::Behind(offsets)));
            }
        }

        self.current = self.next.take().expect("it was just copied");
        self.checkpoint(cut).await.map(Some)
    }

    /// Returns when the expired series are deleted.
    pub async fn finish_expiry(&mut self) -> Result<()> {
        self.stop_expiry();
        delete_expired(self.archive, self.head.first_series).await
    }

    async fn checkpoint(&mut self, cut: &CheckpointTarget) -> Result<Round> {
        // The clock may have gone back, or be another machine's.
        let earliest_ms = match self.head.last {
            Some(last) if last.series == self.current.number || !is_future(last, cut) => {
                last.time_ms + 1
            }
            _ => 0,
        };
        let id = CheckpointId {
            time_ms: cut.ended_ms.max(earliest_ms),
            series: self.current.number,
        };
        always!(
            Some(id) > self.head.last,
            "checkpoints sort as they are written"
        );

        let mut checkpoint = Checkpoint {
            previous: self.head.last,
            contents: self.current.flush().await?,
            state: cut.state.clone(),
            history: Vec::new(),
        };
        if checkpoint.contents.first_checkpoint_ms.is_none() {
            checkpoint.contents.first_checkpoint_ms = Some(id.time_ms);
            checkpoint.contents.predecessor_ms = self.head.last.map(|last| last.time_ms);
        } else if let Some(last) = self.head.last {
            checkpoint.contents.doubtful_ms += expiry::doubtful_ms(last.time_ms, id.time_ms);
        }
        if let (Some(last_id), Some(last)) = (self.head.last, &self.last) {
            checkpoint.history = history::continued(last_id, last, &checkpoint);
            checkpoint
                .history
                .retain(|change| change.before.series >= self.head.first_series);
        }
        checkpoint.state.left_out.extend(losses(&self.current));
        self.archive
            .add(&id.key(), seal(&id.key(), &checkpoint).into())
            .await?;

        self.archive.set_landmark(Some(id));
        self.last = Some(checkpoint.clone());
        self.current.contents.first_checkpoint_ms = checkpoint.contents.first_checkpoint_ms;
        self.current.contents.predecessor_ms = checkpoint.contents.predecessor_ms;
        self.current.contents.doubtful_ms = checkpoint.contents.doubtful_ms;
        self.current.contents.missed.clear();
        self.head.last = Some(id);
        if cut.state.problem().is_none() {
            self.head.complete_ms = Some(id.time_ms);
        }
        self.archive.rewrite(HEAD, &self.head).await?;
        Ok(Round::Saved(id, Box::new(checkpoint)))
    }

    async fn check_cluster(
        &mut self,
        CheckpointTarget { layout, state, .. }: &CheckpointTarget,
    ) -> Result<()> {
        check_owner(self.archive, &self.identity, layout)?;
        let saved = self
            .last
            .as_ref()
            .map_or(0, |last| last.state.metadata_offset);
        check_quorum(self.archive, saved, state.metadata_offset).await?;

        if self.identity.offsets_topic_id != layout.offsets_topic_id() {
            let identity = Identity {
                offsets_topic_id: layout.offsets_topic_id(),
                ..self.identity.clone()
            };
            self.archive.check_mounted().await?;
            self.archive.rewrite(IDENTITY, &identity).await?;
            self.identity = identity;
        }
        Ok(())
    }

    /// Returns whether the store still has the packs of the current series. If not, no further
    /// checkpoint of it could be restored, so the next one begins.
    async fn audit(&mut self) -> Result<bool> {
        let series = self.current.number;
        let runs = match (self.head.last, &self.last) {
            (Some(id), Some(last)) if id.series == series => &last.contents.runs,
            _ => return Ok(true),
        };

        // A rule of the bucket takes the oldest pack first.
        let has_oldest = match runs.first() {
            Some(run) => self.archive.has(&pack_key(series, &run.id, 0)).await?,
            None => true,
        };
        if has_oldest && self.now() < self.audit_at {
            return Ok(true);
        }

        self.archive.check_mounted().await?;
        self.archive.rewrite(IDENTITY, &self.identity).await?;
        let keys = pack_keys(series, runs);
        let damage = match self.archive.first_lost(&keys).await? {
            Some(key) => Some(Error::Missing(key)),
            None => Box::pin(suspects::confirm(self.client, self.archive, &keys)).await?,
        };
        let Some(damage) = damage else {
            self.audit_at = self.now().after(AUDIT_INTERVAL);
            return Ok(true);
        };

        tracing::warn!("{damage}, so a full copy begins");
        self.begin_next_series().await?;
        self.current.contents.damage = Some(damage.to_string());
        Ok(false)
    }

    async fn begin_next_series(&mut self) -> Result<()> {
        self.next = None;
        self.current = resume(self.archive, self.current.number + 1, Contents::default()).await?;
        Ok(())
    }

    fn start_expiry(&mut self) {
        let first = self.head.first_series;
        if self
            .expiry
            .as_ref()
            .is_some_and(|(before, _)| *before == first)
        {
            return;
        }
        self.stop_expiry();

        let archive = self.archive.clone();
        let task = self
            .archive
            .runtime
            .spawn(Lane::Data, "backup-expiry", async move {
                while let Err(error) = delete_expired(&archive, first).await {
                    tracing::warn!("expired objects are not deleted yet: {error}");
                    archive.runtime.sleep(EXPIRY_RETRY_DELAY).await;
                }
            });
        self.expiry = Some((first, task));
    }

    fn stop_expiry(&mut self) {
        if let Some((_, task)) = self.expiry.take() {
            task.abort();
        }
    }

    fn now(&self) -> Instant {
        self.archive.runtime.clock.now()
    }
}

impl Drop for Session<'_> {
    fn drop(&mut self) {
        self.stop_expiry();
    }
}

/// The series `number` with the `contents` of its last checkpoint, or with what was copied since.
async fn resume(archive: &Archive, number: u32, mut contents: Contents) -> Result<Series> {
    match archive
        .read_current::<Contents>(&progress_key(number))
        .await
    {
        Ok(progress) if progress.bytes > contents.bytes => {
            let packs = pack_keys(number, &progress.runs);
            if archive.first_lost(&packs).await?.is_none() {
                contents = progress;
            }
        }
        Err(error) if !error.is_damage() => return Err(error),
        _ => {}
    }
    Ok(Series::new(archive, number, contents))
}

async fn store_progress(archive: &Archive, series: &mut Series) -> Result<()> {
    archive
        .rewrite(&progress_key(series.number), &series.flush().await?)
        .await
}

fn is_future(id: CheckpointId, cut: &CheckpointTarget) -> bool {
    id.time_ms > cut.ended_ms + CLOCK_SKEW_MAX_MS
}

fn losses(series: &Series) -> Vec<String> {
    let mut losses = series.contents.gaps();
    for (name, topic) in &series.contents.topics {
        if topic.logs.iter().any(|log| log.may_lack_tombstones) {
            losses.push(format!(
                "perhaps tombstones and markers of {name}, whose copy took longer than its \
                 delete.retention.ms"
            ));
        }
    }
    losses
}
