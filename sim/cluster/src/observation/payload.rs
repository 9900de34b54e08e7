//! The value of a record: its producer, its number and partition, filler bytes, and a checksum, so
//! that every value is unique and cannot be confused.

use std::fmt;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use milena_world::digest;

use crate::plan::PlanPartition;

const MAGIC: u32 = 0x6d69_6c65;
const HEADER: usize = 4 + 2 + 8 + 2 + 2;
const CHECKSUM: usize = 8;

/// A record, identified by its producer and a number that rises in the order of sending.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct RecordId {
    /// The producer's number in the plan.
    pub producer: u16,
    /// The record's number.
    pub number: u64,
}

impl fmt::Display for RecordId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "p{}#{}", self.producer, self.number)
    }
}

/// A value.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Payload {
    /// The record.
    pub record: RecordId,
    /// The partition that it was sent to.
    pub tp: PlanPartition,
}

impl Payload {
    /// The value with this many bytes of filler.
    pub fn encode(&self, filler: usize) -> Bytes {
        let mut value = BytesMut::with_capacity(HEADER + filler + CHECKSUM);
        value.put_u32(MAGIC);
        value.put_u16(self.record.producer);
        value.put_u64(self.record.number);
        value.put_u16(self.tp.topic);
        value.put_u16(self.tp.partition);

        // the filler can be compressed and differs between records
        for index in 0..filler {
            let letter = (self.record.number as usize + index / 7) % 26;
            value.put_u8(b'a' + letter as u8);
        }

        value.put_u64(digest(&value));
        value.freeze()
    }

    /// Decodes a value. An error says why no producer of a plan sent it.
    pub fn decode(value: &[u8]) -> Result<Payload, String> {
        if value.len() < HEADER + CHECKSUM {
            return Err(format!("a value of {} bytes", value.len()));
        }

        let (content, mut checksum) = value.split_at(value.len() - CHECKSUM);
        if checksum.get_u64() != digest(content) {
            return Err(format!(
                "a value of {} bytes whose checksum does not match",
                value.len()
            ));
        }

        let mut rest = content;
        if rest.get_u32() != MAGIC {
            return Err("a value with another format".to_owned());
        }

        let record = RecordId {
            producer: rest.get_u16(),
            number: rest.get_u64(),
        };
        let tp = PlanPartition {
            topic: rest.get_u16(),
            partition: rest.get_u16(),
        };
        Ok(Payload { record, tp })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_unchanged_values_are_decoded() {
        let payload = Payload {
            record: RecordId {
                producer: 3,
                number: 77,
            },
            tp: PlanPartition {
                topic: 1,
                partition: 2,
            },
        };

        for filler in [0, 1, 500] {
            let value = payload.encode(filler);
            assert_eq!(Payload::decode(&value), Ok(payload));

            for at in 0..value.len() {
                let mut bent = value.to_vec();
                bent[at] ^= 4;
                assert!(Payload::decode(&bent).is_err(), "byte {at}");
            }
            assert!(Payload::decode(&value[1..]).is_err());
        }

        assert!(Payload::decode(b"").is_err());
    }
}
