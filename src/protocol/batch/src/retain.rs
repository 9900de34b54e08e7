//! The remains of a batch after compaction. Offsets, producer fields, leader epoch, codec and flags
//! are kept. The batch also keeps its last offset, because a producer's last sequence is computed
//! from it (KAFKA-5032). Remaining records never change.

use milena_probe::{always, reachable};
use milena_types::Timestamp;

use crate::compression::Codecs;
use crate::{Batch, BatchHeader, Compression, Limits, Record, TimestampType, builder};

impl Batch {
    /// The batch with only the records `kept`, in order and at least one. If the batch has no
    /// delete horizon, it gets `horizon` (KIP-534). The result may be larger than the batch if it
    /// compresses worse.
    ///
    /// Timestamps are encoded relative to the first remaining record or the horizon, and larger
    /// differences take more bytes. If the records would exceed `limits`, the old base timestamp is
    /// kept and the batch gets no horizon, so its tombstones stay. Keeping the whole batch instead
    /// would be wrong: an old value would reappear once the tombstone that follows it is removed.
    #[must_use]
    pub fn retaining(
        &self,
        kept: &[Record],
        horizon: Option<Timestamp>,
        limits: &Limits,
        codecs: &mut Codecs,
    ) -> Batch {
        always!(!kept.is_empty(), "use `emptied` if no record is kept");

        let mut horizon = self.header.delete_horizon().or(horizon);
        let mut base_timestamp = horizon.unwrap_or(kept[0].timestamp);
        let mut records = self.encode(kept, base_timestamp);
        if records.len() > limits.max_decompressed_bytes {
            reachable!("batch: a compacted batch would have exceeded the decompression limit");
            horizon = self.header.delete_horizon();
            base_timestamp = match self.header.attributes.timestamp_type() {
                // all timestamps are equal
                TimestampType::LogAppendTime => horizon.unwrap_or(kept[0].timestamp),
                TimestampType::CreateTime => self.header.base_timestamp,
            };
            records = self.encode(kept, base_timestamp);
        }

        let attributes = self.header.attributes;
        let codec = attributes.compression().unwrap_or(Compression::None);
        let mut payload = Vec::new();
        codecs.compress(codec, &records, &mut payload);

        let newest = kept
            .iter()
            .map(|record| record.timestamp)
            .max()
            .expect("at least one record");
        let max_timestamp = match attributes.timestamp_type() {
            TimestampType::LogAppendTime => self.header.max_timestamp,
            TimestampType::CreateTime => newest,
        };

        let header = BatchHeader {
            attributes: attributes.with_delete_horizon(horizon.is_some()),
            base_timestamp,
            max_timestamp,
            records_count: i32::try_from(kept.len()).expect("the number of records does not grow"),
            ..self.header
        };
        Batch::sealed(header, &payload)
    }

    /// Encodes `kept` with timestamps relative to `base_timestamp`.
    fn encode(&self, kept: &[Record], base_timestamp: Timestamp) -> Vec<u8> {
        let mut records = Vec::with_capacity(self.bytes.len());
        let mut previous_delta = None;
        for record in kept {
            let delta = record.offset.since(self.header.base_offset);
            always!((0..=i64::from(self.header.last_offset_delta)).contains(&delta));
            always!(
                previous_delta.is_none_or(|previous| previous < delta),
                "records stay in order"
            );
            previous_delta = Some(delta);

            let timestamp_delta = record.timestamp.get().wrapping_sub(base_timestamp.get());
            builder::put_record(&mut records, timestamp_delta, delta as i32, record);
        }

        records
    }

    /// The batch without records. It preserves a producer's last sequence, or the end of a segment.
    #[must_use]
    pub fn emptied(&self) -> Batch {
        let attributes = self
            .header
            .attributes
            .with_compression(Compression::None)
            .with_delete_horizon(false);
        let header = BatchHeader {
            attributes,
            base_timestamp: Timestamp::NONE,
            records_count: 0,
            ..self.header
        };
        Batch::sealed(header, &[])
    }
}

