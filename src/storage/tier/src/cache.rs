//! A cache of downloads with a limit in bytes. Downloads that are under way count too.
//!
//! With "least recently used" alone, many readers would push out each other's blocks before they
//! have read them, and each block would be downloaded several times. So an entry stays until a
//! reader is done with it, or until nobody has asked for it for a while. A reader that finds no
//! room waits for that.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use milena_probe::{always, expensive};
use milena_runtime::{BoxFuture, Lane, Runtime, Shared, Signal, select};
use milena_types::Instant;

use crate::error::TierError;

/// After this time without use an entry can be evicted, even if a reader or a response has it. A
/// client that stops reading must not block all others.
const ABANDONED_AFTER: Duration = Duration::from_secs(2);
/// How long a failure is remembered. All readers get it, and the store is not asked again at once.
const FAILURE_KEPT: Duration = Duration::from_millis(500);
/// How often a reader without room checks whether entries were sent or abandoned.
const ROOM_CHECK_INTERVAL: Duration = Duration::from_millis(10);
/// The memory of an entry apart from its value.
const ENTRY_OVERHEAD: usize = 256;
/// Small values count as large enough to keep their number below this, because an eviction looks at
/// all entries.
const ENTRIES_MAX: usize = 1024;

/// A value that can be cached.
pub(crate) trait Cached: Send + Sync + 'static {
    /// Its size, if that was not known before the download.
    fn bytes(&self) -> Option<usize>;
    /// Whether it is forgotten as soon as a failure would be.
    fn is_faulty(&self) -> bool;
}

pub(crate) type Download<V> = BoxFuture<'static, Result<V, TierError>>;

pub(crate) struct Cache<K, V> {
    runtime: Runtime,
    capacity: usize,
    entries: Shared<Entries<K, V>>,
    released: Signal,
}

struct Entries<K, V> {
    by_key: BTreeMap<K, Entry<V>>,
    bytes: usize,
    entry_bytes_min: usize,
}

struct Entry<V> {
    outcome: Arc<Outcome<V>>,
    bytes: usize,
    used_at: Instant,
    /// Whether a reader is expected to come for it.
    is_wanted: bool,
    /// When a failed download may be repeated.
    expires_at: Option<Instant>,
}

/// The result of a download, once it has ended.
struct Outcome<V> {
    result: OnceLock<Result<Arc<V>, TierError>>,
    ended: Signal,
}

impl<K: Ord + Clone + Send + Sync + 'static, V: Cached> Cache<K, V> {
    pub(crate) fn new(runtime: &Runtime, capacity: usize) -> Cache<K, V> {
        Cache {
            runtime: runtime.clone(),
            capacity,
            entries: runtime.shared(Entries {
                by_key: BTreeMap::new(),
                bytes: 0,
                entry_bytes_min: capacity / ENTRIES_MAX,
            }),
            released: Signal::new(),
        }
    }

    pub(crate) fn capacity(&self) -> usize {
        self.capacity
    }

    pub(crate) fn bytes(&self) -> usize {
        self.entries.with_now(|entries| entries.bytes)
    }

    /// The value of `key`, which takes about `bytes`. It is ready at once if the value is cached.
    /// The future may be dropped: a download runs in its own task.
    pub(crate) async fn get(
        &self,
        key: &K,
        bytes: usize,
        download: impl Fn() -> Download<V>,
    ) -> Result<Arc<V>, TierError> {
        let outcome = loop {
            if let Some(outcome) = self.find_or_start(key, bytes, self.capacity, &download) {
                break outcome;
            }

            let mut has_waited = false;
            let released = self
                .released
                .until(|| std::mem::replace(&mut has_waited, true));
            select! {
                () = released => {}
                () = self.runtime.sleep(ROOM_CHECK_INTERVAL) => {}
            }
        };

        outcome.ended.until(|| outcome.result.get().is_some()).await;
        outcome.result.get().expect("it has ended").clone()
    }

    /// Starts a download that nobody waits for yet, and returns whether there was room. Such
    /// downloads leave half of the cache to those that readers wait for.
    pub(crate) fn prefetch(
        &self,
        key: &K,
        bytes: usize,
        download: impl Fn() -> Download<V>,
    ) -> bool {
        self.find_or_start(key, bytes, self.capacity / 2, &download)
            .is_some()
    }

    /// The value of `key`, if it is cached.
    pub(crate) fn peek(&self, key: &K) -> Option<Arc<V>> {
        self.entries.with_now(|entries| {
            let result = entries.by_key.get(key)?.outcome.result.get()?;
            result.as_ref().ok().cloned()
        })
    }

    /// Notes that a reader is done with `key`. The value stays until its room is needed.
    pub(crate) fn release(&self, key: &K) {
        self.entries.with_now(|entries| {
            if let Some(entry) = entries.by_key.get_mut(key) {
                entry.is_wanted = false;
            }
        });
        self.released.raise();
    }

    /// `None` if the entries that must stay would take more than `kept_max` with the new one.
    fn find_or_start(
        &self,
        key: &K,
        bytes: usize,
        kept_max: usize,
        download: &impl Fn() -> Download<V>,
    ) -> Option<Arc<Outcome<V>>> {
        let now = self.runtime.clock.now();
        let (outcome, is_new) = self.entries.with_now(|entries| {
            if let Some(outcome) = entries.find(key, now) {
                return Some((outcome, false));
            }

            // A value that is larger than the whole cache is admitted alone.
            let bytes = entries.counted(bytes);
            let kept = entries.kept_bytes(now);
            let is_alone = kept == 0 && kept_max == self.capacity;
            if kept + bytes > kept_max && !is_alone {
                return None;
            }

            entries.evict_down_to(self.capacity.saturating_sub(bytes), now);
            Some((entries.insert(key.clone(), bytes, now), true))
        })?;

        if is_new {
            self.start(key.clone(), outcome.clone(), download());
        }
        Some(outcome)
    }

    fn start(&self, key: K, outcome: Arc<Outcome<V>>, download: Download<V>) {
        let entries = self.entries.clone();
        let clock = self.runtime.clock.clone();
        self.runtime.spawn(Lane::Data, "tier-download", async move {
            let result = download.await;
            let now = clock.now();
            entries
                .with(|entries| entries.download_ended(&key, &result, now))
                .await;

            outcome.result.get_or_init(|| result.map(Arc::new));
            outcome.ended.raise();
        });
    }
}

