//! One partition of a store: reads of its committed state, and the claim of its only writer.

use std::mem::take;
use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;
use milena_probe::{audit, is_audited};
use milena_runtime::{Shared, io};
use milena_streams_core::{Read, Store, StoreError};

use super::Common;
use super::block::KeyHash;
use super::layers::Layers;
use super::manifest::Position;
use super::run::{DiskError, Run};
use super::table::{Entry, SmallBytes, Span, Table};
use crate::{Role, StreamsError};

/// A scan takes at most this many entries from each layer at once.
const PAGE_MAX: usize = 1024;

/// What the layers in memory know about a key.
enum Lookup {
    Known(Option<Bytes>),
    /// These runs must be read.
    OnDisk(Arc<[Arc<Run>]>),
}

/// The committed state of a store.
pub(crate) struct LocalStore {
    pub(super) name: String,
    pub(super) layers: Shared<Layers>,
    pub(super) common: Arc<Common>,
}

impl LocalStore {
    /// Changes the layers, and accounts for their memory.
    pub(super) fn change<R>(&self, change: impl FnOnce(&mut Layers) -> R) -> R {
        let result = self.layers.with_now(|layers| {
            let before = layers.memory();
            let result = change(layers);
            self.common
                .used
                .with_now(|used| *used = *used + layers.memory() - before);
            result
        });

        self.common.changed.raise();
        result
    }

    pub(crate) fn role(&self) -> Option<Role> {
        self.layers.with_now(|layers| layers.role)
    }

    fn get(&self, key: SmallBytes) -> Read<'_, Option<Bytes>> {
        let found = self.layers.with_now(|layers| {
            if let Some(value) = layers.table.get(&key) {
                return Lookup::Known(value);
            }
            if let Some(saving) = &layers.saving
                && let Some(value) = saving.get(&key)
            {
                return Lookup::Known(value);
            }
            if layers.runs.is_empty() {
                return Lookup::Known(None);
            }
            Lookup::OnDisk(layers.runs.clone())
        });

        match found {
            Lookup::Known(value) => Read::Ready(Ok(value)),
            Lookup::OnDisk(runs) => {
                // The store may move on during the read, so its position is taken now.
                let shown = is_audited().then(|| {
                    self.layers
                        .with_now(|layers| layers.some_entries(Vec::new()))
                });

                Read::Wait(Box::pin(async move {
                    let read = get_from_runs(&runs, &key).await;
                    let value = read.map_err(|error| self.read_failed(error))?;
                    if let Some(mut shown) = shown {
                        shown
                            .entries
                            .push((Bytes::copy_from_slice(&key), value.clone()));
                        audit!(&shown, "a read");
                    }
                    Ok(value)
                }))
            }
        }
    }

    async fn scan(
        &self,
        uncommitted: Option<&Shared<Changes>>,
        mut rest: Option<Span>,
        limit: usize,
    ) -> Result<Vec<(Bytes, Bytes)>, StoreError> {
        let mut found = Vec::new();
        let mut size = limit.min(PAGE_MAX);
        while let Some(span) = rest
            && found.len() < limit
        {
            // Take a page from each layer, the newest layer first.
            let mut pages = Vec::new();
            if let Some(changes) = uncommitted {
                pages.push(
                    changes
                        .with(|changes| changes.table.page(&span, size))
                        .await,
                );
            }
            let runs = self
                .layers
                .with(|layers| {
                    pages.push(layers.table.page(&span, size));
                    pages.extend(layers.saving.as_ref().map(|table| table.page(&span, size)));
                    layers.runs.clone()
                })
                .await;

            for run in runs.iter() {
                let page = run.page(&span, size).await;
                pages.push(page.map_err(|error| self.read_failed(error))?);
            }

            rest = span.overlay(pages, size, &mut found);

            // If another round is needed, the pages had deleted keys. So it reads more.
            size = PAGE_MAX.min(2 * size);
        }

        found.truncate(limit);
        Ok(found)
    }

    /// Fails the instance. If the files are damaged, the store is emptied when the instance stops.
    fn read_failed(&self, error: DiskError) -> StoreError {
        let is_damaged = match &error {
            DiskError::Io(error) => error.kind() == io::ErrorKind::UnexpectedEof,
            DiskError::Damaged | DiskError::Log(_) => true,
        };
        let advice = if is_damaged {
            "; the next start restores it from its changelog"
        } else {
            ""
        };
        let reason = format!("store {} cannot be read: {error}{advice}", self.name);

        self.layers
            .with_now(|layers| layers.is_damaged |= is_damaged);
        self.common.control.fail(StreamsError::State {
            path: self.common.path.clone(),
            reason: reason.clone(),
        });
        StoreError(reason)
    }
}

