//! Maps each key to its newest offset, in bounded memory. Pure.
//!
//! A key is represented by a 128-bit SipHash with a secret key. If two keys had the same digest,
//! the older one would lose its value; with 2³² keys in the map the probability of that is 2⁻⁶⁵.
//! The secret is drawn by each process, so clients cannot construct a collision, which they can for
//! the MD5 that Kafka uses. Storing the keys themselves would let one client decide how much memory
//! a cleaning takes.

use std::hash::Hasher;

use milena_probe::always;
use milena_types::Offset;
use siphasher::sip128::{Hasher128, SipHasher24};

/// The memory per key, as in Kafka: a digest and an offset.
const ENTRY_LEN: usize = 24;

/// The secret SipHash key.
#[derive(Clone, Copy)]
pub struct KeySecret(pub [u64; 2]);

/// Maps a limited number of keys to their newest offsets.
pub struct KeyOffsets {
    secret: KeySecret,
    /// The number of slots is a power of two. Some are always free.
    slots: Vec<Slot>,
    len: usize,
    max_len: usize,
}

#[derive(Clone, Copy)]
struct Slot {
    digest: [u64; 2],
    offset: i64,
}

const FREE: Slot = Slot {
    digest: [0; 2],
    offset: -1,
};

impl KeyOffsets {
    /// A map with at most `bytes` of memory, but room for at least one key, that is filled up to
    /// `load_factor` (0 to 1): `log.cleaner.dedupe.buffer.size`,
    /// `log.cleaner.io.buffer.load.factor`. It allocates no more than `keys` keys need.
    pub fn new(bytes: usize, load_factor: f64, keys: usize, secret: KeySecret) -> KeyOffsets {
        let load_factor = load_factor.clamp(0.01, 0.95);
        let fits = ((bytes / ENTRY_LEN) as f64 * load_factor) as usize;
        let max_len = fits.min(keys).max(1);
        let slots = ((max_len as f64 / load_factor) as usize + 1).next_power_of_two();

        // rounding up to a power of two must not exceed the allowed memory
        let slots = if slots * ENTRY_LEN > bytes {
            (slots / 2).max(2)
        } else {
            slots
        };
        let max_len = max_len.min((slots as f64 * load_factor) as usize).max(1);
        always!(max_len < slots, "a search always meets a free slot");

        KeyOffsets {
            secret,
            slots: vec![FREE; slots],
            len: 0,
            max_len,
        }
    }

    /// Sets the offset of `key`, unless a larger one is known. Returns false if the key is new and
    /// the map is full; then nothing changes.
    #[must_use]
    pub fn put(&mut self, key: &[u8], offset: Offset) -> bool {
        always!(offset >= Offset::ZERO);
        let digest = self.digest(key);

        let index = self.slot_of(digest);
        let slot = &mut self.slots[index];
        if slot.offset < 0 {
            if self.len == self.max_len {
                return false;
            }
            self.len += 1;
        }

        *slot = Slot {
            digest,
            offset: slot.offset.max(offset.get()),
        };
        true
    }

    /// The newest offset of `key`; `None` if the map does not have it.
    pub fn get(&self, key: &[u8]) -> Option<Offset> {
        let slot = self.slots[self.slot_of(self.digest(key))];
        (slot.offset >= 0).then_some(Offset(slot.offset))
    }

    /// The number of keys.
    pub fn len(&self) -> usize {
        self.len
    }

    /// Whether there is none.
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    fn digest(&self, key: &[u8]) -> [u64; 2] {
        let mut hasher = SipHasher24::new_with_keys(self.secret.0[0], self.secret.0[1]);
        hasher.write(key);
        let digest = hasher.finish128();
        [digest.h1, digest.h2]
    }

    /// The slot of the digest, or the free slot for it.
    fn slot_of(&self, digest: [u64; 2]) -> usize {
        let mask = self.slots.len() - 1;
        let mut index = digest[0] as usize & mask;
        while self.slots[index].offset >= 0 && self.slots[index].digest != digest {
            index = (index + 1) & mask;
        }
        index
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn it_behaves_like_a_map_until_it_is_full(
            keys in prop::collection::vec(0u16..300, 1..400),
            room in 1usize..200,
        ) {
            let mut map = KeyOffsets::new(room * ENTRY_LEN, 0.9, usize::MAX, KeySecret([3, 4]));
            let mut model = BTreeMap::new();
            for (offset, key) in keys.iter().enumerate() {
                let key = key.to_be_bytes();
                if map.put(&key, Offset(offset as i64)) {
                    model.insert(key, Offset(offset as i64));
                } else {
                    prop_assert!(!model.contains_key(&key), "a known key can always be updated");
                    prop_assert_eq!(map.len(), map.max_len);
                }
            }
            prop_assert_eq!(map.len(), model.len());
            for key in 0u16..300 {
                let key = key.to_be_bytes();
                prop_assert_eq!(map.get(&key), model.get(&key).copied());
            }
        }
    }

    #[test]
    fn memory_stays_within_the_limit_and_the_need() {
        let map = |bytes, keys| KeyOffsets::new(bytes, 0.9, keys, KeySecret([1, 2]));
        assert!(map(1 << 20, usize::MAX).slots.len() * ENTRY_LEN <= 1 << 20);
        assert!(map(1 << 20, 10).slots.len() <= 32);
        assert_eq!(
            map(0, usize::MAX).max_len,
            1,
            "so that a cleaning always makes progress"
        );
        assert_eq!(size_of::<Slot>(), ENTRY_LEN);
    }
}
