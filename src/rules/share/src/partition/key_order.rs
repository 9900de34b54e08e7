//! Order per key: which unfinished record of each key comes first.
//!
//! Nothing here is stored. A new leader reads the keys again, from the start offset on, and hands
//! out no record before it knows the keys of all unfinished records in front of it.
//!
//! A record whose key cannot be read may have any key. It waits for all records before it, and all
//! later records with a key wait for it. So it is delivered like any other record, until a member
//! finishes it or the delivery count limit does, and no key gets out of order.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use milena_types::Offset;
use siphasher::sip::SipHasher13;

/// Stands for a key of any length. Two keys with the same hash share one order, which can only make
/// a record wait longer than necessary.
type KeyHash = u64;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Key {
    Absent,
    Hashed(KeyHash),
    Unreadable,
}

/// The key of a record in the log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct RecordKey {
    /// The offset of the record.
    pub offset: Offset,
    key: Key,
}

impl RecordKey {
    /// A record without a key waits for no other record.
    pub fn new(offset: Offset, key: Option<&[u8]>) -> RecordKey {
        RecordKey {
            offset,
            key: key.map_or(Key::Absent, |key| Key::Hashed(SipHasher13::new().hash(key))),
        }
    }

    /// A record of a batch that cannot be decoded.
    pub fn unreadable(offset: Offset) -> RecordKey {
        RecordKey {
            offset,
            key: Key::Unreadable,
        }
    }
}

#[derive(Debug)]
pub(super) struct KeyOrder {
    /// The keys of all unfinished records below this offset are known.
    read_end: Offset,
    /// The records that are not stored as finished.
    keys: BTreeMap<Offset, Key>,
    /// Those of them that have a key, sorted so that each key's records form a queue.
    queues: BTreeSet<(KeyHash, Offset)>,
    /// Those of them whose key cannot be read.
    unreadable: BTreeSet<Offset>,
    /// The records that were finished since the last write began.
    unwritten: Vec<Offset>,
    /// The finished records in the write that is in progress, and in failed writes before it.
    writing: Vec<Offset>,
}

impl KeyOrder {
    pub(super) fn new(start_offset: Offset) -> KeyOrder {
        KeyOrder {
            read_end: start_offset,
            keys: BTreeMap::new(),
            queues: BTreeSet::new(),
            unreadable: BTreeSet::new(),
            unwritten: Vec::new(),
            writing: Vec::new(),
        }
    }

    pub(super) fn read_end(&self) -> Offset {
        self.read_end
    }

    /// Notes that no unfinished record below `offset` is missing here.
    pub(super) fn read_up_to(&mut self, offset: Offset) {
        self.read_end = self.read_end.max(offset);
    }

    /// How many records are in the queues.
    pub(super) fn len(&self) -> usize {
        self.keys.len()
    }

    /// Puts an unfinished record at the end of its key's queue.
    pub(super) fn push(&mut self, record: RecordKey) {
        self.keys.insert(record.offset, record.key);
        match record.key {
            Key::Absent => {}
            Key::Hashed(hash) => {
                self.queues.insert((hash, record.offset));
            }
            Key::Unreadable => {
                self.unreadable.insert(record.offset);
            }
        }
    }

    /// Adds those of `offsets` that are not known, as records without a key.
    pub(super) fn push_unknown(&mut self, offsets: Range<Offset>) {
        for offset in offsets.start.get()..offsets.end.get() {
            self.keys.entry(Offset(offset)).or_insert(Key::Absent);
        }
    }

    /// The records within `offsets` that wait for no other record.
    pub(super) fn first_in_line(&self, offsets: Range<Offset>) -> Vec<Offset> {
        let first_unreadable = self.unreadable.first();

        let mut found = Vec::new();
        for (&offset, &key) in self.keys.range(offsets) {
            let is_first = match key {
                Key::Absent => true,
                Key::Hashed(hash) => {
                    self.front(hash) == Some(offset)
                        && first_unreadable.is_none_or(|unreadable| offset < *unreadable)
                }
                Key::Unreadable => self.keys.keys().next() == Some(&offset),
            };
            if is_first {
                found.push(offset);
            }
        }
        found
    }

    /// Notes that `offsets` are finished. They keep their places until that is stored. Otherwise
    /// the next record of a key could be processed, the leader could fail, and its successor would
    /// deliver the earlier record again, out of order.
    pub(super) fn finish(&mut self, offsets: Range<Offset>) {
        let finished = self.keys.range(offsets).map(|(offset, _)| *offset);
        self.unwritten.extend(finished);
    }

    pub(super) fn write_started(&mut self) {
        self.writing.append(&mut self.unwritten);
    }

    /// Removes the records that are now stored as finished. Returns those that moved to the front.
    pub(super) fn write_succeeded(&mut self) -> Vec<Offset> {
        let had_unreadable = !self.unreadable.is_empty();

        let mut changed_keys = Vec::new();
        for offset in self.writing.drain(..) {
            self.unreadable.remove(&offset);
            if let Some(Key::Hashed(hash)) = self.keys.remove(&offset) {
                self.queues.remove(&(hash, offset));
                changed_keys.push(hash);
            }
        }

        if had_unreadable {
            return self.first_in_line(Offset::ZERO..self.read_end);
        }

        let fronts = changed_keys.into_iter().filter_map(|hash| self.front(hash));
        fronts.collect()
    }

    fn front(&self, hash: KeyHash) -> Option<Offset> {
        let (next_hash, offset) = self.queues.range((hash, Offset::ZERO)..).next()?;
        (*next_hash == hash).then_some(*offset)
    }
}
