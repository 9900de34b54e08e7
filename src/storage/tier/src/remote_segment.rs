//! The metadata of a segment from its manifest alone, for a restore.

use milena_tiering::{RemoteSegment, SegmentId, SegmentState};
use milena_types::Offset;

use crate::manifest::Manifest;

impl Manifest {
    /// The finished segment, as the cluster that uploaded it has recorded it.
    pub fn remote_segment(&self) -> RemoteSegment {
        let info = &self.segment;
        let epochs = info.epochs.iter().map(|entry| (entry.epoch, entry.start));

        RemoteSegment {
            id: SegmentId {
                topic: info.key.topic.clone(),
                topic_id: info.key.topic_id,
                partition: info.key.partition,
                id: info.key.id,
            },
            start: info.key.start,
            end: info.last_offset.next(),
            epochs: epochs.collect(),
            size: info.size,
            max_timestamp: info.max_timestamp,
            has_aborted: self.has_aborted_transactions(),
            broker: info.broker,
            event_time: info.uploaded_at,
            custom_metadata: None,
            store: None,
            state: SegmentState::CopyFinished,
            metadata_offset: Offset::ZERO,
            source: None,
        }
    }
}
