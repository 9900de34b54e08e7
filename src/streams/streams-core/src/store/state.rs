//! A store as the operators of one task use it: select a key, then read or write it, through the
//! cache if there is one.

use std::any::Any;
use std::sync::Arc;

use bytes::{BufMut, Bytes};
use milena_batch::Header;

use super::cache::Cache;
use super::raw::Store;
use super::segments::{KEY_AT, Segments, Slot};
use super::spec::{ChangelogRecord, StoreSpec};
use crate::data::{Datum, Message};
use crate::error::{Fault, Origin};
use crate::limits::TopicLimits;
use crate::window::Window;

/// A value, which is null if there is none, and its timestamp, which is -1 if there is none.
pub(crate) type Stored = (Datum, i64);

/// What a store has for a key without a value.
pub(crate) const ABSENT: Stored = (Datum::Null, -1);

pub(crate) struct State {
    pub spec: Arc<StoreSpec>,
    pub raw: Box<dyn Store>,
    /// The stream time of each operator that writes to the store.
    pub clocks: Vec<i64>,
    /// The latest time of any entry of a window or session store. The retention counts from here.
    pub observed: i64,
    /// How far results that wait for time have been emitted.
    pub emitted: i64,
    /// The last sequence number of a join.
    pub sequence: i64,
    /// In a store that is ordered by time: there is no entry before this, so scans need not pass
    /// over deleted ones.
    pub front: i64,
    /// The changelog, if the test driver wants it.
    pub log: Option<Vec<ChangelogRecord>>,
    /// What its changelog topic accepts.
    pub limits: TopicLimits,
    /// If the topology traces origins: that of the record which is being written.
    pub origin: Option<Origin>,
    cache: Option<Cache>,
    /// The update of the cache that is being flushed.
    flushing: Option<usize>,
    /// The highest segment. It is read from the store, which may be ahead of `observed` after a
    /// crash.
    newest: Option<u64>,
    /// The selected key of `raw`.
    key: Vec<u8>,
    /// Where the serialised key ends in `key`.
    key_end: usize,
    slot: Slot,
    value: Vec<u8>,
}

impl State {
    pub fn new(spec: Arc<StoreSpec>, raw: Box<dyn Store>) -> State {
        State {
            clocks: vec![-1; spec.clocks],
            spec,
            raw,
            observed: -1,
            emitted: -1,
            sequence: -1,
            front: 0,
            log: None,
            limits: TopicLimits::default(),
            origin: None,
            cache: None,
            flushing: None,
            newest: None,
            key: Vec::new(),
            key_end: 0,
            slot: Slot { time: 0, tail: 0 },
            value: Vec::new(),
        }
    }

    pub fn enable_cache(&mut self, seed: u64) {
        if self.spec.cached_for.is_some() && self.cache.is_none() {
            self.cache = Some(Cache::new(seed));
        }
    }

    pub fn is_cached(&self) -> bool {
        self.cache.is_some()
    }

    pub fn is_dirty(&self) -> bool {
        self.cache.as_ref().is_some_and(|cache| !cache.is_empty())
    }

    pub fn cache_bytes(&self) -> usize {
        self.cache.as_ref().map_or(0, Cache::bytes)
    }

    /// Advances the stream time of an operator, and returns it.
    pub fn advance(&mut self, clock: usize, timestamp: i64) -> i64 {
        self.clocks[clock] = self.clocks[clock].max(timestamp);
        self.clocks[clock]
    }

    /// Where the serialised key begins in `key`.
    fn key_at(&self) -> usize {
        if self.spec.segments().is_some() {
            KEY_AT
        } else {
            0
        }
    }

    /// Selects a key. A window or session store also needs `select_window`.
    pub fn select(&mut self, key: &dyn Any) -> Result<(), Fault> {
        self.key_end = self.key_at();
        self.key.resize(self.key_end, 0);
        self.spec
            .keys
            .encode(&self.spec.topic, key, &mut self.key)?;
        self.key_end = self.key.len();
        Ok(())
    }

