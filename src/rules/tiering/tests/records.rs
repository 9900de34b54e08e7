//! The format of `__remote_log_metadata`. The expected values come from Kafka 4.3.1's
//! `RemoteLogMetadataTopicPartitioner` and `RemoteLogMetadataSerde`.

use bytes::Bytes;
use milena_tiering::{Change, Record, RemoteSegment, SegmentState, Source, metadata_partition};
use milena_types::{Offset, PartitionIndex, Timestamp, TopicIdPartition, TopicName, Uuid};
use proptest::prelude::*;

use crate::support::{change, in_epochs, segment, unfinished};

const FROM_KAFKA: &str = "010000076f7264657273f674f7c90d9f4b4aa05f56fbbcb93e1300000003000000000000\
    000000000000000000000100000000000000000a00000000000000130000000100000000000001f400000000000002\
    580200000002000000000000000a0000000064000000";

fn from_kafka() -> Vec<u8> {
    let byte_at = |at| u8::from_str_radix(&FROM_KAFKA[at..at + 2], 16).unwrap();
    (0..FROM_KAFKA.len()).step_by(2).map(byte_at).collect()
}

#[test]
fn partitions_get_the_metadata_partition_that_kafka_gives_them() {
    let topic_id = segment(1, 0..1).id.topic_id;
    let found = [0, 1, 2, 3, 4, 5].map(|index| {
        let partition = PartitionIndex(index);
        metadata_partition(
            TopicIdPartition {
                topic_id,
                partition,
            },
            50,
        )
        .get()
    });
    assert_eq!(found, [43, 38, 49, 0, 32, 41]);
}

#[test]
fn a_record_of_kafka_is_read_and_ours_differs_only_in_its_tags() {
    let expected = Record::Segment(RemoteSegment {
        size: 100,
        max_timestamp: Timestamp(500),
        metadata_offset: Offset::ZERO,
        ..unfinished(in_epochs(segment(1, 10..20), &[(2, 10)]))
    });

    let bytes = from_kafka();
    assert_eq!(Record::decode(bytes.clone().into()).unwrap(), expected);
    assert!(expected.encode().starts_with(&bytes[..bytes.len() - 1]));
}

#[test]
fn the_tagged_fields_are_read_back() {
    let restored = Record::Segment(RemoteSegment {
        source: Some(Source {
            topic: TopicName::new("old-orders").unwrap(),
            topic_id: Uuid::ONE,
        }),
        store: Some(Uuid([7; 16])),
        ..segment(1, 0..10)
    });
    let abandoned = Record::Change(Change {
        only_if_unfinished: true,
        ..change(1, SegmentState::DeleteStarted)
    });

    for record in [restored, abandoned] {
        assert_eq!(Record::decode(record.encode()).unwrap(), record);
    }
}

proptest! {
    #[test]
    fn any_bytes_are_refused_or_give_a_segment_with_records(
        noise: Vec<u8>,
        changes: Vec<(prop::sample::Index, u8)>,
    ) {
        let mut changed = from_kafka();
        for (at, byte) in changes.into_iter().take(3) {
            *at.get_mut(&mut changed) = byte;
        }

        for bytes in [noise, changed] {
            if let Ok(Record::Segment(segment)) = Record::decode(Bytes::from(bytes)) {
                prop_assert!(Offset::ZERO <= segment.start && segment.start < segment.end);
            }
        }
    }
}
