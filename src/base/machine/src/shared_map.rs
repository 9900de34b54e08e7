//! An ordered map whose clones share their entries. The metadata image is cloned for each batch of
//! records, so neither a clone nor the next change may copy all topics, ACLs or users.
//!
//! `imbl::OrdMap` has the same order and needs no random hashing, but the crate has 18,000 lines,
//! and always brings its hash maps and vectors with their libraries for SIMD and random numbers.

use std::borrow::Borrow;
use std::cmp::Ordering;
use std::fmt;
use std::ops::Index;
use std::sync::Arc;

use milena_probe::always;

/// An AVL tree. A clone takes constant time, and a change copies only the shared nodes on its path.
pub struct SharedMap<K, V> {
    root: Link<K, V>,
    len: usize,
}

type Link<K, V> = Option<Arc<Node<K, V>>>;

const LEFT: usize = 0;
const RIGHT: usize = 1;

struct Node<K, V> {
    entry: Arc<(K, V)>,
    children: [Link<K, V>; 2],
    height: u8,
}

impl<K, V> SharedMap<K, V> {
    /// An empty map.
    pub const fn new() -> SharedMap<K, V> {
        SharedMap { root: None, len: 0 }
    }

    /// The number of entries.
    pub fn len(&self) -> usize {
        self.len
    }

    /// Whether there are no entries.
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// All entries by key.
    pub fn iter(&self) -> Entries<'_, K, V> {
        let mut entries = Entries { path: Vec::new() };
        entries.descend(&self.root);
        entries
    }

    /// All keys in order.
    pub fn keys(&self) -> impl Iterator<Item = &K> {
        self.iter().map(|(key, _)| key)
    }

    /// All values by key.
    pub fn values(&self) -> impl Iterator<Item = &V> {
        self.iter().map(|(_, value)| value)
    }

    /// The value of `key`.
    pub fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        let (found, value) = self.floor(key)?;
        (found.borrow() == key).then_some(value)
    }

    /// The value of `key`, for a change. It is copied first if a clone shares it.
    pub fn get_mut<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q> + Clone,
        V: Clone,
    {
        let mut link = &mut self.root;
        loop {
            let node = Arc::make_mut(link.as_mut()?);
            match key.cmp(node.entry.0.borrow()) {
                Ordering::Less => link = &mut node.children[LEFT],
                Ordering::Equal => return Some(&mut Arc::make_mut(&mut node.entry).1),
                Ordering::Greater => link = &mut node.children[RIGHT],
            }
        }
    }

    /// As [`SharedMap::get_mut`], but a new key gets the default value first.
    pub fn get_or_default(&mut self, key: &K) -> &mut V
    where
        K: Ord + Clone,
        V: Clone + Default,
    {
        if !self.contains_key(key) {
            self.insert(key.clone(), V::default());
        }
        self.get_mut(key).expect("the key was just added")
    }

    /// Whether `key` has a value.
    pub fn contains_key<Q: Ord + ?Sized>(&self, key: &Q) -> bool
    where
        K: Borrow<Q>,
    {
        self.get(key).is_some()
    }

    /// The entry with the lowest key.
    pub fn first(&self) -> Option<(&K, &V)> {
        self.outermost(LEFT)
    }

    /// The entry with the highest key.
    pub fn last(&self) -> Option<(&K, &V)> {
        self.outermost(RIGHT)
    }

    fn outermost(&self, side: usize) -> Option<(&K, &V)> {
        let mut node = self.root.as_ref()?;
        while let Some(child) = &node.children[side] {
            node = child;
        }
        Some((&node.entry.0, &node.entry.1))
    }

    /// The last entry whose key is not above `key`.
    pub fn floor<Q: Ord + ?Sized>(&self, key: &Q) -> Option<(&K, &V)>
    where
        K: Borrow<Q>,
    {
        let mut link = &self.root;
        let mut best = None;
        while let Some(node) = link {
            let entry = Some((&node.entry.0, &node.entry.1));
            match key.cmp(node.entry.0.borrow()) {
                Ordering::Less => link = &node.children[LEFT],
                Ordering::Equal => return entry,
                Ordering::Greater => {
                    link = &node.children[RIGHT];
                    best = entry;
                }
            }
        }

        best
    }

    /// The entries whose keys are not below `key`, by key.
    pub fn range_from<Q: Ord + ?Sized>(&self, key: &Q) -> Entries<'_, K, V>
    where
        K: Borrow<Q>,
    {
        let mut link = &self.root;
        let mut path = Vec::new();
        while let Some(node) = link {
            if key <= node.entry.0.borrow() {
                path.push(node.as_ref());
                link = &node.children[LEFT];
            } else {
                link = &node.children[RIGHT];
            }
        }

        Entries { path }
    }

    /// Sets the value of `key`. Returns whether the key is new.
    pub fn insert(&mut self, key: K, value: V) -> bool
    where
        K: Ord,
    {
        let is_new = insert(&mut self.root, Arc::new((key, value)));
        if is_new {
            self.len += 1;
        }
        is_new
    }

    /// Removes `key`. Returns whether it had a value.
    pub fn remove<Q: Ord + ?Sized>(&mut self, key: &Q) -> bool
    where
        K: Borrow<Q>,
    {
        let is_known = self.contains_key(key);
        if is_known {
            remove(&mut self.root, key);
            self.len -= 1;
        }
        is_known
    }

    /// The keys that were added, removed or written since `earlier` was a clone of this map, in
    /// order. Shared subtrees are skipped, so the cost follows the number of those keys. Maps that
    /// were built apart share nothing, and all their keys count.
    pub fn changed_since<'a>(&'a self, earlier: &'a SharedMap<K, V>) -> Vec<&'a K>
    where
        K: Ord,
    {
        let mut old = Walk::of(earlier);
        let mut new = Walk::of(self);
        let mut changed = Vec::new();

        loop {
            match (old.parts.last(), new.parts.last()) {
                (None, None) => return changed,
                (Some(left), Some(right)) if left.is_shared_with(right) => {
                    old.parts.pop();
                    new.parts.pop();
                }
                (Some(Part::Entry(left)), Some(Part::Entry(right))) => match left.0.cmp(&right.0) {
                    Ordering::Less => changed.extend(old.step()),
                    Ordering::Greater => changed.extend(new.step()),
                    Ordering::Equal => {
                        old.parts.pop();
                        changed.extend(new.step());
                    }
                },
                // The higher subtree is split, since it may contain the lower one.
                (left, right) if left.map(Part::height) > right.map(Part::height) => {
                    changed.extend(old.step());
                }
                _ => changed.extend(new.step()),
            }
        }
    }
}

