//! A map in a sorted vector. Most groups have few members and partitions, for which the nodes of a
//! `BTreeMap` would be mostly empty. The crate `litemap` keeps the same order, but its vector
//! starts with room for four entries, doubles, and never shrinks. This one has at most a quarter to
//! spare while it grows.

/// Room for further entries, as a fraction of the length: less than `Vec` reserves, since most maps
/// stop growing.
const GROWTH: usize = 4;

/// Entries sorted by their keys, which are unique. Insertion and removal move all later entries, so
/// the values should be small.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct FlatMap<K, V>(Vec<(K, V)>);

impl<K, V> Default for FlatMap<K, V> {
    fn default() -> Self {
        FlatMap(Vec::new())
    }
}

impl<K: Ord, V> FlatMap<K, V> {
    fn find(&self, key: &K) -> Result<usize, usize> {
        // Records and sorted requests bring the keys in order.
        match self.0.last() {
            Some((last, _)) if last < key => Err(self.0.len()),
            _ => self.0.binary_search_by(|(other, _)| other.cmp(key)),
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.0.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn contains(&self, key: &K) -> bool {
        self.find(key).is_ok()
    }

    pub(crate) fn get(&self, key: &K) -> Option<&V> {
        self.find(key).ok().map(|index| &self.0[index].1)
    }

    pub(crate) fn get_mut(&mut self, key: &K) -> Option<&mut V> {
        self.find(key).ok().map(|index| &mut self.0[index].1)
    }

    /// Sets the value of `key` and returns the one before.
    pub(crate) fn insert(&mut self, key: K, value: V) -> Option<V> {
        match self.find(&key) {
            Ok(index) => Some(std::mem::replace(&mut self.0[index].1, value)),
            Err(index) => {
                self.reserve();
                self.0.insert(index, (key, value));
                None
            }
        }
    }

    /// The value of `key`, which is created if there is none. Only then is `copy_key` called.
    pub(crate) fn get_or_default(&mut self, key: &K, copy_key: impl FnOnce(&K) -> K) -> &mut V
    where
        V: Default,
    {
        let index = match self.find(key) {
            Ok(index) => index,
            Err(index) => {
                self.reserve();
                self.0.insert(index, (copy_key(key), V::default()));
                index
            }
        };
        &mut self.0[index].1
    }

    pub(crate) fn remove(&mut self, key: &K) -> Option<V> {
        let index = self.find(key).ok()?;
        let (_, value) = self.0.remove(index);
        if self.0.len() < self.0.capacity() / 2 {
            self.0.shrink_to_fit();
        }
        Some(value)
    }

    pub(crate) fn iter(&self) -> impl DoubleEndedIterator<Item = (&K, &V)> {
        self.0.iter().map(|(key, value)| (key, value))
    }

    pub(crate) fn iter_mut(&mut self) -> impl Iterator<Item = (&K, &mut V)> {
        self.0.iter_mut().map(|(key, value)| (&*key, value))
    }

    pub(crate) fn keys(&self) -> impl Iterator<Item = &K> {
        self.0.iter().map(|(key, _)| key)
    }

    pub(crate) fn values(&self) -> impl Iterator<Item = &V> {
        self.0.iter().map(|(_, value)| value)
    }

    pub(crate) fn values_mut(&mut self) -> impl Iterator<Item = &mut V> {
        self.0.iter_mut().map(|(_, value)| value)
    }

    fn reserve(&mut self) {
        if self.0.len() == self.0.capacity() {
            self.0.reserve_exact(1 + self.0.len() / GROWTH);
        }
    }
}

impl<K, V> IntoIterator for FlatMap<K, V> {
    type Item = (K, V);
    type IntoIter = std::vec::IntoIter<(K, V)>;

    fn into_iter(self) -> Self::IntoIter {
        self.0.into_iter()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn behaves_like_a_b_tree_map(
            steps in prop::collection::vec((0u8..20, prop::option::of(0u8..9)), 0..200),
        ) {
            let mut flat = FlatMap::default();
            let mut model = BTreeMap::new();
            for (key, value) in steps {
                match value {
                    Some(value) => {
                        prop_assert_eq!(flat.insert(key, value), model.insert(key, value));
                    }
                    None => prop_assert_eq!(flat.remove(&key), model.remove(&key)),
                }
                prop_assert!(flat.iter().eq(model.iter()));
                prop_assert_eq!((flat.len(), flat.is_empty()), (model.len(), model.is_empty()));
                prop_assert_eq!(flat.get(&key), model.get(&key));
                prop_assert_eq!(flat.contains(&key), model.contains_key(&key));
            }
        }
    }

    #[test]
    fn a_missing_value_is_created_once() {
        let mut flat = FlatMap::<u8, u32>::default();
        *flat.get_or_default(&3, u8::clone) += 1;
        *flat.get_or_default(&3, |_| panic!("the key exists")) += 1;
        assert_eq!(flat.get(&3), Some(&2));
    }
}