impl<K: Ord + Clone, V: Cached> Entries<K, V> {
    /// How much a value of `bytes` counts towards the limit.
    fn counted(&self, bytes: usize) -> usize {
        (bytes + ENTRY_OVERHEAD).max(self.entry_bytes_min)
    }

    fn find(&mut self, key: &K, now: Instant) -> Option<Arc<Outcome<V>>> {
        let entry = self.by_key.get_mut(key)?;
        if entry.expires_at.is_some_and(|at| at <= now) {
            self.remove(key);
            return None;
        }

        entry.used_at = now;
        entry.is_wanted = true;
        Some(entry.outcome.clone())
    }

    fn insert(&mut self, key: K, bytes: usize, now: Instant) -> Arc<Outcome<V>> {
        let outcome = Arc::new(Outcome {
            result: OnceLock::new(),
            ended: Signal::new(),
        });
        let entry = Entry {
            outcome: outcome.clone(),
            bytes,
            used_at: now,
            is_wanted: true,
            expires_at: None,
        };

        let replaced = self.by_key.insert(key, entry);
        always!(
            replaced.is_none(),
            "a key is looked up and inserted under one lock"
        );
        self.bytes += bytes;
        expensive!(
            self.bytes == self.by_key.values().map(|entry| entry.bytes).sum::<usize>(),
            "every change of an entry is counted"
        );
        outcome
    }

    fn download_ended(&mut self, key: &K, result: &Result<V, TierError>, now: Instant) {
        let bytes = result.as_ref().map_or(Some(0), Cached::bytes);
        let bytes = bytes.map(|bytes| self.counted(bytes));

        let entry = self.by_key.get_mut(key);
        let entry = entry.expect("an entry is not evicted during its download");
        entry.used_at = now;

        if result.as_ref().map_or(true, Cached::is_faulty) {
            entry.expires_at = Some(now.after(FAILURE_KEPT));
        }
        if let Some(bytes) = bytes {
            self.bytes -= entry.bytes;
            entry.bytes = bytes;
            self.bytes += entry.bytes;
        }
    }

    fn remove(&mut self, key: &K) {
        if let Some(entry) = self.by_key.remove(key) {
            self.bytes -= entry.bytes;
        }
    }

    /// The size of the entries that cannot be evicted now.
    fn kept_bytes(&self, now: Instant) -> usize {
        let kept = self.by_key.values().filter(|entry| entry.must_stay(now));
        kept.map(|entry| entry.bytes).sum()
    }

    /// Evicts the least recently used entries, until at most `bytes` are left or all must stay.
    fn evict_down_to(&mut self, bytes: usize, now: Instant) {
        while self.bytes > bytes {
            let entries = self.by_key.iter();
            let oldest = entries
                .filter(|(_, entry)| !entry.must_stay(now))
                .min_by_key(|(_, entry)| entry.used_at);
            let Some((key, _)) = oldest else {
                return;
            };
            self.remove(&key.clone());
        }
    }
}

impl<V> Entry<V> {
    fn must_stay(&self, now: Instant) -> bool {
        // Evicting a value that a response still refers to would free no memory.
        let is_in_use = match self.outcome.result.get() {
            None => return true,
            Some(Ok(value)) => self.is_wanted || Arc::strong_count(value) > 1,
            Some(Err(_)) => false,
        };
        is_in_use && now.since(self.used_at) < ABANDONED_AFTER
    }
}
