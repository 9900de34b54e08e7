//! The keys of window and session stores. They begin with a segment, a span of half the retention,
//! so that old windows are dropped as a range.
//!
//! ```text
//! entry: segment (8) | 0 | length of key (4) | key | time (8) | tail
//! index: segment (8) | 1 | time (8) | tail | key
//! ```
//!
//! For a window, the time is its start and the tail a sequence number (4). For a session, the time
//! is its end and the tail its start (8). So an entry ends with the key of its changelog record.
//! Only stores that emit on close have the index, whose values are empty.

use std::ops::{Bound, Range};

use bytes::{BufMut, Bytes};

use super::raw::{Store, last_key, next_cursor, page_after};
use crate::error::StoreError;
use crate::fields::{Fields, length};
use crate::window::Window;

const ENTRY: u8 = 0;
const INDEX: u8 = 1;
/// Where the key begins in an entry.
pub(super) const KEY_AT: usize = 13;
/// Entries within the retention are at most this many segments behind the newest.
const LIVE_SEGMENTS: u64 = 2;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SlotKind {
    /// Windows of this size.
    Window(i64),
    /// The records of a join, of which several may have the same key and time.
    Record,
    Session,
}

/// The place of an entry among those of its key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Slot {
    /// Never negative.
    pub time: i64,
    pub tail: i64,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Segments {
    pub kind: SlotKind,
    /// The keys on disk depend on it, so a new release must not change it for a store.
    pub retention: i64,
    /// Whether an entry is still read when it is exactly as old as the retention. Sessions, sliding
    /// windows and joins include both ends, so a record that is just in time needs that entry.
    pub is_retention_inclusive: bool,
    pub indexed: bool,
}

impl Segments {
    pub fn segment(&self, time: i64) -> u64 {
        let span = self.retention.unsigned_abs().div_ceil(2).max(1);
        time.max(0).unsigned_abs() / span
    }

    /// The first segment that is needed if the store has an entry at `time`.
    pub fn first_live(&self, time: i64) -> u64 {
        self.segment(time).saturating_sub(LIVE_SEGMENTS)
    }

    pub fn slot(&self, window: Window) -> Slot {
        match self.kind {
            SlotKind::Session => Slot {
                time: window.end,
                tail: window.start,
            },
            SlotKind::Window(_) | SlotKind::Record => Slot {
                time: window.start,
                tail: 0,
            },
        }
    }

    pub fn window(&self, slot: Slot) -> Window {
        match self.kind {
            SlotKind::Session => Window {
                start: slot.tail,
                end: slot.time,
            },
            SlotKind::Window(size) => Window::sized(slot.time, size),
            SlotKind::Record => Window::sized(slot.time, 0),
        }
    }

    fn tail_bytes(&self) -> usize {
        if self.kind == SlotKind::Session { 8 } else { 4 }
    }

    fn put_slot(&self, out: &mut Vec<u8>, slot: Slot) {
        out.put_i64(slot.time);
        out.put_slice(&slot.tail.to_be_bytes()[8 - self.tail_bytes()..]);
    }

    fn read_slot(&self, fields: &mut Fields<'_>) -> Option<Slot> {
        let time = fields.long().filter(|time| *time >= 0)?;
        let tail = if self.kind == SlotKind::Session {
            fields.long()?
        } else {
            fields.int()?.into()
        };
        Some(Slot { time, tail })
    }

    /// Completes an entry. `out` has `KEY_AT` bytes of any content, and then the key.
    pub fn finish_entry(&self, out: &mut Vec<u8>, slot: Slot) {
        let key_length = length(out.len() - KEY_AT);
        out[..8].copy_from_slice(&self.segment(slot.time).to_be_bytes());
        out[8] = ENTRY;
        out[9..KEY_AT].copy_from_slice(&key_length.to_be_bytes());
        self.put_slot(out, slot);
    }

    pub fn entry(&self, key: &[u8], slot: Slot) -> Vec<u8> {
        let mut out = Vec::with_capacity(KEY_AT + key.len() + 16);
        out.resize(KEY_AT, 0);
        out.put_slice(key);
        self.finish_entry(&mut out, slot);
        out
    }

    pub fn index(&self, key: &[u8], slot: Slot) -> Vec<u8> {
        let mut out = section(self.segment(slot.time), INDEX);
        self.put_slot(&mut out, slot);
        out.put_slice(key);
        out
    }

