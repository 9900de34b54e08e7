//! A store with the segments of one partition, and sample batches.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use milena_batch::{BatchBuilder, Compression, parse_stored_header};
use milena_log::epochs::EpochStart;
use milena_log::txn_index::AbortedTxn;
use milena_runtime::{ObjectStore, Open, StoreLocation};
use milena_tier::{
    LogSegment, Reader, RemoteLog, SegmentFiles, SegmentInfo, SegmentKey, Segments, TierError,
    upload,
};
use milena_types::{LeaderEpoch, NodeId, Offset, PartitionIndex, Timestamp, TopicName, Uuid};
use milena_world::{Bucket, SteppedWorld};

pub const EPOCH: LeaderEpoch = LeaderEpoch(3);
pub const NO_BOUND: Offset = Offset(i64::MAX);

/// A batch at `base` with one record of `value_len` bytes for each timestamp.
pub fn batch(base: i64, timestamps: &[i64], value_len: usize) -> Bytes {
    let mut builder = BatchBuilder::new(Compression::None).leader_epoch(EPOCH);
    for timestamp in timestamps {
        let value = vec![base as u8; value_len];
        builder.append(Timestamp(*timestamp), None, Some(&value), &[]);
    }
    builder.build(Offset(base))
}

/// One batch for each offset, with the offset as its timestamp.
pub fn batches(offsets: Range<i64>, value_len: usize) -> Vec<Bytes> {
    let batches = offsets.map(|offset| batch(offset, &[offset], value_len));
    batches.collect()
}

/// The segments of a log, in order.
#[derive(Default)]
pub struct Chain(pub Vec<LogSegment>);

impl Segments for Chain {
    fn containing(&self, offset: Offset) -> Option<LogSegment> {
        self.0.iter().find(|segment| segment.end > offset).cloned()
    }
}

impl Chain {
    pub fn log<'a>(&'a self, reader: &'a Reader) -> RemoteLog<'a> {
        RemoteLog {
            reader,
            segments: self,
            start: self.0[0].key.start,
            end: self.0[self.0.len() - 1].end,
        }
    }
}

pub struct Fixture {
    pub world: SteppedWorld,
    pub bucket: Bucket,
    pub store: Arc<dyn ObjectStore>,
    pub chain: Chain,
}

impl Fixture {
    pub fn new() -> Fixture {
        let world = SteppedWorld::new();
        let location = StoreLocation {
            url: "s3://archive".to_owned(),
            ..StoreLocation::default()
        };
        Fixture {
            bucket: world.world().bucket("archive"),
            store: world.runtime().objects.open(&location).unwrap(),
            chain: Chain::default(),
            world,
        }
    }

    pub fn reader(&self, cache_bytes: usize) -> Reader {
        Reader::new(&self.world.runtime(), self.store.clone(), cache_bytes)
    }

    /// Uploads `batches` as the next segment.
    pub fn add(&mut self, batches: &[Bytes]) -> SegmentKey {
        self.try_add(batches, &[]).unwrap()
    }

    pub fn try_add(
        &mut self,
        batches: &[Bytes],
        aborted: &[AbortedTxn],
    ) -> Result<SegmentKey, TierError> {
        let headers = batches.iter().map(|batch| parse_stored_header(batch));
        let headers: Vec<_> = headers.map(Result::unwrap).collect();
        let start = headers[0].base_offset;
        let segment = SegmentInfo {
            key: SegmentKey {
                topic: TopicName::new("orders").unwrap(),
                topic_id: Uuid([1; 16]),
                partition: PartitionIndex(0),
                start,
                id: Uuid([self.chain.0.len() as u8; 16]),
            },
            last_offset: headers[headers.len() - 1].last_offset(),
            size: batches.iter().map(|batch| batch.len() as u32).sum(),
            max_timestamp: headers.iter().map(|one| one.max_timestamp).max().unwrap(),
            epochs: vec![EpochStart {
                epoch: EPOCH,
                start,
            }],
            broker: NodeId(2),
            uploaded_at: Timestamp(9_000),
        };

        self.world.run(async {
            let disk = self.world.runtime().storage.mount("/data").await.unwrap();
            let name = format!("{}.log", self.chain.0.len());
            let log = disk.open(&name, Open::Write).await.unwrap();
            log.write_at(0, &[batches.concat().into()]).await.unwrap();

            let files = SegmentFiles {
                log,
                producer_snapshot: "snapshot".into(),
                leader_epochs: "0\n2\n1 0\n3 5\n".into(),
                transactions: aborted.iter().flat_map(AbortedTxn::encode).collect(),
            };
            upload(&self.world.runtime(), &*self.store, &segment, files).await
        })?;

        self.chain.0.push(LogSegment {
            key: segment.key.clone(),
            end: segment.last_offset.next(),
            max_timestamp: segment.max_timestamp,
            may_have_aborted: !aborted.is_empty(),
            shown_epoch: None,
        });
        Ok(segment.key)
    }
}

/// Reads to the end of `log` in steps of `max_bytes`. Returns what was served, and the error that
/// ended the read early.
pub async fn read_all(
    log: &RemoteLog<'_>,
    mut from: Offset,
    max_bytes: usize,
) -> (Vec<u8>, Option<TierError>) {
    let mut served = Vec::new();
    loop {
        let read = match log.read(from, NO_BOUND, max_bytes).await {
            Ok(read) => read,
            Err(error) => return (served, Some(error)),
        };
        let Some(next) = read.next_offset else {
            return (served, None);
        };

        for piece in &read.pieces {
            served.extend_from_slice(piece);
        }
        from = next;
    }
}