/// A walk through a map by key, which can skip whole subtrees.
struct Walk<'a, K, V> {
    /// What is still to come, the next part last.
    parts: Vec<Part<'a, K, V>>,
}

enum Part<'a, K, V> {
    Subtree(&'a Node<K, V>),
    Entry(&'a (K, V)),
}

impl<'a, K, V> Walk<'a, K, V> {
    fn of(map: &'a SharedMap<K, V>) -> Walk<'a, K, V> {
        let parts = Vec::from_iter(map.root.as_deref().map(Part::Subtree));
        Walk { parts }
    }

    /// Passes the next entry and returns its key, or splits the next subtree.
    fn step(&mut self) -> Option<&'a K> {
        match self.parts.pop()? {
            Part::Entry((key, _)) => Some(key),
            Part::Subtree(node) => {
                let [left, right] = &node.children;
                self.parts.extend(right.as_deref().map(Part::Subtree));
                self.parts.push(Part::Entry(&node.entry));
                self.parts.extend(left.as_deref().map(Part::Subtree));
                None
            }
        }
    }
}

impl<K, V> Part<'_, K, V> {
    fn height(&self) -> u8 {
        match self {
            Part::Subtree(node) => node.height,
            Part::Entry(_) => 0,
        }
    }

    fn is_shared_with(&self, other: &Self) -> bool {
        match (self, other) {
            (Part::Subtree(left), Part::Subtree(right)) => std::ptr::eq(*left, *right),
            (Part::Entry(left), Part::Entry(right)) => std::ptr::eq(*left, *right),
            _ => false,
        }
    }
}

fn height<K, V>(link: &Link<K, V>) -> u8 {
    link.as_ref().map_or(0, |node| node.height)
}

impl<K, V> Node<K, V> {
    fn update_height(&mut self) {
        self.height = 1 + height(&self.children[LEFT]).max(height(&self.children[RIGHT]));
    }
}

