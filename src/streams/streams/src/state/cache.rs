//! A cache with a limit in bytes that keeps what was used last. Pure.

use std::collections::BTreeMap;
use std::mem::take;

/// Two generations: old entries give way to young ones, which become old when they fill most of the
/// cache. A hit makes an entry young.
pub(super) struct Cache<K, V> {
    limit: usize,
    young: BTreeMap<K, (V, usize)>,
    old: BTreeMap<K, (V, usize)>,
    young_bytes: usize,
    old_bytes: usize,
}

impl<K: Ord, V: Clone> Cache<K, V> {
    pub(super) fn new(limit: usize) -> Cache<K, V> {
        Cache {
            limit,
            young: BTreeMap::new(),
            old: BTreeMap::new(),
            young_bytes: 0,
            old_bytes: 0,
        }
    }

    pub(super) fn bytes(&self) -> usize {
        self.young_bytes + self.old_bytes
    }

    pub(super) fn get(&mut self, key: &K) -> Option<V> {
        if let Some((value, _)) = self.young.get(key) {
            return Some(value.clone());
        }

        let (key, (value, bytes)) = self.old.remove_entry(key)?;
        self.old_bytes -= bytes;
        self.insert(key, value.clone(), bytes);
        Some(value)
    }

    pub(super) fn insert(&mut self, key: K, value: V, bytes: usize) {
        if bytes > self.limit {
            return;
        }

        let young_limit = self.limit - self.limit / 4;
        if self.young_bytes + bytes > young_limit {
            self.old = take(&mut self.young);
            self.old_bytes = take(&mut self.young_bytes);
        }

        self.young_bytes += bytes;
        if let Some((_, replaced_bytes)) = self.young.insert(key, (value, bytes)) {
            self.young_bytes -= replaced_bytes;
        }

        while self.bytes() > self.limit
            && let Some((_, (_, bytes))) = self.old.pop_first()
        {
            self.old_bytes -= bytes;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_limit_holds_and_an_entry_in_use_stays() {
        let mut cache = Cache::new(100);
        cache.insert(1000, 'a', 10);

        for key in 0..200 {
            cache.insert(key, 'b', 1 + key % 20);
            assert_eq!(cache.get(&1000), Some('a'));
            assert!(cache.bytes() <= 100);
        }
        assert_eq!((cache.get(&0), cache.get(&199)), (None, Some('b')));
    }
}
