//! An append-only list with cheap snapshots, so that readers can search an index while the writer
//! extends it. Full blocks are shared; the last, short block is copied only if a snapshot still
//! uses it.

use std::sync::Arc;

/// Entries per block. This limits what one push may copy.
const BLOCK: usize = 128;

/// An append-only list. A clone is a snapshot that does not change.
#[derive(Clone, Debug)]
pub struct Growing<T> {
    full: Arc<Vec<Arc<[T]>>>,
    last: Arc<Vec<T>>,
}

impl<T> Default for Growing<T> {
    fn default() -> Self {
        Growing {
            full: Arc::default(),
            last: Arc::default(),
        }
    }
}

impl<T: Copy + PartialEq> PartialEq for Growing<T> {
    fn eq(&self, other: &Self) -> bool {
        self.len() == other.len() && self.iter().eq(other.iter())
    }
}

impl<T: Copy> Growing<T> {
    /// The number of entries.
    pub fn len(&self) -> usize {
        self.full.len() * BLOCK + self.last.len()
    }

    /// Whether the list is empty.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Adds an entry at the end.
    pub fn push(&mut self, entry: T) {
        let last = Arc::make_mut(&mut self.last);
        last.push(entry);
        if last.len() == BLOCK {
            Arc::make_mut(&mut self.full).push(std::mem::take(last).into());
        }
    }

    /// The entry at `index`, which must be below `len`.
    pub fn get(&self, index: usize) -> T {
        match self.full.get(index / BLOCK) {
            Some(block) => block[index % BLOCK],
            None => self.last[index - self.full.len() * BLOCK],
        }
    }

    /// The last entry.
    pub fn last(&self) -> Option<T> {
        self.len().checked_sub(1).map(|index| self.get(index))
    }

    /// All entries in order.
    pub fn iter(&self) -> impl Iterator<Item = T> + '_ {
        self.full
            .iter()
            .flat_map(|block| block.iter())
            .chain(self.last.iter())
            .copied()
    }

    /// The last entry for which `holds` is true. It must be true for a prefix of the entries only.
    pub fn last_where(&self, holds: impl Fn(T) -> bool) -> Option<T> {
        let last = self.partition_point(holds).checked_sub(1)?;
        Some(self.get(last))
    }

    /// The number of entries at the front for which `holds` is true. It must be true for a prefix
    /// of the entries only.
    pub fn partition_point(&self, holds: impl Fn(T) -> bool) -> usize {
        let mut low = 0;
        let mut high = self.len();
        while low < high {
            let middle = low + (high - low) / 2;
            if holds(self.get(middle)) {
                low = middle + 1;
            } else {
                high = middle;
            }
        }

        low
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_snapshot_does_not_see_later_entries() {
        let mut list = Growing::default();
        let mut snapshots = Vec::new();
        for n in 0..1000 {
            snapshots.push(list.clone());
            list.push(n);
        }

        for (n, snapshot) in snapshots.iter().enumerate() {
            assert!(snapshot.iter().eq(0..n));
            assert_eq!(snapshot.last(), n.checked_sub(1));
        }
        assert!((0..1000).all(|n| list.get(n) == n));
    }

    #[test]
    fn partition_point_matches_that_of_a_slice() {
        let mut list = Growing::default();
        for n in 0..300 {
            list.push(n * 2);
        }

        for bound in -1..=601 {
            let slice: Vec<i32> = list.iter().collect();
            assert_eq!(
                list.partition_point(|n| n < bound),
                slice.partition_point(|n| *n < bound)
            );
        }
    }
}
