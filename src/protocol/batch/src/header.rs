//! The 61-byte header of a batch of format v2. A parsed header has valid ranges for offsets,
//! lengths and sequences.

use milena_types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, Sequence, Timestamp};

use crate::{BatchError, Compression};

/// The size of base offset and length, which the length field does not count.
pub const PREFIX: usize = 12;
/// The size of a header. The records follow, compressed or not.
pub const HEADER_LEN: usize = 61;
/// The magic byte of format v2.
pub const MAGIC: i8 = 2;

/// The position of the magic byte in every format.
pub(crate) const MAGIC_AT: usize = 16;
/// The position of the CRC.
pub(crate) const CRC_AT: usize = 17;
/// The start of the bytes that the CRC covers. Base offset, length, leader epoch, magic and the CRC
/// itself are before it, so assigning offsets does not change the CRC.
pub(crate) const CRC_COVERS_FROM: usize = 21;
/// The smallest length field: a batch without records.
const LENGTH_MIN: i32 = (HEADER_LEN - PREFIX) as i32;

const _: () = assert!(CRC_COVERS_FROM == CRC_AT + 4 && LENGTH_MIN == 49);

/// The origin of a batch's timestamps.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub enum TimestampType {
    /// The producer.
    #[default]
    CreateTime,
    /// The leader, when it appends the batch: every record has the batch's `max_timestamp`.
    LogAppendTime,
}

/// The flags of a batch.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct Attributes(pub i16);

impl Attributes {
    const COMPRESSION: i16 = 0x07;
    const LOG_APPEND_TIME: i16 = 0x08;
    const TRANSACTIONAL: i16 = 0x10;
    const CONTROL: i16 = 0x20;
    const DELETE_HORIZON: i16 = 0x40;
    const KNOWN: i16 = 0x7F;

    /// Without unknown bits. Kafka drops them when it writes attributes.
    #[must_use]
    pub fn known(self) -> Attributes {
        Attributes(self.0 & Self::KNOWN)
    }

    /// The codec. Fails for unknown ids.
    pub fn compression(self) -> Result<Compression, BatchError> {
        let id = (self.0 & Self::COMPRESSION) as u8;
        Compression::from_id(id).ok_or(BatchError::UnknownCompression(id))
    }

    /// Whether the batch belongs to a transaction.
    pub fn is_transactional(self) -> bool {
        self.0 & Self::TRANSACTIONAL != 0
    }

    /// Whether this is a control batch, which consumers do not see.
    pub fn is_control(self) -> bool {
        self.0 & Self::CONTROL != 0
    }

    /// Whether `base_timestamp` is the delete horizon (KIP-534).
    pub fn has_delete_horizon(self) -> bool {
        self.0 & Self::DELETE_HORIZON != 0
    }

    /// The timestamp type.
    pub fn timestamp_type(self) -> TimestampType {
        if self.0 & Self::LOG_APPEND_TIME != 0 {
            TimestampType::LogAppendTime
        } else {
            TimestampType::CreateTime
        }
    }

    /// Sets or clears the delete horizon flag.
    #[must_use]
    pub fn with_delete_horizon(self, on: bool) -> Attributes {
        self.with(Self::DELETE_HORIZON, on)
    }

    /// Changes the codec.
    #[must_use]
    pub fn with_compression(self, compression: Compression) -> Attributes {
        Attributes(self.0 & !Self::COMPRESSION | i16::from(compression.id()))
    }

    /// Changes the timestamp type.
    #[must_use]
    pub fn with_timestamp_type(self, kind: TimestampType) -> Attributes {
        self.with(Self::LOG_APPEND_TIME, kind == TimestampType::LogAppendTime)
    }

    /// Sets or clears the transactional flag.
    #[must_use]
    pub fn with_transactional(self, on: bool) -> Attributes {
        self.with(Self::TRANSACTIONAL, on)
    }

    /// Sets or clears the control flag.
    #[must_use]
    pub fn with_control(self, on: bool) -> Attributes {
        self.with(Self::CONTROL, on)
    }

    fn with(self, bit: i16, on: bool) -> Attributes {
        Attributes(if on { self.0 | bit } else { self.0 & !bit })
    }
}