async fn get_from_runs(runs: &[Arc<Run>], key: &SmallBytes) -> Result<Option<Bytes>, DiskError> {
    let hash = KeyHash::of(key);
    for run in runs {
        if let Some(value) = run.get(key, hash).await? {
            return Ok(value);
        }
    }
    Ok(None)
}

/// What a task has written to a store since its last commit.
#[derive(Default)]
pub(crate) struct Changes {
    pub(crate) table: Table,
    pub(crate) expired: u64,
}

/// A store as tasks and queries see it. Without changes of its own, it can only be read.
#[derive(Clone)]
pub(crate) struct View {
    store: Arc<LocalStore>,
    uncommitted: Option<Shared<Changes>>,
}

impl View {
    pub(crate) fn committed(store: Arc<LocalStore>) -> View {
        View {
            store,
            uncommitted: None,
        }
    }

    pub(crate) fn uncommitted_bytes(&self) -> usize {
        self.with_changes(|changes| changes.table.bytes())
            .unwrap_or(0)
    }

    /// Removes the changes. The store must not be read until they are applied.
    pub(crate) fn take_changes(&self) -> Changes {
        self.with_changes(take).unwrap_or_default()
    }

    fn with_changes<R>(&self, enter: impl FnOnce(&mut Changes) -> R) -> Option<R> {
        self.uncommitted
            .as_ref()
            .map(|changes| changes.with_now(enter))
    }
}

impl Store for View {
    fn get(&self, key: &[u8]) -> Read<'_, Option<Bytes>> {
        let key = SmallBytes::new(key);
        let uncommitted = self.with_changes(|changes| changes.table.get(&key));
        match uncommitted.flatten() {
            Some(value) => Read::Ready(Ok(value)),
            None => self.store.get(key),
        }
    }

    fn scan(
        &self,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        reverse: bool,
        limit: usize,
    ) -> Read<'_, Vec<(Bytes, Bytes)>> {
        let span = Span::new(from, to, reverse);
        let scan = self.store.scan(self.uncommitted.as_ref(), span, limit);
        Read::Wait(Box::pin(scan))
    }

    fn put(&mut self, key: &[u8], value: Option<&[u8]>) {
        self.with_changes(|changes| {
            changes
                .table
                .put((SmallBytes::new(key), value.map(SmallBytes::new)))
        });
    }

    fn expire(&mut self, segment: u64) {
        self.with_changes(|changes| changes.expired = changes.expired.max(segment));
    }
}

/// The right to write a store. One task has it at a time.
pub(crate) struct Claim(pub(super) Arc<LocalStore>);

impl Claim {
    pub(crate) fn store(&self) -> &Arc<LocalStore> {
        &self.0
    }

    /// A view whose writes stay in memory until they are applied.
    pub(crate) fn working_view(&self) -> View {
        View {
            store: self.0.clone(),
            uncommitted: Some(self.0.common.runtime.shared(Changes::default())),
        }
    }

    pub(crate) fn set_role(&self, role: Role) {
        self.0.change(|layers| {
            layers.role = Some(role);
            layers.lag = 0;
            audit!(&layers.newest_entries(), "a restore");
        });
    }

    pub(crate) fn set_lag(&self, lag: u64) {
        self.0.layers.with_now(|layers| layers.lag = lag);
    }

    pub(crate) fn position(&self) -> Position {
        self.0.layers.with_now(|layers| layers.position.clone())
    }

    /// Empties the store, for a restore from the topic with this id.
    pub(crate) fn start_over(&self, topic_id: String) {
        self.0.change(|layers| {
            layers.wipe();
            layers.position.topic_id = topic_id;
        });
    }

    /// Has the store emptied when the instance has stopped.
    pub(crate) fn discard(&self) {
        self.0.change(|layers| layers.is_damaged = true);
    }

    /// Adds committed changes. `end`: the partition and offset of the changelog up to which the
    /// store is complete.
    pub(crate) fn apply(
        &self,
        entries: impl Iterator<Item = Entry>,
        expired: u64,
        end: Option<(i32, i64)>,
    ) {
        let now = self.0.common.runtime.clock.now();
        self.0.change(|layers| {
            layers.apply(entries, now);
            layers.expired = layers.expired.max(expired);
            layers.position.offsets.extend(end);
            if layers.role == Some(Role::Active) {
                audit!(&layers.newest_entries(), "a commit");
            }
        });
    }

    /// Moves the position in a partition of the changelog, without any changes.
    pub(crate) fn advance_to(&self, partition: i32, offset: i64) {
        self.apply(std::iter::empty(), 0, Some((partition, offset)));
    }
}

impl Drop for Claim {
    fn drop(&mut self) {
        let now = self.0.common.runtime.clock.now();
        self.0.change(|layers| {
            layers.role = None;
            layers.unused_since = now;
        });
    }
}
