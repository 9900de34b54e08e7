//! Segments and replicas for the tests. Each record has one byte, and its offset as its timestamp.

use std::ops::Range;

use milena_tiering::{
    Catalogue, Change, History, LocalSegment, Record, RemoteSegment, Replica, SegmentId,
    SegmentState,
};
use milena_types::{LeaderEpoch, NodeId, Offset, PartitionIndex, Timestamp, TopicName, Uuid};

/// The offset of the metadata log at which all segments were copied.
pub const METADATA_OFFSET: Offset = Offset(100);

pub fn epochs(entries: &[(i32, i64)]) -> Vec<(LeaderEpoch, Offset)> {
    let entries = entries.iter();
    entries
        .map(|&(epoch, start)| (LeaderEpoch(epoch), Offset(start)))
        .collect()
}

/// A finished segment of epoch 0.
pub fn segment(id: u8, offsets: Range<i64>) -> RemoteSegment {
    RemoteSegment {
        id: SegmentId {
            topic: TopicName::new("orders").unwrap(),
            topic_id: "9nT3yQ2fS0qgX1b7vLk-Ew".parse().unwrap(),
            partition: PartitionIndex(3),
            id: Uuid(u128::from(id).to_be_bytes()),
        },
        start: Offset(offsets.start),
        end: Offset(offsets.end),
        epochs: epochs(&[(0, offsets.start)]),
        size: (offsets.end - offsets.start) as u32,
        max_timestamp: Timestamp(offsets.end - 1),
        has_aborted: true,
        broker: NodeId(1),
        event_time: Timestamp(600),
        custom_metadata: None,
        store: None,
        state: SegmentState::CopyFinished,
        metadata_offset: METADATA_OFFSET,
        source: None,
    }
}

pub fn in_epochs(segment: RemoteSegment, entries: &[(i32, i64)]) -> RemoteSegment {
    RemoteSegment {
        epochs: epochs(entries),
        ..segment
    }
}

pub fn unfinished(segment: RemoteSegment) -> RemoteSegment {
    RemoteSegment {
        state: SegmentState::CopyStarted,
        ..segment
    }
}

pub fn number_of(segment: &RemoteSegment) -> u8 {
    segment.id.id.0[15]
}

pub fn change(id: u8, state: SegmentState) -> Change {
    Change {
        id: segment(id, 0..1).id,
        state,
        broker: NodeId(2),
        event_time: Timestamp(700),
        only_if_unfinished: false,
    }
}

pub fn catalogue(segments: impl IntoIterator<Item = RemoteSegment>) -> Catalogue {
    let mut catalogue = Catalogue::default();
    for segment in segments {
        catalogue.apply(Record::Segment(segment));
    }
    catalogue
}

/// A committed log of epoch 0 that starts at offset 0. `bounds` are the base offsets of its local
/// segments, and its end.
pub fn replica<'a>(catalogue: &'a Catalogue, bounds: &[i64]) -> Replica<'a> {
    let local = bounds.windows(2).map(|pair| LocalSegment {
        base: Offset(pair[0]),
        end: Offset(pair[1]),
        size: (pair[1] - pair[0]) as u32,
        newest: Timestamp(pair[1] - 1),
        touched: Timestamp(pair[1] - 1),
    });

    let end = Offset(bounds[bounds.len() - 1]);
    Replica {
        catalogue,
        history: History {
            start: Offset::ZERO,
            end,
            epochs: epochs(&[(0, 0)]),
        },
        local_start: Offset(bounds[0]),
        local: local.collect(),
        last_stable: end,
        high_watermark: end,
    }
}