/// The header of a batch of format v2.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct BatchHeader {
    /// The offset of the first record. Producers send 0, and the leader assigns it.
    pub base_offset: Offset,
    /// The number of bytes after this field.
    pub batch_length: i32,
    /// The epoch of the leader that appended the batch.
    pub partition_leader_epoch: LeaderEpoch,
    /// Always [`MAGIC`].
    pub magic: i8,
    /// The CRC-32C of everything from `attributes` on.
    pub crc: u32,
    /// The flags.
    pub attributes: Attributes,
    /// The offset of the last record minus `base_offset`. Compaction does not change it, even if it
    /// removes that record.
    pub last_offset_delta: i32,
    /// The base of the timestamp deltas.
    pub base_timestamp: Timestamp,
    /// The largest timestamp, or the append time.
    pub max_timestamp: Timestamp,
    /// The producer id.
    pub producer_id: ProducerId,
    /// The producer epoch.
    pub producer_epoch: ProducerEpoch,
    /// The sequence of the first record.
    pub base_sequence: Sequence,
    /// The number of records.
    pub records_count: i32,
}

impl BatchHeader {
    /// Parses the header at the start of `bytes`.
    pub fn parse(bytes: &[u8]) -> Result<BatchHeader, BatchError> {
        let Some(head) = bytes.first_chunk::<HEADER_LEN>() else {
            return Err(BatchError::Truncated {
                have: bytes.len(),
                need: HEADER_LEN,
            });
        };

        check_length_and_magic(head)?;
        let header = BatchHeader::fields(head);

        let base = header.base_offset.get();
        let delta = header.last_offset_delta;
        let next_offset = base.checked_add(i64::from(delta) + 1);
        if base < 0 || delta < 0 || next_offset.is_none() {
            return Err(BatchError::OffsetRange { base, delta });
        }

        Ok(header)
    }

    /// Decodes the fields without any check.
    pub(crate) fn fields(head: &[u8; HEADER_LEN]) -> BatchHeader {
        BatchHeader {
            base_offset: Offset(i64::from_be_bytes(field(head, 0))),
            batch_length: i32::from_be_bytes(field(head, 8)),
            partition_leader_epoch: LeaderEpoch(i32::from_be_bytes(field(head, 12))),
            magic: i8::from_be_bytes(field(head, 16)),
            crc: u32::from_be_bytes(field(head, CRC_AT)),
            attributes: Attributes(i16::from_be_bytes(field(head, 21))),
            last_offset_delta: i32::from_be_bytes(field(head, 23)),
            base_timestamp: Timestamp(i64::from_be_bytes(field(head, 27))),
            max_timestamp: Timestamp(i64::from_be_bytes(field(head, 35))),
            producer_id: ProducerId(i64::from_be_bytes(field(head, 43))),
            producer_epoch: ProducerEpoch(i16::from_be_bytes(field(head, 51))),
            base_sequence: Sequence(i32::from_be_bytes(field(head, 53))),
            records_count: i32::from_be_bytes(field(head, 57)),
        }
    }

    /// Encodes the header.
    pub fn encode(&self) -> [u8; HEADER_LEN] {
        let mut head = [0; HEADER_LEN];
        head[0..8].copy_from_slice(&self.base_offset.get().to_be_bytes());
        head[8..12].copy_from_slice(&self.batch_length.to_be_bytes());
        head[12..16].copy_from_slice(&self.partition_leader_epoch.get().to_be_bytes());
        head[16..17].copy_from_slice(&self.magic.to_be_bytes());
        head[CRC_AT..21].copy_from_slice(&self.crc.to_be_bytes());
        head[21..23].copy_from_slice(&self.attributes.0.to_be_bytes());
        head[23..27].copy_from_slice(&self.last_offset_delta.to_be_bytes());
        head[27..35].copy_from_slice(&self.base_timestamp.get().to_be_bytes());
        head[35..43].copy_from_slice(&self.max_timestamp.get().to_be_bytes());
        head[43..51].copy_from_slice(&self.producer_id.get().to_be_bytes());
        head[51..53].copy_from_slice(&self.producer_epoch.get().to_be_bytes());
        head[53..57].copy_from_slice(&self.base_sequence.get().to_be_bytes());
        head[57..61].copy_from_slice(&self.records_count.to_be_bytes());
        head
    }

    /// The size of the whole batch.
    pub fn total_len(&self) -> usize {
        PREFIX + usize::try_from(self.batch_length).expect("a parsed length is positive")
    }

    /// The time after which the batch's tombstones or markers may be removed (KIP-534). Compaction
    /// sets it.
    pub fn delete_horizon(&self) -> Option<Timestamp> {
        self.attributes
            .has_delete_horizon()
            .then_some(self.base_timestamp)
    }

    /// Whether a leader has given the batch its epoch. Messages of formats v0 and v1 have none, and
    /// neither have the batches into which compaction converts them. Both can follow batches with
    /// an epoch, if the topic once went back to an old format.
    pub fn has_leader_epoch(&self) -> bool {
        self.partition_leader_epoch != LeaderEpoch::UNKNOWN
    }

