//! Changes in memory, sorted by key, and the way in which layers of them hide each other. Pure.

use std::borrow::Borrow;
use std::cmp::Ordering;
use std::collections::{BTreeMap, btree_map};
use std::ops::{Bound, Deref, Range};
use std::sync::Arc;

use bytes::{Bytes, BytesMut};

/// The longest text that needs no allocation.
pub(super) const INLINE_MAX: usize = 22;
/// The memory of an entry in a tree whose nodes are 60 % full.
const ENTRY_BYTES: usize = 80;
/// What an allocator adds to an allocation.
const ALLOCATION_BYTES: usize = 16;
/// The largest allocation that copies of entries share.
const SHARED_BYTES_MAX: usize = 16 << 10;

/// A key or value. Short ones are stored in place, so that a search touches only the nodes of the
/// tree.
#[derive(Clone, Debug)]
pub(crate) enum SmallBytes {
    Inline(u8, [u8; INLINE_MAX]),
    Boxed(Box<[u8]>),
    /// A place in the bytes of a [`Slab`](super::Slab).
    Shared(Arc<Vec<u8>>, Range<u32>),
}

impl SmallBytes {
    pub(crate) fn new(bytes: &[u8]) -> SmallBytes {
        if bytes.len() > INLINE_MAX {
            return SmallBytes::Boxed(bytes.into());
        }

        let mut inline = [0; INLINE_MAX];
        inline[..bytes.len()].copy_from_slice(bytes);
        SmallBytes::Inline(bytes.len() as u8, inline)
    }

    pub(crate) fn to_bytes(&self) -> Bytes {
        Bytes::copy_from_slice(self)
    }

    /// The memory outside the value itself.
    pub(crate) fn allocated(&self) -> usize {
        match self {
            SmallBytes::Inline(..) => 0,
            SmallBytes::Boxed(_) | SmallBytes::Shared(..) => self.len() + ALLOCATION_BYTES,
        }
    }
}

impl Deref for SmallBytes {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        match self {
            SmallBytes::Inline(len, bytes) => &bytes[..usize::from(*len)],
            SmallBytes::Boxed(bytes) => bytes,
            SmallBytes::Shared(bytes, place) => &bytes[place.start as usize..place.end as usize],
        }
    }
}

impl Borrow<[u8]> for SmallBytes {
    fn borrow(&self) -> &[u8] {
        self
    }
}

impl Ord for SmallBytes {
    #[inline]
    fn cmp(&self, other: &SmallBytes) -> Ordering {
        // The padding is zero, so the first 16 bytes can be compared as one number.
        let head =
            |bytes: &[u8; INLINE_MAX]| bytes.first_chunk().map(|head| u128::from_be_bytes(*head));
        if let (SmallBytes::Inline(_, left), SmallBytes::Inline(_, right)) = (self, other)
            && head(left) != head(right)
        {
            return head(left).cmp(&head(right));
        }
        (**self).cmp(other)
    }
}

impl PartialOrd for SmallBytes {
    fn partial_cmp(&self, other: &SmallBytes) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for SmallBytes {
    fn eq(&self, other: &SmallBytes) -> bool {
        **self == **other
    }
}

impl Eq for SmallBytes {}

/// A key with its value, or with `None` if it was deleted.
pub(crate) type Entry = (SmallBytes, Option<SmallBytes>);

/// Whether `key` of a window or session store belongs to a segment below `segment`.
pub(crate) fn is_expired(key: &[u8], segment: u64) -> bool {
    key.first_chunk()
        .is_some_and(|first| u64::from_be_bytes(*first) < segment)
}

/// The latest change of each key.
#[derive(Default, Debug)]
pub(crate) struct Table {
    entries: BTreeMap<SmallBytes, Option<SmallBytes>>,
    bytes: usize,
}

impl Table {
    /// `None` if the table knows nothing about `key`.
    pub(crate) fn get(&self, key: &SmallBytes) -> Option<Option<Bytes>> {
        self.entries
            .get(key)
            .map(|value| value.as_ref().map(SmallBytes::to_bytes))
    }

    pub(crate) fn put(&mut self, (key, value): Entry) {
        self.bytes += allocated(&value);
        match self.entries.entry(key) {
            btree_map::Entry::Occupied(mut old) => self.bytes -= freed(&old.insert(value)),
            btree_map::Entry::Vacant(place) => {
                self.bytes += ENTRY_BYTES + place.key().allocated();
                place.insert(value);
            }
        }
    }

    /// Forgets `key`, which uncovers it in older layers.
    pub(crate) fn forget(&mut self, key: &SmallBytes) {
        if let Some(value) = self.entries.remove(key) {
            self.bytes -= ENTRY_BYTES + key.allocated() + freed(&value);
        }
    }

    /// The memory that it takes.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(crate) fn len(&self) -> usize {
        self.entries.len()
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&SmallBytes, &Option<SmallBytes>)> {
        self.entries.iter()
    }