    /// Takes the key of a changelog record apart.
    pub fn split<'a>(&self, logged: &'a [u8]) -> Option<(&'a [u8], Slot)> {
        let key_len = logged.len().checked_sub(8 + self.tail_bytes())?;
        let (key, slot) = logged.split_at(key_len);
        Some((key, self.read_slot(&mut Fields(slot))?))
    }

    /// `None` for the index.
    pub fn split_entry<'a>(&self, raw: &'a [u8]) -> Option<(&'a [u8], Slot)> {
        if raw.len() < KEY_AT || raw[8] != ENTRY {
            return None;
        }
        self.split(&raw[KEY_AT..])
    }

    pub fn split_index<'a>(&self, raw: &'a [u8]) -> Option<(&'a [u8], Slot)> {
        let mut fields = Fields(raw.get(9..)?);
        let slot = self.read_slot(&mut fields)?;
        Some((fields.0, slot))
    }

    /// The highest segment that has entries; 0 if there is none.
    pub async fn newest(store: &dyn Store) -> Result<u64, StoreError> {
        let Some(key) = last_key(store).await? else {
            return Ok(0);
        };
        Ok(segment_of(&key).unwrap_or(0))
    }

    /// The segments that can have live entries with a time from `from` to `to`.
    fn between(&self, newest: u64, from: i64, to: i64) -> Range<u64> {
        if from.max(0) > to {
            return 0..0;
        }

        let first = self.segment(from).max(newest.saturating_sub(LIVE_SEGMENTS));
        let last = self.segment(to).min(newest);
        first..last + 1
    }

    /// The entries of `key` with a time from `from` to `to`, in the order of time.
    pub async fn fetch(
        &self,
        store: &dyn Store,
        newest: u64,
        key: &[u8],
        (from, to): (i64, i64),
    ) -> Result<Vec<(Slot, Bytes)>, StoreError> {
        // A tail of -1 has every bit set, so it sorts last.
        let first = Slot {
            time: from.max(0),
            tail: 0,
        };
        let last = Slot {
            time: to.max(0),
            tail: -1,
        };
        let mut low = self.entry(key, first);
        let mut high = self.entry(key, last);

        let mut found = Vec::new();
        for segment in self.between(newest, from, to) {
            // The bounds differ from segment to segment only in their first field.
            low[..8].copy_from_slice(&segment.to_be_bytes());
            high[..8].copy_from_slice(&segment.to_be_bytes());

            let mut cursor = None;
            loop {
                let start = Bound::Included(&low[..]);
                let end = Bound::Included(&high[..]);
                let page = page_after(store, cursor.as_ref(), start, end).await?;
                cursor = next_cursor(&page).cloned();
                for (raw, value) in page {
                    if let Some((_, slot)) = self.split_entry(&raw) {
                        found.push((slot, value));
                    }
                }
                if cursor.is_none() {
                    break;
                }
            }
        }

        Ok(found)
    }

    /// At most `limit` entries of any key with a time from `from` to `to`, in the order of the
    /// store.
    pub async fn fetch_all(
        &self,
        store: &dyn Store,
        (from, to): (i64, i64),
        limit: usize,
    ) -> Result<Vec<(Bytes, Bytes)>, StoreError> {
        let mut found = Vec::new();
        let wanted = |raw: &[u8]| {
            self.split_entry(raw)
                .is_some_and(|(_, slot)| (from..=to).contains(&slot.time))
        };

        let newest = Segments::newest(store).await?;
        for segment in self.between(newest, from, to) {
            let low = section(segment, ENTRY);
            let high = section(segment, INDEX);

            let mut cursor = None;
            while found.len() < limit {
                let start = Bound::Included(&low[..]);
                let end = Bound::Excluded(&high[..]);
                let page = page_after(store, cursor.as_ref(), start, end).await?;
                cursor = next_cursor(&page).cloned();
                found.extend(page.into_iter().filter(|(raw, _)| wanted(raw)));
                if cursor.is_none() {
                    break;
                }
            }
        }

        found.truncate(limit);
        Ok(found)
    }

    /// The next keys of the index with a time from `from` to `to`, after the key `cursor`. None are
    /// left if the result is empty.
    pub async fn index_page(
        &self,
        store: &dyn Store,
        mut cursor: Option<&Bytes>,
        (from, to): (i64, i64),
    ) -> Result<Vec<Bytes>, StoreError> {
        let mut segment = cursor
            .and_then(|key| segment_of(key))
            .unwrap_or(self.segment(from));
        let last = self.segment(to);
        while segment <= last {
            let mut low = section(segment, INDEX);
            let mut high = section(segment, INDEX);
            low.put_i64(from);
            high.put_u64(to.unsigned_abs() + 1);

            let start = Bound::Included(&low[..]);
            let end = Bound::Excluded(&high[..]);
            let page = page_after(store, cursor.take(), start, end).await?;
            if !page.is_empty() || segment == last {
                return Ok(page.into_iter().map(|(key, _)| key).collect());
            }

            // Time may have jumped over any number of segments, so look for the next that has
            // entries.
            let next = section(segment + 1, ENTRY);
            let next = store
                .scan(Bound::Included(&next), Bound::Unbounded, false, 1)
                .await?;
            match next.first().and_then(|(key, _)| segment_of(key)) {
                Some(next_segment) => segment = next_segment,
                None => break,
            }
        }

        Ok(Vec::new())
    }
}

/// What the keys of the entries, or of the index, of a segment begin with.
fn section(segment: u64, part: u8) -> Vec<u8> {
    [&segment.to_be_bytes()[..], &[part]].concat()
}

fn segment_of(raw: &[u8]) -> Option<u64> {
    Fields(raw).array().map(u64::from_be_bytes)
}