    /// The selected key as its serde wrote it.
    pub fn selected(&self) -> &[u8] {
        &self.key[self.key_at()..self.key_end]
    }

    pub fn select_slot(&mut self, slot: Slot) {
        if let Some(segments) = self.spec.segments() {
            self.slot = slot;
            self.key.truncate(self.key_end);
            segments.finish_entry(&mut self.key, slot);
        }
    }

    pub fn select_window(&mut self, window: Window) {
        if let Some(slot) = self.spec.segments().map(|segments| segments.slot(window)) {
            self.select_slot(slot);
        }
    }

    /// The earliest time within the retention.
    pub fn horizon(&self) -> i64 {
        let Some(segments) = self.spec.segments() else {
            return 0;
        };

        let greatest_age = if segments.is_retention_inclusive {
            segments.retention
        } else {
            segments.retention.max(1) - 1
        };
        self.observed.saturating_sub(greatest_age).max(0)
    }

    /// The value of the selected key.
    pub async fn read(&mut self) -> Result<Stored, Fault> {
        let is_expired = self.slot.time < self.horizon();
        if is_expired {
            return Ok(ABSENT);
        }
        if let Some(cache) = &mut self.cache
            && let Some(update) = cache.get(&self.key)
        {
            return stored(&self.spec, update.value);
        }

        let raw = self.raw.get(&self.key).await?;
        stored(&self.spec, raw.as_deref())
    }

    /// The entries of the selected key with a time from `from` to `to`, in the order of time.
    /// Stores that are read like this have no cache.
    pub async fn fetch(&mut self, from: i64, to: i64) -> Result<Vec<(Window, Stored)>, Fault> {
        let Some(segments) = self.spec.segments() else {
            return Ok(Vec::new());
        };

        let newest = match self.newest {
            Some(newest) => newest,
            None => *self.newest.insert(Segments::newest(&*self.raw).await?),
        };

        let times = (from.max(self.horizon()), to);
        let found = segments
            .fetch(&*self.raw, newest, self.selected(), times)
            .await?;

        let mut windows = Vec::new();
        for (slot, value) in found {
            windows.push((segments.window(slot), self.spec.value(&value)?));
        }
        Ok(windows)
    }

    /// Fails if the changelog would refuse the entry.
    pub fn check_size(&self, key: &[u8], value: Option<&[u8]>) -> Result<(), Fault> {
        self.limits
            .check_size(Some(key), value, &[])
            .map_err(|reason| Fault::refusal(&self.spec.topic, &reason))
    }

    /// Serialises a value for the selected key into `self.value`, and fails if it cannot be stored.
    pub fn encode(&mut self, value: Option<&dyn Any>, timestamp: i64) -> Result<(), Fault> {
        self.value.clear();
        if let Some(value) = value {
            if self.spec.timestamped {
                self.value.put_i64(timestamp);
            }
            self.spec
                .values
                .encode(&self.spec.topic, value, &mut self.value)?;
        }

        self.check_size(&self.key, value.map(|_| &self.value[..]))
    }

    /// Sets the value of the selected key; `None` deletes it. The cache keeps `headers` for the
    /// flush.
    pub fn write(
        &mut self,
        value: Option<&dyn Any>,
        timestamp: i64,
        headers: &[Header],
    ) -> Result<(), Fault> {
        self.encode(value, timestamp)?;
        let bytes = value.map(|_| &self.value[..]);

        match &mut self.cache {
            Some(cache) => cache.put(&self.key, bytes, timestamp, headers, self.origin.as_ref()),
            None => put(
                &self.spec,
                &mut *self.raw,
                &mut self.log,
                (&self.key, bytes),
                timestamp,
            ),
        }

        // A window or session store also tracks its latest time, and drops what has expired.
        if let Some(segments) = self.spec.segments().copied() {
            self.observed = self.observed.max(self.slot.time);
            if let Some(newest) = &mut self.newest {
                *newest = segments.segment(self.slot.time).max(*newest);
            }

            if segments.indexed {
                let index_key = segments.index(self.selected(), self.slot);
                self.raw.put(&index_key, value.map(|_| &[][..]));
            } else if self.cache.is_none() {
                self.expire();
            }
        }

        Ok(())
    }

