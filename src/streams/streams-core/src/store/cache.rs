//! The record cache of one store: the last update of each key since the last flush.
//!
//! Entries are only ever removed all together, so one buffer holds their bytes and an update
//! allocates nothing.

use milena_batch::Header;
use milena_probe::always;
use siphasher::sip::SipHasher13;

use crate::error::Origin;
use crate::fields::{Fields, put_headers};

const BUCKETS_MIN: usize = 16;

/// The key, the value and the headers follow each other in the buffer.
#[derive(Default)]
struct Item {
    start: usize,
    key_len: usize,
    /// 0 for a delete: a value has at least its timestamp.
    value_len: usize,
    headers_len: usize,
    /// The bytes from `start` on that are reserved.
    room: usize,
    timestamp: i64,
    /// The number of the last update.
    update: u64,
}

/// A place in the hash table. `item` counts from 1, so that 0 is free.
#[derive(Clone, Copy, Default)]
struct Bucket {
    hash: u32,
    item: u32,
}

impl Bucket {
    /// The index of its item; `None` if it is free.
    fn index(self) -> Option<usize> {
        (self.item as usize).checked_sub(1)
    }
}

/// An update that waits for the flush.
pub(super) struct Update<'a> {
    pub key: &'a [u8],
    pub value: Option<&'a [u8]>,
    pub timestamp: i64,
    headers: &'a [u8],
}

impl Update<'_> {
    pub fn headers(&self) -> Vec<Header> {
        Fields(self.headers).headers().unwrap_or_default()
    }
}

#[derive(Default)]
pub(super) struct Cache {
    seed: u64,
    buffer: Vec<u8>,
    items: Vec<Item>,
    /// For each item, the origin of its last update. Empty unless the topology traces origins.
    origins: Vec<Option<Origin>>,
    /// Open addressing; the length is 0 or a power of two, and at most half is used.
    buckets: Vec<Bucket>,
    updates: u64,
    /// The item that was used last. An aggregation writes the key that it has just read.
    last: usize,
    /// During a flush: the items that are left, the next one last.
    flushing: Option<Vec<u32>>,
    scratch: Vec<u8>,
}

/// Grows by a quarter instead of doubling, since the step that takes the cache over its limit comes
/// before the flush.
fn reserve<T>(vector: &mut Vec<T>, more: usize) {
    if vector.capacity() - vector.len() < more {
        vector.reserve_exact(more.max(vector.len() / 4));
    }
}

impl Cache {
    pub fn new(seed: u64) -> Cache {
        Cache {
            seed,
            ..Cache::default()
        }
    }

    pub fn is_empty(&self) -> bool {
        self.items.is_empty()
    }

    /// The memory that it holds.
    pub fn bytes(&self) -> usize {
        self.buffer.capacity()
            + self.items.capacity() * size_of::<Item>()
            + self.origins.capacity() * size_of::<Option<Origin>>()
            + self.buckets.capacity() * size_of::<Bucket>()
    }

