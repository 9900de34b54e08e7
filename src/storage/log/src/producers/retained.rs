//! The format of a `.batches` file, which supplements a `.snapshot`. Kafka's snapshot format has
//! only the last batch of each producer, but a client may have five in flight. Without the others,
//! a retry after a restart would be rejected as out of order, and the client would start a new
//! epoch and append twice. The file contains the checksum of its snapshot. If it is missing or
//! broken, the behaviour is Kafka's. Pure.

use std::collections::VecDeque;
use std::ops::Range;

use bytes::{Buf, BufMut, Bytes};
use milena_batch::crc32c;
use milena_types::{Offset, ProducerEpoch, ProducerId, Sequence, Timestamp};

use super::{BATCHES_RETAINED, BatchMetadata, Producers};

/// The only version.
const VERSION: i16 = 0;
/// The size of the version, the CRC of the rest, and the CRC of the snapshot.
const HEAD: usize = 10;
/// Where the CRC of the rest is.
const CRC: Range<usize> = 2..6;
/// The size of a producer's header, and of a batch.
const PRODUCER: usize = 11;
const BATCH: usize = 40;

impl Producers {
    /// The content of the file for `snapshot`; `None` if the snapshot is sufficient.
    pub fn encode_retained(&self, snapshot: &[u8]) -> Option<Bytes> {
        let mut bytes = Vec::new();
        bytes.put_i16(VERSION);
        bytes.put_u32(0);
        bytes.put_u32(crc32c(snapshot));

        for (id, entry) in self.entries() {
            let batches: Vec<&BatchMetadata> = entry.batches().collect();

            // The snapshot has only the last batch.
            if batches.len() < 2 {
                continue;
            }

            bytes.put_i64(id.get());
            bytes.put_i16(entry.epoch().get());
            bytes.put_u8(batches.len() as u8);

            for batch in batches {
                bytes.put_i32(batch.first_sequence.get());
                bytes.put_i32(batch.last_sequence.get());
                bytes.put_i64(batch.first_offset.get());
                bytes.put_i64(batch.last_offset.get());
                bytes.put_i64(batch.max_timestamp.get());
                // Earlier releases answer a retry with this field.
                bytes.put_i64(batch.max_timestamp.get());
            }
        }

        if bytes.len() == HEAD {
            return None;
        }

        let crc = crc32c(&bytes[CRC.end..]);
        bytes[CRC].copy_from_slice(&crc.to_be_bytes());
        Some(bytes.into())
    }

    /// Adds the content of the file to the producers that were read from `snapshot`. If the file
    /// cannot be used, returns the reason.
    pub fn decode_retained(&mut self, snapshot: &[u8], bytes: &Bytes) -> Result<(), &'static str> {
        let mut rest = bytes.clone();
        if rest.len() < HEAD || rest.get_i16() != VERSION {
            return Err("its version is not supported");
        }
        if rest.get_u32() != crc32c(&rest) {
            return Err("its checksum is wrong");
        }
        if rest.get_u32() != crc32c(snapshot) {
            return Err("it belongs to another snapshot");
        }

        while rest.len() >= PRODUCER {
            let id = ProducerId(rest.get_i64());
            let epoch = ProducerEpoch(rest.get_i16());
            let count = rest.get_u8() as usize;
            if count > BATCHES_RETAINED || rest.len() < count * BATCH {
                return Err("it is truncated");
            }

            let batches: VecDeque<BatchMetadata> =
                (0..count).map(|_| decode_batch(&mut rest)).collect();
            if let Some(entry) = self.entries.get_mut(&id)
                && entry.epoch() == epoch
            {
                entry.remember(batches);
            }
        }

        if rest.is_empty() {
            Ok(())
        } else {
            Err("it is truncated")
        }
    }

    /// Adds the older batches that `replayed`, the producers at the same offset, still know. Returns
    /// whether there were any.
    pub(crate) fn add_older_batches(&mut self, replayed: &Producers) -> bool {
        let mut has_added = false;
        for (id, other) in replayed.entries() {
            if let Some(entry) = self.entries.get_mut(&id)
                && entry.epoch() == other.epoch()
            {
                has_added |= entry.remember(other.batches().copied().collect());
            }
        }

        has_added
    }
}

fn decode_batch(rest: &mut Bytes) -> BatchMetadata {
    let mut rest = rest.split_to(BATCH);
    BatchMetadata {
        first_sequence: Sequence(rest.get_i32()),
        last_sequence: Sequence(rest.get_i32()),
        first_offset: Offset(rest.get_i64()),
        last_offset: Offset(rest.get_i64()),
        max_timestamp: Timestamp(rest.get_i64()),
    }
}