    /// Deletes the selected key of a store without cache or index. Unlike `write`, it does not
    /// advance `observed`.
    pub fn erase(&mut self, timestamp: i64) -> Result<(), Fault> {
        self.check_size(&self.key, None)?;
        put(
            &self.spec,
            &mut *self.raw,
            &mut self.log,
            (&self.key, None),
            timestamp,
        );

        Ok(())
    }

    /// Writes an entry of a store whose operator has a format of its own.
    pub fn put_raw(&mut self, key: &[u8], value: Option<&[u8]>, timestamp: i64) {
        put(
            &self.spec,
            &mut *self.raw,
            &mut self.log,
            (key, value),
            timestamp,
        );
    }

    /// Drops what is past the retention. With a cache this waits for the flush, which reads old
    /// values, and with an index until closed windows are emitted.
    pub fn expire(&mut self) {
        if let Some(segments) = self.spec.segments() {
            self.raw.expire(segments.first_live(self.observed));
        }
    }

    /// Writes the next update of the cache to the store. Returns it as a message if the operator of
    /// the store `has_children`.
    pub async fn flush_next(&mut self, has_children: bool) -> Result<Option<Message>, Fault> {
        let Some(cache) = &mut self.cache else {
            return Ok(None);
        };

        self.flushing = cache.next_to_flush();
        let Some(update) = self.flushing.and_then(|index| cache.update_at(index)) else {
            // The flush is over, so no old value is needed any more.
            self.expire();
            return Ok(None);
        };

        let old = if self.spec.send_old {
            self.raw.get(update.key).await?
        } else {
            None
        };

        put(
            &self.spec,
            &mut *self.raw,
            &mut self.log,
            (update.key, update.value),
            update.timestamp,
        );

        if !has_children {
            return Ok(None);
        }

        let key = self.spec.key(update.key)?;
        let (value, _) = stored(&self.spec, update.value)?;
        let (old, _) = stored(&self.spec, old.as_deref())?;
        Ok(Some(Message {
            key,
            value,
            old,
            timestamp: update.timestamp,
            headers: update.headers(),
            partition: None,
        }))
    }

    /// The origin of the update that is being flushed.
    pub fn flushing_origin(&self) -> Option<Origin> {
        self.cache.as_ref()?.origin(self.flushing?)
    }

    /// The update that is being flushed, for a dead letter.
    pub fn flushing(&self) -> Option<ChangelogRecord> {
        let update = self.cache.as_ref()?.update_at(self.flushing?)?;
        changelog(&self.spec, update.key, update.value)
    }
}

fn stored(spec: &StoreSpec, raw: Option<&[u8]>) -> Result<Stored, Fault> {
    raw.map_or(Ok(ABSENT), |raw| spec.value(raw))
}

fn changelog(spec: &StoreSpec, key: &[u8], value: Option<&[u8]>) -> Option<ChangelogRecord> {
    let key = Bytes::copy_from_slice(key);
    let value = value.map(Bytes::copy_from_slice);
    spec.to_changelog(&key, value.as_ref())
}

/// Writes an entry to `raw`, and its changelog record to `log` if there is one.
fn put(
    spec: &StoreSpec,
    raw: &mut dyn Store,
    log: &mut Option<Vec<ChangelogRecord>>,
    (key, value): (&[u8], Option<&[u8]>),
    timestamp: i64,
) {
    raw.put(key, value);
    if let Some(log) = log
        && let Some(record) = changelog(spec, key, value)
    {
        log.push(ChangelogRecord {
            timestamp: record.timestamp.or(Some(timestamp)),
            ..record
        });
    }
}
