//! A record batch as a slice of its request frame or file. It is copied only by [`Batch::stamped`],
//! which must change bytes that the CRC covers.

use bytes::{Bytes, BytesMut};
use milena_probe::always;
use milena_types::{LeaderEpoch, Offset, Timestamp};

use crate::crc::{crc32c, crc32c_of_two};
use crate::header::CRC_COVERS_FROM;
use crate::{BatchError, BatchHeader, HEADER_LEN, PREFIX, TimestampType};

/// The bytes that `placed_at` replaces: base offset, length and leader epoch. The CRC does not
/// cover them.
const PLACE_LEN: usize = 16;

/// A complete batch of format v2. `header` is parsed from the start of `bytes`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Batch {
    /// The parsed header.
    pub header: BatchHeader,
    /// The whole batch including the header, exactly `header.total_len()` bytes.
    pub bytes: Bytes,
}

impl Batch {
    /// Splits the first batch off `bytes`. Returns `None` and leaves `bytes` unchanged if they end
    /// before the batch does. Does not check the CRC.
    pub fn split_first(bytes: &mut Bytes) -> Result<Option<Batch>, BatchError> {
        if bytes.len() < HEADER_LEN {
            return Ok(None);
        }

        let header = BatchHeader::parse(bytes)?;
        if bytes.len() < header.total_len() {
            return Ok(None);
        }

        let batch = Batch {
            header,
            bytes: bytes.split_to(header.total_len()),
        };
        always!(batch.bytes.len() >= HEADER_LEN);
        Ok(Some(batch))
    }

    /// Parses `bytes`, which must be exactly one batch. Does not check the CRC.
    pub fn parse(mut bytes: Bytes) -> Result<Batch, BatchError> {
        let have = bytes.len();
        match Batch::split_first(&mut bytes)? {
            Some(batch) if bytes.is_empty() => Ok(batch),
            Some(batch) => Err(BatchError::Truncated {
                have,
                need: batch.header.total_len(),
            }),
            None => Err(BatchError::Truncated {
                have,
                need: need_of(&bytes),
            }),
        }
    }

    /// Checks the CRC.
    pub fn check_crc(&self) -> Result<(), BatchError> {
        let computed = crc32c(&self.bytes[CRC_COVERS_FROM..]);
        if computed == self.header.crc {
            Ok(())
        } else {
            Err(BatchError::Crc {
                stored: self.header.crc,
                computed,
            })
        }
    }

    /// The bytes after the header, compressed or not.
    pub fn payload(&self) -> Bytes {
        self.bytes.slice(HEADER_LEN..)
    }

    /// The batch as a leader of `epoch` appends it at `base`: new first 16 bytes, and the rest by
    /// reference. The CRC stays valid.
    pub fn placed_at(&self, base: Offset, epoch: LeaderEpoch) -> [Bytes; 2] {
        always!(base >= Offset::ZERO, "{base:?}");

        let mut place = [0; PLACE_LEN];
        place[..8].copy_from_slice(&base.get().to_be_bytes());
        place[8..PREFIX].copy_from_slice(&self.header.batch_length.to_be_bytes());
        place[PREFIX..].copy_from_slice(&epoch.get().to_be_bytes());

        [
            Bytes::copy_from_slice(&place),
            self.bytes.slice(PLACE_LEN..),
        ]
    }

    /// The batch with timestamp type `kind` and maximum timestamp `max`. If this changes the
    /// header, the batch is copied once with a new CRC.
    #[must_use]
    pub fn stamped(self, kind: TimestampType, max: Timestamp) -> Batch {
        let unchanged =
            self.header.attributes.timestamp_type() == kind && self.header.max_timestamp == max;
        if unchanged {
            return self;
        }

        let mut header = self.header;
        header.attributes = header.attributes.known().with_timestamp_type(kind);
        header.max_timestamp = max;
        Batch::sealed(header, &self.bytes[HEADER_LEN..])
    }

    /// Builds a batch from `header` and a copy of `payload`, and sets length and CRC. The length
    /// must fit in 31 bits.
    pub(crate) fn sealed(mut header: BatchHeader, payload: &[u8]) -> Batch {
        let length = HEADER_LEN - PREFIX + payload.len();
        header.batch_length = i32::try_from(length).expect("a batch's length fits in 31 bits");
        header.crc = crc32c_of_two(&header.encode()[CRC_COVERS_FROM..], payload);

        let mut bytes = BytesMut::with_capacity(HEADER_LEN + payload.len());
        bytes.extend_from_slice(&header.encode());
        bytes.extend_from_slice(payload);
        always!(bytes.len() == header.total_len());
        Batch {
            header,
            bytes: bytes.freeze(),
        }
    }
}

/// How many bytes the first batch in `bytes` needs, as far as its header tells.
fn need_of(bytes: &[u8]) -> usize {
    BatchHeader::parse(bytes).map_or(HEADER_LEN, |header| header.total_len())
}
