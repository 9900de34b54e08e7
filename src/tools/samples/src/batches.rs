//! Builds batches with contents that the builder never writes.

use bytes::Bytes;
use milena_batch::*;
use milena_types::*;

/// The current time in all tests.
pub const NOW: Timestamp = Timestamp(1_700_000_000_000);

/// Where the bytes that the CRC covers begin in a batch: at its attributes.
const CRC_START: usize = 21;

/// A batch with this payload. `change` modifies its header before the CRC is computed.
pub fn batch_of(payload: &[u8], count: i32, change: impl FnOnce(&mut BatchHeader)) -> Bytes {
    let mut header = BatchHeader {
        base_offset: Offset(0),
        batch_length: (HEADER_LEN - PREFIX + payload.len()) as i32,
        partition_leader_epoch: LeaderEpoch(-1),
        magic: MAGIC,
        crc: 0,
        attributes: Attributes(0),
        last_offset_delta: count - 1,
        base_timestamp: NOW,
        max_timestamp: NOW,
        producer_id: ProducerId::NONE,
        producer_epoch: ProducerEpoch::NONE,
        base_sequence: Sequence::NONE,
        records_count: count,
    };
    change(&mut header);

    header.crc = crc32c(&[&header.encode()[CRC_START..], payload].concat());
    [&header.encode()[..], payload].concat().into()
}
