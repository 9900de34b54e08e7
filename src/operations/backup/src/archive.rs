//! The prefix of a store that holds a backup: reads and writes its objects, and finds checkpoints.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::{self, BoxStream, StreamExt};
use milena_client::Bytes;
use milena_runtime::{
    BoxFuture, ObjectInfo, ObjectStore, Runtime, Shared, StoreErrorKind, StoreLocation, StoreResult,
};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::error::{Error, Result, refuse};
use crate::format::{
    Checkpoint, CheckpointId, HEAD, Head, IDENTITY, Identity, SERIES, checkpoints_directory,
    hour_of, revision_key, revisions_directory, seal, unseal,
};

const CHECKPOINTS_AT_ONCE: usize = 8;
const ATTEMPTS: u32 = 3;
const RETRY_DELAY: Duration = Duration::from_millis(200);

/// Stores have no common code for being full, so these words of theirs count.
const FULL: [&str; 5] = [
    "quota",
    "no space",
    "storagefull",
    "insufficient storage",
    "cap exceeded",
];

/// A backup in a store.
#[derive(Clone)]
pub struct Archive {
    pub(crate) runtime: Runtime,
    pub(crate) url: String,
    store: Arc<dyn ObjectStore>,
    /// The key of an object that is known to lie in this backup.
    landmark: Shared<String>,
    /// Whether the store has ever refused to overwrite an object.
    may_have_revisions: Shared<bool>,
}

impl Archive {
    /// Checks `location`. This sends no request.
    pub fn open(runtime: &Runtime, location: &StoreLocation) -> Result<Archive> {
        let store = runtime.objects.open(location);
        Ok(Archive {
            runtime: runtime.clone(),
            url: location.url.trim_end_matches('/').to_owned(),
            store: store.map_err(|error| Error::Refused(error.message))?,
            landmark: runtime.shared(IDENTITY.to_owned()),
            may_have_revisions: runtime.shared(false),
        })
    }

    /// The URL of the backup, without a slash at its end.
    pub fn url(&self) -> &str {
        &self.url
    }

