//! The parts of a run as bytes: blocks of entries, which are record batches, and filters. Pure.

use std::ops::Range;

use bytes::Bytes;
use milena_batch::{Batch, BatchBuilder, Compression, HEADER_LEN};
use milena_client::murmur2;
use milena_types::{Offset, Timestamp};

/// With these numbers, a filter lets one of 100 absent keys pass.
const FILTER_BITS_PER_KEY: usize = 10;
const FILTER_PROBES: u64 = 6;

/// Bytes on the disk are not what was written.
#[derive(Debug)]
pub(super) struct Damaged;

/// Collects entries for a batch.
pub(super) struct BlockBuilder(BatchBuilder);

impl Default for BlockBuilder {
    fn default() -> BlockBuilder {
        BlockBuilder(BatchBuilder::new(Compression::None))
    }
}

impl BlockBuilder {
    pub(super) fn push(&mut self, key: &[u8], value: Option<&[u8]>) {
        self.0.append(Timestamp::NONE, Some(key), value, &[]);
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn bytes(&self) -> usize {
        self.0.len()
    }

    /// Needs at least one entry.
    pub(super) fn build(self) -> Batch {
        Batch::parse(self.0.build(Offset::ZERO)).expect("the builder makes valid batches")
    }
}

/// Reads the entries of consecutive batches in place. This is on the path of every lookup, where
/// counting references to each key and value would take most of the time.
#[derive(Default)]
pub(super) struct Blocks {
    /// The batches after the current one.
    rest: Bytes,
    batch: Bytes,
    at: usize,
    key: Range<usize>,
    value: Option<Range<usize>>,
}

impl Blocks {
    /// A reader that stands before the first entry.
    pub(super) fn new(bytes: Bytes) -> Blocks {
        Blocks {
            rest: bytes,
            ..Blocks::default()
        }
    }

    /// Goes to the next entry, if there is one.
    pub(super) fn advance(&mut self) -> Result<bool, Damaged> {
        while self.at >= self.batch.len() {
            if self.rest.is_empty() {
                return Ok(false);
            }

            let batch = Batch::split_first(&mut self.rest)
                .ok()
                .flatten()
                .ok_or(Damaged)?;
            batch.check_crc().map_err(|_| Damaged)?;
            self.batch = batch.bytes;
            self.at = HEADER_LEN;
        }

        self.read_record().map(|()| true).ok_or(Damaged)
    }

    pub(super) fn key(&self) -> &[u8] {
        &self.batch[self.key.clone()]
    }

    pub(super) fn value(&self) -> Option<&[u8]> {
        self.value.clone().map(|value| &self.batch[value])
    }

    fn read_record(&mut self) -> Option<()> {
        let size = usize::try_from(self.number()?).ok()?;
        let end = self.at.checked_add(size)?;

        // the attributes, the timestamp and the offset
        for _ in 0..3 {
            self.number()?;
        }

        (self.key, self.value) = (self.field()??, self.field()?);
        (self.at <= end).then(|| self.at = end)
    }

    fn field(&mut self) -> Option<Option<Range<usize>>> {
        let Ok(len) = usize::try_from(self.number()?) else {
            return Some(None);
        };

        let field = self.at
            ..self
                .at
                .checked_add(len)
                .filter(|end| *end <= self.batch.len())?;
        self.at = field.end;
        Some(Some(field))
    }

    #[inline]
    fn number(&mut self) -> Option<i64> {
        let mut raw = 0_i64;
        for shift in [0, 7, 14, 21, 28] {
            let byte = *self.batch.get(self.at)?;
            self.at += 1;
            raw |= i64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Some((raw >> 1) ^ -(raw & 1));
            }
        }

        None
    }
}

/// What a filter needs to know of a key.
#[derive(Clone, Copy)]
pub(super) struct KeyHash(u32);

impl KeyHash {
    pub(super) fn of(key: &[u8]) -> KeyHash {
        KeyHash(murmur2(key).cast_unsigned())
    }

    /// The bytes and bits of this key in a Bloom filter of `len` bytes.
    fn probes(self, len: usize) -> impl Iterator<Item = (usize, u8)> {
        // the keys of a partition agree in the low bits of their hash
        let mixed = u64::from(self.0).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        let step = (mixed ^ (mixed >> 29)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        (0..FILTER_PROBES).map(move |probe| {
            let bit = (u128::from(mixed.wrapping_add(step.wrapping_mul(probe)))
                * (len as u128 * 8))
                >> 64;
            ((bit / 8) as usize, 1 << (bit % 8))
        })
    }

    /// False if the key is certainly not among those of `filter`.
    pub(super) fn may_be_in(self, filter: &[u8]) -> bool {
        self.probes(filter.len())
            .all(|(byte, bit)| filter.get(byte).is_some_and(|byte| byte & bit != 0))
    }
}

/// The Bloom filter of `keys`.
pub(super) fn filter(keys: &[KeyHash]) -> Vec<u8> {
    let len = (keys.len() * FILTER_BITS_PER_KEY).div_ceil(8);
    let mut filter = vec![0; len];
    for (byte, bit) in keys.iter().flat_map(|key| key.probes(len)) {
        filter[byte] |= bit;
    }
    filter
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn a_filter_passes_its_keys_and_few_others() {
        let hash = |n: u32| KeyHash::of(&n.to_be_bytes());
        let filter = filter(&Vec::from_iter((0..2000).map(hash)));
        assert!((0..2000).all(|n| hash(n).may_be_in(&filter)));
        assert!(
            (2000..12_000)
                .filter(|n| hash(*n).may_be_in(&filter))
                .count()
                < 200
        );
    }

    proptest! {
        #[test]
        fn any_bytes_are_read_without_a_panic(bytes in prop::collection::vec(prop_oneof![0..8_u8, any::<u8>()], 0..80)) {
            // as the records of a batch whose checksum is right, and as batches
            let records = Blocks { batch: bytes.clone().into(), ..Blocks::default() };
            for mut blocks in [records, Blocks::new(bytes.clone().into())] {
                while let Ok(true) = blocks.advance() {
                    prop_assert!(blocks.key().len() + blocks.value().map_or(0, <[u8]>::len) < bytes.len());
                }
            }
        }
    }
}