    /// Copies of the entries, many of which share one allocation.
    pub(crate) fn shared_entries(&self) -> impl Iterator<Item = (Bytes, Option<Bytes>)> {
        let mut buffer = BytesMut::new();
        let step = self.bytes.min(SHARED_BYTES_MAX);
        let mut copy = move |bytes: &SmallBytes| {
            if buffer.capacity() < bytes.len() {
                buffer = BytesMut::with_capacity(step.max(bytes.len()));
            }
            buffer.extend_from_slice(bytes);
            buffer.split().freeze()
        };
        self.iter()
            .map(move |(key, value)| (copy(key), value.as_ref().map(&mut copy)))
    }

    pub(crate) fn into_entries(self) -> impl Iterator<Item = Entry> {
        self.entries.into_iter()
    }

    /// The first `size` entries of `span`.
    pub(crate) fn page(&self, span: &Span, size: usize) -> Vec<Entry> {
        let to = span.to.as_deref().map_or(Bound::Unbounded, Bound::Excluded);
        let entries = self
            .entries
            .range::<[u8], _>((Bound::Included(&span.from[..]), to));
        span.ordered(entries)
            .take(size)
            .map(|(key, value)| (key.clone(), value.clone()))
            .collect()
    }
}

fn allocated(value: &Option<SmallBytes>) -> usize {
    value.as_ref().map_or(0, SmallBytes::allocated)
}

/// The memory that a table gets back with `value`. Other values may keep a shared one alive, so it
/// counts until the table is saved.
fn freed(value: &Option<SmallBytes>) -> usize {
    match value {
        Some(SmallBytes::Shared(..)) => 0,
        _ => allocated(value),
    }
}

/// The keys that a scan has yet to visit. It is never empty.
#[derive(Debug)]
pub(crate) struct Span {
    /// The first key.
    pub(crate) from: Vec<u8>,
    /// The first key after it.
    pub(crate) to: Option<Vec<u8>>,
    reverse: bool,
}

impl Span {
    /// `None` if no key is between the bounds.
    pub(crate) fn new(from: Bound<&[u8]>, to: Bound<&[u8]>, reverse: bool) -> Option<Span> {
        let from = match from {
            Bound::Included(key) => key.to_vec(),
            Bound::Excluded(key) => successor(key),
            Bound::Unbounded => Vec::new(),
        };
        let to = match to {
            Bound::Included(key) => Some(successor(key)),
            Bound::Excluded(key) => Some(key.to_vec()),
            Bound::Unbounded => None,
        };
        Span { from, to, reverse }.unless_empty()
    }

    fn unless_empty(self) -> Option<Span> {
        self.contains(&self.from).then_some(self)
    }

    pub(crate) fn contains(&self, key: &[u8]) -> bool {
        *self.from <= *key && self.to.as_deref().is_none_or(|to| key < to)
    }

    /// `ascending` in the direction of the scan.
    pub(crate) fn ordered<I: DoubleEndedIterator>(
        &self,
        mut ascending: I,
    ) -> impl Iterator<Item = I::Item> + use<I> {
        let reverse = self.reverse;
        std::iter::from_fn(move || {
            if reverse {
                ascending.next_back()
            } else {
                ascending.next()
            }
        })
    }

    /// The indexes of the parts that may have keys of the span, in its direction. Each part has the
    /// keys from its entry of `firsts` up to the next entry.
    pub(crate) fn parts(&self, firsts: &[SmallBytes]) -> impl Iterator<Item = usize> + use<> {
        let start = firsts
            .partition_point(|first| **first <= *self.from)
            .saturating_sub(1);
        let end = firsts.partition_point(|first| self.to.as_deref().is_none_or(|to| **first < *to));
        self.ordered(start..end)
    }

    /// Adds to `found` what is visible in `pages`: the first `size` entries of the span in each
    /// layer, newest layer first. Returns the rest of the span.
    pub(crate) fn overlay(
        mut self,
        pages: Vec<Vec<Entry>>,
        size: usize,
        found: &mut Vec<(Bytes, Bytes)>,
    ) -> Option<Span> {
        // Beyond the end of a full page, its layer may hide entries of the others. So only the keys
        // up to the nearest such end, the horizon, are certain.
        let full_page_ends = pages
            .iter()
            .filter(|page| page.len() >= size)
            .filter_map(|page| page.last())
            .map(|(key, _)| key);
        let horizon = if self.reverse {
            full_page_ends.max().cloned()
        } else {
            full_page_ends.min().cloned()
        };

        // Newer layers come later, and replace the entries of older ones.
        let mut newest = BTreeMap::new();
        newest.extend(pages.into_iter().rev().flatten());

        for (key, value) in self.ordered(newest.into_iter()) {
            if let Some(value) = value {
                found.push((key.to_bytes(), value.to_bytes()));
            }
            if horizon.as_ref() == Some(&key) {
                break;
            }
        }

        // Without a full page, every layer was read to the end of the span.
        let horizon = horizon?;
        if self.reverse {
            self.to = Some(horizon.to_vec());
        } else {
            self.from = successor(&horizon);
        }

        self.unless_empty()
    }
}

/// The lowest key above `key`.
fn successor(key: &[u8]) -> Vec<u8> {
    [key, &[0]].concat()
}