    /// The offset of the last record.
    pub fn last_offset(&self) -> Offset {
        self.base_offset.plus(i64::from(self.last_offset_delta))
    }

    /// The offset after the batch.
    pub fn next_offset(&self) -> Offset {
        self.last_offset().next()
    }

    /// The sequence of the last record, or `NONE` if the batch has no sequences.
    pub fn last_sequence(&self) -> Sequence {
        if self.base_sequence.get() < 0 {
            return Sequence::NONE;
        }
        self.base_sequence.plus(self.last_offset_delta)
    }
}

/// Checks length and magic first, in the same order as Kafka.
fn check_length_and_magic(head: &[u8; HEADER_LEN]) -> Result<(), BatchError> {
    let length = i32::from_be_bytes(field(head, 8));
    let magic = i8::from_be_bytes(field(head, 16));
    match magic {
        MAGIC if length < LENGTH_MIN => Err(BatchError::Length(length)),
        MAGIC => Ok(()),
        0 | 1 => Err(BatchError::OldMagic(magic)),
        _ => Err(BatchError::UnknownMagic(magic)),
    }
}

/// Copies `N` bytes of `head`, starting at `from`.
fn field<const N: usize>(head: &[u8; HEADER_LEN], from: usize) -> [u8; N] {
    head[from..from + N]
        .try_into()
        .expect("the field lies inside the header")
}

#[cfg(test)]
mod tests {
    use super::*;

    pub(crate) fn sample() -> BatchHeader {
        BatchHeader {
            base_offset: Offset(42),
            batch_length: 100,
            partition_leader_epoch: LeaderEpoch(3),
            magic: MAGIC,
            crc: 0xdead_beef,
            attributes: Attributes(0x14),
            last_offset_delta: 9,
            base_timestamp: Timestamp(1_000),
            max_timestamp: Timestamp(2_000),
            producer_id: ProducerId(7),
            producer_epoch: ProducerEpoch(1),
            base_sequence: Sequence(i32::MAX - 3),
            records_count: 10,
        }
    }

    #[test]
    fn a_header_round_trips() {
        let header = sample();
        assert_eq!(BatchHeader::parse(&header.encode()), Ok(header));
        assert_eq!(header.total_len(), 112);
        assert_eq!(header.last_offset(), Offset(51));
        assert_eq!(header.next_offset(), Offset(52));
        assert_eq!(header.last_sequence(), Sequence(5));
        assert_eq!(header.attributes.compression(), Ok(Compression::Zstd));
        assert!(header.attributes.is_transactional());
        assert!(!header.attributes.is_control());
    }

    #[test]
    fn invalid_ranges_are_rejected() {
        let refused = |change: fn(&mut BatchHeader)| {
            let mut header = sample();
            change(&mut header);
            BatchHeader::parse(&header.encode()).unwrap_err()
        };
        assert_eq!(refused(|h| h.batch_length = 48), BatchError::Length(48));
        assert_eq!(refused(|h| h.batch_length = -1), BatchError::Length(-1));
        assert_eq!(refused(|h| h.magic = 1), BatchError::OldMagic(1));
        assert_eq!(refused(|h| h.magic = 3), BatchError::UnknownMagic(3));
        assert_eq!(refused(|h| h.magic = -1), BatchError::UnknownMagic(-1));

        for (base, delta) in [(-1, 0), (0, -1), (i64::MAX, 0), (i64::MAX - 9, 9)] {
            let header = BatchHeader {
                base_offset: Offset(base),
                last_offset_delta: delta,
                ..sample()
            };
            assert_eq!(
                BatchHeader::parse(&header.encode()),
                Err(BatchError::OffsetRange { base, delta }),
                "{base} {delta}"
            );
        }

        assert_eq!(
            BatchHeader::parse(&sample().encode()[..60]),
            Err(BatchError::Truncated { have: 60, need: 61 })
        );
    }

    #[test]
    fn flags_are_independent() {
        let flags = Attributes(0)
            .with_compression(Compression::Lz4)
            .with_transactional(true)
            .with_timestamp_type(TimestampType::LogAppendTime);
        assert_eq!(flags.0, 0x1b);
        assert_eq!(flags.with_timestamp_type(TimestampType::CreateTime).0, 0x13);
        assert_eq!(
            Attributes(0x07).compression(),
            Err(BatchError::UnknownCompression(7))
        );
        assert!(Attributes(0x40).has_delete_horizon());
    }
}