    /// The update in the item at `index`.
    pub fn update_at(&self, index: usize) -> Option<Update<'_>> {
        let item = self.items.get(index)?;
        let (key, rest) = self.buffer[item.start..].split_at(item.key_len);
        let (value, rest) = rest.split_at(item.value_len);
        Some(Update {
            key,
            value: (!value.is_empty()).then_some(value),
            timestamp: item.timestamp,
            headers: &rest[..item.headers_len],
        })
    }

    fn has_key(&self, index: usize, key: &[u8]) -> bool {
        self.items
            .get(index)
            .is_some_and(|item| self.buffer[item.start..item.start + item.key_len] == *key)
    }

    /// The index of the item of `key`. If there is none, the error is the hash with which to `add`
    /// it.
    fn find(&self, key: &[u8]) -> Result<usize, u32> {
        if self.has_key(self.last, key) {
            return Ok(self.last);
        }

        let hash = SipHasher13::new_with_keys(self.seed, !self.seed).hash(key) as u32;
        let mask = self.buckets.len().wrapping_sub(1);
        let mut position = hash as usize & mask;
        while let Some(bucket) = self.buckets.get(position)
            && let Some(index) = bucket.index()
        {
            if bucket.hash == hash && self.has_key(index, key) {
                return Ok(index);
            }
            position = (position + 1) & mask;
        }

        Err(hash)
    }

    /// Puts `bucket` into the first free place at or after that of its hash.
    fn link(&mut self, bucket: Bucket) {
        always!(
            self.items.len() <= self.buckets.len() / 2,
            "at most half of the hash table is used"
        );

        let mask = self.buckets.len() - 1;
        let mut position = bucket.hash as usize & mask;
        while self.buckets[position].index().is_some() {
            position = (position + 1) & mask;
        }
        self.buckets[position] = bucket;
    }

    /// Adds an empty item for a key with this hash, and returns its index.
    fn add(&mut self, hash: u32) -> usize {
        if self.items.len() * 2 >= self.buckets.len() {
            let larger = vec![Bucket::default(); (self.buckets.len() * 2).max(BUCKETS_MIN)];
            let old = std::mem::replace(&mut self.buckets, larger);
            for bucket in old {
                if bucket.index().is_some() {
                    self.link(bucket);
                }
            }
        }

        reserve(&mut self.items, 1);
        self.items.push(Item::default());
        self.link(Bucket {
            hash,
            item: self.items.len() as u32,
        });
        self.items.len() - 1
    }

    pub fn get(&mut self, key: &[u8]) -> Option<Update<'_>> {
        self.last = self.find(key).ok()?;
        self.update_at(self.last)
    }

    pub fn put(
        &mut self,
        key: &[u8],
        value: Option<&[u8]>,
        timestamp: i64,
        headers: &[Header],
        origin: Option<&Origin>,
    ) {
        self.scratch.clear();
        if !headers.is_empty() {
            put_headers(&mut self.scratch, headers);
        }

        let index = match self.find(key) {
            Ok(index) => index,
            Err(hash) => self.add(hash),
        };
        let item = &mut self.items[index];
        let value = value.unwrap_or_default();
        let needed = key.len() + value.len() + self.scratch.len();
        if needed > item.room {
            // The item moves to the end of the buffer. Its room doubles, since an aggregate that
            // grows must not leave a copy behind at each update.
            item.start = self.buffer.len();
            item.room = needed.max(item.room * 2);
            reserve(&mut self.buffer, item.room);
            self.buffer.extend_from_slice(key);
            self.buffer.resize(item.start + item.room, 0);
        }

        let after_key = &mut self.buffer[item.start + key.len()..item.start + needed];
        let (to_value, to_headers) = after_key.split_at_mut(value.len());
        to_value.copy_from_slice(value);
        to_headers.copy_from_slice(&self.scratch);

        self.updates += 1;
        item.key_len = key.len();
        item.value_len = value.len();
        item.headers_len = self.scratch.len();
        item.timestamp = timestamp;
        item.update = self.updates;
        self.last = index;

        // `origins` grows only when there is an origin to keep.
        if origin.is_some() {
            self.origins.resize(self.items.len(), None);
        }
        if let Some(kept) = self.origins.get_mut(index) {
            *kept = origin.cloned();
        }
    }

    pub fn origin(&self, index: usize) -> Option<Origin> {
        self.origins.get(index)?.clone()
    }

    /// The next update to flush, as an index for `update_at`. After the last one, the cache is
    /// empty.
    ///
    /// Updates leave in the order in which they were made, so that the update that closed a window
    /// does not overtake the last update of that window. They stay readable until all have left.
    pub fn next_to_flush(&mut self) -> Option<usize> {
        let items = &self.items;
        let order = self.flushing.get_or_insert_with(|| {
            let mut order = Vec::from_iter(0..items.len() as u32);
            order.sort_unstable_by_key(|index| std::cmp::Reverse(items[*index as usize].update));
            order
        });
        let next = order.pop();
        if next.is_none() {
            *self = Cache::new(self.seed);
        }
        next.map(|index| index as usize)
    }
}