#[cfg(test)]
mod tests {
    use milena_types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, Sequence};

    use bytes::Bytes;

    use super::*;
    use crate::{BatchBuilder, HEADER_LEN, Header, Limits};

    fn batch(compression: Compression, kind: TimestampType) -> Batch {
        let mut builder = BatchBuilder::new(compression)
            .producer(ProducerId(9), ProducerEpoch(1), Sequence(5))
            .leader_epoch(LeaderEpoch(4))
            .timestamp_type(kind);
        let header = Header {
            key: Bytes::from_static(b"h"),
            value: None,
        };

        for n in 0..5_u8 {
            let value = (n != 3).then_some([n; 40]);
            let value = value.as_ref().map(|value| &value[..]);
            builder.append(
                Timestamp(1000 - i64::from(n)),
                Some(&[n]),
                value,
                std::slice::from_ref(&header),
            );
        }

        Batch::parse(builder.build(Offset(70))).unwrap()
    }

    fn records(batch: &Batch) -> Vec<Record> {
        batch.check_crc().unwrap();
        batch
            .records(&Limits::default())
            .unwrap()
            .collect::<Result<_, _>>()
            .unwrap()
    }

    #[test]
    fn remaining_records_are_unchanged_in_every_codec() {
        for compression in Compression::ALL {
            for kind in [TimestampType::CreateTime, TimestampType::LogAppendTime] {
                for horizon in [None, Some(Timestamp(777))] {
                    let batch = batch(compression, kind);
                    let all = records(&batch);
                    let kept = [all[1].clone(), all[3].clone()];
                    let left =
                        batch.retaining(&kept, horizon, &Limits::default(), &mut Codecs::new());
                    assert_eq!(records(&left), kept);

                    let same = BatchHeader {
                        batch_length: left.header.batch_length,
                        crc: left.header.crc,
                        attributes: batch
                            .header
                            .attributes
                            .with_delete_horizon(horizon.is_some()),
                        base_timestamp: horizon.unwrap_or(kept[0].timestamp),
                        max_timestamp: kept[0].timestamp,
                        records_count: 2,
                        ..batch.header
                    };
                    assert_eq!(left.header, same);
                    assert_eq!(left.header.last_sequence(), Sequence(9));
                }
            }
        }
    }

    #[test]
    fn a_delete_horizon_is_set_once() {
        let batch = batch(Compression::None, TimestampType::CreateTime);
        let all = records(&batch);
        let once = batch.retaining(
            &all,
            Some(Timestamp(5000)),
            &Limits::default(),
            &mut Codecs::new(),
        );
        let twice = once.retaining(
            &records(&once),
            Some(Timestamp(9000)),
            &Limits::default(),
            &mut Codecs::new(),
        );
        assert_eq!(
            (once.header.delete_horizon(), &twice),
            (Some(Timestamp(5000)), &once)
        );
        assert_eq!(records(&once), all);
        assert_eq!(batch.header.delete_horizon(), None);
    }

    #[test]
    fn a_compacted_batch_never_exceeds_the_decompression_limit() {
        for compression in Compression::ALL {
            for kind in [TimestampType::CreateTime, TimestampType::LogAppendTime] {
                let mut builder = BatchBuilder::new(compression).timestamp_type(kind);

                // deltas from the first timestamp are small, from the second or a horizon large
                for at in [0, 1 << 60, 1, 2, 3, 4] {
                    builder.append(Timestamp(at), Some(b"k"), None, &[]);
                }

                let batch = Batch::parse(builder.build(Offset(70))).unwrap();
                let payload = |batch: &Batch, limits: &Limits| {
                    let codec = batch.header.attributes.compression().unwrap();
                    crate::decompress(codec, batch.payload(), limits).map(|records| records.len())
                };
                let before = payload(&batch, &Limits::default()).unwrap();
                let limits = Limits {
                    max_decompressed_bytes: before,
                };
                let all = records(&batch);

                for horizon in [None, Some(Timestamp(1 << 50))] {
                    let roomy =
                        batch.retaining(&all[1..], horizon, &Limits::default(), &mut Codecs::new());
                    let grows = kind == TimestampType::CreateTime || horizon.is_some();
                    assert_eq!(payload(&roomy, &Limits::default()).unwrap() > before, grows);
                    assert_eq!(roomy.header.delete_horizon(), horizon);

                    let left = batch.retaining(&all[1..], horizon, &limits, &mut Codecs::new());
                    assert!(payload(&left, &limits).unwrap() < before);
                    assert_eq!(records(&left), all[1..]);
                    assert_eq!(left.header.delete_horizon(), None);
                }
            }
        }
    }

    #[test]
    fn an_emptied_batch_keeps_its_last_offset_and_sequence() {
        let batch = batch(Compression::Zstd, TimestampType::CreateTime);
        let empty = batch.emptied();
        assert_eq!(
            (empty.bytes.len(), records(&empty)),
            (HEADER_LEN, Vec::new())
        );
        assert_eq!(empty.header.next_offset(), batch.header.next_offset());
        assert_eq!(empty.header.last_sequence(), batch.header.last_sequence());
        assert_eq!(empty.header.max_timestamp, batch.header.max_timestamp);
        assert_eq!(empty.emptied(), empty);
    }
}
