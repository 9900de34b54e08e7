//! A map that forgets the entries that were not used for the longest time, to bound its memory.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_types::Instant;

use super::Entity;

/// The memory of one generation. There are two.
pub(super) const GENERATION_BYTES: usize = 8 * 1024 * 1024;
/// The memory of an entry without its names: the key, its node in the map, and the default number
/// of samples.
pub(super) const ENTRY_BYTES: usize = 512;
/// An unused entry is kept at least this long unless memory is short, as in Kafka.
const GENERATION_TIME: Duration = Duration::from_secs(3600);

/// Entries move to the young generation when they are used. When that is full, the old one is
/// dropped.
pub(super) struct Recent<K, V> {
    young: BTreeMap<K, V>,
    old: BTreeMap<K, V>,
    young_bytes: usize,
    old_bytes: usize,
    young_since: Instant,
}

impl<K, V> Default for Recent<K, V> {
    fn default() -> Recent<K, V> {
        Recent {
            young: BTreeMap::new(),
            old: BTreeMap::new(),
            young_bytes: 0,
            old_bytes: 0,
            young_since: Instant(0),
        }
    }
}

impl<K: Ord, V: Default> Recent<K, V> {
    /// The entry of `key`, which holds `name_bytes` outside itself.
    pub(super) fn entry(&mut self, key: K, name_bytes: usize, now: Instant) -> &mut V {
        if self.young.contains_key(&key) {
            return self.young.entry(key).or_default();
        }

        let bytes = ENTRY_BYTES + name_bytes;
        let known = self.old.remove(&key);
        if known.is_some() {
            self.old_bytes = self.old_bytes.saturating_sub(bytes);
        }

        if self.young_bytes >= GENERATION_BYTES || now.since(self.young_since) >= GENERATION_TIME {
            self.old = std::mem::take(&mut self.young);
            self.old_bytes = std::mem::take(&mut self.young_bytes);
            self.young_since = now;
        }

        self.young_bytes += bytes;
        self.young.entry(key).or_insert(known.unwrap_or_default())
    }

    /// The memory of the entries, and its limit.
    pub(super) fn bytes_in_use(&self) -> (usize, usize) {
        (self.young_bytes + self.old_bytes, 2 * GENERATION_BYTES)
    }

    #[cfg(test)]
    pub(super) fn len(&self) -> usize {
        self.young.len() + self.old.len()
    }
}

/// The length of the names of `entity`.
pub(super) fn name_bytes(entity: &Entity) -> usize {
    let len = |name: &super::Name| name.as_deref().map_or(0, str::len);
    match entity {
        Entity::User(name) | Entity::ClientId(name) | Entity::Ip(name) => len(name),
        Entity::UserAndClientId(user, id) => len(user) + len(id),
    }
}