/// Makes the child on `side` the root of this subtree.
fn rotate<K, V>(root: &mut Arc<Node<K, V>>, side: usize) {
    let old = Arc::make_mut(root);
    let mut child = old.children[side]
        .take()
        .expect("only the higher side is rotated up");

    // The inner subtree of the child moves to the old root, which becomes a child itself.

    old.children[side] = Arc::make_mut(&mut child).children[1 - side].take();
    old.update_height();

    let old = std::mem::replace(root, child);
    let new = Arc::make_mut(root);
    new.children[1 - side] = Some(old);
    new.update_height();
}

/// Restores the balance of a subtree after the height of one child has changed by one.
fn balance<K, V>(root: &mut Arc<Node<K, V>>) {
    let node = Arc::make_mut(root);
    let left = height(&node.children[LEFT]);
    let right = height(&node.children[RIGHT]);
    always!(
        left.abs_diff(right) <= 2,
        "one change unbalances a node by at most one level"
    );
    if left.abs_diff(right) < 2 {
        node.update_height();
        return;
    }

    let side = if left > right { LEFT } else { RIGHT };
    // If the inner grandchild is the higher one, a single rotation would only mirror the imbalance.
    if let Some(child) = &mut node.children[side]
        && height(&child.children[1 - side]) > height(&child.children[side])
    {
        rotate(child, 1 - side);
    }

    rotate(root, side);
}

fn insert<K: Ord, V>(link: &mut Link<K, V>, entry: Arc<(K, V)>) -> bool {
    let Some(root) = link else {
        *link = Some(Arc::new(Node {
            entry,
            children: [None, None],
            height: 1,
        }));
        return true;
    };

    let node = Arc::make_mut(root);
    let is_new = match entry.0.cmp(&node.entry.0) {
        Ordering::Less => insert(&mut node.children[LEFT], entry),
        Ordering::Greater => insert(&mut node.children[RIGHT], entry),
        Ordering::Equal => {
            node.entry = entry;
            false
        }
    };

    balance(root);
    is_new
}

fn remove<K: Borrow<Q>, V, Q: Ord + ?Sized>(link: &mut Link<K, V>, key: &Q) {
    let Some(root) = link else { return };
    let node = Arc::make_mut(root);
    match key.cmp(node.entry.0.borrow()) {
        Ordering::Less => remove(&mut node.children[LEFT], key),
        Ordering::Greater => remove(&mut node.children[RIGHT], key),
        Ordering::Equal => match pop_first(&mut node.children[RIGHT]) {
            Some(next) => node.entry = next,
            None => {
                *link = node.children[LEFT].take();
                return;
            }
        },
    }

    balance(root);
}

fn pop_first<K, V>(link: &mut Link<K, V>) -> Option<Arc<(K, V)>> {
    let root = link.as_mut()?;
    let node = Arc::make_mut(root);
    let Some(first) = pop_first(&mut node.children[LEFT]) else {
        let first = node.entry.clone();
        *link = node.children[RIGHT].take();
        return Some(first);
    };

    balance(root);
    Some(first)
}

/// Entries of a [`SharedMap`] by key.
pub struct Entries<'a, K, V> {
    /// The nodes that are still to come with their right subtrees, the next one last.
    path: Vec<&'a Node<K, V>>,
}

impl<'a, K, V> Entries<'a, K, V> {
    fn descend(&mut self, mut link: &'a Link<K, V>) {
        while let Some(node) = link {
            self.path.push(node);
            link = &node.children[LEFT];
        }
    }
}

impl<'a, K, V> Iterator for Entries<'a, K, V> {
    type Item = (&'a K, &'a V);

    fn next(&mut self) -> Option<(&'a K, &'a V)> {
        let node = self.path.pop()?;
        self.descend(&node.children[RIGHT]);
        Some((&node.entry.0, &node.entry.1))
    }
}

impl<'a, K, V> IntoIterator for &'a SharedMap<K, V> {
    type Item = (&'a K, &'a V);
    type IntoIter = Entries<'a, K, V>;

    fn into_iter(self) -> Entries<'a, K, V> {
        self.iter()
    }
}

impl<K: Ord, V> FromIterator<(K, V)> for SharedMap<K, V> {
    fn from_iter<I: IntoIterator<Item = (K, V)>>(entries: I) -> Self {
        let mut map = SharedMap::new();
        for (key, value) in entries {
            map.insert(key, value);
        }
        map
    }
}

