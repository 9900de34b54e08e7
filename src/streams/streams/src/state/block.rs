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
    /// The next byte of `batch` to read.
    position: usize,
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
        while self.position >= self.batch.len() {
            if self.rest.is_empty() {
                return Ok(false);
            }

            let Ok(Some(batch)) = Batch::split_first(&mut self.rest) else {
                return Err(Damaged);
            };
            batch.check_crc().map_err(|_| Damaged)?;
            self.batch = batch.bytes;
            self.position = HEADER_LEN;
        }

        self.read_record()?;
        Ok(true)
    }

    pub(super) fn key(&self) -> &[u8] {
        &self.batch[self.key.clone()]
    }

    pub(super) fn value(&self) -> Option<&[u8]> {
        self.value.clone().map(|value| &self.batch[value])
    }

    fn read_record(&mut self) -> Result<(), Damaged> {
        let size = usize::try_from(self.read_varint()?).map_err(|_| Damaged)?;
        let end = self.position.checked_add(size).ok_or(Damaged)?;

        // Skip the attributes, the timestamp and the offset.
        for _ in 0..3 {
            self.read_varint()?;
        }

        let key = self.read_field()?.ok_or(Damaged)?;
        self.value = self.read_field()?;
        self.key = key;
        if self.position > end {
            return Err(Damaged);
        }

        self.position = end;
        Ok(())
    }

    /// The place of a key or a value, or `None` if it is null.
    fn read_field(&mut self) -> Result<Option<Range<usize>>, Damaged> {
        let Ok(len) = usize::try_from(self.read_varint()?) else {
            return Ok(None);
        };

        let start = self.position;
        let end = start.checked_add(len).ok_or(Damaged)?;
        if end > self.batch.len() {
            return Err(Damaged);
        }

        self.position = end;
        Ok(Some(start..end))
    }

    /// Reads a zigzag varint of at most five bytes.
    #[inline]
    fn read_varint(&mut self) -> Result<i64, Damaged> {
        let mut raw = 0_i64;
        for shift in [0, 7, 14, 21, 28] {
            let byte = *self.batch.get(self.position).ok_or(Damaged)?;
            self.position += 1;
            raw |= i64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Ok((raw >> 1) ^ -(raw & 1));
            }
        }

        Err(Damaged)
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
        // The keys of a partition agree in the low bits of their hash, so it is mixed first.
        let mixed = u64::from(self.0).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        let step = (mixed ^ (mixed >> 29)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let bit_count = len as u128 * 8;
        (0..FILTER_PROBES).map(move |probe| {
            // Scale the 64-bit hash to the number of bits, without a division.
            let hash = mixed.wrapping_add(step.wrapping_mul(probe));
            let bit = (u128::from(hash) * bit_count) >> 64;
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
        fn any_bytes_are_read_without_a_panic(
            bytes in prop::collection::vec(prop_oneof![0..8_u8, any::<u8>()], 0..80)
        ) {
            // as the records of a batch whose checksum is right, and as batches
            let records = Blocks { batch: bytes.clone().into(), ..Blocks::default() };
            for mut blocks in [records, Blocks::new(bytes.clone().into())] {
                while let Ok(true) = blocks.advance() {
                    let len = blocks.key().len() + blocks.value().map_or(0, <[u8]>::len);
                    prop_assert!(len < bytes.len());
                }
            }
        }
    }
}
