//! What a writer does while the prefix is its own: checkpoints, full copies, and retention.
//!
//! Once the first checkpoint of the current series is as old as the retention, no older series is
//! needed, and the next one begins. The current one gets its checkpoints until that copy is complete.

use std::time::Duration;

use milena_client::Client;
use milena_runtime::{Lane, Task};
use milena_types::Instant;
use serde::Serialize;

use super::cut::Cut;
use super::expiry::delete_series_before;
use super::job::Job;
use super::layout::Layout;
use super::series::{Reach, Series};
use crate::archive::Archive;
use crate::error::{Error, Result, refuse, unavailable};
use crate::format::{
    Checkpoint, CheckpointId, Contents, HEAD, Head, IDENTITY, Identity, progress_key, seal,
};

const USUAL_RETENTION_MS: u64 = 7 * 24 * 3_600_000;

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
        let mut head: Head = archive.read(HEAD).await?;
        let mut known = Vec::from_iter(head.last);
        for series in archive.series_from(head.first_series).await? {
            known.extend(archive.checkpoints_around(series, i64::MAX).await?);
        }
        head.last = known.iter().copied().max();
        if let Some(retention) = job.retention {
            head.retention_ms = Some(retention.as_millis() as u64);
        }

        let current = match known.into_iter().max_by_key(|id| (id.series, id.time_ms)) {
            Some(id) => {
                let mut contents = archive.checkpoint(id).await?.contents;
                contents.missed.clear();
                resume(archive, &identity, id.series, contents).await?
            }
            None => resume(archive, &identity, head.first_series, Contents::default()).await?,
        };
        Ok(Session {
            client,
            archive,
            identity,
            head,
            current,
            next: None,
            expiry: None,
        })
    }

    /// Brings the current series up to `cut`.
    pub async fn save(&mut self, cut: &Cut) -> Result<Round> {
        self.check_cluster(&cut.layout).await?;

        let deadline = self.now().after(COPY_TIME);
        match self.current.copy(self.client, cut, deadline).await? {
            Reach::Cut => self.checkpoint(cut).await,
            Reach::Spoiled(partition) => Ok(Round::Spoiled(partition)),
            Reach::Behind(offsets) => {
                store_progress(self.archive, &self.identity, &mut self.current).await?;
                Ok(Round::Behind(offsets))
            }
        }
    }

    /// Applies the retention, and works on the next series until the next checkpoint is `due`.
    /// `None` if no full copy is needed.
    pub async fn renew(&mut self, cut: &Cut, due: Instant) -> Result<Option<Round>> {
        // The next series would lack what this one has of a stuck topic.
        let contents = &self.current.contents;
        let mut stuck = cut
            .state
            .stuck
            .keys()
            .filter_map(|name| contents.topics.get(name));
        if stuck.any(|topic| topic.logs.iter().any(|log| log.start < log.end)) {
            return Ok(None);
        }

        let first_ms = contents.first_checkpoint_ms.unwrap_or(cut.ended_ms);
        let retention_ms = self.head.retention_ms.unwrap_or(USUAL_RETENTION_MS);
        if self.next.is_none() && cut.ended_ms >= first_ms.saturating_add_unsigned(retention_ms) {
            // Readers learn that the series are gone before the first object is.
            let head = Head {
                first_series: self.current.number,
                ..self.head
            };
            self.store(HEAD, &head).await?;
            self.head = head;

            let number = self.current.number + 1;
            self.next =
                Some(resume(self.archive, &self.identity, number, Contents::default()).await?);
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
            Reach::Cut => next.contents.missed.clear(),
            Reach::Spoiled(partition) => return Ok(Some(Round::Spoiled(partition))),
            Reach::Behind(offsets) => {
                store_progress(self.archive, &self.identity, next).await?;
                return Ok(Some(Round::Behind(offsets)));
            }
        }

        self.current = self.next.take().expect("it was just copied");
        self.checkpoint(cut).await.map(Some)
    }

    /// Returns when the expired series are deleted.
    pub async fn finish_expiry(&mut self) -> Result<()> {
        self.stop_expiry();
        delete_series_before(self.archive, self.head.first_series).await
    }

    async fn checkpoint(&mut self, cut: &Cut) -> Result<Round> {
        // The clock may have gone back, or be another machine's.
        let earliest_ms = self.head.last.map_or(0, |last| last.time_ms + 1);
        let id = CheckpointId {
            time_ms: cut.ended_ms.max(earliest_ms),
            series: self.current.number,
        };

        let mut checkpoint = Checkpoint {
            previous: self.head.last,
            contents: self.current.flush().await?,
            state: cut.state.clone(),
        };
        checkpoint
            .contents
            .first_checkpoint_ms
            .get_or_insert(id.time_ms);
        checkpoint.state.left_out.extend(losses(&self.current));
        self.store(&id.key(), &checkpoint).await?;

        self.current.contents.first_checkpoint_ms = checkpoint.contents.first_checkpoint_ms;
        self.current.contents.missed.clear();
        self.head.last = Some(id);
        if cut.state.stuck.is_empty() {
            self.head.complete_ms = Some(id.time_ms);
        }
        self.store(HEAD, &self.head).await?;
        Ok(Round::Saved(id, Box::new(checkpoint)))
    }

    async fn check_cluster(&mut self, layout: &Layout) -> Result<()> {
        check_owner(self.archive, &self.identity, layout)?;
        if self.identity.offsets_topic_id != layout.offsets_topic_id() {
            let mut identity: Identity = self.archive.read(IDENTITY).await?;
            identity.offsets_topic_id = layout.offsets_topic_id();
            self.store(IDENTITY, &identity).await?;
            self.identity = identity;
        }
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
                while let Err(error) = delete_series_before(&archive, first).await {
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

    async fn store(&self, key: &str, document: &impl Serialize) -> Result<()> {
        self.archive
            .add(&self.identity.backup_id, key, seal(key, document).into())
            .await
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

/// Makes an empty prefix the backup of a cluster.
pub(super) async fn create_backup(archive: &Archive, layout: &Layout) -> Result<Identity> {
    if !archive.series_from(0).await?.is_empty() {
        return Err(Error::Missing(IDENTITY.to_owned()));
    }
    let identity = Identity {
        backup_id: archive.new_id(),
        cluster_id: layout.cluster_id.clone(),
        offsets_topic_id: layout.offsets_topic_id(),
    };
    archive
        .put(HEAD, seal(HEAD, &Head::default()).into())
        .await?;
    archive
        .put(IDENTITY, seal(IDENTITY, &identity).into())
        .await?;
    tracing::warn!("a new backup begins at {}", archive.url);
    Ok(identity)
}

/// Fails unless the backup belongs to the cluster. An empty cluster in the place of a lost one must
/// not add its checkpoints: a restore would choose them, and the retention would delete the others.
pub(super) fn check_owner(archive: &Archive, identity: &Identity, layout: &Layout) -> Result<()> {
    let owner = match (&identity.offsets_topic_id, &layout.offsets_topic_id()) {
        _ if identity.cluster_id != layout.cluster_id => "another cluster",
        (Some(saved), Some(shown)) if saved != shown => "an earlier cluster with the same id",
        // A broker with ZooKeeper answers before it knows its topics.
        (Some(_), None) => return unavailable("the cluster does not show __consumer_offsets"),
        _ => return Ok(()),
    };
    refuse(format!(
        "{} is the backup of {owner}, {}: choose another prefix",
        archive.url, identity.cluster_id
    ))
}

/// The series `number` with the `contents` of its last checkpoint, or with what was copied since.
async fn resume(
    archive: &Archive,
    identity: &Identity,
    number: u32,
    contents: Contents,
) -> Result<Series> {
    let progress = archive
        .read_if_there::<Contents>(&progress_key(number))
        .await?;
    let contents = match progress {
        Some(progress) if progress.bytes > contents.bytes => progress,
        _ => contents,
    };
    Ok(Series::new(archive, &identity.backup_id, number, contents))
}

async fn store_progress(archive: &Archive, identity: &Identity, series: &mut Series) -> Result<()> {
    let key = progress_key(series.number);
    let frame = seal(&key, &series.flush().await?);
    archive.add(&identity.backup_id, &key, frame.into()).await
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