impl<K: Ord, V> Index<&K> for SharedMap<K, V> {
    type Output = V;

    fn index(&self, key: &K) -> &V {
        self.get(key).expect("the key is in the map")
    }
}

impl<K, V> Clone for Node<K, V> {
    fn clone(&self) -> Self {
        Node {
            entry: self.entry.clone(),
            children: self.children.clone(),
            height: self.height,
        }
    }
}

impl<K, V> Clone for SharedMap<K, V> {
    fn clone(&self) -> Self {
        SharedMap {
            root: self.root.clone(),
            len: self.len,
        }
    }
}

impl<K, V> Default for SharedMap<K, V> {
    fn default() -> Self {
        SharedMap::new()
    }
}

impl<K: PartialEq, V: PartialEq> PartialEq for SharedMap<K, V> {
    /// Takes constant time for a map and its unchanged clone.
    fn eq(&self, other: &Self) -> bool {
        let root = |map: &Self| map.root.as_ref().map(Arc::as_ptr);
        self.len == other.len && (root(self) == root(other) || self.iter().eq(other.iter()))
    }
}

impl<K: Eq, V: Eq> Eq for SharedMap<K, V> {}

impl<K: fmt::Debug, V: fmt::Debug> fmt::Debug for SharedMap<K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.iter()).finish()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;

    fn checked_height(link: &Link<u8, u8>) -> u8 {
        let Some(node) = link else { return 0 };
        let left = checked_height(&node.children[LEFT]);
        let right = checked_height(&node.children[RIGHT]);
        assert!(left.abs_diff(right) < 2);
        assert_eq!(node.height, 1 + left.max(right));
        node.height
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(40))]

        #[test]
        fn each_clone_stays_equal_to_an_ordinary_map(
            changes in prop::collection::vec((0..60_u8, 0..3_u8), 0..200)
        ) {
            let mut map = SharedMap::new();
            let mut model = BTreeMap::new();
            let mut clones = Vec::new();
            for (key, value) in changes {
                match value {
                    0 => assert_eq!(map.remove(&key), model.remove(&key).is_some()),
                    1 => {
                        *map.get_or_default(&key) += 1;
                        *model.entry(key).or_default() += 1;
                    }
                    _ => assert_eq!(map.insert(key, value), model.insert(key, value).is_none()),
                }
                clones.push((map.clone(), model.clone(), 59 - key));
            }
            for (map, model, key) in clones {
                checked_height(&map.root);
                assert_eq!(map.len(), model.len());
                assert!(map.iter().eq(model.iter()));
                assert_eq!(map.first(), model.first_key_value());
                assert_eq!(map.last(), model.last_key_value());
                assert!(map.range_from(&key).eq(model.range(key..)));
                assert_eq!(map.floor(&key), model.range(..=key).next_back());
                assert_eq!(map.get(&key), model.get(&key));
            }
        }

        #[test]
        fn the_changed_keys_are_those_that_were_written(
            keys in prop::collection::vec(0..100_u8, 0..100),
            changes in prop::collection::vec((0..100_u8, 0..3_u8), 0..30)
        ) {
            let earlier: SharedMap<u8, u8> = keys.into_iter().map(|key| (key, 0)).collect();
            let mut map = earlier.clone();
            for (key, change) in changes {
                match change {
                    0 => _ = map.remove(&key),
                    1 => _ = map.insert(key, 1),
                    _ => *map.get_or_default(&key) += 1,
                }
            }

            let differing = (0..100).filter(|key| map.get(key) != earlier.get(key));
            assert!(map.changed_since(&earlier).into_iter().copied().eq(differing));
        }
    }

    #[test]
    fn a_change_after_a_clone_copies_one_path() {
        fn unshared(link: &Link<u32, ()>) -> usize {
            let own = link.as_ref().filter(|node| Arc::strong_count(node) == 1);
            own.map_or(0, |node| {
                1 + node.children.iter().map(unshared).sum::<usize>()
            })
        }

        let mut map = SharedMap::new();
        for key in 0..10_000 {
            map.insert(key, ());
        }

        let before = map.clone();
        map.remove(&77);
        assert!((1..30).contains(&unshared(&map.root)));
        assert_eq!((before.len(), map.len()), (10_000, 9_999));
    }
}
