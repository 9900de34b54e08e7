//! Collects the entries of one restored batch, so that their values share one allocation. Pure.
//!
//! A saved table frees its values in the order of their keys, which is no order in memory. With an
//! allocation for each value, that takes a quarter of the CPU time of a restore.

use std::ops::Range;
use std::sync::Arc;

use super::table::{Entry, INLINE_MAX, SmallBytes};

/// With fewer records, a batch saves too little to be worth keeping replaced values in memory.
const RECORDS_MIN: i32 = 8;

/// The default gives each value its own allocation.
#[derive(Default)]
pub(crate) struct Slab {
    is_shared: bool,
    entries: Vec<Entry>,
    bytes: Vec<u8>,
    /// For each value in `bytes`: the index of its entry, and its place.
    places: Vec<(usize, Range<u32>)>,
}

impl Slab {
    /// For a batch of this many records and bytes.
    pub(crate) fn for_batch(records: i32, bytes: usize) -> Slab {
        if records < RECORDS_MIN {
            return Slab::default();
        }

        Slab {
            is_shared: true,
            bytes: Vec::with_capacity(bytes),
            ..Slab::default()
        }
    }

    pub(crate) fn put(&mut self, key: &[u8], value: Option<&[u8]>) {
        let key = SmallBytes::new(key);
        if let Some(value) = value
            && self.is_shared
            && value.len() > INLINE_MAX
            && let Ok(end) = u32::try_from(self.bytes.len() + value.len())
        {
            let start = end - value.len() as u32;
            self.bytes.extend_from_slice(value);
            self.places.push((self.entries.len(), start..end));
            // The value follows when the bytes are complete.
            self.entries.push((key, None));
        } else {
            self.entries.push((key, value.map(SmallBytes::new)));
        }
    }

    /// In the order in which they were put.
    pub(crate) fn into_entries(mut self) -> Vec<Entry> {
        // Tables account only for the values.
        self.bytes.shrink_to_fit();
        let bytes = Arc::new(self.bytes);
        for (index, place) in self.places {
            self.entries[index].1 = Some(SmallBytes::Shared(bytes.clone(), place));
        }
        self.entries
    }
}

#[cfg(test)]
mod tests {
    use super::super::table::Table;
    use super::*;

    #[test]
    fn a_table_counts_a_shared_value_also_after_it_is_replaced() {
        let fill = |mut slab: Slab| {
            slab.put(b"a", Some(&[1; 1000]));
            slab.put(b"b", Some(b"short"));
            slab.put(b"c", Some(&[2; 500]));
            slab.put(b"d", Some(&[3; 30]));
            slab.put(b"a", None);

            let mut table = Table::default();
            for entry in slab.into_entries() {
                table.put(entry);
            }
            table
        };

        let shared = fill(Slab::for_batch(RECORDS_MIN, 0));
        let separate = fill(Slab::default());
        assert!(shared.iter().eq(separate.iter()));
        assert_eq!(shared.len(), 4);
        assert!(shared.bytes() >= separate.bytes() + 1000);
    }
}