    /// All checkpoints that have not expired, oldest first.
    pub fn checkpoints(&self) -> BoxFuture<'_, Result<Vec<CheckpointId>>> {
        Box::pin(async move {
            let (head, _) = self.head_or_damage().await?;
            let mut all = Vec::new();
            for series in self.series_from(head.first_series).await? {
                for hour in self.directories(&checkpoints_directory(series)).await? {
                    all.extend(self.checkpoints_in(series, &hour).await?);
                }
            }
            all.sort();
            Ok(all)
        })
    }

    /// Reads a checkpoint.
    pub fn checkpoint(&self, id: CheckpointId) -> BoxFuture<'_, Result<Checkpoint>> {
        Box::pin(async move { self.read(&id.key()).await })
    }

    /// Reads checkpoints in order, several at a time.
    pub(crate) fn read_checkpoints(
        &self,
        ids: BTreeSet<CheckpointId>,
    ) -> BoxStream<'_, Result<(CheckpointId, Checkpoint)>> {
        stream::iter(ids)
            .map(move |id| async move { Ok((id, self.checkpoint(id).await?)) })
            .buffered(CHECKPOINTS_AT_ONCE)
            .boxed()
    }

    /// The last checkpoint up to `at_ms`, even if its object is missing, and the damage that was met
    /// on the way. Without a time, such damage is an error, since it may hide the last checkpoint.
    pub fn find(&self, at_ms: Option<i64>) -> BoxFuture<'_, Result<(CheckpointId, Vec<Error>)>> {
        Box::pin(async move {
            let (head, mut damage) = self.head_or_damage().await?;
            if let (Some(error), None) = (damage.first(), at_ms) {
                return refuse(format!("{error}; choose a checkpoint with --at"));
            }

            let limit = at_ms.unwrap_or(i64::MAX);
            let mut known = Vec::from_iter(head.last);
            for series in self.series_from(head.first_series).await? {
                known.extend(self.checkpoints_around(series, limit).await?);
            }

            // A listing does not show what is missing, but the next checkpoint names its predecessor.
            let is_exact = known.iter().any(|id| id.time_ms == limit);
            let up_to_limit = known.iter().copied().filter(|id| id.time_ms <= limit).max();
            let mut next = known
                .iter()
                .copied()
                .filter(|id| id.time_ms > limit && Some(*id) > up_to_limit && !is_exact)
                .min();
            while let Some(id) = next.take() {
                match self.checkpoint(id).await {
                    Ok(later) => {
                        let previous = later.previous.filter(|it| it.series >= head.first_series);
                        known.extend(previous);
                        next = previous.filter(|it| it.time_ms > limit && *it < id);
                    }
                    Err(error) if error.is_damage() => damage.push(error),
                    Err(error) => return Err(error),
                }
            }

            // The last checkpoint is not the one with the latest time if a clock was ahead.
            let found = match at_ms {
                Some(_) => known
                    .iter()
                    .filter(|id| id.time_ms <= limit)
                    .max_by_key(|id| id.time_ms),
                None => known.iter().max(),
            };
            match found {
                Some(id) => Ok((*id, damage)),
                None if known.is_empty() => refuse(format!("{} has no checkpoint yet", self.url)),
                None => refuse("all checkpoints are later; `milena backup list` shows them"),
            }
        })
    }

    /// The head, or an empty one. Readers can do without it and the identity, but must say so.
    pub(crate) async fn head_or_damage(&self) -> Result<(Head, Vec<Error>)> {
        let identity = self.read_current::<Identity>(IDENTITY).await;
        if matches!(identity, Err(Error::Missing(_))) && self.series_from(0).await?.is_empty() {
            return refuse(format!("there is no backup at {}", self.url));
        }

        let head = self.read_current::<Head>(HEAD).await;
        let errors = Vec::from_iter(identity.err().into_iter().chain(head.clone().err()));
        match errors.iter().find(|error| !error.is_damage()) {
            Some(error) => Err(error.clone()),
            None => Ok((head.unwrap_or_default(), errors)),
        }
    }

    /// The numbers of the series from `first` on, in order.
    pub(crate) async fn series_from(&self, first: u32) -> Result<Vec<u32>> {
        let names = self.directories(SERIES).await?;
        let numbers = names.iter().filter_map(|name| name.parse().ok());
        Ok(numbers.filter(|number| *number >= first).collect())
    }

    /// Some checkpoints of `series`, among them the last one up to `time_ms` and the first after it.
    pub(crate) async fn checkpoints_around(
        &self,
        series: u32,
        time_ms: i64,
    ) -> Result<Vec<CheckpointId>> {
        let hours = self.directories(&checkpoints_directory(series)).await?;
        let wanted = hour_of(time_ms);
        let later = hours.partition_point(|hour| *hour <= wanted);

        let mut found = Vec::new();
        for hour in hours.iter().take(later + 1).rev() {
            found.extend(self.checkpoints_in(series, hour).await?);
            if found.iter().any(|id| id.time_ms <= time_ms) {
                break;
            }
        }
        Ok(found)
    }

    async fn checkpoints_in(&self, series: u32, hour: &str) -> Result<Vec<CheckpointId>> {
        let objects = self
            .list(&format!("{}/{hour}", checkpoints_directory(series)))
            .await?;
        Ok(objects
            .iter()
            .filter_map(|object| CheckpointId::from_key(&object.key))
            .collect())
    }

    pub(crate) async fn read<T: DeserializeOwned>(&self, key: &str) -> Result<T> {
        unseal(key, &self.get(key, None).await?)
    }

    /// Reads an object that may have been rewritten.
    pub(crate) async fn read_current<T: DeserializeOwned>(&self, key: &str) -> Result<T> {
        let original = self.read(key).await;
        let Some(number) = self.last_revision(key).await? else {
            return original;
        };
        self.may_have_revisions.with(|may| *may = true).await;
        self.read(&revision_key(key, number)).await
    }

    pub(crate) async fn read_if_there<T: DeserializeOwned>(&self, key: &str) -> Result<Option<T>> {
        match self.read_current(key).await {
            Err(Error::Missing(_)) => Ok(None),
            other => other.map(Some),
        }
    }

    pub(crate) async fn get(&self, key: &str, range: Option<Range<u64>>) -> Result<Bytes> {
        self.call(key, &|| self.store.get(key, range.clone())).await
    }

    pub(crate) async fn put(&self, key: &str, content: Bytes) -> Result<()> {
        let Err(error) = self
            .call(key, &|| self.store.put(key, content.clone()))
            .await
        else {
            return Ok(());
        };

        // The name of the bucket may have such a word too.
        let place = self.url.rsplit("://").next().unwrap_or_default();
        let words = error.to_string().replace(place, "").to_ascii_lowercase();
        if FULL.iter().any(|word| words.contains(word)) {
            return Err(Error::Full(error.to_string()));
        }
        Err(error)
    }

    /// Writes an object that never changes. A store that overwrites nothing refuses a second attempt
    /// if the first has arrived.
    pub(crate) async fn put_new(&self, key: &str, content: Bytes) -> Result<()> {
        let written = self.put(key, content.clone()).await;
        if matches!(written, Err(Error::Refused(_))) && self.get(key, None).await == Ok(content) {
            return Ok(());
        }
        written
    }

    /// Writes an object that others will refer to.
    pub(crate) async fn add(&self, key: &str, content: Bytes) -> Result<()> {
        self.put_new(key, content).await?;
        self.check_stored(key).await
    }

    /// Replaces the document of the object `key`, or else adds a revision of it. Readers prefer any
    /// revision to the object itself, so an object that has one is never overwritten again.
    pub(crate) async fn rewrite(&self, key: &str, document: &impl Serialize) -> Result<()> {
        let mut last = None;
        if self.may_have_revisions.with(|may| *may).await {
            last = self.last_revision(key).await?;
        }

        if last.is_none() {
            let reason = match self.overwrite(key, seal(key, document).into()).await {
                Ok(()) => return self.check_stored(key).await,
                Err(Error::Refused(reason)) => reason,
                Err(error) => return Err(error),
            };

            // If reading fails too, the cause is the login, and not a policy against overwriting.
            self.check_mounted().await?;
            tracing::warn!("an object cannot be overwritten, so it gets revisions: {reason}");
            self.may_have_revisions.with(|may| *may = true).await;
            last = self.last_revision(key).await?;
        }

        let key = revision_key(key, last.map_or(0, |last| last + 1));
        self.add(&key, seal(&key, document).into()).await
    }

    /// Repeats a refused write, since a store may refuse single requests while its policy changes.
    async fn overwrite(&self, key: &str, content: Bytes) -> Result<()> {
        for _ in 1..ATTEMPTS {
            match self.put(key, content.clone()).await {
                Err(Error::Refused(_)) => self.runtime.sleep(RETRY_DELAY).await,
                other => return other,
            }
        }
        self.put(key, content).await
    }

    async fn last_revision(&self, key: &str) -> Result<Option<u64>> {
        let directory = revisions_directory(key);
        for group in self.directories(&directory).await?.iter().rev() {
            let objects = self.list(&format!("{directory}/{group}")).await?;
            let numbers = objects
                .iter()
                .filter_map(|object| object.key.rsplit('/').next()?.parse().ok());
            if let Some(last) = numbers.max() {
                return Ok(Some(last));
            }
        }
        Ok(None)
    }

    /// Chooses the object whose presence shows that the volume is mounted. The empty mount point takes
    /// writes too, and may get an identity and a head, but it never has the `last` checkpoint.
    pub(crate) fn set_landmark(&self, last: Option<CheckpointId>) {
        let key = last.map_or_else(|| IDENTITY.to_owned(), CheckpointId::key);
        self.landmark.with_now(|landmark| *landmark = key);
    }

    pub(crate) async fn check_mounted(&self) -> Result<()> {
        let landmark = self.landmark.with(|landmark| landmark.clone()).await;
        self.get(&landmark, Some(0..1)).await.map(drop)
    }

    async fn check_stored(&self, key: &str) -> Result<()> {
        self.check_mounted().await?;
        self.get(key, Some(0..1)).await.map(drop)
    }

    pub(crate) async fn has(&self, key: &str) -> Result<bool> {
        match self.get(key, Some(0..1)).await {
            Err(Error::Missing(_)) => Ok(false),
            Ok(_) => Ok(true),
            // An object that was cut to nothing has no first byte.
            Err(_) => self.get(key, None).await.map(|_| true),
        }
    }

    /// The first of `keys` that the store has lost. This lists their directories.
    pub(crate) async fn first_lost(&self, keys: &[String]) -> Result<Option<String>> {
        fn directory_of(key: &str) -> &str {
            key.rsplit_once('/').map_or("", |(directory, _)| directory)
        }

        for keys in keys.chunk_by(|one, next| directory_of(one) == directory_of(next)) {
            let listed = self.list(directory_of(&keys[0])).await?;
            for key in keys {
                if listed
                    .binary_search_by(|object| object.key.cmp(key))
                    .is_err()
                {
                    self.check_mounted().await?;
                    if !self.has(key).await? {
                        return Ok(Some(key.clone()));
                    }
                }
            }
        }
        Ok(None)
    }

    pub(crate) async fn delete(&self, key: &str) -> Result<()> {
        self.call(key, &|| self.store.delete(key)).await
    }

    pub(crate) async fn list(&self, directory: &str) -> Result<Vec<ObjectInfo>> {
        self.call(directory, &|| self.store.list(directory)).await
    }

    pub(crate) async fn list_unfinished(&self, directory: &str) -> Result<Vec<ObjectInfo>> {
        self.call(directory, &|| self.store.list_unfinished(directory))
            .await
    }

    pub(crate) async fn directories(&self, directory: &str) -> Result<Vec<String>> {
        self.call(directory, &|| self.store.directories(directory))
            .await
    }

    /// A new random name.
    pub(crate) fn new_id(&self) -> String {
        format!("{:016x}", self.runtime.entropy.next_u64())
    }

    async fn call<'a, T>(
        &self,
        key: &str,
        attempt: &(dyn Fn() -> BoxFuture<'a, StoreResult<T>> + Sync),
    ) -> Result<T> {
        let mut attempts = 1;
        loop {
            let error = match attempt().await {
                Ok(value) => return Ok(value),
                Err(error) => error,
            };
            match error.kind {
                StoreErrorKind::NotFound => return Err(Error::Missing(key.to_owned())),
                StoreErrorKind::Unavailable if attempts < ATTEMPTS => attempts += 1,
                StoreErrorKind::Unavailable => {
                    return Err(Error::Unavailable(format!("{key}: {error}")));
                }
                StoreErrorKind::Invalid | StoreErrorKind::Refused => {
                    return refuse(format!("{key}: {error}"));
                }
            }
            self.runtime.sleep(RETRY_DELAY).await;
        }
    }
}
